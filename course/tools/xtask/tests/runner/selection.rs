//! Which checks run: patterns, the resumed full check, and CI's slice.

use crate::repository::Repository;
use std::collections::BTreeSet;
use std::fs;

#[test]
fn a_pattern_that_selects_nothing_is_an_error() {
    let repository = Repository::new();
    repository.write("course/checks/demo/one.check", "What: One.\nType: true");
    repository.run("check demo/o*").assert_passes();
    repository
        .run("check demo/one demo/two")
        .assert_is_rejected("no check matches \"demo/two\"");
    repository.run("check").assert_is_rejected("at least one");
}

#[test]
fn a_released_name_selects_its_check() {
    let repository = Repository::new();
    repository.write("course/checks/grader/one.check", "What: One.\nType: false");
    let run = repository.run("check gallery/one");
    run.assert_fails("1 failed: grader/one");
}

#[test]
fn resuming_skips_only_what_passed_on_the_same_files() {
    let repository = Repository::new();
    for (name, result) in [("fails", "false"), ("passes", "true")] {
        let text = format!("What: A demo.\nType: echo {name} >>target/runs; {result}");
        repository.write(&format!("course/checks/demo/{name}.check"), &text);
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

#[test]
fn the_slice_depends_on_the_commit_and_leaves_out_fixed_and_slow_checks() {
    let repository = Repository::new();
    repository.write(".ci/run", "A=1 course/check lint \\\n  demo/fixed\n");
    repository.write("course/checks/demo/fixed.check", "What: A.\nType: true");
    repository.write("course/checks/demo/other.check", "What: B.\nType: true");
    let slow_check = "What: C.\nSlow: It waits.\nType: true";
    repository.write("course/checks/demo/slow.check", slow_check);

    let everything = repository.run("slice 1000 --dry-run").output;
    assert!(everything.contains(" demo/other"), "{everything}");
    for name in ["demo/fixed", "demo/slow", "lint/"] {
        assert!(!everything.contains(name), "{everything}");
    }

    let choose_slice = || repository.run("slice 5 --dry-run").output;
    let mut slices = BTreeSet::new();
    for _ in 0..3 {
        repository.commit();
        assert_eq!(choose_slice(), choose_slice());
        slices.insert(choose_slice());
    }
    assert!(slices.len() > 1);
}

#[test]
fn the_slice_runs_the_command_that_it_prints() {
    let repository = Repository::new();
    repository.write(".ci/run", "");
    repository.write_script("course/check", "echo \"ran course/check $*\"; exit 1");
    let run = repository.run("slice 3");
    let printed = run.output.lines().nth(1).expect("a command").trim();
    run.assert_fails(&format!("ran {printed}\n"));
}
