//! Shortens the times, types and messages in the tables.

use std::time::Duration;

const MAX_VALUE_CHARS: usize = 20;

/// A line is not broken in its first columns, because the rest would not get shorter.
const MIN_LINE_COLUMNS: usize = 22;

pub(crate) fn seconds(time: Duration) -> String {
    format!("{:.1}", time.as_secs_f64())
}

/// Shortens a message, as in `Args { term: 2, entries: [len 30], data: 512 bytes }`.
pub(crate) fn shorten(text: String) -> String {
    let mut short: Vec<char> = Vec::new();
    // The position of each open bracket or quote, and the commas or characters after it.
    let mut open: Vec<(usize, usize)> = Vec::new();
    let mut chars = text.chars();
    while let Some(next) = chars.next() {
        let depth = open.len();
        let (start, count) = open.last().copied().unwrap_or((short.len(), 0));
        let is_in_string = short.get(start) == Some(&'"');
        let is_long = short.len() - start > MAX_VALUE_CHARS;
        short.push(next);
        short.extend(if next == '\\' { chars.next() } else { None });
        match (next, is_in_string) {
            ('"' | '(' | '[' | '{', false) => open.push((short.len() - 1, 0)),
            ('"', true) | (')' | ']' | '}', false) => open.truncate(depth.saturating_sub(1)),
            (_, true) | (',', false) if depth > 0 => open[depth - 1].1 += 1,
            _ => {}
        }
        if open.len() >= depth || !is_long {
            continue;
        } else if is_in_string && String::from_iter(&short[..start]).ends_with(" bytes ") {
            short.truncate(start - 1);
        } else if is_in_string {
            let middle = start + MAX_VALUE_CHARS / 2..short.len() - MAX_VALUE_CHARS / 2;
            short.splice(middle, "..".chars());
            short.extend(format!(" ({count} chars)").chars());
        } else if next != ')' && !short.ends_with(&[' ', '}']) {
            short.splice(start.., format!("[len {}]", count + 1).chars());
        }
    }
    String::from_iter(short)
}

/// Removes the module paths from the name of a type, as in `(Vec<u8>, u64)`.
pub fn short_type_name(name: &str) -> String {
    let words = name.split_inclusive(|c: char| !c.is_alphanumeric() && c != '_');
    words.filter(|word| !word.ends_with(':')).collect()
}

/// Breaks a line, if possible between fields or columns, and ends it.
pub(crate) fn wrap(line: &str, width: usize) -> String {
    let spaces = line.match_indices(' ').map(|(at, _)| at);
    let spaces = spaces.filter(|at| (MIN_LINE_COLUMNS..=width).contains(at));
    match spaces.max_by_key(|at| line[..*at].ends_with([',', '>', '}', ' '])) {
        Some(at) if line.len() > width => {
            let rest = wrap(&format!("       {}", &line[at..]), width);
            format!("{}\n{rest}", &line[..at])
        }
        _ => format!("{line}\n"),
    }
}
