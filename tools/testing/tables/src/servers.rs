//! The last thing that a test observed about each server, and since when it has been so.

use crate::text::{seconds, short_type_name};
use std::sync::{Arc, mpsc};
use std::time::{Duration, Instant};

/// How long [`ServerTable::ask_for_states`] waits for all answers.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(200);

const HEADINGS: [&str; 9] = [
    "status",
    "term",
    "start idx/term",
    "applied",
    "last decoded",
    "log",
    "commit",
    "state B",
    "snapshot B",
];

/// Whether a server runs.
#[derive(Clone, Copy, PartialEq)]
pub enum Status {
    /// It has crashed, or was never started.
    Down,
    /// It is still inside `Raft::make` or `start_kv_server`.
    Starting,
    /// It runs, but is connected to no other server.
    Isolated,
    /// It runs.
    Up,
}

/// The value of one cell in a server's row.
#[derive(Clone, Copy, PartialEq)]
pub enum Observation {
    /// Whether the server runs.
    Status(Status),
    /// The result of `get_state`, or `None` if the call did not return.
    State(Option<(u64, bool)>),
    /// The index and the term that `start` returned, or `None` if it rejected the command.
    Start(Option<(usize, u64)>),
    /// The index of an entry or a snapshot on the apply channel.
    Applied(usize),
    /// The type of a value that the key/value service decoded.
    Decoded(&'static str),
    /// The last log index in the server's RPCs if it is known, and a verb for how they showed it.
    LogEnd(&'static str, Option<u64>),
    /// The commit index that the server sent, or `None` if it now follows another server.
    Commit(Option<u64>),
    /// The size of Raft's persisted state, in bytes.
    StateSize(usize),
    /// The size of the persisted snapshot, in bytes.
    SnapshotSize(usize),
}

impl Observation {
    /// Returns a position in [`HEADINGS`].
    fn column(self) -> usize {
        match self {
            Observation::Status(_) => 0,
            Observation::State(_) => 1,
            Observation::Start(_) => 2,
            Observation::Applied(_) => 3,
            Observation::Decoded(_) => 4,
            Observation::LogEnd(..) => 5,
            Observation::Commit(_) => 6,
            Observation::StateSize(_) => 7,
            Observation::SnapshotSize(_) => 8,
        }
    }

    fn describe(self) -> Option<String> {
        Some(match self {
            Observation::Status(Status::Down) => "down".into(),
            Observation::Status(Status::Starting) => "starting".into(),
            Observation::Status(Status::Isolated) => "isolated".into(),
            Observation::Status(Status::Up) => "up".into(),
            Observation::State(Some((term, true))) => format!("{term} leader"),
            Observation::State(Some((term, false))) => term.to_string(),
            Observation::State(None) => "no answer".into(),
            Observation::Start(Some((index, term))) => format!("{index}/{term}"),
            Observation::Start(None) => "rejected".into(),
            Observation::Decoded(type_name) => short_type_name(type_name),
            Observation::LogEnd(verb, index) => format!("{verb} {}", index?),
            Observation::Commit(index) => index?.to_string(),
            Observation::Applied(number)
            | Observation::StateSize(number)
            | Observation::SnapshotSize(number) => number.to_string(),
        })
    }
}

type Row = [Option<(Observation, Duration)>; HEADINGS.len()];

/// A row for each server.
#[derive(Clone, Default)]
pub struct ServerTable {
    rows: Vec<Row>,
    /// Whether a service has decoded a value on a thread whose server is unknown.
    has_unknown_decoder: bool,
}

impl ServerTable {
    /// Creates a table without servers.
    pub const fn new() -> ServerTable {
        ServerTable {
            rows: Vec::new(),
            has_unknown_decoder: false,
        }
    }

    /// Records what was observed at the time `at`, which is zero if it is unknown. A value that has
    /// not changed keeps its time, but each call of `start` and each decoded value counts as new.
    ///
    /// A crash clears all but the sizes. The old threads may run on, so only the next start counts.
    pub fn record(&mut self, server: usize, at: Duration, value: Observation) {
        if self.rows.len() <= server {
            self.rows.resize(server + 1, Row::default());
        }
        let is_down = self.status(server) == Some(Status::Down);
        if is_down && value != Observation::Status(Status::Starting) {
            return;
        }
        let row = &mut self.rows[server];
        if value == Observation::Status(Status::Down) {
            row[..Observation::StateSize(0).column()].fill(None);
        }
        let cell = &mut row[value.column()];
        let is_event = matches!(value, Observation::Start(_) | Observation::Decoded(_));
        if is_event || cell.is_none_or(|(previous, _)| previous != value) {
            *cell = Some((value, at));
        }
    }

    /// Records that a service decoded a value. If its server is unknown, the column is left out
    /// from now on, because any of its times could be too early.
    pub fn record_decoded(&mut self, server: Option<usize>, at: Duration, type_name: &'static str) {
        match server.filter(|server| *server < self.rows.len()) {
            Some(server) => self.record(server, at, Observation::Decoded(type_name)),
            None => self.has_unknown_decoder = true,
        }
    }

    /// Returns the last status that was recorded for `server`.
    pub fn status(&self, server: usize) -> Option<Status> {
        match self.rows.get(server)?[0]? {
            (Observation::Status(status), _) => Some(status),
            _ => None,
        }
    }

    /// Forgets the results of `get_state`, because they may be out of date.
    pub fn forget_states(&mut self) {
        for row in &mut self.rows {
            row[Observation::State(None).column()] = None;
        }
    }

    /// Calls `get_state` for each running server on a thread of its own, and waits only briefly.
    /// That runs the solution's code, so the test must have failed already.
    pub fn ask_for_states(
        &mut self,
        get_state: Arc<dyn Fn(usize) -> Option<(u64, bool)> + Send + Sync>,
    ) {
        let mut answers = Vec::new();
        for server in 0..self.rows.len() {
            let (sender, answer) = mpsc::channel();
            let get_state = get_state.clone();
            let ask = move || sender.send(get_state(server));
            let is_running = matches!(self.status(server), Some(Status::Up | Status::Isolated));
            if is_running && std::thread::Builder::new().spawn(ask).is_ok() {
                answers.push((server, answer));
            }
        }
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        for (server, answer) in answers {
            let state = answer.recv_timeout(deadline.saturating_duration_since(Instant::now()));
            let state = Observation::State(state.ok().flatten());
            self.record(server, Duration::ZERO, state);
        }
    }

    /// Formats the columns that have a value. Those that exceed `width` continue in a second block.
    pub fn describe(&self, width: usize) -> String {
        let mut text = String::new();
        // The headings, and then a line for each server.
        let mut lines = vec![String::new(); self.rows.len() + 1];
        for (column, heading) in HEADINGS.into_iter().enumerate() {
            let cells = Vec::from_iter(self.rows.iter().map(|row| describe_cell(row[column])));
            let is_unsure = self.has_unknown_decoder && column == Observation::Decoded("").column();
            if is_unsure || cells.iter().all(|cell| cell == "-") {
                continue;
            }
            let cells = [vec![heading.to_string()], cells].concat();
            let cell_width = cells.iter().map(String::len).max().unwrap_or(0);
            let extend = |(line, cell)| format!("{line}  {cell:cell_width$}");
            let extended = Vec::from_iter(lines.iter().zip(&cells).map(extend));
            if join_rows(&extended).lines().all(|line| line.len() <= width) {
                lines = extended;
            } else {
                text += &join_rows(&lines);
                lines = Vec::from_iter(cells.iter().map(|cell| format!("  {cell:cell_width$}")));
            }
        }
        text + &join_rows(&lines)
    }
}

fn describe_cell(cell: Option<(Observation, Duration)>) -> String {
    match cell.and_then(|(value, at)| Some((value.describe()?, seconds(at)))) {
        Some((text, time)) if time == "0.0" => text,
        Some((text, time)) => format!("{text}@{time}"),
        None => "-".to_string(),
    }
}

/// Labels the headings and the servers' lines. Servers with equal lines share one.
fn join_rows(lines: &[String]) -> String {
    if lines[0].is_empty() {
        return String::new();
    }
    let mut rows = vec![("Server".to_string(), &lines[0])];
    for (server, line) in lines[1..].iter().enumerate() {
        match rows.iter_mut().find(|(_, other)| *other == line) {
            Some((label, _)) => *label += &format!(",{server}"),
            None => rows.push((format!("  {server}"), line)),
        }
    }
    let width = rows.iter().map(|(label, _)| label.len()).max().unwrap_or(0);
    let join = |(label, line): &(String, &String)| format!("{label:width$}{}\n", line.trim_end());
    rows.iter().map(join).collect()
}
