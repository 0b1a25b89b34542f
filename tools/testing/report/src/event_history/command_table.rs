//! Lists the commands for one key that a server's service decoded, in the solution's own types.
//!
//! Nothing here infers an index, or what the service did with a command.

use super::trace_table::select_main_attempt;
use super::wording::describe_value;
use crate::analysis::diagnosis::Diagnosis;
use crate::analysis::text::{format_seconds, message_width, wrap_line};
use crate::explain::client_requests::return_time;
use crate::explain::service_analysis::ServiceAnalysis;
use crate::explain::trace::Trace;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::fmt;
use std::thread::ThreadId;
use std::time::Duration;

/// The number of rows that the terminal shows.
const MAX_ROWS: usize = 8;

const RESTART: &str = "(the server restarted)";
const SNAPSHOT_DECODED: &str = "(it decoded a snapshot)";

/// The commands for the key of the operation that went wrong, with the snapshots and restarts.
pub(crate) struct CommandTable {
    pub(crate) server: usize,
    pub(crate) heading: String,
    rows: Vec<Row>,
    /// When the operation was called.
    called_at: Duration,
}

struct Row {
    at: Duration,
    text: String,
    /// The source line and the thread that decoded a command. A snapshot or a restart has none.
    place: Option<String>,
    /// Whether the command is that of the operation.
    is_subject: bool,
    /// How often it happened in a row.
    count: usize,
}

impl CommandTable {
    /// Lists the commands of the server that `diagnosis` blames, or else of the one that answered
    /// the wrong Get or was asked last. Returns `None` unless an operation went wrong.
    pub(crate) fn of_failure(
        analysis: &ServiceAnalysis<'_, '_>,
        diagnosis: Option<&Diagnosis>,
    ) -> Option<CommandTable> {
        let trace = analysis.shown_trace()?;
        let blamed = diagnosis.map(|_| &trace.subject);
        let failed = trace.wrong_get().or(trace.pending()).or(blamed)?;
        let key = failed.operation.call.what.key()?;
        let asked = || select_main_attempt(analysis, failed)?.request.server;
        let server = diagnosis.and_then(|one| one.offender).or_else(asked)?;
        // A service may decode its commands without labgob, or in another crate.
        let values = &analysis.servers.decoded_values;
        let oldest = values.iter().next()?;
        let since = (values.dropped() > 0).then_some(oldest.at);

        let mut rows = list_rows(analysis, trace, server, key);
        rows.sort_by_key(|row| row.at);
        let returned_at = return_time(failed.operation).unwrap_or(analysis.end);
        let subject = rows.iter().find(|row| row.is_subject);
        let end = subject.map_or(returned_at, |row| row.at.max(returned_at));
        rows.retain(|row| (since.unwrap_or_default()..=end).contains(&row.at));
        rows.dedup_by(|next, row| {
            let is_repeat = next.text == row.text && next.place == row.place;
            row.count += usize::from(is_repeat);
            is_repeat
        });
        let mut heading = match rows.iter().any(|row| row.place.is_some()) {
            true => format!("Commands for key {key:?} that server {server}'s service decoded"),
            false => format!("Server {server}'s service decoded no command for key {key:?}"),
        };
        if let Some(since) = since {
            heading += &format!(" since {}", format_seconds(since));
        }
        Some(CommandTable {
            server,
            heading,
            rows,
            called_at: trace.subject.operation.call.at,
        })
    }

    /// Returns the time and the text of every row.
    pub(crate) fn all_rows(&self) -> Vec<(Duration, String)> {
        self.describe_rows(&(0..self.rows.len()).collect())
    }

    /// Like [`all_rows`](Self::all_rows), for the rows that the terminal has room for.
    pub(crate) fn main_rows(&self) -> Vec<(Duration, String)> {
        self.describe_rows(&self.select_rows())
    }

