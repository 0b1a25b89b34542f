//! AppendEntries, and committing entries.

use super::design::{AppendInsideSnapshot, Backup, DESIGN};
use super::log::{Entry, Log};
use super::rpc::{AppendEntriesArgs, AppendEntriesReply};
use super::snapshots::Transfer;
use super::{Bug, Raft, State};
use labgob::Bytes;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// What a leader knows about one follower.
#[derive(Clone)]
pub struct Progress {
    pub next_index: usize,
    pub match_index: usize,
    pub heartbeat_deadline: Instant,
    /// Whether a request is unanswered.
    pub in_flight: bool,
    /// Whether the leader has yet to find where the logs match. Until then it does not pipeline.
    is_probing: bool,
    /// How far the next rejection backs up, with [`Backup::Exponential`].
    backup_step: usize,
    announced_commit_index: usize,
    /// The snapshot that the leader is sending.
    pub transfer: Option<Transfer>,
    /// When the follower last replied, or when the leader was elected.
    pub reply_time: Instant,
    /// When the leader sent the newest request that the follower has answered.
    pub answered_send_time: Option<Instant>,
    /// The leader's `read_count` at that time.
    pub answered_read_count: u64,
}

impl Progress {
    /// Returns what a new leader with this log assumes.
    pub fn new(log: &Log) -> Progress {
        let resends = DESIGN.resends_last_entry && log.last_index() > log.first_index();
        Progress {
            next_index: log.last_index() + usize::from(!resends),
            match_index: 0,
            heartbeat_deadline: Instant::now(),
            in_flight: false,
            is_probing: true,
            backup_step: 1,
            announced_commit_index: 0,
            transfer: None,
            reply_time: Instant::now(),
            answered_send_time: None,
            answered_read_count: 0,
        }
    }

    fn is_pipelining(&self) -> bool {
        DESIGN.pipelines && !self.is_probing
    }
}

/// What a leader remembers about an AppendEntries until the reply arrives.
struct SentAppend {
    term: u64,
    prev_log_index: usize,
    last_index: usize,
    time: Instant,
    read_count: u64,
}

impl Raft {
    pub(super) fn append_as_leader(&self, state: &mut State, command: Bytes) {
        let term = state.current_term;
        state.log.push(Entry { term, command });
        if !DESIGN.persists_after_sending {
            self.persist_new_entries(state);
        }
        self.wake_main_loop();
    }

    /// Does a leader's share of the main loop.
    pub(super) fn lead(self: &Arc<Raft>, state: &mut State) {
        for peer in self.other_peers() {
            self.send_snapshot_if_due(state, peer);
            self.send_append_if_due(state, peer);
        }
        self.persist_new_entries(state);
        // The leader counts as a replica only of the entries that it has persisted.
        self.advance_commit_index(state);
    }

    fn send_append_if_due(self: &Arc<Raft>, state: &mut State, peer: usize) {
        let progress = &mut state.progress[peer];
        let may_send =
            progress.transfer.is_none() && (!progress.in_flight || progress.is_pipelining());
        let lacks_entries = progress.next_index <= state.log.last_index();
        let lacks_commit_index = DESIGN.announces_commits
            && !progress.in_flight
            && progress.announced_commit_index < state.commit_index;
        let has_news = may_send && (lacks_entries || lacks_commit_index);
        if !has_news && Instant::now() < progress.heartbeat_deadline {
            return;
        }

        let is_empty = match progress.transfer {
            Some(_) => !DESIGN.appends_during_snapshot,
            None => !may_send && DESIGN.sends_empty_heartbeats,
        };
        let max_entries = if is_empty {
            0
        } else {
            DESIGN.max_entries_per_rpc
        };
        // While a snapshot is in flight, the requests start where the leader's log starts.
        let prev_log_index = state.log.first_index().max(progress.next_index - 1);
        let entries = state.log.entries_from(prev_log_index + 1);
        let args = AppendEntriesArgs {
            term: state.current_term,
            leader_id: self.me,
            prev_log_index,
            prev_log_term: state.log.term_at(prev_log_index),
            entries: entries.iter().take(max_entries).cloned().collect(),
            leader_commit: state.commit_index,
        };
        let sent = SentAppend {
            term: args.term,
            prev_log_index,
            last_index: prev_log_index + args.entries.len(),
            time: Instant::now(),
            read_count: state.read_count,
        };
        progress.heartbeat_deadline = sent.time + Duration::from_millis(DESIGN.heartbeat_ms);
        progress.in_flight = true;
        progress.announced_commit_index = state.commit_index;
        if progress.is_pipelining() && progress.transfer.is_none() {
            progress.next_index = sent.last_index + 1;
        }
        self.send(peer, args, move |rf, state, reply| {
            if let Some(reply) = reply {
                rf.handle_append_reply(state, peer, &sent, &reply);
            }
        });
    }

