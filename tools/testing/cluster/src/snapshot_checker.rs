//! Checks the commands and snapshots that Raft delivers to the services of part 2D.
//!
//! The test plays the service, so it knows the bytes and the index of every snapshot that exists.
//! It assumes nothing about Raft's RPCs or about the format of Raft's persisted state.

use parking_lot::Mutex;
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

/// The most consecutive indexes that may have no command. A leader's blank entry has none.
const MAX_BLANK_ENTRIES: usize = 1000;

/// What the services of all servers have received, and the snapshots that they have taken.
#[derive(Default)]
pub struct SnapshotChecker(Mutex<SharedState>);

#[derive(Default)]
struct SharedState {
    /// What the first service to pass each index received there.
    log: BTreeMap<usize, Delivery>,
    /// The index of each snapshot that a service has taken, keyed by its bytes.
    snapshots: HashMap<Vec<u8>, usize>,
}

#[derive(Clone)]
struct Delivery {
    server: usize,
    /// The command, or `None` if the service passed the index without receiving one.
    command: Option<i64>,
    /// If there was no command, lines that say what the service received instead.
    gap: String,
}

/// A delivery that no correct Raft makes.
#[derive(Debug)]
pub struct Violation {
    /// The server that made the delivery.
    pub server: usize,
    /// The log index that the message is about.
    pub index: usize,
    /// What was observed.
    pub message: String,
}

/// The service of one server, from the server's start until its crash.
pub struct CheckedService {
    checker: Arc<SnapshotChecker>,
    server: usize,
    position: Position,
    /// The index of the newest snapshot that the service has taken or received.
    snapshot_index: usize,
}

/// The last thing that a service received.
#[derive(Clone, Copy)]
enum Position {
    /// Nothing yet. The value describes what the persister held when the server started.
    Start(PersistedSnapshot),
    Command(usize),
    Snapshot(usize),
}

#[derive(Clone, Copy)]
enum PersistedSnapshot {
    Missing,
    /// A service's snapshot up to this index. A service may read it from the persister.
    UpTo(usize),
    /// This many other bytes. Raft may add a header, if it delivers the snapshot itself.
    Other(usize),
}

impl SnapshotChecker {
    /// Starts the service of `server`, whose persister holds the snapshot `persisted`.
    pub fn start_service(self: &Arc<Self>, server: usize, persisted: &[u8]) -> CheckedService {
        let persisted = match self.0.lock().snapshots.get(persisted) {
            Some(index) => PersistedSnapshot::UpTo(*index),
            None if persisted.is_empty() => PersistedSnapshot::Missing,
            None => PersistedSnapshot::Other(persisted.len()),
        };
        CheckedService {
            checker: self.clone(),
            server,
            position: Position::Start(persisted),
            snapshot_index: 0,
        }
    }
}

impl CheckedService {
    /// Returns the index of the snapshot that the service can read from its persister at the start.
    /// Returns `None` if there is no such snapshot, or if the service has received a message since.
    pub fn persisted_index(&self) -> Option<usize> {
        match self.position {
            Position::Start(PersistedSnapshot::UpTo(index)) => Some(index),
            _ => None,
        }
    }

    /// Checks a command from the apply channel. Returns the index of the service's state before the
    /// command, which is the snapshot's if the service had to read it from the persister.
    ///
    /// # Errors
    /// Fails if the service went backward, or disagrees with another one about an index.
    pub fn receive_command(&mut self, index: usize, command: i64) -> Result<usize, Violation> {
        let server = self.server;
        let last = match self.position {
            Position::Start(PersistedSnapshot::UpTo(restored)) if index > restored => restored,
            // Raft may also keep its whole log for a while, and apply it again from the start.
            Position::Start(_) => 0,
            Position::Command(last) | Position::Snapshot(last) => last,
        };
        let describe = || format!("it delivered entry {index} {}", self.describe_position());
        if index <= last {
            let headline = format!("Order: server {server} moved its service backward");
            return Err(self.violation(index, &headline, &describe()));
        }
        if index - last - 1 > MAX_BLANK_ENTRIES {
            let headline = format!("Order: server {server} skipped index {}", last + 1);
            return Err(self.violation(last + 1, &headline, &describe()));
        }
        for skipped in last + 1..index {
            self.check_agreement(skipped, None, describe())?;
        }
        self.check_agreement(index, Some(command), String::new())?;
        self.position = Position::Command(index);
        Ok(last)
    }

