//! The protocol itself. A node has no threads and sends nothing.

use super::ApplyMsg;
use super::protocol::*;
use super::raft_log::RaftLog;
use super::storage::{HardState, RaftStorage};
use super::tracker::{BallotBox, ElectionTimer, ProgressTracker};
use super::transport::{CallContext, Event, Outbound};
use crate::dprintf;
use crossbeam_channel::Sender;
use labgob::Bytes;

enum RoleState {
    Follower,
    Candidate(BallotBox),
    Leader(ProgressTracker),
}

pub struct RaftNode {
    id: PeerId,
    group_size: usize,
    hard_state: HardState,
    log: RaftLog,
    storage: RaftStorage,
    role: RoleState,
    election_timer: ElectionTimer,
    committed: usize,
    applied: usize,
    commit_signal: Sender<()>,
}

impl RaftNode {
    pub fn recover(id: PeerId, group_size: usize, storage: RaftStorage, commit_signal: Sender<()>) -> RaftNode {
        let (hard_state, log) = storage.load();
        RaftNode {
            id,
            group_size,
            hard_state,
            committed: log.base().index,
            applied: 0,
            log,
            storage,
            role: RoleState::Follower,
            election_timer: ElectionTimer::new(),
            commit_signal,
        }
    }

    pub fn term(&self) -> u64 {
        self.hard_state.term
    }

    pub fn is_leader(&self) -> bool {
        matches!(self.role, RoleState::Leader(_))
    }

    fn header(&self) -> RpcHeader {
        RpcHeader { sender_id: self.id, sender_term: self.term() }
    }

    fn other_peers(&self) -> Vec<PeerId> {
        (0..self.group_size).filter(|peer| *peer != self.id).collect()
    }

    fn flush(&self) {
        self.storage.save(&self.hard_state, &self.log);
    }

    fn observe_term(&mut self, term: u64) {
        if term > self.term() {
            self.hard_state = HardState { term, vote: None };
            self.role = RoleState::Follower;
            self.flush();
        }
    }

    /// Returns false if the sender is a deposed leader.
    fn recognize_leader(&mut self, header: RpcHeader) -> bool {
        self.observe_term(header.sender_term);
        if header.sender_term < self.term() {
            return false;
        }
        self.role = RoleState::Follower;
        self.election_timer.reset();
        true
    }

    fn commit_to(&mut self, index: usize) {
        if index > self.committed {
            self.committed = index;
            let _ = self.commit_signal.try_send(());
        }
    }

    /// Returns the messages that are due.
    pub fn tick(&mut self) -> Vec<Outbound> {
        if self.is_leader() {
            self.election_timer.reset();
            let peers = self.other_peers();
            return peers.into_iter().filter_map(|peer| self.maybe_replicate(peer)).collect();
        }
        if self.election_timer.is_expired() {
            return self.campaign();
        }
        Vec::new()
    }

    pub fn step(&mut self, event: Event) {
        match event {
            Event::Vote(context, Some(response)) => self.on_vote_response(context, response),
            Event::Append(context, Some(response)) => self.on_append_response(context, response),
            Event::Snapshot(context, response) => self.on_snapshot_response(context, response),
            Event::Proposed | Event::Vote(_, None) | Event::Append(_, None) => {}
        }
    }

    // Leader election.

    fn campaign(&mut self) -> Vec<Outbound> {
        self.hard_state.term += 1;
        self.hard_state.vote = Some(self.id);
        self.flush();
        self.election_timer.reset();
        self.role = RoleState::Candidate(BallotBox::new(self.group_size));
        self.record_vote(self.id);

        let request = VoteRequest {
            header: self.header(),
            candidate_last_entry: self.log.last_term_index(),
        };
        let peers = self.other_peers();
        peers.into_iter().map(|peer| Outbound::Vote(peer, request.clone())).collect()
    }

    pub fn handle_vote(&mut self, request: &VoteRequest) -> VoteResponse {
        let candidate = request.header.sender_id;
        self.observe_term(request.header.sender_term);
        let is_current = request.header.sender_term == self.term();
        let can_vote = self.hard_state.vote.is_none_or(|vote| vote == candidate);
        let is_up_to_date = request.candidate_last_entry >= self.log.last_term_index();
        let granted = is_current && can_vote && is_up_to_date;
        if granted {
            self.hard_state.vote = Some(candidate);
            self.flush();
            self.election_timer.reset();
        }
        VoteResponse { header: self.header(), reject: !granted }
    }

    fn on_vote_response(&mut self, context: CallContext, response: VoteResponse) {
        self.observe_term(response.header.sender_term);
        if context.term == self.term() && !response.reject {
            self.record_vote(context.peer);
        }
    }

    fn record_vote(&mut self, voter: PeerId) {
        let RoleState::Candidate(ballot_box) = &mut self.role else {
            return;
        };
        ballot_box.grant(voter);
        if ballot_box.has_quorum() {
            dprintf!("[node-{}] became leader at term {}", self.id, self.term());
            let tracker = ProgressTracker::new(self.group_size, self.log.last_index());
            self.role = RoleState::Leader(tracker);
        }
    }

    // Log replication.

    pub fn propose(&mut self, payload: Bytes) -> Option<usize> {
        if !self.is_leader() {
            return None;
        }
        let index = self.log.append(LogEntryProto { term: self.term(), payload });
        self.storage.append(self.log.tail_from(index));
        self.maybe_commit();
        Some(index)
    }

