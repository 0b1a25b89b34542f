//! A grade that other evidence contradicts is withheld until a rule or a correction explains it.

use super::uploads::moodle_worksheet;
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains};
use serde_json::json;
use std::fs;

const ON_TIME: &str = "2026-12-01-20-00-00";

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
fn a_version_that_the_download_lacks_matters_unless_the_grade_is_the_highest_possible() {
    autolab_class(2, 10, 10).run(&[]).unwrap();
    let class = autolab_class(2, 4, 4);
    let doubt = "Anna Bell: 4 points, but a@x.edu before version 2 is missing, and could earn 10";
    assert_contains(&class.run_expecting_question(&[]), doubt);
    assert_contains(&class.read_result("report.html"), "Doubtful grades");
    assert_eq!(class.points(), [""]);
    class.run(&["--attempt", "latest"]).unwrap();
    assert_eq!(class.points(), ["4"]);
}

#[test]
fn a_higher_score_in_autolab_needs_a_confirmation_of_the_same_points() {
    let class = autolab_class(1, 4, 5);
    let doubt = "4 points, but the grade book has 5";
    assert_contains(&class.run_expecting_question(&[]), doubt);
    class.confirm("Anna Bell", "3");
    class.run_expecting_question(&[]);
    class.confirm("Anna Bell", "4");
    class.run(&[]).unwrap();
    assert_eq!(class.points(), ["4"]);
}

#[test]
fn a_deduction_in_autolab_before_the_first_run_is_not_overwritten() {
    let class = autolab_class(1, 10, 7);
    assert_contains(&class.run_expecting_question(&[]), "has 7 instead of 10");
    assert!(class.imports().is_empty());
    class.append_correction(&[("student", "Anna Bell"), ("adjustment", "-3")]);
    class.run(&[]).unwrap();
}

#[test]
fn gradescopes_scores_show_whether_an_upload_may_earn_more() {
    let passes_both = "':results': {tests: [{name: 01 initial election, status: passed}, \
                       {name: 02 election after network failure, status: passed}]}";
    for (active, earlier, doubt) in [
        ("':score': 5.0", "':score': 5.0", None),
        ("':score': 5.0", "':score': 10", Some("could earn 10")),
        (
            passes_both,
            "':score': 0",
            Some("Gradescope's scores give 10"),
        ),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit("submission_1/raft.rs", 5);
        let metadata = format!(
            "submission_1: {{':submitters': [{{':name': Anna Bell}}], {active}, \
             ':created_at': 2026-12-01 10:00:00 Z, \
             ':history': [{{':created_at': 2026-12-01 09:00:00 Z, {earlier}}}]}}"
        );
        class.write("handins/submission_metadata.yml", metadata);
        match doubt {
            Some(doubt) => assert_contains(&class.run_expecting_question(&[]), doubt),
            None => assert!(!class.run(&[]).unwrap().contains("doubtful")),
        }
    }
}

#[test]
fn a_higher_grade_in_the_grade_book_is_replaced_only_if_an_earlier_run_gave_it() {
    let class = TestClass::new("Name,Lab\nanna,9\nben,\n");
    class.submit("anna/raft.rs", 7);
    class.submit("ben/raft.rs", 8);
    let output = class.run_expecting_question(&["--column", "Lab"]);
    assert_contains(&output, "anna: 7 points, but the grade book has 9");
    assert_eq!(
        class.read_result("imports/1-grades.csv"),
        "Name,Lab\nben,8\n"
    );

    class.write("roster.csv", "Name,Lab\nanna,9\nben,8\n");
    class.append_correction(&[("student", "anna"), ("adjustment", "2")]);
    class.append_correction(&[("student", "ben"), ("adjustment", "-2")]);
    for _ in 0..2 {
        class.run(&[]).unwrap();
        assert_eq!(class.points(), ["9", "6"]);
    }
}

#[test]
fn a_drop_that_nothing_explains_stays_a_question() {
    let class = TestClass::new("");
    class.submit_script("anna/raft.rs", "points=$(cat \"$class/points\")");
    class.write("points", "10");
    class.run(&[]).unwrap();
    class.write("points", "5");
    for args in [&["--again", "anna"][..], &[]] {
        let output = class.run_expecting_question(args);
        assert_contains(&output, "anna: 5 points, but an earlier run gave 10");
    }
}

#[test]
fn a_confirmed_zero_does_not_cover_a_later_upload() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("abell.tar", 0);
    assert_contains(&class.run_expecting_question(&[]), "no solution was found");
    class.confirm("abell", "0");
    class.run(&[]).unwrap();
    assert_eq!(class.points(), ["0", ""]);
    class.submit_to_blackboard("abell", "2026-12-09-20-00-00", 7);
    let output = class.run_expecting_question(&LATE_RULE_ARGS);
    assert_contains(&output, "would earn 7 if it were not 8 days late");
}

