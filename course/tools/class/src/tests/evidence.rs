//! If the course system's own figure differs from ours in either direction, the run asks.

use super::uploads::{ON_TIME_UNIX_SECONDS, git, moodle_worksheet};
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains, create_git_history};
use jiff::tz::TimeZone;
use serde_json::{Map, json};
use std::fs;

const ON_TIME_FILE: &str = "bellanna_1_100_raft.rs";

/// Returns a class whose two students are a day late, pass every test, and have these `totals`.
fn gradescope_class(roster: &str, totals: [f64; 2]) -> TestClass {
    let class = TestClass::new(roster);
    let mut metadata = Map::new();
    for (index, name) in ["Anna Bell", "Ben Cole"].into_iter().enumerate() {
        class.submit(&format!("submission_{index}/raft.rs"), 10);
        let tests = ["01 initial election", "02 election after network failure"]
            .map(|name| json!({"name": name, "score": 50, "max_score": 50}));
        let entry = json!({
            ":submitters": [{":name": name}],
            ":created_at": "2026-12-02 10:00:00 Z",
            ":score": totals[index],
            ":results": {"tests": tests},
        });
        metadata.insert(format!("submission_{index}"), entry);
    }
    let text = format!("{:#}", json!(metadata));
    class.write("handins/submission_metadata.yml", text);
    class
}

#[test]
fn gradescopes_total_must_be_the_grade_unless_gradescope_has_no_late_penalty() {
    for (totals, points) in [
        ([90.0, 90.0], ["9", "9"]),
        ([100.0, 100.0], ["", ""]),
        ([100.0, 90.0], ["", "9"]),
        ([70.0, 90.0], ["", "9"]),
    ] {
        let class = gradescope_class(TWO_STUDENT_ROSTER, totals);
        assert_eq!(class.run(&LATE_RULE_ARGS).is_ok(), !points[0].is_empty());
        assert_eq!(class.points(), points, "{totals:?}");
    }
    let class = gradescope_class(TWO_STUDENT_ROSTER, [100.0, 100.0]);
    class.run_expecting_question(&LATE_RULE_ARGS);
    class.confirm("Anna Bell", "9");
    class.run(&[]).unwrap();
}

#[test]
fn an_extension_that_only_gradescopes_lateness_shows_is_a_question() {
    let roster = "Name,Submission Time,Lateness (H:M:S)\n\
                  Anna Bell,2026-12-02 10:00:00 +0000,00:00:00\n\
                  Ben Cole,2026-12-02 10:00:00 +0000,10:01:00\n";
    let class = gradescope_class(roster, [100.0, 100.0]);
    assert_contains(&class.run_expecting_question(&LATE_RULE_ARGS), "as on time");
    class.append_correction(&[("student", "Anna Bell"), ("extension", "1")]);
    class.run(&[]).unwrap();
    assert_eq!(class.points(), ["10", "9"]);
}

#[test]
fn an_extension_in_both_moodle_and_a_correction_is_not_subtracted_twice() {
    for notice in [" - Extension granted until: 3 December 2026 23:59", ""] {
        let status = format!("Submitted - 10 hours 1 min late{notice}");
        let time = "\"Friday, 4 December 2026, 10:00 AM\"";
        let class = TestClass::new(&moodle_worksheet(&status, time));
        class.submit("Ben Cole_2_assignsubmission_file/raft.rs", 10);
        class.write_corrections("student,extension\nBen Cole,2\n");
        let doubt = "10 points, but the roster counts the last upload as 1 day late";
        assert_contains(&class.run_expecting_question(&LATE_RULE_ARGS), doubt);
        class.append_correction(&[("student", "Ben Cole"), ("extension", "0")]);
        class.run(&[]).unwrap();
        assert_eq!(class.points(), ["9"]);
    }
}

