//! Tells whether the recording can show that something did not happen.
//!
//! A recorded event is a fact. But a missing one may have been dropped to make room, or may be in
//! an RPC that the lab could not read. So whatever states an absence or a total, or draws a
//! conclusion from one, has to ask [`Coverage`] first.

use super::raft_rpc::{RaftRpc, RpcKind};
use record::{ClusterEvents, Ring};
use std::fmt;
use std::time::Duration;

/// The time at which a test begins.
pub(crate) const TEST_START: Duration = Duration::ZERO;

/// A kind of recorded event. An RPC counts at the time at which it was sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Source {
    /// The RPCs between servers.
    Rpcs,
    /// Those that do more than forward a request or a command.
    RaftRpcs,
    /// Those that may carry entries or a snapshot.
    Entries,
    /// The clients' requests.
    Requests,
    /// The results of `get_state`.
    States,
    /// The commands that a test of Lab 2 started, or received on the apply channel.
    Commands,
    /// The snapshots that were persisted, or that passed between Raft and a service of part 2D.
    Snapshots,
    /// The key/value servers' calls of `start`.
    StartCalls,
    /// The commands and snapshots that key/value servers encoded or decoded.
    Conversions,
}

impl Source {
    /// The sources that consist of RPCs between servers.
    pub(crate) const SERVER_RPCS: [Source; 3] = [Source::Rpcs, Source::RaftRpcs, Source::Entries];
}

/// How often something happened.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Count {
    Exactly(usize),
    /// The total is unknown, but this many were recorded.
    AtLeast(usize),
}

impl Count {
    /// Returns the number that is known to have happened.
    pub(crate) fn lower_bound(self) -> usize {
        let (Count::Exactly(count) | Count::AtLeast(count)) = self;
        count
    }

    /// Whether it is certain that it never happened.
    pub(crate) fn is_zero(self) -> bool {
        self == Count::Exactly(0)
    }
}

impl fmt::Display for Count {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Count::Exactly(count) => write!(f, "{count}"),
            Count::AtLeast(count) => write!(f, "at least {count}"),
        }
    }
}

/// The periods for which a recording is complete and understood.
#[derive(Clone, Default)]
pub(crate) struct Coverage {
    /// Each source that lacks an event or has an unreadable one, with the latest time of that.
    gaps: Vec<(Source, Duration)>,
    /// Whether a flood of identical RPCs between servers was thinned out. That changes totals and
    /// hides overlapping calls, but every distinct exchange is still there.
    pub(crate) omits_repeats: bool,
}

impl Coverage {
    /// Finds the gaps. `has_all_rpcs` is whether `rpcs` goes back to the start of the test.
    pub(super) fn new(servers: &ClusterEvents, rpcs: &[RaftRpc], has_all_rpcs: bool) -> Coverage {
        let mut coverage = Coverage::default();
        for source in Source::SERVER_RPCS {
            if !has_all_rpcs {
                coverage.add_gap(source, rpcs.first().map_or(Duration::MAX, |rpc| rpc.sent));
            }
            if let Some(rpc) = rpcs.iter().rfind(|rpc| is_gap_in(source, rpc)) {
                coverage.add_gap(source, rpc.sent);
            }
        }
        coverage.add_dropped(Source::States, &servers.states, |state| state.at);
        coverage.add_dropped(Source::Commands, &servers.marks, |command| command.at);
        coverage.add_dropped(Source::Snapshots, &servers.snapshot_saves, |save| save.at);
        coverage.add_dropped(Source::Snapshots, &servers.snapshot_transfers, |one| one.at);
        coverage.add_dropped(Source::StartCalls, &servers.start_calls, |call| call.at);
        coverage.add_dropped(Source::Conversions, &servers.service_events, |one| one.at);
        coverage
    }

    /// Records that events of `source` may be missing up to and including the time `until`.
    pub(crate) fn add_gap(&mut self, source: Source, until: Duration) {
        self.gaps.push((source, until));
    }

    fn add_dropped<T>(&mut self, source: Source, ring: &Ring<T>, time: fn(&T) -> Duration) {
        if ring.dropped() > 0 {
            self.add_gap(source, ring.iter().next().map_or(Duration::MAX, time));
        }
    }

    /// Returns how often something has happened from the time `since` on, given the number of
    /// events of `source` in which it was `recorded`.
    pub(crate) fn count(&self, source: Source, since: Duration, recorded: usize) -> Count {
        let has_gap = self
            .gaps
            .iter()
            .any(|&(other, until)| other == source && since <= until);
        let may_repeat =
            recorded > 0 && self.omits_repeats && Source::SERVER_RPCS.contains(&source);
        if has_gap || may_repeat {
            Count::AtLeast(recorded)
        } else {
            Count::Exactly(recorded)
        }
    }
}

/// Whether `rpc` could hide an event of `source`, which is one of [`Source::SERVER_RPCS`].
///
/// An unknown `Ping { n: 3 }` is a gap in `Rpcs` and `RaftRpcs`, but not in `Entries`. A Pre-Vote
/// changes no state, so its term is not needed.
fn is_gap_in(source: Source, rpc: &RaftRpc) -> bool {
    let is_recognized = match rpc.kind {
        RpcKind::PreVote => true,
        RpcKind::Vote | RpcKind::Append | RpcKind::Snapshot => rpc.term.is_some(),
        RpcKind::Unknown => false,
    };
    match source {
        _ if is_recognized => false,
        Source::RaftRpcs => !rpc.is_forwarded,
        Source::Entries => rpc.may_carry_entries(),
        _ => true,
    }
}
