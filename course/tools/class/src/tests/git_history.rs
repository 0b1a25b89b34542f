//! Clones in the forms that git writes, and clones that an earlier run saw without their history.

use super::evenings::world::DAY;
use super::uploads::ON_TIME_UNIX_SECONDS;
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains};
use std::fs;
use std::io::Write;
use std::process::{Command, Stdio};

/// The solution for 10 points is one day late, and follows one for 2 points that is on time.
const COMMITS: [(&str, i64, &str, &str); 2] = [
    ("Anna", ON_TIME_UNIX_SECONDS, "raft.rs", "//"),
    ("Anna", ON_TIME_UNIX_SECONDS + DAY, "raft.rs", "//////////"),
];

impl TestClass {
    /// Creates a git repository in `folder` with these commits, and returns their hashes. Each
    /// commit is an author, a Unix time, and the path and text of one file.
    pub(super) fn create_history(
        &self,
        folder: &str,
        commits: &[(&str, i64, &str, &str)],
    ) -> Vec<String> {
        let folder = self.path(folder);
        let git_dir = folder.join(".git");
        for name in ["objects", "refs"] {
            fs::create_dir_all(git_dir.join(name)).unwrap();
        }
        fs::write(git_dir.join("HEAD"), "ref: refs/heads/main\n").unwrap();
        let mut script = String::new();
        for (mark, (author, time, path, text)) in (1..).zip(commits) {
            script += &format!(
                "commit refs/heads/main\nmark :{mark}\ncommitter {author} <x@example.edu> {time} \
                 +0000\ndata 0\nM 644 inline {path}\ndata {}\n{text}\nget-mark :{mark}\n",
                text.len()
            );
            handin::write_atomically(&folder.join(path), text).unwrap();
        }
        let mut git = Command::new("git")
            .args("-c fastimport.unpackLimit=0 fast-import --quiet --force".split(' '))
            .env("GIT_DIR", git_dir)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()
            .unwrap();
        let input = git.stdin.as_mut().unwrap();
        input.write_all(script.as_bytes()).unwrap();
        let output = git.wait_with_output().unwrap();
        assert!(output.status.success());
        let hashes = String::from_utf8(output.stdout).unwrap();
        hashes.lines().map(str::to_string).collect()
    }

    /// Runs git in `folder`. Any commit that it makes is nine days late.
    pub(super) fn git(&self, folder: &str, args: &str) {
        let date = format!("{} +0000", ON_TIME_UNIX_SECONDS + 9 * DAY);
        let output = Command::new("git")
            .args("-c user.name=a -c user.email=a@x.edu".split(' '))
            .args(args.split(' '))
            .current_dir(self.path(folder))
            .env("GIT_COMMITTER_DATE", date)
            .output()
            .unwrap();
        assert!(output.status.success(), "git {args}: {output:?}");
    }
}

/// Returns a class with a repository called `remote`. Its last commit follows the [`COMMITS`], and
/// adds a tag of each kind to the second of them.
fn class_with_remote() -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let later = ("Anna", ON_TIME_UNIX_SECONDS + 2 * DAY, "README.md", "Done");
    class.create_history("remote", &[COMMITS[0], COMMITS[1], later]);
    class.git("remote", "tag light HEAD~");
    class.git("remote", "tag -a -m Done annotated HEAD~");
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
            class.git(
                "",
                &format!("clone {format} {options} remote handins/abell"),
            );
            class.git("handins/abell", command);
            class.run(LATE_RULE_ARGS).unwrap();
            assert_eq!(class.points(), ["9", ""], "{format} {options}, {command}");
        }
    }
}

#[test]
fn a_shallow_clone_has_no_time_for_its_first_commit_in_either_format() {
    for format in list_ref_format_options() {
        let class = class_with_remote();
        class.git(
            "",
            &format!("clone {format} --no-local --depth 1 remote handins/abell"),
        );
        class.run_expecting_question(LATE_RULE_ARGS, "the clone is shallow");
    }
}

