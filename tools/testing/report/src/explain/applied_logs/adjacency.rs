//! Tells which log indexes a server can apply one after the other.
//!
//! A command that is retried forever is at thousands of indexes, and is applied as often. So the
//! possible indexes of one application are a slice of the command's sorted indexes, which is only
//! ever trimmed at its ends, by binary search.

use std::collections::BTreeMap;

/// The order of a log in which servers skip some entries, such as no-ops.
pub(super) struct Adjacency {
    /// For each index that may be skipped, the next one that may not.
    run_ends: BTreeMap<u64, u64>,
}

impl Adjacency {
    pub(super) fn new(mut skippable: Vec<u64>) -> Adjacency {
        skippable.sort_unstable();
        let mut run_ends = BTreeMap::new();
        for run in skippable.chunk_by(|index, next| index + 1 == *next) {
            let end = run[0] + run.len() as u64;
            run_ends.extend(run.iter().map(|index| (*index, end)));
        }
        Adjacency { run_ends }
    }

    /// Returns the highest index that may be applied right after `last`. It never decreases as
    /// `last` grows.
    fn highest_next(&self, last: u64) -> u64 {
        self.run_ends.get(&(last + 1)).copied().unwrap_or(last + 1)
    }

    /// Whether `index` may be applied right after `last`.
    pub(super) fn is_next(&self, last: u64, index: u64) -> bool {
        last < index && !self.is_too_high(last, index)
    }

    /// Whether an index between `last` and `index` may not be skipped.
    fn is_too_high(&self, last: u64, index: u64) -> bool {
        index > last + 1 && index > self.highest_next(last)
    }

    /// Trims two sorted lists of indexes, until the first of `after` may follow the first of
    /// `before`, and likewise for the last ones. Returns `None` if no index may follow any. If
    /// `may_repeat` is set, an index may also follow itself.
    ///
    /// For example, `[1, 4, 6, 8]` and `[3, 5, 9, 12]` become `[4, 6, 8]` and `[5, 9]`.
    pub(super) fn trim<'i>(
        &self,
        mut before: &'i [u64],
        mut after: &'i [u64],
        may_repeat: bool,
    ) -> Option<(&'i [u64], &'i [u64])> {
        let is_too_low = |last: u64, index: u64| index < last || (index == last && !may_repeat);
        let is_too_high = |last: u64, index: u64| self.is_too_high(last, index);
        loop {
            let last = *before.first()?;
            let index = *after.first()?;
            if is_too_low(last, index) {
                after = &after[after.partition_point(|index| is_too_low(last, *index))..];
            } else if is_too_high(last, index) {
                before = &before[before.partition_point(|last| is_too_high(*last, index))..];
            } else {
                break;
            }
        }
        loop {
            let last = *before.last()?;
            let index = *after.last()?;
            if is_too_low(last, index) {
                before = &before[..before.partition_point(|last| !is_too_low(*last, index))];
            } else if is_too_high(last, index) {
                after = &after[..after.partition_point(|index| !is_too_high(last, *index))];
            } else {
                return Some((before, after));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};

    #[test]
    fn trimming_agrees_with_trying_every_pair() {
        let mut rng = StdRng::seed_from_u64(1);
        for round in 0..2000 {
            let mut choose = || Vec::from_iter((1..14).filter(|_| rng.random_ratio(1, 3)));
            let skippable = choose();
            let before = choose();
            let after = choose();
            let may_repeat = round % 2 == 0;
            let is_pair = |last: u64, index: u64| {
                (last < index || (may_repeat && last == index))
                    && (last + 1..index).all(|between| skippable.contains(&between))
            };
            let has_next = |last: &u64| after.iter().any(|index| is_pair(*last, *index));
            let has_last = |index: &u64| before.iter().any(|last| is_pair(*last, *index));
            let expected = || {
                Some((
                    &before
                        [before.iter().position(has_next)?..=before.iter().rposition(has_next)?],
                    &after[after.iter().position(has_last)?..=after.iter().rposition(has_last)?],
                ))
            };
            let actual = Adjacency::new(skippable.clone()).trim(&before, &after, may_repeat);
            assert_eq!(actual, expected(), "{before:?} {after:?} {skippable:?}");
        }
    }
}
