//! The harness reports how a test ends: each sample test is run as a user would run it, and its output is read.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows it in tests; this is for their helpers"
)]

mod samples;

use harness::{
    LeakPolicy, SimulatedRun, TestFailure, TestPass, TestRun, TrustLevel, Variable, run_test,
};
use samples::{copy, run, sample, samples};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

#[test]
fn tests_end_as_they_should() {
    samples::check_cases(include_str!("endings.txt"));
    if harness::CAN_SIMULATE {
        samples::check_cases(include_str!("whereabouts.txt"));
    }
}

/// Under the message, once. At the end stand the first line and the files again.
#[test]
fn what_led_to_a_failure_is_told_once() {
    let ended = sample("elects_two_leaders", &[]);
    let count = |words: &str| ended.text.matches(words).count();
    assert_eq!(
        (count("What happened before"), count("  at ")),
        (1, 1),
        "{}",
        ended.text
    );
    assert_eq!(
        (
            count("election safety: servers 0 and 1"),
            count("  picture: ")
        ),
        (2, 2),
        "{}",
        ended.text
    );
}

#[test]
fn a_test_that_needs_the_simulator_is_ignored_without_it() {
    let said = if harness::CAN_SIMULATE {
        "1 passed"
    } else {
        "1 ignored"
    };
    sample("measures_time", &[]).passes(&[said]);
}

/// A file in the place of the folder: the verdict comes through, with its message.
#[test]
fn a_picture_that_cannot_be_drawn_hides_nothing() {
    let (folder, program) = copy();
    std::fs::write(folder.path().join("pictures"), "").unwrap();
    run(program().args(["--exact", "panics"])).fails(&[
        "  no picture: cannot write ",
        "pictures: ",
        "thread \"panics\": expected one leader, got none",
    ]);
}

/// The log is bounded in time and in memory; the log says what is missing.
#[test]
fn a_log_without_end_is_kept_in_part() {
    let ended = sample("logs_without_end", &[]);
    ended.fails(&["enough"]);
    let [log, _] = ended.drawn();
    assert!(log.len() < 20 << 20, "{} bytes", log.len());
    assert!(
        log.contains("lines were not kept here; RUST_LOG=debug prints all"),
        "{}",
        &log[..1000]
    );
    let line = log
        .lines()
        .find(|line| line.contains("server 2: line "))
        .unwrap();
    assert!(line.len() < 500 && line.ends_with("xxx..."), "{line}");
}

#[test]
fn the_log_and_the_peak_of_threads_are_printed_when_asked_for() {
    let ended = sample(
        "passes",
        &[("RUST_LOG", "debug"), ("LAB_PEAK_THREADS", "1")],
    );
    ended.passes(&["  peak: "]);
    // Milliseconds, the server, no role and term, the topic.
    let line = ended
        .text
        .lines()
        .find(|line| line.ends_with(" a line of the log"))
        .unwrap();
    let words: Vec<&str> = line.split_whitespace().collect();
    assert!(
        words[0].parse::<f64>().is_ok_and(|at| at < 3000.0),
        "{line}"
    );
    assert_eq!(words[1..4], ["S1", "-", "ends"], "{line}");
}

