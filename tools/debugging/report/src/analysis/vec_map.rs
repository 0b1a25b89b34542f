//! A map for few keys, or for keys that mostly come in their order, as terms and indexes do.
//!
//! Judges need a dozen kinds of maps. Each kind of `BTreeMap` takes half a second to compile, and is no faster for such keys.

use std::ops::{Bound, RangeBounds};

/// The keys and their values, in the order of the keys.
#[derive(Clone)]
pub(crate) struct Sorted<K, V>(Vec<(K, V)>);

impl<K, V> Default for Sorted<K, V> {
    fn default() -> Sorted<K, V> {
        Sorted(Vec::new())
    }
}

impl<K: Ord, V> Sorted<K, V> {
    /// The place of a key, or that to which it belongs.
    fn place(&self, key: &K) -> Result<usize, usize> {
        match self.0.last() {
            Some((last, _)) if last == key => Ok(self.0.len() - 1),
            Some((last, _)) if last > key => self.0.binary_search_by(|(other, _)| other.cmp(key)),
            _ => Err(self.0.len()),
        }
    }

    pub(crate) fn get(&self, key: &K) -> Option<&V> {
        self.place(key).ok().map(|place| &self.0[place].1)
    }

    /// The value of a key. If there is none, `first` makes it.
    pub(crate) fn at(&mut self, key: K, first: impl FnOnce() -> V) -> &mut V {
        let place = self.place(&key).unwrap_or_else(|place| {
            self.0.insert(place, (key, first()));
            place
        });
        &mut self.0[place].1
    }

    /// The keys in this range, and their values.
    pub(crate) fn range(&self, keys: impl RangeBounds<K>) -> std::slice::Iter<'_, (K, V)> {
        let before = |key| self.place(key).unwrap_or_else(|place| place);
        let behind = |key| {
            self.place(key)
                .map_or_else(|place| place, |place| place + 1)
        };
        let start = match keys.start_bound() {
            Bound::Included(key) => before(key),
            Bound::Excluded(key) => behind(key),
            Bound::Unbounded => 0,
        };
        let end = match keys.end_bound() {
            Bound::Included(key) => behind(key),
            Bound::Excluded(key) => before(key),
            Bound::Unbounded => self.0.len(),
        };
        self.0[start..end.max(start)].iter()
    }

    pub(crate) fn iter(&self) -> std::slice::Iter<'_, (K, V)> {
        self.0.iter()
    }
}

impl<K: Ord> Sorted<K, ()> {
    /// Adds a key, and says whether it is new.
    pub(crate) fn add(&mut self, key: K) -> bool {
        let before = self.0.len();
        self.at(key, || ());
        self.0.len() > before
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::rngs::StdRng;
    use rand::{RngExt, SeedableRng};
    use std::collections::BTreeMap;

    #[test]
    fn it_behaves_as_the_map_of_std() {
        let rng = &mut StdRng::seed_from_u64(1);
        for _ in 0..200 {
            let (mut ours, mut theirs) = (Sorted::default(), BTreeMap::new());
            for value in 0..15 {
                let [key, from, length]: [u8; 3] = [(); 3].map(|()| rng.random_range(0..12));
                assert_eq!(ours.at(key, || value), theirs.entry(key).or_insert(value));
                assert_eq!(ours.get(&from), theirs.get(&from));
                let bounds = |key| [Bound::Included(key), Bound::Excluded(key), Bound::Unbounded];
                for keys in bounds(from)
                    .into_iter()
                    .flat_map(|start| bounds(from + length + 1).map(|end| (start, end)))
                {
                    assert!(
                        ours.range(keys)
                            .map(|(key, value)| (key, value))
                            .eq(theirs.range(keys)),
                        "{keys:?}"
                    );
                }
            }
        }
    }
}
