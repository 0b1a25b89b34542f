//! Infers the log index of each applied command, and checks that servers applied consecutive
//! entries.

use super::adjacency::Adjacency;
use super::sent_log::SentLog;
use super::steps::{AppliedStep, PriorState};
use crate::analysis::citation::Citation;
use crate::explain::fast_hash::{FastHashMap, FastHashSet};
use record::ServiceEvent;
use std::ops::RangeInclusive;

/// A server applied a command that was not the next one in the log, so it skipped or repeated
/// entries.
#[derive(Clone, Copy)]
pub(crate) struct OutOfOrderApply<'a> {
    pub(crate) origin: Origin<'a>,
    /// The last index that the server's state included.
    pub(crate) last_applied: u64,
    pub(crate) command: &'a ServiceEvent,
    /// The log index of `command`.
    pub(crate) index: u64,
    /// Whether the command was also sent at another index, which the server may have applied.
    has_copies: bool,
}

impl OutOfOrderApply<'_> {
    /// Cites the decoding of the command.
    pub(crate) fn cite(&self) -> Citation {
        Citation::of_conversion(self.command).with_index(self.index)
    }

    /// Names what the server applied, as in "entry 7".
    pub(crate) fn entry_name(&self) -> String {
        if self.has_copies {
            format!("the command of entry {}", self.index)
        } else {
            format!("entry {}", self.index)
        }
    }
}

/// What a server had last done before an [`OutOfOrderApply`].
#[derive(Clone, Copy)]
pub(crate) enum Origin<'a> {
    /// The server had just started.
    Start,
    /// It had applied this command.
    Command(&'a ServiceEvent),
    /// It had restored this snapshot.
    Snapshot(&'a ServiceEvent),
}

/// Two different commands that were applied at one index.
#[derive(Clone, Copy)]
pub(crate) struct Divergence<'a> {
    pub(crate) index: u64,
    pub(crate) first: &'a ServiceEvent,
    pub(crate) second: &'a ServiceEvent,
    /// Whether both are known to have come from Raft's apply channel. A service that has just
    /// restarted may instead have read them from the persisted log.
    pub(crate) are_from_apply_channel: bool,
}

/// One application of a command by a running server.
pub(crate) struct Apply<'a> {
    pub(crate) command: &'a ServiceEvent,
    /// The lowest and the highest log index that the command may have had, if any RPC carried it.
    pub(crate) index_bounds: Option<RangeInclusive<u64>>,
    /// Whether the server had restored a snapshot since its previous command.
    pub(crate) follows_snapshot: bool,
}

/// Checks the order in which the servers applied commands against the log that the RPCs show.
///
/// A step is one application of a command by one server. The methods identify a step by its
/// position in `steps`.
pub(super) struct ApplyOrderCheck<'a, 's> {
    steps: Vec<AppliedStep<'a>>,
    sent: &'s SentLog,
    /// The possible log indexes of each step, in ascending order.
    indexes: Vec<&'s [u64]>,
    /// Skips the entries that may be no-ops, because no server applied them.
    possible_order: Adjacency,
    /// Skips only the indexes at which a no-op was sent.
    certain_order: Adjacency,
    /// For each command, the steps that directly followed it.
    successors: FastHashMap<u64, Vec<usize>>,
}

impl<'a, 's> ApplyOrderCheck<'a, 's> {
    pub(super) fn new(steps: Vec<AppliedStep<'a>>, sent: &'s SentLog) -> ApplyOrderCheck<'a, 's> {
        let digests = || steps.iter().map(|step| step.command.digest);
        let applied: FastHashSet<u64> = digests().collect();
        let may_be_no_op = |command: &Option<u64>| command.is_none_or(|c| !applied.contains(&c));
        let mut comparison = ApplyOrderCheck {
            indexes: digests().map(|digest| sent.indexes_of(digest)).collect(),
            possible_order: Adjacency::new(sent.find_indexes(may_be_no_op)),
            certain_order: Adjacency::new(sent.find_indexes(Option::is_none)),
            successors: FastHashMap::default(),
            steps,
            sent,
        };
        let pairs: Vec<(usize, usize)> = comparison.consecutive_steps().collect();
        for &(previous, step) in &pairs {
            let command = comparison.digest(previous);
            comparison.successors.entry(command).or_default().push(step);
        }
        // A retried command is at several indexes. Its neighbors show which of them was applied.
        for step in 0..comparison.steps.len() {
            comparison.narrow_first_indexes(step);
        }
        for &(previous, step) in pairs.iter().chain(pairs.iter().rev()) {
            comparison.narrow_indexes(previous, step);
        }
        comparison
    }

