//! The `slow-places` scheduling strategy, which widens narrow race conditions.
//!
//! Suppose that code checks a condition under a lock, releases the lock, and reacquires it to act
//! on the result. The bug shows only if another thread runs in between, which is very rare. This
//! strategy marks a random subset of the preemption points as slow and pauses threads there, so the
//! race is likely in any run where the point between the two critical sections is slow.

use super::policy::{NANOS_PER_MILLI, PauseDecision, PreemptionPoint, SchedulingPolicy};
use super::uniform::UniformPolicy;
use crate::rng::Rng;
use std::collections::BTreeMap;

/// The possible odds that a preemption point is slow, meaning that threads are paused there. Each
/// run picks one of these values, N, and makes one in N points slow.
const SLOW_POINT_ODDS_CHOICES: [u64; 4] = [1, 2, 4, 10];

/// How many times as likely a preemption point is to be chosen for pauses if a thread reacquires a
/// resource there, compared with any other point.
const REACQUIRE_SLOWNESS_WEIGHT: u64 = 4;

/// Each run picks one of these values as the upper bound on the length of a pause.
const MAX_PAUSE_CHOICES_NS: [u64; 2] = [4 * NANOS_PER_MILLI, 20 * NANOS_PER_MILLI];

/// The length of the cooldown that follows a pause, as a multiple of that pause's length. No thread
/// is paused during a cooldown. These cooldowns apply only after [`SchedulingPolicy::limit_pauses`]
/// has been called.
///
/// A RequestVote RPC can pass several slow points, and must not take so long that another server
/// starts an election in the meantime.
const COOLDOWN_TO_PAUSE_RATIO: u64 = 3;

/// The number of pauses that one point may cause in quick succession. It is more than one so that,
/// if two servers run the same code at the same time, both can be paused.
const PAUSE_BURST_SIZE: u64 = 3;

/// Chooses threads like [`UniformPolicy`], and pauses them at the slow preemption points.
#[derive(Default)]
pub(super) struct SlowPlacesPolicy {
    /// The run's random parameters, or `None` until a thread first reaches a preemption point.
    parameters: Option<SlowPlacesParameters>,
    /// The pause budget of each slow point that has been reached, keyed by the point's ID.
    slow_points: BTreeMap<usize, PauseBudget>,
    /// The end of the global cooldown, or `None` if `limit_pauses` has not been called.
    cooldown_end: Option<u64>,
}

/// The strategy's parameters, which are chosen at random once per run.
#[derive(Clone, Copy)]
struct SlowPlacesParameters {
    /// One in this many preemption points is slow.
    slow_point_odds: u64,
    /// The upper bound on the length of a pause, in nanoseconds.
    max_pause: u64,
}

/// A rate limiter for the pauses at one slow point.
///
/// Every slow point gets an equal share of the time, so that frequently reached points do not crowd
/// out rarely reached ones. The shares add up to the whole run, so on average about one thread in
/// the cluster is paused.
struct PauseBudget {
    /// The time at which the budget will have recovered from all pauses so far.
    refilled_at: u64,
}

impl PauseBudget {
    /// Returns the earliest time at which this point may cause another pause.
    fn next_pause_time(&self, slow_point_count: u64, max_pause: u64) -> u64 {
        let burst_allowance = (PAUSE_BURST_SIZE - 1) * slow_point_count * max_pause / 2;
        self.refilled_at.saturating_sub(burst_allowance)
    }

    fn charge_pause(&mut self, now: u64, slow_point_count: u64, pause: u64) {
        self.refilled_at = self.refilled_at.max(now) + (1 + slow_point_count) * pause;
    }
}

impl SchedulingPolicy for SlowPlacesPolicy {
    fn choose_thread(&mut self, ready: &[usize], rng: &mut Rng) -> usize {
        UniformPolicy.choose_thread(ready, rng)
    }

    fn limit_pauses(&mut self) {
        self.cooldown_end = Some(0);
        for budget in self.slow_points.values_mut() {
            budget.refilled_at = 0;
        }
    }

    fn at_preemption_point(
        &mut self,
        point: PreemptionPoint,
        now: u64,
        rng: &mut Rng,
    ) -> PauseDecision {
        let SlowPlacesParameters {
            slow_point_odds,
            max_pause,
        } = *self.parameters.get_or_insert_with(|| SlowPlacesParameters {
            slow_point_odds: rng.pick(&SLOW_POINT_ODDS_CHOICES),
            max_pause: rng.pick(&MAX_PAUSE_CHOICES_NS),
        });
        // The scheduler never asks again about a point that is not slow, so a point that is missing
        // from the map is being reached for the first time.
        let is_first_visit = !self.slow_points.contains_key(&point.id);
        let odds = if point.is_reacquire {
            slow_point_odds.div_ceil(REACQUIRE_SLOWNESS_WEIGHT)
        } else {
            slow_point_odds
        };
        if is_first_visit && !rng.one_in(odds) {
            return PauseDecision::Never;
        }
        let slow_point_count = self.slow_points.len() as u64 + u64::from(is_first_visit);
        let entry = self.slow_points.entry(point.id);

        if let Some(cooldown_end) = &mut self.cooldown_end {
            let budget = entry.or_insert(PauseBudget { refilled_at: 0 });
            let earliest = (*cooldown_end).max(budget.refilled_at);
            if now < earliest {
                return PauseDecision::NotBefore(earliest);
            }
            let pause = rng.next_below(max_pause);
            *cooldown_end = now + (1 + COOLDOWN_TO_PAUSE_RATIO) * pause;
            // Give every other slow point a turn before this one pauses again.
            budget.refilled_at = now + slow_point_count * (1 + COOLDOWN_TO_PAUSE_RATIO) * pause;
            return PauseDecision::PauseUntil(now + pause);
        }

        // Half of the points start with a random delay, so that the hot points do not all pause at
        // the start of the run. The others may pause at once, because some points are reached only
        // once.
        let budget = entry.or_insert_with(|| {
            let coin_flip = rng.next_below(2);
            let delay = rng.next_below(PAUSE_BURST_SIZE * slow_point_count * max_pause);
            PauseBudget {
                refilled_at: now + coin_flip * delay,
            }
        });
        let earliest = budget.next_pause_time(slow_point_count, max_pause);
        if now < earliest {
            return PauseDecision::NotBefore(earliest);
        }
        let pause = rng.next_below(max_pause);
        budget.charge_pause(now, slow_point_count, pause);
        PauseDecision::PauseUntil(now + pause)
    }
}
