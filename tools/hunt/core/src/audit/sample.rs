//! Chooses the copies of the persisted state that the audits try. Trying all would take too long.

use cluster::{Action, DiskCopy, PersistedSize, Steps};
use optimized_checkers::{Circumstances, Promises};
use rand::seq::SliceRandom;
use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::time::Duration;

/// The smallest number of persisted states that the persistence audit samples. It samples one more
/// for every [`COPIES_PER_EXTRA_SAMPLE`] states in the trial.
const BASE_SAMPLE_SIZE: usize = 12;

const COPIES_PER_EXTRA_SAMPLE: usize = 40;

/// The number of crashes that the service audit simulates in each trial.
const AUDITED_CRASHES_PER_TRIAL: usize = 4;

/// A save is attributed to a stalled thread if it happens at most this long after that thread
/// resumed.
const MAX_SAVE_DELAY_AFTER_STALL: Duration = Duration::from_millis(1);

/// When each stalled thread in a trial resumed, as pairs of the thread's server and the time.
pub(crate) struct StallEndTimes(Vec<(usize, Duration)>);

impl StallEndTimes {
    pub(crate) fn from_steps(steps: &Steps) -> StallEndTimes {
        let mut ends = Vec::new();
        for step in steps.as_slice() {
            if let Action::Stall(server, duration) = step.act {
                ends.push((server, step.at + duration));
            }
        }
        StallEndTimes(ends)
    }

    /// Whether a stalled thread resumed just before its server persisted `copy`. Such a thread may
    /// have saved a mix of old and new state.
    fn ended_just_before_save(&self, copy: &DiskCopy) -> bool {
        self.0.iter().any(|(server, end)| {
            *server == copy.server && (*end..*end + MAX_SAVE_DELAY_AFTER_STALL).contains(&copy.at)
        })
    }
}

/// A category of saves that probably ran the same code. The audit samples from every category.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SaveCategory {
    circumstances: Circumstances,
    state_size_change: Ordering,
    has_new_snapshot_size: bool,
    follows_stall: bool,
}

/// Chooses which of `copies` to audit, and returns their indexes in ascending order. `promises[i]`
/// belongs to `copies[i]`. If `promises` is empty, no copy is chosen.
pub(super) fn choose_copies_to_audit(
    copies: &[DiskCopy],
    promises: &[Promises],
    stalls: &StallEndTimes,
) -> Vec<usize> {
    let mut categories: BTreeMap<SaveCategory, Vec<usize>> = BTreeMap::new();
    let mut latest_sizes: BTreeMap<usize, PersistedSize> = BTreeMap::new();
    for (position, (copy, promises)) in copies.iter().zip(promises).enumerate() {
        let previous = latest_sizes
            .insert(copy.server, copy.size)
            .unwrap_or_default();
        // A server that has promised anything has also promised a term.
        if promises.term.is_some() {
            let category = SaveCategory {
                circumstances: promises.circumstances,
                state_size_change: copy.size.state.cmp(&previous.state),
                has_new_snapshot_size: copy.size.snapshot != previous.snapshot,
                follows_stall: stalls.ended_just_before_save(copy),
            };
            categories.entry(category).or_default().push(position);
        }
    }
    let sample_size = BASE_SAMPLE_SIZE + copies.len() / COPIES_PER_EXTRA_SAMPLE;
    sample_evenly(categories.into_values().collect(), sample_size)
}

/// A moment of the trial at which the service audit simulates a crash of all servers.
#[derive(Clone, Copy)]
pub(super) struct CrashMoment {
    /// The index of the first copy of a persisted state that was made after this moment.
    pub(super) next_copy: usize,
    /// The server that is elected after the restart, so that its state can be read.
    pub(super) server: usize,
}

/// Chooses the moments for the service audit, in chronological order.
///
/// Each moment is just before a server replaces its snapshot. In a trial without snapshots, it is
/// just before any save. Snapshots that were saved just after a stall are preferred.
pub(super) fn choose_crash_moments(
    copies: &[DiskCopy],
    stalls: &StallEndTimes,
) -> Vec<CrashMoment> {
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
        if stalls.ended_just_before_save(first_copy) {
            after_stall.push(position);
        } else {
            others.push(position);
        }
        *first_copy = copy;
    }
    let positions = sample_evenly(vec![after_stall, others], AUDITED_CRASHES_PER_TRIAL);
    let to_moment = |next_copy: usize| CrashMoment {
        next_copy,
        server: copies[next_copy].server,
    };
    positions.into_iter().map(to_moment).collect()
}

/// Picks `sample_size` random elements, spread evenly over `groups`, and returns them sorted.
/// Smaller groups go first, so rare kinds of saves are almost always included.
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