    fn maybe_replicate(&mut self, peer: PeerId) -> Option<Outbound> {
        let header = self.header();
        let RoleState::Leader(tracker) = &mut self.role else {
            return None;
        };
        let progress = tracker.get_mut(peer);
        if !progress.should_send(self.log.last_index()) {
            return None;
        }
        progress.mark_sent();

        let base = self.log.base();
        let (previous, batch) = if progress.next > base.index {
            (self.log.term_index_at(progress.next - 1), self.log.tail_from(progress.next).to_vec())
        } else if progress.snapshot_inflight {
            // Keep the follower's timer quiet while the snapshot is on its way.
            (base, Vec::new())
        } else {
            progress.snapshot_inflight = true;
            let data = self.storage.load_snapshot();
            return Some(Outbound::Snapshot(peer, SnapshotRequest { header, metadata: base, data }));
        };
        let request = AppendRequest { header, previous, batch, committed: self.committed };
        Some(Outbound::Append(peer, request))
    }

    pub fn handle_append(&mut self, request: &AppendRequest) -> AppendResponse {
        let result = self.try_append(request);
        AppendResponse { header: self.header(), result }
    }

    fn try_append(&mut self, request: &AppendRequest) -> AppendResult {
        if !self.recognize_leader(request.header) {
            return AppendResult::NotLeader;
        }
        if !self.log.contains(request.previous) {
            let reject_hint = self.log.find_reject_hint(request.previous.index);
            return AppendResult::Inconsistency { reject_hint };
        }

        let known = self.log.count_known(request.previous.index, &request.batch);
        if known < request.batch.len() {
            self.write_entries(request.previous.index + known + 1, &request.batch[known..]);
        }
        let last_new_index = request.previous.index + request.batch.len();
        self.commit_to(request.committed.min(last_new_index));
        AppendResult::Success
    }

    fn write_entries(&mut self, first_index: usize, entries: &[LogEntryProto]) {
        let overwrites = first_index <= self.log.last_index();
        self.log.truncate_from(first_index);
        for entry in entries {
            self.log.append(entry.clone());
        }
        if overwrites {
            self.flush();
        } else {
            self.storage.append(entries);
        }
    }

    fn on_append_response(&mut self, context: CallContext, response: AppendResponse) {
        self.observe_term(response.header.sender_term);
        if context.term != self.term() {
            return;
        }
        let RoleState::Leader(tracker) = &mut self.role else {
            return;
        };
        let progress = tracker.get_mut(context.peer);
        match response.result {
            AppendResult::Success => {
                progress.inflight = false;
                progress.maybe_update(context.last_index);
                self.maybe_commit();
            }
            AppendResult::Inconsistency { reject_hint } => {
                progress.inflight = progress.snapshot_inflight;
                progress.maybe_decrease(reject_hint);
            }
            AppendResult::NotLeader => {}
        }
    }

    fn maybe_commit(&mut self) {
        let RoleState::Leader(tracker) = &mut self.role else {
            return;
        };
        tracker.get_mut(self.id).maybe_update(self.log.last_index());
        let index = tracker.quorum_index();
        if index > self.committed && self.log.term_at(index) == self.term() {
            self.commit_to(index);
        }
    }

    /// Returns what the service has not seen yet, in order.
    pub fn take_ready(&mut self) -> Vec<ApplyMsg> {
        let mut ready = Vec::new();
        let base = self.log.base();
        if self.applied < base.index {
            ready.push(ApplyMsg::of_snapshot(base.index, self.storage.load_snapshot()));
            self.applied = base.index;
        }
        while self.applied < self.committed {
            self.applied += 1;
            let payload = self.log.get(self.applied).payload.clone();
            ready.push(ApplyMsg::of_command(self.applied, payload));
        }
        ready
    }

    // Snapshots.

    /// Returns true if a snapshot at `index` would discard at least half of the log.
    pub fn is_worth_compacting(&self, index: usize) -> bool {
        let base_index = self.log.base().index;
        index > base_index && index - base_index >= self.log.last_index() - index
    }

    pub fn compact(&mut self, index: usize, data: Bytes) {
        if index <= self.log.base().index {
            return;
        }
        self.log.purge(self.log.term_index_at(index));
        self.storage.save_with_snapshot(&self.hard_state, &self.log, data);
    }

    pub fn handle_snapshot(&mut self, request: &SnapshotRequest) -> SnapshotResponse {
        if self.recognize_leader(request.header) && request.metadata.index > self.committed {
            self.log.purge(request.metadata);
            self.storage.save_with_snapshot(&self.hard_state, &self.log, request.data.clone());
            self.commit_to(request.metadata.index);
        }
        SnapshotResponse { header: self.header() }
    }

    fn on_snapshot_response(&mut self, context: CallContext, response: Option<SnapshotResponse>) {
        if let Some(response) = &response {
            self.observe_term(response.header.sender_term);
        }
        if context.term != self.term() {
            return;
        }
        let RoleState::Leader(tracker) = &mut self.role else {
            return;
        };
        let progress = tracker.get_mut(context.peer);
        progress.snapshot_inflight = false;
        if response.is_some() {
            progress.inflight = false;
            progress.maybe_update(context.last_index);
        }
    }
}