    pub(super) fn into_applies(self) -> Vec<Apply<'a>> {
        let steps = self.steps.into_iter().zip(self.indexes);
        let applies = steps.map(|(step, indexes)| Apply {
            command: step.command,
            index_bounds: indexes.last().map(|highest| indexes[0]..=*highest),
            follows_snapshot: matches!(step.base, PriorState::Snapshot { .. }),
        });
        applies.collect()
    }

    fn digest(&self, step: usize) -> u64 {
        self.steps[step].command.digest
    }

    /// Iterates over each `(previous, step)` where one thread applied the two commands in a row.
    fn consecutive_steps(&self) -> impl Iterator<Item = (usize, usize)> {
        let steps = self.steps.iter().enumerate();
        steps.filter_map(|(position, step)| match step.base {
            PriorState::Step(previous) => Some((previous, position)),
            _ => None,
        })
    }

    /// If a server began with `step`, keeps only those possible indexes at which a log may begin.
    /// Does nothing if there are none.
    fn narrow_first_indexes(&mut self, step: usize) {
        if !matches!(self.steps[step].base, PriorState::Empty) {
            return;
        }
        if let Some((_, indexes)) = self.certain_order.trim(&[0], self.indexes[step], false) {
            self.indexes[step] = indexes;
        }
    }

    /// Narrows the possible log indexes of `previous` and `step` to those that make them
    /// consecutive entries. Does nothing if there are none.
    fn narrow_indexes(&mut self, previous: usize, step: usize) {
        if let Some((before, after)) = self.consecutive_indexes(previous, step) {
            self.indexes[previous] = before;
            self.indexes[step] = after;
        }
    }

    fn consecutive_indexes(&self, previous: usize, step: usize) -> Option<(&'s [u64], &'s [u64])> {
        let is_same_command = self.digest(previous) == self.digest(step);
        self.possible_order
            .trim(self.indexes[previous], self.indexes[step], is_same_command)
    }

    /// Whether it was correct to apply `step` right after `previous`. It was if their log indexes
    /// are consecutive, or if another server applied them in that order. It also was if they are
    /// the same command, because a server may decode a command twice.
    fn correctly_follows(&self, previous: usize, step: usize) -> bool {
        let indexes = self.indexes[step];
        // The indexes of one command are slices of one list, so they share one if they overlap.
        let is_same_entry = |other: usize| {
            self.digest(other) == self.digest(step)
                && indexes.first() <= self.indexes[other].last()
                && self.indexes[other].first() <= indexes.last()
        };
        self.digest(previous) == self.digest(step)
            || self.consecutive_indexes(previous, step).is_some()
            || self.successors_elsewhere(previous, step).any(is_same_entry)
    }

    /// Iterates over the steps that other servers took right after the command of `previous`. Steps
    /// of the server that took `step` are excluded.
    fn successors_elsewhere(&self, previous: usize, step: usize) -> impl Iterator<Item = usize> {
        let server = self.steps[step].command.server;
        let successors = self.successors.get(&self.digest(previous));
        let successors = successors.into_iter().flatten().copied();
        successors.filter(move |other| self.steps[*other].command.server != server)
    }

    /// Of the `sources` that encoded the same snapshot, returns the last step of the one that had
    /// applied the most entries, or `None` if the last step of any source is unknown.
    fn newest_source(&self, sources: &[Option<usize>]) -> Option<usize> {
        let known: Option<Vec<usize>> = sources.iter().copied().collect();
        known?
            .into_iter()
            .max_by_key(|last| self.indexes[*last].last().copied().unwrap_or(u64::MAX))
    }

    /// Iterates over the steps that are not known to be in order.
    pub(super) fn unverified_steps(&self) -> impl Iterator<Item = usize> {
        (0..self.steps.len()).filter(|step| !self.is_in_order(*step))
    }

    fn is_in_order(&self, step: usize) -> bool {
        let first_index = self.indexes[step].first();
        match &self.steps[step].base {
            PriorState::Empty => {
                first_index.is_some_and(|index| self.possible_order.is_next(0, *index))
            }
            PriorState::Step(previous) => self.correctly_follows(*previous, step),
            // A snapshot may be encoded some time after the state was copied, so it may include
            // fewer commands than its server had applied.
            PriorState::Snapshot { sources, .. } => {
                self.newest_source(sources).is_some_and(|last| {
                    self.correctly_follows(last, step)
                        || (first_index.is_some() && first_index <= self.indexes[last].last())
                })
            }
            PriorState::Unknown => self.follows_last_step_of_thread(step),
        }
    }

    /// Whether `step` follows the previous step of its thread.
    fn follows_last_step_of_thread(&self, step: usize) -> bool {
        let last = self.steps[step].last_on_thread;
        last.is_some_and(|last| self.correctly_follows(last, step))
    }

    /// Whether the thread of `step` certainly belongs to the running incarnation of its server. A
    /// thread that outlived a crash cannot get the commands that were created after the restart.
    fn is_on_live_thread(&self, step: usize) -> bool {
        let first = &self.steps[step];
        first.restarted_at.is_none_or(|restart| {
            self.steps[step..].iter().any(|later| {
                later.command.thread == first.command.thread
                    && later.restarted_at == first.restarted_at
                    && self.sent.first_sent(later.command.digest) > Some(restart)
            })
        })
    }

    /// Whether `restored` and `step` happened in the same incarnation. The snapshot must have been
    /// restored by the same thread, or by the one that started the server.
    fn is_in_same_incarnation(&self, step: usize, restored: &ServiceEvent) -> bool {
        let applies_commands = |other: &AppliedStep<'_>| other.command.thread == restored.thread;
        applies_commands(&self.steps[step])
            || (self.is_on_live_thread(step) && !self.steps.iter().any(applies_commands))
    }

    /// Confirms that an unverified `step` was out of order. Returns `None` if gaps in the recording
    /// could explain it.
    pub(super) fn prove_out_of_order_apply(&self, step: usize) -> Option<OutOfOrderApply<'a>> {
        let (origin, last_indexes) = match &self.steps[step].base {
            PriorState::Step(previous) => {
                // Another server must have continued differently.
                self.successors_elsewhere(*previous, step).next()?;
                let origin = Origin::Command(self.steps[*previous].command);
                (origin, self.indexes[*previous])
            }
            _ if self.follows_last_step_of_thread(step) => return None,
            PriorState::Empty if !self.is_on_live_thread(step) => return None,
            PriorState::Empty => (Origin::Start, &[0][..]),
            PriorState::Snapshot { restored, sources } => {
                if !self.is_in_same_incarnation(step, restored) {
                    return None;
                }
                let last = self.newest_source(sources)?;
                (Origin::Snapshot(restored), self.indexes[last])
            }
            PriorState::Unknown => return None,
        };
        let indexes = self.indexes[step];
        let neighbors = |last: &u64| {
            let position = indexes.partition_point(|index| index < last);
            indexes[position.saturating_sub(1)..].iter().take(2)
        };
        let (last_applied, index) = last_indexes
            .iter()
            .flat_map(|last| neighbors(last).map(|index| (*last, *index)))
            .min_by_key(|(last, index)| last.abs_diff(*index))?;
        let is_recorded =
            self.sent.has_index(last_applied + 1) && (index == 1 || self.sent.has_index(index - 1));
        is_recorded.then_some(OutOfOrderApply {
            origin,
            last_applied,
            command: self.steps[step].command,
            index,
            has_copies: self.sent.indexes_of(self.digest(step)).len() > 1,
        })
    }

    /// Returns the first two commands that were applied at the same index. Only commands whose
    /// index is certain are compared.
    pub(super) fn find_divergence(&self) -> Option<Divergence<'a>> {
        let mut first_by_index = FastHashMap::default();
        self.steps
            .iter()
            .zip(&self.indexes)
            .enumerate()
            .find_map(|(second, (step, indexes))| {
                let &&[index] = indexes else {
                    return None;
                };
                let is_certain = match step.base {
                    PriorState::Empty => self.certain_order.is_next(0, index),
                    PriorState::Step(previous) => match self.indexes[previous][..] {
                        [last] => self.certain_order.is_next(last, index),
                        _ => false,
                    },
                    PriorState::Snapshot { .. } | PriorState::Unknown => false,
                };
                if !is_certain {
                    return None;
                }
                let first = *first_by_index.entry(index).or_insert(second);
                (self.digest(first) != self.digest(second)).then(|| Divergence {
                    index,
                    first: self.steps[first].command,
                    second: step.command,
                    are_from_apply_channel: self.is_on_live_thread(first)
                        && self.is_on_live_thread(second),
                })
            })
    }
}
