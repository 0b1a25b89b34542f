//! A fixed-size bitset. The search uses it to track which concurrent operations are linearized.
//!
//! Go counterpart: `linearizability/bitset.go`.

/// A set of small integers, stored as one bit each.
pub(crate) struct Bitset {
    words: Vec<u64>,
}

impl Bitset {
    /// Creates an empty set that can hold the integers below `size`.
    pub(crate) fn new(size: usize) -> Bitset {
        Bitset {
            words: vec![0; size.div_ceil(64)],
        }
    }

    pub(crate) fn insert(&mut self, number: u32) {
        self.words[word_index(number)] |= bit_mask(number);
    }

    pub(crate) fn remove(&mut self, number: u32) {
        self.words[word_index(number)] &= !bit_mask(number);
    }

    pub(crate) fn contains(&self, number: u32) -> bool {
        self.words[word_index(number)] & bit_mask(number) != 0
    }

    /// Returns the 64-bit words that store the set. Sets that were created with the same `size`
    /// have the same number of words.
    pub(crate) fn words(&self) -> &[u64] {
        &self.words
    }

    /// Overwrites this set with the [`words`](Bitset::words) of another set of the same size.
    pub(crate) fn copy_from_words(&mut self, words: &[u64]) {
        self.words.copy_from_slice(words);
    }
}

fn word_index(number: u32) -> usize {
    number as usize / 64
}

fn bit_mask(number: u32) -> u64 {
    1 << (number % 64)
}
