//! A mistake, as judges tell it, and how long or how often something must last before it is one.

use crate::analysis::event::{Event, s};
use std::time::Duration;

/// Why a test has failed.
#[derive(Clone)]
pub(crate) struct Verdict {
    /// The reason, in one or two sentences. The last one is the rule that was broken.
    pub(crate) why: String,
    /// The rule alone: the same for all who make this mistake.
    pub(crate) rule: String,
    /// The steps on the page; the first is the cause, and the others prove it.
    pub(crate) steps: Vec<Event>,
}

/// A mistake: what somebody does; what more is known of it, as the end of this sentence; the rule that it breaks; and what else proves it.
pub(super) fn mistake<const N: usize>(
    cause: Event,
    details: &str,
    rule: &str,
    proofs: [Event; N],
) -> Option<Verdict> {
    let why = format!("{} at {}{details}. {rule}", cause.description, s(cause.at));
    let rule = rule.to_string();
    Some(Verdict {
        why,
        rule,
        steps: [Event {
            is_cause: true,
            ..cause
        }]
        .into_iter()
        .chain(proofs)
        .collect(),
    })
}

/// How many refusals or requests in a row are no accident.
pub(super) const MANY: usize = 20;

/// How many elections or heartbeats in a row are no accident.
pub(super) const ROW: usize = 6;

/// For how long a thread may hold back what it has got, or what it has prepared to send: longer than a run makes threads stand still.
pub(super) const LATE: Duration = Duration::from_millis(1200);

/// A pause between messages that is longer than any between two heartbeats: leaders send about ten a second.
pub(super) const BREAK: Duration = Duration::from_millis(250);