#[test]
fn a_repository_with_sha256_hashes_is_read() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.git("", "init --object-format=sha256 handins/abell");
    class.create_history("handins/abell", &COMMITS);
    class.run_expecting_points(LATE_RULE_ARGS, &["9", ""]);
}

#[test]
fn the_question_says_why_git_cannot_read_a_history() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.create_history("handins/abell", &COMMITS);
    class.write(
        "handins/abell/.git/config",
        "[extensions]\nrefstorage = future\n",
    );
    let output = class.run_expecting_question(LATE_RULE_ARGS, "history is unreadable: git failed");
    assert_contains(&output, "refstorage");
}

/// Lists a class whose clone lacks its history, and then restores that history.
fn list_without_history(args: &str, correction: &[(&str, &str)]) -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.create_history("handins/abell", &COMMITS);
    fs::rename(class.path("handins/abell/.git"), class.path("history")).unwrap();
    let class = class.after_listing(&format!("{LATE_RULE_ARGS} {args}"));
    if !correction.is_empty() {
        class.append_correction(correction);
        class.run("").unwrap();
    }
    fs::rename(class.path("history"), class.path("handins/abell/.git")).unwrap();
    class
}

#[test]
fn a_commit_replaces_the_snapshot_that_showed_its_solution() {
    let class = list_without_history("", &[]);
    class.run_expecting_points("", &["9", ""]);
    assert_eq!(class.days_late(), ["1", "0", ""]);
}

#[test]
fn a_correction_about_a_snapshot_applies_to_its_commit() {
    for correction in [
        &[("file", "abell"), ("days late", "2")][..],
        &[("student", "abell"), ("days late", "2")],
        &[("file", "abell"), ("days late", "2"), ("counts", "yes")],
    ] {
        let class = list_without_history("", correction);
        class.run_expecting_points("", &["8", ""]);
    }
}

#[test]
fn a_snapshot_that_the_history_lacks_is_not_assumed_to_be_on_time() {
    let class = list_without_history("--attempt best", &[]);
    fs::remove_dir_all(class.path("handins/abell")).unwrap();
    class.create_history("handins/abell", &COMMITS[..1]);
    class.run_expecting_question("", "1 day late, then Anna Bell gets 9");
}

#[test]
fn a_replaced_shallow_clone_still_has_no_time_for_its_solution() {
    let class = class_with_remote();
    let clone_last_commit = || class.git("", "clone --no-local --depth 1 remote handins/abell");
    clone_last_commit();
    class.run_expecting_question(LATE_RULE_ARGS, "the clone is shallow");
    class.git("remote", "commit --allow-empty -m Later");
    fs::remove_dir_all(class.path("handins")).unwrap();
    clone_last_commit();
    class.run_expecting_question("", "the code is on time, then Anna Bell gets 10");
}

#[test]
fn a_commit_replaces_an_archive_that_was_on_time_only_for_lack_of_a_mark() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    fs::create_dir_all(class.path("handins/late")).unwrap();
    class.submit_solution("abell.tar", 10);
    class.run_expecting_points(LATE_RULE_ARGS, &["10", ""]);
    fs::remove_file(class.path("handins/abell.tar")).unwrap();
    class.create_history("handins/abell", &COMMITS);
    class.run_expecting_points("", &["9", ""]);
}

#[test]
fn a_commit_that_was_too_late_can_count_after_the_history_is_rewritten() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let too_late = (
        "Anna",
        ON_TIME_UNIX_SECONDS + 5 * DAY,
        "raft.rs",
        "//////////",
    );
    // The newest commit is always read, so the best solution is in an earlier one.
    let newest = ("Anna", ON_TIME_UNIX_SECONDS + 6 * DAY, "raft.rs", "////");
    class.create_history("handins/abell", &[COMMITS[0], too_late, newest]);
    class.run_expecting_points(&format!("{LATE_RULE_ARGS} --attempt best"), &["2", ""]);

    fs::remove_dir_all(class.path("handins/abell")).unwrap();
    class.create_history("handins/abell", &[COMMITS[0], newest]);
    class.run_expecting_points("--due 2026-12-10", &["10", ""]);
}
