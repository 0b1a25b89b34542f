//! Prints the progress of `grade folder`. Unlike `print!`, which panics if stdout is a closed pipe,
//! these functions return an error.

use crate::ledger::view::to_terminal_lines;
use anyhow::{Context, Result};
use std::collections::{BTreeMap, BTreeSet};
use std::io::Write;

/// The standard output, or a buffer in tests.
pub struct Console<'a>(pub &'a mut (dyn Write + Send));

impl Console<'_> {
    /// Prints `text`, which must already be safe for a terminal.
    pub fn print(&mut self, text: &str) -> Result<()> {
        let result = self.0.write_all(text.as_bytes());
        result
            .and_then(|()| self.0.flush())
            .context("The run stopped, because it cannot write to its output")
    }

    /// Prints each line with its control characters replaced, because it may contain text that a
    /// student chose.
    pub fn print_lines(&mut self, lines: &[String]) -> Result<()> {
        self.print(&to_terminal_lines(lines))
    }

    pub fn print_line(&mut self, line: impl Into<String>) -> Result<()> {
        self.print_lines(&[line.into()])
    }
}

/// Returns the lines that report what changed since the last run: a heading, followed by each value
/// that differs. `subject` is "settings" or "grades", and `absent` stands for a missing value.
pub fn format_changes<T: ToString>(
    subject: &str,
    absent: &str,
    previous: &BTreeMap<String, T>,
    current: &BTreeMap<String, T>,
) -> Vec<String> {
    let names: BTreeSet<&String> = previous.keys().chain(current.keys()).collect();
    let mut lines = Vec::new();
    for name in names {
        let old = previous.get(name).map_or(absent.into(), T::to_string);
        let new = current.get(name).map_or(absent.into(), T::to_string);
        if old != new {
            lines.push(format!("  {name}: {old} -> {new}"));
        }
    }
    if lines.is_empty() {
        return vec![format!("No {subject} changed since the last run.")];
    }
    lines.insert(0, format!("These {subject} changed since the last run:"));
    lines
}
