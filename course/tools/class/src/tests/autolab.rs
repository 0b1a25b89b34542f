//! The round trip with Autolab: its grade export comes in, and its import file goes out.

use super::evenings::world::{DAY, HOUR};
use super::printed_questions::parse_questions;
use super::{TestClass, assert_contains, pack};
use crate::course::tests_of;
use crate::model::lateness::parse_deadline;
use grade::lab::LabPart;
use jiff::SignedDuration;
use jiff::tz::TimeZone;
use serde_json::{Map, Value, json};

const PROBLEMS: [&str; 2] = ["01 initial election", "02 election after network failure"];

const DUE_ARGS: &str = "--due '2026-12-01 23:59' --time-zone America/New_York";

/// Formats a time that is `seconds` after the deadline as Autolab exports it.
fn export_time(seconds: i64) -> String {
    let zone = TimeZone::get("America/New_York").unwrap();
    let deadline = parse_deadline("2026-12-01 23:59", &zone).unwrap();
    let time = deadline.checked_add(SignedDuration::from_secs(seconds));
    time.unwrap().strftime("%Y-%m-%d %H:%M:%S %z").to_string()
}

fn export_header(problems: &[&str]) -> String {
    let problems = problems.join(",");
    format!("Submission Time,Email,Total,{problems},First name,Last name,Section,Lecture\n")
}

/// Returns a class whose roster is a grade export. Each student has a login, and the time of the
/// latest submission in seconds after the deadline.
fn create_class(problems: &[&str], students: &[(&str, Option<i64>)]) -> TestClass {
    let mut export = export_header(problems);
    for (login, seconds) in students {
        let time = seconds.map(export_time).unwrap_or_default();
        let total = seconds.map_or("not_submitted", |_| "0.0");
        let scores = ",".repeat(problems.len());
        export += &format!("{time},{login}@x.edu,{total}{scores},{login},Doe,A,1\n");
    }
    TestClass::new(&export)
}

/// Adds a file to which the stub grader gives these scores.
fn submit_file(class: &TestClass, file: &str, scores: &[(&str, f64)]) {
    let entries = scores.iter().map(|(name, n)| (name.to_string(), json!(n)));
    let line = json!({"scores": entries.collect::<Map<_, _>>()});
    class.submit_script(file, &format!("echo '{line}'; exit"));
}

fn submit(class: &TestClass, login: &str, version: u32, [first, second]: [f64; 2]) {
    let file = format!("{login}@x.edu_{version}_raft.rs");
    submit_file(class, &file, &[(PROBLEMS[0], first), (PROBLEMS[1], second)]);
}

/// Returns the entries under "Check in Autolab", each on one line.
fn list_checks(output: &str) -> Vec<String> {
    let (_, text) = output.split_once("Check in Autolab:\n").unwrap_or_default();
    let text = text.replace("\n      ", " ");
    let entries = text.lines().map_while(|line| line.strip_prefix("  "));
    entries.map(String::from).collect()
}

/// Asserts that there is one check for each of the `phrases`, which contains it.
#[track_caller]
pub(super) fn assert_checks(output: &str, phrases: &[&str]) {
    let checks = list_checks(output);
    assert_eq!(checks.len(), phrases.len(), "{checks:#?}");
    for (check, phrase) in checks.iter().zip(phrases) {
        assert_contains(check, phrase);
    }
}

/// Makes the roster an export with one student, who submitted `seconds` after the deadline.
fn write_one_row(class: &TestClass, seconds: i64, total: f64, [first, second]: [f64; 2]) {
    let time = export_time(seconds);
    let row = format!("{time},a@x.edu,{total},{first},{second},a,Doe,A,1\n");
    class.write("roster.csv", export_header(&PROBLEMS) + &row);
}

/// Returns a class with that export, in which the student's upload passes both tests.
fn create_class_of_one(seconds: i64, total: f64, scores: [f64; 2]) -> TestClass {
    let class = TestClass::new("");
    write_one_row(&class, seconds, total, scores);
    submit(&class, "a", 1, [5.0, 5.0]);
    class
}

fn write_corrections(class: &TestClass, lines: &str) {
    if !class.path("results").exists() {
        class.run("--list").unwrap();
    }
    class.write_corrections(format!(
        "student,adjustment,excused,extension,days late,confirmed\n{lines}"
    ));
}

