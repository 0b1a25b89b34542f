//! Runs the sample tests from the command line, as a student would, and checks the output.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows this in tests, but not in their helpers"
)]

mod support;

use harness::Variable;
use std::io::{BufRead, BufReader, Read};
use std::process::Stdio;
use support::{SampleBinaryCopy, capture_output, run_sample, sample_command};
use tempfile::TempDir;

#[test]
fn output_matches_the_case_files() {
    support::run_case_file(include_str!("cases/general.txt"));
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn output_matches_the_case_files_about_threads() {
    support::run_case_file(include_str!("cases/std_threads.txt"));
    support::run_case_file(include_str!("cases/thread_dumps.txt"));
}

#[test]
fn failure_shows_source_lines_in_the_output_and_the_html_report() {
    let line_number = support::line_of("panic!(\"expected one leader, got none\");");
    let frame = format!("  at tools/testing/harness/tests/sample/main.rs:{line_number} in panics");

    for lab_sim in support::LAB_SIM_VALUES {
        let binary = SampleBinaryCopy::create();
        let output = binary.run("panics", &[("LAB_SIM", lab_sim)]);
        output.assert_failed_with(&[]);
        let report = output.read_html_report();
        assert_eq!(
            (output.text.contains(&frame), report.contains(&frame)),
            (true, true),
            "{frame:?} must be in the output and in the report: {}",
            output.text
        );
        for hidden in ["harness/src/", "rustc/"] {
            assert!(!output.text.contains(hidden), "{}", output.text);
        }
    }
}

#[test]
fn stuck_call_gets_a_warning_before_the_time_limit() {
    let (reader, writer) = std::io::pipe().unwrap();
    let mut child = sample_command(&["--exact", "waits_for_a_stuck_handler"])
        .stdin(Stdio::null())
        .stdout(writer.try_clone().unwrap())
        .stderr(writer)
        .spawn()
        .unwrap();
    let mut lines = BufReader::new(reader).lines().map(Result::unwrap);
    let warning = lines.find(|line| line.starts_with("warning: "));
    let is_help = |line: &String| line.contains("press Ctrl-C");
    let details = if cfg!(unix) {
        Vec::from_iter(lines.take_while(|line| !is_help(line))).join("\n")
    } else {
        lines.next().unwrap()
    };
    child.kill().unwrap();
    child.wait().unwrap();

    assert_eq!(
        warning.unwrap(),
        "warning: the clerk's get(\"x\") has been stuck for 10 s. The test goes on."
    );
    let expected = if harness::CAN_SIMULATE {
        "server 0: Sample.Touch handler; waits for a lock at"
    } else {
        "still in its handler: Sample.Touch to server 0, sent at"
    };
    assert!(details.contains(expected), "{details}");
}

/// Runs a sample with these `variables`, presses Ctrl-C after it has printed the line `cue`, and
/// returns its standard error.
fn press_ctrl_c(test: &str, variables: &[&str], cue: &str) -> String {
    let sample = sample_command(&[]);
    // A shell's background jobs ignore Ctrl-C. With RUST_LOG, the test's output is not held back.
    let (reader, writer) = std::io::pipe().unwrap();
    let mut child = support::isolated_command("env")
        .args(["--default-signal=INT", "RUST_LOG=error"])
        .args(variables)
        .arg(sample.get_program())
        .args(["--exact", test])
        .stdout(writer.try_clone().unwrap())
        .stderr(writer)
        .spawn()
        .unwrap();
    let mut reader = BufReader::new(reader);
    let mut output = String::new();
    while !output.contains(cue) {
        assert!(reader.read_line(&mut output).unwrap() > 0, "{output}");
    }
    let status_path = format!("/proc/{}/status", child.id());
    let catches_ctrl_c = || {
        let status = std::fs::read_to_string(&status_path).unwrap();
        let mask = status
            .lines()
            .find_map(|line| line.strip_prefix("SigCgt:\t"));
        u64::from_str_radix(mask.unwrap(), 16).unwrap() & 0b10 != 0
    };
    while !catches_ctrl_c() {
        assert!(child.try_wait().unwrap().is_none());
        std::thread::sleep(std::time::Duration::from_millis(10));
    }
    let kill = format!("kill -INT {}", child.id());
    std::process::Command::new("sh")
        .args(["-c", &kill])
        .status()
        .unwrap();

    reader.read_to_string(&mut output).unwrap();
    assert_eq!(child.wait().unwrap().code(), None, "{output}");
    output
}

#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn an_interrupt_prints_a_failure_even_if_no_call_is_stuck() {
    let interrupt = |variable, cue| {
        let output = press_ctrl_c("is_stuck_for_a_while", &[variable], cue);
        assert!(output.contains("... FAILED after"), "{output}");
        output
    };
    std::thread::scope(|scope| {
        scope.spawn(|| interrupt("LAB_GRADED=0", "the operation has finished"));
        scope.spawn(|| interrupt("LAB_GRADED=1", "the operation has begun"));
        let graded = interrupt("LAB_GRADED=1", "the operation has finished");
        assert!(!graded.contains("Ctrl-C"), "{graded}");
    });
}

