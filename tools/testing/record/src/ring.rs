//! A list that keeps only its newest items.

use std::collections::VecDeque;

/// A list that keeps only its newest items.
#[derive(Clone)]
pub struct Ring<T> {
    items: VecDeque<T>,
    limit: usize,
    dropped: u64,
}

impl<T> Ring<T> {
    /// Keeps at most `limit` items.
    pub(crate) const fn new(limit: usize) -> Ring<T> {
        Ring {
            items: VecDeque::new(),
            limit,
            dropped: 0,
        }
    }

    pub(crate) fn push(&mut self, item: T) {
        if self.items.len() == self.limit {
            self.items.pop_front();
            self.dropped += 1;
        }
        self.items.push_back(item);
    }

    /// The newest item.
    pub(crate) fn last_mut(&mut self) -> Option<&mut T> {
        self.items.back_mut()
    }

    /// From the oldest to the newest.
    pub fn iter(&self) -> std::collections::vec_deque::Iter<'_, T> {
        self.items.iter()
    }

    /// As [`iter`](Ring::iter), to change them.
    pub(crate) fn iter_mut(&mut self) -> std::collections::vec_deque::IterMut<'_, T> {
        self.items.iter_mut()
    }

    /// How many items there have ever been.
    pub(crate) fn count(&self) -> u64 {
        self.dropped + self.items.len() as u64
    }

    /// How many items are no longer kept.
    pub fn dropped(&self) -> u64 {
        self.dropped
    }
}
