//! The result of a checker.

use crate::analysis::event::{Event, format_time};

/// A checker's explanation of why a test failed.
#[derive(Clone)]
pub(crate) struct Diagnosis {
    /// The text that is printed after `Why:`. It describes the bug and ends with `rule`.
    pub(crate) text: String,
    /// The rule that was violated. Unlike `text`, it is the same for all solutions with this bug.
    pub(crate) rule: String,
    /// The events to add to the event history. The first is the cause, and the others are
    /// evidence.
    pub(crate) events: Vec<Event>,
}

impl Diagnosis {
    /// Creates a diagnosis whose text is "{cause} at {time}{details}. {rule}". Unless `details` is
    /// empty, it must therefore start with punctuation or a space.
    pub(super) fn new<const EVIDENCE_COUNT: usize>(
        cause: Event,
        details: &str,
        rule: &str,
        evidence: [Event; EVIDENCE_COUNT],
    ) -> Diagnosis {
        let text = format!(
            "{} at {}{details}. {rule}",
            cause.description,
            format_time(cause.at)
        );
        let mut events = vec![Event {
            is_cause: true,
            ..cause
        }];
        events.extend(evidence);
        Diagnosis {
            text,
            rule: rule.to_string(),
            events,
        }
    }
}
