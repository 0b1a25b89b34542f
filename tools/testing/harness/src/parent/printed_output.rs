//! Separates what the code under test printed, as with `println!`, from the test's result, and
//! copies it to the end of the test's log file.
//!
//! The child writes the log file, but only the parent sees that output.

use crate::protocol::RESULT_SEPARATOR;
use std::collections::VecDeque;
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// How much of the newest output is kept.
const MAX_KEPT_BYTES: usize = 4 << 20;

const LOG_SECTION_HEADING: &str =
    "# Output of println! (dprintf! would add the time and the server):";

/// The output of a child before its result.
pub(super) struct PrintedOutput {
    /// The newest part of the output.
    bytes: VecDeque<u8>,
    dropped_bytes: usize,
    max_kept_bytes: usize,
    has_result_begun: bool,
}

impl PrintedOutput {
    /// Without a log file, the output is only counted.
    pub(super) fn new(has_log: bool) -> PrintedOutput {
        PrintedOutput {
            bytes: VecDeque::new(),
            dropped_bytes: 0,
            max_kept_bytes: if has_log { MAX_KEPT_BYTES } else { 0 },
            has_result_begun: false,
        }
    }

    /// Handles the child's next line, and returns it without any [`RESULT_SEPARATOR`].
    pub(super) fn handle_line<'a>(&mut self, line: &'a [u8]) -> &'a [u8] {
        // The separator follows an unfinished `print!` on the same line.
        let before_separator = line.strip_suffix(RESULT_SEPARATOR.as_bytes());
        let text = before_separator.unwrap_or(line);
        if !self.has_result_begun {
            self.push(text);
            self.has_result_begun = before_separator.is_some();
        }
        text
    }

    /// Returns how many bytes the child printed before its result.
    pub(super) fn byte_count(&self) -> usize {
        self.dropped_bytes + self.bytes.len()
    }

    fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend(bytes);
        let excess = self.bytes.len().saturating_sub(self.max_kept_bytes);
        self.bytes.drain(..excess);
        self.dropped_bytes += excess;
    }

    /// Appends the output to a log file, unless it consists only of `title_lines`.
    pub(super) fn append_to_log(self, log: &Path, title_lines: &[String]) -> io::Result<()> {
        match self.into_log_section(title_lines) {
            Some(text) => File::options()
                .append(true)
                .open(log)?
                .write_all(text.as_bytes()),
            None => Ok(()),
        }
    }

    fn into_log_section(mut self, title_lines: &[String]) -> Option<String> {
        let output = String::from_utf8_lossy(self.bytes.make_contiguous());
        let mut lines = String::new();
        for line in output.lines() {
            if !line.is_empty() && !title_lines.iter().any(|title| title == line) {
                lines += line;
                lines.push('\n');
            }
        }
        if lines.is_empty() {
            return None;
        }
        Some(match self.dropped_bytes {
            0 => format!("{LOG_SECTION_HEADING}\n{lines}"),
            count => {
                format!("{LOG_SECTION_HEADING}\n# the first {count} bytes were not kept\n{lines}")
            }
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn log_section(output: &str) -> Option<String> {
        let mut printed = PrintedOutput::new(true);
        for line in output.split_inclusive('\n') {
            printed.handle_line(line.as_bytes());
        }
        printed.into_log_section(&["Test: x ...".to_string()])
    }

    #[test]
    fn title_and_result_are_left_out() {
        let result = format!("{RESULT_SEPARATOR}  ... FAILED -- y\nWhy: z\n");
        assert_eq!(log_section(&format!("Test: x ...\n{result}")), None);
        assert_eq!(
            log_section(&format!("early\nTest: x ...\nunfinished{result}")),
            Some(format!("{LOG_SECTION_HEADING}\nearly\nunfinished\n"))
        );
    }

    #[test]
    fn output_that_resembles_the_harness_is_kept() {
        let output = "Testing the vote ...\n  log: [1, 2]\n  ... FAILED to send\nmore\n";
        assert_eq!(
            log_section(output),
            Some(format!("{LOG_SECTION_HEADING}\n{output}"))
        );
    }

    #[test]
    fn only_the_newest_output_is_kept() {
        let section = log_section(&format!("old\n{}\nnew\n", "x".repeat(MAX_KEPT_BYTES - 5)));
        let section = section.unwrap();
        assert!(section.contains("# the first 4 bytes were not kept\nxxx"));
        assert!(section.ends_with("x\nnew\n"));
    }
}