#[test]
fn the_import_has_raw_points_and_staff_get_a_list_of_what_it_omits() {
    let students = [
        ("a", Some(-HOUR)),
        ("b", Some(HOUR)),
        ("c", Some(DAY + HOUR)),
        ("d", Some(-HOUR)),
        ("e", Some(4 * DAY + HOUR)),
        ("f", None),
        ("g", None),
        ("h", None),
    ];
    let class = create_class(&PROBLEMS, &students);
    for login in ["a", "b", "c", "d", "e"] {
        submit(&class, login, 1, [5.0, 5.0]);
    }
    submit_file(
        &class,
        "h/raft.rs",
        &[(PROBLEMS[0], 5.0), (PROBLEMS[1], 5.0)],
    );
    write_corrections(&class, "b,,,1\nc,1\nd,-7.5\nf,2\nh,,,,2\n");
    let output = class.run(DUE_ARGS).unwrap();
    assert_contains(&output, "Late policy: Autolab applies its own.");
    assert_eq!(
        class.points(),
        ["10", "10", "11", "2.5", "10", "2", "", "10"]
    );
    assert_eq!(
        class.read_result("autolab.csv"),
        "a@x.edu,5,5\nb@x.edu,5,5\nc@x.edu,5,5\nd@x.edu,5,5\n\
         e@x.edu,5,5\nf@x.edu,0,0\nh@x.edu,5,5\n"
    );
    assert_contains(&output, "\"Bulk import grades\": ");
    assert_contains(&output, "results/autolab.csv\n");
    assert_checks(
        &output,
        &[
            "b Doe: the import omits the correction of the lateness",
            "c Doe: the import omits the adjustment of +1",
            "d Doe: the import omits the adjustment of -7.5",
            "f Doe: the import omits the adjustment of +2",
            "h Doe: h (2 days late) counts, but Autolab has no late submission",
        ],
    );
    assert_contains(&class.read_result("report.html"), "adjustment of -7.5");
    assert_contains(&class.read_result("e Doe.txt"), "before any late penalty");
}

#[test]
fn the_import_has_raw_points_without_an_export_too() {
    let class = TestClass::new("");
    submit(&class, "a", 1, [5.0, 5.0]);
    write_corrections(&class, "a@x.edu,,,,2\n");
    let output = class.run("").unwrap();
    assert_eq!(class.points(), ["8"]);
    assert_eq!(class.read_result("autolab.csv"), "a@x.edu,5,5\n");
    assert_checks(&output, &["(2 days late), so make sure that Autolab has"]);
}

#[test]
fn an_adjustment_stays_open_until_autolabs_total_differs_from_the_sum() {
    let class = create_class_of_one(-HOUR, 10.0, [5.0, 5.0]);
    write_corrections(&class, "a,-2\n");
    assert_contains(&class.run(DUE_ARGS).unwrap(), "some grades are open");
    write_one_row(&class, -HOUR, 8.0, [5.0, 5.0]);
    assert_contains(&class.run("").unwrap(), "Nothing new to import");
    assert_eq!(class.points(), ["8"]);

    // Staff have also lowered a score by hand.
    write_one_row(&class, -HOUR, 6.0, [5.0, 3.0]);
    assert_checks(&class.run("").unwrap(), &["total is 6 for scores of 8"]);
}

#[test]
fn only_a_correction_changes_the_grade_type() {
    let students = [("a", Some(-HOUR)), ("b", None), ("c", Some(-HOUR))];
    let class = create_class(&PROBLEMS, &students);
    submit(&class, "a", 1, [5.0, 5.0]);
    submit(&class, "c", 1, [5.0, 5.0]);
    for (lines, expected) in [
        ("a,,yes\nb,,yes\n", "a@x.edu,,,excused\nb@x.edu,,,excused\n"),
        ("a,,no\nb,,no\n", "a@x.edu,5,5,normal\nb@x.edu,,,normal\n"),
    ] {
        write_corrections(&class, lines);
        class.run("").unwrap();
        let file = class.read_result("autolab.csv");
        assert_eq!(file, format!("{expected}c@x.edu,5,5\n"));
    }
}

