//! Tests the checkers for false positives on thousands of random runs of a model of Raft.

use super::raft_model::{BUGGY_SERVER, InjectedBug, run_model};
use crate::analysis::inference::Analysis;
use crate::analysis::raft_rpc::{RaftRpc, RpcKind, SentEntry};
use crate::analysis::recording::Recording;
use crate::analysis::safety::first_safety_violation;
use crate::analysis::safety::log_evidence::CheckerInput;
use crate::explain::checkers::LIVENESS_CHECKERS;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;

/// How many wrong diagnoses a failing test prints.
const MAX_PRINTED_DIAGNOSES: usize = 9;

/// Runs the safety and liveness checkers, and returns the text of their diagnosis.
fn diagnose_recording(recording: &Recording) -> Option<String> {
    let analysis = Analysis::new(recording);
    let input = CheckerInput::new(&analysis);
    let diagnosis = first_safety_violation(&input).or_else(|| {
        LIVENESS_CHECKERS
            .into_iter()
            .flatten()
            .find_map(|checker| checker.run(&input))
    })?;
    Some(diagnosis.to_string())
}

/// Returns the server that a diagnosis blames, which is the first number in its text.
fn blamed_server(diagnosis: &str) -> Option<usize> {
    diagnosis.split(' ').find_map(|word| word.parse().ok())
}

fn assert_no_wrong_diagnoses(wrong: &[String]) {
    let printed = &wrong[..wrong.len().min(MAX_PRINTED_DIAGNOSES)];
    assert!(
        wrong.is_empty(),
        "{} wrong diagnoses: {printed:#?}",
        wrong.len()
    );
}

/// Imitates a solution with unusual RPC types. Some fields become unknown.
fn obscure_fields(seed: u64, mut recording: Recording) -> Recording {
    let mut rng = StdRng::seed_from_u64(seed);
    for kind in [RpcKind::Vote, RpcKind::Append, RpcKind::Snapshot] {
        let mut is_hidden = || !rng.random_ratio(5, 6);
        let hidden_integers: [bool; 7] = std::array::from_fn(|_| is_hidden());
        let hides_success = is_hidden();
        let hides_entry_terms = is_hidden();
        for rpc in recording.rpcs.iter_mut().filter(|rpc| rpc.kind == kind) {
            let integers = [
                &mut rpc.term,
                &mut rpc.index,
                &mut rpc.index_term,
                &mut rpc.entry_count,
                &mut rpc.commit,
                &mut rpc.reply_term,
                &mut rpc.reply_commit,
            ];
            for (integer, is_hidden) in integers.into_iter().zip(hidden_integers) {
                if is_hidden {
                    *integer = None;
                }
            }
            if hides_success {
                rpc.is_granted = None;
            }
            if hides_entry_terms {
                let without_term = |entry: &SentEntry| SentEntry {
                    term: None,
                    ..entry.clone()
                };
                rpc.entries = rpc.entries.iter().map(without_term).collect();
            }
        }
    }
    Recording {
        end: recording.end,
        ..Recording::new(recording.servers, recording.rpcs, true)
    }
}

#[test]
fn correct_servers_are_never_blamed() {
    let mut wrong = Vec::new();
    for seed in 0..4000 {
        let mut recording = run_model(seed, None);
        if seed % 2 == 1 {
            recording = obscure_fields(seed, recording);
        }
        if let Some(diagnosis) = diagnose_recording(&recording) {
            wrong.push(format!("seed {seed}: {diagnosis}"));
        }
    }
    assert_no_wrong_diagnoses(&wrong);
}

/// Imitates a solution that sends a random half of its requests through an unknown method.
fn hide_some_rpcs(seed: u64, mut recording: Recording) -> Recording {
    let mut rng = StdRng::seed_from_u64(seed);
    for rpc in &mut recording.rpcs {
        if rng.random() {
            *rpc = RaftRpc {
                number: rpc.number,
                from: rpc.from,
                to: rpc.to,
                sent: rpc.sent,
                ..RaftRpc::default()
            };
        }
    }
    Recording::new(recording.servers, recording.rpcs, true)
}

#[test]
fn unknown_rpcs_hide_some_violations_but_never_create_one() {
    let is_violation = |seed, bug| {
        let recording = hide_some_rpcs(seed, run_model(seed, bug));
        first_safety_violation(&CheckerInput::new(&Analysis::new(&recording))).is_some()
    };
    assert_eq!((0..500).find(|seed| is_violation(*seed, None)), None);
    let mut buggy_runs = (0..500).zip(InjectedBug::ALL.into_iter().cycle());
    assert!(buggy_runs.any(|(seed, bug)| is_violation(seed, Some(bug))));
}

#[test]
fn each_injected_bug_is_found_and_only_the_buggy_server_is_blamed() {
    let mut detection_counts: BTreeMap<InjectedBug, usize> = BTreeMap::new();
    let mut wrong = Vec::new();
    for (seed, bug) in (0..3000).zip(InjectedBug::ALL.into_iter().cycle()) {
        let Some(diagnosis) = diagnose_recording(&run_model(seed, Some(bug))) else {
            continue;
        };
        *detection_counts.entry(bug).or_default() += 1;
        if blamed_server(&diagnosis) != Some(BUGGY_SERVER) {
            wrong.push(format!("seed {seed} with {bug:?}: {diagnosis}"));
        }
    }
    println!("{detection_counts:?}");
    assert_no_wrong_diagnoses(&wrong);
    for bug in InjectedBug::ALL {
        assert!(
            detection_counts.contains_key(&bug),
            "{bug:?} was never detected"
        );
    }
}