    /// Checks a snapshot from the apply channel. One at the service's current index changes
    /// nothing, so it is allowed.
    ///
    /// # Errors
    /// Fails if the bytes do not belong to `index`, or if the service is already past that index.
    pub fn receive_snapshot(&mut self, index: usize, bytes: &[u8]) -> Result<(), Violation> {
        let server = self.server;
        record::snapshot_delivered(server, index);
        // This describes the state of a new service, which Raft may deliver at the first start.
        if index == 0 && bytes.is_empty() && matches!(self.position, Position::Start(_)) {
            return Ok(());
        }
        let taken_at = self.checker.0.lock().snapshots.get(bytes).copied();
        let Some(taken_at) = taken_at else {
            let headline =
                format!("Snapshot: server {server} delivered bytes that no service took");
            let facts = format!(
                "the message has snapshot_index {index} and {} bytes\n  \
                 no service has passed those bytes to `snapshot`",
                bytes.len()
            );
            return Err(self.violation(index, &headline, &facts));
        };
        if taken_at != index {
            let headline = format!("Snapshot: server {server} delivered it with the wrong index");
            let facts = format!(
                "the message has snapshot_index {index}\n  \
                 a service passed those bytes to `snapshot` with index {taken_at}"
            );
            return Err(self.violation(index, &headline, &facts));
        }
        if let Position::Command(last) | Position::Snapshot(last) = self.position
            && index < last
        {
            let headline = format!("Order: server {server} moved its service backward");
            let position = self.describe_position();
            let facts = format!("it delivered a snapshot up to index {index} {position}");
            return Err(self.violation(index, &headline, &facts));
        }
        self.position = Position::Snapshot(index);
        self.snapshot_index = index;
        Ok(())
    }

    /// Returns the state that the service had after the command at `index`, as a snapshot. Returns
    /// `None` unless that is newer than every snapshot that the service has taken or received.
    ///
    /// The bytes differ between servers and vary in length, as those of a real service do.
    pub fn take_snapshot(&mut self, index: usize) -> Option<Vec<u8>> {
        if index <= self.snapshot_index {
            return None;
        }
        let shared = &mut *self.checker.0.lock();
        let command = shared.log.get(&index)?.command?;
        let server = self.server;
        let padding = ".".repeat(index % 7);
        let text = format!("index {index} on server {server}, last command {command}{padding}");
        shared.snapshots.insert(text.clone().into_bytes(), index);
        self.snapshot_index = index;
        record::snapshot_taken(server, index);
        Some(text.into_bytes())
    }

    /// Compares what this service received at `index` with what the first one to pass it did.
    fn check_agreement(
        &self,
        index: usize,
        command: Option<i64>,
        gap: String,
    ) -> Result<(), Violation> {
        let own = Delivery {
            server: self.server,
            command,
            gap,
        };
        let log = &mut self.checker.0.lock().log;
        let first = &*log.entry(index).or_insert_with(|| own.clone());
        let (skipper, witness, command) = match (first.command, own.command) {
            (Some(expected), Some(command)) if expected != command => {
                let headline = format!(
                    "State Machine Safety: different commands were applied at index {index}"
                );
                let facts = format!(
                    "server {} applied command {command}\n  \
                     server {} had applied command {expected}",
                    own.server, first.server
                );
                return Err(self.violation(index, &headline, &facts));
            }
            (Some(command), None) => (&own, first.server, command),
            (None, Some(command)) => (first, own.server, command),
            _ => return Ok(()),
        };
        Err(Violation {
            server: skipper.server,
            index,
            message: format!(
                "Order: server {} skipped index {index}\n  {}\n  \
                 server {witness} applied command {command} at index {index}",
                skipper.server, skipper.gap
            ),
        })
    }

