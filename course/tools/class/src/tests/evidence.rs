//! The course system's own figures decide, and other signs become questions or notes.

use super::uploads::{ON_TIME_UNIX_SECONDS, late_worksheet, moodle_worksheet};
use super::{LATE_RULE_ARGS, TWO_STUDENT_ROSTER, TestClass, assert_contains};
use jiff::tz::TimeZone;
use std::fs;

const ON_TIME_FILE: &str = "bellanna_1_100_raft.rs";

#[test]
fn an_extension_that_only_gradescopes_lateness_shows_counts() {
    let roster = "Name,Submission Time,Lateness (H:M:S)\n\
                  Anna Bell,2026-12-02 10:00:00 +0000,00:00:00\n\
                  Ben Cole,2026-12-02 10:00:00 +0000,10:01:00\n";
    let class = TestClass::new(roster);
    let mut metadata = String::new();
    for (number, name) in [(1, "Anna Bell"), (2, "Ben Cole")] {
        class.submit(&format!("submission_{number}/raft.rs"), 10);
        metadata += &format!(
            "submission_{number}: {{':submitters': [{{':name': {name}}}], \
             ':created_at': 2026-12-02 10:00:00 Z}}\n"
        );
    }
    class.write("handins/submission_metadata.yml", metadata);
    class.run_expecting_note(LATE_RULE_ARGS, "on time by the student's deadline");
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
        class.run_expecting_points(LATE_RULE_ARGS, &["9"]);
    }
}

#[test]
fn an_extension_stays_the_same_if_a_later_status_does_not_give_the_days_late() {
    // In the first case, Moodle has the extension too.
    for (extension, first_day, later_day, points) in [("2", 4, 9, "9"), ("2026-12-03", 2, 7, "10")]
    {
        let first_time = format!("{first_day}.12.2026 10:00");
        let class = TestClass::new(&late_worksheet("10 hours 1 min", &first_time));
        class.submit("Ben Cole_2_assignsubmission_file/raft.rs", 10);
        class.write_corrections(format!("student,extension\nBen Cole,{extension}\n"));
        class.run_expecting_points(LATE_RULE_ARGS, &[points]);

        let later_time = format!("{later_day}.12.2026 00:01");
        class.write("roster.csv", late_worksheet("5 days", &later_time));
        class.submit("Ben Cole_2_assignsubmission_file/write-up.pdf", 1);
        class.run_expecting_points("", &[points]);
    }
}

#[test]
fn a_maximum_that_is_not_full_marks_fails_the_run_until_a_scale_is_chosen() {
    let class = TestClass::new("Name,Lab 2A [Total Pts: 100 Score] |42\nanna,\n");
    class.submit("anna/raft.rs", 8);
    assert_contains(&class.run("").unwrap_err(), "pass --full-marks 100");
    class.run("--full-marks 200").unwrap_err();
    class.run("--full-marks 80").unwrap();
    class.run("").unwrap_err();
    class.run("--full-marks 100").unwrap();
}

#[test]
fn work_on_a_branch_that_was_not_merged_is_a_question() {
    for (rule, is_packed) in [("best", true), ("latest", false), ("on-time", false)] {
        let class = TestClass::new("Name,Login,Group\nAnna,abell,Red Team\nBen,bcole,Red Team\n");
        let clone = "handins/lab-submissions/lab-red-team";
        let commits = [(0, "/////"), (1, "//////////")]
            .map(|(delay, code)| ("a", ON_TIME_UNIX_SECONDS + delay, "raft.rs", code));
        let hashes = class.create_history(clone, &commits);
        class.git(clone, "update-ref refs/remotes/origin/work HEAD");
        class.git(clone, "reset --hard HEAD~");
        if is_packed {
            class.git(clone, "pack-refs --all");
        }
        let args = format!("{LATE_RULE_ARGS} --attempt {rule}");
        let file = format!("lab-submissions/lab-red-team@{}", &hashes[1][..8]);
        let doubt = format!("If {file} (on time) counts, then Anna gets 10; Ben gets 10");
        class.run_expecting_question(&args, &doubt);
    }
}

#[test]
fn the_grades_go_to_the_one_column_with_the_whole_title() {
    let class = TestClass::new("Name,Lab 2A (77),Lab 2A (write-up) (78)\nanna,,\n");
    class.submit("anna/raft.rs", 8);
    for args in ["", "--column 'Lab 2A'"] {
        class.run(args).unwrap();
        assert_eq!(
            class.read_result("grades.csv"),
            "Name,Lab 2A (77)\nanna,8\n"
        );
    }
    class.write("roster.csv", "Name,Lab 2A (77),Lab 2A (78)\nanna,,\n");
    let error = class.run("--forget column").unwrap_err();
    assert_contains(&error, "several columns");
}

