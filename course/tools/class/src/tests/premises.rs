//! A correction is doubted again if the facts that it was written for change.

use super::uploads::moodle_worksheet;
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains};

const ON_TIME_FILE: &str = "Lab_abell_attempt_2026-12-01-10-00-00_raft.rs";
const LATE_FILE: &str = "Lab_abell_attempt_2026-12-03-10-00-00_raft.rs";

/// Returns a class in which Anna earns 5 on time, and 10 before the penalty two days later.
fn listed_class(rule: &str) -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-01-10-00-00", 5);
    class.submit_to_blackboard("abell", "2026-12-03-10-00-00", 10);
    class.after_listing(&[&LATE_RULE_ARGS[..], &["--attempt", rule]].concat())
}

#[test]
fn a_correction_from_before_the_deadline_moved_is_a_question() {
    for line in [
        [("file", LATE_FILE), ("days late", "1")],
        [("file", ON_TIME_FILE), ("counts", "yes")],
        [("student", "abell"), ("extension", "1")],
    ] {
        let class = listed_class("latest");
        class.append_correction(&line);
        let class = class.after_listing(&[]);
        let doubt = format!("{:?} may be outdated", line[1].0);
        assert_contains(
            &class.run_expecting_question(&["--due", "2026-12-02"]),
            &doubt,
        );
        class.append_correction(&line);
        class.run(&[]).unwrap();
    }
}

#[test]
fn an_excuse_or_a_grade_by_hand_does_not_cover_an_upload_that_arrives_later() {
    for cell in [("excused", "yes"), ("adjustment", "5")] {
        let class = listed_class("latest");
        class.append_correction(&[("student", "bcole"), cell]);
        class.submit_to_blackboard("bcole", "2026-12-01-10-00-00", 5);
        let doubt = format!("{:?} may be outdated", cell.0);
        assert_contains(&class.run_expecting_question(&[]), &doubt);
    }
}

#[test]
fn a_correction_that_only_a_listing_saw_is_missed() {
    let class = listed_class("latest");
    class.append_correction(&[("student", "abell"), ("extension", "2")]);
    let class = class.after_listing(&[]);
    class.write_corrections("student,extension\n");
    class.run_confirming(&[], "8 points, but a correction with \"extension\" is gone");
}

#[test]
fn a_confirmation_covers_only_the_evidence_that_was_shown() {
    let class = TestClass::new("Name,Lab 2A\nanna,\n");
    class.submit("anna.tar", 0);
    class.confirm_doubts(&class.run_expecting_question(&[]));
    class.write("roster.csv", "Name,Lab 2A\nanna,8\n");
    class.run_confirming(
        &[],
        "anna: 0 points, but the grade book has 8 instead of 0\n",
    );
}

#[test]
fn a_line_that_may_mean_something_else_is_a_question() {
    for (cell, doubt) in [
        (
            ("confirmed", "8"),
            "the 8 under \"confirmed\" changes no grade",
        ),
        (("adjustment", "8"), "+8 does not fit the 10 points"),
        (("adjustment", "-20"), "-20 does not fit the 10 points"),
    ] {
        let class = listed_class("on-time");
        class.run(&[]).unwrap();
        class.append_correction(&[("student", "abell"), cell]);
        assert_contains(&class.run_expecting_question(&[]), doubt);
    }
    for cell in [("extension", "2"), ("notes", "Asked about this one")] {
        let class = listed_class("latest");
        class.append_correction(&[("student", "abell"), ("file", ON_TIME_FILE), cell]);
        assert_contains(&class.run_expecting_question(&[]), LATE_FILE);
    }
}

#[test]
fn a_deadline_that_comes_back_does_not_explain_a_lower_grade() {
    let class = listed_class("latest");
    class.run(&[]).unwrap();
    class.run(&["--due", "2026-12-03"]).unwrap();
    class.run_confirming(&LATE_RULE_ARGS, "8 points, but an earlier run gave 10");
}

