//! The late policy, and the sources of lateness.

use super::uploads::late_worksheet;
use super::{TWO_STUDENT_ROSTER, TestClass, assert_contains};
use crate::model::lateness::{parse_deadline, parse_time};
use jiff::tz::TimeZone;

const DUE_ARGS: &str = "--due '2026-12-01 23:59'";
const LATE_RULE_ARGS: &str = "--due '2026-12-01 23:59' --late-rule";

#[test]
fn each_late_day_costs_a_tenth_and_the_fourth_costs_everything() {
    for (day, points) in [(1, "10"), (2, "9"), (3, "8"), (4, "7"), (5, "0")] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_to_blackboard("abell", &format!("2026-12-0{day}-23-59-59"), 10);
        let output = class.run(DUE_ARGS).unwrap();
        assert_contains(&output, "Late policy: 10% a day.");
        assert_eq!(class.points(), [points, ""]);
        if points == "0" {
            class.run_expecting_note("", "would earn 10");
        }
    }
}

#[test]
fn the_results_folder_remembers_that_the_late_policy_is_off() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-03-10-00-00", 10);
    let class = class.after_listing(DUE_ARGS);
    for (args, points, policy) in [
        ("--no-late-rule", "10", "None"),
        ("", "10", "None"),
        ("--late-rule", "8", "10% a day"),
        ("--late-percent 20", "6", "20% a day"),
        ("--no-late-rule", "10", "None"),
    ] {
        assert_contains(&class.run(args).unwrap(), &format!("Late policy: {policy}"));
        assert_eq!(class.points(), [points, ""], "{args}");
    }
}

#[test]
fn without_a_deadline_only_known_lateness_costs_points() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-03-10-00-00", 10);
    class.submit_to_blackboard("bcole", "2026-12-03-10-00-00", 10);
    class.run_expecting_note("", "until you pass --due");
    class.append_correction(&[("student", "bcole"), ("days late", "1")]);
    let output = class.run("").unwrap();
    assert_contains(&output, "Nothing shows which submissions are late");
    assert_eq!(class.points(), ["10", "9"]);
    class.run_expecting_question("--late-rule", "is possibly late");
}

#[test]
fn a_late_mark_costs_points_without_a_deadline() {
    let canvas = TestClass::new(TWO_STUDENT_ROSTER);
    canvas.submit("bellanna_LATE_1_100_raft.rs", 10);
    canvas.run_expecting_question("", "1 day late, then Anna Bell gets 9");

    let moodle = TestClass::new(&late_worksheet("5 mins", "2026-12-02 00:04"));
    moodle.submit_solution("Ben Cole_2_assignsubmission_file/a.tar", 10);
    moodle.run_expecting_points("", &["9"]);
}

#[test]
fn days_are_calendar_days_when_the_clocks_change() {
    for (due, first, second, expected) in [
        (
            "2026-10-31",
            "2026-11-01-23-30",
            "2026-11-03-23-30",
            ["1", "3"],
        ),
        (
            "2026-03-07",
            "2026-03-08-23-59",
            "2026-03-09-00-30",
            ["1", "2"],
        ),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_to_blackboard("abell", &format!("{first}-00"), 1);
        class.submit_to_blackboard("bcole", &format!("{second}-00"), 2);
        let class = class.after_listing(&format!("--due {due} --time-zone America/New_York"));
        assert_eq!(class.days_late(), expected);
    }
}

#[test]
fn a_time_without_a_deadline_does_not_mean_on_time() {
    let days_late = |files: &[&str], args: &str| {
        let class = TestClass::with_files(TWO_STUDENT_ROSTER, files);
        class.after_listing(args).days_late()
    };
    let brightspace = [
        "1-7 - Anna Bell - Dec 3, 2026 1201 AM/a.tar",
        "2-7 - Ben Cole - 1 December 2026 1159 PM/a.tar",
    ];
    assert_eq!(days_late(&brightspace, ""), ["unknown"; 2]);
    assert_eq!(days_late(&brightspace, LATE_RULE_ARGS), ["2", "0"]);
}

