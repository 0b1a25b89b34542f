//! An RPC between servers, in the terms of Figure 2 of the Raft paper.

use std::sync::Arc;
use std::time::Duration;

/// A decoded RPC from one server to another, with its reply.
///
/// Students define their own message types, so a field is `None` if the `decode` module could not
/// establish its value. Log indexes count from 1, however the message counts them.
#[derive(Clone, Debug, Default)]
pub(crate) struct RaftRpc {
    /// The RPC's position among all recorded RPCs. The failure report identifies it by this
    /// number.
    pub(crate) number: usize,
    pub(crate) from: usize,
    pub(crate) to: usize,
    /// When the request was sent.
    pub(crate) sent: Duration,
    /// When the handler started.
    pub(crate) arrived: Option<Duration>,
    /// When the handler returned.
    pub(crate) answered: Option<Duration>,
    /// When the sender's call returned, with or without a reply.
    pub(crate) ended: Option<Duration>,
    /// Whether the sender received the reply.
    pub(crate) has_reply: bool,
    /// The sender's incarnation, or `None` if it had already crashed. A request from a leftover
    /// thread of a crashed server proves nothing about the restarted server.
    pub(crate) sender_incarnation: Option<usize>,
    /// The receiver's incarnation, or `None` if it never replied or crashed first. If this is set,
    /// the receiver must have persisted any vote or entries that it accepted.
    pub(crate) receiver_incarnation: Option<usize>,
    pub(crate) kind: RpcKind,
    /// Whether `kind` was inferred and says that the sender leads the term, although `get_state`
    /// showed another leader.
    pub(crate) contradicts_kind: bool,
    /// Whether the RPC forwards a client's request or a command, so that it is not one of Raft's.
    pub(crate) is_forwarded: bool,
    /// The number of values in the request if each is an integer or an empty `Option`.
    pub(crate) numeric_field_count: Option<usize>,
    /// The sender's term.
    pub(crate) term: Option<u64>,
    /// `lastLogIndex`, `prevLogIndex` or `lastIncludedIndex`, depending on the kind of RPC.
    pub(crate) index: Option<u64>,
    /// Whether `term`, `index`, `index_term` or `commit` differs from what was sent.
    pub(crate) is_converted: bool,
    /// The term of the entry at `index`. A text must use [`RaftRpc::index_term_as_sent`] instead.
    pub(crate) index_term: Option<u64>,
    /// Whether `index_term` differs from what was sent, as it does if -1 or `None` was read as 0.
    pub(crate) is_index_term_converted: bool,
    /// The number of entries in an AppendEntries request.
    pub(crate) entry_count: Option<u64>,
    /// The entries of an AppendEntries request. Only the first ones of a long request are
    /// recorded.
    pub(crate) entries: Arc<[SentEntry]>,
    /// Whether this is InstallSnapshot with a field that suggests that it carries only one chunk.
    pub(crate) is_snapshot_chunk: bool,
    /// The sender's commit index.
    pub(crate) commit: Option<u64>,
    /// The receiver's term.
    pub(crate) reply_term: Option<u64>,
    /// Whether the reply has a field named `term` whose value is 0, which no request's term is.
    pub(crate) has_zero_reply_term: bool,
    /// The receiver's commit index.
    pub(crate) reply_commit: Option<u64>,
    /// A lower bound for the last index that the receiver accepted, if the reply has a number that
    /// could mean that it accepted only some of the entries.
    pub(crate) accepted_up_to: Option<u64>,
    /// The reply's `voteGranted` or `success`.
    pub(crate) is_granted: Option<bool>,
}

/// A log entry in an AppendEntries request.
#[derive(Clone, Debug, Default)]
pub(crate) struct SentEntry {
    /// The entry's term, or `None` if no field was recognized as the term.
    pub(crate) term: Option<u64>,
    /// The command if it is an integer, and otherwise the strings in it, joined by spaces.
    pub(crate) command: String,
    /// The [`record::digest`] of the encoded command, or `None` if the entry has no command.
    pub(crate) digest: Option<u64>,
}

/// Which Raft RPC a request is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(crate) enum RpcKind {
    /// RequestVote.
    Vote,
    /// Pre-Vote, which asks whether the receiver would vote for the sender in an election.
    PreVote,
    /// AppendEntries.
    Append,
    /// InstallSnapshot.
    Snapshot,
    /// An unrecognized RPC. The checkers must assume that it could have any effect.
    #[default]
    Unknown,
}

impl RpcKind {
    /// Returns the RPC's name in the paper.
    pub(crate) fn name(self) -> &'static str {
        match self {
            RpcKind::Vote => "RequestVote",
            RpcKind::PreVote => "PreVote",
            RpcKind::Append => "AppendEntries",
            RpcKind::Snapshot => "InstallSnapshot",
            RpcKind::Unknown => "an RPC",
        }
    }
}

impl RaftRpc {
    /// Whether this is AppendEntries or InstallSnapshot, which only leaders send.
    pub(crate) fn is_from_leader(&self) -> bool {
        matches!(self.kind, RpcKind::Append | RpcKind::Snapshot)
    }

    /// Whether the request may carry log entries or a snapshot.
    pub(crate) fn may_carry_entries(&self) -> bool {
        let has_only_integers = self.numeric_field_count > Some(0);
        match self.kind {
            RpcKind::Vote | RpcKind::PreVote => false,
            RpcKind::Append => self.entry_count != Some(0) && !has_only_integers,
            RpcKind::Snapshot => true,
            RpcKind::Unknown => !has_only_integers && !self.is_forwarded,
        }
    }

