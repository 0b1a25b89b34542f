//! Graders that fail, runs that are interrupted, and jobs that run at the same time.

use super::{TestClass, assert_contains};
use crate::grading::shutdown::Shutdown;
use signal_hook::consts::SIGINT;
use std::fs;
use std::io::{self, ErrorKind, Write};

const TWO_JOBS_ARGS: &str = "--out @results --jobs 2 -- --part 2A";

/// A script that keeps the stub grader busy for up to 20 s the first time that it runs. On
/// `SIGTERM`, it takes a moment to clean up, and then prints a score of zero.
const BUSY_ONCE_SCRIPT: &str = r#"points=7
    trap 'sleep 0.2; rm "$class/busy"; echo {\"scores\":{\"one\":0}}; exit' TERM
    if mkdir "$class/once" 2>/dev/null; then touch "$class/busy"
        for i in $(seq 400); do sleep 0.05; done
    fi"#;

/// Returns a class in which Anna's grader is busy when Ben's runs `commands` and finishes.
fn class_with_busy_grader(commands: &str) -> TestClass {
    let class = TestClass::new("");
    class.write("busy.sh", BUSY_ONCE_SCRIPT);
    class.submit_script("anna/raft.rs", r#". "$class/busy.sh""#);
    let wait = r#"until [ -e "$class/busy" ]; do sleep 0.05; done"#;
    let once = format!(r#"if mkdir "$class/ben" 2>/dev/null; then {wait}; {commands}; fi"#);
    class.submit_script("ben/raft.rs", &format!("points=3; {once}"));
    class
}

#[track_caller]
fn assert_stopped_cleanly_and_resumes(class: &TestClass) {
    assert!(class.path("once").exists() && !class.path("busy").exists());
    assert_eq!(class.points()[0], "");
    class.run_exactly(TWO_JOBS_ARGS).unwrap();
    assert_eq!(class.points(), ["7", "3"]);
}

#[test]
fn a_grader_that_fails_gives_no_grade_and_is_run_again() {
    let scores = r#"echo '{"scores":{"one":0}}'"#;
    for (failure, reason) in [
        (format!("{scores}; exit 1"), "exit status: 1"),
        (format!("{scores}; exit 101"), "exit status: 101"),
        (format!("{scores}; kill -KILL $$"), "signal: 9"),
        ("exit 0".to_string(), "without a result"),
        (
            "echo the disk is full >&2; exit 1".into(),
            "the disk is full",
        ),
    ] {
        let class = TestClass::new("");
        let commands = format!(r#"points=7; if mkdir "$class/once"; then {failure}; fi"#);
        class.submit_script("anna/raft.rs", &commands);
        assert_contains(&class.run("").unwrap_err(), "The grader failed on 1");
        assert_eq!(class.points(), [""], "{failure}");
        assert_contains(&class.read_result("scores.csv"), reason);
        assert!(class.stored_logs().is_empty(), "{failure}");
        class.run_expecting_points("", &["7"]);
    }
}

#[test]
fn a_signal_stops_the_graders_and_discards_their_output() {
    // A second SIGINT would end the test process.
    for signal in grade::termination_signals()
        .into_iter()
        .filter(|s| *s != SIGINT)
    {
        let class = class_with_busy_grader(&format!("kill -{signal} $PPID"));
        let shutdown = Shutdown::on_signals().unwrap();
        let result = class.run_with(TWO_JOBS_ARGS, &mut io::sink(), &shutdown);
        assert_contains(&result.unwrap_err(), "interrupted");
        assert_stopped_cleanly_and_resumes(&class);
    }
}

/// A writer that simulates a closed pipe. It fails on any text that contains the given word.
struct ClosingPipe(&'static str);

impl Write for ClosingPipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        if String::from_utf8_lossy(bytes).contains(self.0) {
            return Err(ErrorKind::BrokenPipe.into());
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

#[test]
fn a_closed_pipe_stops_the_graders_and_keeps_the_finished_result() {
    let class = class_with_busy_grader("true");
    let result = class.run_with(TWO_JOBS_ARGS, &mut ClosingPipe("ben"), &Shutdown::default());
    assert_contains(&result.unwrap_err(), "cannot write to its output");
    assert_eq!(class.points(), ["", "3"]);
    let process = class.grader_process_line("ben");
    assert_stopped_cleanly_and_resumes(&class);
    assert_eq!(class.grader_process_line("ben"), process);
}

#[test]
fn changed_grades_that_were_not_printed_are_listed_again() {
    let class = TestClass::with_files("", &["anna/raft.rs"]);
    class.run("").unwrap();
    class.submit("anna/raft.rs", 4);
    let result = class.run_with(TWO_JOBS_ARGS, &mut ClosingPipe("->"), &Shutdown::default());
    assert!(result.is_err());
    assert_contains(&class.run("").unwrap(), "anna: 0 -> 4");
}

#[test]
fn a_truncated_result_is_not_reused() {
    let class = TestClass::new("");
    class.submit("anna/raft.rs", 10);
    class.run("").unwrap();
    let path = class.stored_logs().remove(0);
    for missing_bytes in [2, 3, 4, 22, 30] {
        let log = fs::read(&path).unwrap();
        fs::write(&path, &log[..log.len() - missing_bytes]).unwrap();
        let process = class.grader_process_line("anna");
        class.run("").unwrap();
        assert_ne!(class.grader_process_line("anna"), process);
        assert_eq!(class.points(), ["10"]);
    }
}

#[test]
fn jobs_that_run_at_the_same_time_have_different_work_folders() {
    let class = TestClass::new("");
    for (name, other) in [("anna", "ben"), ("ben", "anna")] {
        let wait = format!(r#"until [ -e "$class/{other}" ]; do sleep 0.05; done"#);
        let commands = format!(r#"touch "$class/{name}"; {wait}"#);
        class.submit_script(&format!("{name}/raft.rs"), &commands);
    }
    let work_dir = |student| {
        let command = class.grader_process_line(student);
        std::path::PathBuf::from(command.rsplit_once("--work ").unwrap().1)
    };
    let args = format!("{TWO_JOBS_ARGS} --work @work");
    class.run_exactly(&args).unwrap();
    let mut dirs = [work_dir("anna"), work_dir("ben")];
    dirs.sort();
    assert_eq!(dirs, [class.path("work/job-1"), class.path("work/job-2")]);

    class.run_exactly("--out @results --again anna").unwrap();
    assert!(!class.grader_process_line("anna").contains("job-"));
}

#[test]
fn a_run_without_a_file_to_import_does_not_sound_finished_if_a_grade_is_missing() {
    let failed = TestClass::new("Name,Lab 2A\nanna,0\n");
    failed.submit_script("anna/raft.rs", "exit 1");
    // Autolab's file needs an email address.
    let by_hand = TestClass::new("Name,Login\nAnna Bell,abell\n");
    by_hand.submit("other@x.edu_1_raft.rs", 5);
    for (class, args) in [(failed, ""), (by_hand, "--is other@x.edu_1_raft.rs=abell")] {
        assert_contains(&class.try_run(args).0, "but some grades are open");
    }
}