#[test]
fn days_late_for_a_copy_do_not_hide_the_upload_that_was_on_time() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit(ON_TIME_FILE, 10);
    class.submit("bellanna_LATE_1_101_raft-1.rs", 10);
    let class = class.after_listing(&["--late-rule", "--attempt", "latest"]);
    class.append_correction(&[("student", "Anna Bell"), ("days late", "1")]);
    let doubt = format!("9 points, but {ON_TIME_FILE} earns 10");
    assert_contains(&class.run_expecting_question(&[]), &doubt);
}

#[test]
fn days_late_are_a_question_once_canvas_drops_its_late_mark() {
    let late_file = "bellanna_LATE_1_100_raft.rs";
    for is_replaced in [false, true] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit(late_file, 10);
        let class = class.after_listing(&["--late-rule"]);
        class.append_correction(&[("student", "Anna Bell"), ("days late", "1")]);
        class.run(&[]).unwrap();
        if is_replaced {
            fs::remove_file(class.path("handins").join(late_file)).unwrap();
        }
        class.submit(ON_TIME_FILE, 10);
        assert_contains(&class.run_expecting_question(&[]), "9 points, but");
    }
}

#[test]
fn days_late_do_not_explain_an_upload_without_a_solution() {
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &["late/abell.tar"]);
    class.write_corrections("student,days late\nabell,1\n");
    let output = class.run_expecting_question(&["--late-rule"]);
    assert_contains(&output, "no solution was found");
}

#[test]
fn a_score_in_the_grade_book_without_a_submission_is_a_question() {
    let class = TestClass::with_files("Name,Lab 2A\nanna,\nben,8\ncara,0\n", &["anna/raft.rs"]);
    let output = class.run_expecting_question(&[]);
    assert_contains(
        &output,
        "ben: no submission, but the grade book keeps the 8",
    );
    class.append_correction(&[("student", "ben"), ("adjustment", "8")]);
    class.run(&[]).unwrap();
}

#[test]
fn a_maximum_that_is_not_full_marks_fails_the_run_until_a_scale_is_chosen() {
    let class = TestClass::new("Name,Lab 2A [Total Pts: 100 Score] |42\nanna,\n");
    class.submit("anna/raft.rs", 8);
    assert_contains(&class.run(&[]).unwrap_err(), "pass --full-marks 100");
    class.run(&["--full-marks", "200"]).unwrap_err();
    class.run(&["--full-marks", "80"]).unwrap();
    class.run(&[]).unwrap_err();
    class.run(&["--full-marks", "100"]).unwrap();
}

#[test]
fn work_on_a_branch_that_was_not_merged_is_a_question() {
    for (rule, is_packed) in [("best", true), ("latest", false), ("on-time", false)] {
        let class = TestClass::new("Name,Login,Group\nAnna,abell,Red Team\nBen,bcole,Red Team\n");
        let clone = "handins/lab-submissions/lab-red-team";
        let commits = [(0, "/////"), (1, "//////////")]
            .map(|(delay, code)| ("a", ON_TIME_UNIX_SECONDS + delay, "raft.rs", code));
        let hashes = create_git_history(&class.path(clone), &commits);
        git(&class, clone, "update-ref refs/remotes/origin/work HEAD");
        git(&class, clone, "reset --hard HEAD~");
        if is_packed {
            git(&class, clone, "pack-refs --all");
        }
        let args = [&LATE_RULE_ARGS[..], &["--attempt", rule]].concat();
        let file = format!("lab-submissions/lab-red-team@{}", &hashes[1][..8]);
        let doubt = format!("Ben: 5 points, but {file} on another branch could earn 10");
        assert_contains(&class.run_expecting_question(&args), &doubt);
        class.append_correction(&[("file", &file), ("counts", "yes")]);
        class.run(&[]).unwrap();
        assert_eq!(class.points(), ["10", "10"]);
    }
}

