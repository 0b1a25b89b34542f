//! Shares out the time: a test that hangs must leave enough time to the later tests.

use crate::hunting::SHRINKING;
use crate::lab::Test;
use std::time::Duration;

/// How long a grading may take, unless `--deadline` is given. Autolab stops a job after at most 900 s.
pub const DEADLINE: Duration = Duration::from_secs(870);

/// The time that is kept for one simulated run. On average, even on a busy machine, a run takes half of this time.
const SEED: Duration = Duration::from_secs(2);

/// The least time that is kept for simulated runs that decide about a test, however few they are: a right solution may take twenty
/// times as long as another for a test with many clients.
const LEAST_SIMULATED: Duration = Duration::from_secs(20);

/// The longest simulated run of a long test. One that has not ended by then runs in real time instead: that takes less than half of
/// this time, and can also say what hangs.
const LONG_RUN: Duration = Duration::from_secs(60);

/// The time that [`most_seeds`] keeps for building.
const BUILD: Duration = Duration::from_secs(60);

/// The longest run of a test: longer than the test's own limit, so that its process can say what hangs.
pub(crate) fn longest(test: &Test) -> Duration {
    test.limit + Duration::from_secs(10)
}

/// How long a run of the plan may take, if its test may take that long ([`longest`]). `left` is the time until the deadline, `own` and `later` what is kept for this run and for
/// later ones. `optional` is kept too, if there is that much.
pub(crate) fn share(
    left: Duration,
    own: Duration,
    later: Duration,
    optional: Duration,
) -> Duration {
    // When there is not enough time for all, each run gets its part of it.
    let part = left.mul_f64(own.as_secs_f64() / (own + later).as_secs_f64());
    left.saturating_sub(later + optional).max(part.min(own))
}

/// How long one simulated run of a test may take, if there is so much time left for it.
pub(crate) fn simulated_limit(test: &Test, left: Duration) -> Duration {
    left.min(if test.is_long {
        LONG_RUN
    } else {
        longest(test)
    })
}

/// The time that is kept for simulated runs of a test. `decide`: they decide about it.
pub(crate) fn of_seeds(seeds: u32, decide: bool) -> Duration {
    (SEED * seeds).max(if decide {
        LEAST_SIMULATED
    } else {
        Duration::ZERO
    })
}

/// The time that is kept for a test that takes `usual` seconds: some machines are slower.
pub(crate) fn of_test(usual: f64) -> Duration {
    Duration::from_secs_f64(3.0 + 1.25 * usual)
}

/// The time that is kept for a hunt.
pub(crate) fn of_hunt(hunt: Option<Duration>) -> Duration {
    hunt.map_or(Duration::ZERO, |time| time + SHRINKING)
}

/// How many seeds of each test fit into `time`, beside the build and `runs` real runs of each test. `usual` holds how
/// many seconds each test takes when all is well.
pub fn most_seeds(time: Duration, usual: &[f64], runs: usize) -> u32 {
    (room(time, usual, runs).as_secs_f64() / (SEED * usual.len() as u32).as_secs_f64()) as u32
}

/// How many seconds of a hunt fit into `time`, beside the build, `runs` real runs of each test, and `seeds` seeds of each.
pub fn most_hunt(time: Duration, usual: &[f64], runs: usize, seeds: u32) -> u64 {
    room(time, usual, runs)
        .saturating_sub(SEED * seeds * usual.len() as u32 + SHRINKING)
        .as_secs()
}

/// The part of `time` that the build and the runs in real time leave over.
fn room(time: Duration, usual: &[f64], runs: usize) -> Duration {
    let needed = BUILD + usual.iter().map(|usual| of_test(*usual)).sum::<Duration>() * runs as u32;
    time.saturating_sub(needed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::Part;

    fn seconds(s: f64) -> Duration {
        Duration::from_secs_f64(s)
    }

    /// The shares of all tests of 3A, each of which uses what `used` says.
    fn shares(total: f64, used: impl Fn(usize, Duration) -> Duration) -> Vec<Duration> {
        let kept: Vec<Duration> = Part::Lab3A
            .tests()
            .iter()
            .map(|test| of_test(test.seconds))
            .collect();
        let mut left = seconds(total);
        (0..kept.len())
            .map(|i| {
                let share = share(left, kept[i], kept[i + 1..].iter().sum(), Duration::ZERO)
                    .min(longest(&Part::Lab3A.tests()[i]));
                left = left.checked_sub(used(i, share)).unwrap();
                share
            })
            .collect()
    }

    #[test]
    fn tests_that_hang_leave_the_others_their_time() {
        let tests = Part::Lab3A.tests();
        let usual = |i: usize| seconds(tests[i].seconds);
        let shares_of_600 = shares(600.0, |i, _| usual(i));
        assert!(
            tests
                .iter()
                .zip(shares_of_600)
                .all(|(test, share)| share == longest(test))
        );
        // All of them, or the first three; 130 s are too few for all.
        for (total, hanging, part) in [(800.0, 15, 1.0), (400.0, 3, 1.0), (130.0, 15, 0.2)] {
            let shares = shares(total, |i, share| if i < hanging { share } else { usual(i) });
            for (test, share) in tests.iter().zip(shares) {
                assert!(
                    share >= of_test(test.seconds).mul_f64(part),
                    "{}: {share:?}",
                    test.problem
                );
            }
        }
    }

    #[test]
    fn what_is_optional_uses_only_time_that_is_left_over() {
        let share = |left: f64, optional| {
            share(
                seconds(left),
                seconds(20.0),
                seconds(40.0),
                seconds(optional),
            )
        };
        assert_eq!(share(130.0, 30.0), seconds(60.0));
        assert_eq!(share(70.0, 30.0), seconds(20.0));
        assert_eq!(share(30.0, 30.0), seconds(10.0));
        assert_eq!(share(0.0, 30.0), Duration::ZERO);
        assert_eq!(share(1000.0, 30.0), seconds(930.0));
    }

    #[test]
    fn a_long_test_that_is_slow_to_simulate_soon_runs_in_real_time() {
        for test in [Part::Lab3, Part::Lab2].into_iter().flat_map(Part::tests) {
            let limit = simulated_limit(test, seconds(500.0));
            assert!(!test.is_long || of_test(test.seconds) < limit);
            assert_eq!(simulated_limit(test, seconds(10.0)), seconds(10.0));
        }
    }
}
