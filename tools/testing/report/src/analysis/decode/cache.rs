//! A tiny cache for decoded messages.

use std::collections::VecDeque;

/// The number of values that a [`RecentCache`] keeps. Older ones are rarely needed again.
const CACHE_CAPACITY: usize = 16;

/// A cache of the most recently inserted values, which is searched linearly from the newest.
pub(super) struct RecentCache<K, V>(VecDeque<(K, V)>);

impl<K, V> RecentCache<K, V> {
    pub(super) fn new() -> RecentCache<K, V> {
        RecentCache(VecDeque::new())
    }

    /// Returns the newest value whose key satisfies `is_match`. If there is none, inserts the entry
    /// that `create` returns, and evicts the oldest entry if the cache is full.
    pub(super) fn find_or_insert(
        &mut self,
        is_match: impl Fn(&K) -> bool,
        create: impl FnOnce() -> (K, V),
    ) -> &V {
        if let Some(position) = self.0.iter().position(|(key, _)| is_match(key)) {
            return &self.0[position].1;
        }
        self.0.truncate(CACHE_CAPACITY - 1);
        self.0.push_front(create());
        &self.0[0].1
    }
}
