//! Reports each outcome of `make sim` as soon as it is known, so that Ctrl-C loses none.

use super::outcome::TestOutcome;
use crate::terminal::wrap_message;
use anyhow::{Context, Result};
use parking_lot::Mutex;
use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

/// The file from which `make sim` reads the outcomes, which has one JSON object on each line.
pub(super) struct OutcomeLog {
    file: Mutex<File>,
    /// Whether a failure has been printed in full, by this binary or by an earlier one.
    has_shown_failure: AtomicBool,
}

impl OutcomeLog {
    pub(super) fn create(path: &Path, has_shown_failure: bool) -> Result<OutcomeLog> {
        let file =
            File::create(path).with_context(|| format!("cannot write {}", path.display()))?;
        Ok(OutcomeLog {
            file: Mutex::new(file),
            has_shown_failure: AtomicBool::new(has_shown_failure),
        })
    }

    /// Adds an outcome, which replaces any earlier one of the same test.
    pub(super) fn append(&self, outcome: &TestOutcome) {
        let write = || -> Result<()> {
            let line = serde_json::to_string(outcome)? + "\n";
            Ok(self.file.lock().write_all(line.as_bytes())?)
        };
        if let Err(error) = write() {
            eprintln!("warning: the summary will lack {}: {error}", outcome.test);
        }
    }

    /// Returns the text to print for a test that has just finished. Only the first failure is
    /// shown in full, so a later one keeps its output for the summary.
    pub(super) fn take_output(&self, outcome: &mut TestOutcome) -> Vec<u8> {
        let Some(failure) = &outcome.failure else {
            return std::mem::take(&mut outcome.output);
        };
        if self.has_shown_failure.swap(true, Ordering::Relaxed) {
            let first_line = failure.message.lines().next().unwrap_or_default();
            return wrap_message(&format!("\n{}: {first_line}\n", outcome.test)).into_bytes();
        }
        let text = format!("\n{}", outcome.format_failure());
        outcome.output.clear();
        text.into_bytes()
    }
}

/// Returns the last outcome of each test in the log at `path`, or `None` if there is no such file.
pub(super) fn read_outcomes(path: &Path) -> Option<Vec<TestOutcome>> {
    let bytes = fs::read(path).ok()?;
    let lines = serde_json::Deserializer::from_slice(&bytes).into_iter::<TestOutcome>();
    let mut outcomes: Vec<TestOutcome> = Vec::new();
    // Ctrl-C may have cut off the last line.
    for logged in lines.map_while(Result::ok) {
        outcomes.retain(|earlier| earlier.test != logged.test);
        outcomes.push(logged);
    }
    Some(outcomes)
}