    /// Selects the last restart and the last decoded snapshot, and then the rows that are closest
    /// to the last two copies of the operation's command, or to the end.
    fn select_rows(&self) -> BTreeSet<usize> {
        let rows = &self.rows;
        let last = |text| rows.iter().rposition(|row| row.text == text);
        let pinned = [last(RESTART), last(SNAPSHOT_DECODED)];
        let mut copies = (0..rows.len()).filter(|number| rows[*number].is_subject);
        let call = rows.partition_point(|row| row.at < self.called_at);
        let last_copy = copies.next_back().unwrap_or(call);
        let centers = [copies.next_back().unwrap_or(last_copy), last_copy];

        let mut numbers = Vec::from_iter(0..rows.len());
        numbers.sort_by_key(|number| {
            let distances = centers.map(|center| number.abs_diff(center));
            let distance = distances[0].min(distances[1]).min(rows.len() - 1 - number);
            (!pinned.contains(&Some(*number)), distance)
        });
        numbers.into_iter().take(MAX_ROWS).collect()
    }

    /// Describes the rows with these numbers, and counts the others. A row names its place only if
    /// that differs from the last one shown.
    fn describe_rows(&self, numbers: &BTreeSet<usize>) -> Vec<(Duration, String)> {
        let mut lines = Vec::new();
        let mut last_place = None;
        let mut next_number = 0;
        for &number in numbers {
            let omitted = &self.rows[next_number..number];
            lines.extend(omitted.first().map(|row| (row.at, count_omitted(omitted))));
            next_number = number + 1;
            let row = &self.rows[number];
            let mut text = match row.count {
                1 => row.text.clone(),
                count => format!("{count}x {}", row.text),
            };
            if let Some(place) = &row.place
                && last_place.replace(place) != Some(place)
            {
                text += &format!(" [{place}]");
            }
            lines.push((row.at, text));
        }
        lines
    }
}

impl fmt::Display for CommandTable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let lines = self.main_rows();
        let Some((last_time, _)) = lines.last() else {
            return write!(f, "{}.", self.heading);
        };
        let width = format_seconds(*last_time).len();
        write!(f, "{}:", self.heading)?;
        for (at, line) in lines {
            let prefix = format!("  {:>width$}  ", format_seconds(at));
            // A place stays in one piece, on a line of its own if need be.
            let start = line.rfind(" [").filter(|_| line.ends_with(']'));
            let start = start.filter(|_| prefix.len() + line.len() > message_width());
            let (command, place) = line.split_at(start.unwrap_or(line.len()));
            write!(f, "\n{}", wrap_line(&prefix, command))?;
            if !place.is_empty() {
                write!(f, "\n{}{place}", " ".repeat(prefix.len() - 1))?;
            }
        }
        Ok(())
    }
}

/// Returns a line such as "... 12 commands, 1 restart left out".
fn count_omitted(rows: &[Row]) -> String {
    let noun_of = |row: &Row| match (&row.place, row.text.as_str()) {
        (Some(_), _) => "command",
        (None, RESTART) => "restart",
        (None, _) => "snapshot",
    };
    let mut counts = Vec::new();
    for noun in ["command", "snapshot", "restart"] {
        let alike = rows.iter().filter(|row| noun_of(row) == noun);
        match alike.map(|row| row.count).sum() {
            0_usize => {}
            1 => counts.push(format!("1 {noun}")),
            count => counts.push(format!("{count} {noun}s")),
        }
    }
    format!("... {} left out", counts.join(", "))
}

