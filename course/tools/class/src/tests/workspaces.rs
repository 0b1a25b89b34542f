//! Uploads that have several workspaces, as in a repository with a folder for each lab.

use super::evenings::world::DAY;
use super::uploads::ON_TIME_UNIX_SECONDS;
use super::{
    LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains, pack, pack_raft_source,
    solution_file,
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
    class.create_history("handins/abell", &commits);
    class
}

/// Returns a class whose only upload has these `copies`, each of which is a path and the points of
/// its Raft.
fn class_with_copies(copies: &[(&str, usize)]) -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.write("handins/abell.tar", pack_copies(copies));
    class
}

/// Packs `copies`. A path that ends in `.tar` becomes a nested archive.
fn pack_copies(copies: &[(&str, usize)]) -> Vec<u8> {
    let files = copies
        .iter()
        .map(|&(path, points)| (path, solution_file(path, points)));
    pack(&Vec::from_iter(files))
}

#[test]
fn an_older_commit_does_not_count_in_place_of_one_with_two_solutions() {
    for rule in ["latest", "on-time", "best"] {
        let class = class_with_two_projects();
        let args = format!("{LATE_RULE_ARGS} --attempt {rule}");
        class.run_expecting_points(&args, &["7", ""]);
        assert_contains(
            &class.read_result("Anna Bell.txt"),
            "Graded workspace: \"p1\"",
        );
    }
}

#[test]
fn the_instructors_folder_is_graded_first() {
    let class = class_with_two_projects();
    class.submit("bcole/lab2/raft/src/raft.rs", 4);
    class.submit("bcole/lab3/raft/src/raft.rs", 2);
    let with_folder = |name| class.add_usual_args("") + " --solution-folder " + name;
    class.run_exactly(&with_folder("p1")).unwrap();
    class.run_expecting_note("", "no workspace is in \"p1\", so \"lab2\" was graded");
    assert_eq!(class.points(), ["7", "4"]);

    class.run_exactly(&with_folder("lab3")).unwrap_err();
    class.run_expecting_question("", "\"lab2\" counts, then Ben Cole gets 4");
}

#[test]
fn another_copy_is_a_question_only_if_it_earns_more() {
    for (first, other, location) in [
        ("a/raft.rs", "b/raft.rs", "b"),
        ("raft/src/raft.rs", "lab2/raft/src/raft.rs", "lab2"),
        ("raft/src/raft.rs", "old/raft/src/raft.rs", "old"),
        ("lab2/raft/src/raft.rs", "lab3/raft/src/raft.rs", "lab3"),
        ("raft/src/raft.rs", "final/raft.rs", "final"),
        ("raft/src/raft.rs", "raft.rs", "raft.rs"),
        ("raft/src/raft.rs", "lab2-handin.tar", "lab2-handin.tar"),
        ("b.tar", "a.tar", "a.tar"),
    ] {
        for other_points in [3, 4] {
            let class = class_with_copies(&[(first, 4), (other, other_points)]);
            let output = class.run("").unwrap();
            assert_eq!(class.points(), ["4", ""], "{other}");
            assert!(!output.contains("was not tested"), "{output}");
        }

        let class = class_with_copies(&[(first, 4), (other, 6)]);
        let better = format!("{location:?} counts, then Anna Bell gets 6");
        let output = class.run_expecting_question("", &better);
        assert_contains(&output, "counts, then Anna Bell gets 4");
        assert_eq!(class.imports(), [""; 0]);
        class.answer(&output, &better);
        class.run_expecting_points("", &["6", ""]);
    }
}

#[test]
fn no_other_copy_is_tested_after_full_marks() {
    let class = class_with_copies(&[("lab2/raft.rs", 10), ("lab3/raft.rs", 3)]);
    class.run_expecting_points("", &["10", ""]);
    assert_eq!(class.stored_logs().len(), 1);
}

#[test]
fn more_than_three_other_copies_are_a_question_without_tests() {
    let copies = [
        ("lab2/raft.rs", 5),
        ("a/raft.rs", 1),
        ("b/raft.rs", 2),
        ("c/raft.rs", 3),
        ("d/raft.rs", 4),
    ];
    class_with_copies(&copies[..4]).run_expecting_points("", &["5", ""]);

    let class = class_with_copies(&copies);
    let output = class.run_expecting_question("", "4 other copies are too many to test");
    assert_eq!(class.stored_logs().len(), 1);
    class.answer(&output, "\"c\" counts, then the next run tests it");
    class.run_expecting_points("", &["3", ""]);
}

