//! Chooses the copies of the persisted state that the audit tries. Trying all would take too long.

use cluster::{DiskCopy, PersistedSize};
use judge::{Circumstances, Promises};
use rand::seq::SliceRandom;
use std::cmp::Ordering;
use std::collections::BTreeMap;

/// The sample has this many copies, plus one for every [`COPIES_PER_EXTRA_SAMPLE`].
const BASE_SAMPLE_SIZE: usize = 12;

const COPIES_PER_EXTRA_SAMPLE: usize = 40;

/// A class of saves that probably ran the same code.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Stratum {
    circumstances: Circumstances,
    state_size_change: Ordering,
    has_new_snapshot_size: bool,
}

/// Returns the positions of the chosen copies in chronological order. `promises` has one element
/// for each copy, or none at all.
pub(super) fn choose_copies(copies: &[DiskCopy], promises: &[Promises]) -> Vec<usize> {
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
            };
            strata.entry(stratum).or_default().push(position);
        }
    }
    let sample_size = BASE_SAMPLE_SIZE + copies.len() / COPIES_PER_EXTRA_SAMPLE;
    sample_evenly(strata.into_values().collect(), sample_size)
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