#[test]
fn a_grade_books_column_and_maximum_are_found_in_any_letter_case() {
    for roster in [
        "Name,Lab 2A [Total Pts: 100 Score] |42\nanna,\n",
        "Name,Lab 2A Points Grade <Numeric MaxPoints:100>\nanna,\n",
        "Name,Lab 2A (77)\nPoints Possible,100\nanna,\n",
    ] {
        for roster in [roster.to_lowercase(), roster.to_uppercase()] {
            let class = TestClass::with_files(&roster, &["anna/raft.rs"]);
            assert_contains(&class.run("").unwrap_err(), "pass --full-marks 100");
            class.run_expecting_points("--full-marks 100", &["0"]);
        }
    }
}

#[test]
fn an_extension_that_the_new_deadline_has_passed_changes_nothing() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-05-10-00-00", 10);
    let class = class.after_listing(LATE_RULE_ARGS);
    class.append_correction(&[("student", "abell"), ("extension", "2026-12-02")]);
    for args in ["--due 2026-12-04", ""] {
        class.run_expecting_points(args, &["9", ""]);
    }
}

#[test]
fn newer_code_that_the_grader_cannot_read_raises_a_question() {
    for (name, is_question) in [
        ("lab.rar", true),
        ("lab2-handin.tar", true),
        ("a.pdf", false),
    ] {
        for rule in ["best", "latest", "on-time"] {
            let class = TestClass::new(TWO_STUDENT_ROSTER);
            class.submit(ON_TIME_FILE, 5);
            class.run(&format!("--attempt {rule}")).unwrap();
            fs::remove_file(class.path("handins").join(ON_TIME_FILE)).unwrap();
            class.submit(&format!("bellanna_1_101_{name}"), 9);
            if is_question {
                class.run_expecting_question("", "but cannot be read");
                class.append_correction(&[("file", ON_TIME_FILE), ("counts", "yes")]);
            }
            class.run_expecting_points("", &["5", ""]);
        }
    }
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &["abell/raft.rs", "final.7z"]);
    class.run_expecting_question("", "final.7z: it matches no");
}

#[test]
fn a_student_without_an_upload_is_a_question_if_the_group_has_one() {
    let roster = "Name,Group\nanna,Red\nben,Red\ncara,Red\n";
    let class = TestClass::new(roster);
    class.submit("anna/raft.rs", 5);
    class.run_expecting_question("", "partner anna earns more");
}

#[test]
fn moodles_status_says_nothing_about_an_emailed_file() {
    let worksheet = late_worksheet("10 hours 1 min", "2.12.2026 10:00");
    let class = TestClass::new(&worksheet);
    class.submit_solution("Ben Cole_2_assignsubmission_file/a.tar", 10);
    class.submit_solution("emailed.tar", 10);
    let args = "--late-rule --is 'emailed.tar=Ben Cole'";
    class.run_expecting_question(args, "possibly late");
}

#[test]
fn a_replaced_uploads_late_status_holds_only_while_moodles_deadline_does() {
    let file = "Ben Cole_2_assignsubmission_file/raft.rs";
    for (delay, points) in [("1 day 10 hours", "9"), ("10 hours 1 min", "")] {
        let class = TestClass::new(&late_worksheet("10 hours 1 min", "2.12.2026 10:00"));
        class.submit(file, 10);
        let class = class.after_listing("--late-rule --attempt best");
        class.write("roster.csv", late_worksheet(delay, "3.12.2026 10:00"));
        class.submit(file, 5);
        assert_eq!(class.run("").is_err(), points.is_empty());
        assert_eq!(class.points(), [points]);
    }
}

#[test]
fn a_later_copy_in_moodle_is_as_late_as_its_corrected_original() {
    let class = TestClass::new(&late_worksheet("1 day 10 hours", "3.12.2026 10:00"));
    class.submit_solution("Ben Cole_2_assignsubmission_file/a.tar", 10);
    let class = class.after_listing("--late-rule");
    class.append_correction(&[("student", "Ben Cole"), ("days late", "1")]);
    class.run("").unwrap();
    class.write(
        "roster.csv",
        late_worksheet("2 days 10 hours", "4.12.2026 10:00"),
    );
    class.submit_solution("Ben Cole_2_assignsubmission_file/b.tar", 10);
    class.run_expecting_points("", &["9"]);
}

#[test]
fn a_later_copy_in_moodle_keeps_the_limit_that_an_earlier_status_set() {
    let class = TestClass::new(&late_worksheet("10 hours 1 min", "2.12.2026 10:00"));
    class.submit_solution("Ben Cole_2_assignsubmission_file/a.tar", 10);
    class.submit("Ben Cole_2_assignsubmission_file/write-up.pdf", 1);
    class.write_corrections("student,extension\nBen Cole,1\n");
    class.run_expecting_points(LATE_RULE_ARGS, &["10"]);
    class.write(
        "roster.csv",
        late_worksheet("2 days 10 hours", "4.12.2026 10:00"),
    );
    class.submit_solution("Ben Cole_2_assignsubmission_file/b.tar", 10);
    class.run_expecting_points("", &["10"]);
}

#[test]
fn days_late_for_a_write_up_do_not_make_the_code_late() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit(ON_TIME_FILE, 10);
    class.submit("bellanna_LATE_1_101_writeup.pdf", 1);
    let class = class.after_listing("--late-rule");
    class.append_correction(&[("student", "Anna Bell"), ("days late", "1")]);
    class.run_expecting_points("", &["10", ""]);
}