#[test]
fn moodles_status_gives_the_days_late_or_a_question() {
    let time = "2026-12-04 03:00";
    for (status, time, expected) in [
        ("Submitted for grading", time, "0"),
        ("Submitted - 2 days 3 hours late - Released", time, "3"),
        ("Submitted – 5 mins late", time, "1"),
        ("Submitted - 1 year 2 days late", time, "365"),
        (
            "Submitted - Extension until: 5 December 2026, 9:00",
            time,
            "0",
        ),
        ("Abgegeben - 2 Tage 10 Stunden zu spät", time, "3"),
        ("提出済み - 2 日 3 時間 遅く提出", time, "3"),
        ("제출 - 3 시간 5 분 늦음", time, "1"),
        ("Pateikta - 1 diena 2 valandos vėluojama", time, "2"),
        ("Remis - En retard de 40 s", time, "0"),
        ("Submitted - 2 days late", time, "1 or more"),
        ("Imewasilishwa - siku 2 masaa 3", time, "1 or more"),
        ("No submission - Overdue by: 9 days 5 hours", "-", "unknown"),
    ] {
        // None of these headers is known, and a spreadsheet has dropped the maximum's decimals.
        let row = format!("Dalyvis101,Anna Bell,a@x.edu,\"{status}\",5,5,{time}");
        let roster = format!("A,B,C,D,E,F,G\n{row}\n");
        let files = ["Anna Bell_101_assignsubmission_file/a.tar"];
        let class = TestClass::with_files(&roster, &files).after_listing("");
        assert_eq!(class.students(), ["Anna Bell"]);
        assert_eq!(class.days_late(), [expected], "{status}");
    }
}

#[test]
fn a_deadline_lasts_to_the_end_of_its_minute_or_day() {
    let zone = TimeZone::UTC;
    let minute = parse_time("2026-12-01 23:59", &zone).unwrap().as_second();
    for (text, seconds) in [
        ("2026-12-01", 59),
        ("2026-12-01 23:59", 59),
        ("2026-12-01 23:59:30", 30),
        ("2026-12-02 00:59 +01:00", 59),
    ] {
        let deadline = parse_deadline(text, &zone).unwrap().timestamp();
        assert_eq!(deadline.as_second() - minute, seconds, "{text}");
    }
    assert!(parse_deadline("tomorrow", &zone).is_none());
    assert!(parse_deadline("1.12.26", &zone).is_none());
}

#[test]
fn the_instructor_sets_the_percentage_the_last_day_and_a_grace_period() {
    let policy = "--late-percent 25 --late-days 2 --grace-minutes 15";
    for (time, points) in [
        ("02-00-14-59", "10"),
        ("02-00-15-00", "7.5"),
        ("04-00-14-59", "5"),
        ("04-00-15-00", "0"),
    ] {
        let class = TestClass::new(TWO_STUDENT_ROSTER);
        class.submit_to_blackboard("abell", &format!("2026-12-{time}"), 10);
        let args = format!("{DUE_ARGS} {policy}");
        class.run(&args).unwrap();
        assert_eq!(class.points(), [points, ""], "{time}");
    }
    for (duration, days) in [
        ("14 mins 3 secs", "0"),
        ("16 mins", "1"),
        ("1 day", "unknown"),
    ] {
        let status = format!("Submitted - {duration} late");
        let roster = super::uploads::moodle_worksheet(&status, "2026-12-02 00:14");
        let class = TestClass::with_files(&roster, &["Ben Cole_2_assignsubmission_file/a.tar"]);
        assert_eq!(class.after_listing(policy).days_late(), [days], "{status}");
    }
}

#[test]
fn a_deadline_in_the_course_system_includes_its_whole_minute() {
    for (duration, due, days) in [
        ("59 secs", "", "0"),
        ("31 secs", DUE_ARGS, "0"),
        ("31 secs", "--due '2026-12-01 23:59:00'", "1"),
        ("1 min", "", "1"),
        ("sekunde 31", "", "unknown"),
    ] {
        let roster = late_worksheet(duration, "2026-12-01 23:59");
        let class = TestClass::with_files(&roster, &["Ben Cole_2_assignsubmission_file/a.tar"]);
        assert_eq!(class.after_listing(due).days_late(), [days], "{duration}");
    }
}

#[test]
fn an_export_whose_times_a_spreadsheet_has_rewritten_gets_one_message() {
    for time in ["12/1/2026 15:03", "1/12/26 3:03 PM"] {
        for roster in [
            format!("Submission Time,Email,Total\n{time},b@x.edu,0\n"),
            format!("Name,Submission Time,Lateness (H:M:S)\nBen Cole,{time},0:00:00\n"),
            late_worksheet("5 mins", time),
        ] {
            let class = TestClass::with_files(&roster, &["Ben Cole/raft.rs"]);
            let error = class.run(LATE_RULE_ARGS).unwrap_err();
            assert_contains(&error, &format!("line 2 has the time {time:?}"));
            assert_contains(
                &error,
                "Export it again, and do not save it in a spreadsheet",
            );
        }
    }
}