#[test]
#[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
fn each_score_reaches_its_problem_when_only_some_tests_run() {
    let tests = tests_of(LabPart::Lab2);
    let extra_tests = LabPart::Lab2.default_extra_tests();
    let regular = tests[4].problem;
    let extra = extra_tests[1].problem;
    for (policy, has_extra_problems) in [("2", true), ("gate", false)] {
        let mut cells = vec![""; tests.len()];
        cells[4] = "5";
        let mut scores = vec![(regular, 5.0)];
        if has_extra_problems {
            cells.resize(tests.len() + extra_tests.len(), "");
            cells[tests.len() + 1] = "2";
            scores.push((extra, 2.0));
        }
        let class = TestClass::new("");
        submit_file(&class, "a@x.edu_1_raft.rs", &scores);
        submit_file(&class, "b@x.edu_1_raft.rs", &scores);
        write_corrections(&class, "b@x.edu,,yes\n");
        let args =
            format!("--out @results -- --part 2 --tests '{regular},{extra}' --extra {policy}");
        let output = class.run_exactly(&args).unwrap();

        let no_cells = ",".repeat(cells.len());
        let expected = format!("a@x.edu,{}\nb@x.edu,{no_cells}excused\n", cells.join(","));
        assert_eq!(class.read_result("autolab.csv"), expected);
        assert_contains(&output, &format!("It assumes {} problems", cells.len()));
        assert_contains(&output, "Problems that were not graded");
        assert_eq!(output.contains("x10 before x2"), has_extra_problems);
    }
}

#[test]
fn the_grade_export_decides_which_problems_there_are() {
    let problems = ["style", PROBLEMS[1], PROBLEMS[0]];
    let class = create_class(&problems, &[("a", Some(0))]);
    submit(&class, "a", 1, [1.0, 2.0]);
    assert!(!class.run("").unwrap().contains("It assumes"));
    assert_eq!(class.read_result("autolab.csv"), "a@x.edu,,2,1\n");

    class.write(
        "roster.csv",
        export_header(&PROBLEMS[..1]) + ",a@x.edu,,,a,Doe,A,1\n",
    );
    let (output, result) = class.try_run("");
    assert_contains(&output, "Missing problems: 02 election");
    assert_contains(&result.unwrap_err(), "cannot be imported");
    assert!(class.imports().is_empty());
    assert!(!class.path("results/autolab.csv").exists());
}

#[test]
fn the_time_belongs_to_the_highest_version() {
    let class = create_class(&PROBLEMS, &[("a", Some(4 * DAY + HOUR))]);
    submit(&class, "a", 9, [5.0, 0.0]);
    submit(&class, "a", 10, [5.0, 5.0]);
    let class = class.after_listing(&format!("{DUE_ARGS} --attempt latest"));
    assert_eq!(class.days_late(), ["5", "unknown", "unknown"]);
    // Autolab accepted version 10, so the student has an extension.
    class.run_expecting_points("", &["10"]);

    class.write_corrections("file,counts\na@x.edu_9_raft.rs,yes\n");
    let output = class.run("").unwrap();
    assert_eq!(class.read_result("autolab.csv"), "a@x.edu,5,0\n");
    assert_checks(&output, &["the late penalty of its latest submission"]);
}

#[test]
fn right_scores_stay_whatever_autolabs_total_is() {
    for (seconds_late, total, is_listed) in [
        (-HOUR, 9.0, false),
        // Autolab's form has dropped the deadline's seconds.
        (-29, 9.0, false),
        (4 * DAY + HOUR, 10.0, false),
        (DAY + HOUR, 6.0, false),
        (DAY + HOUR, 0.0, true),
        (-HOUR, 20.0, true),
    ] {
        let class = create_class_of_one(seconds_late, total, [5.0, 5.0]);
        let output = class.run(DUE_ARGS).unwrap();
        assert_eq!(class.points(), ["10"]);
        assert_eq!(class.read_result("autolab.csv"), "a@x.edu,5,5\n");
        assert_contains(&output, "Nothing new to import");
        assert_eq!(
            list_checks(&output).len(),
            usize::from(is_listed),
            "{total}"
        );
    }
}

#[test]
fn a_zero_for_correct_work_is_a_question_however_late_the_work_seems() {
    for args in ["", "--late-rule", "--late-percent 100", "--no-late-rule"] {
        let class = create_class_of_one(4 * DAY - HOUR, 0.0, [0.0, 0.0]);
        let args = format!("{DUE_ARGS} {args}");
        let output = class.run_expecting_question(&args, "keep 0 instead of the new 10,");
        assert!(!output.contains("Nothing new to import"));
        class.run_expecting_points("--accept-new-grades", &["10"]);
        assert_eq!(class.read_result("imports/1-autolab.csv"), "a@x.edu,5,5\n");
    }
}