#[test]
fn a_gap_between_canvas_uploads_is_a_question_if_the_missing_one_could_count() {
    for (rule, copy, days, is_doubtful) in [
        ("best", 1, "2", false),
        ("best", 2, "2", true),
        ("on-time", 2, "2", true),
        ("latest", 2, "2", false),
        ("latest", 2, "9", true),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        let late_file = format!("bellanna_LATE_1_109_raft-{copy}.rs");
        class.submit(ON_TIME_FILE, 5);
        class.submit(&late_file, 10);
        let class = class.after_listing(&["--late-rule", "--attempt", rule]);
        class.append_correction(&[("file", &late_file), ("days late", days)]);
        assert_eq!(class.run(&[]).is_err(), is_doubtful, "{rule} {copy} {days}");
    }
}

#[test]
fn days_late_are_a_question_once_moodle_counts_fewer() {
    let extension = " - Extension granted until: 3 December 2026 23:59";
    for (notice, was_graded) in [(extension, false), ("", true)] {
        let worksheet = |status| moodle_worksheet(&format!("Submitted{status}"), "2.12.2026 10:00");
        let class = TestClass::new(&worksheet(" - 10 hours 1 min late"));
        class.submit("Ben Cole_2_assignsubmission_file/raft.rs", 10);
        let class = class.after_listing(&["--late-rule"]);
        class.append_correction(&[("student", "Ben Cole"), ("days late", "1")]);
        if was_graded {
            class.run(&[]).unwrap();
        }
        class.write("roster.csv", worksheet(notice));
        assert_contains(&class.run_expecting_question(&[]), "9 points, but");
        class.append_correction(&[("student", "Ben Cole"), ("days late", "0")]);
        class.run(&[]).unwrap();
    }
}

#[test]
fn an_extension_that_the_course_systems_days_may_allow_for_is_a_question() {
    let worksheet = moodle_worksheet("Submitted - 10 hours 1 min late", "4.12.2026 10:00");
    for (roster, file, days) in [
        (&*worksheet, "Ben Cole_2_assignsubmission_file/raft.rs", ""),
        (TWO_STUDENT_ROSTER, "coleben_LATE_2_100_raft.rs", "1"),
    ] {
        let class = TestClass::new(roster);
        class.submit(file, 10);
        class.write_corrections(format!(
            "student,extension,days late\nBen Cole,2\nBen Cole,,{days}"
        ));
        assert_contains(
            &class.run_expecting_question(&["--late-rule"]),
            "counts twice",
        );
    }
}

#[test]
fn a_worksheet_whose_import_would_skip_the_student_is_a_question() {
    for (row, doubt) in [
        ("2,Ben Cole,Submitted,,10,No", "locked or overridden"),
        ("77,Ben Cole,Submitted,,10,Yes", "another assignment's"),
    ] {
        let class = TestClass::new(&format!(
            "Identifier,Full name,Status,Grade,Maximum grade,Grade can be changed\n\
             Participant {row}"
        ));
        class.submit("Ben Cole_2_assignsubmission_file/raft.rs", 10);
        assert_contains(&class.run_expecting_question(&[]), doubt);
    }
}

#[test]
fn the_grades_go_to_the_one_column_with_the_whole_title() {
    let class = TestClass::new("Name,Lab 2A (77),Lab 2A (write-up) (78)\nanna,,\n");
    class.submit("anna/raft.rs", 8);
    for args in [&[][..], &["--column", "Lab 2A"]] {
        class.run(args).unwrap();
        assert_eq!(
            class.read_result("grades.csv"),
            "Name,Lab 2A (77)\nanna,8\n"
        );
    }
    class.write("roster.csv", "Name,Lab 2A (77),Lab 2A (78)\nanna,,\n");
    let error = class.run(&["--forget", "column"]).unwrap_err();
    assert_contains(&error, "several columns");
}

#[test]
fn an_extension_that_the_new_deadline_has_passed_changes_nothing() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-05-10-00-00", 10);
    let class = class.after_listing(&LATE_RULE_ARGS);
    class.append_correction(&[("student", "abell"), ("extension", "2026-12-02")]);
    for args in [&["--due", "2026-12-04"][..], &[]] {
        class.run(args).unwrap();
        assert_eq!(class.points(), ["9", ""]);
    }
}

