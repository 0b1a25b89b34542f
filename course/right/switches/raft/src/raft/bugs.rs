//! Classic bugs, which the check `tests/planted-bugs` plants in any design to test the diagnoses.
//!
//! The solution is correct unless the variable `PLANTED_BUG` has the name of a [`Bug`].

use serde::Deserialize;
use serde::de::value::{Error, StrDeserializer};
use std::sync::LazyLock;

static PLANTED_BUG: LazyLock<Option<Bug>> = LazyLock::new(|| {
    let name = std::env::var("PLANTED_BUG").ok()?;
    let bug = Bug::deserialize(StrDeserializer::<Error>::new(&name));
    Some(bug.expect("PLANTED_BUG names a bug"))
});

/// A mistake that students often make.
#[derive(Clone, Copy, PartialEq, Deserialize)]
pub enum Bug {
    /// A server holds its lock until an RPC returns.
    LockAcrossRpc,
    /// A leader's request does not reset the election timer.
    TimerNotReset,
    /// A voter compares only the lengths of the logs.
    VoteByLength,
    /// A server forgets its vote in a restart.
    VoteNotPersisted,
    /// A follower accepts requests from the leader of an older term.
    OldTermAccepted,
    /// A follower does not compare its entry with prevLogTerm.
    PrevTermIgnored,
    /// A follower deletes everything after prevLogIndex, even if nothing conflicts.
    AppendTruncates,
    /// A follower does not persist the entries that it appends.
    AppendNotPersisted,
    /// A leader keeps nextIndex after a rejection.
    NoBackup,
    /// A leader commits an entry that has one replica too few.
    CommitWithMinority,
    /// Raft installs a leader's snapshot, but does not deliver it to the service.
    SnapshotNotDelivered,
    /// The service applies a retried write again.
    NoDuplicateTable,
    /// The service loses its duplicate table when it restores a snapshot.
    DuplicateTableNotRestored,
    /// A server that thinks it is the leader answers a get from its own state.
    LocalReads,
    /// A handler acknowledges a write as soon as `start` accepts it.
    ReplyAfterStart,
}

impl Bug {
    pub fn is_planted(self) -> bool {
        *PLANTED_BUG == Some(self)
    }
}
