//! The configurations that a search has entered.
//!
//! Optional reading: a set of configurations would do the same. This one also finds a configuration by its number, and knows
//! when a configuration is as good as another.

use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hash, Hasher};

use crate::bitset::Bitset;

/// All configurations that a search has entered. A configuration consists of the placed operations and of the state that
/// they led to.
///
/// Two values say which operations are placed: the front, which is the first operation in the order of returns that is
/// not placed, and the set of the seats of the placed operations that return after the front.
pub(crate) struct Seen<S> {
    /// For each hash, the last configuration that has it.
    last: FastMap<u64, u32>,
    /// For each configuration the one before it with the same hash. Configurations are numbered in the order in which they
    /// were entered.
    previous: Vec<Option<u32>>,
    /// The front of each configuration, by number.
    fronts: Vec<u32>,
    /// The sets of all configurations, one after the other. Each has as many words as `optional`.
    sets: Vec<u64>,
    states: Vec<S>,
    /// The seats of optional operations, as the words of a set.
    optional: Vec<u64>,
}

impl<S: Eq + Hash> Seen<S> {
    /// No configurations, with room for `room` of them. `optional` is the set of the optional operations' seats.
    pub(crate) fn new(optional: &Bitset, room: usize) -> Seen<S> {
        let optional = optional.words().to_vec();
        Seen {
            last: HashMap::with_capacity_and_hasher(room, BuildHasherDefault::default()),
            previous: Vec::with_capacity(room),
            fronts: Vec::with_capacity(room),
            sets: Vec::with_capacity(room * optional.len()),
            states: Vec::with_capacity(room),
            optional,
        }
    }

    /// Keeps a configuration, and returns its number. Returns None, and keeps nothing, if this configuration was kept
    /// before, or one that is as good: one that differs only in having fewer of the optional operations placed.
    pub(crate) fn insert(&mut self, front: u32, set: &[u64], state: S) -> Option<u32> {
        let mut hasher = FastHasher::default();
        hasher.write_u32(front);
        set.iter()
            .zip(&self.optional)
            .for_each(|(word, optional)| hasher.write_u64(word & !optional));
        state.hash(&mut hasher);
        let hash = hasher.finish();

        let mut same_hash = self.last.get(&hash).copied();
        while let Some(number) = same_hash {
            let index = number as usize;
            if self.fronts[index] == front
                && self.is_as_good(index, set)
                && self.states[index] == state
            {
                return None;
            }
            same_hash = self.previous[index];
        }
        let number =
            u32::try_from(self.states.len()).expect("memory ends before 2^32 configurations");
        self.previous.push(self.last.insert(hash, number));
        self.fronts.push(front);
        self.sets.extend_from_slice(set);
        self.states.push(state);
        Some(number)
    }

    /// The number of configurations.
    pub(crate) fn len(&self) -> usize {
        self.states.len()
    }

    /// The front, the set's words and the state of a configuration.
    pub(crate) fn get(&self, number: u32) -> (u32, &[u64], &S) {
        let number = number as usize;
        (self.fronts[number], self.set(number), &self.states[number])
    }

    /// True if the configuration has the same operations placed as `set`, or fewer of the optional ones.
    fn is_as_good(&self, number: usize, set: &[u64]) -> bool {
        let words = self.set(number).iter().zip(set).zip(&self.optional);
        words.fold(true, |so_far, ((&old, &new), &optional)| {
            so_far && old & !new == 0 && (old ^ new) & !optional == 0
        })
    }

    fn set(&self, number: usize) -> &[u64] {
        let words = self.optional.len();
        &self.sets[number * words..][..words]
    }
}

/// A map with keys that are quickly hashed.
pub(crate) type FastMap<K, V> = HashMap<K, V, BuildHasherDefault<FastHasher>>;

/// A hasher that is fast for numbers. It has no defence against inputs that were chosen to collide; such inputs cost time,
/// and do no other harm.
#[derive(Default)]
pub(crate) struct FastHasher(u64);

impl Hasher for FastHasher {
    fn finish(&self) -> u64 {
        // The upper half comes out well mixed.
        (self.0 ^ (self.0 >> 32)).wrapping_mul(0x9E37_79B9_7F4A_7C15)
    }

    fn write_u64(&mut self, number: u64) {
        self.0 = (self.0.rotate_left(26) ^ number).wrapping_mul(0xF135_7AEA_2E62_A9C5);
    }

    fn write_u32(&mut self, number: u32) {
        self.write_u64(u64::from(number));
    }

    fn write_u8(&mut self, number: u8) {
        self.write_u64(u64::from(number));
    }

    fn write_usize(&mut self, number: usize) {
        self.write_u64(number as u64);
    }

    fn write(&mut self, bytes: &[u8]) {
        for chunk in bytes.chunks(8) {
            let mut word = [0; 8];
            word[..chunk.len()].copy_from_slice(chunk);
            self.write_u64(u64::from_le_bytes(word));
        }
    }
}