#[test]
fn newer_code_that_the_grader_cannot_use_is_a_question() {
    for (name, is_doubtful) in [
        ("lab.rar", true),
        ("lab2-handin.tar", true),
        ("a.pdf", false),
    ] {
        for rule in ["best", "latest", "on-time"] {
            let class = TestClass::new(TWO_STUDENT_ROSTER);
            class.submit(ON_TIME_FILE, 5);
            class.run(&["--attempt", rule]).unwrap();
            fs::remove_file(class.path("handins").join(ON_TIME_FILE)).unwrap();
            class.submit(&format!("bellanna_1_101_{name}"), 9);
            assert_eq!(class.run(&[]).is_err(), is_doubtful, "{name} {rule}");
        }
    }
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &["abell/raft.rs", "final.7z"]);
    assert_contains(
        &class.run_expecting_question(&[]),
        "final.7z: it matches no",
    );
}

#[test]
fn a_student_without_an_upload_is_a_question_if_the_group_has_one() {
    let roster = "Name,Group\nanna,Red\nben,Red\ncara,Red\n";
    let class = TestClass::with_files(roster, &["anna/raft.rs"]);
    assert_contains(
        &class.run_expecting_question(&[]),
        "group is graded on anna",
    );
    class.submit("ben/raft.rs", 0);
    class.run_confirming(&[], "cara: no submission");
}

#[test]
fn an_extension_reopens_the_choice_of_an_upload() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-01-10-00-00", 5);
    class.submit_to_blackboard("abell", "2026-12-09-10-00-00", 10);
    let class = class.after_listing(&LATE_RULE_ARGS);
    let choice = [
        ("file", "Lab_abell_attempt_2026-12-01-10-00-00_raft.rs"),
        ("counts", "yes"),
    ];
    class.append_correction(&choice);
    class.append_correction(&[("student", "abell"), ("extension", "8")]);
    assert_contains(&class.run_expecting_question(&[]), "got more time");
    class.append_correction(&choice);
    class.run(&[]).unwrap();
}

#[test]
fn a_shallow_clone_is_a_question_if_an_earlier_commit_could_count() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let commits = ["//////////", "/////"].map(|code| ("a", ON_TIME_UNIX_SECONDS, "raft.rs", code));
    let hashes = create_git_history(&class.path("handins/abell"), &commits);
    class.write("handins/abell/.git/shallow", format!("{}\n", hashes[1]));
    let output = class.run_expecting_question(&["--attempt", "best"]);
    assert_contains(&output, "5 points, but the shallow history");
    class.run(&["--attempt", "latest"]).unwrap();
}

#[test]
fn moodles_status_says_nothing_about_an_emailed_file() {
    let worksheet = moodle_worksheet("Submitted - 10 hours 1 min late", "2.12.2026 10:00");
    let class = TestClass::new(&worksheet);
    class.submit_solution("Ben Cole_2_assignsubmission_file/a.tar", 10);
    class.submit_solution("emailed.tar", 10);
    let args = ["--late-rule", "--is", "emailed.tar=Ben Cole"];
    assert_contains(&class.run_expecting_question(&args), "possibly late");
}

#[test]
fn a_replaced_uploads_late_status_holds_only_while_moodles_deadline_does() {
    let file = "Ben Cole_2_assignsubmission_file/raft.rs";
    for (delay, points) in [("1 day 10 hours", "9"), ("10 hours 1 min", "")] {
        let worksheet = |delay, time| moodle_worksheet(&format!("Submitted - {delay} late"), time);
        let class = TestClass::new(&worksheet("10 hours 1 min", "2.12.2026 10:00"));
        class.submit(file, 10);
        let class = class.after_listing(&["--late-rule", "--attempt", "best"]);
        class.write("roster.csv", worksheet(delay, "3.12.2026 10:00"));
        class.submit(file, 5);
        assert_eq!(class.run(&[]).is_err(), points.is_empty());
        assert_eq!(class.points(), [points]);
    }
}

