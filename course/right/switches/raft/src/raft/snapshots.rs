//! Taking, sending and installing snapshots.

use super::design::DESIGN;
use super::log::Log;
use super::rpc::{ChunkArgs, ChunkReply, InstallSnapshotArgs, InstallSnapshotReply};
use super::{Bug, Raft, State};
use labgob::Bytes;
use std::sync::Arc;
use std::time::Instant;

/// The size of the header that Raft may add to a snapshot. It holds the service's index.
const HEADER_BYTES: usize = size_of::<usize>();

/// A snapshot that a leader is sending to a follower.
#[derive(Clone)]
pub struct Transfer {
    whole: InstallSnapshotArgs,
    /// How many bytes the follower has acknowledged.
    offset: usize,
    in_flight: bool,
}

/// The chunks of one snapshot that a follower has received so far.
pub struct PartialSnapshot {
    /// The leader's term and the snapshot's last index, which together identify the snapshot.
    id: (u64, usize),
    data: Vec<u8>,
}

/// Returns the service's part of a persisted snapshot.
pub fn remove_header(snapshot: Bytes) -> Bytes {
    if DESIGN.adds_snapshot_header {
        snapshot[HEADER_BYTES..].to_vec().into()
    } else {
        snapshot
    }
}

impl Raft {
    /// Whether a snapshot at `service_index` would discard at least half of the committed entries.
    pub fn is_snapshot_worthwhile(&self, service_index: usize) -> bool {
        let state = self.state.lock();
        state.log.raft_index(service_index) >= state.snapshot_index.midpoint(state.commit_index)
    }

    /// Replaces the entries up to `service_index` with the service's state after that entry.
    pub fn snapshot(&self, service_index: usize, snapshot: impl Into<Bytes>) {
        let state = &mut self.state.lock();
        let index = state.log.raft_index(service_index);
        let is_small = self.persister.raft_state_size() < DESIGN.min_bytes_to_trim;
        if index <= state.snapshot_index || is_small {
            return;
        }
        let mut snapshot = snapshot.into();
        if DESIGN.adds_snapshot_header {
            let header = service_index.to_le_bytes();
            snapshot = [&header[..], &snapshot[..]].concat().into();
        }
        state.snapshot_index = index;
        state.log.discard_up_to(index);
        state.is_echo_due = DESIGN.echoes_snapshots;
        self.persist_with_snapshot(state, snapshot);
    }

    /// Sends the snapshot, or its next chunk, if a follower needs entries that the log lacks.
    pub(super) fn send_snapshot_if_due(self: &Arc<Raft>, state: &mut State, peer: usize) {
        let progress = &mut state.progress[peer];
        if progress.transfer.is_none() && progress.next_index <= state.log.first_index() {
            let whole = InstallSnapshotArgs {
                term: state.current_term,
                leader_id: self.me,
                last_included_index: state.snapshot_index,
                last_included_term: state.log.term_at(state.snapshot_index),
                data: self.persister.read_snapshot(),
            };
            progress.transfer = Some(Transfer {
                whole,
                offset: 0,
                in_flight: false,
            });
        }
        let Some(transfer) = &mut progress.transfer else {
            return;
        };
        // After a lost message, the leader waits for a heartbeat before it tries again.
        if transfer.in_flight
            || (progress.in_flight && Instant::now() < progress.heartbeat_deadline)
        {
            return;
        }
        transfer.in_flight = true;
        let whole = &transfer.whole;
        let term = whole.term;
        let size = whole.data.len();
        let end = size.min(transfer.offset + size.div_ceil(DESIGN.snapshot_chunks));
        let on_reply = move |rf: &Raft, state: &mut State, reply: Option<ChunkReply>| {
            rf.handle_chunk_reply(state, peer, term, end, reply);
        };
        if DESIGN.snapshot_chunks == 1 {
            return self.send(peer, whole.clone(), move |rf, state, reply| {
                let success = true;
                let as_chunk_reply = |InstallSnapshotReply { term }| ChunkReply { term, success };
                on_reply(rf, state, reply.map(as_chunk_reply));
            });
        }
        let chunk = ChunkArgs {
            term,
            leader_id: self.me,
            last_included_index: whole.last_included_index,
            last_included_term: whole.last_included_term,
            offset: transfer.offset,
            data: whole.data[transfer.offset..end].to_vec().into(),
            done: end == size,
        };
        self.send(peer, chunk, on_reply);
    }

