//! Tests `harness::run_test`, which the grader and the hunt use, including with children that
//! misbehave.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows this in tests, but not in their helpers"
)]

mod support;

use harness::{GradingOptions, LeakPolicy, SimulatedRun, TestFailure, TestPass, TestRun, run_test};
use std::process::Command;
use std::time::{Duration, Instant};
use support::{
    HANG_TIME, graded_run_of_command, graded_run_of_sample, sample_command, simulation_with_seed,
};

/// A shell command that writes a lot of text, but little enough to fit in a pipe or socket buffer.
const WRITE_50_KB_SCRIPT: &str = "{ head -c 50000 /dev/zero | tr '\\0' x; }";

/// Runs a test, and returns its result and its output.
fn run_and_capture(run: TestRun<'_>) -> (Result<TestPass, TestFailure>, String) {
    let mut output = Vec::new();
    let result = run_test(run, &mut |bytes| output.extend_from_slice(bytes)).result;
    (result, String::from_utf8(output).unwrap())
}

/// Runs a test, and asserts that its transcript contains each of the `expected` strings. The
/// transcript is the test's output, followed by its result on a line that starts with `Ok:` or
/// `Err:`.
#[track_caller]
fn assert_transcript_contains(run: TestRun<'_>, expected: &[&str]) {
    let transcript = match run_and_capture(run) {
        (Ok(pass), output) => format!("{output}\nOk: {pass:?}"),
        (Err(failure), output) => format!("{output}\nErr: {failure}"),
    };
    for part in expected {
        assert!(
            transcript.contains(part),
            "{part:?} is missing in: {transcript}"
        );
    }
    assert!(
        !transcript.contains("picture"),
        "a graded test writes no report: {transcript}"
    );
}

/// The limit of a run that waits for its limit to pass. The child must have started by then.
const STARTUP_TIME: Duration = Duration::from_secs(15);

#[track_caller]
fn assert_did_not_hang(started: Instant) {
    let elapsed = started.elapsed();
    assert!(elapsed < HANG_TIME, "it took {elapsed:?}");
}

/// Returns a process's state as `ps` prints it, or an empty string if there is no such process.
fn process_state(pid: &str) -> String {
    // A minimal Linux system has no `ps`.
    if cfg!(all(target_os = "linux", not(as_macos))) {
        let stat = std::fs::read_to_string(format!("/proc/{pid}/stat")).unwrap_or_default();
        let (_, after_name) = stat.rsplit_once(") ").unwrap_or_default();
        return after_name.chars().take(1).collect();
    }
    let output = Command::new("ps")
        .args(["-o", "state=", "-p", pid])
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}

fn is_dead_or_zombie(pid: &str) -> bool {
    let state = process_state(pid);
    state.is_empty() || state.starts_with('Z')
}

