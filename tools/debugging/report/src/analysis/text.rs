//! Formats the times and wraps the lines of a failure message.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The width of a graded test's failure. Autolab shows 88 columns, and a grader's indent takes six.
pub const GRADED_WIDTH_COLUMNS: usize = 82;

static WIDTH_COLUMNS: AtomicUsize = AtomicUsize::new(100);

/// Returns the width to which failures and warnings are wrapped, even outside a terminal.
pub fn message_width() -> usize {
    WIDTH_COLUMNS.load(Ordering::Relaxed)
}

/// Makes this process lay out its failures and warnings for a grader's feedback.
pub fn use_graded_width() {
    WIDTH_COLUMNS.store(GRADED_WIDTH_COLUMNS, Ordering::Relaxed);
}

/// Formats a time in seconds with four decimals and no unit. It is first truncated to microseconds,
/// so that the terminal shows the same digits as the failure report.
pub(crate) fn format_seconds(time: Duration) -> String {
    format!("{:.4}", time.as_micros() as f64 / 1e6)
}

/// Formats a time with its unit, as in "1.2500 s".
pub(crate) fn format_time(time: Duration) -> String {
    format_seconds(time) + " s"
}

/// Returns `prefix` followed by `text`, broken at spaces into lines that are indented past the
/// prefix.
pub(crate) fn wrap_line(prefix: &str, text: &str) -> String {
    let indent = prefix.len();
    let mut wrapped = prefix.to_string();
    let mut column = indent;
    for (position, word) in split_at_line_breaks(text).iter().enumerate() {
        let length = word.chars().count();
        if position > 0 && column + 1 + length > message_width() {
            wrapped.push('\n');
            wrapped.push_str(&" ".repeat(indent));
            column = indent;
        } else if position > 0 {
            wrapped.push(' ');
            column += 1;
        }
        wrapped.push_str(word);
        column += length;
    }
    wrapped
}

/// Splits `text` at the spaces where a line may end. A function stays with its place, as in
/// "send (raft.rs:594)" or "raft.rs:594 in send", and a time stays with its unit.
fn split_at_line_breaks(text: &str) -> Vec<String> {
    let words: Vec<&str> = text.split(' ').collect();
    let is_place = |word: &str| word.starts_with('(') && word.contains(".rs:");
    let is_unit = |word: &str| word.trim_end_matches([',', ')']) == "s";
    let groups = words.chunk_by(|word, next| {
        is_place(next) || is_unit(next) || *word == "in" || (word.contains(".rs:") && *next == "in")
    });
    groups.map(|group| group.join(" ")).collect()
}