#[test]
fn a_doubtful_grade_of_an_earlier_release_stays_and_is_listed() {
    let class = autolab_class(2, 4, 4);
    class.run(&["--attempt", "latest"]).unwrap();
    fs::remove_file(class.path("results/given-grades.json")).unwrap();
    let output = class.run(&["--forget", "attempt"]).unwrap();
    assert_contains(&output, "Anna Bell: 4 points, but ");
    assert_eq!(class.points(), ["4"]);
}

#[test]
fn an_upload_that_fails_the_first_test_is_not_an_on_time_attempt() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let earlier_part = r#"echo '{"scores":{"first":0,"second":5}}'; exit"#;
    class.submit_to_blackboard("abell", ON_TIME, 0);
    class.submit_script(
        &format!("Lab_abell_attempt_{ON_TIME}_raft.rs"),
        earlier_part,
    );
    class.submit_to_blackboard("bcole", ON_TIME, 5);
    for login in ["abell", "bcole"] {
        class.submit_to_blackboard(login, "2026-12-02-20-00-00", 10);
    }
    let args = [&LATE_RULE_ARGS[..], &["--attempt", "on-time"]].concat();
    class.run(&args).unwrap();
    assert_eq!(class.points(), ["9", "5"]);
}

#[test]
fn more_time_for_the_class_never_lowers_a_grade() {
    for (rule, more_time, bens) in [
        ("on-time", ["--due", "2026-12-02"], "8"),
        ("on-time", ["--grace-minutes", "1440"], "8"),
        ("latest", ["--late-days", "1"], "7.2"),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        for (login, first, second) in [("abell", 9, 3), ("bcole", 2, 8)] {
            class.submit_to_blackboard(login, ON_TIME, first);
            class.submit_to_blackboard(login, "2026-12-02-20-00-00", second);
        }
        let args = [&LATE_RULE_ARGS[..], &["--attempt", rule, "--late-days=0"]].concat();
        class.run(&args).unwrap();
        assert_eq!(class.points(), ["9", "2"]);
        for args in [&more_time[..], &[]] {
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
    let args = [&LATE_RULE_ARGS[..], &["--attempt", "on-time"]].concat();
    class.run(&args).unwrap();
    class.append_correction(&[("student", "abell"), ("extension", "1")]);
    class.append_correction(&[("student", "abell"), ("adjustment", "-1")]);
    let output = class.run_expecting_question(&["--late-percent", "20"]);
    assert_contains(&output, "an earlier run gave 9");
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
        let build = json!({"Build": {"raft.rs": {"passed": false, "hint": reason}}});
        let script = format!("echo '{build}'; echo '{}'; exit", json!({"scores": {}}));
        class.submit_script(&format!("Lab_abell_attempt_{ON_TIME}_raft.rs"), &script);
        let args = [&LATE_RULE_ARGS[..], &["--attempt", "on-time"]].concat();
        assert_eq!(class.run(&args).is_ok(), !points.is_empty());
        assert_eq!(class.points(), [points, ""]);
    }
}

#[test]
fn a_grade_that_was_edited_after_the_import_is_a_question_even_if_it_was_confirmed() {
    for edited in ["0", "9"] {
        let class = TestClass::new("Name,Lab\nanna,\n");
        class.submit("anna/raft.rs", 7);
        class.run(&["--column", "Lab"]).unwrap();
        class.confirm("anna", "7");
        class.write("roster.csv", "Name,Lab\nanna,7\n");
        class.run(&[]).unwrap();
        class.write("roster.csv", format!("Name,Lab\nanna,{edited}\n"));
        let doubt = format!("anna: 7 points, but the grade book has {edited}");
        assert_contains(&class.run_expecting_question(&[]), &doubt);
        class.confirm("anna", "7");
        for _ in 0..2 {
            class.run(&[]).unwrap();
        }
    }
}

#[test]
fn a_score_from_before_the_last_import_counts_as_an_edit() {
    let class = TestClass::new("Name,Lab\nanna,\n");
    class.submit("anna/raft.rs", 9);
    class.run(&["--column", "Lab"]).unwrap();
    class.append_correction(&[("student", "anna"), ("adjustment", "-2")]);
    class.run(&[]).unwrap();
    class.write("roster.csv", "Name,Lab\nanna,7\n");
    class.run(&[]).unwrap();
    class.write("roster.csv", "Name,Lab\nanna,9\n");
    assert_contains(&class.run_expecting_question(&[]), "the grade book has 9");
}

#[test]
fn the_column_that_an_import_created_is_read_without_being_named() {
    let class = TestClass::new("Name,Lab 2A quiz,Lab 2A (88)\nanna,1,9\n");
    class.submit("anna/raft.rs", 7);
    assert_contains(&class.run_expecting_question(&[]), "the grade book has 9");
}

#[test]
fn a_grade_stays_a_question_after_its_upload_goes_to_another_student() {
    let class = TestClass::new("Name,Lab\nanna,\nben,\n");
    class.submit("anna/raft.rs", 7);
    class.run(&["--column", "Lab"]).unwrap();
    class.write("roster.csv", "Name,Lab\nanna,7\nben,\n");
    class.append_correction(&[("file", "anna"), ("owner", "ben")]);
    let doubt = "anna: no submission, but the grade book keeps the 7";
    assert_contains(&class.run_expecting_question(&[]), doubt);
    class.write("roster.csv", "Name,Lab\nanna,\nben,7\n");
    class.run_confirming(&[], "anna: no submission, but an earlier run gave 7");
}

#[test]
fn an_attempt_that_only_the_grade_book_shows_is_a_question() {
    let roster = |cell: &str| format!("Name,Login,Lab\nAnna Bell,abell,{cell}\n");
    let class = TestClass::new(&roster("Needs Grading"));
    class.submit_to_blackboard("abell", ON_TIME, 5);
    class.run(&["--column", "Lab"]).unwrap();
    class.write("roster.csv", roster("Needs Grading(5.00)"));
    assert_contains(&class.run_expecting_question(&[]), "shows a new attempt");
    class.submit_to_blackboard("abell", "2026-12-01-21-00-00", 8);
    for _ in 0..2 {
        class.run(&[]).unwrap();
    }
}

#[test]
fn a_correction_is_asked_about_again_if_what_it_corrected_has_changed() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_script("abell/raft.rs", "points=$(cat \"$class/points\")");
    class.submit("bcole/raft.rs", 10);
    class.write("points", "0");
    class.run(&["--list"]).unwrap();
    for (student, days) in [("abell", "0"), ("bcole", "1")] {
        class.append_correction(&[("student", student), ("days late", days)]);
    }
    class.append_correction(&[("student", "abell"), ("adjustment", "6")]);
    class.run(&LATE_RULE_ARGS).unwrap();
    class.write("points", "5");
    let output = class.run_expecting_question(&["--again", "abell", "--due", "2026-12-03"]);
    assert_contains(&output, "the unadjusted points changed from 0 to 5");
    assert_contains(&output, "9 points, but \"days late\" may be outdated");
    class.confirm("abell", "6");
    class.append_correction(&[("student", "abell"), ("adjustment", "1")]);
    class.append_correction(&[("student", "bcole"), ("days late", "0")]);
    class.run(&[]).unwrap();
    assert_eq!(class.points(), ["6", "10"]);
}

