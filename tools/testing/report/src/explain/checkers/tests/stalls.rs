//! Runs the scripts in `stalls.txt`, which show where `progress` says that a test got stuck.

use super::record_failure;
use crate::analysis::coverage::Source;
use crate::explain::progress::{Stall, Step, find_stall};
use crate::explain::service_analysis::ServiceAnalysis;
use crate::{Analysis, Failure, Recording, event_history};
use std::collections::BTreeSet;

/// Server 0 is elected in term 1, and sends both followers a heartbeat.
const ELECTED: &str = "300 0>1 vote 1 0/0 yes; 310 state 0 1 leader; 320 0>1 append 1 0/0 yes; \
    320 0>2 append 1 0/0 yes";

/// Returns each script with the sentence that it should get.
fn read_cases() -> Vec<(String, String)> {
    let text = include_str!("../stalls.txt").replace("\n  ", " ");
    let lines = text.lines().filter(|line| !line.starts_with('#'));
    let cases = lines.filter_map(|line| line.split_once(" ->"));
    Vec::from_iter(cases.map(|(script, sentence)| {
        (
            script.replace("ELECTED", ELECTED),
            sentence.trim().to_string(),
        )
    }))
}

fn find_stall_in(recording: &Recording) -> Option<Stall> {
    find_stall(&ServiceAnalysis::new(&Analysis::new(recording)))
}

#[test]
fn each_script_gets_its_sentence() {
    let mut problems = Vec::new();
    let mut steps = BTreeSet::new();
    for (script, expected) in read_cases() {
        let stall = find_stall_in(&record_failure(&script));
        steps.extend(stall.as_ref().map(|stall| stall.step));
        let actual = stall.map_or(String::new(), |stall| stall.sentence);
        if actual != expected {
            problems.push(format!("{script}\n  expected: {expected}\n  got: {actual}"));
        }
    }
    assert!(problems.is_empty(), "{}", problems.join("\n"));
    assert_eq!(
        steps.len(),
        Step::Reply as usize + 1,
        "not every step is in {steps:?}"
    );
}

#[test]
fn no_rpc_is_said_to_be_missing_if_the_recording_lacks_some() {
    for (script, _) in read_cases() {
        let mut recording = record_failure(&script);
        for source in Source::SERVER_RPCS {
            recording.coverage.add_gap(source, recording.end);
        }
        let step = find_stall_in(&recording).map(|stall| stall.step);
        let is_about_rpcs = matches!(
            step,
            Some(Step::AskForVotes | Step::GetMajority | Step::SendAppendEntries)
                | Some(Step::SendEntry | Step::AcceptEntry | Step::Commit)
        );
        assert!(!is_about_rpcs, "{step:?} for {script}");
    }
}

#[test]
fn only_a_checker_of_the_missing_step_gives_the_diagnosis() {
    let describe = |script: &str| {
        let mut failure = Failure::default();
        failure.add_findings(&event_history(
            &Analysis::new(&record_failure(script)),
            false,
        ));
        failure.to_string()
    };
    let hasty = "0*25+10 1>2 vote 1++ 0/0 no; 5000 test fails";
    let text = describe(hasty);
    assert!(
        text.starts_with("Progress: ") && text.contains("\nWhy: hasty"),
        "{text}"
    );
    assert!(!text.contains("docs/lab2.md"), "{text}");

    // The elections ended, and the leader then did not apply its entry.
    let text = describe(&format!(
        "{hasty}; 300 0>1 vote 30 0/0 yes; 310 state 0 30 leader; 400 start 0 1 x 30; \
         400 0>1 append 30 0/0 [30] yes; 500 0>1 append 30 1/30 c1 yes"
    ));
    assert!(
        !text.contains("Why: ") && text.contains("part 2B, step 4"),
        "{text}"
    );
}
