//! A test's failure. It stays data, also between processes, until it is displayed.
//!
//! A test's `assert!` or a solution's `panic!` can only supply text. This module turns the
//! optional prefixes of such a message into fields:
//!
//! ```text
//! LABEL: the rest of the headline
//! Why: the diagnosis
//!   help: what to check
//! ```

use crate::analysis::diagnosis::{DIAGNOSIS_PREFIX, Diagnosis};
use crate::analysis::text::{format_time, wrap_line};
use crate::event_history::{EventHistory, Mistake};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::time::Duration;
use tables::Lateness;

/// The heading that is printed after a diagnosis if indented lines follow. Without it, they would
/// look like part of the diagnosis.
const DETAILS_HEADING: &str = "Details of the failure:";

/// The start of the failure message of a test that exceeded its time limit.
pub const TIMEOUT_MESSAGE_PREFIX: &str = "test took longer than";

/// The start of the line that names the first step that did not happen.
const PROGRESS_PREFIX: &str = "Progress: ";

/// The start of a line that names a bug that the failure is not about.
const ALSO_SEEN_PREFIX: &str = "Also seen: ";

/// The start of a line that says what to check.
pub(crate) const HELP_PREFIX: &str = "  help: ";

/// The length at which a [`Failure::label`] is cut off, because a headline can have any length.
const MAX_LABEL_CHARS: usize = 400;

/// What ended a test.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailureKind {
    /// A check of the test or of the harness failed.
    #[default]
    Check,
    /// A check found a [`WrongResult`](tables::WrongResult), which no delay can cause.
    WrongResult,
    /// A thread panicked outside the test's own files.
    Panic,
    /// The test exceeded its time limit.
    Timeout,
    /// Threads were deadlocked, or the simulator could not go on.
    Hang,
    /// Operations took too long, but their results were correct.
    Slow,
    /// A step that the user added does not fit the run. This says nothing about the solution.
    InvalidStep,
    /// The test's process gave no result.
    Unreported,
}

impl FailureKind {
    /// Returns whether a check of the test or of the harness failed.
    pub fn is_check(self) -> bool {
        matches!(self, Self::Check | Self::WrongResult | Self::Slow)
    }
}

/// A diagnosis or a missing step in its final wording.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Explanation {
    /// The text that follows "Why: " or "Progress: ".
    pub summary: String,
    /// The indented lines below it, such as the rule and the help.
    pub body: String,
}

impl Explanation {
    /// Creates an explanation whose summary is the first line of `text`.
    pub fn new(text: &str) -> Explanation {
        let (summary, body) = split_first_line(text);
        Explanation {
            summary: summary.to_string(),
            body: body.to_string(),
        }
    }
}

impl From<&Diagnosis> for Explanation {
    fn from(diagnosis: &Diagnosis) -> Explanation {
        Explanation {
            summary: diagnosis.summary.clone(),
            body: split_first_line(&diagnosis.to_string()).1.to_string(),
        }
    }
}

/// The paths of a test's log file and failure report, or the reason why they were not written.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Artifacts {
    /// Both files were written.
    Drawn {
        /// The path of the log file.
        log: String,
        /// The path of the failure report, which is an HTML file.
        picture: String,
    },
    /// A file could not be written.
    NotDrawn {
        /// The error message.
        why: String,
    },
}

impl fmt::Display for Artifacts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Artifacts::Drawn { log, picture } => write!(f, "  log: {log}\n  picture: {picture}"),
            Artifacts::NotDrawn { why } => write!(f, "  no failure report: {why}"),
        }
    }
}

/// Why a test failed. It displays as the whole message, with its parts in the order of the fields.
/// A part may have several lines, or be empty.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Failure {
    /// What ended the test.
    pub kind: FailureKind,
    /// The delays that can explain the failure. See [`Failure::describe_lateness`].
    pub lateness: Option<Lateness>,
    /// One line that says what went wrong.
    pub headline: String,
    /// Where progress stopped, if the test waited in vain. Its body has a help only if there is no
    /// diagnosis.
    pub progress: Option<Explanation>,
    /// The cause, if it is known.
    pub diagnosis: Option<Explanation>,
    /// Further facts from the test, and the backtrace.
    pub details: String,
    /// The table of servers and the table of RPCs.
    #[serde(default)]
    pub tables: String,
    /// Bugs that the failure is not about.
    pub notes: String,
    /// Facts that are too long for a terminal, such as a full thread dump.
    pub appendix: String,
    /// The events that led to the failure, and the command that opens a debugger.
    pub events: String,
    /// The kind of bug, if a checker made the diagnosis. It is not displayed.
    pub mistake: Option<Mistake>,
    /// The first line of the original message up to its first colon, such as "Election Safety".
    /// It is displayed only as part of the headline.
    pub label: String,
    /// The test's earlier warnings. They are not displayed, because the test has printed them.
    pub warnings: Vec<String>,
    /// The log file and the failure report, if the test tried to write them. They are displayed
    /// separately, because they are written after the message is printed.
    pub files: Option<Artifacts>,
    /// If a check got more time in vain and the failure is still to be explained, the time of the
    /// check's first deadline. It is not displayed.
    #[serde(default)]
    pub missed_deadline: Option<Duration>,
    /// How long the check waited after that deadline. It is not displayed.
    #[serde(default)]
    pub overtime: Duration,
}

