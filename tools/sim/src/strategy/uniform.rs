//! The `uniform` scheduling strategy.

use super::policy::SchedulingPolicy;
use crate::rng::Rng;

/// Chooses among the runnable threads with equal probability.
pub(super) struct UniformPolicy;

impl SchedulingPolicy for UniformPolicy {
    fn choose_thread(&mut self, ready: &[usize], rng: &mut Rng) -> usize {
        rng.next_below(ready.len() as u64) as usize
    }
}