/// cargo passes the filters to every test program of the packages that it tests.
#[test]
fn a_filter_may_match_in_another_test_program() {
    let folder = tempfile::tempdir().unwrap();
    let workspace = folder.path().join("lab");
    let write = |path: &str, text: &str| {
        let path = workspace.join(path);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    };
    write("Cargo.lock", "");
    write("one/Cargo.toml", "");
    write(
        "one/tests/other.rs",
        "#[test]\n#[ignore]\nfn only_in_one() {}\n",
    );
    write("two/Cargo.toml", "");
    write(
        "two/src/deep.rs",
        "fn no_test() {}\n  #[cfg_attr(rust_analyzer, test)]\n  fn only_in_two() {}\n",
    );
    // A shell in the place of cargo: this process starts it with cargo's words, and it starts the test program.
    let start = |place: &str, words: &[&str], filter: &str| {
        let place = folder.path().join(place);
        let mut cargo = Command::new("sh");
        cargo
            .arg0("cargo")
            .args(["-c", "\"$PROGRAM\" \"$FILTER\"; exit $?", "test"])
            .args(words);
        cargo
            .env("PROGRAM", env!("CARGO_BIN_EXE_sample-tests"))
            .env("FILTER", filter);
        cargo
            .env("CARGO_MANIFEST_DIR", workspace.join("one"))
            .env("PWD", &place)
            .current_dir(place);
        harness::VARIABLES
            .iter()
            .for_each(|variable| _ = cargo.env_remove(variable.name));
        let ended = run(&mut cargo);
        (ended.code.unwrap(), ended.text)
    };
    for (words, filter, code) in [
        (&["-p", "one"][..], "only_in_one", 0),
        (&["-p", "one"], "only_in_two", 4),
        (&["--package=one"], "only_in_two", 4),
        (&["-pone", "--", "-p", "--workspace"], "only_in_two", 4),
        (&["-p", "one", "-p", "two"], "only_in_two", 0),
        (&["--workspace"], "OnlyInTwo", 0),
        (&[], "only_in_two", 0),
        (&["--workspace"], "only_in_three", 4),
        (&["--workspace"], "no_test", 4),
        // A test in `src/` is known by its module too, and a documentation's example by its file.
        (&["--workspace"], "deep::tests", 0),
        (&["--workspace"], "src/deep.rs", 0),
        (&["--workspace"], "deep::other", 4),
    ] {
        let (exit, text) = start("lab", words, filter);
        assert_eq!(exit, code, "{words:?} {filter}: {text}");
        assert_eq!(text.contains("running 0 tests"), code == 0, "{text}");
    }
    let (_, text) = start("lab", &["-p", "one"], "only_in_two");
    assert!(
        text.contains("but one of two: cargo test -p two only_in_two\n"),
        "{text}"
    );
    // In a package's folder, cargo tests this one alone. A link may lead there.
    std::os::unix::fs::symlink(&workspace, folder.path().join("link")).unwrap();
    assert_eq!(
        ["lab/one", "link/one"].map(|place| start(place, &[], "only_in_two").0),
        [4, 4]
    );
}

#[test]
fn the_help_and_the_list_end_quietly_when_nobody_reads_them() {
    for option in ["--list", "--help"] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let output = samples(&[option]).stdout(writer).output().unwrap();
        assert!(
            output.status.success() && output.stderr.is_empty(),
            "{output:?}"
        );
    }
}

#[test]
fn any_amount_of_output_is_forwarded() {
    sample("prints_one_long_line", &[]).passes(&[&"x".repeat(100_000)]);
}

/// One of the sample tests, as a grader runs it.
fn foreign(test: &str) -> TestRun<'_> {
    foreign_in(samples(&[]), test)
}

/// A test of this program, as a grader runs it.
fn foreign_in(command: Command, test: &str) -> TestRun<'_> {
    TestRun {
        launch: command.into(),
        test,
        limit: Duration::from_secs(60),
        trust: TrustLevel::Foreign,
        workspace: None,
        simulation: None,
        left_threads: LeakPolicy::for_test(test, false),
    }
}

/// Gives the result of a run, and its output.
fn judge(run: TestRun<'_>) -> (Result<TestPass, TestFailure>, String) {
    let mut output = Vec::new();
    let result = run_test(run, &mut |text| output.extend_from_slice(text));
    (result, String::from_utf8(output).unwrap())
}

