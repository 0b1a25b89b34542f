//! A line of a test's log.

use std::fmt;
use std::time::Duration;

/// The beginning of the second and each further line of a text that has several lines.
const CONTINUATION: &str = "             | ";

/// A line of a test's log, such as `  1234.567 S2  L5   AppendEntries  text`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The time since the test began. It is printed in milliseconds.
    pub at: Duration,
    /// Who logged it.
    pub who: Who,
    /// The role and the term in which the server was last seen. None: they are not known, or no server logged the line.
    pub state: Option<State>,
    /// What the thread that logged the line was doing, in one word: "AppendEntries", "ticker".
    pub topic: String,
    /// None: the line is less than a warning.
    pub level: Option<Level>,
    /// The text. If it has several lines, each line after the first is printed as a [`continuation`].
    pub text: String,
}

/// Who logged a line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Who {
    /// The server with this number: "S2".
    Server(usize),
    /// The client with this name, which is not printed: "C".
    Client(String),
    /// Another thread, or an unknown one: "-".
    Other,
}

/// A server's role and term: "L5" for the leader of term 5, "F5" for a follower or candidate in term 5.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct State {
    /// The server's current term.
    pub term: u64,
    /// Whether the server says that it leads.
    pub is_leader: bool,
}

/// The level of a line that is a warning or an error.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// An error: "ERROR".
    Error,
    /// A warning: "WARN".
    Warn,
}

/// The text of a line that continues the line before it. None: the line does not continue another.
pub fn continuation(line: &str) -> Option<&str> {
    line.strip_prefix(CONTINUATION)
}

impl LogLine {
    /// Reads the first line of a printed one. A level stays a part of the text. None: it is no line of a log.
    pub fn parse(line: &str) -> Option<LogLine> {
        let mut rest = line;
        let mut word = || {
            let start = rest.trim_start();
            let (word, tail) = start.split_once(' ').unwrap_or((start, ""));
            rest = tail;
            word
        };
        let [at, who, state, topic] = [word(), word(), word(), word()];
        let has_decimals = at
            .split_once('.')
            .is_some_and(|(_, decimals)| decimals.len() == 3);
        let seconds = at
            .parse::<f64>()
            .ok()
            .filter(|_| has_decimals && !topic.is_empty())?
            / 1e3;
        Some(LogLine {
            at: Duration::try_from_secs_f64(seconds).ok()?,
            who: match who {
                "C" => Who::Client(String::new()),
                "-" => Who::Other,
                _ => Who::Server(who.strip_prefix('S')?.parse().ok()?),
            },
            state: match state.split_at_checked(1)? {
                ("-", "") => None,
                (role @ ("L" | "F"), term) => Some(State {
                    term: term.parse().ok()?,
                    is_leader: role == "L",
                }),
                _ => return None,
            },
            topic: topic.to_string(),
            level: None,
            text: rest.trim().to_string(),
        })
    }
}

impl fmt::Display for Who {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Who::Server(number) => f.pad(&format!("S{number}")),
            Who::Client(_) => f.pad("C"),
            Who::Other => f.pad("-"),
        }
    }
}

impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!(
            "{}{}",
            if self.is_leader { 'L' } else { 'F' },
            self.term
        ))
    }
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(match self {
            Level::Error => "ERROR",
            Level::Warn => "WARN",
        })
    }
}

impl fmt::Display for LogLine {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let LogLine {
            at,
            who,
            state,
            topic,
            level,
            text,
        } = self;
        write!(f, "{:10.3} {who:<3} ", at.as_secs_f64() * 1e3)?;
        match state {
            Some(state) => write!(f, "{state:<4} ")?,
            None => write!(f, "{:<4} ", "-")?,
        }
        write!(f, "{topic:<14} ")?;
        if let Some(level) = level {
            write!(f, "{level}: ")?;
        }
        let mut lines = text.trim_end().split('\n');
        f.write_str(lines.next().unwrap_or_default())?;
        lines.try_for_each(|line| write!(f, "\n{CONTINUATION}{line}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_are_aligned() {
        let at = Duration::from_micros(1_234_567);
        let state = Some(State {
            term: 5,
            is_leader: true,
        });
        let [topic, text] = ["AppendEntries", "one\ntwo\n"].map(str::to_string);
        let line = LogLine {
            at,
            who: Who::Server(2),
            state,
            topic,
            level: None,
            text,
        };
        assert_eq!(
            line.to_string(),
            "  1234.567 S2  L5   AppendEntries  one\n             | two"
        );
        let warning = LogLine {
            who: Who::Other,
            state: None,
            level: Some(Level::Warn),
            ..line
        };
        assert!(
            warning
                .to_string()
                .starts_with("  1234.567 -   -    AppendEntries  WARN: one\n")
        );
        assert_eq!(
            (continuation("             | two"), continuation("two")),
            (Some("two"), None)
        );
    }

    #[test]
    fn a_printed_line_is_read_again_and_others_are_told_apart() {
        let [topic, text] = ["AppendEntries", "has all up to 7"].map(str::to_string);
        let state = Some(State {
            term: 15,
            is_leader: true,
        });
        let at = Duration::from_micros(1_234_567);
        let line = LogLine {
            at,
            who: Who::Server(12),
            state,
            topic,
            level: None,
            text,
        };
        assert_eq!(LogLine::parse(&line.to_string()), Some(line.clone()));
        let warning = LogLine {
            level: Some(Level::Warn),
            ..line.clone()
        };
        let read = LogLine {
            text: "WARN: has all up to 7".to_string(),
            ..line.clone()
        };
        assert_eq!(LogLine::parse(&warning.to_string()), Some(read));
        for who in [Who::Client(String::new()), Who::Other] {
            let line = LogLine {
                who,
                state: None,
                ..line.clone()
            };
            assert_eq!(LogLine::parse(&line.to_string()), Some(line));
        }
        for other in [
            "",
            "Test (2A): initial election ...",
            "  ... Passed --   3.0  3   58    0",
            "1.5 S2 L1 topic text",
            "1.500 X2 L1 topic text",
            "1.500 S2 M1 topic text",
            "1.500 S2 L1",
            "# 3 lines were not kept here",
        ] {
            assert_eq!(LogLine::parse(other), None, "{other}");
        }
    }
}
