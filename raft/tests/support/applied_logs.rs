//! Checks and records what the servers apply (Go: `cfg.logs`, and the goroutine in `start1`).

use crate::config::{Command, STATE_MACHINE_SAFETY_CITATION};
use harness::record;
use parking_lot::Mutex;
use raft::ApplyMsg;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};

const APPLY_IN_ORDER_CITATION: &str = "All Servers, rule 1 (Figure 2 of the Raft paper)";

/// The commands that the servers have applied.
pub struct AppliedLogs {
    /// For each server, the commands that it applied, keyed by log index. A crash does not clear
    /// them.
    pub applied: Mutex<Vec<HashMap<usize, Command>>>,
    /// The server and log index of each `ApplyMsg` that was ignored because its `command_valid`
    /// was false.
    ignored: Mutex<HashSet<(usize, usize)>>,
    /// The highest index that any server has applied.
    pub max_index: AtomicUsize,
    /// The length of the string that accompanies each command, or 0 if there is none.
    pub padding_bytes: usize,
    has_warned_of_repeat: AtomicBool,
}

impl AppliedLogs {
    /// Creates the empty logs of `n` servers.
    pub fn new(n: usize, padding_bytes: usize) -> AppliedLogs {
        AppliedLogs {
            applied: Mutex::new(vec![HashMap::new(); n]),
            ignored: Mutex::default(),
            max_index: AtomicUsize::new(0),
            padding_bytes,
            has_warned_of_repeat: AtomicBool::new(false),
        }
    }

    /// Prints a warning if `msg` has one of the indexes in `received`, and adds its index to them.
    /// Each start of a server needs a new set, because a restarted server applies its log again.
    ///
    /// The Go tests allow such a repeat, so it does not fail the test.
    pub fn warn_if_repeated(&self, server: usize, msg: &ApplyMsg, received: &mut BTreeSet<usize>) {
        let index = msg.command_index;
        let is_repeat = msg.command_valid && !received.insert(index);
        if is_repeat && !self.has_warned_of_repeat.swap(true, Ordering::Relaxed) {
            harness::warn(&format!(
                "server {server} applied entry {index} twice, without a restart in between\n  \
                 this costs no points, but Lab 3's service needs each entry exactly once\n  \
                 help: send only the entries after lastApplied, and never lower lastApplied"
            ));
        }
    }

    /// Checks and records a message from a server's apply channel, unless it carries no command.
    ///
    /// No other server may have applied a different command at that index, and each server must
    /// apply commands in index order.
    pub fn check_and_record(&self, server: usize, msg: &ApplyMsg) {
        let index = msg.command_index;
        if !msg.command_valid {
            self.ignored.lock().insert((server, index));
            return;
        }
        let decoded = match self.padding_bytes {
            0 => labgob::decode(&msg.command),
            _ => labgob::decode(&msg.command).map(|(cmd, _): (Command, String)| cmd),
        };
        let cmd: Command = decoded.unwrap_or_else(|e| {
            record::focus_on_server(server);
            harness::WrongResult(format!(
                "apply error: server {server} applied an unknown command at index {index}\n  \
                 the bytes are not those of any command that was passed to `start`: {e}"
            ))
            .raise()
        });
        log::trace!("server {server}: applies {cmd} at index {index}");
        record::command_applied(server, index, cmd);
        let mut applied = self.applied.lock();
        for (other, log) in applied.iter().enumerate() {
            if let Some(old) = log.get(&index).filter(|old| **old != cmd) {
                record::set_violated_property(STATE_MACHINE_SAFETY_CITATION);
                harness::WrongResult(format!(
                    "apply error: commit index={index} server={server} {cmd} != \
                     server={other} {old}\n  \
                     server {server} applied command {cmd} at index {index}\n  \
                     server {other} had applied command {old} at that index"
                ))
                .raise();
            }
        }
        applied[server].insert(index, cmd);
        self.max_index.fetch_max(index, Ordering::SeqCst);
        if index > 1 && !applied[server].contains_key(&(index - 1)) {
            let missing: Vec<usize> = (1..index)
                .filter(|i| !applied[server].contains_key(i))
                .collect();
            let ignored = self.ignored.lock();
            let is_blank = missing.iter().all(|i| ignored.contains(&(server, *i)));
            drop(ignored);
            // A leader's blank entry (section 8 of the paper) breaks no rule.
            if !is_blank {
                record::set_violated_property(APPLY_IN_ORDER_CITATION);
            }
            let gap = describe_skipped_indexes(&missing, is_blank);
            harness::WrongResult(format!(
                "apply error: server {server} apply out of order {index}\n  {gap}"
            ))
            .raise();
        }
    }
}

/// Describes the log indexes that a server skipped when it applied entries. `missing` must not be
/// empty. `is_blank` means that for each of these indexes, the server sent an `ApplyMsg` without a
/// command.
fn describe_skipped_indexes(missing: &[usize], is_blank: bool) -> String {
    let count = missing.len();
    let first = missing[0];
    let last = missing[count - 1];
    let entries = if count == 1 {
        format!("entry {first}")
    } else if last - first + 1 == count {
        format!("entries {first} to {last}")
    } else {
        format!("{count} of the entries from {first} to {last}")
    };
    if is_blank {
        format!(
            "the server sent {entries} without a command (command_valid is false)\n  \
             help: Lab 2's tests count commands, so leave blank entries out of the log or out of \
             `command_index`"
        )
    } else {
        format!("the server had not sent {entries} on the apply channel")
    }
}
