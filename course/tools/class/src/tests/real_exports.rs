//! Whole classes, with the exports of a running Autolab 3.0.0 and a running Moodle 4.4dev.
//!
//! The students are invented, and their expected grades are model-labelled. Each `.txt` file lists
//! the files of a download.

use super::autolab::assert_checks;
use super::printed_questions::parse_questions;
use super::{TestClass, assert_contains, pack};
use crate::course::tests_of;
use grade::lab::LabPart;
use serde_json::{Map, json};
use std::fs;
use std::path::Path;

const MOODLE_ARGS: &str = "--due 2026-12-26 --attempt best --full-marks 100 -- --part 2B";
const AUTOLAB_ARGS: &str = "--due 2026-12-01 --attempt latest -- --part 3A";

fn read_export(name: &str) -> String {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/tests/real_exports");
    fs::read_to_string(folder.join(name)).unwrap()
}

/// Adds a `file` that passes the first tests of `part`, as far as `points` allow.
fn submit(class: &TestClass, part: LabPart, file: &str, mut points: f64) {
    let mut scores = Map::new();
    for test in tests_of(part) {
        let score = points.min(test.points);
        points -= score;
        scores.insert(test.problem.into(), json!(score));
    }
    let source = format!("\n// sh: echo '{}'; exit\n", json!({"scores": scores}));
    let path = format!("handins/{}", file.replace(".zip", ".tar"));
    if path.ends_with(".tar") {
        let files = part.lab().files().iter().map(|file| (file.name, &*source));
        class.write(&path, pack(&Vec::from_iter(files)));
    } else {
        class.write(&path, source);
    }
}

/// Adds the files of a download. Each earns all points, unless its name starts with an `exception`.
fn download(class: &TestClass, part: LabPart, name: &str, exceptions: &[(&str, f64)]) {
    for file in read_export(&format!("{name}.txt")).lines() {
        let exception = exceptions.iter().find(|(start, _)| file.starts_with(start));
        submit(
            class,
            part,
            file,
            exception.map_or(f64::MAX, |(_, points)| *points),
        );
    }
}

/// Grades with this `roster`, checks the number of questions and their answers, and returns the
/// output.
#[track_caller]
fn run(class: &TestClass, roster: &str, args: &str, question_count: usize) -> String {
    class.write("roster.csv", read_export(&format!("{roster}.csv")));
    let args = format!("--out @results --roster @roster.csv --time-zone America/New_York {args}");
    let (output, result) = class.run_capturing_output(&args);
    assert_eq!(parse_questions(&output).len(), question_count);
    assert_eq!(result.is_ok(), question_count == 0, "{result:?}");
    class.check_answers(&output, &parse_questions(&output));
    output
}

/// Returns one column of the file to import.
fn imported(class: &TestClass, column: usize) -> String {
    class
        .column(&format!("imports/{}", class.imports()[0]), column)
        .join(",")
}

#[test]
fn a_moodle_class_has_one_question() {
    let class = TestClass::new("");
    let points = [
        ("Wei Chen_23", 25.0),
        ("Eva", 0.0),
        ("Daniel", 0.0),
        ("Rita", 25.0),
        ("Grace", 25.0),
        ("Hiro", 25.0),
    ];
    download(&class, LabPart::Lab2B, "moodle-def-0", &points);
    run(&class, "moodle-def-0", &format!("--list {MOODLE_ARGS}"), 0);
    download(&class, LabPart::Lab2B, "moodle-def-1", &points[..5]);
    let output = run(&class, "moodle-def-1", MOODLE_ARGS, 1);
    class.answer(&output, "1 day late, then Jack Moore Jr. gets 90");
    run(&class, "moodle-def-1", MOODLE_ARGS, 0);
    assert_eq!(
        class.column("grades.csv", 3).join(","),
        "100,100,90,80,100,71.43,100,100,,100,100,0,0,71.43,90,100,90,90,100,100,,64.29"
    );

    submit(
        &class,
        LabPart::Lab2B,
        "Thị Hương Nguyễn_28_assignsubmission_file/lab2b-handin.tar",
        35.0,
    );
    // Moodle skipped two rows.
    run(&class, "moodle-def-1-after-import", MOODLE_ARGS, 0);
    assert_eq!(
        imported(&class, 1),
        "Thị Hương Nguyễn,Jack Moore Jr.,Marta Rossi"
    );

    download(&class, LabPart::Lab2B, "moodle-def-2", &points[..4]);
    class.append_correction(&[("student", "wchen2"), ("adjustment", "5")]);
    let output = run(&class, "moodle-def-2", MOODLE_ARGS, 0);
    assert_eq!(imported(&class, 3), "85.71,70");
    assert_contains(&output, "locked or overridden");
}

