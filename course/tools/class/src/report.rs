//! The class report: the score distribution, the common failures, and the students who need
//! attention.

use crate::grades::{Grade, Status};
use crate::ledger::{Decision, Ledger};
use crate::results_folder::feedback_file_name;
use crate::table_reader::Row;
use crate::table_writer::to_aligned_text;
use grade::{Reason, escape_html};
use handin::Solution;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

/// How many reasons are shown for the failures of one test.
const MAX_REASONS_PER_TEST: usize = 3;

/// The length of the longest bar in the text report.
const MAX_BAR_CHARS: usize = 60;

/// The width of a bar for the whole class in the HTML report.
const FULL_BAR_EM: f64 = 12.0;

const PAGE_TEMPLATE: &str = include_str!("report.html");

pub struct Report {
    title: String,
    graded_count: usize,
    summary: String,
    /// The sections that have at least one row.
    sections: Vec<Section>,
}

struct Section {
    title: &'static str,
    columns: &'static [&'static str],
    rows: Vec<Vec<Cell>>,
}

enum Cell {
    Text(String),
    /// A student's name, which links to the feedback file.
    Student(String),
    /// A number of students, which is shown with a bar.
    Count(usize),
}

impl Report {
    /// Builds the report. `grades` and `solutions` have one entry for each record in the ledger.
    pub fn new(
        title: String,
        grades: &[Grade],
        all_points: f64,
        ledger: &Ledger,
        solutions: &[Option<Solution>],
    ) -> Report {
        let mut points: Vec<f64> = grades.iter().filter_map(|grade| grade.points).collect();
        points.sort_by(f64::total_cmp);
        let graded_count = points.len();
        let mut summary = format!("{graded_count} of {} students have a score.", grades.len());
        if graded_count > 0 {
            let mean = points.iter().sum::<f64>() / graded_count as f64;
            let median = (points[graded_count / 2] + points[(graded_count - 1) / 2]) / 2.0;
            summary += &format!(" Mean {mean:.1}, median {median} of {all_points} points.");
        }
        let mut sections = vec![
            score_distribution(&points, all_points),
            common_failures(grades),
            review_list(grades, ledger),
            late_submissions(ledger),
            missing_submissions(ledger),
            identical_submissions(ledger, solutions),
        ];
        sections.retain(|section| !section.rows.is_empty());
        Report {
            title,
            graded_count,
            summary,
            sections,
        }
    }

    pub fn to_text(&self) -> String {
        let format_cell = |cell: &Cell| match cell {
            Cell::Text(text) | Cell::Student(text) => text.clone(),
            Cell::Count(count) => format!("{count:>3} {}", "#".repeat(MAX_BAR_CHARS.min(*count))),
        };
        let mut text = format!("{}\n", self.summary);
        for section in &self.sections {
            let header: Row = section.columns.iter().map(|c| c.to_string()).collect();
            let mut rows = vec![header];
            for row in &section.rows {
                rows.push(row.iter().map(format_cell).collect());
            }
            text += &format!("\n{}\n{}", section.title, to_aligned_text(&rows));
        }
        text
    }

    /// Returns a self-contained page.
    pub fn to_html(&self) -> String {
        let mut tables = String::new();
        for section in &self.sections {
            let header = section.columns.join("<th>");
            tables += &format!("<h2>{}</h2>\n<table>\n<tr><th>{header}\n", section.title);
            for row in &section.rows {
                let cells: String = row.iter().map(|cell| self.cell_html(cell)).collect();
                tables += &format!("<tr>{cells}\n");
            }
            tables += "</table>\n";
        }
        PAGE_TEMPLATE
            .replace("@TITLE@", &self.title)
            .replace("@SUMMARY@", &self.summary)
            .replace("@TABLES@", &tables)
    }

    fn cell_html(&self, cell: &Cell) -> String {
        match cell {
            Cell::Text(text) => format!("<td>{}", escape_html(text)),
            Cell::Student(name) => {
                let url = percent_encode(&feedback_file_name(name));
                format!("<td><a href=\"{url}\">{}</a>", escape_html(name))
            }
            Cell::Count(count) => {
                let width = FULL_BAR_EM * *count as f64 / self.graded_count.max(1) as f64;
                format!("<td class=count>{count}<i style=\"width:{width:.2}em\"></i>")
            }
        }
    }
}

fn score_distribution(points: &[f64], all_points: f64) -> Section {
    let tenths = |points: f64| ((points / all_points * 10.0 + 1e-9) as usize).min(10);
    let rows = (0..=10).rev().map(|bucket| {
        let lower_bound = all_points * bucket as f64 / 10.0;
        let count = points.iter().filter(|p| tenths(**p) == bucket).count();
        vec![Cell::Text(lower_bound.to_string()), Cell::Count(count)]
    });
    Section {
        title: "Scores",
        columns: &["points from", "students"],
        rows: rows.collect(),
    }
}

