//! The review asks only for a choice between grades, and accepts the instructor's decisions.

use super::{
    LATE_RULE_ARGS, ON_TIME, TWO_STUDENT_ROSTER, TestClass, assert_contains, format_build_failure,
};
use serde_json::json;
use std::fs;

fn autolab_class(version: u32, points: usize, exported_score: u32) -> TestClass {
    let class = TestClass::new(&format!(
        "Submission Time,Email,Total,01 initial election,02 election after network failure,\
         First name,Last name\n\
         2026-12-01 10:00:00 UTC,a@x.edu,{exported_score},{exported_score},0,Anna,Bell\n"
    ));
    class.submit(&format!("a@x.edu_{version}_raft.rs"), points);
    class
}

#[test]
fn a_version_that_the_download_lacks_gets_a_note_if_it_could_earn_more() {
    assert!(!autolab_class(2, 10, 10).run("").unwrap().contains("Notes"));
    let class = autolab_class(2, 4, 4);
    class.run_expecting_note("", "before version 2 is missing, and could earn more");
    assert!(!class.run("--attempt latest").unwrap().contains("Notes"));
}

#[test]
fn a_grade_in_the_course_system_stays_until_the_computed_points_are_confirmed() {
    for entered in [0, 9] {
        let plain = TestClass::new(&format!("Name,Lab 2A\nAnna Bell,{entered}\n"));
        plain.submit("Anna Bell/raft.rs", 4);
        for class in [plain, autolab_class(1, 4, entered)] {
            for _ in 0..2 {
                class.run_expecting_question("", " instead of the new 4");
                assert!(class.imports().is_empty());
            }
            class.confirm("Anna Bell", &entered.to_string());
            for _ in 0..2 {
                class.run_expecting_note("", "To replace it with 4, put 4 under");
                assert_eq!(class.points(), [entered.to_string()]);
                assert!(class.imports().is_empty());
            }
            class.confirm("Anna Bell", "4");
            for _ in 0..2 {
                class.run_expecting_points("", &["4"]);
            }
        }
    }
}

#[test]
fn a_kept_grade_is_a_question_again_after_a_correction_or_an_upload() {
    let class = TestClass::new("Name,Lab 2A\n\"Bell, Anna\",40\n");
    class.submit("Anna Bell/raft.rs", 1);
    let output = class.run_expecting_question("--full-marks 100", "you keep 40");
    class.answer(&output, "gets 40");
    class.run("").unwrap();
    class.append_correction(&[("student", "Anna Bell"), ("adjustment", "2")]);
    let output = class.run_expecting_question("", "gets 30:");
    assert_contains(&output, "gets 60:");
    class.answer(&output, "gets 40");
    class.run("").unwrap();
    class.submit("Anna Bell/raft.rs", 7);
    class.run_expecting_question("", "gets 90:");
}

#[test]
fn a_doubtful_grade_of_an_earlier_release_stays_and_is_listed() {
    let class = autolab_class(2, 4, 4);
    class.submit("a@x.edu_1_raft.rs", 9);
    class.run("--attempt latest").unwrap();
    fs::remove_file(class.path("results/given-grades.json")).unwrap();
    let output = class.run("--forget attempt").unwrap();
    assert_contains(&output, "an earlier release's grade stays");
    assert_eq!(class.points(), ["4"]);
}

#[test]
fn an_upload_that_fails_the_first_test_is_not_an_on_time_attempt() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", ON_TIME, 0);
    let file = format!("Lab_abell_attempt_{ON_TIME}_raft.rs");
    class.submit_script(&file, r#"echo '{"scores":{"first":0,"second":5}}'; exit"#);
    class.submit_to_blackboard("abell", "2026-12-02-20-00-00", 10);
    let args = format!("{LATE_RULE_ARGS} --attempt on-time");
    class.run_expecting_points(&args, &["9", ""]);
}

