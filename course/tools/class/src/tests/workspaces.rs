//! Uploads that have several workspaces, as in a repository with a folder for each lab.

use super::evenings::world::DAY;
use super::uploads::ON_TIME_UNIX_SECONDS;
use super::{
    LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains, create_git_history, pack,
    pack_raft_source,
};

/// Returns a class whose only clone has a Raft for 7 points in `p1`, and one for 3 in `p2`.
fn class_with_two_projects() -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let time = ON_TIME_UNIX_SECONDS;
    let commits = [
        ("Anna", time - 2, "p1/raft/src/raft.rs", "/"),
        ("Anna", time - 1, "p2/raft/src/raft.rs", "///"),
        ("Anna", time, "p1/raft/src/raft.rs", "///////"),
        ("Anna", time + DAY, "p2/kvraft/src/server.rs", "/"),
    ];
    create_git_history(&class.path("handins/abell"), &commits);
    class
}

#[test]
fn an_older_commit_does_not_count_in_place_of_one_with_two_solutions() {
    for rule in ["latest", "on-time", "best"] {
        let class = class_with_two_projects();
        let args = [&LATE_RULE_ARGS[..], &["--attempt", rule]].concat();
        let output = class.run_expecting_question(&args, "has several workspaces");
        assert_contains(&output, "\"p2\" counts, then Anna Bell gets 3");
        class.append_correction(&[("student", "abell"), ("folder", "p1")]);
        class.run_expecting_points(&[], &["7", ""]);
        assert_contains(
            &class.read_result("Anna Bell.txt"),
            "Graded workspace: \"p1\"",
        );
    }
}

#[test]
fn the_instructor_names_the_folder_for_the_class() {
    let class = class_with_two_projects();
    class.submit("bcole/lab2/raft/src/raft.rs", 4);
    class.submit("bcole/lab3/raft/src/raft.rs", 5);
    let args = [&class.add_usual_args(&[])[..], &["--solution-folder", "p1"]].concat();
    class.run_exactly(&args).unwrap();
    class.run_expecting_note(&[], "no workspace is in \"p1\", so \"lab2\" was graded");
    assert_eq!(class.points(), ["7", "4"]);
}

#[test]
fn an_only_upload_with_two_solutions_is_a_question_if_their_grades_differ() {
    for other in ["//", "///"] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.write(
            "handins/abell.tar",
            pack(&[("a/raft.rs", "//a"), ("b/raft.rs", other)]),
        );
        match other.len() {
            3 => class.run_expecting_points(&[], &["3", ""]),
            _ => drop(class.run_expecting_question(&[], "has several workspaces")),
        }
    }
}

#[test]
fn two_unpacked_handouts_are_one_students_solution() {
    let class = TestClass::new("");
    for (folder, points) in [("lab2", 4), ("lab3", 5)] {
        class.submit(&format!("anna/{folder}/raft/src/raft.rs"), points);
        let archive = format!(
            "handins/anna/{folder}/{}",
            grade::lab::PRISTINE_ARCHIVE_PATH
        );
        class.write(&archive, pack_raft_source("/"));
    }
    class.run_expecting_points(&[], &["4"]);
}

#[test]
fn a_deeper_folder_with_the_labs_name_is_not_passed_over_in_silence() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("abell/lab2/lab2/raft/src/raft.rs", 7);
    class.submit("abell/lab3/raft/src/raft.rs", 3);
    class.submit("bcole/raft/src/raft.rs", 4);
    class.submit("bcole/old/lab2/raft/src/raft.rs", 2);
    let output = class.run_expecting_question(&[], "has several workspaces");
    assert_contains(&output, "\"lab2/lab2\" counts, then Anna Bell gets 7");
    class.append_correction(&[("student", "abell"), ("folder", "lab2/lab2")]);
    class.run_expecting_points(&[], &["7", "4"]);
}
