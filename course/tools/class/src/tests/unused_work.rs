//! Every file with code is graded, compared or asked about, and so is every student whom it names.

use super::uploads::{ON_TIME_UNIX_SECONDS, git};
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains, create_git_history};

#[test]
fn code_that_was_not_tested_is_a_question_unless_the_grade_is_the_highest_possible() {
    for (other_file, points, is_doubtful) in [
        ("raft_fixed.rs", 5, true),
        ("resubmission/my_raft.rs", 5, true),
        ("final.tar.xz", 5, true),
        ("raft_fixed.rs", 10, false),
        ("labrpc/src/server.rs", 5, false),
        ("write-up.pdf", 5, false),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_script("abell/raft.rs", &format!("points={points}"));
        class.submit_script(&format!("abell/{other_file}"), "points=0");
        let (output, _) = class.run_capturing_output(&class.add_usual_args(&[]));
        assert_eq!(
            output.contains("was not tested"),
            is_doubtful,
            "{other_file}"
        );
    }
}

#[test]
fn a_student_without_a_submission_is_a_question_if_a_file_names_them() {
    for file in ["bcole_raft.txt", "bcole/abell.tar"] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_solution("abell.tar", 10);
        class.submit_solution(file, 10);
        let (output, _) = class.run_capturing_output(&class.add_usual_args(&[]));
        assert_contains(&output, "Ben Cole: no submission, but");
    }
}

#[test]
fn a_partner_whom_a_later_line_leaves_out_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("x/raft.rs", 5);
    class.write_corrections("student,file,owner,adjustment\n,x,abell + bcole,\nabell,x,,1\n");
    class.run_confirming(
        &[],
        "Ben Cole: no submission, but corrections.csv line 2 gave",
    );
}

#[test]
fn a_canvas_file_with_the_name_of_an_unknown_group_is_a_question() {
    let class = TestClass::new("Student,ID\nAnna Bell,1\nBen Cole,2\nCara Dunn,3\nDev Eng,4\n");
    for file in [
        "pair7_1_100_raft.rs",
        "dunncara_3_101_raft.rs",
        "engdev_4_102_raft.rs",
    ] {
        class.submit(file, 5);
    }
    assert_contains(
        &class.run_expecting_question(&[]),
        "pair7_1_100_raft.rs may be by",
    );
}

#[test]
fn uploads_to_ilias_with_different_names_have_no_order() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    for (name, points) in [("a.tar", 3), ("a (2).tar", 5), ("final.tar", 10)] {
        class.submit_solution(&format!("Bell_Anna_abell_123/{name}"), points);
    }
    assert_contains(
        &class.run_expecting_question(&["--attempt", "latest"]),
        "may be newer",
    );
}

#[test]
fn a_branch_that_was_merged_after_the_deadline_does_not_replace_finished_work() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let clone = "handins/abell";
    let commits = ["//////////", "/////"].map(|code| ("a", ON_TIME_UNIX_SECONDS, "raft.rs", code));
    let hashes = create_git_history(&class.path(clone), &commits);
    git(&class, clone, "reset --hard HEAD~");
    git(
        &class,
        clone,
        &format!("merge --no-ff --no-edit {}", hashes[1]),
    );
    let args = [&LATE_RULE_ARGS[..], &["--attempt", "on-time"]].concat();
    class.run_confirming(&args, "5 points, but abell@");
}

#[test]
fn a_partner_whom_only_the_source_or_a_note_names_is_a_question() {
    for file in ["raft.rs", "README.md"] {
        let class = TestClass::new(&format!("{TWO_STUDENT_ROSTER}Cara With,with\n"));
        class.submit("abell/raft.rs", 5);
        class.write(
            &format!("handins/abell/{file}"),
            "// With Ben Cole\n// sh: points=5\n",
        );
        let output = class.run_expecting_question(&[]);
        assert_contains(
            &output,
            "Ben Cole: no submission, but abell names the student",
        );
        assert!(!output.contains("Cara With: no submission, but"));
    }
}

#[test]
fn a_stray_file_does_not_hide_a_better_upload() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_solution("abell.tar", 10);
    class.submit("x/raft.rs", 5);
    class.submit("x/scratch.rs", 1);
    class.submit("x/a.rs", 2);
    let output = class.run_expecting_question(&["--is", "x=abell"]);
    assert_contains(
        &output,
        "abell.tar could earn 10, and some code was not tested (a.rs; scratch.rs)\n",
    );
}

#[test]
fn an_adjustment_settles_an_upload_without_a_solution() {
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &["abell.pdf"]);
    class.run_expecting_question(&[]);
    class.append_correction(&[("student", "abell"), ("adjustment", "0")]);
    class.run(&[]).unwrap();
}

#[test]
fn a_copy_of_a_discarded_upload_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    for (hour, points) in [(10, 10), (11, 3), (12, 3)] {
        class.submit_to_blackboard("abell", &format!("2026-12-01-{hour}-00-00"), points);
    }
    class.write_corrections("file,counts\nLab_abell_attempt_2026-12-01-12-00-00_raft.rs,no\n");
    class.run_confirming(
        &["--attempt", "latest"],
        "the same solution as the discarded",
    );
}

#[test]
fn a_commits_author_without_a_submission_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let commit = ("Ben Cole", ON_TIME_UNIX_SECONDS, "raft.rs", "/////");
    create_git_history(&class.path("handins/abell"), &[commit]);
    class.run_confirming(&[], "Ben Cole: no submission, but abell names the student");
}
