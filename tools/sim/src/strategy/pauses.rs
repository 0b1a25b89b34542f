//! The `pauses` scheduling strategy, which imitates a busy machine.

use super::policy::{NANOS_PER_MILLI, SchedulingPolicy};
use super::uniform::UniformPolicy;
use crate::rng::Rng;

/// The mean time from the start of one pause to the start of the next.
const MEAN_PAUSE_INTERVAL_NS: u64 = 50 * NANOS_PER_MILLI;

/// The upper bound on the length of a pause.
const MAX_PAUSE_NS: u64 = 20 * NANOS_PER_MILLI;

/// Chooses threads like [`UniformPolicy`], and occasionally pauses a preempted thread.
#[derive(Default)]
pub(super) struct RandomPausePolicy {
    /// The earliest time at which the next pause may begin.
    next_pause: u64,
}

impl SchedulingPolicy for RandomPausePolicy {
    fn choose_thread(&mut self, ready: &[usize], rng: &mut Rng) -> usize {
        UniformPolicy.choose_thread(ready, rng)
    }

    fn choose_pause(&mut self, now: u64, rng: &mut Rng) -> Option<u64> {
        if now < self.next_pause {
            return None;
        }
        self.next_pause = now + rng.next_below(2 * MEAN_PAUSE_INTERVAL_NS);
        Some(now + rng.next_below(MAX_PAUSE_NS))
    }
}