#[test]
fn days_late_for_a_write_up_do_not_make_the_code_late() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit(ON_TIME_FILE, 10);
    class.submit("bellanna_LATE_1_101_writeup.pdf", 1);
    let class = class.after_listing(&["--late-rule"]);
    class.append_correction(&[("student", "Anna Bell"), ("days late", "1")]);
    assert_contains(&class.run_expecting_question(&[]), "about another upload");
    class.append_correction(&[("file", ON_TIME_FILE), ("days late", "0")]);
    class.run(&[]).unwrap();
    assert_eq!(class.points(), ["10", ""]);
}

#[test]
fn a_late_folder_can_be_inside_a_students_folder() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_solution("abell/lab2-handin.tar", 5);
    class.submit_solution("abell/late/lab2-handin.tar", 10);
    fs::create_dir(class.path("handins/late")).unwrap();
    let output = class.run_expecting_question(&["--late-rule"]);
    assert_contains(&output, "in the late folder");
}

#[test]
fn a_partner_who_is_graded_differently_is_a_question() {
    let roster = "Name,Login,Group\nAnna Bell,abell,Red\nBen Cole,bcole,Red\n";
    let class = TestClass::new(roster);
    class.submit("abell/raft.rs", 5);
    class.submit("bcole/raft.rs", 9);
    class.run_confirming(&[], "Anna Bell: 5 points, but partner Ben Cole gets 9");

    let class = TestClass::new(roster);
    class.submit("Red/raft.rs", 10);
    class.write_corrections("student,file,days late,extension\n,Red,1,\nbcole,,,1\n");
    class.run_confirming(&["--late-rule"], "9 points, but partner Ben Cole gets 10");
    class.append_correction(&[("student", "bcole"), ("adjustment", "-2")]);
    class.run_confirming(&[], "only partner Ben Cole has an adjustment");
}

#[test]
fn days_late_that_cannot_change_the_grade_are_a_question() {
    for (args, days, doubt) in [
        (&LATE_RULE_ARGS[..4], "2", "needs --late-rule"),
        (&LATE_RULE_ARGS[..], "0", "applies to another upload"),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_to_blackboard("abell", "2026-12-02-10-00-00", 10);
        class.submit_to_blackboard("abell", "2026-12-03-10-00-00", 5);
        class.write_corrections(format!("student,days late\nabell,{days}\n"));
        class.run_confirming(&[args, &["--attempt", "best"]].concat(), doubt);
    }
}

#[test]
fn moodles_deadline_is_compared_with_ours_in_german_and_us_dates() {
    for time in [
        "Mittwoch, 2. Dezember 2026, 10:00",
        "Wednesday, December 2, 2026, 10:00 AM",
    ] {
        let worksheet = moodle_worksheet("Submitted - 10 hours 1 min late", &format!("{time:?}"));
        let class = TestClass::new(&worksheet);
        class.submit("Ben Cole_2_assignsubmission_file/raft.rs", 10);
        let args = [&LATE_RULE_ARGS[2..], &["--due", "2026-12-02"]].concat();
        assert_contains(
            &class.run_expecting_question(&args),
            "a deadline of its own",
        );
    }
}

#[test]
fn a_name_that_may_mark_a_file_as_late_makes_its_lateness_unknown() {
    let files = ["abell/lab2-LATE.tar", "bcole/latest.tar", "late/x.tar"];
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &files).after_listing(&[]);
    assert_eq!(class.days_late()[..2], ["unknown", "0"]);
}

#[test]
fn a_penalty_that_depends_on_a_servers_zone_is_a_question() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    let commit = ("a", ON_TIME_UNIX_SECONDS, "raft.rs", "//////////");
    create_git_history(&class.path("handins/abell"), &[commit]);
    let zone = TimeZone::system();
    let is_server = zone.iana_name().is_none_or(|name| name.ends_with("UTC"));
    let result = class.run(&["--late-rule", "--due", "2026-12-01"]);
    assert_eq!(result.is_err(), is_server);
    class.run(&["--due", "2026-12-01T23:59:00-05:00"]).unwrap();
    class.run(&LATE_RULE_ARGS).unwrap();
}