impl Failure {
    /// Creates a failure whose headline is the first line of `message`. The rest are its details.
    pub fn new(kind: FailureKind, message: &str) -> Failure {
        let (headline, details) = split_first_line(message.trim_end());
        let label = headline
            .split_once(": ")
            .map_or(headline, |(label, _)| label);
        Failure {
            kind,
            label: label.chars().take(MAX_LABEL_CHARS).collect(),
            headline: headline.to_string(),
            details: details.to_string(),
            ..Failure::default()
        }
    }

    /// Like [`new`](Self::new), for the message of a test that a course may have written. Such a
    /// test states a diagnosis by starting the second line with "Why: ".
    pub fn from_message(message: &str) -> Failure {
        let mut failure = Failure::new(FailureKind::Check, message);
        if let Some(text) = failure.details.strip_prefix(DIAGNOSIS_PREFIX) {
            failure.diagnosis = Some(Explanation::new(text));
            failure.details.clear();
        }
        failure
    }

    /// Creates the failure for a panic outside the test's own files.
    pub fn from_panic(thread: &str, message: &str) -> Failure {
        Failure {
            kind: FailureKind::Panic,
            label: Failure::from_message(message).label,
            ..Failure::from_message(&format!("thread \"{thread}\": {message}"))
        }
    }

    /// Returns whether the machine's delays can explain the failure.
    pub fn is_machine_late(&self) -> bool {
        self.lateness.is_some_and(|late| !late.is_self_inflicted)
    }

    /// Returns the lines that precede the message of a late run, or else nothing.
    pub fn describe_lateness(&self) -> String {
        let note = self.lateness.map(|lateness| format!("{lateness}\n"));
        note.unwrap_or_default()
    }

    /// Sets the diagnosis.
    pub fn with_diagnosis(mut self, diagnosis: Option<&Diagnosis>) -> Failure {
        self.set_diagnosis(diagnosis);
        self
    }

    fn set_diagnosis(&mut self, diagnosis: Option<&Diagnosis>) {
        self.diagnosis = diagnosis.map(Explanation::from);
        if let Some(note) = diagnosis.and_then(|one| one.assumptions.as_ref()) {
            self.appendix = join_parts(&[&wrap_line("  note: ", note), &self.appendix]);
        }
    }

    /// Adds lines after the other details.
    pub fn add_details(&mut self, lines: &str) {
        self.details = join_parts(&[&self.details, lines.trim_end()]);
    }

    /// Adds a line after the other notes.
    pub fn add_note(&mut self, line: &str) {
        self.notes = join_parts(&[&self.notes, line]);
    }

    /// Removes the last detail that is not the test's help, but never the first. Returns whether
    /// there was one.
    pub(crate) fn remove_last_detail(&mut self) -> bool {
        let mut lines = Vec::from_iter(self.details.lines());
        let last = lines
            .iter()
            .rposition(|line| !line.starts_with(HELP_PREFIX));
        let Some(position @ 1..) = last else {
            return false;
        };
        lines.remove(position);
        self.details = lines.join("\n");
        true
    }

    /// Adds what the checkers found. A failure that already has a diagnosis keeps it.
    pub fn add_findings(&mut self, history: &EventHistory) {
        self.mistake = history.mistake.clone();
        if self.diagnosis.is_none() {
            self.set_diagnosis(history.diagnosis.as_ref());
        }
        let is_late = self.is_machine_late();
        self.progress = history.stall.as_ref().map(|stall| Explanation {
            summary: stall.sentence.clone(),
            body: match (stall.help, &self.diagnosis) {
                (Some(help), None) if !is_late => wrap_line(HELP_PREFIX, help),
                _ => String::new(),
            },
        });
        if !history.shows_naming_advice {
            self.appendix = join_parts(&[&self.appendix, &history.naming_advice]);
        }
        if let Some(note) = &history.note {
            self.add_note(&wrap_line("  note: ", note));
        }
        for (summary, evidence) in &history.also_seen {
            self.add_note(&wrap_line(ALSO_SEEN_PREFIX, summary));
            for event in evidence {
                let prefix = format!("  {}  ", format_time(event.at));
                self.add_note(&wrap_line(&prefix, &event.description));
            }
        }
    }

