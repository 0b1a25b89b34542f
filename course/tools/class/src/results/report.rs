//! The class report: the open questions, the rules of the grading, the grades, the common failures,
//! and the students who need attention.

use crate::grading::failure_summary::{FailureCause, find_diagnosis};
use crate::grading::grades::{BUILD_STAGE, Grade, GradingScheme, HANDOUT_REQUEST, Status, round};
use crate::ledger::corrections_table::CORRECTIONS_FILE;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::ledger::view::to_terminal_lines;
use crate::model::lateness::LateRule;
use crate::results::folder::{REPORT_FILE, feedback_file_name};
use crate::results::output::OutputWriter;
use crate::tables::reader::Row;
use crate::tables::writer::to_aligned_text;
use anyhow::Result;
use grade::{Reason, escape_html};
use handin::Solution;
use jiff::ZonedDateTime;
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// The length of the longest bar in the text report.
const MAX_BAR_CHARS: usize = 60;

/// The width, in CSS `em` units, of a histogram bar that represents all graded students in the HTML
/// report.
const FULL_BAR_WIDTH_EM: f64 = 12.0;

/// The number of histogram buckets for scores below full marks.
const HISTOGRAM_BUCKET_COUNT: usize = 10;

const PAGE_TEMPLATE: &str = include_str!("report.html");

pub struct Report {
    title: String,
    graded_count: usize,
    summary: String,
    /// The sections that are not empty.
    sections: Vec<Section>,
}

#[derive(Default)]
struct Section {
    title: &'static str,
    /// The headers, if the table has any.
    columns: &'static [&'static str],
    rows: Vec<Vec<Cell>>,
    /// Text below the table, which keeps its lines so that they can be copied.
    lines: Vec<String>,
    /// Whether the instructor has to act on it.
    is_urgent: bool,
    /// Whether the section is left out of the text report. Such a section is either long, or is
    /// printed to the terminal separately.
    is_html_only: bool,
}

impl Section {
    fn new(title: &'static str, columns: &'static [&'static str], rows: Vec<Vec<Cell>>) -> Section {
        Section {
            title,
            columns,
            rows,
            ..Section::default()
        }
    }
}

enum Cell {
    Text(String),
    /// A word or a number that must stay on one line.
    NoWrapText(String),
    /// A student's name, which links to the feedback file.
    StudentLink(String),
    /// A number of students, which is shown with a bar.
    CountWithBar(usize),
}

/// Writes the score tables, the grade book and the report, and returns the report.
pub fn write_tables_and_report(output: &OutputWriter<'_>) -> Result<Report> {
    let grades = output.grades();
    let date = ZonedDateTime::now().strftime("%-d %B %Y");
    let title = format!("{}, {date}", output.assignment);
    output.write_tables(&grades, &title)?;
    let report = Report::new(output, &grades, title)?;
    output.results.write_output(REPORT_FILE, report.to_html())?;
    Ok(report)
}

impl Report {
    fn new(output: &OutputWriter<'_>, grades: &[Grade], title: String) -> Result<Report> {
        let scheme = output.scheme;
        let mut points: Vec<f64> = grades.iter().filter_map(|grade| grade.points).collect();
        points.sort_by(f64::total_cmp);
        let summary = summarize(&points, grades.len(), scheme);
        let mut sections = vec![
            open_questions(&output.question_lines),
            ignored_edits_section(output),
            autolab_checks_section(output, grades),
            notes_section(output, grades),
            needs_review_section(grades),
            overview_section(output, &summary),
            score_distribution(&points, scheme),
            common_failures(grades),
            grade_table(grades, scheme),
            missing_submissions(output, grades)?,
            identical_submissions(output.ledger),
        ];
        sections.retain(|section| !section.rows.is_empty() || !section.lines.is_empty());
        Ok(Report {
            title,
            graded_count: points.len(),
            summary,
            sections,
        })
    }

    pub fn to_text(&self) -> String {
        let format_cell = |cell: &Cell| match cell {
            Cell::Text(text) | Cell::NoWrapText(text) | Cell::StudentLink(text) => text.clone(),
            Cell::CountWithBar(count) => {
                format!("{count:>3} {}", "#".repeat(MAX_BAR_CHARS.min(*count)))
            }
        };
        let mut text = format!("{}\n", self.summary);
        for section in self.sections.iter().filter(|one| !one.is_html_only) {
            let header: Row = section.columns.iter().map(|c| c.to_string()).collect();
            let mut rows = vec![header];
            for row in &section.rows {
                rows.push(row.iter().map(format_cell).collect());
            }
            text += &format!("\n{}\n", section.title);
            text += &to_aligned_text(&rows);
            text += &to_terminal_lines(&section.lines);
        }
        text
    }