#[test]
fn changed_scores_are_listed_if_the_total_is_not_their_sum() {
    for (seconds_late, total, scores, remark) in [
        // A tweak made up for a failed job.
        (-HOUR, 10.0, [0.0, 0.0], "total is 10 for scores of 0"),
        // Autolab deducts 20% a day, and the rubric 10%.
        (DAY + HOUR, 3.0, [5.0, 0.0], "total is 3 for scores of 5"),
    ] {
        let class = create_class_of_one(seconds_late, total, scores);
        class.run_expecting_question(DUE_ARGS, remark);
        let output = class.run("--accept-new-grades").unwrap();
        assert_eq!(class.points(), ["10"]);
        assert_eq!(class.read_result("imports/1-autolab.csv"), "a@x.edu,5,5\n");
        assert_checks(&output, &[remark]);
    }

    // Filling empty scores raises no question.
    for (total, remark) in [("10.0", "10 for scores of 0"), ("#REF!", "unreadable")] {
        let row = format!("{},a@x.edu,{total},,,a,Doe,A,1\n", export_time(-HOUR));
        let class = TestClass::new(&(export_header(&PROBLEMS) + &row));
        submit(&class, "a", 1, [5.0, 5.0]);
        assert_checks(&class.run("").unwrap(), &[remark]);
    }
}

#[test]
fn an_export_with_moved_columns_still_shows_the_sum() {
    let row = format!("{},a@x.edu,4.5,5,0,a,Doe,1,1", export_time(HOUR));
    for (from, to) in [(2, 8), (1, 4), (5, 0), (5, 8)] {
        let mut roster = String::new();
        for line in [export_header(&PROBLEMS).trim(), &row] {
            let mut cells = Vec::from_iter(line.split(','));
            let moved = cells.remove(from);
            cells.insert(to, moved);
            roster += &(cells.join(",") + "\n");
        }
        let class = TestClass::new(&roster);
        submit(&class, "a", 1, [5.0, 5.0]);
        class.run_expecting_question(DUE_ARGS, "total is 4.5 for scores of 5,");
    }
}

#[test]
fn scores_that_an_earlier_release_changed_are_not_replaced_without_a_question() {
    let class = create_class_of_one(DAY + HOUR, 8.0, [5.0, 5.0]);
    class.run(DUE_ARGS).unwrap();
    // That release imported 12.5 points, to make up for an extension that Autolab lacked.
    let mut given: Value = serde_json::from_str(&class.read_result("given-grades.json")).unwrap();
    let grade = given["a Doe"].as_object_mut().unwrap();
    grade.remove("is_before_autolab_total").unwrap();
    grade["expected_scores"] = json!([10.0, 12.5]);
    class.write("results/given-grades.json", given.to_string());
    write_one_row(&class, DAY + HOUR, 10.0, [5.0, 7.5]);
    class.run_expecting_question("", "keep 12.5 instead of the new 10");
}

#[test]
fn the_export_is_read_with_its_offsets_grade_types_and_entities() {
    let rows = "2026-12-02 04:59:59 UTC,a@x.edu,zeroed,,,Ann,O&#39;Brien,&quot;&quot;,1\n\
                2026-12-02 06:00:00 +0100,b@x.edu,9.0,5.0,5.0,Ben,Cole,A,1\n\
                2026-12-02 03:00:00 -0500,c@x.edu,10.0,5.0,5.0,Cara,Dunn,A,1\n\
                2026-12-01 10:00:00 -0500,d@x.edu,excused,,,Dev,Eng,A,1\n";
    let export = export_header(&PROBLEMS) + rows;
    let resaved = export.replace("&#39;", "'").replace("&quot;", "");
    let resaved = format!(
        "\u{feff}{}",
        resaved.replace(',', ";").replace('\n', "\r\n")
    );
    for roster in [export, resaved] {
        let class = TestClass::new(&roster);
        for login in ["a", "b", "c", "d"] {
            submit(&class, login, 1, [5.0, 5.0]);
        }
        let output = class.run(DUE_ARGS).unwrap();
        assert_eq!(class.days_late(), ["0", "1", "1", "0"]);
        assert_eq!(class.points(), ["0", "10", "10", ""]);
        assert_contains(&output, "Ann O'Brien  the student is zeroed");
    }
}

#[test]
fn a_reassigned_file_does_not_give_its_scores_to_the_uploader() {
    let class = TestClass::new("Name,Login\nAnna Bell,abell\n");
    submit(&class, "other", 1, [5.0, 5.0]);
    let output = class.run("--is other@x.edu_1_raft.rs=abell").unwrap();
    assert!(!class.path("results/autolab.csv").exists());
    assert_checks(&output, &["Anna Bell: the file cannot give this grade"]);
}

