//! Presents the ledger to the instructor: as a table, as a summary, and as a list of doubts.

use crate::import::discover::DiscoveredFiles;
use crate::ledger::attempt::{Attempt, Decision};
use crate::ledger::attempt_rule::AttemptRule;
use crate::ledger::corrections::describe_correction_line;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::model::lateness::{LatePolicy, LateRule, Lateness, format_time};
use crate::model::lms::COURSE_SYSTEMS;
use crate::model::submission::{Submission, relative_path};
use crate::tables::reader::Row;
use grade::replace_control_chars;
use std::path::Path;

/// How many names a line of the summary shows.
const MAX_NAMES_PER_LINE: usize = 10;

const COLUMN_NAMES: [&str; 9] = [
    "student",
    "file",
    "time",
    "days late",
    "counts",
    "student from",
    "lateness from",
    "decision",
    "corrections",
];

/// Returns the ledger as a table with a header. Each student has one row per upload, or a single
/// row if there is no upload. Uploads that belong to no student come last.
pub fn format_table(ledger: &Ledger, policy: &LatePolicy) -> Vec<Row> {
    let format_time = |submission: &Submission| match submission.time {
        Some(time) => format_time(&time.timestamp.to_zoned_datetime(policy.zone.clone())),
        None => String::new(),
    };
    let to_row = |cells: [&str; 9]| -> Row { cells.map(str::to_string).into() };
    let mut rows = vec![to_row(COLUMN_NAMES)];
    for record in &ledger.records {
        let name = &record.name;
        let notes = &describe_corrections(record);
        if record.attempts.is_empty() {
            rows.push(to_row([
                name,
                "",
                "",
                "",
                "",
                "",
                "",
                "no submission",
                notes,
            ]));
        }
        for attempt in &record.attempts {
            let days_late = match attempt.lateness() {
                Lateness::Days(days) => days.to_string(),
                Lateness::LateByUnknownDays => "1 or more".to_string(),
                Lateness::Unknown => "unknown".to_string(),
            };
            let (counts, decision) = describe_decision(record, attempt);
            rows.push(to_row([
                name,
                &attempt.file,
                &format_time(&attempt.submission),
                &days_late,
                counts,
                &attempt.claim.source,
                &attempt.late_finding.source,
                &decision,
                notes,
            ]));
        }
    }
    for unowned in &ledger.unowned {
        let (counts, decision) = if unowned.is_discarded {
            ("no", "discarded")
        } else if unowned.submission.is_missing() {
            ("no", "missing")
        } else {
            ("undecided", "no owner")
        };
        let file = &unowned.file;
        let time = &format_time(&unowned.submission);
        let source = &unowned.source;
        rows.push(to_row([
            "", file, time, "", counts, source, "", decision, "",
        ]));
    }
    rows
}

/// Returns the ledger's "counts" and "decision" cells for an attempt. They say whether it is
/// graded, and why.
fn describe_decision(record: &StudentRecord, attempt: &Attempt) -> (&'static str, String) {
    let is_excused = record.excused_by.is_some();
    let (counts, reason) = match attempt.decision {
        Decision::Counts | Decision::Undecided if is_excused => ("no", "excused"),
        Decision::Counts if record.is_chosen_by_instructor => ("yes", "chosen"),
        Decision::Counts if record.attempts.len() == 1 => ("yes", "only submission"),
        Decision::Counts if record.needs_more_tests() => {
            ("yes", "unless another attempt earns more")
        }
        Decision::Counts if record.is_chosen_by_points => ("yes", "most points"),
        Decision::Counts if record.rule == Some(AttemptRule::OnTime) => ("yes", "last on time"),
        Decision::Counts => ("yes", "newest accepted"),
        Decision::NoSolution => ("no", "no solution"),
        Decision::Unreadable => ("no", "unreadable or ambiguous"),
        Decision::Superseded => ("no", "superseded"),
        Decision::SameSolution => ("no", "same solution as before"),
        Decision::OtherAccountAssigned => ("no", "another file was assigned"),
        Decision::NotChosen => ("no", "another file was chosen"),
        Decision::Discarded => ("no", "discarded"),
        Decision::Inactive => ("no", "not the active version"),
        Decision::OtherBranch => ("no", "on another branch"),
        Decision::StaffCommit => ("no", "the staff's code"),
        Decision::TooLate => ("no", "too late"),
        Decision::Undecided => ("undecided", "needs a correction"),
    };
    let mut text = reason.to_string();
    if let Some(verdict) = &attempt.verdict
        && matches!(attempt.decision, Decision::Counts | Decision::Discarded)
    {
        text += &format!(" ({})", describe_correction_line(verdict.line));
    }
    if attempt.is_unsubmitted {
        text += "; not submitted";
    }
    if let Some(cause) = &attempt.submission.missing_because {
        text += &format!("; missing: {cause}");
    }
    (counts, text)
}

