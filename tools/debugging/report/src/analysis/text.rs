//! Formats the times and wraps the lines of a failure message.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use textwrap::{Options, WordSplitter};

/// The width of a graded test's failure. Autolab shows 88 columns, and a grader's indent takes six.
pub const GRADED_WIDTH_COLUMNS: usize = 82;

const NO_BREAK_SPACE: &str = "\u{a0}";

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
pub fn format_time(time: Duration) -> String {
    format_seconds(time) + " s"
}

/// Returns `prefix` followed by `text`, broken at spaces into lines that are indented past the
/// prefix.
pub(crate) fn wrap_line(prefix: &str, text: &str) -> String {
    let indent = " ".repeat(prefix.len());
    let options = Options::new(message_width())
        .initial_indent(prefix)
        .subsequent_indent(&indent)
        .break_words(false)
        .word_splitter(WordSplitter::NoHyphenation);
    textwrap::fill(&join_inseparable_words(text), options).replace(NO_BREAK_SPACE, " ")
}

/// Replaces the spaces in `text` where a line must not end. A function stays with its place, as in
/// "send (raft.rs:594)" or "raft.rs:594 in send", and a time stays with its unit.
fn join_inseparable_words(text: &str) -> String {
    let words: Vec<&str> = text.split(' ').collect();
    let is_place = |word: &str| word.starts_with('(') && word.contains(".rs:");
    let is_unit = |word: &str| word.trim_end_matches([',', ')']) == "s";
    let groups = words.chunk_by(|word, next| {
        is_place(next) || is_unit(next) || *word == "in" || (word.contains(".rs:") && *next == "in")
    });
    Vec::from_iter(groups.map(|group| group.join(NO_BREAK_SPACE))).join(" ")
}
