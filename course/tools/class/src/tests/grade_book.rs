//! Reading rosters, and writing the grade book and the feedback.

use super::{TWO_STUDENT_ROSTER, TestClass, assert_contains};
use crate::import::grade_book::GradeBook;
use crate::import::roster::Roster;
use crate::tables::reader::parse_table;
use std::fs::File;
use std::io::read_to_string;
use zip::ZipArchive;

const CANVAS_ROSTER: &str = "Student,ID,SIS Login ID,Section,Lab 3 (77),Current Score\n    \
    Points Possible,,,,60,\n\"Bell, Anna\",11,abell,A,,\n\"Ek, Zoë\",12,zek,A,7,\n\
    \"Bell, Anna\",13,abell2,B,,\n\"Student, Test\",99,x,A,,\n";

fn names(bytes: impl AsRef<[u8]>) -> Vec<String> {
    let students = Roster::parse(bytes.as_ref()).unwrap().students;
    students.into_iter().map(|student| student.name).collect()
}

fn fill(roster: &str, column: Option<&str>, grades: &[Option<f64>]) -> String {
    let roster = Roster::parse(roster.as_bytes()).unwrap();
    let book = GradeBook::new(&roster, column, "Lab 9").unwrap();
    String::from_utf8(book.to_csv("Lab 3A", 60.0, grades).unwrap()).unwrap()
}

fn max_grade(roster: &str, column: Option<&str>) -> Option<f64> {
    let roster = Roster::parse(roster.as_bytes()).unwrap();
    GradeBook::new(&roster, column, "Lab 9")
        .unwrap()
        .max_grade()
}

#[test]
fn a_roster_is_read_as_people_save_it() {
    let table = "Name;Email\r\n\"Bell, Anna\";a@x.edu\r\nZoë Ek;z@x.edu\r\n";
    let utf16 = |to_bytes: fn(u16) -> [u8; 2], mark: &str| -> Vec<u8> {
        let text = format!("{mark}{table}");
        text.encode_utf16().flat_map(to_bytes).collect()
    };
    for bytes in [
        table.into(),
        format!("\u{feff}sep=;\r\n{table}").into(),
        format!("The class of 2026;\r\n;\r\n{table};\r\n").into(),
        table.replace(';', "\t").into(),
        format!("```\n{table}```\n").into(),
        utf16(u16::to_le_bytes, "\u{feff}"),
        utf16(u16::to_be_bytes, "\u{feff}"),
        include_bytes!("second-sheet.xlsx").to_vec(),
    ] {
        assert_eq!(names(&bytes), ["Bell, Anna", "Zoë Ek"]);
        let roster = Roster::parse(&bytes).unwrap();
        assert_eq!(roster.students[1].email(), Some("z@x.edu"));
    }
    for (bytes, message) in [
        (&b"Name\nAnna\nZo\xeb\n"[..], "line 3 is not UTF-8"),
        (&utf16(u16::to_le_bytes, ""), "is not UTF-8"),
        (b"\xd0\xcf\x11\xe0", "an old workbook"),
        (b"PK\x03\x04", "damaged or is not an Excel workbook"),
        (b"Anna\nBen\n", "no column of names"),
        (b"Name,Maximum grade,Grade\nAnna,5,\n", "in their order"),
        (b"", "no column of names"),
        (b"Name,Email\n", "no students"),
    ] {
        let error = Roster::parse(bytes).err().unwrap();
        assert_contains(&format!("{error:#}"), message);
    }
}

#[test]
fn a_workbook_with_a_cell_in_the_far_corner_is_read() {
    let mut workbook = rust_xlsxwriter::Workbook::new();
    let sheet = workbook.add_worksheet();
    sheet.write(1, 1, 12_345_678_901_f64).unwrap();
    sheet.write(1_048_575, 16_383, "stray").unwrap();
    let table = parse_table(&workbook.save_to_buffer().unwrap(), |_| 0).unwrap();
    assert_eq!(table.line_numbers, [2, 1_048_576]);
    assert_eq!(table.rows[0], ["", "12345678901"]);
    assert_eq!(table.rows[1][16_383], "stray");
}