/// Each run, and parts of its output and its result.
#[test]
fn a_grader_gets_the_last_line_or_the_reason() {
    let left = |left_threads| TestRun {
        left_threads,
        ..foreign("leaves_a_thread_extra")
    };
    let line = "PassedLine { seconds: 0.0, servers: 3, rpcs: 12, rpc_width: 5, operations: 1 }";
    let mut runs = vec![
        (
            foreign("passes"),
            vec!["Test: sample ...\n", line, "remarks: []"],
        ),
        // What is printed to standard error belongs to the output.
        (
            foreign("panics"),
            vec![
                "FAILED",
                "\nErr: thread \"panics\": expected one leader, got none",
            ],
        ),
        (foreign("no such test"), vec!["before the test did"]),
        (left(LeakPolicy::Fail), vec!["\nErr: 1 thread is left"]),
        (left(LeakPolicy::Warn), vec!["remarks: [\"1 thread is left"]),
        (left(LeakPolicy::Ignore), vec!["remarks: []"]),
    ];
    if harness::CAN_SIMULATE {
        let simulated = |judged, run| {
            let simulation = Some(SimulatedRun {
                seed: 7,
                judged,
                ..SimulatedRun::default()
            });
            TestRun { simulation, ..run }
        };
        // A grader's simulation is the grader's order alone: the environment has no say in it.
        let mut command = samples(&[]);
        command.env("LAB_SEED", "5").env("LAB_PICTURE", "yes");
        let broken = "\nErr: Rules of Raft: a server has broken one, although nothing came of it in this run\n\
                      Why: server 2 votes for server 1 in term 5";
        runs.extend([
            (
                simulated(false, foreign_in(command, "passes")),
                vec!["(virtual time, seed 7)\n"],
            ),
            (
                simulated(false, foreign("elects_two_leaders")),
                vec!["\nErr: thread \"elects_two_leaders\": election safety"],
            ),
            (simulated(true, foreign("elects_two_leaders")), vec![broken]),
        ]);
    }
    for (run, parts) in runs {
        let (result, output) = judge(run);
        let text = output
            + &result.map_or_else(|e| format!("\nErr: {e}"), |pass| format!("\nOk: {pass:?}"));
        assert!(
            parts.iter().all(|part| text.contains(part)),
            "{parts:?} in {text}"
        );
        assert!(!text.contains("picture"), "a grader wants none: {text}");
    }
}

/// The child cannot report, and its output does not end.
#[test]
fn a_grader_cuts_off_a_test_at_the_limit() {
    let began = Instant::now();
    let run = TestRun {
        limit: Duration::from_secs(1),
        ..foreign("prints_without_end")
    };
    let failure = run_test(run, &mut |_| {}).unwrap_err();
    assert!(
        failure
            .to_string()
            .contains("it hung: no result 1 s after the start"),
        "{failure}"
    );
    assert!(
        began.elapsed() < Duration::from_secs(3),
        "{:?}",
        began.elapsed()
    );
}

/// The message of a failure is cut, and not lost: a line without end would not be read.
#[test]
fn a_failure_of_any_length_is_reported() {
    let (result, _) = judge(foreign("panics_at_length"));
    let Err(TestFailure::Failed { message, .. }) = result else {
        panic!("{result:?}")
    };
    assert!(
        message.starts_with("thread \"panics_at_length\": \u{1f}\u{1f}")
            && message.ends_with("...")
    );
    assert!(message.len() > 1000, "{}", message.len());
}

/// The lines of a panic's backtrace take long to find on a busy machine. The message is known if the process ends before.
#[cfg(target_os = "linux")]
#[test]
fn the_message_of_a_panic_does_not_wait_for_its_lines() {
    let (_folder, program) = copy();
    let run = TestRun {
        limit: Duration::from_secs(3),
        ..foreign_in(program(), "panics_without_its_file")
    };
    let failure = judge(run).0.unwrap_err().to_string();
    assert!(
        failure.starts_with("thread \"panics_without_its_file\": commit index went back\n"),
        "{failure}"
    );
}

/// No process of the test's group outlives it.
#[test]
fn processes_that_are_left_are_killed() {
    for (test, passes) in [
        ("leaves_a_process", true),
        ("leaves_a_process_and_exits", false),
    ] {
        let began = Instant::now();
        let (result, output) = judge(foreign(test));
        assert_eq!(result.is_ok(), passes, "{result:?}");
        assert!(
            began.elapsed() < Duration::from_secs(10),
            "{:?}",
            began.elapsed()
        );
        let (_, id) = output.split_once("left: ").unwrap();
        let (id, _) = id.split_once('.').unwrap();
        // It is a zombie until init gets round to it.
        let state = state_of(id);
        assert!(state.is_empty() || state.starts_with('Z'), "{state}");
    }
}

