//! Separates what the code under test printed, as with `println!`, from the test's result, and
//! copies it to the end of the test's log file.
//!
//! The child writes the log file, but only the parent sees that output.

use super::late_output::LateOutput;
use super::output_limit::{OutputLimit, OutputUse};
use super::output_tail::OutputTail;
use crate::protocol::{LATE_OUTPUT_MARKER, RESULT_SEPARATOR, RESUMED_OUTPUT_MARKER};
use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

/// How much of the newest output is kept for the log file.
const MAX_KEPT_BYTES: usize = 4 << 20;

/// The same for a test that runs beside others, of which there may be dozens.
const MAX_KEPT_BYTES_SIDE_BY_SIDE: usize = 1 << 20;

const LOG_SECTION_HEADING: &str =
    "# Output of println! (dprintf! would add the time and the server):";

/// The output of a child.
pub(super) struct PrintedOutput {
    /// The newest part of the output before the result.
    log_tail: OutputTail,
    output_use: OutputUse,
    /// The result has a limit of its own, so that no earlier output can displace it.
    limit: OutputLimit,
    /// The output since the last [`LATE_OUTPUT_MARKER`], until the result begins.
    late: Option<LateOutput>,
    /// How many bytes were passed on before the result, once that is known.
    result_offset: Option<usize>,
}

impl PrintedOutput {
    pub(super) fn new(has_log: bool, output_use: OutputUse) -> PrintedOutput {
        let max_kept_bytes = match (has_log, output_use) {
            (false, _) => 0,
            (true, OutputUse::KeptBesideOthers) => MAX_KEPT_BYTES_SIDE_BY_SIDE,
            (true, _) => MAX_KEPT_BYTES,
        };
        PrintedOutput {
            log_tail: OutputTail::new(max_kept_bytes),
            output_use,
            limit: OutputLimit::new(output_use),
            late: None,
            result_offset: None,
        }
    }

    /// Handles the child's next line, and passes it on without any separator or marker.
    pub(super) fn handle_line(&mut self, line: &[u8], on_output: &mut dyn FnMut(&[u8])) {
        // Each of these may follow an unfinished `print!` on the same line.
        if let Some(text) = line.strip_suffix(RESUMED_OUTPUT_MARKER.as_bytes()) {
            self.end_late_output(on_output);
            return self.handle_line(text, on_output);
        }
        let before_separator = line.strip_suffix(RESULT_SEPARATOR.as_bytes());
        let before_marker = line.strip_suffix(LATE_OUTPUT_MARKER.as_bytes());
        let text = before_separator.or(before_marker).unwrap_or(line);
        if self.late.as_mut().is_none_or(|late| late.admit(text)) {
            self.limit.push(text, on_output);
        }
        if self.result_offset.is_none() {
            self.log_tail.push(text);
            if before_separator.is_some() {
                self.flush(on_output);
            } else if before_marker.is_some() {
                self.end_late_output(on_output);
                self.late = Some(LateOutput::default());
            }
        }
    }

    fn end_late_output(&mut self, on_output: &mut dyn FnMut(&[u8])) {
        if let Some(note) = self.late.take().and_then(LateOutput::into_note) {
            self.limit.push(note.as_bytes(), on_output);
        }
    }

    /// Passes on the output that was held back. Returns how many bytes precede the result, or all
    /// bytes so far if there is no result.
    pub(super) fn flush(&mut self, on_output: &mut dyn FnMut(&[u8])) -> usize {
        self.end_late_output(on_output);
        let limit = std::mem::replace(&mut self.limit, OutputLimit::new(self.output_use));
        let passed_bytes = limit.finish(on_output);
        *self.result_offset.get_or_insert(passed_bytes)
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
        let (dropped_bytes, kept) = self.log_tail.whole_lines();
        let output = String::from_utf8_lossy(kept);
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
        Some(match dropped_bytes {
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
        let mut printed = PrintedOutput::new(true, OutputUse::Printed);
        for line in output.split_inclusive('\n') {
            printed.handle_line(line.as_bytes(), &mut |_| ());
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
    fn result_survives_a_flood_on_either_side() {
        let flood = "some output\n".repeat(100_000);
        let mut output = Vec::new();
        let on_output = &mut |bytes: &[u8]| output.extend_from_slice(bytes);
        let mut printed = PrintedOutput::new(false, OutputUse::KeptBesideOthers);
        for line in format!("{flood}{RESULT_SEPARATOR}FAILED\n{flood}").split_inclusive('\n') {
            printed.handle_line(line.as_bytes(), on_output);
        }
        let offset = printed.flush(on_output);
        assert!(offset < flood.len() && output.len() - offset < flood.len());
        assert!(output[offset..].starts_with(b"FAILED\n"));
    }

    #[test]
    fn a_flood_after_the_pass_hides_neither_a_warning_nor_the_result() {
        let early = "early\n".repeat(100_000);
        let late = "late\n".repeat(100_000);
        let result = "result\n".repeat(100_000);
        let input = format!(
            "{early}{LATE_OUTPUT_MARKER}{late}{LATE_OUTPUT_MARKER}warning: x\n\
             {RESULT_SEPARATOR}{result}"
        );
        let mut output = Vec::new();
        let mut printed = PrintedOutput::new(false, OutputUse::Printed);
        for line in input.split_inclusive('\n') {
            printed.handle_line(line.as_bytes(), &mut |bytes| output.extend(bytes));
        }
        let output = String::from_utf8(output).unwrap();
        let (shown, rest) = output
            .strip_prefix(&early)
            .unwrap()
            .split_once("note: ")
            .unwrap();
        assert!(late.starts_with(shown) && (1..late.len() / 10).contains(&shown.len()));
        assert!(rest.starts_with(&format!("{} bytes", late.len() - shown.len())));
        assert!(rest.ends_with(&format!("\nwarning: x\n{result}")));
    }

    #[test]
    fn only_the_newest_output_is_kept() {
        let section = log_section(&format!("old\n{}\nnew\n", "x".repeat(MAX_KEPT_BYTES - 5)));
        let section = section.unwrap();
        assert!(section.contains("# the first 4 bytes were not kept\nxxx"));
        assert!(section.ends_with("x\nnew\n"));
    }
}
