//! An ordered map that is stored as a sorted `Vec`.
//!
//! The checkers use a dozen combinations of key and value types. Each instantiation of `BTreeMap`
//! takes half a second to compile, and it is no faster if there are few keys or if they mostly
//! arrive in ascending order, as terms and log indexes do.

use std::ops::{Bound, RangeBounds};

/// A map whose entries are kept in a `Vec`, sorted by key.
#[derive(Clone)]
pub(crate) struct VecMap<K, V>(Vec<(K, V)>);

/// A set whose elements are kept in a sorted `Vec`.
pub(crate) type VecSet<K> = VecMap<K, ()>;

impl<K, V> Default for VecMap<K, V> {
    fn default() -> VecMap<K, V> {
        VecMap(Vec::new())
    }
}

impl<K: Ord, V> VecMap<K, V> {
    /// Finds the position of `key` as `binary_search` does, but tries the last entry first.
    fn search(&self, key: &K) -> Result<usize, usize> {
        match self.0.last() {
            Some((last, _)) if last == key => Ok(self.0.len() - 1),
            Some((last, _)) if last > key => self.0.binary_search_by(|(other, _)| other.cmp(key)),
            _ => Err(self.0.len()),
        }
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        let position = self.search(key).ok()?;
        Some(&self.0[position].1)
    }

    pub(crate) fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        let position = self.search(key).ok()?;
        Some(&mut self.0[position].1)
    }

    pub(crate) fn contains_key(&self, key: &K) -> bool {
        self.search(key).is_ok()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(crate) fn last_key(&self) -> Option<&K> {
        self.0.last().map(|(key, _)| key)
    }

    /// Returns the value for `key`, after inserting `default()` if the key is missing.
    pub(crate) fn get_or_insert_with(&mut self, key: K, default: impl FnOnce() -> V) -> &mut V {
        let position = match self.search(&key) {
            Ok(position) => position,
            Err(position) => {
                self.0.insert(position, (key, default()));
                position
            }
        };
        &mut self.0[position].1
    }

    /// Iterates in ascending order over the entries whose keys are in the range `keys`.
    pub(crate) fn range(&self, keys: impl RangeBounds<K>) -> std::slice::Iter<'_, (K, V)> {
        let position_before = |key| match self.search(key) {
            Ok(position) | Err(position) => position,
        };
        let position_after = |key| match self.search(key) {
            Ok(position) => position + 1,
            Err(position) => position,
        };
        let start = match keys.start_bound() {
            Bound::Included(key) => position_before(key),
            Bound::Excluded(key) => position_after(key),
            Bound::Unbounded => 0,
        };
        let end = match keys.end_bound() {
            Bound::Included(key) => position_after(key),
            Bound::Excluded(key) => position_before(key),
            Bound::Unbounded => self.0.len(),
        };
        self.0[start..end.max(start)].iter()
    }

    pub(crate) fn iter(&self) -> std::slice::Iter<'_, (K, V)> {
        self.0.iter()
    }
}

impl<K: Ord> VecSet<K> {
    /// Adds `key` to the set, and returns whether it was missing.
    pub(crate) fn insert(&mut self, key: K) -> bool {
        let old_len = self.0.len();
        self.get_or_insert_with(key, || ());
        self.0.len() > old_len
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};
    use std::collections::BTreeMap;

    #[test]
    fn vec_map_behaves_like_btree_map() {
        let mut rng = StdRng::seed_from_u64(1);
        let bounds = |key| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded];
        for _ in 0..200 {
            let mut map = VecMap::default();
            let mut model = BTreeMap::new();
            for value in 0..15 {
                let key: u8 = rng.random_range(0..12);
                let low: u8 = rng.random_range(0..12);
                let high = low + rng.random_range(1..13);
                assert_eq!(
                    map.get_or_insert_with(key, || value),
                    model.entry(key).or_insert(value)
                );
                assert_eq!(map.get(&low), model.get(&low));
                for start in bounds(low) {
                    for end in bounds(high) {
                        let actual = map.range((start, end)).map(|(key, value)| (key, value));
                        assert!(actual.eq(model.range((start, end))), "{start:?} to {end:?}");
                    }
                }
            }
        }
    }
}