/// Returns a row for each command for `key`, each snapshot and each restart of `server`.
///
/// A command is for `key` if `start` got it for an operation on that key, even if the service has
/// lost the key on the way. If its operation is unknown, it must contain the key.
fn list_rows(
    analysis: &ServiceAnalysis<'_, '_>,
    trace: &Trace<'_>,
    server: usize,
    key: &str,
) -> Vec<Row> {
    let events = &analysis.servers;
    let calls = Vec::from_iter(events.start_calls.iter());
    let mut is_for_key = HashMap::new();
    for request in analysis.requests.iter().filter(|one| !one.is_auxiliary) {
        let has_key = analysis.operations[request.operation].call.what.key() == Some(key);
        for number in &request.start_calls {
            *is_for_key.entry(calls[*number].digest).or_default() |= has_key;
        }
    }
    let subject_digests = trace.subject.digests();
    // A snapshot is a value that a service encoded, and that is no command or part of one.
    let started = HashSet::<u64>::from_iter(calls.iter().map(|call| call.digest));
    let encodings = events.service_events.iter().filter(|one| one.is_encoding);
    let mut snapshots = HashSet::<u64>::from_iter(encodings.map(|one| one.digest));
    snapshots.retain(|digest| events.has_snapshots && !started.contains(digest));
    let quoted_key = format!("{key:?}");

    let mark = |at, text: &str| Row {
        at,
        text: text.to_string(),
        place: None,
        is_subject: false,
        count: 1,
    };
    let mut rows: Vec<Row> = Vec::new();
    // The threads that have each name in each incarnation, in the order of their first commands.
    let mut namesakes: HashMap<_, Vec<ThreadId>> = HashMap::new();
    let mut digest = 0;
    for value in events.decoded_values.iter().filter(|v| v.server == server) {
        if snapshots.contains(&value.digest) && !value.is_nested {
            rows.push(mark(value.at, SNAPSHOT_DECODED));
            continue;
        }
        // A nested value belongs to the command before it, and replaces one that is only bytes.
        if !value.is_nested {
            digest = value.digest;
        } else if rows.last().is_some_and(|row| row.text.starts_with('[')) {
            rows.pop();
        }
        let has_key = || describe_value(value).contains(&quoted_key);
        if is_for_key.get(&digest).copied().unwrap_or_else(has_key) {
            let file = sim::os::source_file(value.caller).trim_start_matches("kvraft/src/");
            let name = &value.thread_name;
            let incarnation = analysis.incarnations.running_at(server, value.at);
            let ids = namesakes.entry((name, incarnation)).or_default();
            if !ids.contains(&value.thread) {
                ids.push(value.thread);
            }
            let mut place = format!("{file}:{}, thread {name:?}", value.caller.line());
            if let Some(position @ 1..) = ids.iter().position(|id| *id == value.thread) {
                place += &format!(" #{}", position + 1);
            }
            rows.push(Row {
                place: Some(place),
                is_subject: subject_digests.contains(&digest),
                ..mark(value.at, &describe_value(value))
            });
        }
    }
    let saves = events.snapshot_saves.iter().filter(|s| s.server == server);
    rows.extend(saves.map(|save| mark(save.at, "(it persisted a snapshot)")));
    let lives = events.lives.iter();
    let starts = lives.filter(|life| life.server == server && life.is_up);
    rows.extend(starts.skip(1).map(|start| mark(start.at, RESTART)));
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terminal_keeps_the_restart_and_the_rows_around_the_operation_and_at_the_end() {
        let row = |number: u64| Row {
            at: Duration::from_secs(number),
            text: format!("c{number}"),
            place: Some(format!("line {}", number / 15)),
            is_subject: number == 10,
            count: 1 + usize::from(number.is_multiple_of(5)),
        };
        let mut table = CommandTable {
            server: 0,
            heading: String::new(),
            rows: (0..20).map(row).collect(),
            called_at: Duration::ZERO,
        };
        (table.rows[2].text, table.rows[2].place) = (RESTART.to_string(), None);
        let lines = table.main_rows().into_iter();
        assert_eq!(
            Vec::from_iter(lines.map(|(_, text)| text)).join("; "),
            "... 3 commands left out; (the server restarted); ... 6 commands left out; \
             c8 [line 0]; c9; 2x c10; c11; c12; ... 6 commands left out; c18 [line 1]; c19"
        );
        assert_eq!(table.all_rows().len(), 20);
    }
}