#[test]
fn a_later_write_up_does_not_make_older_code_the_newest() {
    // The newer code is another member's, or in an archive.
    for newer_code in ["team1_2_102_raft.rs", "team1_1_102_handin.tar"] {
        let class = TestClass::new("Name,ID,Group\nAnna Bell,1,Team 1\nBen Cole,2,Team 1\n");
        class.submit_solution("team1_1_101_raft.rs", 5);
        class.submit_solution(newer_code, 8);
        class.submit("team1_1_103_writeup.pdf", 1);
        class.run_expecting_points("--attempt=latest", &["8", "8"]);
    }
}

#[test]
fn a_late_folder_can_be_inside_a_students_folder() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_solution("abell/lab2-handin.tar", 5);
    class.submit_solution("abell/late/lab2-handin.tar", 10);
    fs::create_dir(class.path("handins/late")).unwrap();
    class.run_expecting_question("--late-rule", "in the late folder");
}

#[test]
fn moodles_deadline_is_compared_with_ours_in_german_and_us_dates() {
    for time in [
        "Mittwoch, 2. Dezember 2026, 10:00",
        "Wednesday, December 2, 2026, 10:00 AM",
    ] {
        let worksheet = late_worksheet("10 hours 1 min", &format!("{time:?}"));
        let class = TestClass::new(&worksheet);
        class.submit("Ben Cole_2_assignsubmission_file/raft.rs", 10);
        let args = "--due 2026-12-02 --time-zone UTC --late-rule";
        class.run_expecting_note(args, "(on time by --due)");
    }
}

#[test]
fn a_name_that_may_mark_a_file_as_late_makes_its_lateness_unknown() {
    let files = ["abell/lab2-LATE.tar", "bcole/latest.tar", "late/x.tar"];
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &files).after_listing("");
    assert_eq!(class.days_late()[..2], ["unknown", "0"]);
}

#[test]
fn a_deadline_in_a_servers_zone_gets_a_note() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-01-20-00-00", 10);
    let zone = TimeZone::system();
    let is_server = zone.iana_name().is_none_or(|name| name.ends_with("UTC"));
    let result = class.run("--late-rule --due 2026-12-01");
    assert_eq!(result.unwrap().contains("pass --time-zone"), is_server);
    assert!(!class.run(LATE_RULE_ARGS).unwrap().contains("Notes"));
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
    class.run_expecting_question("", "pair7_1_100_raft.rs may be by");
}

#[test]
fn uploads_to_ilias_with_different_names_have_no_order() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    for (name, points) in [("a.tar", 3), ("a (2).tar", 5), ("final.tar", 10)] {
        class.submit_solution(&format!("Bell_Anna_abell_123/{name}"), points);
    }
    class.run_expecting_question("--attempt latest", "may be newer");
}

#[test]
fn code_that_was_not_tested_gets_a_note_unless_the_grade_is_the_highest_possible() {
    for (other_file, points, has_note) in [
        ("raft_fixed.rs", 5, true),
        // This is a complete copy, so it is tested.
        ("resubmission/my_raft.rs", 5, false),
        ("final.tar.xz", 5, true),
        ("raft_fixed.rs", 10, false),
        ("labrpc/src/server.rs", 5, false),
        ("write-up.pdf", 5, false),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_script("abell/raft.rs", &format!("points={points}"));
        class.submit_script(&format!("abell/{other_file}"), "points=0");
        let (output, _) = class.try_run("");
        assert_eq!(output.contains("was not tested"), has_note, "{other_file}");
    }
}

#[test]
fn the_staffs_commits_and_late_merges_with_them_are_not_attempts() {
    let class = TestClass::new("Name\nanna\nben\ncara\n");
    let template = (
        "staff",
        ON_TIME_UNIX_SECONDS,
        "raft.rs",
        "// sh: points=0\n//\n//\n",
    );
    class.create_history("handins/cara", &[template]);
    let mut expected = Vec::new();
    for (name, points) in [("anna", 0), ("ben", 5)] {
        let clone = format!("handins/{name}");
        let text = format!("{}// A hint.\n", template.3);
        let update = ("staff", ON_TIME_UNIX_SECONDS + 2, "raft.rs", &*text);
        let updates = class.create_history(&clone, &[template, update]);
        let text = format!("// sh: points={points};\n//\n//\n");
        let work = (name, ON_TIME_UNIX_SECONDS + 1, "raft.rs", &*text);
        let hashes = class.create_history(&clone, &[template, work]);
        class.git(&clone, "reset --hard");
        class.git(
            &clone,
            &format!("-c author.name={name} merge --no-edit {}", updates[1]),
        );
        expected.push(format!("{name}@{}", &hashes[1][..8]));
    }
    for rule in ["on-time", "latest", "best"] {
        let args = format!("{LATE_RULE_ARGS} --attempt {rule} --late-days=365");
        class.run_expecting_points(&args, &["0", "5", ""]);
        assert_eq!(class.counted_files()[..2], expected);
    }
}
