//! The class report and the score tables.

use super::{LATE_RULE_ARGS, TestClass, assert_contains};
use crate::grading::failure_summary::FailureCause;
use crate::grading::grades::{Grade, Status};
use crate::results::score_export;
use crate::tables::reader::parse_table;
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
    assert!(class.run("--no-late-rule").is_err());
    let page = class.read_result("report.html");
    for part in [
        "4 of 5 students have a score. Mean 5.5, median 5.5, where full marks are 10.",
        "\n  x: it matches no student on the roster",
        "<td>late by an unknown number of days",
        "<tr><th>student<th>grade\n<tr><td>c<td>none\n",
        "<td>a; b\n</table>",
    ] {
        assert_contains(&page, part);
    }
}

#[test]
fn the_page_starts_with_the_questions_and_explains_the_grades() {
    let class = TestClass::new("Name,Lab 3 (77)\na,\nb,\nc,\nd,\n");
    for (name, points) in [("a", 60), ("b", 45), ("c", 44), ("late/d", 1)] {
        for file in ["raft", "client", "server", "common"] {
            class.submit(&format!("{name}/{file}.rs"), points);
        }
    }
    let args = "--out @results --roster @roster.csv --full-marks 90 --column Lab";
    let args = format!("{args} {LATE_RULE_ARGS}");
    assert!(class.run_exactly(&args).is_err());
    let page = class.read_result("report.html");
    assert!(
        page.split("<h2>")
            .nth(1)
            .unwrap()
            .starts_with("Open questions")
    );
    for part in [
        "median 45, where full marks are 45.",
        "2026-12-01 23:59:59 UTC",
        "Extra credit adds up to 15.",
        "45 points give the grade 90, and 60 points give 120.",
        "the existing column \"Lab 3 (77)\"",
        "above 45 (extra credit)<td class=label>1<",
        "45 (full marks)<td class=label>1<",
        "40.5 to under 45<td class=label>1<",
        "a</a><td class=label>60<td class=label>120<td class=label>full marks + 15 extra<",
        "b</a><td class=label>45<td class=label>90<td class=label>full marks<",
        "c</a><td class=label>44<td class=label>88<td class=label><",
    ] {
        assert_contains(&page, part);
    }
}

#[test]
fn the_report_groups_failures_by_diagnosis_and_keeps_names_as_text() {
    let class = TestClass::new("");
    for (name, hint) in [
        (
            "b<script>\u{202e}#",
            format!("it hung here: {REVIEW_MARKER}"),
        ),
        ("cara", "it hung here: 7 s".to_string()),
        (
            "dev",
            "2 leaders Why: double vote. Server 1 voted twice.".to_string(),
        ),
        (
            "eva",
            "apply error Why: double vote. Server 2 voted twice.".to_string(),
        ),
        (
            "fay",
            "2 leaders Why: lost vote. Server 2 forgot it.".to_string(),
        ),
    ] {
        let entry = serde_json::json!({"passed": false, "hint": hint, "rule": "one rule"});
        let commands =
            format!(r#"echo '{{"Tests":{{"a":{entry}}}}}'; echo '{{"scores":{{"a":0}}}}'"#);
        class.submit_script(&format!("{name}/raft.rs"), &format!("{commands}; exit"));
    }
    class.submit_script("gil/raft.rs", "echo 'the <grader> failed'; exit 1");
    let (output, _) = class.try_run("");
    let text = output.split_whitespace().collect::<Vec<_>>().join(" ");
    for part in [
        "double vote 2 ## a dev: double vote. Server 1 voted twice.",
        "no diagnosis: it hung here 2 ##",
        "lost vote 1 #",
        "why b<script> # a: it hung here",
        "gil the <grader> failed",
    ] {
        assert_contains(&text, part);
    }
    let page = class.read_result("report.html");
    let link = "<a href=\"b%3Cscript%3E%E2%80%AE%23.txt\">b&lt;script> #</a>";
    assert_contains(&page, link);
    assert!(!page.contains("<script>") && !page.contains("one rule"));
}

#[test]
fn a_failure_without_a_diagnosis_is_grouped_by_where_progress_stopped() {
    // A stored result has the same text on one line.
    for separator in ["\n", ". "] {
        let reason = Reason {
            text: format!("too long{separator}Progress: Server 1 has sent nothing."),
            ..Reason::default()
        };
        let expected = FailureCause::Symptom("Server … has sent nothing.".to_string());
        assert_eq!(FailureCause::from_test_failure(&reason), expected);
    }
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
        let cause = FailureCause::from_test_failure(&message.into());
        assert_eq!(cause, FailureCause::Symptom(expected.to_string()));
    }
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
    let workbook = score_export::to_workbook(&grades, "Lab 3A", 45.0).unwrap();
    let rows = parse_table(&workbook, |_| 0).unwrap().rows;
    assert_eq!(rows[1], ["=b \"x\"", "0.5", "0.5", "<it> hung"]);
    assert_eq!(rows[2], ["Zoë", "", "", "not graded yet"]);
}

#[test]
fn a_reason_that_is_too_long_for_a_cell_is_cut() {
    let grades = [failed_grade("007", &"é".repeat(40_000))];
    let workbook = score_export::to_workbook(&grades, "Lab 3A", 45.0).unwrap();
    let rows = parse_table(&workbook, |_| 0).unwrap().rows;
    assert_eq!(rows[1][0], "007");
    assert_eq!(rows[1][3], "é".repeat(32_767));
}

#[test]
fn the_offered_line_gives_zero_only_for_missing_work() {
    let class = TestClass::new("Name,Lab 2A\nanna,\n\"Cole, Ben\",\ncara,EX\ndev,7\n");
    class.submit("anna/raft.rs", 5);
    let output = class.run("").unwrap();
    let (_, offer) = output.split_once("line to corrections.csv:\n").unwrap();
    let (lines, _) = offer.split_once("\n\n").unwrap();
    assert_eq!(lines.lines().count(), 1);
    class.write_corrections(class.read_result("corrections.csv") + lines);
    assert!(!class.run("").unwrap().contains("To give 0"));
    assert_eq!(class.points(), ["5", "0", "", ""]);
}
