//! The formats whose messages are plain structs. They differ in their names, and in how they write
//! a log index.

use super::super::*;
use super::{Format, handle, three_methods};

const FIGURE_2_METHODS: [&str; 3] = ["RequestVote", "AppendEntries", "InstallSnapshot"];

/// Defines a struct that has the fields of `$plain` under other names or with other types.
macro_rules! mirror {
    ($name:ident $(<$index:ident>)? of $plain:ident {
        $($field:ident: $type:ty = $original:ident,)*
    }) => {
        #[derive(Clone, Default, Serialize, Deserialize)]
        pub(crate) struct $name $(<$index>)? { $($field: $type),* }

        impl $(<$index: From<usize>>)? From<$plain> for $name $(<$index>)? {
            fn from(plain: $plain) -> Self {
                $name { $($field: plain.$original.into()),* }
            }
        }

        impl $(<$index: Into<usize>>)? From<$name $(<$index>)?> for $plain {
            fn from(wire: $name $(<$index>)?) -> Self {
                $plain { $($original: wire.$field.into()),* }
            }
        }
    };
}

/// The reference solution's own messages.
pub(crate) struct Figure2;
three_methods!(Figure2, FIGURE_2_METHODS, RequestVoteArgs => RequestVoteReply,
    AppendEntriesArgs => AppendEntriesReply, InstallSnapshotArgs => InstallSnapshotReply);

/// No name is from the paper, and the fields are in another order.
pub(crate) struct OwnNames;
three_methods!(OwnNames, ["Campaign", "Sync", "Transfer"], Campaign => Ballot, Sync => Synced,
    Transfer => Transferred);

mirror!(Campaign of RequestVoteArgs {
    who: usize = candidate_id,
    tail_era: u64 = last_log_term,
    tail: usize = last_log_index,
    era: u64 = term,
});
mirror!(Ballot of RequestVoteReply {
    supported: bool = vote_granted,
    era: u64 = term,
});
mirror!(Sync of AppendEntriesArgs {
    era: u64 = term,
    stable: usize = leader_commit,
    boss: usize = leader_id,
    anchor_era: u64 = prev_log_term,
    anchor: usize = prev_log_index,
    batch: Records = entries,
});
mirror!(Synced of AppendEntriesReply {
    fits: bool = success,
    resume_at: usize = conflict_index,
    clash_era: Option<u64> = conflict_term,
    era: u64 = term,
});
mirror!(Transfer of InstallSnapshotArgs {
    image: Bytes = data,
    upto: usize = last_included_index,
    upto_era: u64 = last_included_term,
    boss: usize = leader_id,
    era: u64 = term,
});
mirror!(Transferred of InstallSnapshotReply {
    era: u64 = term,
});
mirror!(Record of Entry {
    payload: Bytes = command,
    era: u64 = term,
});

#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub(crate) struct Records(Vec<Record>);

impl From<Vec<Entry>> for Records {
    fn from(entries: Vec<Entry>) -> Records {
        Records(entries.into_iter().map(Record::from).collect())
    }
}

impl From<Records> for Vec<Entry> {
    fn from(records: Records) -> Vec<Entry> {
        records.0.into_iter().map(Entry::from).collect()
    }
}

/// The messages describe the log by the lengths of its prefixes instead of by indexes.
pub(crate) struct Lengths;
three_methods!(Lengths, ["VoteRequest", "LogRequest", "SnapshotRequest"],
    VoteRequest => RequestVoteReply, LogRequest => AppendEntriesReply,
    SnapshotRequest => InstallSnapshotReply);

mirror!(VoteRequest of RequestVoteArgs {
    node_id: usize = candidate_id,
    current_term: u64 = term,
    log_length: usize = last_log_index,
    log_term: u64 = last_log_term,
});
mirror!(LogRequest of AppendEntriesArgs {
    node_id: usize = leader_id,
    current_term: u64 = term,
    prefix_length: usize = prev_log_index,
    prefix_term: u64 = prev_log_term,
    commit_length: usize = leader_commit,
    suffix: Vec<Entry> = entries,
});
mirror!(SnapshotRequest of InstallSnapshotArgs {
    node_id: usize = leader_id,
    current_term: u64 = term,
    snapshot_length: usize = last_included_index,
    snapshot_term: u64 = last_included_term,
    state: Bytes = data,
});

// The remaining formats have Figure 2's names, and an index of type `I`.
mirror!(Vote<I> of RequestVoteArgs {
    term: u64 = term,
    candidate_id: usize = candidate_id,
    last_log_index: I = last_log_index,
    last_log_term: u64 = last_log_term,
});
mirror!(Append<I> of AppendEntriesArgs {
    term: u64 = term,
    leader_id: usize = leader_id,
    prev_log_index: I = prev_log_index,
    prev_log_term: u64 = prev_log_term,
    entries: Vec<Entry> = entries,
    leader_commit: I = leader_commit,
});
mirror!(Snapshot<I> of InstallSnapshotArgs {
    term: u64 = term,
    leader_id: usize = leader_id,
    last_included_index: I = last_included_index,
    last_included_term: u64 = last_included_term,
    data: Bytes = data,
});

/// Defines a format whose indexes count from zero, and the type `$index` that holds one.
macro_rules! numbering {
    ($(#[$doc:meta])* $format:ident, $index:ident($type:ty), $encode:expr, $decode:expr) => {
        $(#[$doc])*
        pub(crate) struct $format;
        three_methods!($format, FIGURE_2_METHODS, Vote<$index> => RequestVoteReply,
            Append<$index> => AppendEntriesReply, Snapshot<$index> => InstallSnapshotReply);

        #[derive(Clone, Default, Serialize, Deserialize)]
        #[serde(transparent)]
        pub(crate) struct $index($type);

        impl From<usize> for $index {
            fn from(index: usize) -> $index {
                let encode: fn(usize) -> $type = $encode;
                $index(encode(index))
            }
        }

        impl From<$index> for usize {
            fn from(index: $index) -> usize {
                let decode: fn($type) -> usize = $decode;
                decode(index.0)
            }
        }
    };
}

numbering! {
    /// Indexes are unsigned, and the one before the first entry wraps around.
    ZeroBased, WrappingIndex(usize), |index| index.wrapping_sub(1), |wire| wire.wrapping_add(1)
}
numbering! {
    /// The index before the first entry is -1.
    MinusOne, SignedIndex(i64), |index| index as i64 - 1, |wire| (wire + 1) as usize
}
numbering! {
    /// The index before the first entry is `None`.
    Optional, OptionalIndex(Option<usize>), |index| index.checked_sub(1),
    |wire| wire.map_or(0, |index| index + 1)
}
