//! Work that never reached the submissions folder is not a zero.

use super::uploads::ON_TIME_UNIX_SECONDS;
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, pack};
use std::fs;
use std::path::Path;
use std::process::Command;

const FULL_SOLUTION: &str = "//////////";
const SUBMODULE_LIST: &str = "[submodule \"work\"]\r\n\tpath = lab2\r\n\turl = ../work\r\n";
const MISSING_SUBMODULE: &str = "has the submodule \"lab2\", whose files are missing";
const UNREACHABLE: &str = "collect-tag could not reach or copy the repository abell";

/// Returns a class in which Anna's repository, `remote`, has one file. It has been cloned.
fn class_with_clone(path: &str, text: &str) -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.create_history("remote", &[("Anna", ON_TIME_UNIX_SECONDS, path, text)]);
    class.git("remote", "reset");
    class.git("", "clone remote clones/abell");
    class
}

/// Points the submodule at the commit whose hash repeats this `digit`, and collects the result.
fn submit_submodule(class: &TestClass, digit: &str) {
    let entry = format!("160000,{},lab2", digit.repeat(40));
    class.git("remote", &format!("update-index --add --cacheinfo {entry}"));
    class.git("remote", "commit -m Submodule");
    class.git("remote", "tag --force done");
    assert!(collect_tag(class));
}

/// Runs `course/collect-tag`, and returns whether it succeeded.
fn collect_tag(class: &TestClass) -> bool {
    let mut command = Command::new(Path::new(env!("CARGO_MANIFEST_DIR")).join("../../collect-tag"));
    command.args(["done", "clones", "handins"]);
    command
        .current_dir(class.path(""))
        .output()
        .unwrap()
        .status
        .success()
}

fn collect_without_remote(class: &TestClass) {
    fs::rename(class.path("remote"), class.path("gone")).unwrap();
    assert!(!collect_tag(class));
    fs::rename(class.path("gone"), class.path("remote")).unwrap();
}

#[track_caller]
fn assert_grade_is_withheld(class: &TestClass, args: &str, cause: &str) {
    class.run_expecting_question(args, cause);
    assert_eq!(class.points(), ["", ""]);
    assert!(class.imports().is_empty());
}

#[test]
fn a_missing_submodule_withholds_the_grade() {
    // Without a source file, the lateness is unknown too, although it cannot change the zero.
    for (path, text) in [("raft.rs", "//"), ("README.md", "Hello")] {
        for args in ["", LATE_RULE_ARGS] {
            let class = class_with_clone(path, text);
            submit_submodule(&class, "1");
            assert_grade_is_withheld(&class, args, MISSING_SUBMODULE);
        }
    }
}

#[test]
fn a_missing_submodule_does_not_withhold_full_points() {
    let class = class_with_clone("raft.rs", FULL_SOLUTION);
    submit_submodule(&class, "1");
    class.run_expecting_points("", &["10", ""]);
}

#[test]
fn the_files_of_a_submodule_count_until_the_tag_moves() {
    for (path, text) in [(".gitmodules", SUBMODULE_LIST), ("README.md", "Hello")] {
        let class = class_with_clone(path, text);
        submit_submodule(&class, "1");
        assert_grade_is_withheld(&class, "", MISSING_SUBMODULE);
        class.submit("abell/lab2/raft.rs", 7);
        assert!(collect_tag(&class));
        class.run_expecting_points("", &["7", ""]);
        submit_submodule(&class, "2");
        class.run_expecting_question("", MISSING_SUBMODULE);
    }
}

#[test]
fn a_download_without_history_can_lack_a_submodule() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let files = [(".gitmodules", SUBMODULE_LIST), ("raft.rs", "//")];
    class.write("handins/abell.tar", pack(&files));
    assert_grade_is_withheld(&class, "", MISSING_SUBMODULE);
}

#[test]
fn a_question_about_lateness_also_names_the_submodule() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.write("handins/abell/.gitmodules", SUBMODULE_LIST);
    class.submit("abell/raft.rs", 5);
    assert_grade_is_withheld(&class, LATE_RULE_ARGS, MISSING_SUBMODULE);
}

#[test]
fn an_unreachable_repository_has_no_grade_until_it_is_collected() {
    for has_tag in [false, true] {
        for args in ["", LATE_RULE_ARGS] {
            let class = class_with_clone("raft.rs", FULL_SOLUTION);
            class.git("remote", "tag done");
            if has_tag {
                class.git("clones/abell", "fetch --tags");
            }
            collect_without_remote(&class);
            assert_eq!(class.path("handins/abell/raft.rs").exists(), has_tag);
            assert_grade_is_withheld(&class, args, UNREACHABLE);
            assert!(collect_tag(&class));
            class.run_expecting_points("", &["10", ""]);
        }
    }
}

#[test]
fn a_repository_that_turns_out_to_lack_the_tag_leaves_no_copy() {
    let class = class_with_clone("raft.rs", "//");
    collect_without_remote(&class);
    assert!(collect_tag(&class));
    assert!(!class.path("handins/abell").exists());
}
