//! The formats whose messages are enums.

use super::super::*;
use super::{Format, handle, three_methods};

/// The requests are those of Figure 2, but the replies have variants instead of flags.
pub(crate) struct EnumReplies;
three_methods!(EnumReplies, ["RequestVote", "AppendEntries", "InstallSnapshot"],
    RequestVoteArgs => Outcome, AppendEntriesArgs => Outcome, InstallSnapshotArgs => Outcome);

/// The reply to any request. The first integer of each variant is the receiver's term.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) enum Outcome {
    Done(u64),
    Declined(u64),
    Short {
        current: u64,
        length: usize,
    },
    Clash {
        current: u64,
        term: u64,
        first: usize,
    },
}

impl Default for Outcome {
    fn default() -> Outcome {
        Outcome::Declined(0)
    }
}

impl From<AppendEntriesReply> for Outcome {
    fn from(reply: AppendEntriesReply) -> Outcome {
        let current = reply.term;
        match (reply.success, reply.conflict_term, reply.conflict_index) {
            (true, _, _) => Outcome::Done(current),
            (false, None, 0) => Outcome::Declined(current),
            (false, None, next) => Outcome::Short {
                current,
                length: next - 1,
            },
            (false, Some(term), first) => Outcome::Clash {
                current,
                term,
                first,
            },
        }
    }
}

impl From<Outcome> for AppendEntriesReply {
    fn from(outcome: Outcome) -> AppendEntriesReply {
        let (term, success, conflict_term, conflict_index) = match outcome {
            Outcome::Done(current) => (current, true, None, 0),
            Outcome::Declined(current) => (current, false, None, 0),
            Outcome::Short { current, length } => (current, false, None, length + 1),
            Outcome::Clash {
                current,
                term,
                first,
            } => (current, false, Some(term), first),
        };
        AppendEntriesReply {
            term,
            success,
            conflict_term,
            conflict_index,
        }
    }
}

impl From<RequestVoteReply> for Outcome {
    fn from(reply: RequestVoteReply) -> Outcome {
        if reply.vote_granted {
            Outcome::Done(reply.term)
        } else {
            Outcome::Declined(reply.term)
        }
    }
}

impl From<Outcome> for RequestVoteReply {
    fn from(outcome: Outcome) -> RequestVoteReply {
        let reply = AppendEntriesReply::from(outcome);
        RequestVoteReply {
            term: reply.term,
            vote_granted: reply.success,
        }
    }
}

impl From<InstallSnapshotReply> for Outcome {
    fn from(InstallSnapshotReply { term }: InstallSnapshotReply) -> Outcome {
        Outcome::Done(term)
    }
}

impl From<Outcome> for InstallSnapshotReply {
    fn from(outcome: Outcome) -> InstallSnapshotReply {
        let term = AppendEntriesReply::from(outcome).term;
        InstallSnapshotReply { term }
    }
}

/// One method handles all requests. They share a header, and an enum holds the rest.
pub(crate) struct OneMethod;

impl Format for OneMethod {
    const METHODS: [&'static str; 3] = ["Step"; 3];
    type Vote = Envelope;
    type VoteReply = Outcome;
    type Append = Envelope;
    type AppendReply = Outcome;
    type Snapshot = Envelope;
    type SnapshotReply = Outcome;

    fn register(service: Service, raft: &Arc<Raft>) -> Service {
        service.method("Step", raft, step)
    }
}

#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Envelope {
    from: usize,
    term: u64,
    body: Body,
}

/// The term and the index of an entry.
type EntryId = (u64, usize);

#[derive(Clone, Serialize, Deserialize)]
enum Body {
    Elect(EntryId),
    Extend {
        after: EntryId,
        entries: Vec<Entry>,
        committed: usize,
    },
    Restore(EntryId, Bytes),
}

impl From<RequestVoteArgs> for Envelope {
    fn from(args: RequestVoteArgs) -> Envelope {
        Envelope {
            from: args.candidate_id,
            term: args.term,
            body: Body::Elect((args.last_log_term, args.last_log_index)),
        }
    }
}

impl From<AppendEntriesArgs> for Envelope {
    fn from(args: AppendEntriesArgs) -> Envelope {
        Envelope {
            from: args.leader_id,
            term: args.term,
            body: Body::Extend {
                after: (args.prev_log_term, args.prev_log_index),
                entries: args.entries,
                committed: args.leader_commit,
            },
        }
    }
}

impl From<InstallSnapshotArgs> for Envelope {
    fn from(args: InstallSnapshotArgs) -> Envelope {
        let last_included = (args.last_included_term, args.last_included_index);
        Envelope {
            from: args.leader_id,
            term: args.term,
            body: Body::Restore(last_included, args.data),
        }
    }
}

fn step(raft: &Raft, envelope: &Envelope, outcome: &mut Outcome) {
    let Envelope { from, term, body } = envelope.clone();
    *outcome = match body {
        Body::Elect((last_log_term, last_log_index)) => {
            let args = RequestVoteArgs {
                term,
                candidate_id: from,
                last_log_index,
                last_log_term,
            };
            handle(raft, Raft::request_vote, args).into()
        }
        Body::Extend {
            after: (prev_log_term, prev_log_index),
            entries,
            committed,
        } => {
            let args = AppendEntriesArgs {
                term,
                leader_id: from,
                prev_log_index,
                prev_log_term,
                entries,
                leader_commit: committed,
            };
            handle(raft, Raft::append_entries, args).into()
        }
        Body::Restore((last_included_term, last_included_index), data) => {
            let args = InstallSnapshotArgs {
                term,
                leader_id: from,
                last_included_index,
                last_included_term,
                data,
            };
            handle(raft, Raft::install_snapshot, args).into()
        }
    };
}