#[test]
fn a_partners_later_upload_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-01-08-00-00", 5);
    class.run(&["--list"]).unwrap();
    let file = "Lab_abell_attempt_2026-12-01-08-00-00_raft.rs";
    class.append_correction(&[("file", file), ("owner", "Anna Bell + Ben Cole")]);
    class.confirm("Anna Bell", "5");
    class.run(&[]).unwrap();
    class.submit_to_blackboard("bcole", ON_TIME, 10);
    let doubt = "Anna Bell: 5 points, but partner Ben Cole gets 10 for";
    assert_contains(&class.run_expecting_question(&[]), doubt);
}

#[test]
fn a_numbered_canvas_file_suggests_an_upload_that_the_export_lacks() {
    let class = TestClass::new("Student,ID\n\"Bell, Anna\",5001\n");
    class.submit("bellanna_5001_9002_raft-1.rs", 5);
    assert_contains(&class.run_expecting_question(&[]), "an earlier upload");
    class.run(&["--attempt", "latest"]).unwrap();
}

#[test]
fn a_lower_score_that_no_run_gave_is_a_question() {
    let class = TestClass::new("Name,Lab\nanna,0\n");
    class.submit("anna/raft.rs", 7);
    let output = class.run_expecting_question(&["--column", "Lab"]);
    assert_contains(&output, "the grade book has 0 instead of 7");

    let class = autolab_class(1, 4, 4);
    class.run(&[]).unwrap();
    fs::copy(
        autolab_class(1, 4, 1).path("roster.csv"),
        class.path("roster.csv"),
    )
    .unwrap();
    assert_contains(&class.run_expecting_question(&[]), "has 1 instead of 4");
}