#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn an_interrupt_during_the_final_check_keeps_the_pass_and_starts_no_further_run() {
    let cue = "the final check hangs";
    let output = press_ctrl_c("final_check_hangs", &["LAB_GRADED=1"], cue);
    assert!(output.contains("final_check_hangs ... ok"), "{output}");
    assert!(output.contains("test result: ok. 1 passed"), "{output}");

    let output = press_ctrl_c("final_check_hangs", &["LAB_GRADED=1", "LAB_RUNS=2"], cue);
    assert_eq!(output.matches(cue).count(), 1, "{output}");
    assert!(!output.contains("test result"), "{output}");
}

#[test]
#[cfg_attr(
    any(as_macos, not(target_env = "gnu"), windows),
    ignore = "needs simulation"
)]
fn ctrl_c_during_the_analysis_prints_the_failure_and_its_seed() {
    let variables = ["LAB_SIM=1", "LAB_SEED=7", "SAMPLE_LIMIT=1"];
    let output = press_ctrl_c("has_an_endless_analysis", &variables, "analysis has begun");
    for expected in [
        "test took longer than 1 seconds",
        "Sample.Get handler; sleeps at",
        "the analysis was interrupted",
        "LAB_SEED=7",
    ] {
        assert!(output.contains(expected), "{output}");
    }
}

#[test]
fn a_run_warns_about_leaked_threads_once() {
    let tests = ["leaves_a_go_statement", "leaves_a_thread_without_a_name"];
    for lab_sim in support::LAB_SIM_VALUES {
        let output = capture_output(sample_command(&tests).env("LAB_SIM", lab_sim));
        output.assert_passed_with(&["2 passed"]);
        let warning_count = output.text.matches("warning: 1 thread is left").count();
        assert_eq!(warning_count, 1, "{}", output.text);
    }
}

#[test]
fn summary_repeats_the_headline_but_not_the_event_history() {
    let output = run_sample("elects_two_leaders", &[]);
    let count = |text: &str| output.text.matches(text).count();
    assert_eq!(count("What happened before"), 1, "{}", output.text);
    assert_eq!(count("  at "), 1, "{}", output.text);
    assert_eq!(
        count("election safety: servers 0 and 1"),
        2,
        "{}",
        output.text
    );
    assert_eq!(count("  picture: "), 2, "{}", output.text);
}

#[test]
fn always_simulated_test_is_ignored_without_the_simulator() {
    let expected = if harness::CAN_SIMULATE {
        "2 passed"
    } else {
        "1 ignored"
    };
    let mut command = sample_command(&["--exact", "passes", "measures_time"]);
    capture_output(&mut command).assert_passed_with(&[expected]);
}

#[test]
fn failure_is_reported_even_if_the_html_report_cannot_be_written() {
    let binary = SampleBinaryCopy::create();
    // Put a file where the folder for reports should be.
    std::fs::write(binary.dir().join("pictures"), "").unwrap();
    binary.run("panics", &[]).assert_failed_with(&[
        "cannot write ",
        "pictures: ",
        "thread \"panics\": expected one leader, got none",
    ]);
}

#[test]
fn excessive_log_output_is_truncated() {
    let output = run_sample("logs_without_end", &[]);
    output.assert_failed_with(&["enough"]);
    let log = output.read_log_file();
    assert!(log.len() < 20 << 20, "{} bytes", log.len());
    // The note about the omitted lines explains how to see them.
    assert!(log.contains("RUST_LOG=debug"), "{}", &log[..1000]);
    let line = log
        .lines()
        .find(|line| line.contains("server 2: line "))
        .unwrap();
    assert!(line.len() < 500 && line.ends_with("xxx..."), "{line}");
}

#[test]
#[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
fn log_and_thread_peak_are_printed_on_request() {
    let output = run_sample(
        "passes",
        &[("RUST_LOG", "debug"), ("LAB_PEAK_THREADS", "1")],
    );
    output.assert_passed_with(&["  peak: "]);
    let line = output
        .text
        .lines()
        .find(|line| line.ends_with(" a line of the log"))
        .unwrap();
    // The columns are the time in milliseconds, the server, its role and term, and the topic.
    let columns: Vec<&str> = line.split_whitespace().collect();
    assert!(
        columns[0].parse::<f64>().is_ok_and(|ms| ms < 3000.0),
        "{line}"
    );
    assert_eq!(columns[1..4], ["S1", "-", "ends"], "{line}");
}

