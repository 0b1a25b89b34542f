//! Scheduling strategies, which decide which thread runs next and which threads are paused.
//!
//! Each strategy is a type that implements [`SchedulingPolicy`], in its own file. To add one, write
//! that file, declare the module, and extend [`Strategy`], [`Strategy::ALL`] and
//! `Strategy::new_policy`. No other code in this crate refers to a specific strategy.

mod pauses;
mod pct;
pub(crate) mod policy;
mod slow_places;
mod uniform;

use policy::SchedulingPolicy;
use std::str::FromStr;

/// A scheduling strategy, which decides which thread runs next and which threads are paused.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Strategy {
    /// Chooses among the runnable threads with equal probability.
    #[default]
    Uniform,
    /// Runs the thread with the highest priority. Priorities are random and change occasionally, so
    /// some threads starve for a while.
    Priorities,
    /// Like `Uniform`, but imitates a busy machine by pausing a thread for up to 20 ms, about 20
    /// times per second.
    Pauses,
    /// Like `Uniform`, but pauses threads for up to 20 ms at a set of preemption points that is
    /// chosen at random for each run. Only instrumented code has preemption points.
    SlowPlaces,
}

impl Strategy {
    /// Every strategy, paired with its name on the command line.
    pub const ALL: [(&'static str, Strategy); 4] = [
        ("uniform", Strategy::Uniform),
        ("priorities", Strategy::Priorities),
        ("pauses", Strategy::Pauses),
        ("slow-places", Strategy::SlowPlaces),
    ];

    /// Creates the policy that implements this strategy.
    pub(crate) fn new_policy(self) -> Box<dyn SchedulingPolicy> {
        match self {
            Strategy::Uniform => Box::new(uniform::UniformPolicy),
            Strategy::Priorities => Box::new(pct::PriorityPolicy::default()),
            Strategy::Pauses => Box::new(pauses::RandomPausePolicy::default()),
            Strategy::SlowPlaces => Box::new(slow_places::SlowPlacesPolicy::default()),
        }
    }
}

impl FromStr for Strategy {
    type Err = ();

