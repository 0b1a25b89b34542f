//! An RPC between servers, in the terms of Figure 2 of the Raft paper.

use std::sync::Arc;
use std::time::Duration;

/// An RPC of one server to another. None: the student's fields do not tell.
#[derive(Clone, Debug, Default)]
pub(crate) struct RaftRpc {
    /// The RPC's number on the page.
    pub(crate) number: usize,
    pub(crate) from: usize,
    pub(crate) to: usize,
    pub(crate) sent: Duration,
    pub(crate) arrived: Option<Duration>,
    pub(crate) answered: Option<Duration>,
    /// When the sender's wait ended.
    pub(crate) ended: Option<Duration>,
    /// Whether the sender got the reply.
    pub(crate) has_reply: bool,
    /// Which of its lives the sender was in. None: it had crashed, and what it still sent says nothing of its successor.
    pub(crate) life: Option<usize>,
    /// The same of the receiver, if it had not crashed when it answered: then it has saved what the reply tells.
    pub(crate) receiver_incarnation: Option<usize>,
    pub(crate) kind: RpcKind,
    /// How many numbers the request holds. None: it holds something else too.
    pub(crate) numbers: Option<usize>,
    /// The sender's term.
    pub(crate) term: Option<u64>,
    /// The index and the term of the entry with which a candidate's log ends, which an append follows, or with which a snapshot ends.
    pub(crate) index: Option<u64>,
    pub(crate) index_term: Option<u64>,
    /// How many entries an append brings.
    pub(crate) entry_count: Option<u64>,
    /// Their terms and commands. Of a long append, the record has only the first ones.
    pub(crate) entries: Arc<[(Option<u64>, String)]>,
    /// The index up to which the sender takes all entries for committed.
    pub(crate) commit: Option<u64>,
    /// The receiver's term.
    pub(crate) reply_term: Option<u64>,
    /// The index up to which the receiver takes all entries for committed.
    pub(crate) reply_commit: Option<u64>,
    /// Up to which index the receiver may have taken entries, if not all of them: the least that a number in the reply can mean.
    pub(crate) taken: Option<u64>,
    /// Whether the receiver votes for the candidate, or accepts the entries.
    pub(crate) is_granted: Option<bool>,
}

/// What a request is for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum RpcKind {
    /// A vote.
    Vote,
    /// Whether the receiver would vote for the sender, before there is an election (Pre-Vote).
    PreVote,
    /// To append entries.
    Append,
    /// To take a snapshot.
    Snapshot,
    #[default]
    Unknown,
}

impl RaftRpc {
    /// Whether only leaders send it.
    pub(crate) fn is_from_leader(&self) -> bool {
        matches!(self.kind, RpcKind::Append | RpcKind::Snapshot)
    }

    /// The index of the last entry that an append brings, or of the entry before them if there are none.
    pub(crate) fn last_index(&self) -> Option<u64> {
        Some(
            self.index?
                + if self.kind == RpcKind::Append {
                    self.entry_count?
                } else {
                    0
                },
        )
    }

    /// The latest term that the last of these entries can have.
    pub(crate) fn last_term(&self) -> Option<u64> {
        let all = self.entry_count == Some(self.entries.len() as u64);
        let last = self
            .entries
            .last()
            .map_or(self.index_term, |(term, _)| *term);
        last.filter(|_| all || self.kind == RpcKind::Snapshot)
            .or(self.term)
    }

    /// The indexes and terms of the sender's entries that it tells of, as far as they are known. Of an entry in its snapshot, a leader may
    /// say that it is of term 0.
    pub(crate) fn known(&self) -> impl Iterator<Item = (u64, u64)> {
        let entries = self
            .entries
            .iter()
            .map(|(term, _)| *term)
            .take_while(Option::is_some);
        let terms = std::iter::once(self.index_term).chain(entries);
        let known = self
            .index
            .map(|index| (index..).zip(terms))
            .into_iter()
            .flatten();
        known
            .filter_map(|(index, term)| Some((index, term?)))
            .filter(|(index, term)| *index > 0 && *term > 0)
    }

    /// Whether this request of a leader is the same as another one, as far as it was compared when both were read.
    pub(crate) fn is_same_request(&self, other: &RaftRpc) -> bool {
        let of = |one: &RaftRpc| (one.from, one.kind, one.term, one.index, one.index_term);
        Arc::ptr_eq(&self.entries, &other.entries) && of(self) == of(other)
    }

    /// Whether the receiver has said yes, in the sender's term.
    pub(crate) fn is_accepted(&self) -> bool {
        self.receiver_incarnation.is_some()
            && self.is_granted == Some(true)
            && self.reply_term.is_none_or(|term| Some(term) == self.term)
    }

    /// The last entry that is the same in both logs, as the receiver says. It need not compare its log for an append without entries: then the
    /// sender does not count the answer.
    pub(crate) fn confirmed(&self) -> Option<u64> {
        let is_compared =
            self.kind == RpcKind::Append && self.entry_count > Some(0) && self.is_accepted();
        self.last_index()
            .filter(|_| is_compared)
            .map(|last| self.taken.map_or(last, |taken| taken.min(last)))
    }

    /// Whether the receiver has said no, in the sender's term.
    pub(crate) fn is_refused(&self) -> bool {
        let is_same = self.term.is_some() && self.reply_term == self.term;
        self.receiver_incarnation.is_some() && self.is_granted == Some(false) && is_same
    }

    /// Whether the sender had got a reply by then that may say yes.
    pub(crate) fn may_count(&self, by: Duration) -> bool {
        self.has_reply && self.ended <= Some(by) && self.is_granted != Some(false)
    }
}
