//! A priority queue of the deadlines of blocked threads.

use std::cmp::Reverse;
use std::collections::BinaryHeap;

/// The deadline of one wait by one thread.
///
/// The derived ordering depends on the order of the fields. It makes timers with the same deadline
/// fire in the order in which they were added.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Timer {
    pub(crate) deadline: u64,
    sequence_number: u64,
    pub(crate) thread: usize,
    /// Identifies which of the thread's waits this timer belongs to.
    pub(crate) wait_number: u64,
}

/// A min-heap of timers. If a thread is woken before its deadline, its timer becomes stale, and is
/// removed only when it reaches the top of the heap.
#[derive(Default)]
pub(crate) struct TimerQueue {
    heap: BinaryHeap<Reverse<Timer>>,
    next_sequence_number: u64,
}

impl TimerQueue {
    pub(crate) fn add(&mut self, deadline: u64, thread: usize, wait_number: u64) {
        self.heap.push(Reverse(Timer {
            deadline,
            sequence_number: self.next_sequence_number,
            thread,
            wait_number,
        }));
        self.next_sequence_number += 1;
    }

    /// Returns whether any timer, including a stale one, has a deadline at or before `now`.
    pub(crate) fn has_expired_timer(&self, now: u64) -> bool {
        self.heap
            .peek()
            .is_some_and(|Reverse(timer)| timer.deadline <= now)
    }

    /// Returns the earliest timer for which `is_active` returns true, and discards the stale timers
    /// ahead of it.
    pub(crate) fn earliest_active(&mut self, is_active: impl Fn(&Timer) -> bool) -> Option<Timer> {
        while let Some(Reverse(timer)) = self.heap.peek() {
            if is_active(timer) {
                return Some(*timer);
            }
            self.heap.pop();
        }
        None
    }

    /// Removes the timer that [`TimerQueue::earliest_active`] returned.
    pub(crate) fn remove_earliest(&mut self) {
        self.heap.pop();
    }
}