#[test]
fn more_time_for_the_class_never_lowers_a_grade() {
    for (rule, more_time, bens) in [
        ("on-time", "--due 2026-12-02", "8"),
        ("on-time", "--grace-minutes 1440", "8"),
        ("latest", "--late-days 1", "7.2"),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        for (login, first, second) in [("abell", 9, 3), ("bcole", 2, 8)] {
            class.submit_to_blackboard(login, ON_TIME, first);
            class.submit_to_blackboard(login, "2026-12-02-20-00-00", second);
        }
        let args = format!("{LATE_RULE_ARGS} --attempt {rule} --late-days=0");
        class.run_expecting_points(&args, &["9", "2"]);
        for args in [more_time, ""] {
            class.run(args).unwrap();
            assert_eq!(class.points(), ["9", bens], "{more_time:?}");
        }
    }
}

#[test]
fn an_extension_that_would_lower_a_grade_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", ON_TIME, 9);
    class.submit_to_blackboard("abell", "2026-12-02-20-00-00", 3);
    let args = format!("{LATE_RULE_ARGS} --attempt on-time");
    class.run(&args).unwrap();
    class.append_correction(&[("student", "abell"), ("extension", "1")]);
    class.append_correction(&[("student", "abell"), ("adjustment", "-1")]);
    class.run_expecting_question("--late-percent 20", "an earlier run gave 9");
}

#[test]
fn starter_code_does_not_replace_on_time_work_and_broken_code_does_so_only_with_a_question() {
    for (reason, points) in [
        ("This is the unchanged starter code.", "9"),
        ("It does not compile", ""),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_to_blackboard("abell", "2026-12-01-08-00-00", 9);
        class.submit_to_blackboard("abell", ON_TIME, 0);
        let build = format_build_failure(reason);
        let script = format!("echo '{build}'; echo '{}'; exit", json!({"scores": {}}));
        class.submit_script(&format!("Lab_abell_attempt_{ON_TIME}_raft.rs"), &script);
        let args = format!("{LATE_RULE_ARGS} --attempt on-time");
        assert_eq!(class.run(&args).is_ok(), !points.is_empty());
        assert_eq!(class.points(), [points, ""]);
    }
}

#[test]
fn a_grade_gets_a_note_after_its_upload_goes_to_another_student() {
    let class = TestClass::new("Name,Lab\nanna,\nben,\n");
    class.submit("anna/raft.rs", 7);
    class.run("--column Lab").unwrap();
    class.write("roster.csv", "Name,Lab\nanna,7\nben,\n");
    class.append_correction(&[("file", "anna"), ("owner", "ben")]);
    class.run_expecting_note("", "no submission, but the grade book keeps its 7");
}

#[test]
fn an_attempt_that_only_the_grade_book_shows_gets_a_note() {
    let roster = |cell: &str| format!("Name,Login,Lab\nAnna Bell,abell,{cell}\n");
    let class = TestClass::new(&roster("Needs Grading"));
    class.submit_to_blackboard("abell", ON_TIME, 5);
    class.run("--column Lab").unwrap();
    class.write("roster.csv", roster("Needs Grading(5.00)"));
    class.run_expecting_note("", "shows an attempt");
    class.submit_to_blackboard("abell", "2026-12-01-21-00-00", 8);
    for _ in 0..2 {
        let output = class.run("").unwrap();
        assert!(!output.contains("shows an attempt"), "{output}");
        assert_eq!(class.points(), ["8"]);
    }
}

#[test]
fn a_partners_later_upload_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-01-08-00-00", 5);
    class.run("--list").unwrap();
    let file = "Lab_abell_attempt_2026-12-01-08-00-00_raft.rs";
    class.append_correction(&[("file", file), ("owner", "Anna Bell + Ben Cole")]);
    class.run("").unwrap();
    class.submit_to_blackboard("bcole", ON_TIME, 10);
    let doubt = "Anna Bell: partner Ben Cole earns more";
    class.run_expecting_question("", doubt);
}