    /// Returns a phrase that completes "it delivered entry 7 ...".
    fn describe_position(&self) -> String {
        let persisted = match self.position {
            Position::Command(index) => return format!("after entry {index}"),
            Position::Snapshot(index) => return format!("after a snapshot up to index {index}"),
            Position::Start(PersistedSnapshot::Missing) => "no snapshot".to_string(),
            Position::Start(PersistedSnapshot::UpTo(index)) => {
                format!("a snapshot up to index {index}")
            }
            Position::Start(PersistedSnapshot::Other(size)) => {
                format!("a snapshot of {size} bytes that no service took")
            }
        };
        format!("as its first message since it started\n  its persister then held {persisted}")
    }

    fn violation(&self, index: usize, headline: &str, facts: &str) -> Violation {
        Violation {
            server: self.server,
            index,
            message: format!("{headline}\n  {facts}"),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Delivers messages to server 1, after server 0 has applied indexes 1 to 9 and taken a
    /// snapshot after each. Index 4 has a blank entry.
    ///
    /// "5" is the command at index 5, and "5=6" is the command of index 6 at index 5. "s5" and
    /// "s5=6" are snapshots. `persisted` is the index of the snapshot in server 1's persister.
    fn deliver(persisted: Option<usize>, messages: &str) -> Result<(), String> {
        let checker = Arc::new(SnapshotChecker::default());
        let mut witness = checker.start_service(0, &[]);
        let mut snapshots = HashMap::new();
        for index in (1..=9).filter(|index| *index != 4) {
            witness.receive_command(index, index as i64).unwrap();
            snapshots.insert(index, witness.take_snapshot(index).unwrap());
        }
        let bytes = |index| snapshots.get(&index).cloned().unwrap_or(b"other".to_vec());
        let mut service = checker.start_service(1, &persisted.map_or(Vec::new(), bytes));
        for message in messages.split(' ') {
            let numbers = message.trim_start_matches('s');
            let (index, content) = numbers.split_once('=').unwrap_or((numbers, numbers));
            let [index, content]: [usize; 2] = [index, content].map(|text| text.parse().unwrap());
            let result = if message.starts_with('s') {
                service.receive_snapshot(index, &bytes(content))
            } else {
                service.receive_command(index, content as i64).map(drop)
            };
            result.map_err(|violation| violation.message)?;
        }
        Ok(())
    }

    #[test]
    fn every_legal_design_is_accepted() {
        for (design, persisted, messages) in [
            ("a blank entry", None, "1 2 3 5"),
            ("installed snapshots", None, "1 s3 5 s7 s8 9"),
            ("a repeated snapshot", None, "1 2 s2 s2 3"),
            ("delivered at a restart", Some(5), "s5 6"),
            ("read from the persister", Some(5), "6 7"),
            ("read from the persister, then a blank entry", Some(3), "5"),
            ("a newer snapshot arrives first", Some(5), "s8 9"),
            ("the whole log is retained", Some(2), "1 2 3"),
            ("persisted with a header", Some(99), "s5 6"),
        ] {
            assert_eq!(deliver(persisted, messages), Ok(()), "{design}");
        }
    }

    #[test]
    fn each_violation_states_what_was_observed() {
        for (persisted, messages, expected) in [
            (None, "s5=6", "to `snapshot` with index 6"),
            (None, "s5=99", "snapshot_index 5 and 5 bytes"),
            (None, "1 2 3 s2", "a snapshot up to index 2 after entry 3"),
            (None, "s5 5", "entry 5 after a snapshot up to index 5"),
            (None, "s5 7", "server 1 skipped index 6"),
            (None, "s9 5000", "server 1 skipped index 10"),
            (None, "1 2=3", "server 0 had applied command 2"),
            (None, "1 2 3 4", "server 0 skipped index 4"),
            (None, "6", "its persister then held no snapshot"),
            (Some(5), "7", "held a snapshot up to index 5"),
            (Some(5), "5", "held a snapshot up to index 5"),
            (Some(99), "6", "5 bytes that no service took"),
        ] {
            let message = deliver(persisted, messages).unwrap_err();
            assert!(message.contains(expected), "{messages}: {message}");
        }
    }
}
