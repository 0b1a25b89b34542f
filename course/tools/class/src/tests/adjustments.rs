//! An adjustment holds only while the points before it stay the same.

use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains};
use std::fs;

const QUESTION: &str = "may have been written for another result";

const RETEST_ARGS: &str = "--again anna";

fn write_roster(class: &TestClass, grade: &str) {
    class.write("roster.csv", format!("Name,Lab 2A\nanna,{grade}\n"));
}

fn adjust(class: &TestClass, points: &str) {
    class.append_correction(&[("student", "anna"), ("adjustment", points)]);
}

/// Returns a graded class whose student earns the points in the file `points`.
fn grade_class(points: &str) -> TestClass {
    let class = TestClass::new("");
    write_roster(&class, "");
    class.submit_script("anna/raft.rs", "points=$(cat \"$class/points\")");
    class.write("points", points);
    class.run("").unwrap();
    class
}

/// Makes the last grade look like one of 758d7dbd, which offered these `scores` for import.
fn pretend_release_6(class: &TestClass, scores: &[f64]) {
    let text = class.read_result("given-grades.json");
    let mut given: serde_json::Value = serde_json::from_str(&text).unwrap();
    given["anna"]["expected_scores"] = scores.into();
    let basis = given["anna"]["basis"].as_object_mut().unwrap();
    basis.remove("has_reviewed_adjustment").unwrap();
    class.write("results/given-grades.json", given.to_string());
}

#[test]
fn a_changed_test_result_is_a_question_until_it_is_answered() {
    for (answer, points) in [("gets 6", "6"), ("gets 10", "10"), ("gets 4", "4")] {
        let class = grade_class("0");
        adjust(&class, "4");
        class.run("").unwrap();
        class.write("points", "6");
        class.run_expecting_question(RETEST_ARGS, QUESTION);
        let output = class.run_expecting_question("", QUESTION);
        assert_eq!(class.points(), [""]);
        class.answer(&output, answer);
        for _ in 0..2 {
            class.run_expecting_points("", &[points]);
        }
    }
}

#[test]
fn an_adjustment_that_no_run_has_read_was_written_for_the_last_result() {
    let class = grade_class("0");
    adjust(&class, "10");
    class.write("points", "10");
    class.run_expecting_question(RETEST_ARGS, QUESTION);
}

#[test]
fn a_changed_late_penalty_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-02-20-00-00", 10);
    class.write_corrections("student,adjustment\nabell,1\n");
    class.run(LATE_RULE_ARGS).unwrap();
    class.append_correction(&[("student", "abell"), ("extension", "1")]);
    assert_contains(&class.run_expecting_question("", QUESTION), "gets 11");
}

#[test]
fn the_same_result_or_another_scale_is_no_question() {
    for (adjustment, points) in [("2", "7"), ("-8", "0")] {
        let class = grade_class("5");
        adjust(&class, adjustment);
        for args in ["", RETEST_ARGS, "--full-marks 100"] {
            class.run_expecting_points(args, &[points]);
        }
    }
}

#[test]
fn a_release_that_stored_only_the_points_gets_the_question_if_they_change() {
    for new_result in ["0", "10"] {
        let class = grade_class("0");
        adjust(&class, "10");
        class.run("").unwrap();
        fs::remove_file(class.path("results/given-grades.json")).unwrap();
        class.write("points", new_result);
        if new_result == "0" {
            class.run(RETEST_ARGS).unwrap();
        } else {
            class.run_expecting_question(RETEST_ARGS, QUESTION);
        }
    }
}

#[test]
fn a_grade_that_release_6_may_have_doubled_is_a_question() {
    for (result, scores, in_grade_book, is_doubtful) in [
        ("4", &[0.0, 4.0, 8.0][..], "", true),
        ("4", &[0.0, 8.0], "", true),
        ("4", &[4.0, 8.0], "4", true),
        ("10", &[20.0], "20", true),
        ("4", &[4.0, 8.0], "", false),
        ("4", &[8.0], "8", false),
    ] {
        let class = grade_class(result);
        adjust(&class, result);
        for _ in 0..2 {
            class.run("").unwrap();
        }
        pretend_release_6(&class, scores);
        write_roster(&class, in_grade_book);
        if is_doubtful {
            let output = class.run_expecting_question("", QUESTION);
            class.answer(&output, &format!("gets {result}"));
        }
        class.run("").unwrap();
        assert_eq!(class.points() == [result], is_doubtful, "{scores:?}");
    }
}