#[test]
fn moodles_default_group_is_not_a_team() {
    let class = TestClass::new("");
    let points = [("Team 2", 25.0), ("Logs", 0.0)];
    download(&class, LabPart::Lab2B, "moodle-grp-1", &points);
    let output = run(&class, "moodle-grp-1", MOODLE_ARGS, 2);
    class.answer(&output, "the work of Nur");
    class.answer(&output, "for the whole team");
    run(&class, "moodle-grp-1", MOODLE_ARGS, 0);
    assert_eq!(
        class.column("grades.csv", 3).join(","),
        "100,100,71.43,90,71.43,90,100,100,100,100,100,0,0,100,100,,,100,100,100,,"
    );

    download(&class, LabPart::Lab2B, "moodle-grp-2", &points);
    class.append_correction(&[("student", "jnunez + wchen"), ("adjustment", "5")]);
    let output = run(&class, "moodle-grp-2", MOODLE_ARGS, 1);
    class.answer(&output, "Daniel Kim gets 40");
    class.answer(&output, "Eva Falk gets 40");
    run(&class, "moodle-grp-2", MOODLE_ARGS, 0);
    assert_eq!(imported(&class, 3), "85.71,85.71,70,70");
    assert_eq!(class.column("grades.csv", 3)[11..13], ["40", "40"]);
}

#[test]
fn an_autolab_class_leaves_penalties_extensions_and_tweaks_to_autolab() {
    let class = TestClass::new("");
    let points = [
        ("deng", 45.0),
        ("gita", 45.0),
        ("hugo", 45.0),
        ("kim", 0.0),
        ("lena", 0.0),
        ("mateo", 25.0),
        ("quinn", 0.0),
    ];
    download(&class, LabPart::Lab3A, "autolab-final", &points);
    let output = run(&class, "autolab-1-at-close", AUTOLAB_ARGS, 1);
    class.answer(&output, "you keep 27.5 instead of the new 25");
    let output = run(&class, "autolab-1-at-close", AUTOLAB_ARGS, 0);
    assert_eq!(
        class.points().join(","),
        "60,60,60,45,60,60,45,45,,0,0,27.5,,60,60,0,60"
    );
    assert_checks(&output, &[]);
    assert_contains(&output, "Nothing new to import");

    let first_version = "quinn@example.edu_1_lab3-handin.tar";
    for file in [first_version, "jon-email.tar"] {
        submit(&class, LabPart::Lab3A, file, 60.0);
    }
    class.append_correction(&[("file", first_version), ("counts", "yes")]);
    class.append_correction(&[
        ("file", "jon-email.tar"),
        ("owner", "jon"),
        ("days late", "2"),
    ]);
    // Omar's adjustment only repeats his tweak.
    for (student, points) in [("deng", "3"), ("kim", "20"), ("omar", "-5")] {
        class.append_correction(&[("student", student), ("adjustment", points)]);
    }
    let output = run(&class, "autolab-1-at-close", AUTOLAB_ARGS, 0);
    assert_eq!(
        class.read_result("imports/1-autolab.csv"),
        "jon@example.edu,5,5,5,5,5,5,5,5,5,2.5,2.5,2.5,2.5,2.5,2.5\n\
         quinn@example.edu,5,5,5,5,5,5,5,5,5,2.5,2.5,2.5,2.5,2.5,2.5\n"
    );
    assert_checks(
        &output,
        &[
            "Deng Wu: the import omits the adjustment of +3",
            "Jon Kerr: jon-email.tar (2 days late) counts, but Autolab has no late submission",
            "Kim Lee: the import omits the adjustment of +20",
            "Omar Pasha: the import omits the adjustment of -5",
            "_1_lab3-handin.tar counts, but Autolab applies the late penalty of its latest",
        ],
    );

    // In this export, the scores of Deng, Jon, Kim and Quinn were changed to reach their totals.
    let output = run(&class, "autolab-4-after-regrade-import", AUTOLAB_ARGS, 2);
    for phrase in [
        "Deng Wu gets 48.75",
        "Jon Kerr gets 48",
        "Quinn Roth gets 66.67",
    ] {
        class.answer(&output, phrase);
    }
    let output = run(&class, "autolab-4-after-regrade-import", AUTOLAB_ARGS, 0);
    assert_eq!(
        class.points().join(","),
        "60,60,60,48.75,60,60,45,45,48,20,0,25,,55,60,66.666667,60"
    );
    assert_contains(&output, "Nothing new to import");

    let output = run(&class, "autolab-5-after-regrade-all", AUTOLAB_ARGS, 1);
    class.answer(&output, "Mateo Núñez gets 27.5");
    let output = run(&class, "autolab-5-after-regrade-all", AUTOLAB_ARGS, 0);
    assert_contains(&output, "2-autolab.csv (students: 1)");
    let output = run(&class, "autolab-with-hand-graded-problem", AUTOLAB_ARGS, 0);
    assert_eq!(class.points()[..3], ["60", "60", "60"]);
    assert!(!output.contains("Anna Bell: Autolab's total"));
}
