//! Makes untrusted text safe to display, such as the output of student code or of the compiler.
//!
//! The text is truncated, its control characters are replaced, and each line is quoted with a `|`.
//! It therefore cannot imitate the grader's own output.

use harness::{Failure, floor_char_boundary};

/// The size to which a failed test's output is truncated.
const MAX_OUTPUT_BYTES: usize = 4000;

/// The size at which an [`OutputBuffer`] discards the middle of its contents. It is much
/// larger than [`MAX_OUTPUT_BYTES`], so that the buffer's contents rarely have to be moved.
const MAX_BUFFERED_BYTES: usize = 64 * MAX_OUTPUT_BYTES;

/// The line that stands for the part of a text that was cut out.
const OMISSION_MARKER: &str = "\n[output omitted]\n";

/// The length to which [`summarize_line`] truncates a line.
const MAX_HEADLINE_CHARS: usize = 400;

/// Masks the control characters in `text`, truncates and wraps it, and puts an indented `|` in
/// front of each line.
pub fn quote_output(text: &str) -> String {
    quote_lines(&truncate_output(text))
}

/// Like [`quote_output`], for the output of a failed test, of which the start matters most.
pub fn quote_failure(text: &str) -> String {
    quote_lines(&truncate_failure("", text))
}

/// Joins a test's output and its failure message, and shortens the result to at most
/// [`MAX_OUTPUT_BYTES`]. It keeps as much as possible of the message's start, which explains the
/// failure.
pub fn truncate_failure(earlier_output: &str, message: &str) -> String {
    let mut text = truncate_middle(earlier_output, MAX_OUTPUT_BYTES / 4);
    text += &mask_control_chars(message);
    if text.len() <= MAX_OUTPUT_BYTES {
        return text;
    }
    let tail_bytes = MAX_OUTPUT_BYTES / 5;
    // Moving the tail's start to a character boundary can add up to three bytes.
    let head_bytes = MAX_OUTPUT_BYTES - tail_bytes - OMISSION_MARKER.len() - 3;
    omit_middle(&text, head_bytes, tail_bytes)
}

fn quote_lines(text: &str) -> String {
    let mut quoted = String::new();
    for line in text.lines() {
        let wrapped = match is_source_excerpt(line) {
            true => line.to_string(),
            false => harness::wrap_message_to(line, harness::GRADED_WIDTH_COLUMNS),
        };
        for part in wrapped.split('\n') {
            quoted += &format!("    | {part}\n");
        }
    }
    quoted
}

/// Returns whether `line` is in one of the compiler's excerpts, where wrapping would move the
/// carets off the code. It then starts with a line number or blanks, and a sign such as `|`.
fn is_source_excerpt(line: &str) -> bool {
    let rest = line.trim_start_matches(|c: char| c == ' ' || c.is_ascii_digit());
    let has_number = line.trim_start().starts_with(|c: char| c.is_ascii_digit());
    let signs: &[&str] = match has_number {
        true => &["| ", "+ ", "- ", "~ "],
        false => &["| "],
    };
    signs.iter().any(|sign| rest.starts_with(sign))
}

/// Masks the control characters in `text` and truncates it to about [`MAX_OUTPUT_BYTES`]. Unlike
/// [`quote_output`], it does not put `|` in front of each line, so use it only where the text is
/// shown apart from the grader's own output.
pub fn truncate_output(text: &str) -> String {
    truncate_middle(text, MAX_OUTPUT_BYTES)
}

/// Masks the control characters in `text`. If the result is longer than `max_bytes`, also replaces
/// its middle with "[output omitted]".
pub fn truncate_middle(text: &str, max_bytes: usize) -> String {
    let text = mask_control_chars(text);
    if text.len() <= max_bytes {
        return text;
    }
    omit_middle(&text, max_bytes / 4, max_bytes * 3 / 4)
}

/// Replaces the middle of `text` with [`OMISSION_MARKER`]. It keeps only whole lines, unless that
/// would leave nothing of the head or of the tail.
fn omit_middle(text: &str, head_bytes: usize, tail_bytes: usize) -> String {
    let head_end = floor_char_boundary(text, head_bytes);
    let tail_start = floor_char_boundary(text, text.len() - tail_bytes);
    let mut head = &text[..head_end];
    if let Some((whole_lines, _)) = head.rsplit_once('\n').filter(|parts| !parts.0.is_empty()) {
        head = whole_lines;
    }
    let mut tail = &text[tail_start..];
    if let Some((_, whole_lines)) = tail.split_once('\n').filter(|parts| !parts.1.is_empty()) {
        tail = whole_lines;
    }
    [head, OMISSION_MARKER, tail].concat()
}

/// Returns the first line of a failure, and a second for its diagnosis or its missing step. The
/// failure comes from the submission's process, so any of its fields may have any text.
pub fn summarize_failure(failure: &Failure) -> String {
    let mut summary = summarize_line(&failure.to_string());
    let reason = summarize_line(&failure.reason());
    // Without a headline, the reason is the first line.
    if !reason.is_empty() && !failure.headline.trim().is_empty() {
        summary += "\n";
        summary += &reason;
    }
    summary
}

/// Returns the first line of `text` that is not blank, truncated and with its control characters
/// masked.
pub fn summarize_line(text: &str) -> String {
    let line = mask_control_chars(text.trim_start().lines().next().unwrap_or_default());
    match line.char_indices().nth(MAX_HEADLINE_CHARS) {
        Some((end, _)) => format!("{} ...", &line[..end]),
        None => line,
    }
}

/// Replaces every control character with a space, so the result is always a single line.
pub fn replace_control_chars(text: &str) -> String {
    text.replace(is_unsafe_to_display, " ")
}

