//! The format of a line in a test's debug log.

use std::fmt;
use std::time::Duration;

/// The prefix of the second and later lines of a multi-line log message.
const CONTINUATION_PREFIX: &str = "             | ";

/// One message in a test's debug log, such as `  1234.567 S2  L5   AppendEntries  text`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogLine {
    /// The time since the test began. It is printed in milliseconds.
    pub at: Duration,
    /// The server or client that logged the message.
    pub who: LogSource,
    /// The server's last known role and term. `None` if they are unknown or the source is not a
    /// server.
    pub state: Option<ServerState>,
    /// One word that says what the logging thread was doing, such as "AppendEntries" or "ticker".
    pub topic: String,
    /// The severity, or `None` if the message is less severe than a warning.
    pub level: Option<Level>,
    /// The message. It may have several lines; see [`strip_continuation_prefix`].
    pub text: String,
}

/// The server or client that logged a message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum LogSource {
    /// The server with this number, printed as "S2".
    Server(usize),
    /// The client with this name, printed as just "C".
    Client(String),
    /// Any other thread, printed as "-".
    Other,
}

/// A server's role and term. The leader of term 5 is printed as "L5", and a follower or candidate
/// in that term as "F5".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ServerState {
    /// The server's current term.
    pub term: u64,
    /// Whether the server believes that it is the leader.
    pub is_leader: bool,
}

/// The severity of a log message. Only errors and warnings are labeled.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// Printed as "ERROR".
    Error,
    /// Printed as "WARN".
    Warn,
}

/// If `line` continues a multi-line log message, returns its text without the prefix that marks it
/// as a continuation.
pub fn strip_continuation_prefix(line: &str) -> Option<&str> {
    line.strip_prefix(CONTINUATION_PREFIX)
}

impl LogLine {
    /// Parses the first line of a printed message, or returns `None` if `line` is not a log line.
    ///
    /// A severity label is not parsed, and remains part of `text`.
    pub fn parse(line: &str) -> Option<LogLine> {
        let (time, rest) = split_first_word(line);
        let (source, rest) = split_first_word(rest);
        let (state, rest) = split_first_word(rest);
        let (topic, text) = split_first_word(rest);
        if topic.is_empty() {
            return None;
        }
        Some(LogLine {
            at: parse_timestamp(time)?,
            who: match source {
                "C" => LogSource::Client(String::new()),
                "-" => LogSource::Other,
                _ => LogSource::Server(source.strip_prefix('S')?.parse().ok()?),
            },
            state: match state.split_at_checked(1)? {
                ("-", "") => None,
                (role @ ("L" | "F"), term) => Some(ServerState {
                    term: term.parse().ok()?,
                    is_leader: role == "L",
                }),
                _ => return None,
            },
            topic: topic.to_string(),
            level: None,
            text: text.trim().to_string(),
        })
    }
}

fn split_first_word(text: &str) -> (&str, &str) {
    let text = text.trim_start();
    text.split_once(' ').unwrap_or((text, ""))
}

/// Parses a time in milliseconds that has exactly three decimals.
fn parse_timestamp(text: &str) -> Option<Duration> {
    let (_, decimals) = text.split_once('.')?;
    if decimals.len() != 3 {
        return None;
    }
    let millis: f64 = text.parse().ok()?;
    Duration::try_from_secs_f64(millis / 1e3).ok()
}

impl fmt::Display for LogSource {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            LogSource::Server(number) => f.pad(&format!("S{number}")),
            LogSource::Client(_) => f.pad("C"),
            LogSource::Other => f.pad("-"),
        }
    }
}

impl fmt::Display for ServerState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let role = if self.is_leader { 'L' } else { 'F' };
        f.pad(&format!("{role}{}", self.term))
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
        write!(f, "{:10.3} {:<3} ", self.at.as_secs_f64() * 1e3, self.who)?;
        match self.state {
            Some(state) => write!(f, "{state:<4} ")?,
            None => write!(f, "{:<4} ", "-")?,
        }
        write!(f, "{:<14} ", self.topic)?;
        if let Some(level) = self.level {
            write!(f, "{level}: ")?;
        }
        let mut lines = self.text.trim_end().split('\n');
        f.write_str(lines.next().unwrap_or_default())?;
        for line in lines {
            write!(f, "\n{CONTINUATION_PREFIX}{line}")?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn leader_line(server: usize, term: u64, text: &str) -> LogLine {
        LogLine {
            at: Duration::from_micros(1_234_567),
            who: LogSource::Server(server),
            state: Some(ServerState {
                term,
                is_leader: true,
            }),
            topic: "AppendEntries".to_string(),
            level: None,
            text: text.to_string(),
        }
    }

    #[test]
    fn columns_are_aligned() {
        let line = leader_line(2, 5, "one\ntwo\n");
        assert_eq!(
            line.to_string(),
            "  1234.567 S2  L5   AppendEntries  one\n             | two"
        );
        let warning = LogLine {
            who: LogSource::Other,
            state: None,
            level: Some(Level::Warn),
            ..line
        };
        let first_line = "  1234.567 -   -    AppendEntries  WARN: one\n";
        assert!(warning.to_string().starts_with(first_line));
    }

    #[test]
    fn continuation_lines_are_recognized() {
        assert_eq!(strip_continuation_prefix("             | two"), Some("two"));
        assert_eq!(strip_continuation_prefix("two"), None);
    }

    #[test]
    fn printed_lines_can_be_parsed_back() {
        let line = leader_line(12, 15, "matches up to 7");
        assert_eq!(LogLine::parse(&line.to_string()), Some(line.clone()));

        let warning = LogLine {
            level: Some(Level::Warn),
            ..line.clone()
        };
        let parsed = leader_line(12, 15, "WARN: matches up to 7");
        assert_eq!(LogLine::parse(&warning.to_string()), Some(parsed));

        for who in [LogSource::Client(String::new()), LogSource::Other] {
            let line = LogLine {
                who,
                state: None,
                ..line.clone()
            };
            assert_eq!(LogLine::parse(&line.to_string()), Some(line));
        }
    }

    #[test]
    fn other_output_is_not_parsed_as_a_log_line() {
        for line in [
            "",
            "Test (2A): initial election ...",
            "  ... Passed --   3.0  3   58    0",
            "1.5 S2 L1 topic text",
            "1.500 X2 L1 topic text",
            "1.500 S2 M1 topic text",
            "1.500 S2 L1",
            "# 3 lines were not kept here",
        ] {
            assert_eq!(LogLine::parse(line), None, "{line}");
        }
    }
}
