//! Formats the times and wraps the lines of a failure message.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use textwrap::core::Word;
use textwrap::{Options, WordSeparator, WordSplitter};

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
    let options = wrap_options(message_width())
        .initial_indent(prefix)
        .subsequent_indent(&indent)
        .break_words(false);
    textwrap::fill(&join_inseparable_words(text), options).replace(NO_BREAK_SPACE, " ")
}

/// Returns the options for wrapping a failure to `width` columns.
///
/// A line break replaces the spaces at which it falls. So it falls only at a single space, because
/// several in a row may be part of a value.
pub fn wrap_options<'a>(width: usize) -> Options<'a> {
    Options::new(width)
        .word_separator(WordSeparator::Custom(split_at_single_spaces))
        .word_splitter(WordSplitter::NoHyphenation)
}

fn split_at_single_spaces(line: &str) -> Box<dyn Iterator<Item = Word<'_>> + '_> {
    let mut words = Vec::new();
    let mut start = 0;
    for (position, bytes) in line.as_bytes().windows(3).enumerate() {
        if bytes[0] != b' ' && bytes[1] == b' ' && bytes[2] != b' ' {
            words.push(Word::from(&line[start..position + 2]));
            start = position + 2;
        }
    }
    if start < line.len() {
        words.push(Word::from(&line[start..]));
    }
    Box::new(words.into_iter())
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
