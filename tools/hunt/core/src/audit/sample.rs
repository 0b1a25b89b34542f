//! Chooses the copies of the persisted state that the audits try. Trying all would take too long.

use cluster::{Action, DiskCopy, PersistedSize, Steps};
use judge::{Circumstances, Promises};
use rand::seq::SliceRandom;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::time::Duration;

/// The sample has this many copies, plus one for every [`COPIES_PER_EXTRA_SAMPLE`].
const BASE_SAMPLE_SIZE: usize = 12;

const COPIES_PER_EXTRA_SAMPLE: usize = 40;

/// The number of crashes that the service audit simulates in each trial.
const CRASH_MOMENT_COUNT: usize = 4;

/// A save counts as the work of a stalled thread if it happens this soon after the stall ended.
const MAX_TIME_AFTER_STALL: Duration = Duration::from_millis(1);

/// The times at which the trial's stalled threads were released, each with the thread's server.
pub(crate) struct StallEnds(Vec<(usize, Duration)>);

impl StallEnds {
    pub(crate) fn from_steps(steps: &Steps) -> StallEnds {
        let mut ends = Vec::new();
        for step in steps.as_slice() {
            if let Action::Stall(server, duration) = step.act {
                ends.push((server, step.at + duration));
            }
        }
        StallEnds(ends)
    }

    /// Whether a thread of the copy's server was released just before the save. Such a thread may
    /// have combined old state with new.
    fn has_release_just_before(&self, copy: &DiskCopy) -> bool {
        self.0.iter().any(|(server, end)| {
            *server == copy.server && (*end..*end + MAX_TIME_AFTER_STALL).contains(&copy.at)
        })
    }
}

/// A class of saves that probably ran the same code. The sample is spread over all classes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Stratum {
    circumstances: Circumstances,
    state_size_change: Ordering,
    has_new_snapshot_size: bool,
    follows_stall: bool,
}

/// Returns the positions of the chosen copies in chronological order. `promises` has one element
/// for each copy, or none at all.
pub(super) fn choose_copies(
    copies: &[DiskCopy],
    promises: &[Promises],
    stalls: &StallEnds,
) -> Vec<usize> {
    let mut strata: BTreeMap<Stratum, Vec<usize>> = BTreeMap::new();
    let mut latest_sizes: BTreeMap<usize, PersistedSize> = BTreeMap::new();
    for (position, (copy, promises)) in copies.iter().zip(promises).enumerate() {
        let previous = latest_sizes
            .insert(copy.server, copy.size)
            .unwrap_or_default();
        // A server that has promised anything has also promised a term.
        if promises.term.is_some() {
            let stratum = Stratum {
                circumstances: promises.circumstances,
                state_size_change: copy.size.state.cmp(&previous.state),
                has_new_snapshot_size: copy.size.snapshot != previous.snapshot,
                follows_stall: stalls.has_release_just_before(copy),
            };
            strata.entry(stratum).or_default().push(position);
        }
    }
    let sample_size = BASE_SAMPLE_SIZE + copies.len() / COPIES_PER_EXTRA_SAMPLE;
    sample_evenly(strata.into_values().collect(), sample_size)
}

/// A moment at which the service audit imagines that all servers crash.
#[derive(Clone, Copy)]
pub(super) struct CrashMoment {
    /// The position of the first copy that the crash would have prevented.
    pub(super) next_copy: usize,
    /// The server that is elected after the restart, so that its state can be read.
    pub(super) server: usize,
}

/// Chooses the moments for the service audit, in chronological order.
///
/// Each moment is just before a server replaces its snapshot. In a trial without snapshots, it is
/// just before any save. Snapshots that were saved just after a stall are preferred.
pub(super) fn choose_crash_moments(copies: &[DiskCopy], stalls: &StallEnds) -> Vec<CrashMoment> {
    let has_snapshots = copies.iter().any(|copy| copy.size.snapshot > 0);
    let mut after_stall = Vec::new();
    let mut others = Vec::new();
    // For each server, the first copy that contains its current snapshot.
    let mut first_copies: BTreeMap<usize, &DiskCopy> = BTreeMap::new();
    for (position, copy) in copies.iter().enumerate() {
        let first_copy = first_copies.entry(copy.server).or_insert(copy);
        if has_snapshots && first_copy.size.snapshot == copy.size.snapshot {
            continue;
        }
        if stalls.has_release_just_before(first_copy) {
            after_stall.push(position);
        } else {
            others.push(position);
        }
        *first_copy = copy;
    }
    let positions = sample_evenly(vec![after_stall, others], CRASH_MOMENT_COUNT);
    let to_moment = |next_copy: usize| CrashMoment {
        next_copy,
        server: copies[next_copy].server,
    };
    positions.into_iter().map(to_moment).collect()
}

/// Takes random elements from each group in turn, starting with the smallest group, so that rare
/// kinds of saves are almost always tried. The result is sorted.
fn sample_evenly(mut groups: Vec<Vec<usize>>, sample_size: usize) -> Vec<usize> {
    groups.sort_by_key(Vec::len);
    let mut ranked = Vec::new();
    for mut group in groups {
        group.shuffle(&mut rand::rng());
        ranked.extend(group.into_iter().enumerate());
    }
    ranked.sort_by_key(|(rank, _)| *rank);
    ranked.truncate(sample_size);
    let mut sample: Vec<usize> = ranked.into_iter().map(|(_, element)| element).collect();
    sample.sort_unstable();
    sample
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rare_groups_are_sampled_first() {
        let groups = || vec![(0..1000).collect(), vec![1000], vec![1001, 1002]];
        assert_eq!(sample_evenly(groups(), 1), [1000]);
        assert_eq!(sample_evenly(groups(), 5)[2..], [1000, 1001, 1002]);
    }
}
