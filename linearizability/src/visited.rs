//! The set of configurations that a search has visited.
//!
//! This is optional reading, because a plain `HashSet` would give the same results. This set can
//! also look up a configuration by ID, and detects when one configuration subsumes another.

use std::hash::{BuildHasherDefault, Hash, Hasher};

use crate::bitset::Bitset;
use crate::fast_hash::{FastHashMap, FastHasher};

/// The position of a configuration in the order in which configurations were visited.
pub(crate) type ConfigurationId = u32;

/// A point in the search, which consists of the set of linearized operations and the resulting
/// state. The `search` module explains how a frontier and slots represent that set.
pub(crate) struct Configuration<'a, S> {
    /// The frontier's position in the order of returns.
    pub(crate) frontier: u32,
    /// The words of a bitset with the slots of the linearized operations beyond the frontier.
    pub(crate) slots: &'a [u64],
    pub(crate) state: &'a S,
}

/// The configurations that a search has visited, stored in parallel vectors indexed by ID.
pub(crate) struct VisitedSet<S> {
    /// The most recent configuration with each hash.
    latest_by_hash: FastHashMap<u64, ConfigurationId>,
    /// For each configuration, the previous one with the same hash.
    collision_chain: Vec<Option<ConfigurationId>>,
    frontiers: Vec<u32>,
    /// The slot bitsets of all configurations, concatenated. Each is as long as `optional_slots`.
    slot_words: Vec<u64>,
    states: Vec<S>,
    /// The words of a bitset with the slots of the optional operations.
    optional_slots: Vec<u64>,
}

impl<S: Eq + Hash> VisitedSet<S> {
    /// Creates an empty set with room for `capacity` configurations.
    pub(crate) fn new(optional_slots: &Bitset, capacity: usize) -> VisitedSet<S> {
        let optional_slots = optional_slots.words().to_vec();
        let hasher = BuildHasherDefault::default();
        VisitedSet {
            latest_by_hash: FastHashMap::with_capacity_and_hasher(capacity, hasher),
            collision_chain: Vec::with_capacity(capacity),
            frontiers: Vec::with_capacity(capacity),
            slot_words: Vec::with_capacity(capacity * optional_slots.len()),
            states: Vec::with_capacity(capacity),
            optional_slots,
        }
    }

    /// Adds a configuration and returns its ID.
    ///
    /// Returns `None` instead if the set already has this configuration, or one that differs only
    /// by having linearized fewer optional operations. That one can reach everything that the new
    /// one can.
    pub(crate) fn insert(
        &mut self,
        frontier: u32,
        slots: &[u64],
        state: S,
    ) -> Option<ConfigurationId> {
        // Leave the optional operations out of the hash, so that subsuming configurations collide.
        let mut hasher = FastHasher::default();
        hasher.write_u32(frontier);
        for (word, optional) in slots.iter().zip(&self.optional_slots) {
            hasher.write_u64(word & !optional);
        }
        state.hash(&mut hasher);
        let hash = hasher.finish();

        let mut same_hash = self.latest_by_hash.get(&hash).copied();
        while let Some(id) = same_hash {
            let index = id as usize;
            if self.frontiers[index] == frontier
                && self.subsumes(index, slots)
                && self.states[index] == state
            {
                return None;
            }
            same_hash = self.collision_chain[index];
        }

        let id = ConfigurationId::try_from(self.states.len())
            .expect("memory runs out before there are 2^32 configurations");
        self.collision_chain
            .push(self.latest_by_hash.insert(hash, id));
        self.frontiers.push(frontier);
        self.slot_words.extend_from_slice(slots);
        self.states.push(state);
        Some(id)
    }

    /// Returns the number of configurations.
    pub(crate) fn len(&self) -> usize {
        self.states.len()
    }

    pub(crate) fn get(&self, id: ConfigurationId) -> Configuration<'_, S> {
        let index = id as usize;
        Configuration {
            frontier: self.frontiers[index],
            slots: self.slots_at(index),
            state: &self.states[index],
        }
    }

    /// Returns whether the configuration at `index` has the same slots as `slots`, except that it
    /// may lack some of the optional ones.
    fn subsumes(&self, index: usize, slots: &[u64]) -> bool {
        let mut words = self
            .slots_at(index)
            .iter()
            .zip(slots)
            .zip(&self.optional_slots);
        words.all(|((&old, &new), &optional)| {
            let is_subset = old & !new == 0;
            let differs_only_in_optional = (old ^ new) & !optional == 0;
            is_subset && differs_only_in_optional
        })
    }

    fn slots_at(&self, index: usize) -> &[u64] {
        let word_count = self.optional_slots.len();
        &self.slot_words[index * word_count..][..word_count]
    }
}