#[test]
fn the_last_grade_follows_a_student_whose_name_changes() {
    for students in ["Anna Cole,abell", "Anna Bell,abell\nAnna Bell,abell2"] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_script("abell/raft.rs", "points=$(cat \"$class/points\")");
        class.write("points", "10");
        class.run(&[]).unwrap();
        class.write("points", "5");
        class.write("roster.csv", format!("Name,Login\n{students}\n"));
        let output = class.run_expecting_question(&["--again", "abell"]);
        assert_contains(&output, "5 points, but an earlier run gave 10");
    }
}

#[test]
fn a_correction_that_is_lost_or_overtaken_is_a_question() {
    for (before, after, doubt) in [
        ("abell,1", "", "with \"extension\" is gone"),
        ("abell,,-9", "", "with \"adjustment\" is gone"),
        (
            "abell,,1",
            "abell,,1\nabell,1",
            "the unadjusted points changed from 9 to 10",
        ),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_to_blackboard("abell", "2026-12-02-20-00-00", 10);
        class.write_corrections(format!("student,extension,adjustment\n{before}"));
        class.run(&LATE_RULE_ARGS).unwrap();
        class.write_corrections(format!("student,extension,adjustment\n{after}"));
        assert_contains(&class.run_expecting_question(&[]), doubt);
    }
}

#[test]
fn a_student_who_moves_to_another_group_is_a_question() {
    let roster = |group: &str| format!("Name,Group\nanna,{group}\nben,Red\ncara,Blue\n");
    let class = TestClass::new(&roster("Red"));
    class.submit("Red_7_assignsubmission_file/raft.rs", 5);
    class.submit("Blue_8_assignsubmission_file/raft.rs", 9);
    class.run(&[]).unwrap();
    class.write("roster.csv", roster("Blue"));
    assert_contains(
        &class.run_expecting_question(&[]),
        "no longer the student's",
    );
}

#[test]
fn a_later_deadline_that_moodles_worksheet_lacks_is_a_question() {
    let worksheet = moodle_worksheet("Submitted - 5 mins late", "2026-12-02 00:05");
    let class = TestClass::new(&worksheet);
    class.submit("Ben Cole_2_assignsubmission_file/raft.rs", 10);
    class.run(&LATE_RULE_ARGS).unwrap();
    let output = class.run_expecting_question(&["--due", "2026-12-02"]);
    assert_contains(&output, "from an earlier deadline");
}

#[test]
fn a_student_without_a_grade_is_a_question_if_the_grade_book_disagrees() {
    let class = TestClass::new("Name,Lab\nanna,\nben,\n");
    class.submit("anna/raft.rs", 7);
    class.run(&["--column", "Lab"]).unwrap();
    class.write("roster.csv", "Name,Lab\nanna,7\nben,Needs Grading\n");
    class.append_correction(&[("student", "anna"), ("excused", "yes")]);
    let output = class.run_expecting_question(&[]);
    assert_contains(&output, "anna: excused, but the grade book keeps the 7");
    assert_contains(&output, "ben: no submission, but the grade book shows");
}

#[test]
fn a_score_that_a_later_run_superseded_counts_as_an_edit() {
    let class = TestClass::new("Name,Lab\nanna,\n");
    class.submit("anna/raft.rs", 9);
    class.run(&["--column", "Lab"]).unwrap();
    class.append_correction(&[("student", "anna"), ("adjustment", "-2")]);
    class.run(&[]).unwrap();
    class.write("roster.csv", "Name,Lab\nanna,9\n");
    assert_contains(&class.run_expecting_question(&[]), "has 9 instead of 7");
}

#[test]
fn a_deduction_in_autolab_is_seen_on_a_version_that_does_not_count() {
    for (score, is_doubtful) in [(9, false), (7, true)] {
        let class = autolab_class(1, 10, 10);
        class.run(&["--attempt", "best"]).unwrap();
        class.submit("a@x.edu_2_raft.rs", 9);
        let export = fs::read_to_string(autolab_class(2, 9, score).path("roster.csv")).unwrap();
        class.write("roster.csv", export.replace("10:00:00", "11:00:00"));
        assert_eq!(class.run(&[]).is_err(), is_doubtful, "{score}");
    }
}

#[test]
fn a_student_who_leaves_a_graded_group_is_a_question() {
    let class = TestClass::new("Name,Group\nanna,Red\nben,Red\n");
    class.submit("Red_7_assignsubmission_file/raft.rs", 5);
    class.run(&[]).unwrap();
    class.write("roster.csv", "Name,Group\nanna,\nben,Red\n");
    let doubt = "anna: no submission, but an earlier run gave 5";
    assert_contains(&class.run_expecting_question(&[]), doubt);
    class.append_correction(&[("student", "anna"), ("adjustment", "5")]);
    class.run(&[]).unwrap();
}
