//! The messages between the supervisor and a server.
//!
//! Each message is one line of JSON. They travel in both directions over a Unix socket, which is
//! the server's standard input. That leaves its standard output to the student's code.

use crate::fingerprint::Fingerprint;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io::{self, BufRead, BufReader, Read, Write};
use std::path::PathBuf;
use std::time::{Duration, SystemTime};

/// The settings of one server, which the supervisor passes in JSON as the only argument.
#[derive(Serialize, Deserialize)]
pub struct ServerSettings {
    /// The server's position in `addresses`.
    pub me: usize,
    /// The address of each server.
    pub addresses: Vec<String>,
    /// The data folder.
    pub folder: PathBuf,
    /// The [ID](crate::pinned::PinnedPath::id) of the folder that the supervisor has locked. The
    /// server opens no other folder.
    pub folder_id: String,
    /// The code that may open data from other code, because the user has confirmed that the format
    /// is the same.
    pub confirmed_code: Option<Fingerprint>,
    /// Whether the server accepts clients on other machines.
    pub allows_remote_clients: bool,
    /// The service's `maxraftstate`.
    pub snapshot_threshold: Option<usize>,
    /// The moment from which log lines count their timestamps.
    pub log_epoch: SystemTime,
}

/// The exit code of a server that cannot use its data. The other servers can run without it.
pub const UNUSABLE_DATA_EXIT_CODE: i32 = 3;

/// Prints why this server cannot use its data, and exits with [`UNUSABLE_DATA_EXIT_CODE`].
pub fn exit_for_unusable_data(error: &anyhow::Error) -> ! {
    print_message(&format!("{error:#}"));
    std::process::exit(UNUSABLE_DATA_EXIT_CODE)
}

/// Prints to standard error with a single write, so that the messages of servers do not mix.
pub(crate) fn print_message(message: &str) {
    let text = format!("{message}\n");
    eprint!("{text}");
}

/// A command that the supervisor sends to a server process.
#[derive(Debug, Serialize, Deserialize)]
pub enum Control {
    /// Crash just before the next save.
    CrashBeforeSave,
    /// Crash just after the next save.
    CrashAfterSave,
    /// Set the state of the link to each server.
    SetLinks(Vec<LinkState>),
}

/// The state of the link from one server to another.
#[derive(Clone, Copy, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct LinkState {
    /// Whether messages are dropped.
    pub is_cut: bool,
    /// Each message that is delivered is delayed by a random time up to this.
    pub max_delay: Duration,
}

impl LinkState {
    /// Whether messages are dropped or delayed.
    pub fn is_faulty(self) -> bool {
        self != LinkState::default()
    }
}

/// A report from a server.
#[derive(Debug, Serialize, Deserialize)]
pub enum Event {
    /// The server started, or its status changed.
    Status(ServerStatus),
    /// The server keeps persisting large amounts of data, which slows it down.
    LargeSaves(LargeSaves),
    /// The disk is slow, and syncing it currently takes this long. `None` means that the disk is
    /// fast again.
    SlowDisk(Option<Duration>),
}

/// A server's Raft state, as far as the lab's interface reveals it.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct ServerStatus {
    /// The current term.
    pub term: u64,
    /// Whether the server believes that it is the leader.
    pub is_leader: bool,
    /// The size of Raft's persisted state.
    pub raft_state_bytes: usize,
    /// The size of the snapshot.
    pub snapshot_bytes: usize,
}

/// Why a server's saves have become slow. Each variant holds the size of the latest save in bytes.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum LargeSaves {
    /// Each save rewrites a long log.
    WholeLog(usize),
    /// Each snapshot is far larger than the log that it replaces.
    Snapshots(usize),
}

/// Sends one message.
pub fn send(mut socket: impl Write, message: &impl Serialize) -> io::Result<()> {
    let mut line = serde_json::to_vec(message)?;
    line.push(b'\n');
    socket.write_all(&line)
}

/// Returns the incoming messages, until the other process closes the socket.
pub fn receive<T: DeserializeOwned>(
    socket: impl Read,
) -> impl Iterator<Item = serde_json::Result<T>> {
    let lines = BufReader::new(socket).lines().map_while(Result::ok);
    lines.map(|line| serde_json::from_str(&line))
}
