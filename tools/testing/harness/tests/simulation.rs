//! Runs the sample tests with `LAB_SIM=1`, as a student would, and checks the output.
#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows this in tests, but not in their helpers"
)]

mod support;

use std::process::Command;
use support::{
    EnvVars, RunOutput, SampleBinaryCopy, capture_output, sample_command, sorted_file_names,
};

/// Simulates one sample test with these environment variables.
fn simulate(test: &str, env: &EnvVars<'_>) -> RunOutput {
    simulate_with_command(sample_command(&[]), test, env)
}

/// Like [`simulate`], with a custom command that starts the sample binary.
fn simulate_with_command(mut command: Command, test: &str, env: &EnvVars<'_>) -> RunOutput {
    capture_output(
        command
            .args(["--exact", test])
            .env("LAB_SIM", "1")
            .envs(env.iter().copied()),
    )
}

/// Simulates one sample test and returns its trace.
fn record_trace(binary: &SampleBinaryCopy, test: &str, seed: &str, env: &EnvVars<'_>) -> String {
    let trace_dir = binary.dir().join("traces");
    let mut command = binary.command();
    command.env("LAB_SEED", seed).env("LAB_TRACE", &trace_dir);
    simulate_with_command(command, test, env);
    std::fs::read_to_string(trace_dir.join(format!("{test}-{seed}"))).unwrap()
}

/// Returns the part of `text` between the first occurrence of `start` and the next one of `end`.
#[track_caller]
fn text_between<'a>(text: &'a str, start: &str, end: &str) -> &'a str {
    let between = text
        .split_once(start)
        .and_then(|(_, rest)| rest.split_once(end));
    between
        .unwrap_or_else(|| panic!("{start:?} ... {end:?} is missing in: {text}"))
        .0
}

/// Returns the seed for which the output offers a replay command.
fn failed_seed(output: &RunOutput) -> &str {
    text_between(&output.text, "failed with seed ", ".")
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn output_matches_the_case_file() {
    support::run_case_file(include_str!("cases/simulation.txt"));
}

/// A seed gives the same run in a forked process as in a newly started one. The hunt finds failures
/// in forks but replays them in new processes, so it depends on this.
#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn run_in_a_fork_matches_the_run_in_a_new_process() {
    let output =
        capture_output(sample_command(&["compare-forks"]).env("RUST_LOG", "harness=debug"));
    output.assert_passed_with(&["Ok(TestPass", "fingerprint"]);
    let lines: Vec<&str> = output.text.lines().collect();
    assert_eq!(lines.len(), 8, "{}", output.text);
    for pair in lines.chunks(2) {
        assert_eq!(pair[0], pair[1]);
    }
}

