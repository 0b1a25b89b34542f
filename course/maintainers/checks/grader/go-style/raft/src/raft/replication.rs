//! How the log gets to the followers.

use super::{HEARTBEAT, LogEntry, Raft, Role, State, reset_deadline};
use parking_lot::MutexGuard;
use serde::{Deserialize, Serialize};
use std::sync::Arc;
use std::time::Instant;

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct AppendEntriesArgs {
    term: u64,
    prev_log_index: usize,
    prev_log_term: u64,
    entries: Vec<LogEntry>,
    leader_commit: usize,
}

#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct AppendEntriesReply {
    term: u64,
    success: bool,
    /// Where to go on when it is not a success.
    next_index: usize,
}

impl Raft {
    /// Sends an append to everybody, each from a thread of its own.
    pub(super) fn broadcast(self: &Arc<Raft>, state: &mut MutexGuard<'_, State>) {
        state.next_heartbeat = Instant::now() + HEARTBEAT;
        for peer in (0..self.peers.len()).filter(|peer| *peer != self.me) {
            let rf = self.clone();
            let prev = state.next_index[peer] - 1;
            let args = AppendEntriesArgs {
                term: state.current_term,
                prev_log_index: prev,
                prev_log_term: state.log[prev].term,
                entries: state.log[prev + 1..].to_vec(),
                leader_commit: state.commit_index,
            };
            labrpc::go(format!("server {}: append to {peer}", self.me), move || {
                let mut reply = AppendEntriesReply::default();
                if rf.peers[peer].call("Raft.AppendEntries", &args, &mut reply) {
                    rf.appended(peer, &args, &reply);
                }
            });
        }
    }

    pub(super) fn appended(
        self: &Arc<Raft>,
        peer: usize,
        args: &AppendEntriesArgs,
        reply: &AppendEntriesReply,
    ) {
        let mut state = self.mu.lock();
        self.step_down(&mut state, reply.term);
        if state.current_term != args.term || state.role != Role::Leader {
            return;
        }
        if !reply.success {
            if reply.term == args.term && state.next_index[peer] == args.prev_log_index + 1 {
                let lowest = state.match_index[peer] + 1;
                state.next_index[peer] = reply
                    .next_index
                    .clamp(lowest, args.prev_log_index.max(lowest));
            }
            return;
        }
        let matched = args.prev_log_index + args.entries.len();
        state.match_index[peer] = state.match_index[peer].max(matched);
        state.next_index[peer] = state.match_index[peer] + 1;
        let mut matches = state.match_index.clone();
        matches[self.me] = state.log.len() - 1;
        matches.sort_unstable();
        let majority = matches[(matches.len() - 1) / 2];
        if majority > state.commit_index && state.log[majority].term == state.current_term {
            state.commit_index = majority;
            self.apply_cond.notify_all();
        }
    }

    pub(super) fn append_entries(&self, args: &AppendEntriesArgs, reply: &mut AppendEntriesReply) {
        let mut state = self.mu.lock();
        self.step_down(&mut state, args.term);
        reply.term = state.current_term;
        if args.term < state.current_term {
            return;
        }
        state.role = Role::Follower;
        reset_deadline(&mut state);
        let prev = args.prev_log_index;
        if prev >= state.log.len() {
            reply.next_index = state.log.len();
            return;
        }
        if state.log[prev].term != args.prev_log_term {
            let term = state.log[prev].term;
            reply.next_index = (1..=prev).find(|i| state.log[*i].term == term).unwrap_or(1);
            return;
        }
        for (i, entry) in args.entries.iter().enumerate() {
            let index = prev + 1 + i;
            if index >= state.log.len() || state.log[index].term != entry.term {
                state.log.truncate(index);
                state.log.extend_from_slice(&args.entries[i..]);
                self.persist(&state);
                break;
            }
        }
        let last_new = prev + args.entries.len();
        if args.leader_commit.min(last_new) > state.commit_index {
            state.commit_index = args.leader_commit.min(last_new);
            self.apply_cond.notify_all();
        }
        reply.success = true;
    }
}