#[test]
fn every_student_gets_a_distinct_file_name() {
    let roster = "Name,Email\nAnna Bell,a@x\nANNA BELL,b@x\nAnna Bell,a@x\n...,c@x\nA/B,d@x\n";
    let expected = ["Anna Bell (a@x)", "ANNA BELL (b@x)", "_", "A_B"];
    assert_eq!(names(roster), expected);
    let same_ids = "ID,Login\nAnna,a1\nAnna,a2\n";
    assert_eq!(names(same_ids), ["Anna (a1)", "Anna (a2)"]);
    assert_eq!(names("Name,Login\n,Zoe１\n"), ["Zoe１"]);
    let expected = ["Bell, Anna (11)", "Ek, Zoë", "Bell, Anna (13)"];
    assert_eq!(names(CANVAS_ROSTER), expected);
}

#[test]
fn grades_go_into_the_column_that_the_system_expects() {
    let grades = [Some(7.5), None, Some(0.0)];
    let expected = "Student,ID,SIS Login ID,Section,Lab 3 (77)\n    Points Possible,,,,60\n\
                    \"Bell, Anna\",11,abell,A,7.5\n\"Ek, Zoë\",12,zek,A,7\n\
                    \"Bell, Anna\",13,abell2,B,0\n\"Student, Test\",99,x,A,\n";
    assert_eq!(fill(CANVAS_ROSTER, Some("Lab 3"), &grades), expected);
    let new_column = "Section,Lab 3A\n    Points Possible,,,,60\n";
    assert_contains(&fill(CANVAS_ROSTER, None, &grades), new_column);
    assert_eq!(max_grade(CANVAS_ROSTER, Some("LAB 3")), Some(60.0));
    let roster = Roster::parse(CANVAS_ROSTER.as_bytes()).unwrap();
    for unclear in ["Lab 4", "S"] {
        assert!(GradeBook::new(&roster, Some(unclear), "Lab 9").is_err());
    }

    let by_hand = fill("\u{feff}Name;Grade\nAnna;12\n", None, &grades);
    assert_eq!(by_hand, "\u{feff}Name;Lab 3A\nAnna;7.5\n");

    let brightspace = "OrgDefinedId,Last Name,Lab 2 <Numeric MaxPoints:45>,End-of-Line Indicator\n\
                       #7,Bell,3,#\n";
    let expected = "OrgDefinedId,Lab 3A Points Grade,End-of-Line Indicator\n#7,7.5,#\n";
    assert_contains(&fill(brightspace, None, &grades), expected);
    assert_eq!(max_grade(brightspace, Some("Lab 2")), Some(45.0));
    assert_eq!(max_grade(brightspace, None), None);

    let blackboard = "Last Name\tUsername\tLab 3 [Total Pts: 100 Score] |77\nBell\tabell\t\n";
    assert_contains(&fill(blackboard, None, &grades), "Bell,abell,7.5\n");
    assert_eq!(max_grade(blackboard, Some("Lab 3")), Some(100.0));

    let moodle = "A,B,C,D,E,F,G\nTeilnehmer/in1,Anna Bell,Bewertet,\"60,00\",\"60,00\",-,Gut\n";
    assert_contains(
        &fill(moodle, None, &grades),
        "A,B,D,F\nTeilnehmer/in1,Anna Bell,7.5,-\n",
    );
    assert_eq!(max_grade(moodle, None), Some(60.0));
    let urdu = "A,B,C,D,E,F\nشریک1,Anna Bell,Submitted,,60\u{6d4}00,-\n";
    assert_eq!(max_grade(urdu, None), Some(60.0));
}

