//! The basic facts about an upload: its files, its authors, its course system and its lateness.

pub mod git;
pub mod identifier;
pub mod lateness;
pub mod lms;
pub mod score;
pub mod stable_hash;
pub mod submission;
pub mod uncollected;

use std::borrow::Borrow;
use std::collections::HashMap;
use std::hash::Hash;

/// Finds the positions of items by key, so that a large class needs no search through all of them.
pub struct Index<K>(HashMap<K, Vec<usize>>);

impl<K: Eq + Hash> Index<K> {
    /// Lists each of the `items` under all of its `keys`.
    pub fn new<T, Keys: IntoIterator<Item = K>>(
        items: impl IntoIterator<Item = T>,
        keys: impl Fn(T) -> Keys,
    ) -> Index<K> {
        let mut index: HashMap<K, Vec<usize>> = HashMap::new();
        for (position, item) in items.into_iter().enumerate() {
            for key in keys(item) {
                let positions = index.entry(key).or_default();
                if positions.last() != Some(&position) {
                    positions.push(position);
                }
            }
        }
        Index(index)
    }

    /// Returns the positions of the items that have this `key`, in ascending order.
    pub fn get<Q: Eq + Hash + ?Sized>(&self, key: &Q) -> &[usize]
    where
        K: Borrow<Q>,
    {
        self.0.get(key).map_or(&[], Vec::as_slice)
    }
}

/// Returns the indexes of the `items` that satisfy `is_match`.
pub fn indexes_where<T>(items: &[T], is_match: impl Fn(&T) -> bool) -> Vec<usize> {
    (0..items.len()).filter(|&i| is_match(&items[i])).collect()
}
