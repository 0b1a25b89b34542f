//! Finds the parts of the threads' execution that belong to a recorded event.
//!
//! Each timestamp of the recording ends a [`sim::Segment`], so the time of an event identifies the
//! code that ran just before and after it. Nothing is found unless the simulator records segments.

use sim::Segment;
use std::collections::BTreeSet;
use std::iter::successors;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// The maximum number of segments that a search returns. A thread that never waits has an endless
/// chain of them.
const MAX_SEGMENTS: usize = 64;

static ENDINGS: Mutex<Endings> = Mutex::new(Endings {
    timestamps: Vec::new(),
    boundaries: BTreeSet::new(),
});

/// The segments that this crate has ended.
#[derive(Clone)]
struct Endings {
    /// Each timestamp, in order, with the segment that it ended.
    timestamps: Vec<(Duration, usize)>,
    /// The segments after which their thread turned to something unrelated.
    boundaries: BTreeSet<usize>,
}

fn lock_endings() -> MutexGuard<'static, Endings> {
    ENDINGS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Ends the calling thread's segment because of an event with the timestamp `at`.
pub(crate) fn mark_timestamp(at: Duration) {
    if let Some(number) = sim::end_segment() {
        sim::unsimulated(|| lock_endings().timestamps.push((at, number)));
    }
}

/// Records that what the calling thread does next is unrelated to what it did so far. For example,
/// the network delivers one message after another, and a test calls one server after another.
#[inline(never)]
pub(crate) fn mark_boundary() {
    if let Some(number) = sim::end_segment() {
        sim::unsimulated(|| lock_endings().boundaries.insert(number));
    }
}

/// The segments of a run so far. The methods return the numbers of segments.
pub struct Segments {
    all: Vec<Segment>,
    endings: Endings,
}

impl Segments {
    /// Copies the segments. Call this inside [`sim::unsimulated`].
    pub fn capture() -> Segments {
        Segments {
            all: sim::recorded_segments(),
            endings: lock_endings().clone(),
        }
    }

    /// Returns the segment that the event at time `at` ended.
    pub fn ended_at(&self, at: Duration) -> Option<usize> {
        let timestamps = &self.endings.timestamps;
        let position = timestamps.binary_search_by_key(&at, |(at, _)| *at).ok()?;
        let (_, number) = timestamps[position];
        (number < self.all.len()).then_some(number)
    }

    /// Returns the segment that led to segment `number`, unless there is a boundary between them.
    fn origin(&self, number: usize) -> Option<usize> {
        let origin = self.all.get(number)?.origin?;
        (!self.endings.boundaries.contains(&origin)).then_some(origin)
    }

    /// Returns segment `last` and those that led to it. That is what its thread ran since it last
    /// waited, what the thread that woke it had run, and so on, back to a boundary or a timeout.
    pub fn leading_to(&self, last: usize) -> Vec<usize> {
        let chain = successors(Some(last), |number| self.origin(*number));
        chain.take(MAX_SEGMENTS).collect()
    }

    /// Returns what followed from segment `first`. That is what its thread ran until it waited,
    /// what the threads that it woke ran until they waited, and so on, up to the next boundaries.
    pub fn following_from(&self, first: usize) -> Vec<usize> {
        let mut numbers = Vec::new();
        for number in first + 1..self.all.len() {
            let origin = self.origin(number);
            if origin.is_some_and(|origin| origin == first || numbers.contains(&origin)) {
                numbers.push(number);
            }
            if numbers.len() == MAX_SEGMENTS {
                break;
            }
        }
        numbers
    }

    /// Returns what the thread of segment `first` ran after it, whether or not it waited. If there
    /// is a `last` segment, the result ends with it.
    pub fn continuing(&self, first: usize, last: Option<usize>) -> Vec<usize> {
        let end = last.map_or(self.all.len(), |last| last + 1);
        let is_own = |number: &usize| self.all[*number].thread == self.all[first].thread;
        (first + 1..end).filter(is_own).take(MAX_SEGMENTS).collect()
    }
}