#[test]
fn a_rejected_archive_does_not_hide_a_complete_one() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let complete = String::from_utf8(pack_raft_source("//////")).unwrap();
    let files = [("a.tar", &*complete), ("b.tar", "\n// sh: points=0\n")];
    class.write("handins/abell.tar", pack(&files));
    let output = class.run_expecting_question("", "\"a.tar\" counts, then Anna Bell gets 6");
    assert_contains(&output, "no other copy counts, then Anna Bell gets 0");
}

#[test]
fn work_in_another_folder_of_a_late_commit_is_found() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let time = ON_TIME_UNIX_SECONDS;
    let commits = [
        ("Anna", time, "raft/src/raft.rs", "/"),
        ("Anna", time + DAY, "work/raft/src/raft.rs", "//////////"),
    ];
    class.create_history("handins/abell", &commits);
    let args = format!("{LATE_RULE_ARGS} --attempt latest");
    class.run_expecting_question(&args, "\"work\" counts, then Anna Bell gets 9");
}

#[test]
fn uncommitted_work_in_another_folder_is_found() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let commit = ("Anna", ON_TIME_UNIX_SECONDS, "raft/src/raft.rs", "/");
    class.create_history("handins/abell", &[commit]);
    class.submit("abell/work/raft/src/raft.rs", 8);
    class.run_expecting_question("", "\"work\" counts, then Anna Bell gets 8");
}

#[test]
fn an_answer_holds_until_the_copies_change() {
    let class = class_with_copies(&[("lab2/raft.rs", 4), ("lab3/raft.rs", 6)]);
    let output = class.run_expecting_question("", "has several workspaces");
    class.answer(&output, "\"lab2\" counts");
    class.run_expecting_points("", &["4", ""]);

    let repacked = [("lab2/raft.rs", 4), ("lab3/raft.rs", 6), ("notes.txt", 1)];
    class.write("handins/abell.tar", pack_copies(&repacked));
    class.run_expecting_points("", &["4", ""]);

    let improved = [("lab2/raft.rs", 4), ("lab3/raft.rs", 9)];
    class.write("handins/abell.tar", pack_copies(&improved));
    class.run_expecting_question("", "\"lab3\" counts, then Anna Bell gets 9");
}

#[test]
fn the_copies_of_a_replaced_upload_are_kept() {
    let class = class_with_copies(&[("lab2/raft.rs", 1), ("work/raft.rs", 9)]);
    let class = class.after_listing("--attempt best");
    class.submit_solution("abell.tar", 3);
    class.run_expecting_question("", "\"work\" counts, then Anna Bell gets 9");
}

#[test]
fn a_team_answers_once() {
    let class = TestClass::new("Name,Login,Group\nAnna Bell,abell,T1\nBen Cole,bcole,T1\n");
    let copies = [("lab2/raft.rs", 4), ("work/raft.rs", 6)];
    class.write("handins/T1.tar", pack_copies(&copies));
    let output = class.run_expecting_question("", "has several workspaces");
    class.answer(&output, "Anna Bell gets 6; Ben Cole gets 6");
    class.run_expecting_points("", &["6", "6"]);
}

#[test]
fn two_unpacked_handouts_are_one_students_solution() {
    let class = TestClass::new("");
    for (folder, points) in [("lab2", 4), ("lab3", 3)] {
        class.submit(&format!("anna/{folder}/raft/src/raft.rs"), points);
        let archive = format!(
            "handins/anna/{folder}/{}",
            grade::lab::PRISTINE_ARCHIVE_PATH
        );
        class.write(&archive, pack_raft_source("/////"));
    }
    class.run_expecting_points("", &["4"]);
}

#[test]
fn a_deeper_folder_with_the_labs_name_is_not_passed_over_in_silence() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("abell/lab2/lab2/raft/src/raft.rs", 7);
    class.submit("abell/lab3/raft/src/raft.rs", 3);
    class.submit("bcole/raft/src/raft.rs", 4);
    class.submit("bcole/old/lab2/raft/src/raft.rs", 2);
    let output = class.run_expecting_question("", "has several workspaces");
    assert_contains(&output, "\"lab2/lab2\" counts, then Anna Bell gets 7");
    class.append_correction(&[("student", "abell"), ("folder", "lab2/lab2")]);
    class.run_expecting_points("", &["7", "4"]);
}
