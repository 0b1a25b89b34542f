//! Merges the descriptions of similar events into one that is true of each of them.
//!
//! A description is a sequence of words and values. Two descriptions merge only if they have the
//! same words, and each value then widens to cover both:
//!
//! ```text
//! server 0 got { term: 1, value: "a1" } from server 1
//! server 0 got { term: 3, value: "b2" } from server 2
//! server 0 got { term: 1 to 3, value: "..." } from server 1 or 2
//! ```
//!
//! This works on descriptions because most values are in the solution's own types.

use std::collections::BTreeSet;
use std::fmt;

/// A number with more digits is an ID or a random command, so a range of them would say nothing.
const MAX_RANGE_DIGITS: usize = 9;

/// A long string or list is cut to this many characters at each end.
const VALUE_END_CHARS: usize = 30;

/// What one or more events have in common.
#[derive(Clone, Debug)]
pub(super) struct Summary(Vec<Part>);

#[derive(Clone, Debug)]
enum Part {
    Words(String),
    Number(Range),
    Servers(BTreeSet<usize>),
    /// A list, an ID, or a string with digits. A string without digits is usually a status, so it
    /// counts as words.
    Value {
        first: String,
        is_shared: bool,
    },
}

#[derive(Clone, Copy, Debug)]
struct Range {
    min: f64,
    max: f64,
    /// Whether no number was greater than the one before it.
    is_falling: bool,
}

impl Summary {
    /// Creates the summary of one event.
    pub(super) fn new(description: &str) -> Summary {
        let mut parts = Vec::new();
        let mut words_start = 0;
        let mut position = 0;
        while position < description.len() {
            let Some((part, length)) = read_value(description, position) else {
                position += 1;
                continue;
            };
            parts.push(Part::Words(description[words_start..position].to_string()));
            parts.push(part);
            position += length;
            words_start = position;
        }
        parts.push(Part::Words(description[words_start..].to_string()));
        Summary(parts)
    }

    /// Whether both summaries differ only in their values.
    pub(super) fn has_same_words(&self, other: &Summary) -> bool {
        self.0.len() == other.0.len()
            && self.0.iter().zip(&other.0).all(|pair| match pair {
                (Part::Words(one), Part::Words(other)) => one == other,
                (one, other) => std::mem::discriminant(one) == std::mem::discriminant(other),
            })
    }

    /// Widens the values to cover a `later` event, which must have the same words.
    pub(super) fn merge(&mut self, later: &Summary) {
        for pair in self.0.iter_mut().zip(&later.0) {
            match pair {
                (Part::Number(range), Part::Number(other)) => {
                    range.is_falling &= other.max <= range.min;
                    range.min = range.min.min(other.min);
                    range.max = range.max.max(other.max);
                }
                (Part::Servers(servers), Part::Servers(others)) => servers.extend(others),
                (Part::Value { first, is_shared }, Part::Value { first: other, .. }) => {
                    *is_shared &= first == other;
                }
                _ => {}
            }
        }
    }

    /// Whether this summary is true of the one event that `event` summarizes.
    pub(super) fn covers(&self, event: &Summary) -> bool {
        self.has_same_words(event)
            && self.0.iter().zip(&event.0).all(|pair| match pair {
                (Part::Number(range), Part::Number(other)) => {
                    range.min <= other.min && other.max <= range.max
                }
                (Part::Servers(servers), Part::Servers(others)) => servers.is_superset(others),
                (Part::Value { first, is_shared }, Part::Value { first: other, .. }) => {
                    !is_shared || first == other
                }
                _ => true,
            })
    }
}

/// Reads the value that starts at byte `position` of `text`, and returns it with its length.
fn read_value(text: &str, position: usize) -> Option<(Part, usize)> {
    let (before, rest) = text.as_bytes().split_at(position);
    let value = |length: usize| {
        let part = Part::Value {
            first: text[position..position + length].to_string(),
            is_shared: true,
        };
        Some((part, length))
    };
    let count_digits = |from: usize| {
        rest[from..]
            .iter()
            .take_while(|b| b.is_ascii_digit())
            .count()
    };
    match rest {
        // A closing quote follows no space or bracket.
        [b'"', ..] if matches!(before.last(), None | Some(b' ' | b'(')) => {
            let length = measure_string(rest);
            value(length).filter(|_| rest[..length].iter().any(u8::is_ascii_digit))
        }
        [b'[', ..] => value(measure_list(rest)),
        [b'.', b'.', b'0'..=b'9', ..] => value(2 + count_digits(2)),
        [b'0'..=b'9', ..] | [b'-', b'0'..=b'9', ..] => {
            if matches!(before.last(), Some(b) if b.is_ascii_alphanumeric() || *b == b'_') {
                return None;
            }
            let mut length = 1 + count_digits(1);
            if length > MAX_RANGE_DIGITS {
                return value(length);
            }
            if let [b'.', b'0'..=b'9', ..] = rest[length..] {
                length += 1 + count_digits(length + 1);
            }
            let digits = &text[position..position + length];
            if before.ends_with(b"server ") {
                let servers = BTreeSet::from([digits.parse().ok()?]);
                return Some((Part::Servers(servers), length));
            }
            let number = digits.parse().ok()?;
            let range = Range {
                min: number,
                max: number,
                is_falling: true,
            };
            Some((Part::Number(range), length))
        }
        _ => None,
    }
}