    /// Returns a self-contained page.
    fn to_html(&self) -> String {
        let mut html = String::new();
        for section in &self.sections {
            let class = if section.is_urgent {
                " class=urgent"
            } else {
                ""
            };
            html += &format!("<section{class}>\n<h2>{}</h2>\n", section.title);
            html += "<table>\n";
            if !section.columns.is_empty() {
                html += &format!("<tr><th>{}\n", section.columns.join("<th>"));
            }
            for row in &section.rows {
                let cells: String = row.iter().map(|cell| self.cell_html(cell)).collect();
                html += &format!("<tr>{cells}\n");
            }
            html += "</table>\n";
            if !section.lines.is_empty() {
                let escaped = Vec::from_iter(section.lines.iter().map(|line| escape_html(line)));
                html += &format!("<pre>{}</pre>\n", escaped.join("\n"));
            }
            html += "</section>\n";
        }
        PAGE_TEMPLATE
            .replace("@TITLE@", &self.title)
            .replace("@SECTIONS@", &html)
    }

    fn cell_html(&self, cell: &Cell) -> String {
        match cell {
            Cell::Text(text) => format!("<td>{}", escape_html(text)),
            Cell::NoWrapText(text) => format!("<td class=label>{}", escape_html(text)),
            Cell::StudentLink(name) => {
                let url =
                    feedback_file_name(&utf8_percent_encode(name, NON_ALPHANUMERIC).to_string());
                format!("<td><a href=\"{url}\">{}</a>", escape_html(name))
            }
            Cell::CountWithBar(count) => {
                let width =
                    FULL_BAR_WIDTH_EM * *count as f64 / self.graded_count.max(*count).max(1) as f64;
                format!("<td class=label>{count}<i style=\"width:{width:.2}em\"></i>")
            }
        }
    }
}

/// Returns how many students have a score, with the mean and the median. `points` must be sorted.
fn summarize(points: &[f64], student_count: usize, scheme: &GradingScheme) -> String {
    let count = points.len();
    let mut summary = format!("{count} of {student_count} students have a score.");
    if count > 0 {
        let mean = points.iter().sum::<f64>() / count as f64;
        let median = round((points[count / 2] + points[(count - 1) / 2]) / 2.0);
        let full_marks = scheme.full_marks;
        summary += &format!(" Mean {mean:.1}, median {median}, where full marks are {full_marks}.");
    }
    summary
}

fn open_questions(question_lines: &[String]) -> Section {
    let mut lines = question_lines.to_vec();
    if !lines.is_empty() {
        let advice =
            format!("Add the answers that apply at the end of {CORRECTIONS_FILE}, and run again.");
        lines.insert(0, advice);
    }
    Section {
        title: "Open questions",
        lines,
        is_urgent: true,
        is_html_only: true,
        ..Section::default()
    }
}

fn notes_section(output: &OutputWriter<'_>, grades: &[Grade]) -> Section {
    let mut rows = Vec::new();
    let mut add = |subject: &str, note: &str| {
        rows.push(vec![Cell::Text(subject.into()), Cell::Text(note.into())])
    };
    let policy = &output.scheme.late_policy;
    if policy.is_zone_assumed && policy.deadline.is_some() {
        add(
            "The class",
            "the deadline is in this machine's zone unless you pass --time-zone",
        );
    }
    let mut attempts = output.ledger.records.iter().flat_map(|one| &one.attempts);
    if policy.rule == LateRule::WithoutDeadline && attempts.any(|one| one.submission.time.is_some())
    {
        add(
            "The class",
            "the uploads' times cost no points until you pass --due",
        );
    }
    for grade in grades {
        for note in &grade.notes {
            add(&grade.student, note);
        }
    }
    for unowned in output.ledger.unowned.iter().filter(|one| one.is_reported) {
        add(
            &unowned.file,
            &format!("it counts for nobody, because {}", unowned.source),
        );
    }
    Section::new("Notes", &["about", "note"], rows)
}

fn autolab_checks_section(output: &OutputWriter<'_>, grades: &[Grade]) -> Section {
    let checks = output.list_autolab_checks(grades).into_iter();
    let rows = checks.map(|one| vec![Cell::Text(one.student), Cell::Text(one.advice)]);
    Section {
        title: "Check in Autolab",
        rows: rows.collect(),
        is_urgent: true,
        is_html_only: true,
        ..Section::default()
    }
}

fn ignored_edits_section(output: &OutputWriter<'_>) -> Section {
    let edits = output.results.list_discarded_edits();
    let notices = output.ledger.notices.iter().chain(&edits);
    Section {
        title: "Check these edits",
        rows: notices.map(|text| vec![Cell::Text(text.clone())]).collect(),
        is_urgent: true,
        is_html_only: true,
        ..Section::default()
    }
}

fn overview_section(output: &OutputWriter<'_>, summary: &str) -> Section {
    let scheme = output.scheme;
    let policy = &scheme.late_policy;
    let deadline = policy.describe_deadline().unwrap_or_else(|| {
        "None was given with --due, so only the course system's marks show lateness.".to_string()
    });
    let mut points = format!("Full marks are {} points.", scheme.full_marks);
    let extra_credit = round(scheme.points_with_extra_credit - scheme.full_marks);
    if extra_credit > 0.0 {
        points += &format!(" Extra credit adds up to {extra_credit}.");
    }
    let mut scale = scheme.describe_scale();
    if let Some(book) = output.grade_book
        && let Some(scale_advice) = scheme.describe_scale_mismatch(book)
    {
        scale += &format!(" {scale_advice}");
    }
    let rows = [
        ("Results", summary.to_string()),
        ("Release", describe_releases(output)),
        ("Deadline", deadline),
        ("Late policy", policy.describe_penalty()),
        ("Points", points),
        ("Scale", scale),
        ("Grade book", output.describe_import_file()),
    ];
    let to_row =
        |(name, text): (&str, String)| vec![Cell::NoWrapText(name.into()), Cell::Text(text)];
    Section {
        title: "Overview",
        rows: rows.map(to_row).into(),
        is_html_only: true,
        ..Section::default()
    }
}

/// Returns the names of the releases that made the test results.
fn describe_releases(output: &OutputWriter<'_>) -> String {
    let mut names = BTreeSet::new();
    for results in output.test_results.iter().flatten() {
        for version in &results.versions {
            names.insert(
                version
                    .as_ref()
                    .map_or("2466f7ce or earlier", |one| &one.release),
            );
        }
    }
    Vec::from_iter(names).join(", ")
}

fn score_distribution(points: &[f64], scheme: &GradingScheme) -> Section {
    let full_marks = scheme.full_marks;
    let to_row = |label: String, is_in_range: &dyn Fn(f64) -> bool| {
        let count = points.iter().filter(|p| is_in_range(**p)).count();
        vec![Cell::NoWrapText(label), Cell::CountWithBar(count)]
    };
    let mut rows = Vec::new();
    if scheme.points_with_extra_credit > full_marks || points.iter().any(|p| *p > full_marks) {
        let label = format!("above {full_marks} (extra credit)");
        rows.push(to_row(label, &|p| p > full_marks));
    }
    rows.push(to_row(format!("{full_marks} (full marks)"), &|p| {
        p == full_marks
    }));
    let bound = |index: usize| round(full_marks * index as f64 / HISTOGRAM_BUCKET_COUNT as f64);
    for index in (0..HISTOGRAM_BUCKET_COUNT)
        .rev()
        .filter(|_| full_marks > 0.0)
    {
        let range = bound(index)..bound(index + 1);
        let label = format!("{} to under {}", range.start, range.end);
        rows.push(to_row(label, &|p| range.contains(&p)));
    }
    Section::new("Scores", &["points", "students"], rows)
}

/// The students and tests that failed for the same reason, with one example message.
#[derive(Default)]
struct FailureGroup<'a> {
    students: BTreeSet<&'a str>,
    tests: BTreeSet<&'a str>,
    example: Option<String>,
}