#[test]
fn full_marks_scale_to_the_maximum_and_extra_credit_comes_on_top() {
    let moodle = "Identifier,Full name,Status,Grade,Maximum grade\n\
                  Participant 1,anna,Submitted,,90.00\nParticipant 2,ben,Submitted,,90.00\n";
    let by_hand = "Name,A,B\nanna,,\nben,,\n";
    for (roster, option, expected) in [
        (by_hand, "--full-marks", ["90", "120"]),
        (by_hand, "--out-of", ["67.5", "90"]),
        (moodle, "--full-marks", ["90", "90"]),
    ] {
        let class = TestClass::new(roster);
        for file in ["raft", "client", "server", "common"] {
            class.submit(&format!("anna/{file}.rs"), 45);
            class.submit(&format!("ben/{file}.rs"), 60);
        }
        let args = format!("--out @results --roster @roster.csv --no-late-rule {option} 90");
        class.run_exactly(&args).unwrap();
        let column = if roster == moodle { 2 } else { 1 };
        assert_eq!(class.column("grades.csv", column), expected);
    }
}

#[test]
fn an_excused_mark_is_never_overwritten() {
    let class = TestClass::new("Name,Lab\na,EX\nb,\nc,Needs Grading\nd,befreit\n");
    for name in ["a", "b", "c", "d"] {
        class.submit(&format!("{name}/raft.rs"), 5);
    }
    assert!(class.run("--column Lab").is_err());
    assert_eq!(class.column("grades.csv", 1), ["EX", "5", "5", "befreit"]);
    class.write_corrections("student,excused\na,no\nd,no\n");
    class.run("").unwrap();
    assert_eq!(class.column("grades.csv", 1), ["EX", "5", "5", "5"]);
}

#[test]
fn a_cell_that_cannot_be_read_is_never_overwritten() {
    for cell in ["３０．５", "7/10", "85%", "(7)", "?", "✓"] {
        let roster = format!("Name,Lab 2A\na,{cell}\nb,-\n");
        let class = TestClass::with_files(&roster, &["a/raft.rs", "b/raft.rs"]);
        class.run_expecting_question("", "neither a plain number nor a known mark");
        assert_eq!(class.column("grades.csv", 1), [cell, "0"]);
        let import = format!("imports/{}", class.imports()[0]);
        assert_eq!(class.column(&import, 0), ["b"]);
    }
}

#[test]
fn the_feedback_ends_with_the_calculation_of_the_grade() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("bcole", "2026-12-03-10-00-00", 5);
    class.write_corrections("student,adjustment\nbcole,1\n");
    let args = "--due 2026-12-01 --late-rule --out-of 100";
    class.run(args).unwrap();
    let expected = "\nTests: 5 of 10 points\n2 days late, which costs 20%: 4 points\n\
                    Manually adjusted by +1: 5 points\nScaled so that 10 points are worth 100\n\
                    Grade: 50\n";
    let feedback = class.read_result("Ben Cole.txt");
    assert!(feedback.ends_with(expected), "{feedback}");
    assert_eq!(class.column("grades.csv", 2), ["", "50"]);
}

fn moodle_feedback(class: &TestClass, number: usize) -> String {
    let file = File::open(class.path("results/moodle-feedback.zip")).unwrap();
    let name = format!("Participant_{number}_assignsubmission_file_/feedback.txt");
    read_to_string(ZipArchive::new(file).unwrap().by_name(&name).unwrap()).unwrap()
}

#[test]
fn moodles_feedback_archive_reaches_namesakes() {
    let class = TestClass::new(
        "Identifier,Full name,Status,Grade,Maximum grade\nParticipant 1,Ana Ruiz,Submitted,,10\n\
         Participant 2,Ana Ruiz,Submitted,,10\nParticipant 3,Tom O'Dell,Submitted,,10\n",
    );
    for (number, name) in [(1, "Ana Ruiz"), (2, "Ana Ruiz"), (3, "Tom ODell")] {
        let file = format!("{name}_{number}_assignsubmission_file/raft.rs");
        class.submit(&file, number);
    }
    class.run("").unwrap();
    for number in 1..=3 {
        assert_contains(
            &moodle_feedback(&class, number),
            &format!("Grade: {number}\n"),
        );
    }
}