/// The state of a process, as `ps` prints it; empty if there is no such process.
fn state_of(id: &str) -> String {
    let output = Command::new("ps")
        .args(["-o", "state=", "-p", id])
        .output()
        .unwrap();
    String::from_utf8(output.stdout).unwrap()
}

/// A child that is a shell script instead of a test binary. `$token` is the token from the order that the child gets,
/// and the function `pass` reports that the test has passed.
fn script(text: &str) -> Command {
    let begin = r#"
        IFS= read -r start
        token=${start#*\"token\":\"}
        token=${token%%\"*}
        pass() { echo "{\"Passed\":{\"token\":\"$token\",\"line\":null,\"is_last\":true}}" >&0; }
    "#;
    let mut command = Command::new("sh");
    command.arg("-c").arg(format!("{begin}\n{text}"));
    command
}

/// Writes much text, but no more than a pipe or a socket holds.
const MUCH: &str = "{ head -c 50000 /dev/zero | tr '\\0' x; }";

/// How long a process takes to end depends on the machine.
#[test]
fn a_process_that_does_not_end_after_its_report_has_passed() {
    let began = Instant::now();
    let (result, output) = judge(foreign_in(
        script("echo first; pass; echo last; sleep 600"),
        "lingers",
    ));
    let remarks = result.unwrap().remarks;
    let [remark] = &remarks[..] else {
        panic!("{remarks:?}")
    };
    assert!(
        remark.starts_with("the test has passed, but 1 s later its process had not ended"),
        "{remark}"
    );
    assert_eq!(output, format!("first\nlast\nwarning: {remark}\n"));
    assert!(
        began.elapsed() < Duration::from_secs(10),
        "{:?}",
        began.elapsed()
    );
}

/// A thread holds the locks of standard output and standard error for ever; threads print, log, allocate, start threads and look at
/// their stacks, whatever the process does to end; a thread aborts the process while the harness waits for the threads that are left.
#[test]
fn no_thread_that_is_left_keeps_a_test_from_its_end() {
    let seeds = if harness::CAN_SIMULATE { 1..5 } else { 0..0 };
    for seed in std::iter::once(None).chain(seeds.map(Some)) {
        for (test, remark) in [
            ("leaves_stdout_locked", "1 thread is left"),
            ("leaves_threads_at_work", "threads are left"),
            (
                "leaves_a_thread_that_aborts",
                "the test has passed, but its process ended (signal: 6",
            ),
        ] {
            let simulation = seed.map(|seed| SimulatedRun {
                seed,
                ..SimulatedRun::default()
            });
            let (result, output) = judge(TestRun {
                simulation,
                ..foreign(test)
            });
            let pass = result
                .unwrap_or_else(|failure| panic!("{test}, seed {seed:?}: {failure:?}: {output}"));
            assert!(
                pass.line.is_some() && output.contains("  ... Passed --"),
                "{test}, seed {seed:?}: {output}"
            );
            assert!(
                pass.remarks[0].contains(remark),
                "{test}, seed {seed:?}: {:?}",
                pass.remarks
            );
            let is_killed = pass
                .remarks
                .iter()
                .any(|remark| remark.contains("its process had not ended"));
            assert!(!is_killed, "{test}, seed {seed:?}: {:?}", pass.remarks);
        }
    }
}

/// The harness gets no processor from the test's first line until after the limit.
#[test]
fn a_report_counts_even_if_it_is_read_after_the_limit() {
    let folder = tempfile::tempdir().unwrap();
    let done = folder.path().join("done");
    let limit = Duration::from_secs(2);
    let began = Instant::now();
    let command = script(&format!(
        "echo begin; {MUCH} >&0; echo >&0; pass; touch '{}'; sleep 600",
        done.display()
    ));
    let result = run_test(
        TestRun {
            limit,
            ..foreign_in(command, "passes")
        },
        &mut |_| {
            while !done.exists() || began.elapsed() < limit {
                std::thread::sleep(Duration::from_millis(1));
            }
        },
    );
    assert!(
        matches!(result, Ok(TestPass { line: None, .. })),
        "{result:?}"
    );
}

/// The harness gets no processor from the test's first line until its process has ended.
#[test]
fn nothing_is_lost_of_a_process_that_has_ended() {
    let command = script(&format!(
        "echo $$; {MUCH}; {MUCH} >&0; echo >&0; pass; exit"
    ));
    let mut output = Vec::new();
    let result = run_test(foreign_in(command, "passes"), &mut |text| {
        if output.is_empty() {
            let id = String::from_utf8(text.to_vec()).unwrap();
            while state_of(id.trim())
                .chars()
                .next()
                .is_some_and(|state| state != 'Z')
            {}
        }
        output.extend_from_slice(text);
    });
    assert!(
        matches!(result, Ok(TestPass { line: None, .. })),
        "{result:?}"
    );
    assert!(output.ends_with(&[b'x'; 50_000]), "{} bytes", output.len());
}

/// It is in another group, holds the output and the socket, and writes to both.
#[cfg(target_os = "linux")]
#[test]
fn a_process_that_escapes_does_not_hide_how_the_test_ended() {
    for (report, passes) in [("pass", true), ("", false)] {
        let folder = tempfile::tempdir().unwrap();
        let escaped = folder.path().join("escaped");
        let command = script(&format!(
            "exec 3<&0
            setsid sh -c 'echo tick; touch {0}; yes tick & while echo tick >&3; do :; done' <&3 &
            until [ -e {0} ]; do :; done
            {report}
            echo last
            exit",
            escaped.display()
        ));
        let (result, output) = judge(foreign_in(command, "escapes"));
        assert_eq!(result.is_ok(), passes, "{result:?}");
        assert!(
            output.starts_with("tick\n") && output.contains("last\n"),
            "{output}"
        );
    }
}

/// As an unprivileged user: the kernel does not keep root from reading a process's memory.
#[cfg(target_os = "linux")]
#[test]
fn the_token_is_in_no_place_that_safe_code_can_open() {
    let (folder, program) = copy();
    let mut command = program();
    std::fs::set_permissions(
        folder.path(),
        std::os::unix::fs::PermissionsExt::from_mode(0o755),
    )
    .unwrap();
    command.current_dir(folder.path());
    if rustix::process::getuid().is_root() {
        const NOBODY: u32 = 65534;
        command.uid(NOBODY).gid(NOBODY);
    }
    let (result, output) = judge(foreign_in(command, "looks_for_the_token"));
    assert!(result.unwrap_err().to_string().contains("looked"));
    assert!(output.contains("the memory is closed"), "{output}");
    // Tokens are the only words of 32 hexadecimal digits.
    let is_token = |word: &str| word.len() == 32 && word.bytes().all(|b| b.is_ascii_hexdigit());
    let mut words = output.split(|c: char| !c.is_ascii_alphanumeric());
    assert!(!words.any(is_token), "{output}");
}

#[test]
fn the_docs_have_the_table_of_variables() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../docs/variables.md");
    let docs = std::fs::read_to_string(path).unwrap();
    let row = |variable: &Variable| {
        let Variable {
            name,
            values,
            default,
            meaning,
            ..
        } = variable;
        format!("| `{name}` |{meaning} | {values} | {default} |\n")
    };
    let rows: String = harness::VARIABLES.iter().map(row).collect();
    let simulated = harness::VARIABLES
        .iter()
        .filter(|variable| variable.is_for_simulations);
    let names: Vec<&str> = simulated.map(|variable| variable.name).collect();
    let [first, .., last] = names[..] else {
        panic!("{names:?}")
    };
    for text in [
        format!("| --- |\n{rows}\n"),
        format!("from `{first}` to `{last}` need `LAB_SIM=1`"),
    ] {
        assert!(
            docs.contains(&text),
            "docs/variables.md must have this text:\n{text}"
        );
    }
}