/// Creates a workspace in which the sample binary runs the tests of the package `one`, and the
/// package `two` has a unit test.
fn create_workspace() -> TempDir {
    let workspace = tempfile::tempdir().unwrap();
    let start_sample = format!(
        "use std::os::unix::process::CommandExt;
         fn main() {{
             let _ = std::process::Command::new({:?}).args(std::env::args().skip(1)).exec();
         }}",
        support::SAMPLE_BINARY
    );
    for (path, contents) in [
        ("Cargo.toml", "workspace.members = ['one', 'two']"),
        (
            "one/Cargo.toml",
            "package.name = 'one'\nlib.harness = false",
        ),
        ("one/src/lib.rs", &start_sample),
        ("two/Cargo.toml", "package.name = 'two'"),
        (
            "two/src/lib.rs",
            "mod deep { #[test] fn only_in_two() {} #[test] #[ignore] fn ignored_in_two() {} }",
        ),
    ] {
        let path = workspace.path().join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, contents).unwrap();
    }
    workspace
}

#[test]
fn filter_may_match_in_another_binary_that_cargo_runs() {
    let workspace = create_workspace();
    for (dir, arguments, exit_code) in [
        (".", "only_in_two", 0),
        (".", "-- deep::only dies_not", 0),
        (".", "-- only_in_two only_in_three", 4),
        (".", "-p one only_in_two", 4),
        // libtest does not accept Go-style names.
        (".", "OnlyInTwo", 4),
        (".", "-- dies_not only_in_two --skip dies_not", 0),
        (".", "-- only_in_two --skip only", 4),
        // Without a simulator, `--ignored` would run these two samples, which need one.
        (".", "-- --ignored --skip measures_time --skip too_slow", 0),
        (".", "only_in_two -- --ignored", 4),
        (".", "ignored_in_two", 4),
        (".", "ignored_in_two -- --include-ignored", 0),
        ("one", "only_in_two", 4),
        ("one", "--workspace only_in_two", 0),
    ] {
        let dir = workspace.path().join(dir);
        let output = capture_output(
            support::isolated_command(env!("CARGO"))
                .args(["test", "--lib"])
                .args(arguments.split(' '))
                .env("CARGO_TARGET_DIR", workspace.path().join("target"))
                .env("PWD", &dir)
                .current_dir(dir),
        );
        let text = output.text;
        assert_eq!(output.exit_code, Some(exit_code), "{arguments}: {text}");
    }
}

#[test]
fn help_and_list_exit_quietly_on_a_closed_pipe() {
    for option in ["--list", "--help"] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = sample_command(&[option]).stdout(writer).output().unwrap();
        assert!(
            output.status.success() && output.stderr.is_empty(),
            "{output:?}"
        );
    }
}

#[test]
fn standard_output_has_only_json_in_that_format() {
    let args = [
        "--exact",
        "passes",
        "panics",
        "--format=json",
        "--report-time",
    ];
    for lab_sim in support::LAB_SIM_VALUES {
        let mut command = sample_command(&args);
        command.env("LAB_SIM", lab_sim);
        let output = command.output().unwrap();
        let mut results = Vec::new();
        for line in String::from_utf8(output.stdout).unwrap().lines() {
            let event: serde_json::Value = serde_json::from_str(line).expect(line);
            if event["type"] == "test" && event["exec_time"].is_number() {
                results.push(format!("{} {}", event["name"], event["event"]));
            }
        }
        results.sort();
        assert_eq!(results, [r#""panics" "failed""#, r#""passes" "ok""#]);
        let test_output = String::from_utf8(output.stderr).unwrap();
        assert!(test_output.contains("  ... Passed -- "), "{test_output}");
    }
}

#[test]
fn very_long_output_line_is_forwarded() {
    run_sample("prints_one_long_line", &[]).assert_passed_with(&[&"x".repeat(100_000)]);
}

#[test]
fn docs_list_every_environment_variable() {
    let workspace = lab::workspace_root().unwrap();
    for (page, is_maintainers_table) in [
        ("docs/variables.md", false),
        ("course/docs/architecture.md", true),
    ] {
        if is_maintainers_table && !workspace.join("course").exists() {
            continue; // The handout has no pages for maintainers.
        }
        let docs = std::fs::read_to_string(workspace.join(page)).unwrap();
        let mut rows = docs.lines().filter(|line| line.starts_with("| `LAB_"));
        for variable in harness::VARIABLES {
            if variable.is_for_maintainers == is_maintainers_table {
                let row = rows.next().unwrap_or_default();
                let needs_sim = if variable.is_for_simulations {
                    "yes"
                } else {
                    "no"
                };
                let Variable { name, values, .. } = variable;
                assert!(
                    row.starts_with(&format!("| `{name}` | "))
                        && row.contains(&format!(" | {values} | "))
                        && row.ends_with(&format!(" | {needs_sim} |")),
                    "{page} lacks:\n| `{name}` | EFFECT | {values} | DEFAULT | {needs_sim} |"
                );
            }
        }
        assert_eq!(rows.next(), None, "{page} lists an unknown variable");
    }
}