#[test]
fn an_unexplained_drop_stays_a_question_even_if_the_students_name_changes() {
    for students in ["Anna Cole,abell", "Anna Bell,abell\nAnna Bell,abell2"] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_script("abell/raft.rs", "points=$(cat \"$class/points\")");
        class.write("points", "10");
        class.run("").unwrap();
        class.write("points", "5");
        class.write("roster.csv", format!("Name,Login\n{students}\n"));
        for args in ["--again abell", ""] {
            class.run_expecting_question(args, "an earlier run gave 10");
        }
    }
}

#[test]
fn a_correction_that_is_changed_or_deleted_is_a_decision() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-02-20-00-00", 10);
    for (line, points) in [
        ("abell,1", "10"),
        ("", "9"),
        ("abell,,-2", "7"),
        ("abell,,-1", "8"),
    ] {
        class.write_corrections(format!("student,extension,adjustment\n{line}"));
        class.run_expecting_points(LATE_RULE_ARGS, &[points, ""]);
    }
}

#[test]
fn a_student_without_a_grade_gets_a_note_if_the_grade_book_disagrees() {
    let class = TestClass::new("Name,Lab\nanna,\nben,\n");
    class.submit("anna/raft.rs", 7);
    class.run("--column Lab").unwrap();
    class.write("roster.csv", "Name,Lab\nanna,7\nben,Needs Grading\n");
    class.append_correction(&[("student", "anna"), ("excused", "yes")]);
    class.run_expecting_note("", "excused, but the grade book keeps its 7");
    class.run_expecting_note("", "the roster shows an attempt");
}

#[test]
fn a_score_that_a_later_run_superseded_is_replaced() {
    let class = TestClass::new("Name,Lab\nanna,\n");
    class.submit("anna/raft.rs", 9);
    class.run("--column Lab").unwrap();
    class.append_correction(&[("student", "anna"), ("adjustment", "-2")]);
    class.run("").unwrap();
    class.write("roster.csv", "Name,Lab\nanna,9\n");
    class.run_expecting_points("", &["7"]);
}

#[test]
fn a_deduction_in_autolab_is_seen_on_a_version_that_does_not_count() {
    for (score, is_doubtful) in [(9, false), (7, true)] {
        let class = autolab_class(1, 10, 10);
        class.run("--attempt best").unwrap();
        class.submit("a@x.edu_2_raft.rs", 9);
        let export = autolab_class(2, 9, score).read("roster.csv");
        class.write("roster.csv", export.replace("10:00:00", "11:00:00"));
        assert_eq!(class.run("").is_err(), is_doubtful, "{score}");
    }
}

#[test]
fn work_that_arrives_replaces_the_zero_for_missing_work() {
    let class = TestClass::with_files("Name,Lab 2A\nanna,\nben,0\n", &["anna/raft.rs"]);
    class.run("").unwrap();
    class.submit("ben/raft.rs", 5);
    let class = class.after_listing("");
    class.append_correction(&[("student", "ben"), ("adjustment", "1")]);
    class.run_expecting_points("", &["0", "6"]);
}

#[test]
fn a_grade_that_was_kept_for_work_of_unknown_lateness_stays_in_every_run() {
    for entered in ["7.5", "8", "9"] {
        let class = TestClass::new(&format!("Name,Lab 2A\nAnna Bell,{entered}\n"));
        class.submit("bellanna_LATE_1_100_raft.rs", 10);
        class.run_expecting_question("--late-rule", "contradicts the course system");
        class.confirm("Anna Bell", entered);
        for _ in 0..3 {
            class.run_expecting_points("--late-rule", &[entered]);
            assert!(class.imports().is_empty());
        }
        assert_contains(&class.read_result("Anna Bell.txt"), "at least 1 day late");
        class.submit("bellanna_LATE_1_101_raft-1.rs", 9);
        class.run_expecting_question("--attempt latest", "raft-1.rs");
    }
}

#[test]
fn an_excused_students_ungraded_upload_gets_no_note() {
    let class = TestClass::with_files("Name,Lab 2A\nanna,Needs Grading\n", &["anna/raft.rs"]);
    class.write_corrections("student,excused\nanna,yes\n");
    assert!(!class.run("").unwrap().contains("Notes"));
}