    /// Returns the headline and the [reason](Self::reason). For a timeout with a diagnosis, the
    /// headline adds nothing and is left out.
    pub fn summary(&self) -> String {
        match (&self.diagnosis, self.kind) {
            (Some(_), FailureKind::Timeout) => self.reason(),
            _ => join_parts(&[&self.headline, &self.reason()]),
        }
    }

    /// Returns the first line of the diagnosis, or else the line that says where progress stopped.
    /// It is empty if there is neither.
    pub fn reason(&self) -> String {
        match (&self.diagnosis, &self.progress) {
            (Some(diagnosis), _) => format!("{DIAGNOSIS_PREFIX}{}", diagnosis.summary),
            (None, Some(progress)) => format!("{PROGRESS_PREFIX}{}", progress.summary),
            (None, None) => String::new(),
        }
    }

    /// Returns every part of the message in order, for a caller that limits their length.
    pub fn parts_mut(&mut self) -> Vec<&mut String> {
        let mut parts = vec![&mut self.headline];
        for one in self.progress.iter_mut().chain(&mut self.diagnosis) {
            parts.extend([&mut one.summary, &mut one.body]);
        }
        parts.extend([
            &mut self.details,
            &mut self.tables,
            &mut self.notes,
            &mut self.appendix,
            &mut self.events,
        ]);
        parts
    }
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut explanation = String::new();
        if let Some(progress) = &self.progress {
            let sentence = wrap_line(PROGRESS_PREFIX, &progress.summary);
            explanation = join_parts(&[&sentence, &progress.body]);
        }
        if let Some(diagnosis) = &self.diagnosis {
            explanation = join_parts(&[&explanation, &self.reason(), &diagnosis.body]);
        }
        let mut parts = vec![self.headline.as_str(), &explanation];
        if !explanation.is_empty() && self.details.starts_with(' ') {
            parts.push(DETAILS_HEADING);
        }
        parts.extend([self.details.as_str(), self.tables.trim_end(), &self.notes]);
        if !self.appendix.is_empty() {
            parts.extend(["Further details:", &self.appendix]);
        }
        parts.push(&self.events);
        f.write_str(&join_parts(&parts))
    }
}

fn split_first_line(text: &str) -> (&str, &str) {
    text.split_once('\n').unwrap_or((text, ""))
}

/// Puts each part that is not empty on lines of its own.
fn join_parts(parts: &[&str]) -> String {
    Vec::from_iter(parts.iter().copied().filter(|part| !part.is_empty())).join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn diagnosis(summary: &str) -> Diagnosis {
        Diagnosis::new(summary.to_string(), "a rule")
    }

    #[test]
    fn failure_with_a_diagnosis_gets_no_second_one() {
        let mut failure = Failure::new(FailureKind::Timeout, "too long\n  a stuck call")
            .with_diagnosis(Some(&diagnosis("lock held")));
        failure.add_findings(&EventHistory {
            diagnosis: Some(diagnosis("no timeout")),
            ..EventHistory::default()
        });
        assert_eq!(
            failure.to_string(),
            format!("too long\nWhy: lock held\n  rule: a rule\n{DETAILS_HEADING}\n  a stuck call")
        );
    }

    #[test]
    fn assumptions_are_only_in_the_appendix() {
        let diagnosis = diagnosis("d").with_assumptions("this assumes that".to_string());
        let failure = Failure::default().with_diagnosis(Some(&diagnosis));
        assert_eq!(failure.appendix, "  note: this assumes that");
        assert_eq!(failure.diagnosis.unwrap().body, "  rule: a rule");
    }

    #[test]
    fn summary_keeps_the_diagnosis_and_drops_a_timeout_line() {
        let mut failure = Failure::from_message("a\nWhy: x\n  y");
        assert_eq!(failure.summary(), "a\nWhy: x");
        failure.kind = FailureKind::Timeout;
        assert_eq!(failure.summary(), "Why: x");
        assert_eq!(Failure::new(FailureKind::Timeout, "a\n  y").summary(), "a");
    }
}