#[test]
fn a_groups_feedback_does_not_reveal_one_members_grade() {
    let class = TestClass::new("Name,Group\nAnna Bell,Red\nBen Cole,Red\n");
    class.submit("Red_7_assignsubmission_file/raft.rs", 5);
    class.run("").unwrap();
    assert_contains(&moodle_feedback(&class, 7), "Grade: 5\n");
    class.write_corrections("student,adjustment,comment\nBen Cole,-1,private\n");
    class.run("").unwrap();
    let feedback = moodle_feedback(&class, 7);
    assert!(!feedback.contains("Grade:") && !feedback.contains("private"));
}

#[test]
fn the_only_file_to_import_has_the_grades_that_the_grade_book_lacks() {
    let roster = |annas, bens| {
        format!(
            "Student,ID,Section,Midterm (55),Lab 2A (77)\nPoints Possible,,,100,10\n\
             anna,1,A,,{annas}\nben,2,A,,{bens}\ncara,3,A,80,\n"
        )
    };
    let class = TestClass::new(&roster("", ""));
    class.submit("anna/raft.rs", 10);
    class.submit("ben/raft.rs", 2);
    class.run("--column Midterm").unwrap_err();
    let assert_imports = |name: &str, rows: &str| {
        let output = class.run("--column 'Lab 2A'").unwrap();
        assert_contains(&output, &format!("{name} (students: "));
        assert_eq!(class.imports(), [name]);
        let file = class.read_result(&format!("imports/{name}"));
        assert_eq!(file, format!("Student,ID,Section,Lab 2A (77)\n{rows}"));
    };
    for _ in 0..2 {
        assert_imports("2-grades.csv", "anna,1,A,10\nben,2,A,2\n");
    }
    assert_contains(
        &class.read_result("replaced-imports/1-grades.csv"),
        "Midterm",
    );

    class.write("roster.csv", roster("EX", "2"));
    assert_contains(&class.run("").unwrap(), "Nothing new to import");
    assert!(class.imports().is_empty());
    class.append_correction(&[("student", "ben"), ("adjustment", "3")]);
    assert_imports("3-grades.csv", "ben,2,A,5\n");
    class.append_correction(&[("student", "ben"), ("adjustment", "0")]);
    // The roster may be older than the import of the 5.
    assert_imports("4-grades.csv", "ben,2,A,2\n");
}

#[test]
fn a_grade_book_that_does_not_fit_the_options_fails_the_run() {
    let worksheet =
        "Identifier,Full name,Status,Grade,Maximum grade\nParticipant 1,anna,Submitted,,20";
    for (roster, error) in [
        (worksheet, "pass --full-marks 20"),
        (
            "Name,Lab 2A [Total Pts: 100 Percentage] |4\nanna,",
            "display to Score",
        ),
        ("Name,Lab 2A: Elections (77)\nanna,EX", "Pass --column"),
        (
            "Name,Lab 2A\nanna,Needs Grading(9.00)",
            "Corrections needed",
        ),
        ("Name,Login,Group\nanna,a,Red\nanna,a,Blue", "in two groups"),
    ] {
        let class = TestClass::new(roster);
        class.submit("anna/raft.rs", 5);
        let result = class.run("--no-late-rule --full-marks 100");
        assert_contains(&result.unwrap_err(), error);
    }
}

#[test]
fn the_assignments_title_selects_a_new_column() {
    let class = TestClass::with_files("Name,Lab 2 report\nanna,7\n", &["anna/raft.rs"]);
    assert_contains(&class.run("").unwrap_err(), "\"Lab 2A\" for a new column");
    class.run("--column 'Lab 2A'").unwrap();
    assert_eq!(class.read_result("grades.csv"), "Name,Lab 2A\nanna,0\n");
}