fn describe_corrections(record: &StudentRecord) -> String {
    let mut notes = Vec::new();
    if let Some(source) = &record.excused_by {
        notes.push(format!("excused ({source})"));
    }
    if let Some(points) = &record.corrections.adjustment {
        notes.push(format!(
            "adjustment {:+} ({})",
            points.value,
            points.source()
        ));
    }
    if let Some(points) = &record.corrections.confirmed {
        notes.push(format!("confirmed {} ({})", points.value, points.source()));
    }
    if let Some(comment) = &record.corrections.comment {
        notes.push(format!(
            "comment {:?} ({})",
            comment.value,
            comment.source()
        ));
    }
    notes.join("; ")
}

/// Returns a summary of the submissions in `folder`. It counts them, and names the students who
/// submitted late, more than once or not at all.
pub fn format_summary(
    ledger: &Ledger,
    found: &DiscoveredFiles,
    folder: &Path,
    policy: &LatePolicy,
) -> String {
    let mut lines = Vec::new();
    if let Some(deadline) = policy.describe_deadline() {
        lines.push(format!("Deadline: {deadline}"));
    }
    lines.push(format!("Late policy: {}", policy.describe_penalty()));
    if policy.rule == LateRule::WithoutDeadline {
        lines.push("  Nothing shows which submissions are late, because there is no --due.".into());
    }
    lines.push(format!("Students: {}", ledger.records.len()));
    for system in &COURSE_SYSTEMS {
        let count = found
            .submissions
            .iter()
            .filter(|s| s.system == system && !s.is_missing())
            .count();
        if count > 0 {
            lines.push(format!("Submissions ({}): {count}", system.name));
        }
    }
    let names = |is_match: &dyn Fn(&StudentRecord) -> bool| -> Vec<String> {
        let records = ledger.records.iter().filter(|record| is_match(record));
        records.map(|record| record.name.clone()).collect()
    };
    let is_late = |record: &StudentRecord| record.graded_attempt().is_some_and(Attempt::is_late);
    let has_no_time = |record: &StudentRecord| {
        policy.deadline.is_some()
            && record
                .graded_attempt()
                .is_some_and(|a| a.submission.time.is_none())
    };
    let ignored_files = found.ignored_files.iter();
    let ignored_files = ignored_files.map(|p| relative_path(p, folder)).collect();
    for (label, names) in [
        ("Submitted more than once", names(&|r| r.attempts.len() > 1)),
        ("Late", names(&is_late)),
        (
            "Lateness is from a status or mark, not from --due",
            names(&has_no_time),
        ),
        ("No submission", names(&|r| !r.has_submission())),
        ("Excused", names(&|r| r.excused_by.is_some())),
        ("Ignored files", ignored_files),
    ] {
        if !names.is_empty() {
            lines.push(format!(
                "{label} ({}): {}",
                names.len(),
                abbreviate_names(&names)
            ));
        }
    }
    to_terminal_lines(&lines)
}

/// Returns the text that lists what the ledger leaves open before any test has run.
pub fn format_doubts(ledger: &Ledger) -> String {
    let mut lines = Vec::new();
    for record in &ledger.records {
        if let Some(doubt) = &record.doubt {
            lines.push(format!("  {}: {}", record.name, doubt.fact));
        }
    }
    for unowned in ledger.unowned.iter().filter(|one| one.is_reported) {
        lines.push(format!("  {}: {}", unowned.file, unowned.source));
    }
    if !lines.is_empty() {
        let heading = "When you grade, the run asks about any of these that can change a grade:";
        lines.splice(0..0, [String::new(), heading.to_string()]);
    }
    to_terminal_lines(&lines)
}

/// Returns the text that warns the instructor about corrections without an effect. It also includes
/// `edits`, the warnings about generated files that were edited by hand.
pub fn format_notices(ledger: &Ledger, edits: Vec<String>) -> String {
    let notices = ledger.notices.iter().chain(&edits);
    let mut lines: Vec<String> = notices.map(|notice| format!("  {notice}")).collect();
    if !lines.is_empty() {
        lines.splice(0..0, [String::new(), "Check these edits:".to_string()]);
    }
    to_terminal_lines(&lines)
}

/// Joins `names` with semicolons. A long list is cut short, and ends with "and N more".
pub fn abbreviate_names(names: &[String]) -> String {
    match names.split_at_checked(MAX_NAMES_PER_LINE) {
        Some((shown, rest)) if !rest.is_empty() => {
            format!("{} and {} more", shown.join("; "), rest.len())
        }
        _ => names.join("; "),
    }
}

/// Joins lines that may contain students' text into output that is safe to print.
pub fn to_terminal_lines(lines: &[String]) -> String {
    let to_line = |line: &String| replace_control_chars(line) + "\n";
    lines.iter().map(to_line).collect()
}