/// The hunt compares brief failures with full ones by their first lines.
#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn a_brief_failure_has_the_same_first_line_but_no_backtrace_or_diagnosis() {
    for (test, detail) in [
        ("panics_in_a_go_statement", " in panics_in_a_go_statement"),
        ("elects_two_leaders", "Why: "),
    ] {
        let output = capture_output(&mut sample_command(&["compare-brief-failures", test]));
        let Some((brief, full)) = output.text.split_once('\n') else {
            panic!("expected two lines: {}", output.text);
        };
        let (first_line, _) = full.split_once("\\n").expect("the message has details");
        assert!(brief.starts_with(first_line), "{brief}\n{full}");
        assert!(full.contains(detail), "{full}");
        assert!(!brief.contains(detail), "{brief}");
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn a_simulation_has_few_kernel_threads() {
    for (switch, expected) in [
        ("", "  kernel threads: 3\n"),
        ("kernel", "  kernel threads: 1006\n"),
    ] {
        simulate("starts_a_thousand_threads", &[("LAB_SIM_SWITCH", switch)])
            .assert_passed_with(&[expected]);
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn slow_report_of_a_stack_overflow_is_not_cut_off() {
    capture_output(&mut sample_command(&["report-overflow", "1"]))
        .assert_passed_with(&["the report is complete"]);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn stuck_report_of_a_stack_overflow_aborts_the_process() {
    let output = capture_output(&mut sample_command(&["report-overflow", "15"]));
    assert_eq!(output.exit_code, None, "{}", output.text);
    assert!(output.text.contains("has overflowed its stack"));
}

/// Simulates one sample test under a limit such as `-v 1000`, for the shell's `ulimit`.
fn simulate_with_limit(limit: &str, test: &str, env: &EnvVars<'_>) -> RunOutput {
    let mut command = support::isolated_command("bash");
    let script = format!("ulimit {limit}; exec \"$0\" \"$@\"");
    command.args(["-c", &script, support::SAMPLE_BINARY]);
    simulate_with_command(command, test, env)
}

/// Starts threads until they reach `limit`, and checks that the failure names the cause.
///
/// The simulator maps a thread's stack, and then std maps a small one for signal handlers. Which of
/// the two reaches the limit depends on the seed and on the size of the binary.
#[track_caller]
fn assert_runs_out_of_stacks(limit: &str, env: &EnvVars<'_>) {
    let causes = [
        "there is no memory for the stack of another thread, of 2048 KiB",
        "failed to allocate an alternative stack",
    ];
    let output = simulate_with_limit(limit, "starts_threads_without_end", env);
    output.assert_failed_with(&[]);
    let text = &output.text;
    assert!(causes.iter().any(|cause| text.contains(cause)), "{text}");
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn large_stacks_do_not_use_up_a_limit() {
    simulate_with_limit("-d 2500000", "starts_a_thousand_threads", &[]).assert_passed_with(&[]);
    let run = |limit, test| simulate_with_limit(limit, test, &[("LAB_SIM", "0"), ("LAB_SEED", "")]);
    run("-d 100000", "overflows_in_a_handler").assert_failed_with(&["overflowed its stack"]);
    run("-d 2500000", "starts_a_thousand_threads").assert_passed_with(&[]);
    run("-v 8000000", "starts_a_thousand_threads").assert_passed_with(&[]);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn running_out_of_memory_for_stacks_fails_the_test() {
    for switch in ["", "kernel"] {
        assert_runs_out_of_stacks("-v 1500000", &[("LAB_SIM_SWITCH", switch)]);
    }
    assert_runs_out_of_stacks("-d 500000", &[]);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn failed_seed_replays_the_same_failure() {
    let failure_line =
        |output: &RunOutput| text_between(&output.text, "FAILED after", "\n").to_string();
    let search = simulate("fails_now_and_then", &[("LAB_RUNS", "200")]);
    search.assert_failed_with(&["lost update at"]);
    for log_level in ["", "debug"] {
        let env = [("LAB_SEED", failed_seed(&search)), ("RUST_LOG", log_level)];
        let replay = simulate("fails_now_and_then", &env);
        assert_eq!(failure_line(&replay), failure_line(&search));
        let has_log = replay.text.contains("client 1 has read");
        assert_eq!(has_log, log_level == "debug", "{}", replay.text);
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn keep_going_lists_every_failed_seed() {
    let env = [("LAB_RUNS", "50"), ("LAB_KEEP_GOING", "1")];
    let text = simulate("fails_now_and_then", &env).text;
    let (before, list) = text.split_once(" of 50 seeds failed:\n").unwrap();
    let failure_count: usize = before.split_whitespace().last().unwrap().parse().unwrap();
    // Some seeds must pass, or the result would not depend on the seed.
    assert!((1..50).contains(&failure_count), "{text}");
    let entries = list
        .lines()
        .take_while(|line| line.starts_with("  ") && line.contains(": "));
    assert_eq!(entries.count(), failure_count, "{text}");
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn lab_twice_keeps_both_traces_in_a_new_trace_folder() {
    let temp_dir = tempfile::tempdir().unwrap();
    let trace_dir = temp_dir.path().join("not/there");
    let env = [
        ("LAB_SEED", "1"),
        ("LAB_TWICE", "1"),
        ("LAB_TRACE", trace_dir.to_str().unwrap()),
    ];
    simulate("passes", &env).assert_passed_with(&[]);
    assert_eq!(
        sorted_file_names(&trace_dir),
        ["passes-1", "passes-1-again"]
    );
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn lab_twice_fails_a_nondeterministic_test_and_keeps_its_traces() {
    let output = simulate("differs_from_run_to_run", &[("LAB_TWICE", "1")]);
    output.assert_failed_with(&["two runs with the same seed diverged"]);
    for path in text_between(&output.text, "The traces: ", "\n").split(' ') {
        assert!(
            std::fs::read_to_string(path).unwrap().contains("process "),
            "{path}"
        );
        std::fs::remove_file(path).unwrap();
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn html_report_and_log_describe_the_simulated_run() {
    let output = simulate(
        "breaks_a_history",
        &[("LAB_SEED", "7"), ("RUST_LOG", "debug")],
    );
    let log = output.read_log_file();
    let report = output.read_html_report();

    // The state poller ran inside the simulation, and saw server 1 as the leader.
    let leader_state = "\"kind\":\"state\",\"term\":7,\"leads\":true";
    let leaders: Vec<&str> = report
        .split("\"name\":\"server ")
        .filter(|lane| lane.contains(leader_state))
        .map(|lane| &lane[..1])
        .collect();
    assert_eq!(leaders, ["1"]);

    // The test sleeps for 18 ms of virtual time.
    let end_micros: u64 = text_between(&report, "\"end\":", ",").parse().unwrap();
    assert!(
        (18_000..1_000_000).contains(&end_micros),
        "it ended after {end_micros} µs"
    );

    // A line is the same in the log file and in the printed log.
    let line = log
        .lines()
        .find(|line| line.contains("server 1, term 7: applies"))
        .unwrap();
    assert!(
        line.contains(" S1 ") && output.text.contains(line),
        "{line}"
    );

    let replay = text_between(
        &output.text,
        "failed with seed 7. To replay it, run:\n  ",
        "\n",
    );
    assert!(log.contains(&format!("\n#   {replay}\n")), "{log}");
    assert!(
        report.contains(&format!("\"simulation\":{{\"replay\":\"{replay}\"")),
        "{replay}"
    );
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn reports_and_logging_do_not_change_a_run() {
    let binary = SampleBinaryCopy::create();
    for (test, expected) in [
        ("breaks_a_history", "client 2: get(\"k\")"),
        ("passes", "end: "),
        ("logs_what_is_locked", "server 1: 1"),
    ] {
        let first = record_trace(&binary, test, "5", &[]);
        assert!(first.contains(expected), "{first}");
        for variable in [
            ("LAB_PICTURE", "0"),
            ("LAB_PICTURE", "1"),
            ("RUST_LOG", "debug"),
        ] {
            assert_eq!(
                first,
                record_trace(&binary, test, "5", &[variable]),
                "{variable:?}"
            );
        }
        // Repeat the run, because a source of nondeterminism may show up only rarely.
        for _ in 0..20 {
            assert_eq!(first, record_trace(&binary, test, "5", &[]));
        }
    }
    let tests = ["breaks_a_history", "logs_what_is_locked", "passes"];
    assert_eq!(
        binary.html_report_names(),
        tests.map(|test| format!("{test}-seed-5.html"))
    );
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn seed_determines_the_run_under_every_strategy() {
    let binary = SampleBinaryCopy::create();
    for strategy in ["uniform", "priorities", "pauses"] {
        let env = [("LAB_STRATEGY", strategy)];
        let trace = |seed| record_trace(&binary, "fails_now_and_then", seed, &env);
        let first = trace("3");
        assert!(first.contains("client 0 has read"), "{first}");
        assert_eq!(first, trace("3"), "{strategy}");
        assert_ne!(first, trace("4"), "{strategy}");
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn failure_counts_even_if_the_recorded_rerun_passes() {
    for runs in ["1", "2"] {
        let temp_dir = tempfile::tempdir().unwrap();
        let env = [
            ("LAB_RUNS", runs),
            ("TMPDIR", temp_dir.path().to_str().unwrap()),
        ];
        simulate("fails_once", &env).assert_failed_with(&[
            "the first failure",
            "No event history: replaying this seed gave a different run.",
        ]);
    }
}

/// If several seeds fail, an HTML report is written only for the lowest one, because each report
/// can take several megabytes.
#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn only_the_lowest_failed_seed_gets_an_html_report() {
    let binary = SampleBinaryCopy::create();
    let run_many_seeds = |env: &EnvVars<'_>| {
        let mut command = binary.command();
        command.env("LAB_RUNS", "30");
        simulate_with_command(command, "fails_now_and_then", env)
    };
    run_many_seeds(&[("LAB_PICTURE", "0")]).assert_failed_with(&["lost update"]);
    assert!(binary.html_report_names().is_empty());

    for env in [
        &[][..],
        &[("LAB_KEEP_GOING", "1")],
        &[("LAB_PICTURE", "1")],
        &[("LAB_TWICE", "1")],
    ] {
        let output = run_many_seeds(env);
        assert!(
            output.read_html_report().contains("lost update at"),
            "{}",
            output.text
        );
        let expected = format!("fails_now_and_then-seed-{}.html", failed_seed(&output));
        assert_eq!(binary.html_report_names(), [expected], "{}", output.text);
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn only_the_newest_html_reports_of_each_test_are_kept() {
    let binary = SampleBinaryCopy::create();
    simulate_with_command(
        binary.command(),
        "leaves_a_thread_extra",
        &[("LAB_SEED", "1"), ("LAB_STRICT", "1")],
    );
    for seed in ["11", "12", "13", "21", "22", "23"] {
        simulate_with_command(binary.command(), "panics", &[("LAB_SEED", seed)]);
    }
    let mut expected = vec!["leaves_a_thread_extra-seed-1.html".to_string()];
    expected.extend([12, 13, 21, 22, 23].map(|seed| format!("panics-seed-{seed}.html")));
    assert_eq!(binary.html_report_names(), expected);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn running_out_of_room_for_stacks_is_the_simulators_own_limit() {
    // There is room for only a few stacks of this size.
    let stack_bytes = (256 << 20).to_string();
    let output = simulate(
        "starts_threads_without_end",
        &[("RUST_MIN_STACK", &stack_bytes)],
    );
    output.assert_failed_with(&["this is the simulator's own limit"]);
    // The grader would blame its limit on memory, which costs points.
    assert!(!output.text.contains("no memory"), "{}", output.text);
}
