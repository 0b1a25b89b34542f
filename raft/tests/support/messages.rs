//! Words the parts of failure messages that the table of servers does not show.

use crate::config::{Command, Config};

impl Config {
    /// Returns a line for a failure message, about the last attempt to commit `cmd`.
    pub fn describe_attempt(&self, cmd: Command, index: Option<usize>) -> String {
        let Some(index) = index else {
            return "\n  `start` rejected it on every connected server".to_string();
        };
        let outcome = match self.n_committed(index) {
            (_, None) => "no server applied that index".to_string(),
            (count, Some(applied)) if applied == cmd => {
                format!("{} applied it", count_servers(count))
            }
            (_, Some(applied)) => format!("command {applied} was applied there"),
        };
        format!("\n  `start` returned index {index}, and {outcome}")
    }
}

/// Formats a number of servers, as in "1 server" or "3 servers".
pub fn count_servers(count: usize) -> String {
    match count {
        1 => "1 server".to_string(),
        _ => format!("{count} servers"),
    }
}
