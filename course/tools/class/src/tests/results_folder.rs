//! Resuming, remembered settings, shards, and results folders from earlier releases.

use super::{TWO_STUDENT_ROSTER, TestClass, assert_contains};
use std::process::Command;

#[test]
fn a_regrade_keeps_the_settings() {
    let class = TestClass::new("Name,Login,Lab\nAnna Bell,abell,\nBen Cole,bcole,\n");
    class.submit_to_blackboard("abell", "2026-12-01-20-00-00", 5);
    class.submit_to_blackboard("bcole", "2026-12-03-10-00-00", 10);
    let args = "--due 2026-12-01 --late-rule --out-of 100 --column Lab";
    class.run(args).unwrap();
    let processes = || ["Anna Bell", "Ben Cole"].map(|name| class.grader_process_line(name));
    let before = processes();

    let rerun = |args: &str| {
        class
            .run_exactly(&format!("--out @results {args}"))
            .unwrap();
        class.column("grades.csv", 2)
    };
    assert_eq!(rerun("--again abell"), ["50", "80"]);
    assert_ne!(processes()[0], before[0]);
    assert_eq!(rerun("--no-late-rule"), ["50", "100"]);
    assert_eq!(rerun("--full-marks 20"), ["10", "20"]);
    assert_eq!(processes()[1], before[1]);

    class.append_correction(&[("student", "bcole"), ("excused", "yes")]);
    let output = class.run("--late-rule").unwrap();
    assert_contains(&output, "-> 10\n  --late-rule: off -> on\n");
    assert_contains(&output, "run:\n  Ben Cole: 20 -> no grade\n");
}

#[test]
fn writing_results_never_replaces_the_users_files() {
    for name in [
        "sources/a.rs",
        "anna.txt",
        "scores.csv",
        "options",
        "ledger.csv",
    ] {
        let class = TestClass::with_files("", &["anna/raft.rs"]);
        class.write(&format!("results/{name}"), "precious");
        assert_contains(&class.run("").unwrap_err(), "which it did not create");
        assert_eq!(class.read_result(name), "precious");
    }
}

#[test]
fn submissions_inside_the_results_sources_are_refused() {
    let class = TestClass::new("");
    class.write("results/options", "[]\n1\n");
    class.write("results/sources/anna/raft.rs", "//");
    class.write("results/sources/anna/notes.md", "precious");
    std::os::unix::fs::symlink("results/sources", class.path("handins")).unwrap();
    assert!(class.run("").is_err());
    assert_eq!(class.read_result("sources/anna/notes.md"), "precious");
}

#[test]
fn a_results_folder_of_the_first_release_can_be_reused() {
    let class = TestClass::with_files("", &["anna/raft.rs"]);
    class.write("results/scores.csv", "hand-in,points\n");
    class.write("results/anna.txt", "old feedback");
    class.run_expecting_points("", &["0"]);
}

/// Returns a class with the results of a release that stored them only in the feedback files.
fn class_from_earlier_release(tests_line: &str) -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("x/raft.rs", 2);
    let options = format!("[\"--part\", \"2A\"]\n{tests_line}4242\n");
    class.write("results/options", options);
    class.write("results/is", "x=Anna Bell\ngone=abell\nx=Ben Cole");
    class.write("results/sources/Anna Bell/raft.rs", "//");
    class.write("results/Anna Bell.txt", "{}\n{\"scores\":{\"one\":7}}\n");
    class
}

#[test]
fn an_earlier_releases_results_and_assignments_survive() {
    let class = class_from_earlier_release("").after_listing("");
    for _ in 0..2 {
        class.run_expecting_points("", &["7", "7"]);
    }
    assert_contains(
        &class.read_result("corrections.csv"),
        "Anna Bell + Ben Cole,x,",
    );
    class.run_expecting_note("--is x=bcole", "an earlier run gave 7");
    assert_eq!(class.points(), ["", "7"]);
}

#[test]
fn a_folder_that_stored_no_settings_keeps_grading_without_a_late_penalty() {
    let class = class_from_earlier_release("");
    for _ in 0..2 {
        let output = class.run("--due 2026-12-01").unwrap();
        assert_contains(&output, "Late policy: None");
        assert_eq!(class.points(), ["7", "7"]);
    }
}

#[test]
fn a_stored_option_is_read_under_its_old_name() {
    let class = class_from_earlier_release("");
    let options = "[\"--part\", \"2A\", \"--titles\", \"initial\"]\n4242\n";
    class.write("results/options", options);
    assert_contains(&class.run("--list").unwrap(), "--tests initial");
}

#[test]
fn changed_tests_are_run_again_on_request_with_the_stored_seed() {
    let class = class_from_earlier_release("lab 1\n");
    class.run_expecting_points("", &["7", "7"]);
    class.run_expecting_points("--retest", &["2", "2"]);
    assert_contains(
        &class.grader_process_line("Anna Bell"),
        "--first-seed 4242 ",
    );
}

#[test]
fn merged_shards_equal_one_run() {
    let class = TestClass::new("");
    // Some students have the same solution.
    for i in 0..12 {
        class.submit(&format!("s{i}/raft.rs"), i % 9);
    }
    let run = |args: &str| class.run_exactly(&format!("{args} -- --part 2A")).unwrap();
    run("--out @whole");
    for shard in 1..=3 {
        run(&format!("--out @shard{shard} --share {shard}/3 --jobs 2"));
        let mut copy = Command::new("cp");
        copy.arg("-r").arg(class.path(&format!("shard{shard}/.")));
        assert!(copy.arg(class.path("results")).status().unwrap().success());
    }
    let processes = || (0..12).map(|i| class.grader_process_line(&format!("s{i}")));
    let before: Vec<String> = processes().collect();
    run("--out @results");
    assert_eq!(processes().collect::<Vec<_>>(), before);
    for name in ["scores.csv", "options"] {
        let whole = class.read(&format!("whole/{name}"));
        assert_eq!(class.read_result(name), whole);
    }
    assert_contains(&class.read_result("scores.csv"), "\"s7\",7,7,0,\"\"");
}
