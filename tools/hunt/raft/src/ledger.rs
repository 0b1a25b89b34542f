//! Tracks which commands Raft servers applied and which were acknowledged to clients. It checks
//! State Machine Safety, Leader Completeness, and that each server applies entries in order.
//! `make hunt` and `make play` use it.

use crate::servers::snapshot_service::{ServiceObserver, SnapshotServices};
use crate::servers::{Rafts, Service};
use cluster::Incarnation;
use harness::record::{self, on_server};
use hunt::CheckedCluster;
use parking_lot::Mutex;
use raft::{ApplyMsg, Persister};
use std::collections::HashSet;
use std::sync::Arc;

/// The maximum number of consecutive log indexes that a server may skip when it applies entries. A
/// server may skip an entry that has no command, such as a new leader's blank entry.
const MAX_SKIPPED_INDEXES: usize = 1000;

/// The command type that the servers replicate.
pub type Command = i64;

/// The record of applied and acknowledged commands, against which Raft's safety is checked.
#[derive(Default)]
pub struct Ledger(Mutex<LedgerState>);

#[derive(Default)]
struct LedgerState {
    /// The agreed log. The entry with index `i` is at position `i - 1`.
    log: Vec<DecidedEntry>,
    /// For each server, the last index that it applied since it last started.
    last_applied: Vec<usize>,
    /// Every command that a client may have passed to `start`.
    started: HashSet<Command>,
    /// Of all entries that clients were told are committed, the one with the highest index.
    last_acknowledged: Option<Acknowledgment>,
}

/// The record of what the first server to reach a log index applied there. All other servers must
/// apply the same.
#[derive(Clone, Copy)]
struct DecidedEntry {
    /// The applied command, or `None` if the server skipped the index, which it may do for an
    /// entry without a command.
    command: Option<Command>,
    server: usize,
}

/// An entry that a client was told is committed.
#[derive(Clone, Copy)]
struct Acknowledgment {
    index: usize,
    /// The entry was committed in this term or an earlier one.
    term: u64,
}

impl LedgerState {
    /// Returns the command that was first applied at `index`. The result is `Some(None)` if the
    /// index was skipped, and `None` if no server has reached it.
    fn decided(&self, index: usize) -> Option<Option<Command>> {
        self.log
            .get(index.checked_sub(1)?)
            .map(|entry| entry.command)
    }

    /// Records that a server applied `command` at `index`, and checks that it agrees with the first
    /// server that reached this index. A `command` of `None` means that the server skipped the
    /// index. A correct solution passes because it applies only committed entries. All earlier
    /// indexes must already be recorded.
    fn record_and_check_agreement(
        &mut self,
        server: usize,
        index: usize,
        command: Option<Command>,
    ) {
        let entry = DecidedEntry { command, server };
        let Some(&first) = self.log.get(index - 1) else {
            self.log.push(entry);
            return;
        };
        match (first.command, command) {
            (Some(expected), Some(command)) if expected != command => {
                let message = format!(
                    "State Machine Safety: different commands were applied at index {index}\n  \
                     server {server} applied command {command}\n  \
                     server {} had applied command {expected}",
                    first.server
                );
                fail_at_index(server, index, &message);
            }
            (Some(command), None) => fail_for_skipped_index(server, index, first.server, command),
            (None, Some(command)) => fail_for_skipped_index(first.server, index, server, command),
            _ => {}
        }
    }
}

/// Fails the test because `server` skipped an index at which `other` applied `command`.
fn fail_for_skipped_index(server: usize, index: usize, other: usize, command: Command) -> ! {
    let message = format!(
        "Order: server {server} skipped index {index}\n  \
         server {other} applied command {command} at that index"
    );
    fail_at_index(server, index, &message)
}

/// Fails the test, and focuses the failure report on this server and log index.
fn fail_at_index(server: usize, index: usize, message: &str) -> ! {
    record::focus_on_index(server, index);
    harness::fail(message)
}

impl Ledger {
    /// Records that a server is starting, and will therefore apply all commands again. Returns a
    /// callback that checks each `ApplyMsg` from this run of the server.
    pub fn start_service(self: &Arc<Ledger>, server: usize, incarnation: Incarnation) -> Service {
        let last = &mut self.0.lock().last_applied;
        last.resize(last.len().max(server + 1), 0);
        last[server] = 0;
        let ledger = self.clone();
        Box::new(move |msg| ledger.check_applied(server, &incarnation, msg))
    }

    /// Returns services that take a snapshot whenever Raft's state has at least `max_raft_state`
    /// bytes (part 2D).
    pub fn snapshot_services(self: &Arc<Ledger>, max_raft_state: usize) -> SnapshotServices {
        SnapshotServices::new(Arc::new(SnapshotObserver {
            ledger: self.clone(),
            max_raft_state,
        }))
    }