    fn from_str(name: &str) -> Result<Strategy, ()> {
        match Strategy::ALL.iter().find(|(known, _)| *known == name) {
            Some((_, strategy)) => Ok(*strategy),
            None => Err(()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::rng::Rng;
    use crate::strategy::policy::{NANOS_PER_MILLI, PauseDecision, PreemptionPoint};

    fn point_with_id(id: usize) -> PreemptionPoint {
        PreemptionPoint {
            id,
            is_reacquire: false,
            is_first_acquire: false,
        }
    }

    /// Returns a policy with `thread_count` registered threads, and the generator to pass to it.
    fn policy_with_threads(
        strategy: Strategy,
        thread_count: usize,
    ) -> (Box<dyn SchedulingPolicy>, Rng) {
        let mut policy = strategy.new_policy();
        let mut rng = Rng::new(7, 1);
        for _ in 0..thread_count {
            policy.add_thread(rng.next_u64());
        }
        (policy, rng)
    }

    /// Returns the thread that `strategy` chooses in each of 4,000 steps. Threads 0 to 3 are always
    /// runnable.
    fn sample_schedule(strategy: Strategy) -> Vec<usize> {
        let (mut policy, mut rng) = policy_with_threads(strategy, 4);
        let ready = [3, 1, 0, 2];
        (0..4000)
            .map(|_| ready[policy.choose_thread(&ready, &mut rng)])
            .collect()
    }

    #[test]
    fn only_valid_names_parse() {
        for (name, strategy) in Strategy::ALL {
            assert_eq!(name.parse(), Ok(strategy));
        }
        assert_eq!(Strategy::default(), Strategy::Uniform);
        assert!("luck".parse::<Strategy>().is_err());
    }

    #[test]
    fn threads_are_chosen_uniformly_except_with_priorities() {
        for strategy in [Strategy::Uniform, Strategy::Pauses] {
            let schedule = sample_schedule(strategy);
            for thread in 0..4 {
                let count = schedule.iter().filter(|chosen| **chosen == thread).count();
                assert!(
                    (900..1100).contains(&count),
                    "{strategy:?} chose thread {thread} {count} times"
                );
            }
        }
        // The thread with the highest priority runs until a priority changes.
        let schedule = sample_schedule(Strategy::Priorities);
        let switches = schedule
            .windows(2)
            .filter(|pair| pair[0] != pair[1])
            .count();
        assert!((1..40).contains(&switches), "{switches} switches");
    }

    #[test]
    fn only_slow_places_pauses_at_preemption_points() {
        for (_, strategy) in Strategy::ALL {
            let (mut policy, mut rng) = policy_with_threads(strategy, 1);
            let has_slow_point = (0..1000).any(|id| {
                policy.at_preemption_point(point_with_id(id), 0, &mut rng) != PauseDecision::Never
            });
            assert_eq!(
                has_slow_point,
                strategy == Strategy::SlowPlaces,
                "{strategy:?}"
            );
        }
    }

    #[test]
    fn rarely_reached_slow_points_get_their_share_of_pauses() {
        const POINT_COUNT: usize = 400;
        const RUN_LENGTH_MS: u64 = 40_000;
        for seed in 0..10 {
            let mut policy = Strategy::SlowPlaces.new_policy();
            let mut rng = Rng::new(seed, 1);
            let mut pause_counts = [0; POINT_COUNT];
            let mut is_slow = [true; POINT_COUNT];
            let mut total_pause = 0;
            let mut longest_pause = 0;
            // Every millisecond, threads reach all even points and at most one odd point.
            for millisecond in 0..RUN_LENGTH_MS {
                let now = millisecond * NANOS_PER_MILLI;
                let extra_id = millisecond as usize % POINT_COUNT;
                for id in (0..POINT_COUNT).filter(|id| id % 2 == 0 || *id == extra_id) {
                    if !is_slow[id] {
                        continue;
                    }
                    match policy.at_preemption_point(point_with_id(id), now, &mut rng) {
                        PauseDecision::Never => is_slow[id] = false,
                        PauseDecision::NotBefore(_) => {}
                        PauseDecision::PauseUntil(until) => {
                            pause_counts[id] += 1;
                            total_pause += until - now;
                            longest_pause = longest_pause.max(until - now);
                        }
                    }
                }
            }
            let percent = total_pause * 100 / (RUN_LENGTH_MS * NANOS_PER_MILLI);
            assert!(is_slow.contains(&true), "seed {seed}");
            assert!((1..=150).contains(&percent), "seed {seed}: {percent}%");
            assert!(
                longest_pause < 20 * NANOS_PER_MILLI,
                "seed {seed}: {longest_pause} ns"
            );
            // Each odd point is reached only 100 times, but still causes several pauses.
            let rare_counts: Vec<u64> = (0..POINT_COUNT)
                .filter(|id| is_slow[*id] && id % 2 == 1)
                .map(|id| pause_counts[id])
                .collect();
            assert!(
                rare_counts.iter().all(|count| *count >= 3),
                "seed {seed}: {rare_counts:?}"
            );
        }
    }

    #[test]
    fn limit_pauses_caps_paused_time_at_a_quarter() {
        const RUN_LENGTH_NS: u64 = 100_000 * NANOS_PER_MILLI;
        for is_limited in [false, true] {
            let (mut policy, mut rng) = policy_with_threads(Strategy::SlowPlaces, 7);
            if is_limited {
                policy.limit_pauses();
            }
            let mut total_pause = 0;
            let times = (0..RUN_LENGTH_NS).step_by(NANOS_PER_MILLI as usize / 10);
            for (i, now) in times.enumerate() {
                let decision = policy.at_preemption_point(point_with_id(i % 3000), now, &mut rng);
                if let PauseDecision::PauseUntil(until) = decision {
                    total_pause += until - now;
                }
            }
            let percent = total_pause * 100 / RUN_LENGTH_NS;
            if is_limited {
                assert!((5..=25).contains(&percent), "{percent}%");
            } else {
                assert!(percent > 50, "{percent}%");
            }
        }
    }

    #[test]
    fn a_deprioritized_thread_has_the_lowest_priority() {
        let (mut policy, mut rng) = policy_with_threads(Strategy::Priorities, 2);
        let highest = policy.choose_thread(&[0, 1], &mut rng);
        policy.deprioritize(highest);
        assert_eq!(policy.choose_thread(&[0, 1], &mut rng), 1 - highest);
        // Two threads that yield to each other alternate.
        let mut last = 1 - highest;
        for _ in 0..20 {
            policy.deprioritize(last);
            let next = policy.choose_thread(&[0, 1], &mut rng);
            assert_eq!(next, 1 - last);
            last = next;
        }
    }

    #[test]
    fn pause_length_and_frequency_match_the_strategy() {
        for (strategy, max_pause, expected_count) in [
            (Strategy::Uniform, 0, 0..=0),
            (Strategy::Priorities, 0, 0..=0),
            (Strategy::Pauses, 20 * NANOS_PER_MILLI, 180..=220),
        ] {
            let (mut policy, mut rng) = policy_with_threads(strategy, 1);
            // Preempt the thread every 10 µs for 10 seconds.
            let mut pauses = Vec::new();
            for now in (0..1_000_000).map(|i| i * NANOS_PER_MILLI / 100) {
                if let Some(until) = policy.choose_pause(now, &mut rng) {
                    pauses.push(until - now);
                }
            }
            assert!(
                expected_count.contains(&pauses.len()),
                "{strategy:?}: {} pauses",
                pauses.len()
            );
            let longest = pauses.iter().copied().max().unwrap_or(0);
            assert!(
                longest <= max_pause && longest >= max_pause * 4 / 5,
                "{strategy:?}: {longest} ns"
            );
        }
    }
}