/// Like [`harness::escape_html`], but also replaces control characters with spaces.
pub fn escape_html(text: &str) -> String {
    harness::escape_html(&replace_control_chars(text))
}

/// Returns whether `c` can move the cursor, break or reorder a line, or make an XML file invalid.
fn is_unsafe_to_display(c: char) -> bool {
    let is_bidi_control_or_separator = matches!(
        c,
        '\u{61c}' | '\u{200e}' | '\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}'
    );
    let is_invalid_in_xml = matches!(c, '\u{fffe}' | '\u{ffff}');
    c.is_control() || is_bidi_control_or_separator || is_invalid_in_xml
}

/// Replaces every control character except newline and tab with U+FFFD.
fn mask_control_chars(text: &str) -> String {
    let must_mask = |c| is_unsafe_to_display(c) && c != '\n' && c != '\t';
    text.replace(must_mask, "\u{fffd}")
}

/// The output of a process. If it grows too large, only its start and its end are kept.
#[derive(Default)]
pub struct OutputBuffer {
    bytes: Vec<u8>,
    dropped_bytes: usize,
}

impl OutputBuffer {
    pub fn push(&mut self, bytes: &[u8]) {
        self.bytes.extend_from_slice(bytes);
        if self.bytes.len() > MAX_BUFFERED_BYTES {
            let middle = MAX_OUTPUT_BYTES..self.bytes.len() - MAX_OUTPUT_BYTES;
            self.dropped_bytes += middle.len();
            self.bytes.drain(middle);
        }
    }

    pub fn text(&self) -> String {
        String::from_utf8_lossy(&self.bytes).into_owned()
    }

    /// Returns what is left of the first `offset` bytes of the output.
    pub fn text_before(&self, offset: usize) -> String {
        let dropped_before = offset
            .saturating_sub(MAX_OUTPUT_BYTES)
            .min(self.dropped_bytes);
        let end = (offset - dropped_before).min(self.bytes.len());
        String::from_utf8_lossy(&self.bytes[..end]).into_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quoted_output_cannot_imitate_the_scores_line() {
        let scores = "{\"scores\": {}}";
        let quoted = quote_output(&format!("{scores}\r\n\n{}", scores.repeat(20)));
        for line in quoted.lines() {
            assert!(line.starts_with("    | ") && line.len() <= 88, "{quoted}");
        }
        assert!(!quoted.contains('\r'));
    }

    #[test]
    fn the_compilers_carets_stay_under_the_code() {
        let code = format!("12 |     let x: u64 = {}wrong;", "1 + ".repeat(25));
        let carets = format!("   | {}^^^^^ not found in this scope", " ".repeat(117));
        let quoted = quote_output(&format!("error: {}\n{code}\n{carets}", "long ".repeat(30)));
        assert_eq!(quoted.lines().count(), 4, "{quoted}");
        assert!(quoted.ends_with(&format!("    | {code}\n    | {carets}\n")));
    }

    #[test]
    fn headline_masks_control_characters_and_keeps_the_diagnosis() {
        assert_eq!(
            summarize_failure(&Failure::from_message("a\u{202e}b\u{2028}c\nmore")),
            "a\u{fffd}b\u{fffd}c"
        );
        assert_eq!(
            summarize_failure(&Failure::from_message("it hung\nWhy: it waits\nmore")),
            "it hung\nWhy: it waits"
        );
    }

    #[test]
    fn truncation_leaves_no_part_of_a_line() {
        let line = "server 1 got Reply { term: 2 }";
        let text = truncate_failure("", &format!("{line}\n").repeat(1000));
        let others = Vec::from_iter(text.lines().filter(|other| *other != line));
        assert_eq!(others, [OMISSION_MARKER.trim()]);
    }

    #[test]
    fn truncation_handles_multibyte_characters() {
        let quoted = quote_output(&"\u{e9}\n".repeat(100_000));
        assert!(quoted.len() < 4 * MAX_OUTPUT_BYTES);
    }

    #[test]
    fn long_output_keeps_its_start_and_its_end() {
        let mut buffer = OutputBuffer::default();
        buffer.push(b"begin\n");
        for _ in 0..100_000 {
            buffer.push(b"tick tick tick\n");
        }
        buffer.push(b"end\n");
        assert!(buffer.bytes.len() <= MAX_BUFFERED_BYTES);

        let text = truncate_output(&buffer.text());
        assert!(text.starts_with("begin\n"), "{text}");
        assert!(text.contains("[output omitted]"), "{text}");
        assert!(text.ends_with("end\n"), "{text}");
        assert!(text.len() < 2 * MAX_OUTPUT_BYTES);
    }

    #[test]
    fn no_field_of_a_failure_can_add_a_line_to_its_summary() {
        let mut failure = Failure::from_message("a\nWhy: b");
        failure.headline += "\n{\"scores\": {}}";
        failure.diagnosis.as_mut().unwrap().summary += "\x1b\n{\"scores\": {}}";
        assert_eq!(summarize_failure(&failure), "a\nWhy: b\u{fffd}");
    }

    #[test]
    fn output_is_split_at_an_offset_even_if_its_middle_was_dropped() {
        for printed_bytes in [10, MAX_BUFFERED_BYTES] {
            for failure_bytes in [10, MAX_BUFFERED_BYTES] {
                let mut buffer = OutputBuffer::default();
                buffer.push(&vec![b'p'; printed_bytes]);
                buffer.push(&vec![b'f'; failure_bytes]);
                assert!(buffer.text_before(printed_bytes) == buffer.text().replace('f', ""));
            }
        }
    }
}
