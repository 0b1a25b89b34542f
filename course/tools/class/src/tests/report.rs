//! The class report and the score tables.

use super::{TestClass, assert_contains};
use crate::grades::{Grade, Status};
use crate::ledger::Ledger;
use crate::report::{Report, generalize};
use crate::score_export;
use crate::table_reader::parse_table;
use grade::{GradingResult, REVIEW_MARKER, Reason};

/// Returns the grade for one test that failed with this `hint`.
fn failed_grade(student: &str, hint: &str) -> Grade {
    let feedback = serde_json::json!({"Tests": {"a": {"passed": false, "hint": hint}}});
    Grade {
        student: student.to_string(),
        status: Status::Graded,
        test_results: GradingResult::parse(&format!("{feedback}\n{{\"scores\":{{\"a\":0.5}}}}")),
        points: Some(0.5),
        reason: hint.to_string(),
        ..Grade::default()
    }
}

#[test]
fn the_report_shows_late_missing_and_identical_submissions() {
    let class = TestClass::new("Name,Group\na,\nb,\nc,\nd,Red\ne,Red\n");
    class.submit("a/raft.rs", 5);
    class.submit("late/b/raft.rs", 5);
    class.submit("Red/raft.rs", 6);
    class.submit("x/raft.rs", 7);
    assert!(class.run(&[]).is_err());
    let page = class.result("report.html");
    for part in [
        "4 of 5 students have a score. Mean 5.5, median 5.5 of 10 points.",
        "<td>x<td>needs a correction: it matches no student on the roster",
        "<td>b<td>late by an unknown number of days",
        "<h2>No submission</h2>\n<table>\n<tr><th>student\n<tr><td>c\n",
        "<td>a; b\n</table>",
    ] {
        assert_contains(&page, part);
    }
}

#[test]
fn the_report_groups_failures_and_keeps_names_as_text() {
    let grades = [
        failed_grade(
            "b<script>\u{202e}#",
            &format!("it hung here: {REVIEW_MARKER}"),
        ),
        failed_grade("cara", "it hung here: 7 s"),
        Grade {
            student: "dora".to_string(),
            status: Status::GraderFailed,
            reason: "the <grader> failed".to_string(),
            ..Grade::default()
        },
    ];
    let ledger = Ledger {
        records: Vec::new(),
        unowned: Vec::new(),
    };
    let report = Report::new("Lab 3A".to_string(), &grades, 5.0, &ledger, &[]);
    let text = report.to_text();
    assert_contains(&text, "2 × it hung here\n");
    assert_contains(&text, "  b<script> #      a: it hung here");
    assert_contains(&text, "  dora             the <grader> failed\n");
    let link = "<a href=\"b%3Cscript%3E%E2%80%AE%23.txt\">b&lt;script> #</a>";
    assert_contains(&report.to_html(), link);
    assert!(!report.to_html().contains("<script>") && !text.contains("cara"));
}

#[test]
fn the_same_mistake_reads_the_same_for_all_students() {
    for (message, expected) in [
        (
            "simulated with seed 7: thread \"client 0\": get wrong value, key 0: \"x\" is missing",
            "get wrong value, key …",
        ),
        ("\"raft.rs\" is not UTF-8 text", "… is not UTF-8 text"),
        ("thread \"a\": servers [0, 2] hung", "servers … hung"),
    ] {
        assert_eq!(generalize(&message.into()), expected);
    }
    let reason = Reason {
        rule: Some("A rule.".to_string()),
        ..Reason::from("it hung")
    };
    assert_eq!(generalize(&reason), "A rule.");
}

#[test]
fn the_score_tables_keep_names_as_text() {
    let mut grades = [
        failed_grade("=b \"x\"", "<it> hung"),
        Grade {
            student: "Zoë".to_string(),
            reason: "not graded yet".to_string(),
            ..Grade::default()
        },
    ];
    grades[0].emails = vec!["a@x.edu".to_string(), "b@x.edu".to_string()];
    let expected = "hand-in,points,a,reason\n\"'=b \"\"x\"\"\",0.5,0.5,\"<it> hung\"\n\
                    \"Zoë\",,,\"not graded yet\"\n";
    assert_eq!(score_export::to_csv(&grades), expected);
    let autolab = score_export::to_autolab_csv(&grades).unwrap();
    assert_eq!(autolab, "a@x.edu,0.5\nb@x.edu,0.5\n");
    let workbook = score_export::to_workbook(&grades, "Lab 3A").unwrap();
    let rows = parse_table(&workbook, |_| 0).unwrap().rows;
    assert_eq!(rows[1], ["=b \"x\"", "0.5", "0.5", "<it> hung"]);
    assert_eq!(rows[2], ["Zoë", "", "", "not graded yet"]);
}

#[test]
fn a_reason_that_is_too_long_for_a_cell_is_cut() {
    let grades = [failed_grade("007", &"é".repeat(40_000))];
    let workbook = score_export::to_workbook(&grades, "Lab 3A").unwrap();
    let rows = parse_table(&workbook, |_| 0).unwrap().rows;
    assert_eq!(rows[1][0], "007");
    assert_eq!(rows[1][3], "é".repeat(32_767));
}
