//! What the test observed without reading any RPC: the results of `get_state()` and `start()`.

use crate::analysis::recording::Recording;
use record::{CommandStage, ObservedState};
use std::collections::{BTreeMap, HashMap};
use std::time::Duration;

/// A running server's state is polled at least once in a period of this length.
const MAX_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The index and the term that `start` returned for a command.
#[derive(Clone, Copy)]
pub(super) struct StartResult {
    pub(super) index: u64,
    pub(super) term: u64,
}

/// The observations of one test, indexed for lookup.
pub(super) struct Observations<'a> {
    pub(super) recording: &'a Recording,
    /// Each server's states, in chronological order.
    states: Vec<Vec<&'a ObservedState>>,
    /// The first observation of each term's leader.
    pub(super) leaders: BTreeMap<u64, &'a ObservedState>,
    starts: HashMap<&'a str, Vec<StartResult>>,
}

impl<'a> Observations<'a> {
    pub(super) fn new(recording: &'a Recording) -> Observations<'a> {
        let mut states = vec![Vec::new(); recording.servers.count];
        let mut leaders = BTreeMap::new();
        for state in recording.servers.states.iter() {
            states[state.server].push(state);
            if state.is_leader {
                leaders.entry(state.term).or_insert(state);
            }
        }
        let mut starts: HashMap<_, Vec<_>> = HashMap::new();
        for event in recording.servers.marks.iter() {
            if let CommandStage::Started(term) = event.step {
                let index = event.index;
                let results = starts.entry(event.command.as_str()).or_default();
                results.push(StartResult { index, term });
            }
        }
        Observations {
            recording,
            states,
            leaders,
            starts,
        }
    }

    /// Returns the server that was observed as the leader of `term`.
    pub(super) fn leader_of(&self, term: u64) -> Option<usize> {
        Some(self.leaders.get(&term)?.server)
    }

    /// Whether a command was never seen to start, or one of its starts satisfies `predicate`.
    pub(super) fn allows_start(
        &self,
        command: &str,
        predicate: impl Fn(StartResult) -> bool,
    ) -> bool {
        self.starts
            .get(command)
            .is_none_or(|results| results.iter().copied().any(predicate))
    }

    /// Returns the last state that the incarnation running at `time` had reported by then.
    pub(super) fn state_before(&self, server: usize, time: Duration) -> Option<&'a ObservedState> {
        let states = self.states.get(server)?;
        let state = *states[..states.partition_point(|state| state.at <= time)].last()?;
        self.runs_between(server, state.at, time).then_some(state)
    }

    /// Returns an upper bound for a server's term at `time`.
    pub(super) fn max_term(&self, server: usize, time: Duration) -> Option<u64> {
        let states = self.states.get(server)?;
        let next = states.get(states.partition_point(|state| state.at <= time));
        if let Some(next) = next
            && self.runs_between(server, time, next.at)
        {
            return Some(next.term);
        }
        // Only changes are recorded, so the term is the last one if the server was polled again.
        let polled_by = time + MAX_POLL_INTERVAL;
        let was_polled = polled_by <= self.recording.end
            && self.recording.unresponsive.is_none()
            && self.runs_between(server, time, polled_by);
        let state = self.state_before(server, time).filter(|_| was_polled)?;
        Some(state.term)
    }

    /// Whether one incarnation of `server` was running at both times.
    fn runs_between(&self, server: usize, first: Duration, second: Duration) -> bool {
        let incarnation_at = |time| self.recording.incarnations.running_at(server, time);
        incarnation_at(first).is_some() && incarnation_at(first) == incarnation_at(second)
    }
}
