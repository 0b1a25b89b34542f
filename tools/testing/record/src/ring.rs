//! A ring buffer that counts the items it drops.

use std::collections::{VecDeque, vec_deque};

/// A list of bounded length. When it is full, adding an item drops the oldest one.
#[derive(Clone)]
pub struct Ring<T> {
    items: VecDeque<T>,
    capacity: usize,
    dropped: u64,
}

impl<T> Ring<T> {
    pub(crate) const fn new(capacity: usize) -> Ring<T> {
        Ring {
            items: VecDeque::new(),
            capacity,
            dropped: 0,
        }
    }

    pub(crate) fn push(&mut self, item: T) {
        if self.items.len() == self.capacity {
            self.items.pop_front();
            self.dropped += 1;
        }
        self.items.push_back(item);
    }

    pub(crate) fn drop_oldest_percent(&mut self, percent: usize) {
        let count = self.items.len() * percent / 100;
        self.items.drain(..count);
        self.dropped += count as u64;
    }

    /// Returns the newest item.
    pub(crate) fn last_mut(&mut self) -> Option<&mut T> {
        self.items.back_mut()
    }

    /// Iterates from the oldest item to the newest.
    pub fn iter(&self) -> vec_deque::Iter<'_, T> {
        self.items.iter()
    }

    /// Iterates mutably from the oldest item to the newest.
    pub(crate) fn iter_mut(&mut self) -> vec_deque::IterMut<'_, T> {
        self.items.iter_mut()
    }

    /// Returns the number of items ever pushed, including the dropped ones.
    pub(crate) fn total_pushed(&self) -> u64 {
        self.dropped + self.items.len() as u64
    }

    /// Returns the number of items that were dropped to make room.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }
}
