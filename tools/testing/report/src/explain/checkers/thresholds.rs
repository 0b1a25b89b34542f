//! Limits that separate a liveness bug from bad luck.

use std::time::Duration;

/// How many consecutive retries it takes to report a bug. Fewer could be bad luck.
pub(super) const MIN_REPEATED_RPCS: usize = 20;

/// A follower that rejects this many requests in a row, for longer than [`MAX_REACTION_TIME`], is
/// stuck. Some tests wait only two seconds, in which a leader sends fewer than 20 heartbeats.
pub(super) const MIN_REPEATED_REJECTIONS: usize = 10;

/// A follower's rejections are blamed for a failure only if the last rejected request was sent at
/// most this long before the failure.
pub(super) const MAX_REJECTION_AGE: Duration = Duration::from_secs(1);

/// How many consecutive elections or heartbeats must have the same problem to report a bug. Fewer
/// could be bad luck.
pub(super) const MIN_REPEATED_ROUNDS: usize = 6;

/// How long a correct server may take to act on a message, or to send one that it has prepared.
/// This must be longer than any stall that the hunt injects.
pub(crate) const MAX_REACTION_TIME: Duration = Duration::from_millis(1200);

/// An upper bound for the time between two heartbeats. Leaders send about ten per second.
pub(crate) const MAX_HEARTBEAT_INTERVAL: Duration = Duration::from_millis(250);

/// No election timeout is this long, because the tests allow only five seconds for an election
/// that may take several rounds.
pub(crate) const MAX_ELECTION_TIMEOUT: Duration = Duration::from_millis(3500);
