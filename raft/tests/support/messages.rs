//! Describes the state of the servers in failure messages.

use crate::config::{Command, Config};

impl Config {
    /// Returns the highest term of the servers that are up.
    pub fn highest_term(&self) -> u64 {
        let states = (0..self.n).filter_map(|i| self.cluster.state(i));
        states.map(|(term, _)| term).max().unwrap_or(0)
    }

    /// Returns a line for a failure message, about the last attempt to commit `cmd`.
    pub fn describe_attempt(&self, cmd: Command, index: usize) -> String {
        let outcome = match self.n_committed(index) {
            (_, None) => "no server applied that index".to_string(),
            (count, Some(applied)) if applied == cmd => {
                format!("{} applied it", count_servers(count))
            }
            (_, Some(applied)) => format!("command {applied} was applied there"),
        };
        format!("\n  `start` returned index {index}, and {outcome}")
    }

    /// Returns lines for a failure message, about the leaders and elections from `initial_term` on.
    /// That is the highest term at the time when the test began to wait.
    pub fn describe_elections_since(&self, initial_term: u64) -> String {
        let leaders = self.describe_leaders_since(initial_term);
        let first_term = initial_term + 1;
        let elections = match self.highest_term().saturating_sub(initial_term) {
            0 => "no election began in that time".to_string(),
            1 => format!("one election began in that time (term {first_term})"),
            n => format!(
                "{n} elections began in that time (terms {first_term} to {})",
                initial_term + n
            ),
        };
        format!("\n  {leaders}\n  {elections}")
    }

    fn describe_leaders_since(&self, initial_term: u64) -> String {
        let leaders = self.cluster.leaders_since(initial_term);
        match &leaders[..] {
            [] => {
                let mut text = format!("`start` accepted no command from term {initial_term} on");
                let state = |i: usize| self.cluster.state(i).unwrap_or_default();
                let is_leader = |i: &usize| matches!(state(*i), (t, true) if t >= initial_term);
                if let Some(i) = (0..self.n).find(is_leader) {
                    text += &format!(" (but get_state says that server {i} is the leader)");
                }
                text
            }
            [(term, server)] => format!("server {server} claimed to be the leader in term {term}"),
            [.., (term, server)] => format!(
                "servers claimed to lead {} terms, most recently server {server} in term {term}",
                leaders.len()
            ),
        }
    }

    /// Returns lines for a failure message, with each server's term, connection and last applied
    /// entry. If all servers are in the same state, they share one line.
    pub fn describe_servers(&self) -> String {
        let states: Vec<String> = (0..self.n).map(|i| self.describe_server(i)).collect();
        if states.iter().all(|state| *state == states[0]) {
            return format!("\n  every server {}", states[0]);
        }
        let mut text = String::new();
        for (i, state) in states.iter().enumerate() {
            text += &format!("\n  server {i} {state}");
        }
        text
    }

    /// Returns a phrase such as "is in term 3, and has applied entries up to 7".
    fn describe_server(&self, i: usize) -> String {
        let Some((term, _)) = self.cluster.state(i) else {
            return "is down".to_string();
        };
        let connection = if self.is_connected(i) {
            ""
        } else {
            "disconnected "
        };
        let applied = match self.logs.applied.lock()[i].keys().max() {
            Some(index) => format!("entries up to {index}"),
            None => "nothing".to_string(),
        };
        format!("is {connection}in term {term}, and has applied {applied}")
    }
}

/// Formats a number of servers, as in "1 server" or "3 servers".
pub fn count_servers(count: usize) -> String {
    match count {
        1 => "1 server".to_string(),
        _ => format!("{count} servers"),
    }
}
