//! What Raft servers have applied and what clients were told, with the checks of both: State Machine Safety, Leader Completeness, and
//! the order in which a server applies. `make hunt` and `make play` use it.

use crate::servers::{Rafts, Service};
use cluster::Life;
use harness::record::{self, on_server};
use hunt::Cluster;
use parking_lot::Mutex;
use raft::ApplyMsg;
use std::collections::HashSet;
use std::sync::Arc;

/// How many indexes in a row, at most, a server may pass over.
const MOST_BLANKS: usize = 1000;

/// The commands are numbers.
pub type Command = i64;

/// What the servers have applied, and what clients were told.
#[derive(Default)]
pub struct Ledger(Mutex<Entries>);

#[derive(Default)]
struct Entries {
    /// The command at each index from 1 on, and the server that applied it first. None: this server has passed over the index, as it may
    /// with an entry that has no command.
    first: Vec<(Option<Command>, usize)>,
    /// For each server that was started, the last index that it has applied since its start.
    last: Vec<usize>,
    started: HashSet<Command>,
    /// The highest index that a client was told is committed, and the highest term at which that may have happened.
    told: Option<(usize, u64)>,
}

impl Entries {
    /// See [`Ledger::decided`].
    fn decided(&self, index: usize) -> Option<Option<Command>> {
        self.first
            .get(index.checked_sub(1)?)
            .map(|(command, _)| *command)
    }

    /// Notes that a server has applied a command at `index`, or has passed over the index. Every server must do the same there: a right
    /// solution does, because it applies only what is committed. All earlier indexes of this server were noted.
    fn agree(&mut self, server: usize, index: usize, command: Option<Command>) {
        let Some(&(first, by)) = self.first.get(index - 1) else {
            return self.first.push((command, server));
        };
        if first != command {
            let (at_fault, other) = if first.is_none() {
                (by, server)
            } else {
                (server, by)
            };
            let message = if let Some((first, command)) = first.zip(command) {
                format!(
                    "State Machine Safety: server {server} applies {command} at index {index}, and server {by} has applied {first} there"
                )
            } else {
                let command = first.or(command).unwrap_or_default();
                format!(
                    "Order: server {at_fault} passes over index {index}, where server {other} applies {command}"
                )
            };
            fail(at_fault, index, &message);
        }
    }
}

/// Fails because of what a server did. The story tells what happened at `index`.
fn fail(server: usize, index: usize, message: &str) -> ! {
    record::about_index(server, index);
    harness::fail(message)
}

impl Ledger {
    /// Notes that a server starts: it applies all commands anew. Returns what receives them.
    pub fn begin(self: &Arc<Ledger>, server: usize, life: Life) -> Service {
        let last = &mut self.0.lock().last;
        last.resize(last.len().max(server + 1), 0);
        last[server] = 0;
        let ledger = self.clone();
        Box::new(move |msg| ledger.apply(server, &life, msg))
    }

    /// Notes what a server applies. As in Lab 2's tests, nothing is expected at index 0, and nothing forbidden.
    fn apply(&self, server: usize, life: &Life, msg: &ApplyMsg) {
        let entries = &mut *self.0.lock();
        if !life.goes_on() || !msg.command_valid || msg.command_index == 0 {
            return;
        }
        let index = msg.command_index;
        let command: Command = labgob::decode(&msg.command).unwrap_or_else(|e| {
            let message = format!(
                "Validity: server {server} applies at index {index} what is no command: {e}"
            );
            fail(server, index, &message)
        });
        record::applied(server, index, command);
        // A right solution passes: a leader's blank entry, and all else that is no command, has `command_valid` false or no message.
        if entries.decided(index) != Some(Some(command)) && !entries.started.contains(&command) {
            let message = format!(
                "Validity: server {server} applies at index {index} the command {command}, which nobody started"
            );
            fail(server, index, &message);
        }
        // A right solution passes, even if blank entries have indexes of their own, which the service never sees.
        let last = std::mem::replace(&mut entries.last[server], index);
        if !(last + 1..=last + 1 + MOST_BLANKS).contains(&index) {
            let message =
                format!("Order: server {server} applies index {index} after index {last}");
            fail(server, index, &message);
        }
        (last + 1..index).for_each(|blank| entries.agree(server, blank, None));
        entries.agree(server, index, Some(command));
    }

    /// The command that a server has applied at `index` in this life.
    pub fn applied(&self, server: usize, life: &Life, index: usize) -> Option<Command> {
        let entries = self.0.lock();
        let is_applied = life.goes_on() && *entries.last.get(server)? >= index;
        entries.decided(index).filter(|_| is_applied).flatten()
    }

    /// The command at an index, which a server has applied first. Some(None): it has passed over the index. None: nobody has come so far.
    pub fn decided(&self, index: usize) -> Option<Option<Command>> {
        self.0.lock().decided(index)
    }

    /// The last index that a server has applied since its start.
    pub fn last(&self, server: usize) -> usize {
        self.0.lock().last.get(server).copied().unwrap_or(0)
    }

    /// Notes that a client may start this command.
    pub fn expect(&self, command: Command) {
        self.0.lock().started.insert(command);
    }

    /// Notes that a leader has put a command at `index`. Checks that a leader's log holds all committed entries. A right solution passes,
    /// whether its indexes count blank entries or not: both counts only grow along the log.
    fn start(&self, server: usize, index: usize, term: u64) {
        let entries = &mut *self.0.lock();
        if let Some((committed, by)) = entries.told
            && term > by
            && index <= committed
        {
            let message = format!(
                "Leader Completeness: the entry at index {committed} was committed by term {by}, and server {server}, \
                 leader of term {term}, puts a new entry at index {index}"
            );
            fail(server, committed, &message);
        }
    }

    /// Notes that a client was told that its command at `index` is committed. `term`: the term, after that, of the server
    /// that has applied the command.
    fn tell(&self, index: usize, term: u64) {
        let told = &mut self.0.lock().told;
        if told.is_none_or(|(highest, _)| index > highest) {
            *told = Some((index, term));
        }
    }

    /// Starts a command on a server. None: it is down, or does not lead.
    pub fn start_on(&self, cluster: &Cluster, server: usize, command: Command) -> Option<Started> {
        let (instance, life) = cluster.living::<Rafts>(server)?;
        let (index, term, is_leader) = on_server(server, || instance.raft.start(&command));
        if !is_leader || !life.goes_on() {
            return None;
        }
        record::started(server, index, term, command);
        cluster.note_leader(server, term);
        self.start(server, index, term);
        Some(Started {
            server,
            life,
            index,
            term,
            command,
        })
    }

    /// The command that the server has applied where it accepted one. If it is that one, the client hears that it is committed.
    pub fn hear(&self, cluster: &Cluster, started: &Started) -> Option<Command> {
        let applied = self.applied(started.server, &started.life, started.index)?;
        if applied == started.command
            && let Some((term, _)) = cluster.state(started.server)
        {
            self.tell(started.index, term);
        }
        Some(applied)
    }
}

/// A command that a leader has accepted.
pub struct Started {
    pub server: usize,
    pub life: Life,
    pub index: usize,
    pub term: u64,
    pub command: Command,
}
