//! Drops the oldest events from each script in `cases.txt`. That may remove a statement, but must
//! not add one that the whole recording does not support.

use super::super::service_evidence::EITHER_LAYER_NOTE;
use super::{all_checkers, record_failure};
use crate::analysis::coverage::Source;
use crate::analysis::inference::Analysis;
use crate::analysis::recording::Recording;
use crate::analysis::test_fixtures::{expand_script, parse_millis};
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::Delivery;
use crate::explain::tracer::trace_operation;
use std::collections::BTreeSet;

/// The number of times at which each buffer of a script is cut.
const MAX_CUTS: usize = 8;

/// The recorder's buffers, each with the sources in it and the verbs of their steps.
const BUFFERS: [(&[Source], &[&str]); 5] = [
    (&Source::SERVER_RPCS, &[">"]),
    (
        &[
            Source::Rpcs,
            Source::RaftRpcs,
            Source::Entries,
            Source::Requests,
            Source::StartCalls,
        ],
        &[">", "ask"],
    ),
    (&[Source::Commands], &["start", "apply"]),
    (&[Source::Conversions], &["executes", "encodes", "restores"]),
    (&[Source::Snapshots], &["takes", "delivers", "saves"]),
];

/// Returns what the checkers claim, and what the trace of any operation says did not happen.
///
/// A checker may move on to a later occurrence of its bug, so the numbers are left out.
fn collect_statements(recording: &Recording) -> BTreeSet<String> {
    let analysis = Analysis::new(recording);
    let service = ServiceAnalysis::new(&analysis);
    let mut statements = BTreeSet::new();
    for diagnosis in all_checkers().filter_map(|checker| (checker.check)(&service)) {
        for text in diagnosis.notes.iter().chain([&diagnosis.summary]) {
            statements.insert(text.replace(char::is_numeric, "").replace("at least ", ""));
        }
    }
    statements.remove(EITHER_LAYER_NOTE);
    for position in 0..recording.operations.len() {
        let subject = trace_operation(&service, position);
        if subject.has_all_entries && subject.entries().next().is_none() {
            statements.insert(format!("operation {position} has no entry"));
        }
        for entry in subject.entries().filter(|entry| entry.index.is_some()) {
            for server in 0..recording.servers.count {
                if let Delivery::NotYet | Delivery::Skipped(_) =
                    service.delivery(entry, server, recording.end)
                {
                    statements.insert(format!(
                        "server {server} lacks the entry of {:?}",
                        entry.call.at
                    ));
                }
            }
        }
    }
    statements
}

#[test]
fn dropping_the_oldest_events_adds_no_statement() {
    let cases = include_str!("../cases.txt").replace(";\n", "; ");
    let lines = cases.lines().filter(|line| !line.starts_with('#'));
    let mut problems = BTreeSet::new();
    for (script, _) in lines.filter_map(|line| line.split_once(" ->")) {
        let whole = collect_statements(&record_failure(script));
        for (sources, verbs) in BUFFERS {
            let time_in_buffer = |step: &String| {
                let words = Vec::from_iter(step.split_whitespace());
                verbs
                    .iter()
                    .any(|verb| words[1].contains(verb))
                    .then(|| parse_millis(words[0]))
            };
            let times =
                BTreeSet::from_iter(expand_script(script).filter_map(|step| time_in_buffer(&step)));
            for cut in times.into_iter().take(MAX_CUTS) {
                let kept = expand_script(script)
                    .filter(|step| time_in_buffer(step).is_none_or(|at| at > cut));
                let mut recording = record_failure(&Vec::from_iter(kept).join(";"));
                for source in sources {
                    recording.coverage.add_gap(*source, cut);
                }
                for added in collect_statements(&recording).difference(&whole) {
                    problems.insert(format!(
                        "{added}\n  without the first {verbs:?} of {script}"
                    ));
                }
            }
        }
    }
    assert!(
        problems.is_empty(),
        "{}",
        Vec::from_iter(problems).join("\n")
    );
}
