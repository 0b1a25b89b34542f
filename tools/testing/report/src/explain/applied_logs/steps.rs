//! Pairs each command that a key/value server applied with the state that it was applied to.

use crate::analysis::coverage::{Source, TEST_START};
use crate::analysis::recording::Recording;
use crate::explain::fast_hash::{FastHashMap, FastHashSet};
use record::ServiceEvent;
use std::time::Duration;

/// One application of a command by a running server. A step refers to other steps by their
/// positions in the list that [`collect_steps`] returns.
pub(super) struct AppliedStep<'a> {
    pub(super) command: &'a ServiceEvent,
    pub(super) base: PriorState<'a>,
    /// When the server was last restarted, if it was.
    pub(super) restarted_at: Option<Duration>,
    /// The previous step of the same thread. It can differ from the step in `base`, because a
    /// server may decode a snapshot and then ignore it, and because a crashed server's threads may
    /// keep running.
    pub(super) last_on_thread: Option<usize>,
}

/// The state to which a command was applied.
#[derive(Clone)]
pub(super) enum PriorState<'a> {
    /// The empty state of a server that had just started.
    Empty,
    /// The state after another step.
    Step(usize),
    /// A snapshot. Several servers may have encoded the same bytes, at different times.
    Snapshot {
        restored: &'a ServiceEvent,
        /// For each encoding, the last step that the snapshot can include, if it is known.
        sources: Vec<Option<usize>>,
    },
    /// The state is unknown, for example because several threads of the server apply commands.
    Unknown,
}

/// Returns a step for each command that a running server applied, in chronological order.
pub(super) fn collect_steps<'a>(
    recording: &'a Recording,
    command_types: &FastHashSet<&str>,
) -> Vec<AppliedStep<'a>> {
    let events = &recording.servers.service_events;
    // The current state of each `(server, incarnation)`.
    let mut states: FastHashMap<(usize, usize), PriorState<'_>> = FastHashMap::default();
    let mut last_step_by_thread = FastHashMap::default();
    let mut sources_by_digest: FastHashMap<u64, Vec<Option<usize>>> = FastHashMap::default();
    let mut steps: Vec<AppliedStep<'_>> = Vec::new();
    let mut restoring_threads = FastHashSet::default();
    for event in events
        .iter()
        .take_while(|event| recording.is_before_shutdown(event.at))
    {
        let Some(incarnation) = recording.incarnations.running_at(event.server, event.at) else {
            continue;
        };
        let initial_state = if recording.covers(Source::Conversions, TEST_START) {
            PriorState::Empty
        } else {
            PriorState::Unknown
        };
        let state = states
            .entry((event.server, incarnation))
            .or_insert(initial_state);
        if event.is_encoding {
            // A thread of a crashed incarnation may have come between this thread's steps.
            let own_step = last_step_by_thread.get(&(event.server, event.thread));
            let is_interrupted =
                matches!(state, PriorState::Step(last) if own_step.is_some_and(|own| own != last));
            let source = state.last_step().filter(|_| !is_interrupted);
            sources_by_digest
                .entry(event.digest)
                .or_default()
                .push(source);
        } else if command_types.contains(event.type_name) {
            let position = steps.len();
            let base = match std::mem::replace(state, PriorState::Step(position)) {
                PriorState::Step(last) if steps[last].command.thread != event.thread => {
                    PriorState::Unknown
                }
                // If this thread restores its own snapshots, the other one outlived a crash.
                PriorState::Snapshot { restored, .. }
                    if restored.thread != event.thread
                        && restoring_threads.contains(&(event.server, event.thread)) =>
                {
                    PriorState::Unknown
                }
                base => base,
            };
            steps.push(AppliedStep {
                command: event,
                base,
                restarted_at: (incarnation > 0)
                    .then(|| recording.incarnations.start_time(event.server, incarnation)),
                last_on_thread: last_step_by_thread.insert((event.server, event.thread), position),
            });
        } else {
            restoring_threads.insert((event.server, event.thread));
            *state = PriorState::Snapshot {
                restored: event,
                sources: sources_by_digest
                    .get(&event.digest)
                    .cloned()
                    .unwrap_or_default(),
            };
        }
    }
    steps
}

impl PriorState<'_> {
    /// Returns the last step that this state includes, if it is known.
    fn last_step(&self) -> Option<usize> {
        match self {
            PriorState::Step(step) => Some(*step),
            PriorState::Snapshot { sources, .. } if sources.len() == 1 => sources[0],
            PriorState::Snapshot { .. } | PriorState::Empty | PriorState::Unknown => None,
        }
    }
}
