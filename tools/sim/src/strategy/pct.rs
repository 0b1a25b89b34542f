//! The `priorities` scheduling strategy, based on PCT: "A Randomized Scheduler with Probabilistic
//! Guarantees of Finding Bugs" (Burckhardt et al., 2010).

use super::policy::SchedulingPolicy;
use crate::rng::Rng;

/// The average number of scheduling steps between two priority changes. Each change gives one
/// runnable thread a new random priority.
///
/// A step takes 5 µs, so with 20 runnable threads each gets a new priority every 30 ms. If threads
/// starved for longer than they do on a busy machine, correct solutions would miss time limits.
const STEPS_PER_PRIORITY_CHANGE: u64 = 300;

/// The lower bound on random priorities. Lower values are reserved for deprioritized threads.
const MIN_RANDOM_PRIORITY: u64 = 1 << 63;

/// Gives threads random priorities and always runs the runnable thread with the highest one.
#[derive(Default)]
pub(super) struct PriorityPolicy {
    /// The priority of each thread, indexed by thread ID.
    priorities: Vec<u64>,
    /// The number of calls to `deprioritize`. Each call assigns a lower priority than the previous
    /// one, so two threads that yield to each other alternate.
    demotions: u64,
}

impl SchedulingPolicy for PriorityPolicy {
    fn add_thread(&mut self, random: u64) {
        self.priorities.push(random | MIN_RANDOM_PRIORITY);
    }

    fn choose_thread(&mut self, ready: &[usize], rng: &mut Rng) -> usize {
        if rng.one_in(STEPS_PER_PRIORITY_CHANGE) {
            let index = rng.next_below(ready.len() as u64) as usize;
            self.priorities[ready[index]] = rng.next_u64() | MIN_RANDOM_PRIORITY;
        }
        (0..ready.len())
            .max_by_key(|index| self.priorities[ready[*index]])
            .expect("at least one thread is runnable")
    }

    fn deprioritize(&mut self, thread: usize) {
        self.demotions += 1;
        self.priorities[thread] = MIN_RANDOM_PRIORITY - self.demotions;
    }
}
