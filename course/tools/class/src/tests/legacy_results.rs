//! Test results from releases that could blame a submission for a failure of the machine.

use super::TestClass;
use crate::grading::test_runs::stored_path;
use crate::model::submission::read_solution;
use grade::lab::Lab;
use serde_json::{Value, json};
use std::fs;

/// Returns a fake grader's output that starts with `text`. The array holds the failure messages of
/// the build, the only test and the hunt, where `None` means that the stage passed.
fn log(text: &str, [build, test, hunt]: [Option<&str>; 3]) -> String {
    let entry = |hint: Option<&str>| -> Value {
        match hint {
            Some(hint) => json!({"passed": false, "hint": hint}),
            None => json!({"passed": true}),
        }
    };
    let feedback = json!({
        "Build": {"the file raft.rs": entry(build)},
        "Tests": {"one": entry(test)},
        "Hunt": {"hunt": entry(hunt)},
    });
    let points = if build.or(test).is_some() { 0 } else { 5 };
    format!(
        "{text}\n{feedback}\n{}\n",
        json!({"scores": {"one": points}})
    )
}

fn log_with_failed_test(hint: &str) -> String {
    log("", [None, Some(hint), None])
}

/// Returns whether a solution is tested again if release 1b70bc3c stored `log` for it.
fn is_graded_again(log: &str, options: &str) -> bool {
    let class = TestClass::new("");
    class.submit("anna/raft.rs", 7);
    let options = format!("--part 2A {options}");
    let words = Vec::from_iter(options.split_whitespace());
    let key = format!("{words:?}\nlab 1\n4242\n");
    let solution = read_solution(&[class.path("handins/anna")], Lab::Two).unwrap();
    let path = stored_path(&class.path("results/test-runs"), &key, &solution, "txt");
    handin::write_atomically(&path, log).unwrap();
    class.write("results/options", key);
    class.write("results/grading-settings.json", "{}");

    let args = format!("--out @results -- {options}");
    class.run_exactly(&args).unwrap();
    class.points() == ["7"]
}

#[test]
fn results_that_the_machine_may_have_caused_are_graded_again() {
    let killed = "its process ended (signal: 9 (SIGKILL)) before the test did";
    let wrapped = "    | labrpc: cannot\n    |   start a thread";
    for log in [
        log("", [Some("It does not compile:"), None, None]),
        log(
            "",
            [Some("Cannot check raft.rs for forbidden code"), None, None],
        ),
        log_with_failed_test(killed),
        log_with_failed_test("the test hung: it was killed after 130 s without a result"),
        log_with_failed_test("it hung: no result 130 s after the start; killed"),
        log_with_failed_test("failed to spawn thread: Os { code: 11, kind: WouldBlock }"),
        log(wrapped, [None, Some("no leader was elected"), None]),
        log("", [None, None, Some(killed)]),
        log("the hunt was skipped: the grader failed", [None; 3]),
        "{\"scores\":{\"one\":0}}\n".to_string(),
    ] {
        assert!(is_graded_again(&log, ""), "{log}");
    }
}

#[test]
fn sound_results_are_reused() {
    for log in [
        log("", [None; 3]),
        log("its process ended\nretrying in simulation", [None; 3]),
        log_with_failed_test("term 4 has 2 (>1) leaders"),
        log("", [None, None, Some("a committed entry was lost")]),
    ] {
        assert!(!is_graded_again(&log, ""), "{log}");
    }
}

#[test]
fn results_from_a_work_folder_that_jobs_may_have_shared_are_graded_again() {
    assert!(is_graded_again(&log("", [None; 3]), "--work @work"));
}

#[test]
fn a_false_zero_in_an_old_feedback_file_is_graded_again_only_once() {
    let broken = log("", [Some("It does not compile:"), None, None]);
    let class = TestClass::new("");
    class.write("broken", &broken);
    let commands = r#"echo run >>"$class/results/runs"; cat "$class/broken"; exit"#;
    class.submit_script("anna/raft.rs", commands);
    let source = fs::read(class.path("handins/anna/raft.rs")).unwrap();
    class.write("results/sources/anna/raft.rs", source);
    class.write("results/options", "[\"--part\", \"2A\"]\n4242\n");
    class.write("results/anna.txt", &broken);
    for _ in 0..2 {
        class.run("").unwrap();
        assert_eq!(class.read_result("runs"), "run\n");
        assert_eq!(class.points(), ["0"]);
    }
}
