//! The round trip with Autolab: its grade export comes in, and its import file goes out.

use super::evenings::world::{DAY, HOUR};
use super::{TestClass, assert_contains, pack};
use crate::course::tests_of;
use crate::model::lateness::parse_deadline;
use grade::lab::LabPart;
use jiff::SignedDuration;
use jiff::tz::TimeZone;
use serde_json::{Map, json};

const PROBLEMS: [&str; 2] = ["01 initial election", "02 election after network failure"];

const DUE_ARGS: &str = "--due '2026-12-01 23:59' --time-zone America/New_York";
const LATE_RULE_ARGS: &str = "--due '2026-12-01 23:59' --time-zone America/New_York --late-rule";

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

/// Asserts that `output` has a warning that contains `phrase`, and that the next line lists exactly
/// these `names`.
#[track_caller]
fn assert_caveat(output: &str, phrase: &str, names: &str) {
    let mut lines = output.lines().skip_while(|line| !line.contains(phrase));
    assert_eq!(lines.nth(1).map(str::trim), Some(names), "{output}");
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
fn the_imported_scores_leave_the_penalty_to_autolab_and_make_up_for_any_difference() {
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
    write_corrections(&class, "c,1\nd,-7.5\nf,2\nh,,,,2\n");
    let output = class.run(LATE_RULE_ARGS).unwrap();
    assert_eq!(class.points(), ["10", "9", "9", "2.5", "0", "2", "", "8"]);
    // Autolab deducts 10% from b's row and 20% from c's, and takes h's to be on time.
    assert_eq!(
        class.read_result("autolab.csv"),
        "a@x.edu,5,5\nb@x.edu,5,5\nc@x.edu,5,6.25\nd@x.edu,2.5,0\n\
         e@x.edu,0,0\nf@x.edu,0,2\nh@x.edu,5,3\n"
    );
    assert_contains(&output, "\"Bulk import grades\": ");
    assert_contains(&output, "results/autolab.csv\n");
    assert_caveat(&output, "include an adjustment", "c Doe; d Doe; f Doe");
    assert_caveat(&output, "The scores were changed", "c Doe; e Doe; h Doe");
}

#[test]
fn without_the_late_rule_only_autolab_deducts() {
    let class = create_class(&PROBLEMS, &[("a", Some(-HOUR)), ("b", Some(HOUR))]);
    submit(&class, "a", 1, [5.0, 0.0]);
    submit(&class, "b", 1, [5.0, 0.0]);
    write_corrections(&class, "a,5\nb,5\n");
    let output = class.run(DUE_ARGS).unwrap();
    let file = class.read_result("autolab.csv");
    assert_eq!(file, "a@x.edu,5,5\nb@x.edu,5,5\n");
    assert_caveat(&output, "also scales the adjustment", "b Doe");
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
    class.run_expecting_question(LATE_RULE_ARGS, "_9_raft.rs is possibly late");
    assert_eq!(class.days_late(), ["5", "unknown", "unknown"]);
    assert!(!class.path("results/autolab.csv").exists());

    class.write_corrections("file,days late\na@x.edu_9_raft.rs,0\n");
    let output = class.run("--attempt latest").unwrap();
    assert_eq!(class.points(), ["5"]);
    // Autolab deducts 50%, because version 10 is five days late.
    assert_eq!(class.read_result("autolab.csv"), "a@x.edu,5,5\n");
    assert_caveat(&output, "not of the graded one", "a Doe");
}

#[test]
fn autolabs_extensions_and_tweaks_count_once() {
    // Autolab's total is for scores of 5 and 5.
    for (seconds_late, total, correction, points, scores) in [
        (-HOUR, 9, "", "9", "5,5"),
        // Autolab's form has dropped the deadline's seconds.
        (-29, 9, "", "10", "5,6.111111"),
        (DAY - 29, 8, "", "9", "5,6.25"),
        (-29, 10, "", "10", "5,5"),
        (-HOUR, 0, "", "0", "5,5"),
        (-HOUR, 12, "a,2", "12", "5,5"),
        (-HOUR, 12, "a,-1", "11", "5,4"),
        (4 * DAY + HOUR, 10, "", "10", "5,5"),
        (DAY + HOUR, 9, "a,,,1", "9", "5,5"),
        (DAY + HOUR, 8, "a,,,2", "10", "5,7.5"),
    ] {
        let row = format!(
            "{},a@x.edu,{total},5,5,a,Doe,A,1\n",
            export_time(seconds_late)
        );
        let class = TestClass::new(&(export_header(&PROBLEMS) + &row));
        submit(&class, "a", 1, [5.0, 5.0]);
        write_corrections(&class, correction);
        class.run_expecting_points(LATE_RULE_ARGS, &[points]);
        assert_eq!(
            class.read_result("autolab.csv"),
            format!("a@x.edu,{scores}\n")
        );
    }
}

#[test]
fn an_export_with_moved_columns_keeps_its_extensions() {
    let row = format!("{},a@x.edu,10,5,5,a,Doe,1,1", export_time(HOUR));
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
        class.run(LATE_RULE_ARGS).unwrap();
        assert_eq!(class.points(), ["10"], "{roster}");
        assert_eq!(class.read_result("autolab.csv"), "a@x.edu,5,5\n");
    }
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
    assert_caveat(&output, "enter them by hand", "Anna Bell");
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
        class.run(LATE_RULE_ARGS).unwrap();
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
    let output = class.run_expecting_question(LATE_RULE_ARGS, better);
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
    let output = class.run_expecting_question(LATE_RULE_ARGS, "--accept-new-grades");
    assert!(!output.contains("Nothing new to import"));
    class.answer(&output, "then c Doe gets 7");
    class.run_expecting_points("--accept-new-grades", &["10", "10", "7"]);
    let file = class.read_result("imports/1-autolab.csv");
    assert_eq!(file, "a@x.edu,5,5\nb@x.edu,5,5\n");

    write_export(&class, &[("a", [5, 5]), ("b", [5, 5]), ("c", [5, 2])]);
    assert_contains(&class.run("").unwrap(), "Nothing new to import");
}