/// Returns the length of the quoted string at the start of `text`.
fn measure_string(text: &[u8]) -> usize {
    let mut position = 1;
    while position < text.len() && text[position] != b'"' {
        position += if text[position] == b'\\' { 2 } else { 1 };
    }
    text.len().min(position + 1)
}

/// Returns the length of the list in brackets at the start of `text`.
fn measure_list(text: &[u8]) -> usize {
    let mut depth = 0;
    let mut position = 0;
    while position < text.len() {
        match text[position] {
            b'"' => position += measure_string(&text[position..]) - 1,
            b'[' => depth += 1,
            b']' if depth == 1 => return position + 1,
            b']' => depth -= 1,
            _ => {}
        }
        position += 1;
    }
    text.len()
}

/// Leaves out all but `end_chars` characters at each end of `text`.
pub(super) fn cut_middle(text: &str, end_chars: usize) -> String {
    let chars: Vec<char> = text.chars().collect();
    if chars.len() <= 2 * end_chars {
        return text.to_string();
    }
    let head = String::from_iter(&chars[..end_chars]);
    let tail = String::from_iter(&chars[chars.len() - end_chars..]);
    format!("{head}...{tail}")
}

impl fmt::Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let is_slash = |position| matches!(self.0.get(position), Some(Part::Words(w)) if w == "/");
        for (position, part) in self.0.iter().enumerate() {
            match part {
                Part::Words(words) => f.write_str(words)?,
                Part::Number(range) if range.min == range.max => write!(f, "{}", range.min)?,
                Part::Number(range) if is_slash(position - 1) || is_slash(position + 1) => {
                    write!(f, "({range})")?;
                }
                Part::Number(range) => write!(f, "{range}")?,
                Part::Servers(servers) => {
                    for (count, server) in servers.iter().enumerate() {
                        let separator = match count {
                            0 => "",
                            _ if count + 1 == servers.len() => " or ",
                            _ => ", ",
                        };
                        write!(f, "{separator}{server}")?;
                    }
                }
                Part::Value { first, is_shared } if *is_shared => {
                    f.write_str(&cut_middle(first, VALUE_END_CHARS))?;
                }
                Part::Value { first, .. } => f.write_str(match first.as_bytes()[0] {
                    b'"' => "\"...\"",
                    b'[' => "[...]",
                    _ => "...",
                })?,
            }
        }
        Ok(())
    }
}

impl fmt::Display for Range {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Range { min, max, .. } = self;
        if self.is_falling {
            write!(f, "{max} down to {min}")
        } else {
            write!(f, "{min} to {max}")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_value_widens_to_cover_every_event() {
        let cases: [(&[&str], &str); 9] = [
            (&["term 0", "term 2", "term 1"], "term 0 to 2"),
            (&["prevLog 9/2", "prevLog 3/2"], "prevLog (9 down to 3)/2"),
            (
                &["hint: -1, v2: 4", "hint: 3, v2: 4"],
                "hint: -1 to 3, v2: 4",
            ),
            (
                &["server 4's", "server 0's", "server 2's"],
                "server 0, 2 or 4's",
            ),
            (&["for 0.02 s", "for 0.5 s"], "for 0.02 to 0.5 s"),
            (&[r#"("é\"1", "OK")"#, r#"("2", "OK")"#], r#"("...", "OK")"#),
            (&[r#"log: [["]"], 1] 7"#, "log: [] 7"], "log: [...] 7"),
            (&["id ..3498, seq 1", "id ..5572, seq 1"], "id ..., seq 1"),
            (&["18446744073709551615", "18446744073709551614"], "..."),
        ];
        for (descriptions, expected) in cases {
            let events = Vec::from_iter(descriptions.iter().map(|text| Summary::new(text)));
            let mut summary = events[0].clone();
            assert_eq!(summary.to_string(), descriptions[0]);
            assert!(!summary.covers(&events[1]), "{expected}");
            for event in &events {
                assert!(summary.has_same_words(event), "{expected}");
                summary.merge(event);
            }
            assert_eq!(summary.to_string(), expected);
            assert!(events.iter().all(|event| summary.covers(event)));
        }
    }

    #[test]
    fn events_with_different_words_do_not_merge() {
        for (one, other) in [
            ("ok: true", "ok: false"),
            ("hint: None", "hint: Some(1)"),
            (r#"err: "OK""#, r#"err: "ErrNoKey""#),
        ] {
            assert!(!Summary::new(one).has_same_words(&Summary::new(other)));
        }
    }
}
