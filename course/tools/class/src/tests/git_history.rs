//! Clones in the forms that git writes, and clones that an earlier run saw without their history.

use super::evenings::world::DAY;
use super::uploads::{ON_TIME_UNIX_SECONDS, git};
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains, create_git_history};
use std::fs;
use std::process::Command;

/// The solution for 10 points is one day late, and follows one for 2 points that is on time.
const COMMITS: [(&str, i64, &str, &str); 2] = [
    ("Anna", ON_TIME_UNIX_SECONDS, "raft.rs", "//"),
    ("Anna", ON_TIME_UNIX_SECONDS + DAY, "raft.rs", "//////////"),
];

/// Returns a class with a repository called `remote`. Its last commit follows the [`COMMITS`], and
/// adds a tag of each kind to the second of them.
fn class_with_remote() -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let later = ("Anna", ON_TIME_UNIX_SECONDS + 2 * DAY, "README.md", "Done");
    create_git_history(&class.path("remote"), &[COMMITS[0], COMMITS[1], later]);
    git(&class, "remote", "tag light HEAD~");
    git(&class, "remote", "tag -a -m Done annotated HEAD~");
    class
}

/// Returns the options of `git clone` that select each ref format that this machine's git has.
fn list_ref_format_options() -> Vec<&'static str> {
    let help = Command::new("git").args(["clone", "-h"]).output().unwrap();
    let help = String::from_utf8([help.stdout, help.stderr].concat()).unwrap();
    if help.contains("ref-format") {
        vec!["--ref-format=files", "--ref-format=reftable"]
    } else {
        vec!["--quiet"]
    }
}

#[test]
fn the_history_is_read_however_git_stores_its_refs() {
    for format in list_ref_format_options() {
        for (options, command) in [
            ("--no-tags", "status"),
            ("--no-tags", "pack-refs --all"),
            ("--no-tags", "checkout --detach"),
            ("--branch light --single-branch --no-tags", "status"),
            ("--branch annotated --single-branch --no-tags", "status"),
            ("--no-tags", "fetch --tags"),
            ("--no-local --depth 3", "checkout annotated"),
        ] {
            let class = class_with_remote();
            git(
                &class,
                "",
                &format!("clone {format} {options} remote handins/abell"),
            );
            git(&class, "handins/abell", command);
            class.run(&LATE_RULE_ARGS).unwrap();
            assert_eq!(class.points(), ["9", ""], "{format} {options}, {command}");
        }
    }
}

#[test]
fn a_shallow_clone_has_no_time_for_its_first_commit_in_either_format() {
    for format in list_ref_format_options() {
        let class = class_with_remote();
        git(
            &class,
            "",
            &format!("clone {format} --no-local --depth 1 remote handins/abell"),
        );
        class.run_expecting_question(&LATE_RULE_ARGS, "the clone is shallow");
    }
}

#[test]
fn a_repository_with_sha256_hashes_is_read() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    git(&class, "", "init --object-format=sha256 handins/abell");
    create_git_history(&class.path("handins/abell"), &COMMITS);
    class.run_expecting_points(&LATE_RULE_ARGS, &["9", ""]);
}

#[test]
fn the_question_says_why_git_cannot_read_a_history() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    create_git_history(&class.path("handins/abell"), &COMMITS);
    class.write(
        "handins/abell/.git/config",
        "[extensions]\nrefstorage = future\n",
    );
    let output = class.run_expecting_question(&LATE_RULE_ARGS, "history is unreadable: git failed");
    assert_contains(&output, "refstorage");
}

/// Lists a class whose clone lacks its history, and then restores that history.
fn list_without_history(args: &[&str], correction: &[(&str, &str)]) -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    create_git_history(&class.path("handins/abell"), &COMMITS);
    fs::rename(class.path("handins/abell/.git"), class.path("history")).unwrap();
    let class = class.after_listing(&[&LATE_RULE_ARGS, args].concat());
    if !correction.is_empty() {
        class.append_correction(correction);
        class.run(&[]).unwrap();
    }
    fs::rename(class.path("history"), class.path("handins/abell/.git")).unwrap();
    class
}

#[test]
fn a_commit_replaces_the_snapshot_that_showed_its_solution() {
    let class = list_without_history(&[], &[]);
    class.run_expecting_points(&[], &["9", ""]);
    assert_eq!(class.days_late(), ["1", "0", ""]);
}

#[test]
fn a_correction_about_a_snapshot_applies_to_its_commit() {
    for correction in [
        &[("file", "abell"), ("days late", "2")][..],
        &[("student", "abell"), ("days late", "2")],
        &[("file", "abell"), ("days late", "2"), ("counts", "yes")],
    ] {
        let class = list_without_history(&[], correction);
        class.run_expecting_points(&[], &["8", ""]);
    }
}

#[test]
fn a_snapshot_that_the_history_lacks_is_not_assumed_to_be_on_time() {
    let class = list_without_history(&["--attempt", "best"], &[]);
    fs::remove_dir_all(class.path("handins/abell")).unwrap();
    create_git_history(&class.path("handins/abell"), &COMMITS[..1]);
    class.run_expecting_question(&[], "1 day late, then Anna Bell gets 9");
}

#[test]
fn a_replaced_shallow_clone_still_has_no_time_for_its_solution() {
    let class = class_with_remote();
    let clone_last_commit = || {
        git(
            &class,
            "",
            "clone --no-local --depth 1 remote handins/abell",
        )
    };
    clone_last_commit();
    class.run_expecting_question(&LATE_RULE_ARGS, "the clone is shallow");
    git(&class, "remote", "commit --allow-empty -m Later");
    fs::remove_dir_all(class.path("handins")).unwrap();
    clone_last_commit();
    class.run_expecting_question(&[], "the code is on time, then Anna Bell gets 10");
}

#[test]
fn a_commit_replaces_an_archive_that_was_on_time_only_for_lack_of_a_mark() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    fs::create_dir_all(class.path("handins/late")).unwrap();
    class.submit_solution("abell.tar", 10);
    class.run_expecting_points(&LATE_RULE_ARGS, &["10", ""]);
    fs::remove_file(class.path("handins/abell.tar")).unwrap();
    create_git_history(&class.path("handins/abell"), &COMMITS);
    class.run_expecting_points(&[], &["9", ""]);
}