    /// Handles the outcome of a request from `term` whose data ended at the offset `end`.
    fn handle_chunk_reply(
        &self,
        state: &mut State,
        peer: usize,
        term: u64,
        end: usize,
        reply: Option<ChunkReply>,
    ) {
        if let Some(reply) = &reply {
            self.observe_term(state, reply.term);
        }
        if !state.is_leader_of(term) {
            return;
        }
        let progress = &mut state.progress[peer];
        let mut transfer = progress.transfer.take().expect("a chunk was in flight");
        progress.in_flight = reply.is_none();
        transfer.in_flight = false;
        match reply {
            Some(reply) if reply.success && end == transfer.whole.data.len() => {
                self.record_match(state, peer, transfer.whole.last_included_index);
            }
            Some(reply) if reply.success => {
                transfer.offset = end;
                progress.transfer = Some(transfer);
            }
            None if transfer.offset > 0 => progress.transfer = Some(transfer),
            // Start over, with the snapshot that is the newest by then.
            _ => {}
        }
    }

    /// Handles the Raft.InstallSnapshot RPC if a snapshot travels whole.
    pub(super) fn install_snapshot(
        &self,
        args: &InstallSnapshotArgs,
        reply: &mut InstallSnapshotReply,
    ) {
        let state = &mut self.state.lock();
        if self.accept_leader(state, args.term) {
            let data = args.data.clone();
            self.install(
                state,
                args.last_included_index,
                args.last_included_term,
                data,
            );
        }
        reply.term = state.current_term;
        self.persist_after_handler(state);
    }

    /// Handles the Raft.InstallSnapshot RPC if a snapshot travels in chunks.
    pub(super) fn install_chunk(&self, args: &ChunkArgs, reply: &mut ChunkReply) {
        let state = &mut self.state.lock();
        let is_current = self.accept_leader(state, args.term);
        reply.term = state.current_term;
        if !is_current {
            return;
        }
        let id = (args.term, args.last_included_index);
        let is_newer = |partial: &PartialSnapshot| id > partial.id;
        if args.offset == 0 && state.partial_snapshot.as_ref().is_none_or(is_newer) {
            let data = Vec::new();
            state.partial_snapshot = Some(PartialSnapshot { id, data });
        }
        let Some(partial) = &mut state.partial_snapshot else {
            return;
        };
        if partial.id != id || args.offset > partial.data.len() {
            return;
        }
        if args.offset == partial.data.len() {
            partial.data.extend_from_slice(&args.data);
        }
        if args.done {
            let data = partial.data.clone().into();
            self.install(
                state,
                args.last_included_index,
                args.last_included_term,
                data,
            );
        }
        reply.success = true;
    }

    /// Installs a leader's snapshot, whose last entry has this index and term.
    fn install(&self, state: &mut State, index: usize, term: u64, snapshot: Bytes) {
        if index <= state.commit_index {
            return;
        }
        if state.log.has_entry(index, term) {
            state.log.discard_up_to(index);
        } else {
            let service_index = match snapshot.first_chunk() {
                Some(header) if DESIGN.adds_snapshot_header => usize::from_le_bytes(*header),
                _ => index,
            };
            state.log = Log::after(index, service_index, term);
        }
        state.snapshot_index = index;
        self.persist_with_snapshot(state, snapshot);
        if Bug::SnapshotNotDelivered.is_planted() {
            state.last_applied = index;
        }
        self.commit_up_to(state, index);
    }
}