fn common_failures(grades: &[Grade]) -> Section {
    let mut groups: BTreeMap<FailureCause, FailureGroup<'_>> = BTreeMap::new();
    for grade in grades {
        for failure in grade.failures() {
            let cause = match failure.stage {
                BUILD_STAGE => FailureCause::from_build_failure(failure.reason),
                _ => FailureCause::from_test_failure(failure.reason),
            };
            let group = groups.entry(cause).or_default();
            group.students.insert(&grade.student);
            group.tests.insert(failure.stage);
            group.example.get_or_insert_with(|| {
                let diagnosis = find_diagnosis(failure.reason);
                let text = diagnosis.unwrap_or_else(|| failure.reason.single_line_text());
                format!("{}: {text}", grade.student)
            });
        }
    }
    let mut groups: Vec<_> = groups.into_iter().collect();
    groups.sort_by_key(|(_, group)| Reverse(group.students.len()));
    let rows = groups.into_iter().map(|(cause, group)| {
        let mut tests = group.tests.first().copied().unwrap_or_default().to_string();
        if group.tests.len() > 1 {
            tests += &format!(" and {} more", group.tests.len() - 1);
        }
        vec![
            Cell::Text(cause.describe()),
            Cell::CountWithBar(group.students.len()),
            Cell::Text(tests),
            Cell::Text(group.example.unwrap_or_default()),
        ]
    });
    Section::new(
        "Failures",
        &["diagnosis", "students", "tests", "example"],
        rows.collect(),
    )
}

