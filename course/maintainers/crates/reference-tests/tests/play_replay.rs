//! Tests runs with `LAB_STEPS`, which is how the command on a `make play` page replays a run.
//! They need a working Raft, so they are not in the handout.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows `unwrap` in test functions, but not in their helpers"
)]

use harness::{LeakPolicy, SimulatedRun, TestRun, TrustLevel};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Output};
use std::time::Duration;

/// Part of the line that is logged if an `elect` step does not produce a leader.
const FAILED_ELECTION_LOG_TEXT: &str = "was not elected";

/// Part of the line that is logged if a `start` step goes to a follower.
const REJECTED_COMMAND_LOG_TEXT: &str = ": not the leader";

/// Builds an integration test of a package, and returns the path of its executable.
fn build_test_binary(package: &str, name: &str) -> PathBuf {
    let output = Command::new(env!("CARGO"))
        .args(["test", "--quiet", "--package", package, "--test", name])
        .args(["--no-run", "--message-format=json-render-diagnostics"])
        .output()
        .unwrap();
    let messages = lab::CargoMessages::parse(&String::from_utf8(output.stdout).unwrap());
    messages.executable_path(name).unwrap()
}

/// Returns a command that simulates the tests in `binary` with this seed and these steps.
fn simulation_command(binary: &Path, seed: u64, steps: &str) -> Command {
    let mut command = Command::new(binary);
    command
        .env("LAB_SIM", "1")
        .env("LAB_SEED", seed.to_string())
        .env("LAB_STEPS", steps);
    command
}

/// Simulates a test with these steps, and returns the simulator's trace.
fn simulate_with_trace(binary: &Path, test: &str, steps: &str) -> String {
    let folder = tempfile::tempdir().unwrap();
    let output = simulation_command(binary, 7, steps)
        .args(["--exact", test])
        .env("LAB_TRACE", folder.path())
        .env("LAB_PICTURE", "0")
        .output()
        .unwrap();
    assert!(
        !String::from_utf8_lossy(&output.stdout).contains("not possible"),
        "{steps}: {output:?}"
    );
    std::fs::read_to_string(folder.path().join(format!("{test}-7"))).unwrap()
}

/// Returns the lines of a trace that precede the given time. Each line starts with its time.
fn trace_lines_before(trace: &str, seconds: f64) -> Vec<&str> {
    let is_earlier = |line: &&str| {
        let time = line.split_whitespace().next();
        time.is_some_and(|time| time.parse::<f64>().unwrap() < seconds)
    };
    trace.lines().take_while(is_earlier).collect()
}

/// Simulates the tests in `binary`, with `log_filter` as the value of `RUST_LOG`.
fn simulate_with_log(binary: &Path, seed: u64, steps: &str, log_filter: &str) -> Output {
    let mut command = simulation_command(binary, seed, steps);
    command.env("RUST_LOG", log_filter).output().unwrap()
}

