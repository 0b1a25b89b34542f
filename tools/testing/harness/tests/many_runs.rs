//! Runs the sample tests side by side and repeatedly, in real time.
#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows this in tests, but not in their helpers"
)]

mod support;

use support::{EnvVars, RunOutput, SampleBinaryCopy, capture_output};

/// Runs `tests` with a temporary folder of their own.
fn run(binary: &SampleBinaryCopy, tests: &[&str], env: &EnvVars<'_>) -> RunOutput {
    let mut command = binary.command();
    command.env("TMPDIR", binary.dir()).arg("--exact");
    capture_output(command.args(tests).envs(env.iter().copied()))
}

#[test]
fn tests_overlap_but_print_as_if_they_ran_in_turn() {
    let binary = SampleBinaryCopy::create();
    let tests = ["partner_waits", "partner_signals"];
    let side_by_side = run(&binary, &tests, &[("LAB_JOBS", "2")]);
    side_by_side.assert_passed_with(&["the first partner ends", "2 passed"]);
    // The file that the first partner waits for exists now.
    let in_turn = run(&binary, &tests, &[]);
    let without_time = |text: &str| text.split_once("finished in").unwrap().0.to_string();
    assert_eq!(
        without_time(&side_by_side.text),
        without_time(&in_turn.text)
    );
}

#[test]
fn test_threads_option_overrides_the_variable() {
    let arguments = ["partner_waits", "partner_signals", "--test-threads", "2"];
    let env = [("LAB_JOBS", "1"), ("SAMPLE_LIMIT", "20")];
    run(&SampleBinaryCopy::create(), &arguments, &env).assert_passed_with(&["2 passed"]);
}

#[test]
fn wait_shows_progress() {
    let env = [("LAB_JOBS", "2"), ("SAMPLE_LIMIT", "13")];
    let tests = ["is_stuck_for_a_while", "hangs"];
    let output = run(&SampleBinaryCopy::create(), &tests, &env);
    output.assert_failed_with(&[" s: 0 finished, 2 running]", "2 failed"]);
}

#[test]
fn long_output_is_shortened_only_beside_other_tests() {
    let binary = SampleBinaryCopy::create();
    for is_simulated in support::LAB_SIM_VALUES {
        for (jobs, is_shortened) in [("1", false), ("2", true)] {
            let env = [("LAB_JOBS", jobs), ("LAB_SIM", is_simulated)];
            let output = run(&binary, &["prints_megabytes", "dies_not"], &env);
            output.assert_passed_with(&["line 0: ", "line 1999: ", "2 passed"]);
            assert_eq!(output.text.len() < 1 << 20, is_shortened);
            assert_eq!(output.text.contains("output are left out"), is_shortened);
        }
    }
}

#[test]
fn late_failure_beside_another_test_prints_the_command_that_runs_it_alone() {
    let binary = SampleBinaryCopy::create();
    for jobs in ["2", ""] {
        let output = run(
            &binary,
            &["fails_after_a_pause", "dies_not"],
            &[("LAB_JOBS", jobs)],
        );
        output.assert_failed_with(&["1 passed; 1 failed"]);
        let has_command = output
            .text
            .contains("sample-tests --exact fails_after_a_pause\n");
        assert_eq!(has_command, jobs == "2", "{}", output.text);
    }
}

#[test]
fn test_is_repeated_until_it_fails_and_the_next_test_keeps_its_own_runs() {
    for jobs in ["1", "3"] {
        let binary = SampleBinaryCopy::create();
        let env = [("LAB_JOBS", jobs), ("LAB_RUNS", "5")];
        let output = run(&binary, &["passes", "panics", "dies_not"], &env);
        output.assert_failed_with(&["2 passed; 1 failed", "panics-run-1.html"]);
        assert_eq!(output.text.matches("... Passed").count(), 10);
        assert_eq!(output.text.matches("... FAILED after").count(), 1);
    }
}

#[test]
fn keep_going_counts_the_failed_runs() {
    let env = [
        ("LAB_JOBS", "2"),
        ("LAB_RUNS", "4"),
        ("LAB_KEEP_GOING", "1"),
    ];
    let output = run(&SampleBinaryCopy::create(), &["fails_once"], &env);
    output.assert_failed_with(&["1 of 4 runs failed:\n  run "]);
}

#[test]
fn runs_side_by_side_warn_about_leaked_threads_once() {
    let env = [("LAB_JOBS", "3"), ("LAB_RUNS", "3")];
    let output = run(
        &SampleBinaryCopy::create(),
        &["leaves_a_go_statement"],
        &env,
    );
    assert_eq!(
        output.text.matches("1 thread is left").count(),
        1,
        "{}",
        output.text
    );
}
