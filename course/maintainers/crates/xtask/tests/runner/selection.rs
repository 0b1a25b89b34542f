//! Which checks run: patterns, and the resumed full check.

use crate::repository::Repository;
use std::fs;

#[test]
fn a_pattern_that_selects_nothing_is_an_error() {
    let repository = Repository::new();
    repository.write(
        "course/maintainers/checks/demo/one.check",
        "What: One.\nType: true",
    );
    repository.run("check demo/o*").assert_passes();
    repository
        .run("check demo/one demo/two")
        .assert_is_rejected("no check matches \"demo/two\"");
    repository.run("check").assert_is_rejected("at least one");
}

#[test]
fn a_check_that_cannot_run_is_named_in_the_last_line_unless_it_is_left_out() {
    let repository = Repository::new();
    for (name, needed) in [("able", "true"), ("unable", "false")] {
        let text = format!("What: A demo.\nNeeds: {needed}\nType: true");
        repository.write(
            &format!("course/maintainers/checks/demo/{name}.check"),
            &text,
        );
    }
    repository
        .run("check demo")
        .assert_is_rejected("2 checks, 0 failed, 1 not run: demo/unable\n");
    repository.run("check demo --except unable").assert_passes();
}

#[test]
fn resuming_skips_only_what_passed_on_the_same_files() {
    let repository = Repository::new();
    for (name, result) in [("fails", "false"), ("passes", "true")] {
        let text = format!("What: A demo.\nType: echo {name} >>target/runs; {result}");
        repository.write(
            &format!("course/maintainers/checks/demo/{name}.check"),
            &text,
        );
    }
    let run_checks = || {
        repository.write("target/runs", "");
        let run = repository.run("check --resume demo");
        run.assert_fails("2 checks, 1 failed: demo/fails");
        fs::read_to_string(repository.path().join("target/runs")).expect("the file exists")
    };
    assert_eq!(run_checks(), "fails\npasses\n");
    assert_eq!(run_checks(), "fails\n");
    repository.write("raft/src/raft.rs", "edited");
    assert_eq!(run_checks(), "fails\npasses\n");
    repository.commit();
    assert_eq!(run_checks(), "fails\npasses\n");
}