fn combined_output(output: &Output) -> String {
    let stdout = String::from_utf8_lossy(&output.stdout);
    let stderr = String::from_utf8_lossy(&output.stderr);
    format!("{stdout}{stderr}")
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn adding_a_step_does_not_change_earlier_events() {
    let fault_steps = "1.5 lose 0 1; 1.5 lose 1 0; 1.5 hold 2 0 0.25; 1.51 cut 0; \
                       1.52 split 0 1 | 2; 1.53 heal; 1.54 join 0; 1.55 crash 1; 1.58 restart 1";
    for (package, binary_name, test, command_steps) in [
        (
            "hunt-raft",
            "play",
            "play_2",
            "1.6 start 0 5; 1.6 start 1 6; 1.7 start 2 1234567890123; 1.7 start 3 0; 1.7 start 4 0",
        ),
        (
            "hunt-kvraft",
            "play",
            "play_3b",
            "1.6 put 0 x a; 1.6 append 1 a-long-key a-long-value; 1.7 get 0 x",
        ),
        (
            "raft",
            "test_test",
            "test_backup_2b",
            "1.6 start 0 -5; 1.7 wait",
        ),
    ] {
        let binary = build_test_binary(package, binary_name);
        let trace_without_steps = simulate_with_trace(&binary, test, "");
        let mut previous_trace = trace_without_steps.clone();
        let mut steps = String::new();
        for step in format!("{fault_steps}; {command_steps}").split("; ") {
            steps = format!("{steps}; {step}");
            let trace = simulate_with_trace(&binary, test, &steps);
            let step_time = step.split(' ').next().unwrap().parse().unwrap();
            let expected = trace_lines_before(&previous_trace, step_time);
            assert!(
                expected.len() > 30 && trace_lines_before(&trace, step_time) == expected,
                "{test}: {step:?} changed the events before it"
            );
            previous_trace = trace;
        }
        assert_ne!(
            previous_trace, trace_without_steps,
            "the steps should change the run"
        );
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn replay_exits_with_1_for_a_failed_run_and_2_for_an_invalid_step() {
    let binary = build_test_binary("hunt-raft", "play");
    let replay = |steps: &str| simulate_with_log(&binary, 7, steps, "play=info");
    assert_eq!(replay("1.5 crash 1").status.code(), Some(0));

    // A leader that gets no new entries has nothing to persist, so it never reaches the crash
    // point.
    for steps in [
        "0 elect 1; 1 crash 1 before a save",
        "0 elect 1; 1 crash 1 before a save; 2 restart 1",
    ] {
        let output = replay(steps);
        assert_eq!(output.status.code(), Some(1), "{output:?}");
        let output = combined_output(&output);
        assert!(
            output.contains("did not crash before a save: there was none"),
            "{steps}: {output}"
        );
        assert!(
            output.contains("... Inconclusive") && !output.contains("... Passed"),
            "{output}"
        );
    }
    for step in ["cut 0 with leader 0", "cut 1 with no leader"] {
        let output = combined_output(&replay(&format!("0 elect 1; 1 {step}")));
        assert!(
            output.contains("... Inconclusive") && output.contains("role has changed"),
            "{step}: {output}"
        );
    }
    // Server 0 was a follower in the saved run too.
    let effective = combined_output(&replay(
        "0 elect 1; 1 lose 1 0 with leader 1; 1 start 1 5; 1 crash 0 after a save with leader 2",
    ));
    assert!(!effective.contains("Inconclusive"), "{effective}");

    let unknown_server = replay("1.5 crash 7");
    assert_eq!(unknown_server.status.code(), Some(1), "{unknown_server:?}");

    let misspelled = replay("1.5 crsh 1");
    assert_eq!(misspelled.status.code(), Some(2), "{misspelled:?}");
    let stderr = String::from_utf8(misspelled.stderr).unwrap();
    assert!(
        stderr.starts_with("LAB_STEPS: the step \"1.5 crsh 1\" is not possible: ")
            && stderr.lines().count() == 1,
        "{stderr}"
    );
}

/// A failed `elect` step and a `start` step on a follower are each logged with the expected words.
/// `exercises_elect_the_intended_leaders` asserts that those words are absent, so it
/// would miss failures if the wording changed.
#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn failed_election_and_rejected_command_are_logged() {
    let binary = build_test_binary("hunt-raft", "play");
    for (steps, expected) in [
        // Server 1 misses a committed entry, so no other server may vote for it.
        (
            "0 elect 0; 1 cut 1; 1 start 0 5; 1.1 heal; 1.1 cut 0; 1.1 elect 1; 6 wait",
            FAILED_ELECTION_LOG_TEXT,
        ),
        ("0 elect 0; 1 start 1 5", REJECTED_COMMAND_LOG_TEXT),
    ] {
        let text = combined_output(&simulate_with_log(&binary, 7, steps, "info"));
        assert!(text.contains(expected), "{steps}: {text}");
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn exercises_elect_the_intended_leaders() {
    let binary = build_test_binary("hunt-raft", "play");
    let exercises: Vec<Value> = serde_json::from_str(include_str!(
        "../../../../../tools/debugging/play/src/exercises.json"
    ))
    .unwrap();
    let raft_exercises: Vec<&Value> = exercises
        .iter()
        .filter(|exercise| exercise["test"] == "play_2")
        .collect();
    assert!(!raft_exercises.is_empty(), "found no exercises for Lab 2");
    for exercise in raft_exercises {
        let steps: Vec<String> = serde_json::from_value(exercise["steps"].clone()).unwrap();
        let steps = steps.join("; ");
        for seed in 1..=10 {
            let output = simulate_with_log(&binary, seed, &steps, "info");
            let text = combined_output(&output);
            let has_wrong_leader =
                text.contains("was not elected") || text.contains("not the leader");
            assert!(
                output.status.success() && !has_wrong_leader,
                "seed {seed}, {steps}: {text}"
            );
        }
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn graded_run_ignores_lab_steps_from_the_environment() {
    let binary = build_test_binary("hunt-raft", "play");
    // There is no server 9, so a run that performs this step fails.
    let failing_step = "1 crash 9";
    for (requested_steps, should_pass) in [("", true), (failing_step, false)] {
        let mut command = Command::new(&binary);
        command.envs([("LAB_STEPS", failing_step), ("LAB_SIM", "1")]);
        let run = TestRun {
            launch: command.into(),
            test: "play_2",
            limit: Duration::from_secs(60),
            trust: TrustLevel::Foreign,
            workspace: None,
            simulation: Some(SimulatedRun {
                seed: 7,
                steps: requested_steps.parse().unwrap(),
                ..SimulatedRun::default()
            }),
            left_threads: LeakPolicy::Ignore,
            grading: None,
        };
        let result = harness::run_test(run, &mut |_| ()).result;
        assert_eq!(
            result.is_ok(),
            should_pass,
            "{requested_steps:?}: {result:?}"
        );
    }
}

/// The final check of a graded test starts a second cluster.
#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn steps_stay_performed_when_a_test_starts_a_second_cluster() {
    let binary = build_test_binary("kvraft", "test_test");
    let output = simulation_command(&binary, 1, "1 put 1 q a; 1 get 1 q")
        .args(["--exact", "test_basic_3a"])
        .envs([
            ("LAB_GRADED", "1"),
            ("LAB_STRICT", "1"),
            ("LAB_PICTURE", "0"),
        ])
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", combined_output(&output));
}
