//! Examines the recording of a trial once, for both the safety checkers and the persistence audit.

use crate::analysis::durability::{Promises, Save, promises_per_save};
use crate::analysis::inference::Analysis;
use crate::analysis::recording::Recording;
use crate::analysis::safety::first_safety_violation;
use crate::analysis::safety::log_evidence::CheckerInput;
use crate::analysis::safety::rule_counts::{RuleCounts, count_checked_messages};
use crate::votes::VoteFormat;

/// What the recorded RPCs of one trial (one run of the hunt) show about the servers.
#[derive(Default)]
pub struct Examination {
    /// Whether the RPCs prove that a server violated one of Raft's safety rules.
    pub has_safety_violation: bool,
    /// For each time that a server persisted its state, what that state must contain. The list is
    /// empty if the RPCs could not be interpreted.
    pub promises: Vec<Promises>,
    /// The layout of the solution's RequestVote, if it sent one.
    pub vote_format: Option<VoteFormat>,
    /// Lists the parts of the solution's RPCs that could not be decoded, one per line, with advice
    /// on how to fix each. It is `None` if there are no such parts that matter.
    pub naming_problem: Option<String>,
}

/// Examines the RPCs recorded so far, and counts the messages that were checked against each safety
/// rule. `saves` must be in chronological order.
///
/// No other thread may run during this call.
pub fn examine_and_count(saves: &[Save]) -> (Examination, RuleCounts) {
    Recording::with_server_data(|recording| {
        let vote_format = recording
            .vote_reader
            .clone()
            .map(|reader| VoteFormat::new(reader, recording.assumptions.clone()));
        let major_gaps = recording.gaps.iter().filter(|gap| !gap.is_minor);
        let gaps: Vec<String> = major_gaps.map(ToString::to_string).collect();
        let naming_problem = (!gaps.is_empty()).then(|| gaps.join("\n"));
        if !recording.can_prove_violations {
            let examination = Examination {
                naming_problem,
                ..Examination::default()
            };
            return (examination, RuleCounts::default());
        }
        let analysis = Analysis::new(recording);
        let input = CheckerInput::new(&analysis);
        let examination = Examination {
            has_safety_violation: first_safety_violation(&input).is_some(),
            promises: promises_per_save(&input, saves),
            vote_format,
            naming_problem,
        };
        (examination, count_checked_messages(&analysis))
    })
}