#[test]
fn the_file_to_import_restores_a_score_that_a_new_upload_replaced() {
    let export = |hours: i64, score| {
        let time = export_time(-hours * HOUR);
        let total = 2 * score;
        export_header(&PROBLEMS) + &format!("{time},a@x.edu,{total},{score},{score},a,Doe,A,1\n")
    };
    let class = TestClass::new(&export(2, 5));
    submit(&class, "a", 1, [5.0, 5.0]);
    class.run("--attempt best --due 2026-12-02").unwrap();
    assert!(class.imports().is_empty());
    submit(&class, "a", 2, [0.0, 0.0]);
    // At first, the export still describes the previous upload.
    for roster in [export(2, 5), export(1, 0)] {
        class.write("roster.csv", roster);
        class.run("").unwrap();
        assert_eq!(class.read_result("imports/1-autolab.csv"), "a@x.edu,5,5\n");
    }
}

#[test]
fn the_empty_submission_that_an_import_created_raises_no_question() {
    for (seconds, is_ours) in [(0, true), (-59, true), (-30, false), (HOUR, false)] {
        let class = create_class(&PROBLEMS, &[("a", Some(0)), ("b", None)]);
        submit(&class, "a", 1, [5.0, 5.0]);
        write_corrections(&class, "b,0\n");
        class.run(DUE_ARGS).unwrap();
        let students = [("a", Some(0)), ("b", Some(seconds))];
        let later = create_class(&PROBLEMS, &students);
        class.write("roster.csv", later.read("roster.csv"));
        assert_eq!(class.run("").is_ok(), is_ours, "{seconds}");
    }
}

#[test]
fn the_selected_copy_replaces_the_autograders_score_for_the_first_copy() {
    let time = export_time(-HOUR);
    let row = format!("{time},a@x.edu,2.0,2,0,a,Doe,A,1\n");
    let class = TestClass::new(&(export_header(&PROBLEMS) + &row));
    let copies = pack(&[("lab2/raft.rs", "//"), ("work/raft.rs", "/////")]);
    class.write("handins/a@x.edu_1_lab2-handin.tar", copies);
    let better = "\"work\" counts, then a Doe gets 5";
    let output = class.run_expecting_question(DUE_ARGS, better);
    class.answer(&output, better);
    class.run_expecting_points("", &["5"]);
}

/// Makes the roster an export in which students submitted on time, and have these scores.
fn write_export(class: &TestClass, students: &[(&str, [u32; 2])]) {
    let mut export = export_header(&PROBLEMS);
    for (login, [first, second]) in students {
        let time = export_time(-HOUR);
        let total = first + second;
        export += &format!("{time},{login}@x.edu,{total},{first},{second},{login},Doe,A,1\n");
    }
    class.write("roster.csv", export);
}

#[test]
fn a_regrade_asks_about_a_zero_and_a_provisional_score_and_one_option_replaces_them() {
    let class = TestClass::new("");
    write_export(&class, &[("a", [0, 0]), ("b", [5, 0]), ("c", [5, 2])]);
    for login in ["a", "b", "c"] {
        submit(&class, login, 1, [5.0, 5.0]);
    }
    let output = class.run_expecting_question(DUE_ARGS, "--accept-new-grades");
    assert!(!output.contains("Nothing new to import"));
    class.answer(&output, "then c Doe gets 7");
    class.run_expecting_points("--accept-new-grades", &["10", "10", "7"]);
    let file = class.read_result("imports/1-autolab.csv");
    assert_eq!(file, "a@x.edu,5,5\nb@x.edu,5,5\n");

    write_export(&class, &[("a", [5, 5]), ("b", [5, 5]), ("c", [5, 2])]);
    assert_contains(&class.run("").unwrap(), "Nothing new to import");
}

#[test]
fn raises_and_drops_are_separate_questions() {
    let class = TestClass::new("");
    write_export(&class, &[("a", [0, 0]), ("b", [5, 5]), ("c", [0, 2])]);
    for login in ["a", "b", "c"] {
        submit(&class, login, 1, [5.0, 0.0]);
    }
    let output = class.run_expecting_question(DUE_ARGS, "raises and lowers the rest");
    let [raises, drops] = &parse_questions(&output)[..] else {
        panic!("expected two questions");
    };
    assert_contains(&raises.heading, "would raise (students: 2)");
    assert_contains(&drops.heading, "would lower (students: 1)");
    assert_contains(&drops.answers[0].sentence, "then b Doe gets 10");

    let output = class.run("--accept-new-grades").unwrap();
    assert_contains(&output, "b Doe: 5 lowers the course system's 10");
    assert_contains(&output, "c Doe: 5 raises the course system's 2");
    assert_eq!(class.points(), ["5", "5", "5"]);
}