/// Returns a command that runs a shell script in place of a test binary. The script can call `pass`
/// to report a pass with the correct token.
fn fake_test_binary(script: &str) -> Command {
    let prelude = r#"
        IFS= read -r request
        token=${request#*\"token\":\"}
        token=${token%%\"*}
        pass() { echo "{\"Passed\":{\"token\":\"$token\",\"line\":null,\"is_final\":true}}" >&0; }
    "#;
    let mut command = Command::new("sh");
    command.arg("-c").arg(format!("{prelude}\n{script}"));
    command
}

#[test]
fn result_has_the_passed_line_or_the_failure_message() {
    let line = "PassedLine { seconds: 0.0, servers: 3, rpcs: 12, rpc_width: 5, operations: 1 }";
    assert_transcript_contains(
        graded_run_of_sample("passes"),
        &["Test: sample ...\n", line, "remarks: []"],
    );
    // "FAILED" is printed to standard error, which is captured too.
    assert_transcript_contains(
        graded_run_of_sample("panics"),
        &[
            "FAILED",
            "\nErr: thread \"panics\": expected one leader, got none",
        ],
    );
    assert_transcript_contains(
        graded_run_of_sample("no such test"),
        &["before the test began"],
    );
}

#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn leak_policy_decides_the_result_of_a_leaking_test() {
    for (left_threads, expected) in [
        (LeakPolicy::Fail, "\nErr: 1 thread is left"),
        (LeakPolicy::Warn, "remarks: [\"1 thread is left"),
        (LeakPolicy::Ignore, "remarks: []"),
    ] {
        let run = TestRun {
            left_threads,
            ..graded_run_of_sample("leaves_a_thread_extra")
        };
        assert_transcript_contains(run, &[expected]);
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn simulation_ignores_the_childs_environment() {
    let mut command = sample_command(&[]);
    command.env("LAB_SEED", "5").env("LAB_PICTURE", "yes");
    let run = TestRun {
        simulation: Some(simulation_with_seed(7)),
        ..graded_run_of_command(command, "passes")
    };
    assert_transcript_contains(run, &["(virtual time, seed 7)\n"]);
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn raft_rules_are_checked_only_on_request() {
    let run = |judged| TestRun {
        simulation: Some(SimulatedRun {
            judged,
            ..simulation_with_seed(7)
        }),
        ..graded_run_of_sample("elects_two_leaders")
    };
    assert_transcript_contains(
        run(false),
        &["\nErr: thread \"elects_two_leaders\": election safety"],
    );
    assert_transcript_contains(
        run(true),
        &[
            "\nErr: Rules of Raft: a server violated the protocol\n",
            "protocol\nWhy: double vote. Server 2 voted for two candidates in term 5.",
        ],
    );
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn late_panic_is_returned_as_a_warning_only_in_a_hunt_trial() {
    let warnings = |hunted: Option<String>| {
        let run = TestRun {
            simulation: Some(SimulatedRun {
                hunted,
                ..simulation_with_seed(7)
            }),
            left_threads: LeakPolicy::Ignore,
            ..graded_run_of_sample("leaves_a_thread_that_panics")
        };
        run_and_capture(run).0.unwrap().remarks
    };
    assert_eq!(warnings(None), [""; 0]);
    let in_trial = warnings(Some("LAB=2".to_string()));
    assert_eq!(in_trial.len(), 1, "{in_trial:?}");
    assert!(
        in_trial[0].contains("thread \"server 2: applier\" panicked"),
        "{in_trial:?}"
    );
}

#[test]
fn child_that_prints_forever_is_killed_at_the_limit() {
    let started = Instant::now();
    let run = TestRun {
        limit: Duration::from_secs(1),
        ..graded_run_of_sample("prints_without_end")
    };
    let failure = run_test(run, &mut |_| {}).result.unwrap_err().to_string();
    assert_eq!(
        failure,
        "the test hung: it was killed after 1 s without a result"
    );
    assert_did_not_hang(started);
}

#[test]
fn failure_arrives_as_data_with_its_place_in_the_output() {
    let mut output = Vec::new();
    let run = graded_run_of_sample("warns_and_fails");
    let test = run_test(run, &mut |bytes| output.extend_from_slice(bytes));
    let output = String::from_utf8(output).unwrap();
    let Err(TestFailure::Failed {
        failure, offset, ..
    }) = test.result
    else {
        panic!("{test:?}");
    };
    let (printed, result) = output.split_at(offset);
    assert_eq!(
        printed,
        "Test: sample ...\n  ... FAILED to send\nwarning: term changed\n"
    );
    assert!(result.starts_with("  ... FAILED after"), "{result:?}");

    assert_eq!(failure.label, "Order");
    assert_eq!(failure.diagnosis.unwrap().summary, "a lost entry");
    assert_eq!(failure.warnings, ["term changed"]);
}

#[test]
fn oversized_failure_message_is_truncated_instead_of_lost() {
    let (result, _) = run_and_capture(graded_run_of_sample("panics_at_length"));
    let message = result.unwrap_err().to_string();
    assert!(message.starts_with("thread \"panics_at_length\": \u{1f}\u{1f}"));
    assert!(message.ends_with("..."));
    assert!(message.len() > 1000, "{}", message.len());
}

#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn panic_message_is_reported_even_if_symbolizing_the_backtrace_hangs() {
    let binary = support::SampleBinaryCopy::create();
    let run = TestRun {
        limit: STARTUP_TIME,
        ..graded_run_of_command(binary.command(), "panics_without_its_file")
    };
    let failure = run_and_capture(run).0.unwrap_err().to_string();
    let expected = "thread \"panics_without_its_file\": commit index went back\n";
    assert!(failure.starts_with(expected), "{failure}");
}

#[test]
fn processes_started_by_the_test_are_killed() {
    for (test, should_pass) in [
        ("leaves_a_process", true),
        ("leaves_a_process_and_exits", false),
    ] {
        let started = Instant::now();
        let (result, output) = run_and_capture(graded_run_of_sample(test));
        assert_eq!(result.is_ok(), should_pass, "{result:?}");
        assert_did_not_hang(started);
        let (_, rest) = output.split_once("left: ").unwrap();
        let (pid, _) = rest.split_once('.').unwrap();
        // A killed process still needs a turn on the CPU to exit.
        while !is_dead_or_zombie(pid) && started.elapsed() < HANG_TIME {
            std::thread::sleep(Duration::from_millis(10));
        }
        assert!(is_dead_or_zombie(pid), "{}", process_state(pid));
    }
}

/// A child that has reported a pass still passes if it then has to be killed. The time that a
/// process needs to exit depends on the machine, so it must not affect the result.
#[test]
fn child_that_does_not_exit_after_reporting_a_pass_still_passes() {
    let started = Instant::now();
    let command = fake_test_binary("echo first; pass; echo last; sleep 600");
    let (result, output) = run_and_capture(graded_run_of_command(command, "lingers"));
    let warning = "the test passed, but its process did not exit within 1 s and was killed";
    assert_eq!(result.unwrap().remarks, [warning]);
    assert_eq!(output, format!("first\nlast\nwarning: {warning}\n"));
    assert_did_not_hang(started);
}

#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn leaked_threads_cannot_prevent_a_pass() {
    let seeds: &[Option<u64>] = if harness::CAN_SIMULATE {
        &[None, Some(1), Some(2), Some(3), Some(4)]
    } else {
        &[None]
    };
    for seed in seeds {
        let mut cases = vec![
            ("leaves_stdout_locked", "1 thread is left"),
            ("leaves_threads_at_work", "threads are left"),
        ];
        // In real time, a busy machine may run the thread that aborts before the test has passed.
        if seed.is_some() {
            let warning = "the test passed, but its process ended (signal: 6";
            cases.push(("leaves_a_thread_that_aborts", warning));
        }
        for (test, expected_warning) in cases {
            let simulation = seed.map(simulation_with_seed);
            let (result, output) = run_and_capture(TestRun {
                simulation,
                ..graded_run_of_sample(test)
            });
            let context = format!("{test}, seed {seed:?}: {result:?}: {output}");
            let pass = result.expect(&context);
            assert!(
                pass.line.is_some() && output.contains("  ... Passed --"),
                "{context}"
            );
            assert!(pass.remarks[0].contains(expected_warning), "{context}");
            let was_killed = pass
                .remarks
                .iter()
                .any(|warning| warning.contains("did not exit"));
            assert!(!was_killed, "{context}");
        }
    }
}

#[test]
fn result_counts_even_if_the_parent_reads_it_after_the_limit() {
    let dir = tempfile::tempdir().unwrap();
    let done_file = dir.path().join("done");
    let limit = STARTUP_TIME;
    let started = Instant::now();
    let command = fake_test_binary(&format!(
        "echo begin; {WRITE_50_KB_SCRIPT} >&0; echo >&0; pass; touch '{}'; sleep 600",
        done_file.display()
    ));
    let run = TestRun {
        limit,
        ..graded_run_of_command(command, "passes")
    };
    // Block the parent in its output callback, as if it were starved of CPU time.
    let result = run_test(run, &mut |_| {
        while !done_file.exists() || started.elapsed() < limit {
            std::thread::sleep(Duration::from_millis(1));
        }
    })
    .result;
    assert!(
        matches!(result, Ok(TestPass { line: None, .. })),
        "{result:?}"
    );
}

#[test]
fn buffered_output_and_result_are_read_after_the_child_has_exited() {
    let command = fake_test_binary(&format!(
        "echo $$; {WRITE_50_KB_SCRIPT}; {WRITE_50_KB_SCRIPT} >&0; echo >&0; pass; exit"
    ));
    let mut output = Vec::new();
    let result = run_test(graded_run_of_command(command, "passes"), &mut |bytes| {
        // The first line is the child's process ID. Block the parent until the child has exited.
        if output.is_empty() {
            let pid = std::str::from_utf8(bytes).unwrap().trim();
            while !is_dead_or_zombie(pid) {}
        }
        output.extend_from_slice(bytes);
    })
    .result;
    assert!(
        matches!(result, Ok(TestPass { line: None, .. })),
        "{result:?}"
    );
    assert!(output.ends_with(&[b'x'; 50_000]), "{} bytes", output.len());
}

/// The parent still gets the test's result if the child leaves behind a process that it cannot
/// kill. That process is in another process group, and keeps writing to the pipe and the socket.
#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn escaped_process_does_not_hide_the_result() {
    for (report_command, should_pass) in [("pass", true), ("", false)] {
        let dir = tempfile::tempdir().unwrap();
        let marker_file = dir.path().join("escaped");
        let command = fake_test_binary(&format!(
            "exec 3<&0
            setsid sh -c 'echo tick; touch {0}; yes tick & while echo tick >&3; do :; done' <&3 &
            until [ -e {0} ]; do :; done
            echo last
            {report_command}
            exit",
            marker_file.display()
        ));
        let (result, output) = run_and_capture(graded_run_of_command(command, "escapes"));
        assert_eq!(result.is_ok(), should_pass, "{result:?}");
        assert!(
            output.starts_with("tick\n") && output.contains("last\n"),
            "{output}"
        );
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn safe_code_cannot_read_the_token() {
    use std::os::unix::fs::PermissionsExt;
    use std::os::unix::process::CommandExt;
    const UNPRIVILEGED_USER_ID: u32 = 65534;

    let binary = support::SampleBinaryCopy::create();
    std::fs::set_permissions(binary.dir(), PermissionsExt::from_mode(0o755)).unwrap();
    let mut command = binary.command();
    command.current_dir(binary.dir());
    // Root can read any process's memory, so the child must run as another user.
    if sim::os::user_id() == 0 {
        command.uid(UNPRIVILEGED_USER_ID).gid(UNPRIVILEGED_USER_ID);
    }
    let (result, output) = run_and_capture(graded_run_of_command(command, "looks_for_the_token"));
    assert!(result.unwrap_err().to_string().contains("looked"));
    assert!(output.contains("the memory is closed"), "{output}");
    // Nothing else in the output consists of exactly 32 hexadecimal digits.
    let is_token = |word: &str| word.len() == 32 && word.bytes().all(|b| b.is_ascii_hexdigit());
    let mut words = output.split(|c: char| !c.is_ascii_alphanumeric());
    assert!(!words.any(is_token), "{output}");
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn a_busy_loop_is_a_limit_of_the_simulator_but_a_deadlock_is_not() {
    for (test, is_limit) in [
        ("spins", true),
        ("loops_through_a_channel", true),
        ("locks_twice_with_a_bystander", false),
        ("waits_without_end", false),
        ("breaks_a_history", false),
    ] {
        let run = TestRun {
            simulation: Some(simulation_with_seed(1)),
            ..graded_run_of_sample(test)
        };
        let finished = run_test(run, &mut |_| ());
        let failure = finished.result.expect_err(test);
        assert_eq!(finished.is_simulator_limit, is_limit, "{test}: {failure}");
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn the_limit_on_memory_counts_only_what_a_test_uses() {
    for simulation in [None, harness::CAN_SIMULATE.then(|| simulation_with_seed(1))] {
        let run = |test| {
            let grading = GradingOptions {
                requires_failover: false,
                is_minimal: false,
                memory_limit_mib: 100,
                memory_budget_mib: None,
                time_limit: harness::DEFAULT_TIME_LIMIT,
            };
            let run = TestRun {
                simulation: simulation.clone(),
                grading: Some(grading),
                ..graded_run_of_sample(test)
            };
            run_test(run, &mut |_| ())
        };
        run("reserves_much_memory").result.unwrap();
        let failure = run("uses_much_memory").result.unwrap_err().to_string();
        assert!(failure.contains("used more than 100 MiB"), "{failure}");
    }
}

#[test]
fn a_late_run_says_so_first() {
    let mut output = Vec::new();
    let run = graded_run_of_sample("fails_after_a_pause");
    let finished = run_test(run, &mut |bytes| output.extend_from_slice(bytes));
    let lateness = finished.failure().unwrap().lateness.unwrap();
    assert!(!lateness.is_self_inflicted);
    assert!(lateness.longest_delay > Duration::from_millis(900));

    let output = String::from_utf8(output).unwrap();
    let (before_failure, _) = output.split_once("  ... FAILED").unwrap();
    let figure = format!("up to {} ms late", lateness.longest_delay.as_millis());
    assert!(before_failure.contains(&figure), "{output}");
}

#[test]
fn no_delay_excuses_a_wrong_result() {
    let finished = run_test(graded_run_of_sample("is_wrong_after_a_pause"), &mut |_| ());
    let failure = finished.failure().unwrap();
    assert_eq!(failure.kind, harness::FailureKind::WrongResult);
    assert_eq!(failure.lateness, None);
}

#[test]
fn a_test_reports_its_own_failure_at_the_graders_shorter_limit() {
    let grading = GradingOptions {
        requires_failover: false,
        is_minimal: false,
        memory_limit_mib: 2048,
        memory_budget_mib: None,
        time_limit: Duration::from_secs(2),
    };
    let run = TestRun {
        grading: Some(grading),
        ..graded_run_of_sample("hangs")
    };
    let finished = run_test(run, &mut |_| ());
    let headline = &finished.failure().unwrap().headline;
    assert_eq!(headline, "test took longer than 2 seconds");
}