fn common_failures(grades: &[Grade]) -> Section {
    let mut counts_by_test: BTreeMap<&str, BTreeMap<String, usize>> = BTreeMap::new();
    for failure in grades.iter().flat_map(Grade::failures) {
        let counts = counts_by_test.entry(failure.stage).or_default();
        *counts.entry(generalize(failure.reason)).or_default() += 1;
    }
    let mut tests: Vec<_> = counts_by_test.into_iter().collect();
    tests.sort_by_key(|(_, counts)| Reverse(counts.values().sum::<usize>()));
    let mut rows = Vec::new();
    for (test, counts) in tests {
        let total = counts.values().sum();
        let mut reasons: Vec<(String, usize)> = counts.into_iter().collect();
        reasons.sort_by_key(|(_, count)| Reverse(*count));
        for (index, (reason, count)) in reasons.iter().take(MAX_REASONS_PER_TEST).enumerate() {
            let mut row = match index {
                0 => vec![Cell::Text(test.to_string()), Cell::Count(total)],
                _ => vec![Cell::Text(String::new()), Cell::Text(String::new())],
            };
            row.push(Cell::Text(format!("{count} × {reason}")));
            rows.push(row);
        }
    }
    Section {
        title: "Failures",
        columns: &["test", "students", "why"],
        rows,
    }
}

fn review_list(grades: &[Grade], ledger: &Ledger) -> Section {
    let mut rows = Vec::new();
    for (subject, question) in ledger.questions() {
        let reason = format!("needs a correction: {}", question.problem);
        rows.push(vec![Cell::Text(subject.to_string()), Cell::Text(reason)]);
    }
    for grade in grades {
        let grader_error = (grade.status == Status::GraderFailed).then(|| grade.reason.clone());
        if let Some(reason) = grade.review_request().or(grader_error) {
            rows.push(vec![
                Cell::Student(grade.student.clone()),
                Cell::Text(reason),
            ]);
        }
    }
    Section {
        title: "Needs review",
        columns: &["student or file", "why"],
        rows,
    }
}

fn late_submissions(ledger: &Ledger) -> Section {
    let mut rows = Vec::new();
    for record in &ledger.records {
        for attempt in &record.attempts {
            let lateness = attempt.late.lateness;
            let text = match attempt.decision {
                Decision::TooLate => format!("{lateness}, not accepted"),
                Decision::Counts | Decision::Undecided if lateness.is_late() => {
                    lateness.to_string()
                }
                _ => continue,
            };
            rows.push(vec![Cell::Text(record.name.clone()), Cell::Text(text)]);
        }
    }
    Section {
        title: "Late submissions",
        columns: &["student", "how late"],
        rows,
    }
}

fn missing_submissions(ledger: &Ledger) -> Section {
    let records = ledger.records.iter().filter(|one| one.attempts.is_empty());
    let rows = records.map(|record| match record.excused_by {
        Some(_) => vec![Cell::Text(format!("{} (excused)", record.name))],
        None => vec![Cell::Text(record.name.clone())],
    });
    Section {
        title: "No submission",
        columns: &["student"],
        rows: rows.collect(),
    }
}

/// Lists the students who have the same code in different submissions. A group's members share one
/// submission, so they are listed only if another submission has their code.
fn identical_submissions(ledger: &Ledger, solutions: &[Option<Solution>]) -> Section {
    let mut students_by_solution: HashMap<&Solution, Vec<usize>> = HashMap::new();
    for (student, solution) in solutions.iter().enumerate() {
        if let Some(solution) = solution {
            let students = students_by_solution.entry(solution).or_default();
            students.push(student);
        }
    }
    let submission_id = |student: usize| ledger.records[student].counted().map(|one| one.id);
    let mut sets: Vec<Vec<usize>> = students_by_solution.into_values().collect();
    sets.retain(|set| {
        set.iter()
            .any(|&s| submission_id(s) != submission_id(set[0]))
    });
    sets.sort();
    let rows = sets.iter().map(|set| {
        let names: Vec<&str> = set.iter().map(|&s| &*ledger.records[s].name).collect();
        vec![Cell::Count(set.len()), Cell::Text(names.join("; "))]
    });
    Section {
        title: "Identical submissions",
        columns: &["students", "names"],
        rows: rows.collect(),
    }
}

/// Removes the names and numbers of one run from a failure message, so that it reads the same for
/// all students who made the same mistake.
pub fn generalize(reason: &Reason) -> String {
    if let Some(rule) = &reason.rule {
        return rule.clone();
    }
    // For example: simulated with seed 7: thread "client 0": get wrong value, key 0: "x" is missing
    let message = reason.text.lines().next().unwrap_or_default();
    let without_quotes: String = (message.split('"').enumerate())
        .map(|(index, part)| if index % 2 == 0 { part } else { "0" })
        .collect();
    let is_context =
        |part: &&str| part.starts_with("simulated with seed ") || part.starts_with("thread ");
    let mut parts: Vec<&str> = without_quotes.split(": ").skip_while(is_context).collect();
    // A short part such as "deadlock" or "apply error" needs the next one too.
    let is_short = parts.first().is_some_and(|p| p.split(' ').count() < 3);
    parts.truncate(if is_short { 2 } else { 1 });
    // A word such as "UTF-8" is not a number.
    let is_number = |word: &str| {
        word.contains(|c: char| c.is_ascii_digit())
            && !word.contains(|c: char| c.is_ascii_uppercase())
    };
    let headline = parts.join(": ");
    let mut words: Vec<&str> = headline
        .split(' ')
        .map(|word| if is_number(word) { "…" } else { word })
        .collect();
    words.dedup();
    words.join(" ")
}

/// Encodes a file name as a relative URL.
fn percent_encode(name: &str) -> String {
    let encode = |byte: u8| {
        if byte.is_ascii_alphanumeric() || b"-_.".contains(&byte) {
            char::from(byte).to_string()
        } else {
            format!("%{byte:02X}")
        }
    };
    name.bytes().map(encode).collect()
}
