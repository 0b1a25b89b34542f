//! The corrections file and `--is`.

use super::{TWO_STUDENT_ROSTER, TestClass, assert_contains};

fn graded_class() -> TestClass {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit_to_blackboard("abell", "2026-12-01-20-00-00", 10);
    class.submit_to_blackboard("bcole", "2026-12-03-10-00-00", 5);
    class.run_expecting_points("--due 2026-12-01 --late-rule", &["10", "4"]);
    class
}

#[test]
fn a_later_assignment_replaces_an_earlier_one() {
    let class = TestClass::new(TWO_STUDENT_ROSTER);
    class.submit("abell/raft.rs", 5);
    class.submit("x/raft.rs", 1);
    assert_contains(&class.run("").unwrap_err(), "Corrections needed");
    class.run_expecting_question(
        "--is 'x=Anna Bell'",
        "If abell counts, then Anna Bell gets 5",
    );
    class.confirm("abell", "1");
    class.run_expecting_points("", &["1", ""]);
    let process = class.grader_process_line("Anna Bell");

    class.run_expecting_points("--is 'x=Ben Cole'", &["5", "1"]);
    assert_eq!(class.grader_process_line("Ben Cole"), process);

    class.run_expecting_points("--is x=abell --is x=bcole", &["1", "1"]);
    class.run_expecting_points("--is x=nobody", &["5", ""]);
    assert!(!class.path("results/Ben Cole.txt").exists());
}

#[test]
fn an_invalid_assignment_is_not_saved() {
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &["x.tar"]).after_listing("");
    let before = class.read_result("corrections.csv");
    for assignment in ["x.tar", "y.tar=Anna Bell", "x.tar=Anna", "x.tar="] {
        let error = class.run(&format!("--is '{assignment}'")).unwrap_err();
        assert_contains(&error, "--is");
        assert_eq!(class.read_result("corrections.csv"), before);
    }
}

#[test]
fn file_names_do_not_become_formulas() {
    let class = TestClass::with_files(TWO_STUDENT_ROSTER, &["=1+1.tar"]);
    let class = class.after_listing("--is =1+1.tar=abell").after_listing("");
    assert_contains(&class.read_result("corrections.csv"), "abell,'=1+1.tar");
    assert_eq!(class.counted_files(), ["'=1+1.tar", ""]);
}

#[test]
fn corrections_change_grades_without_regrading() {
    let class = graded_class();
    let process = class.grader_process_line("Ben Cole");
    for (lines, points) in [
        ("bcole,,1,,,", "4.5"),
        ("bcole,,2026-12-03,,,", "5"),
        ("bcole,,2026-12-03 09:00,,,", "4.5"),
        ("bcole,3,,,,", "3.5"),
        ("bcole,5,2 days,,,", "3.5"),
        ("bcole,,,yes,,", ""),
        ("bcole,,,yes,,\nbcole,,,no,,", "4"),
        ("bcole,,,,-9,", "0"),
        ("bcole,,2,,0,\nBen Cole,,,,1.5,Well argued", "6.5"),
    ] {
        let header = "student,days late,extension,excused,adjustment,comment";
        class.write_corrections(format!("{header}\n{lines}\n"));
        // The cases are independent, so none is compared with the grade before it.
        class.write("results/given-grades.json", "{}");
        class.run("").unwrap();
        assert_eq!(class.points(), ["10", points], "{lines}");
        assert_eq!(class.grader_process_line("Ben Cole"), process);
    }
    assert_contains(&class.read_result("Ben Cole.txt"), "Comment: Well argued\n");
    assert_contains(&class.read_result("ledger.csv"), "corrections.csv line 2");
}

#[test]
fn the_file_is_read_as_spreadsheets_save_it() {
    let class = graded_class();
    let text = "Lab 2A;;\r\n\r\nAdjustment ;STUDENT;\r\n−1,5; Cole, Ben ;\r\n;;\r\n";
    let utf16 = format!("\u{feff}{}", text.replace(';', "\t"));
    let utf16: Vec<u8> = utf16.encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.into(), format!("\u{feff}sep=;\n{text}").into(), utf16] {
        class.write_corrections(bytes);
        let file = "Lab_abell_attempt_2026-12-01-20-00-00_raft.rs";
        class.run(&format!("--is {file}=abell")).unwrap();
        class.run_expecting_points("", &["10", "2.5"]);
    }
}

#[test]
fn mistakes_in_the_file_stop_the_run_and_name_the_line() {
    let class = graded_class();
    for (csv, message) in [
        (
            "student,excused\r\n\r\nBenn,yes",
            "line 3: student \"Benn\"",
        ),
        ("student,excused\nbcole,maybe", "expected yes or no"),
        ("student,extension\nbcole,12/03", "such as 2026-12-03"),
        ("student,extension\nbcole,46359", "such as 2026-12-03"),
        ("student,extension\nbcole,2025-12-03", "before the deadline"),
        ("student,adjustment\nbcole,1,5", "not under a header"),
        ("student,adjustment\n,2", "needs a name"),
        ("student,file,adjustmnt\nbcole,,2", "not one of the columns"),
        ("student,file\nbcole,x.tar", "no such submission"),
        ("bcole,2", "needs the header"),
    ] {
        class.write_corrections(csv);
        assert_contains(&class.run("").unwrap_err(), message);
    }
}