    fn handle_append_reply(
        &self,
        state: &mut State,
        peer: usize,
        sent: &SentAppend,
        reply: &AppendEntriesReply,
    ) {
        self.observe_term(state, reply.term);
        if !state.is_leader_of(sent.term) {
            return;
        }
        let progress = &mut state.progress[peer];
        progress.in_flight = false;
        progress.reply_time = Instant::now();
        progress.answered_send_time = progress.answered_send_time.max(Some(sent.time));
        progress.answered_read_count = progress.answered_read_count.max(sent.read_count);
        self.reply_received.notify_all();
        if reply.success && reply.conflict_index == 0 {
            return self.record_match(state, peer, sent.last_index);
        }
        if reply.success || reply.conflict_index > sent.prev_log_index + 1 {
            // The request started inside the follower's snapshot, which has only committed entries.
            return self.record_match(state, peer, reply.conflict_index - 1);
        }
        if Bug::NoBackup.is_planted() {
            return;
        }
        if Bug::AppendTruncates.is_planted() && sent.prev_log_index <= progress.match_index {
            // Wait for a heartbeat, because a flood of retries takes long to simulate.
            progress.in_flight = true;
        }
        // A delayed rejection must not undo any progress since its request.
        if sent.prev_log_index > progress.match_index && sent.prev_log_index < progress.next_index {
            let next_index = choose_next_index(&state.log, progress, sent, reply);
            progress.next_index = next_index.clamp(progress.match_index + 1, sent.prev_log_index);
            progress.backup_step *= 2;
            progress.is_probing = true;
        }
    }

    /// Records that a follower's log matches the leader's up to `index`.
    pub(super) fn record_match(&self, state: &mut State, peer: usize, index: usize) {
        let progress = &mut state.progress[peer];
        progress.match_index = progress.match_index.max(index);
        progress.next_index = progress.next_index.max(index + 1);
        progress.is_probing = false;
        progress.backup_step = 1;
        self.advance_commit_index(state);
    }

    fn advance_commit_index(&self, state: &mut State) {
        let mut replicas = self.majority();
        if Bug::CommitWithMinority.is_planted() {
            replicas -= 1;
        }
        let index = self.quorum_value(state, replicas, state.persisted_index, |p| p.match_index);
        if index > state.commit_index && state.log.term_at(index) == state.current_term {
            self.commit_up_to(state, index);
        }
    }

    pub(super) fn commit_up_to(&self, state: &mut State, index: usize) {
        if index > state.commit_index {
            state.commit_index = index;
            let _ = self.wake_applier.try_send(());
        }
    }

    /// Handles the Raft.AppendEntries RPC.
    pub(super) fn append_entries(&self, args: &AppendEntriesArgs, reply: &mut AppendEntriesReply) {
        let state = &mut self.state.lock();
        let is_current = self.accept_leader(state, args.term);
        reply.term = state.current_term;
        if !is_current {
            return;
        }
        let first_index = state.log.first_index();
        if args.prev_log_index < first_index {
            match DESIGN.append_inside_snapshot {
                AppendInsideSnapshot::Accepts => {}
                AppendInsideSnapshot::Rejects => {
                    reply.conflict_index = first_index + 1;
                    return;
                }
                AppendInsideSnapshot::ReportsCommitIndex => {
                    reply.success = true;
                    reply.conflict_index = state.commit_index + 1;
                    return;
                }
            }
        }
        let is_match = if Bug::PrevTermIgnored.is_planted() {
            args.prev_log_index <= state.log.last_index()
        } else {
            state.log.has_entry(args.prev_log_index, args.prev_log_term)
        };
        if !is_match {
            return describe_conflict(state, args.prev_log_index, reply);
        }
        if Bug::AppendTruncates.is_planted() && args.prev_log_index >= state.snapshot_index {
            state.log.truncate(args.prev_log_index + 1);
            self.persist(state);
        }
        for (index, entry) in (args.prev_log_index + 1..).zip(&args.entries) {
            if state.log.has_entry(index, entry.term) {
                continue;
            }
            if index <= state.log.last_index() {
                state.log.truncate(index);
                self.persist(state);
            }
            state.log.push(entry.clone());
        }
        if !Bug::AppendNotPersisted.is_planted() {
            self.persist_new_entries(state);
        }
        let last_new_index = args.prev_log_index + args.entries.len();
        self.commit_up_to(state, args.leader_commit.min(last_new_index));
        reply.success = true;
        self.persist_after_handler(state);
    }
}

/// Fills in a follower's hints after the logs did not match at `prev_log_index`.
fn describe_conflict(state: &State, prev_log_index: usize, reply: &mut AppendEntriesReply) {
    if DESIGN.backup == Backup::Exponential {
        return;
    }
    if prev_log_index > state.log.last_index() {
        reply.conflict_index = state.log.last_index() + 1;
        return;
    }
    // Committed entries never conflict.
    reply.conflict_index = state.commit_index + 1;
    if DESIGN.backup != Backup::CommitIndex {
        let term = state.log.term_at(prev_log_index);
        let first_of_term = state.log.index_after_term(term - 1);
        reply.conflict_term = Some(term);
        reply.conflict_index = reply.conflict_index.max(first_of_term);
    }
}

/// Returns where a leader resumes after a rejection.
fn choose_next_index(
    log: &Log,
    progress: &Progress,
    sent: &SentAppend,
    reply: &AppendEntriesReply,
) -> usize {
    if DESIGN.backup == Backup::Exponential {
        return (sent.prev_log_index + 1).saturating_sub(progress.backup_step);
    }
    if DESIGN.backup == Backup::LeadersTerm
        && let Some(term) = reply.conflict_term
    {
        let index = log.index_after_term(term);
        if index > log.first_index() && log.term_at(index - 1) == term {
            return index;
        }
    }
    reply.conflict_index
}
