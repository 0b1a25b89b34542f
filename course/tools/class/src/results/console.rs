//! Prints the progress of `grade folder`. Unlike `print!`, which panics if stdout is a closed pipe,
//! these functions return an error.

use crate::ledger::view::to_terminal_lines;
use anyhow::{Context, Result};
use std::io::Write;
use std::iter;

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

/// Returns the lines that report what changed since the last run: a heading, followed by the
/// indented `changes`. `subject` is "settings" or "grades".
pub fn format_changes(subject: &str, changes: Vec<String>) -> Vec<String> {
    if changes.is_empty() {
        return vec![format!("No {subject} changed since the last run.")];
    }
    let heading = format!("These {subject} changed since the last run:");
    let indented = changes.into_iter().map(|line| format!("  {line}"));
    iter::once(heading).chain(indented).collect()
}