fn grade_table(grades: &[Grade], scheme: &GradingScheme) -> Section {
    let to_cell =
        |number: Option<f64>| Cell::NoWrapText(number.map_or(String::new(), |n| n.to_string()));
    let rows = grades.iter().map(|grade| {
        let mark = match grade.points {
            Some(points) if points > scheme.full_marks => {
                format!("full marks + {} extra", round(points - scheme.full_marks))
            }
            Some(points) if points == scheme.full_marks => "full marks".to_string(),
            _ => String::new(),
        };
        let has_feedback = grade.points.is_some() || grade.test_results.is_some();
        let name = grade.student.clone();
        vec![
            if has_feedback {
                Cell::StudentLink(name)
            } else {
                Cell::Text(name)
            },
            to_cell(grade.points),
            to_cell(grade.scaled_grade),
            Cell::NoWrapText(mark),
            Cell::Text(grade.reason.clone()),
        ]
    });
    Section {
        title: "Grades",
        columns: &["student", "points", "grade", "", "notes"],
        rows: rows.collect(),
        is_html_only: true,
        ..Section::default()
    }
}

fn needs_review_section(grades: &[Grade]) -> Section {
    let mut rows = Vec::new();
    for grade in grades {
        let obstacle = match grade.status {
            Status::GraderFailed => Some(grade.reason.clone()),
            Status::NeedsHandout => Some(format!("{}. {HANDOUT_REQUEST}", grade.reason)),
            _ => grade.build_failure().map(Reason::single_line_text),
        };
        for reason in obstacle.into_iter().chain(grade.review_notes.clone()) {
            rows.push(vec![
                Cell::StudentLink(grade.student.clone()),
                Cell::Text(reason),
            ]);
        }
    }
    Section::new("Needs review", &["student", "why"], rows)
}

fn missing_submissions(output: &OutputWriter<'_>, grades: &[Grade]) -> Result<Section> {
    let records = output
        .ledger
        .records
        .iter()
        .filter(|one| !one.has_submission());
    let rows = records.map(|record| {
        let grade = match (&record.excused_by, &record.corrections.adjustment) {
            (Some(_), _) => "excused".to_string(),
            (None, Some(adjustment)) => format!("from {}", adjustment.source()),
            (None, None) => "none".to_string(),
        };
        vec![Cell::Text(record.name.clone()), Cell::Text(grade)]
    });
    Ok(Section {
        title: "No submission",
        columns: &["student", "grade"],
        rows: rows.collect(),
        lines: offer_zeros(output, grades)?,
        ..Section::default()
    })
}

/// Returns the corrections that give 0 for missing work, below a sentence that explains them.
fn offer_zeros(output: &OutputWriter<'_>, grades: &[Grade]) -> Result<Vec<String>> {
    let mut table = output.corrections.clone();
    let mut lines = Vec::new();
    for grade in grades {
        // A note means that the course system may have the student's grade or upload.
        if grade.status == Status::NoSubmission && grade.notes.is_empty() {
            let line = vec![
                ("student", grade.student.clone()),
                ("adjustment", "0".into()),
            ];
            lines.push(format!("        {}", table.format_line(&line)?));
        }
    }
    let header = table.format_header()?;
    if header != output.corrections.format_header()? {
        lines.insert(0, format!("  The file then needs the header {header}"));
    }
    if !lines.is_empty() {
        let advice = format!("  To give 0, add the student's line to {CORRECTIONS_FILE}:");
        lines.insert(0, advice);
    }
    Ok(lines)
}

/// Lists the students who have the same code in different submissions. A group's members share one
/// submission, so they are listed only if another submission has their code.
fn identical_submissions(ledger: &Ledger) -> Section {
    let mut by_solution: HashMap<&Solution, Vec<&StudentRecord>> = HashMap::new();
    for record in &ledger.records {
        if let Some(solution) = record.solution_to_test() {
            by_solution.entry(solution).or_default().push(record);
        }
    }
    let upload_id = |record: &StudentRecord| record.graded_attempt().map(|one| one.upload_id);
    let mut sets = Vec::from_iter(by_solution.into_values());
    sets.retain(|set| set.iter().any(|one| upload_id(one) != upload_id(set[0])));
    sets.sort_by_key(|set| set[0].student);
    let rows = sets.iter().map(|set| {
        let names: Vec<&str> = set.iter().map(|record| record.name.as_str()).collect();
        vec![Cell::CountWithBar(set.len()), Cell::Text(names.join("; "))]
    });
    Section::new(
        "Identical submissions",
        &["students", "names"],
        rows.collect(),
    )
}