#[test]
fn other_points_leave_the_bonus_tests_extra_credit_unless_they_are_required() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    for file in ["raft.rs", "server.rs", "client.rs", "common.rs"] {
        class.submit(&format!("abell/{file}"), 1);
    }
    let args = "--out @results --roster @roster.csv --full-marks 10";
    let run = |option| class.run_exactly(&format!("{args} -- {option}")).unwrap();
    let output = run("--points=8,8,8,8,2,3,3,8,8,8,9,9,9,9,0");
    assert_contains(&output, "\n  10 restarts one client (8 points)\n");
    assert_contains(
        &class.read_result("Anna Bell.txt"),
        "56 points are worth 10",
    );
    assert!(!run("--require-bonus").contains("still extra credit"));
    assert_contains(
        &class.read_result("Anna Bell.txt"),
        "100 points are worth 10",
    );
}

/// Returns a class in which Anna earns 8 points, and has this `grade` in the grade book.
fn class_with_entered_grade(grade: &str) -> TestClass {
    let class = TestClass::new("");
    class.submit("anna/raft.rs", 8);
    enter_grade(&class, grade);
    class
}

fn enter_grade(class: &TestClass, grade: &str) {
    class.write("roster.csv", format!("Name,Lab 2A\nanna,{grade}\n"));
}

#[test]
fn only_the_new_grades_that_the_previous_run_showed_are_accepted() {
    let class = class_with_entered_grade("0");
    let accept = "--full-marks 100 --accept-new-grades";
    class.run_expecting_question(accept, "you keep 0 instead of the new 80");
    enter_grade(&class, "30");
    class.run_expecting_question(accept, "you keep 30 instead of the new 80");
    class.submit("anna/raft.rs", 9);
    class.run_expecting_question(accept, "you keep 30 instead of the new 90");
    class.run_expecting_points(accept, &["9"]);
    assert_eq!(class.column("imports/1-grades.csv", 1), ["90"]);

    enter_grade(&class, "95");
    for _ in 0..2 {
        class.run_expecting_question("", "you keep 95 instead of the new 90");
        assert!(class.imports().is_empty());
    }
}

#[test]
fn a_kept_grade_stays_until_it_or_the_points_change() {
    let class = class_with_entered_grade("3");
    let keep = |entered: &str| {
        let phrase = format!("you keep {entered}");
        class.answer(&class.run_expecting_question("", &phrase), &phrase);
        for args in ["--accept-new-grades", ""] {
            assert_contains(&class.run(args).unwrap(), "Nothing new to import");
            assert_eq!(class.points(), [entered]);
        }
    };
    keep("3");
    enter_grade(&class, "4");
    keep("4");
    class.submit("anna/raft.rs", 9);
    keep("4");
}

#[test]
fn accepting_the_new_grades_answers_no_other_question() {
    // The adjustment may be meant to make up for the zero.
    let adjusted = class_with_entered_grade("0");
    adjusted.write_corrections("student,adjustment\nanna,2\n");
    let with_partner = TestClass::new("Name,Group,Lab 2A\nanna,Red,0\nben,Red,\ncara,Red,\n");
    with_partner.submit("anna/raft.rs", 5);
    with_partner.submit("ben/raft.rs", 8);
    for (class, phrase) in [(adjusted, "new adjustment"), (with_partner, "partner ben")] {
        for _ in 0..2 {
            class.run_expecting_question("--accept-new-grades", phrase);
            assert_eq!(class.points()[0], "");
        }
    }
}

#[test]
fn an_entered_grade_and_unknown_days_late_are_settled_in_turn() {
    for (points, question_count, phrase) in [(10, 2, "contradicts"), (0, 1, "would lower")] {
        let class = TestClass::new("Name,Lab 2A\nanna,3\n");
        class.submit("late/anna/raft.rs", points);
        let output = class.run_expecting_question("--late-rule", phrase);
        if question_count == 2 {
            class.answer(&output, "1 day late");
            class.run_expecting_question("", "you keep 3 instead of the new 9");
        }
        class.run("--accept-new-grades").unwrap();
        assert_eq!(class.points(), [(points * 9 / 10).to_string()]);
    }
}
