//! Runs the sample tests from the command line, as a student would, and checks the output.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows this in tests, but not in their helpers"
)]

mod support;

use std::os::unix::process::CommandExt;
use support::{RunOutput, SampleBinaryCopy, capture_output, run_sample, sample_command};
use tempfile::TempDir;

#[test]
fn output_matches_the_case_files() {
    support::run_case_file(include_str!("cases/general.txt"));
    if harness::CAN_SIMULATE {
        support::run_case_file(include_str!("cases/thread_dumps.txt"));
    }
}

#[test]
fn failure_shows_source_lines_in_the_output_and_the_html_report() {
    let panic_statement = "panic!(\"expected one leader, got none\");";
    let mut source_lines = include_str!("sample/main.rs").lines();
    let line_number = source_lines
        .position(|line| line.trim() == panic_statement)
        .unwrap()
        + 1;
    let frame = format!("  at tools/testing/harness/tests/sample/main.rs:{line_number} in panics");

    let lab_sim_values: &[&str] = if harness::CAN_SIMULATE {
        &["0", "1"]
    } else {
        &["0"]
    };
    for lab_sim in lab_sim_values {
        let binary = SampleBinaryCopy::create();
        let output = capture_output(
            binary
                .command()
                .args(["--exact", "panics"])
                .env("LAB_SIM", lab_sim),
        );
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
fn a_run_warns_about_leaked_threads_once() {
    let tests = ["leaves_a_go_statement", "leaves_a_thread_without_a_name"];
    for is_simulated in [false, harness::CAN_SIMULATE] {
        let mut command = sample_command(&tests);
        command.env("LAB_SIM", u8::from(is_simulated).to_string());
        let output = capture_output(&mut command);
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
        "1 passed"
    } else {
        "1 ignored"
    };
    run_sample("measures_time", &[]).assert_passed_with(&[expected]);
}

#[test]
fn failure_is_reported_even_if_the_html_report_cannot_be_written() {
    let binary = SampleBinaryCopy::create();
    // Put a file where the folder for reports should be.
    std::fs::write(binary.dir().join("pictures"), "").unwrap();
    capture_output(binary.command().args(["--exact", "panics"])).assert_failed_with(&[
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

/// A temporary folder that contains a workspace, `lab`, with the packages `one` and `two`. The
/// sample binary plays the part of a test binary of `one`.
struct FakeWorkspace {
    temp_dir: TempDir,
}

impl FakeWorkspace {
    fn create() -> FakeWorkspace {
        let temp_dir = tempfile::tempdir().unwrap();
        for (path, contents) in [
            // `lab::workspace_root` looks for these three files.
            ("Cargo.toml", "[workspace]\n"),
            ("labrpc/Cargo.toml", ""),
            ("raft/Cargo.toml", ""),
            ("one/Cargo.toml", "[package]\nname = \"one\"\n"),
            (
                "one/tests/other.rs",
                "#[test]\n#[ignore]\nfn only_in_one() {}\n",
            ),
            // This package is nested, and its folder has a different name.
            ("tools/group/core/Cargo.toml", "[package]\nname = \"two\"\n"),
            (
                "tools/group/core/src/deep.rs",
                "fn no_test() {}\n  #[cfg_attr(rust_analyzer, test)]\n  fn only_in_two() {}\n",
            ),
        ] {
            let path = temp_dir.path().join("lab").join(path);
            std::fs::create_dir_all(path.parent().unwrap()).unwrap();
            std::fs::write(path, contents).unwrap();
        }
        FakeWorkspace { temp_dir }
    }

    /// Runs the sample binary as `cargo test CARGO_ARGS FILTER` would from the folder `dir`. Its
    /// parent process is a shell whose command line looks like cargo's.
    fn cargo_test(&self, dir: &str, cargo_args: &[&str], filter: &str) -> RunOutput {
        let dir = self.temp_dir.path().join(dir);
        capture_output(
            support::isolated_command("sh")
                .arg0("cargo")
                .args(["-c", "\"$PROGRAM\" \"$FILTER\"; exit $?", "test"])
                .args(cargo_args)
                .env("PROGRAM", support::SAMPLE_BINARY)
                .env("FILTER", filter)
                .env("CARGO_MANIFEST_DIR", self.temp_dir.path().join("lab/one"))
                .env("PWD", &dir)
                .current_dir(dir),
        )
    }
}

#[test]
fn filter_may_match_in_another_binary_that_cargo_runs() {
    let workspace = FakeWorkspace::create();
    for (cargo_args, filter, exit_code) in [
        (&["-p", "one"][..], "only_in_one", 0),
        (&["-p", "one"], "only_in_two", 4),
        (&["--package=one"], "only_in_two", 4),
        (&["-pone", "--", "-p", "--workspace"], "only_in_two", 4),
        (&["-p", "one", "-p", "two"], "only_in_two", 0),
        (&["--workspace"], "OnlyInTwo", 0),
        (&[], "only_in_two", 0),
        (&["--workspace"], "only_in_three", 4),
        (&["--workspace"], "no_test", 4),
        // A filter can also name a unit test's module, or a doctest's file.
        (&["--workspace"], "deep::tests", 0),
        (&["--workspace"], "src/deep.rs", 0),
        (&["--workspace"], "deep::other", 4),
    ] {
        let output = workspace.cargo_test("lab", cargo_args, filter);
        let text = output.text;
        assert_eq!(
            output.exit_code,
            Some(exit_code),
            "{cargo_args:?} {filter}: {text}"
        );
        assert_eq!(text.contains("running 0 tests"), exit_code == 0, "{text}");
    }
}

#[test]
fn plain_cargo_test_searches_only_the_default_members() {
    let workspace = FakeWorkspace::create();
    let manifest = workspace.temp_dir.path().join("lab/Cargo.toml");
    for (members, cargo_args, exit_code) in [
        ("\"one\"", &[][..], 4),
        ("\"one\"", &["--workspace"], 0),
        ("\n  \"one\",\n  \"tools/group/core\",\n", &[], 0),
    ] {
        let text = format!("[workspace]\ndefault-members = [{members}]\n");
        std::fs::write(&manifest, text).unwrap();
        let output = workspace.cargo_test("lab", cargo_args, "only_in_two");
        assert_eq!(
            output.exit_code,
            Some(exit_code),
            "{members} {cargo_args:?}"
        );
    }
}

#[test]
fn filter_hint_takes_the_package_name_from_its_manifest() {
    let text = FakeWorkspace::create()
        .cargo_test("lab", &["-p", "one"], "only_in_two")
        .text;
    assert!(
        text.contains("but one in two does:\n  cargo test -p two only_in_two\n"),
        "{text}"
    );
}

#[test]
fn filter_must_match_in_the_current_folders_package() {
    let workspace = FakeWorkspace::create();
    let root = workspace.temp_dir.path();
    std::os::unix::fs::symlink(root.join("lab"), root.join("link")).unwrap();
    for dir in ["lab/one", "link/one"] {
        assert_eq!(
            workspace.cargo_test(dir, &[], "only_in_two").exit_code,
            Some(4),
            "{dir}"
        );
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
        let mut rows = String::new();
        for variable in harness::VARIABLES {
            if variable.is_for_maintainers == is_maintainers_table {
                let needs_sim = if variable.is_for_simulations {
                    "yes"
                } else {
                    "no"
                };
                rows += &format!(
                    "| `{}` | {} | {} | {} | {needs_sim} |\n",
                    variable.name, variable.meaning, variable.values, variable.default
                );
            }
        }
        assert!(
            docs.contains(&format!("| --- |\n{rows}\n")),
            "{page} must have a table with exactly these rows:\n{rows}"
        );
    }
}