    /// Whether this is AppendEntries without entries, or an unknown RPC with an empty list.
    pub(crate) fn is_heartbeat(&self) -> bool {
        match self.kind {
            RpcKind::Append => !self.may_carry_entries(),
            RpcKind::Unknown => self.entry_count == Some(0),
            RpcKind::Vote | RpcKind::PreVote | RpcKind::Snapshot => false,
        }
    }

    /// Whether this is a heartbeat such as `{ term, leader_id, leader_commit }`, with no index in
    /// its reply either. It tells neither server anything about the other's log.
    pub(crate) fn is_heartbeat_without_log_position(&self) -> bool {
        // The numbers are the term, the leader and the commit index.
        let max_numbers = 2 + usize::from(self.commit.is_some());
        self.kind == RpcKind::Append
            && self.index.is_none()
            && self.accepted_up_to.is_none()
            && self
                .numeric_field_count
                .is_some_and(|count| count <= max_numbers)
    }

    /// Returns `index_term` if the request had exactly that number.
    pub(crate) fn index_term_as_sent(&self) -> Option<u64> {
        self.index_term.filter(|_| !self.is_index_term_converted)
    }

    /// Whether this is InstallSnapshot for `server`.
    pub(crate) fn is_snapshot_for(&self, server: usize) -> bool {
        self.kind == RpcKind::Snapshot && self.to == server
    }

    /// Whether the request reached its handler at or before `time`.
    pub(crate) fn has_arrived_by(&self, time: Duration) -> bool {
        self.arrived.is_some_and(|arrived| arrived <= time)
    }

    /// Returns the index of the last entry in the request, or `index` if it carries no entries.
    pub(crate) fn last_index(&self) -> Option<u64> {
        match self.kind {
            RpcKind::Append => Some(self.index? + self.entry_count?),
            _ => self.index,
        }
    }

    /// Iterates over the recorded entries of the request, each with its log index.
    pub(crate) fn indexed_entries(&self) -> impl Iterator<Item = (u64, &SentEntry)> {
        let indexes = self.index.into_iter().flat_map(|previous| previous + 1..);
        indexes.zip(self.entries.iter())
    }

    /// Returns the entry with this log index, if the request carried it and it was recorded.
    pub(crate) fn entry_at(&self, index: u64) -> Option<&SentEntry> {
        let position = index.checked_sub(self.index? + 1)?;
        self.entries.get(usize::try_from(position).ok()?)
    }

    /// Whether `entries` has every entry of the request.
    pub(crate) fn has_all_entries(&self) -> bool {
        self.entry_count == Some(self.entries.len() as u64)
    }

    /// Returns the term of the entry at [`last_index`](Self::last_index) if it is known, and
    /// otherwise the sender's term as an upper bound.
    pub(crate) fn max_last_term(&self) -> Option<u64> {
        if !self.has_all_entries() && self.kind != RpcKind::Snapshot {
            return self.term;
        }
        let last_term = match self.entries.last() {
            Some(entry) => entry.term,
            None => self.index_term,
        };
        last_term.or(self.term)
    }

    /// Returns the `(index, term)` pairs that the request reveals about the sender's log.
    ///
    /// With `prevLogIndex` 6, `prevLogTerm` 2 and one entry of term 3, those are (6, 2) and (7, 3).
    /// Term 0 is skipped, because a leader may send it for an entry that is in its snapshot.
    pub(crate) fn known_entries(&self) -> impl Iterator<Item = (u64, u64)> {
        let entry_terms = self
            .entries
            .iter()
            .map(|entry| entry.term)
            .take_while(Option::is_some);
        let terms = std::iter::once(self.index_term).chain(entry_terms);
        let indexed_terms = self.index.map(|first| (first..).zip(terms));
        indexed_terms
            .into_iter()
            .flatten()
            .filter_map(|(index, term)| Some((index, term?)))
            .filter(|(index, term)| *index > 0 && *term > 0)
    }

    /// Cheaply tests whether two RPCs are copies of the same request.
    ///
    /// Copies share their `entries` only if the decoder found the request in its cache, so this can
    /// return false for equal requests.
    pub(crate) fn is_same_request(&self, other: &RaftRpc) -> bool {
        let header = |rpc: &RaftRpc| (rpc.from, rpc.kind, rpc.term, rpc.index, rpc.index_term);
        Arc::ptr_eq(&self.entries, &other.entries) && header(self) == header(other)
    }

    /// Whether the receiver granted its vote or accepted the request, in the sender's term.
    pub(crate) fn is_accepted(&self) -> bool {
        self.receiver_incarnation.is_some()
            && self.is_granted == Some(true)
            && self.reply_term.is_none_or(|term| Some(term) == self.term)
    }

    /// Whether the receiver rejected the request with a reply that has the sender's term.
    pub(crate) fn is_rejected(&self) -> bool {
        let is_same_term = self.term.is_some() && self.reply_term == self.term;
        self.receiver_incarnation.is_some() && self.is_granted == Some(false) && is_same_term
    }

    /// Returns the index up to which the receiver confirmed that its log matches the leader's.
    ///
    /// A heartbeat confirms nothing, because a correct solution may skip the consistency check for
    /// heartbeats as long as its leader ignores their replies.
    pub(crate) fn confirmed_index(&self) -> Option<u64> {
        let has_entries = self.kind == RpcKind::Append && self.entry_count > Some(0);
        if !has_entries || !self.is_accepted() {
            return None;
        }
        let last_index = self.last_index()?;
        Some(
            self.accepted_up_to
                .map_or(last_index, |accepted| accepted.min(last_index)),
        )
    }

    /// Whether the sender had received a reply by `time` that was not clearly a rejection.
    pub(crate) fn may_have_succeeded_by(&self, time: Duration) -> bool {
        self.has_reply && self.ended <= Some(time) && self.is_granted != Some(false)
    }
}