#[test]
fn a_late_mark_from_before_the_deadline_moved_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("bellanna_1_100_raft.rs", 5);
    class.submit("bellanna_LATE_1_101_raft-1.rs", 10);
    class
        .run(&[&LATE_RULE_ARGS[..], &["--attempt", "on-time"]].concat())
        .unwrap();
    class.run_confirming(
        &["--due", "2026-12-02"],
        "late mark) may count from an earlier",
    );
}

#[test]
fn a_student_who_joins_a_group_after_its_upload_is_a_question() {
    let class = TestClass::new("Name,Group\nanna,\nben,Red\n");
    class.submit("Red_7_assignsubmission_file/raft.rs", 5);
    class.run(&[]).unwrap();
    class.write("roster.csv", "Name,Group\nanna,Red\nben,Red\n");
    class.run_confirming(&[], "anna: 5 points, but the student joined the group");
    class.write("roster.csv", "Name\nanna\nben\n");
    assert_contains(
        &class.run(&[]).unwrap_err(),
        "no longer has its Group column",
    );
}

#[test]
fn a_changed_grade_needs_a_new_worksheet() {
    let worksheet = moodle_worksheet("Submitted", "2026-12-01 20:00");
    let class = TestClass::new(&worksheet);
    class.submit("Ben Cole_2_assignsubmission_file/raft.rs", 5);
    class.run(&[]).unwrap();
    class.append_correction(&[("student", "Ben Cole"), ("adjustment", "2")]);
    assert_contains(
        &class.run_expecting_question(&[]),
        "download the worksheet again",
    );
    class.write("roster.csv", worksheet);
    class.run(&[]).unwrap();
}

#[test]
fn a_waiver_that_makes_another_upload_count_is_a_question() {
    for points in [3, 9] {
        let class = listed_class("latest");
        class.submit_to_blackboard("abell", "2026-12-09-10-00-00", points);
        class.run(&[]).unwrap();
        class.append_correction(&[("student", "abell"), ("days late", "0")]);
        class.run_confirming(&[], &format!("may be meant for {LATE_FILE}"));
    }
}

#[test]
fn an_adjustment_that_comes_with_a_choice_is_meant_for_that_upload() {
    let class = listed_class("on-time");
    class.run(&[]).unwrap();
    class.append_correction(&[
        ("student", "abell"),
        ("file", LATE_FILE),
        ("counts", "yes"),
        ("adjustment", "-1"),
    ]);
    class.run(&[]).unwrap();
    assert_eq!(class.points(), ["7", ""]);
}

#[test]
fn a_second_adjustment_or_extension_is_a_question_unless_it_answers_one() {
    for column in ["adjustment", "extension"] {
        let class = listed_class("latest");
        class.append_correction(&[("student", "abell"), (column, "1")]);
        class.run(&[]).unwrap();
        class.append_correction(&[("student", "abell"), (column, "1")]);
        assert_contains(&class.run_expecting_question(&[]), "1 replaces 1");
        class.append_correction(&[("student", "abell"), (column, "2")]);
        class.run(&[]).unwrap();
        assert_eq!(class.points(), ["10", ""]);
    }
}

#[test]
fn an_extension_without_a_late_rule_is_a_question() {
    let class = listed_class("latest");
    class.append_correction(&[("student", "abell"), ("extension", "1")]);
    class.run_confirming(&["--forget", "late-rule"], "needs --late-rule");
}

#[test]
fn work_that_arrives_replaces_the_zero_for_missing_work() {
    let class = TestClass::with_files("Name,Lab 2A\nanna,\nben,0\n", &["anna/raft.rs"]);
    class.run(&[]).unwrap();
    class.submit("ben/raft.rs", 5);
    let class = class.after_listing(&[]);
    class.append_correction(&[("student", "ben"), ("adjustment", "1")]);
    class.run(&[]).unwrap();
    assert_eq!(class.points(), ["0", "6"]);
}