    /// Checks and records a message from a server's apply channel. As in Lab 2's tests, anything at
    /// index 0 is ignored.
    fn check_applied(&self, server: usize, incarnation: &Incarnation, msg: &ApplyMsg) {
        let state = &mut *self.0.lock();
        if !incarnation.is_alive() || !msg.command_valid || msg.command_index == 0 {
            return;
        }
        let index = msg.command_index;
        let command: Command = labgob::decode(&msg.command).unwrap_or_else(|e| {
            let message = format!(
                "Validity: server {server} applied an undecodable command at index {index}\n  {e}"
            );
            fail_at_index(server, index, &message)
        });
        record::command_applied(server, index, command);
        // A correct solution passes, because for a blank entry or anything else that is not a
        // command, it either sends no message or sets `command_valid` to false.
        if state.decided(index) != Some(Some(command)) && !state.started.contains(&command) {
            let message = format!(
                "Validity: server {server} applied an unknown command at index {index}\n  \
                 no client started command {command}"
            );
            fail_at_index(server, index, &message);
        }
        // Gaps are allowed, because blank entries may take up indexes that the service never sees.
        let last = std::mem::replace(&mut state.last_applied[server], index);
        if !(last + 1..=last + 1 + MAX_SKIPPED_INDEXES).contains(&index) {
            let message =
                format!("Order: server {server} applied index {index} after index {last}");
            fail_at_index(server, index, &message);
        }
        for skipped in last + 1..index {
            state.record_and_check_agreement(server, skipped, None);
        }
        state.record_and_check_agreement(server, index, Some(command));
    }

    /// Returns the command that a server applied at `index` since it last started. `incarnation`
    /// identifies that run of the server. Returns `None` if the server has not applied a command
    /// there, or has crashed since.
    pub fn applied(
        &self,
        server: usize,
        incarnation: &Incarnation,
        index: usize,
    ) -> Option<Command> {
        let state = self.0.lock();
        let is_applied = incarnation.is_alive() && *state.last_applied.get(server)? >= index;
        state.decided(index).filter(|_| is_applied).flatten()
    }

    /// Returns the command that was first applied at `index`. The result is `Some(None)` if the
    /// index was skipped, and `None` if no server has reached it.
    pub fn decided(&self, index: usize) -> Option<Option<Command>> {
        self.0.lock().decided(index)
    }

    /// Returns the last index that a server applied since it last started.
    pub fn last_applied(&self, server: usize) -> usize {
        self.0.lock().last_applied.get(server).copied().unwrap_or(0)
    }

    /// Records that a client is about to start `command`, so that servers are allowed to apply it.
    pub fn register_command(&self, command: Command) {
        self.0.lock().started.insert(command);
    }

    /// Checks Leader Completeness after `server`, the leader of `term`, added a command at `index`.
    /// The index must be higher than that of every entry that was acknowledged in an earlier term.
    ///
    /// A correct solution passes whether or not its indexes count blank entries, because indexes
    /// increase along the log either way.
    fn check_leader_completeness(&self, server: usize, index: usize, term: u64) {
        let state = &mut *self.0.lock();
        if let Some(committed) = state.last_acknowledged
            && term > committed.term
            && index <= committed.index
        {
            let message = format!(
                "Leader Completeness: leader {server} of term {term} lacks a committed entry\n  \
                 entry {} was committed in term {} or earlier\n  \
                 `start` on server {server} added a new entry at index {index}",
                committed.index, committed.term
            );
            fail_at_index(server, committed.index, &message);
        }
    }

    /// Records that a client was told that its command at `index` is committed. `term` is the term
    /// that the server reported after it applied the command.
    fn record_acknowledgment(&self, index: usize, term: u64) {
        let last_acknowledged = &mut self.0.lock().last_acknowledged;
        if last_acknowledged.is_none_or(|last| index > last.index) {
            *last_acknowledged = Some(Acknowledgment { index, term });
        }
    }

    /// Starts a command on a server. Returns `None` if the server is down or is not the leader.
    pub fn start_on(
        &self,
        cluster: &CheckedCluster,
        server: usize,
        command: Command,
    ) -> Option<Started> {
        let (running, incarnation) = cluster.running_server::<Rafts>(server)?;
        let start = || harness::call_solution("start", || running.raft.start(&command));
        let (index, term, is_leader) = on_server(server, start);
        if !is_leader || !incarnation.is_alive() {
            return None;
        }
        record::command_started(server, index, term, command);
        cluster.record_leader(server, term);
        self.check_leader_completeness(server, index, term);
        Some(Started {
            server,
            incarnation,
            index,
            term,
            command,
        })
    }

    /// Checks what became of a command that a leader accepted. Returns the command that this server
    /// applied at the same index, or `None` if it has not applied one there yet.
    ///
    /// If the server applied the started command, the ledger records it as acknowledged to the
    /// client.
    pub fn poll_outcome(&self, cluster: &CheckedCluster, started: &Started) -> Option<Command> {
        let applied = self.applied(started.server, &started.incarnation, started.index)?;
        if applied == started.command
            && let Some((term, _)) = cluster.state(started.server)
        {
            self.record_acknowledgment(started.index, term);
        }
        Some(applied)
    }
}

/// A command that a leader accepted, with the index and term that `start` returned.
pub struct Started {
    pub server: usize,
    /// The incarnation of the server that accepted the command.
    pub incarnation: Incarnation,
    pub index: usize,
    pub term: u64,
    pub command: Command,
}

/// Tells the ledger which entries a service has received as part of a snapshot.
struct SnapshotObserver {
    ledger: Arc<Ledger>,
    max_raft_state: usize,
}

impl ServiceObserver for SnapshotObserver {
    fn on_restore(&self, server: usize, incarnation: &Incarnation, index: usize) {
        let state = &mut *self.ledger.0.lock();
        if incarnation.is_alive() {
            state.last_applied[server] = index;
        }
    }

    fn choose_snapshot_index(&self, _: usize, index: usize, disk: &Persister) -> Option<usize> {
        // If the server has just crashed, the ledger may have ignored this command.
        let is_recorded = self.ledger.decided(index).is_some();
        (is_recorded && disk.raft_state_size() >= self.max_raft_state).then_some(index)
    }
}
