//! Divides the available time among the runs, so that a test that hangs cannot starve later tests.
//!
//! Each planned run has a *reserve*, which is the time set aside for it. A run may use all the time
//! that is not reserved for the runs after it. In real time, the reserve is enough for the slowest
//! correct design. Whether the options fit the deadline is decided from the typical times instead.

use lab::GradedTest;
use std::time::Duration;

/// The time limit for grading if `--deadline` is not given. Autolab stops every job after 900 s.
pub const DEFAULT_DEADLINE: Duration = Duration::from_secs(870);

/// The maximum time that the hunt spends shrinking a failing trial.
pub const MAX_SHRINK_TIME: Duration = Duration::from_secs(30);

/// The time reserved for simulating a test with one seed. It is twice as long as an average
/// simulation takes, even on a busy machine.
const TIME_RESERVED_PER_SEED: Duration = Duration::from_secs(2);

/// The minimum time reserved for a test that is graded by simulation alone, even if it has very few
/// seeds. In a test with many clients, one correct solution can be twenty times slower than
/// another.
const MIN_TIME_RESERVED_PER_SIMULATED_TEST: Duration = Duration::from_secs(20);

/// The time limit for simulating one seed of a test that is known to be slow in simulation.
///
/// If the limit is exceeded, the test is run in real time instead. A real-time run takes less than
/// half this long, and can also report why the test hangs.
const LONG_TEST_SEED_TIMEOUT: Duration = Duration::from_secs(60);

/// How long the grader waits beyond a test's own time limit, so the test can report why it hangs.
const HANG_REPORT_GRACE_PERIOD: Duration = Duration::from_secs(10);

/// How much of a run's time is kept for that report, if the run cannot have the test's whole limit.
const MIN_HANG_REPORT_TIME: Duration = Duration::from_secs(3);

/// The time that the build is assumed to take, when the grader checks whether the requested seeds
/// and hunt fit in the deadline.
const TIME_RESERVED_FOR_BUILD: Duration = Duration::from_secs(60);

/// Returns the upper limit on the duration of one run of `test`. It applies even if plenty of time
/// is left.
pub fn max_run_time(test: &GradedTest) -> Duration {
    test.limit + HANG_REPORT_GRACE_PERIOD
}

/// Returns when a test in real time must fail, so that it can explain why before its `timeout`.
pub fn time_limit_within(timeout: Duration) -> Duration {
    timeout.saturating_sub(MIN_HANG_REPORT_TIME)
}

/// Returns how much of `time_left` the next run may use.
///
/// `own_reserve` is the time set aside for this run, and `later_reserve` is the time set aside for
/// the required runs after it. `optional_reserve` is the time for later work that can be skipped.
/// If time is short, the optional work loses its time before this run does.
pub fn time_for_next_run(
    time_left: Duration,
    own_reserve: Duration,
    later_reserve: Duration,
    optional_reserve: Duration,
) -> Duration {
    let unreserved = time_left.saturating_sub(later_reserve + optional_reserve);
    // If there is not enough time for all required runs, they share it proportionally.
    let own_fraction = own_reserve.as_secs_f64() / (own_reserve + later_reserve).as_secs_f64();
    let guaranteed = time_left.mul_f64(own_fraction).min(own_reserve);
    unreserved.max(guaranteed)
}

/// Returns the timeout for simulating one seed of `test`. It is never more than `time_left`.
pub fn seed_timeout(test: &GradedTest, time_left: Duration) -> Duration {
    let timeout = if test.is_long {
        LONG_TEST_SEED_TIMEOUT
    } else {
        max_run_time(test)
    };
    timeout.min(time_left)
}

/// Returns the time to reserve for double-checking a passed test, by simulating it with this many
/// `seeds`.
pub fn time_reserved_for_confirming_seeds(seeds: u32) -> Duration {
    TIME_RESERVED_PER_SEED * seeds
}

/// Returns the time to reserve for a test that is graded only by simulating it with this many
/// `seeds`.
pub fn time_reserved_for_deciding_seeds(seeds: u32) -> Duration {
    (TIME_RESERVED_PER_SEED * seeds).max(MIN_TIME_RESERVED_PER_SIMULATED_TEST)
}

/// Returns the time to reserve for one run of `test` in real time.
pub fn time_reserved_for_real_time_run(test: &GradedTest) -> Duration {
    with_margin(test.slowest_seconds()).min(max_run_time(test))
}

/// Adds a margin for slow machines to the `seconds` that a run takes in real time.
pub fn with_margin(seconds: f64) -> Duration {
    Duration::from_secs_f64(3.0 + 1.25 * seconds)
}

/// Returns the time to reserve for the hunt, including shrinking, or zero if there is no hunt.
pub fn time_reserved_for_hunt(hunt_duration: Option<Duration>) -> Duration {
    hunt_duration.map_or(Duration::ZERO, |duration| duration + MAX_SHRINK_TIME)
}

/// Estimates from the tests' typical times how much work fits before a deadline.
pub struct TimeEstimate {
    time_after_build: Duration,
    /// The time for running each test once in real time.
    time_per_run: Duration,
    /// The time for simulating each test with one seed.
    time_per_seed: Duration,
}

impl TimeEstimate {
    pub fn new(deadline: Duration, tests: &[(&GradedTest, f64)]) -> TimeEstimate {
        let run_times = tests.iter().map(|(test, _)| with_margin(test.seconds));
        TimeEstimate {
            time_after_build: deadline.saturating_sub(TIME_RESERVED_FOR_BUILD),
            time_per_run: run_times.sum(),
            time_per_seed: TIME_RESERVED_PER_SEED * tests.len() as u32,
        }
    }

    /// Returns how many runs of each test in real time fit.
    pub fn max_runs(&self) -> usize {
        self.time_after_build.div_duration_f64(self.time_per_run) as usize
    }

    /// Returns how many seeds of each test fit after its `real_runs`.
    pub fn max_seeds(&self, real_runs: usize) -> u32 {
        let needed = self.time_per_run * real_runs as u32;
        let available = self.time_after_build.saturating_sub(needed);
        (available.as_secs_f64() / self.time_per_seed.as_secs_f64()) as u32
    }

    /// Returns how many seconds of hunting fit after the `real_runs` and the `seeds` of each test.
    pub fn max_hunt_seconds(&self, real_runs: usize, seeds: u32) -> u64 {
        let for_tests = self.time_per_run * real_runs as u32 + self.time_per_seed * seeds;
        let needed = for_tests + MAX_SHRINK_TIME;
        self.time_after_build.saturating_sub(needed).as_secs()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use lab::LabPart;

    const GO_LAB_TIME_LIMIT: Duration = Duration::from_secs(120);

    fn seconds(value: f64) -> Duration {
        Duration::from_secs_f64(value)
    }

    /// Returns the timeout that each test of Lab 3A gets out of `total_seconds`. It assumes that
    /// the first `hanging_tests` tests use up their whole timeout, and that the others take their
    /// typical time.
    fn timeouts_for_lab_3a(total_seconds: f64, hanging_tests: usize) -> Vec<Duration> {
        let tests = LabPart::Lab3A.tests();
        let reserve = time_reserved_for_real_time_run;
        let mut time_left = seconds(total_seconds);
        let mut timeouts = Vec::new();
        for (i, test) in tests.iter().enumerate() {
            let later_reserve = tests[i + 1..].iter().map(reserve).sum();
            let timeout =
                time_for_next_run(time_left, reserve(test), later_reserve, Duration::ZERO)
                    .min(max_run_time(test));
            let used = if i < hanging_tests {
                timeout
            } else {
                seconds(test.seconds)
            };
            time_left = time_left.saturating_sub(used);
            timeouts.push(timeout);
        }
        timeouts
    }

    #[test]
    fn every_test_gets_its_maximum_time_if_none_hangs() {
        let maximums: Vec<Duration> = LabPart::Lab3A.tests().iter().map(max_run_time).collect();
        let total_seconds = 480.0 + lab::DEFAULT_TIME_LIMIT.as_secs_f64();
        assert_eq!(timeouts_for_lab_3a(total_seconds, 0), maximums);
    }

    #[test]
    fn hanging_tests_leave_later_tests_their_reserve() {
        // In the last case, 130 s is too short for all tests, so each gets a part of its reserve.
        for (total_seconds, hanging_tests, min_fraction) in
            [(800.0, 15, 1.0), (450.0, 3, 1.0), (130.0, 15, 0.2)]
        {
            let timeouts = timeouts_for_lab_3a(total_seconds, hanging_tests);
            for (test, timeout) in LabPart::Lab3A.tests().iter().zip(timeouts) {
                let minimum = time_reserved_for_real_time_run(test).mul_f64(min_fraction);
                assert!(timeout >= minimum, "{}: {timeout:?}", test.problem);
            }
        }
    }

    #[test]
    fn the_slowest_correct_design_fits_the_deadline_in_every_part() {
        for part in [LabPart::Lab2, LabPart::Lab2D, LabPart::Lab3] {
            let mut total = Duration::ZERO;
            // A course may add tests or raise the limit, because the grader then simulates.
            for test in part.tests() {
                if test.measured_seconds.is_some() {
                    let limit = test.limit.min(GO_LAB_TIME_LIMIT);
                    total += time_reserved_for_real_time_run(&GradedTest { limit, ..*test });
                }
            }
            assert!(
                total + TIME_RESERVED_FOR_BUILD < DEFAULT_DEADLINE,
                "a slow solution needs {total:?} for part {part}. Grade its parts separately."
            );
        }
        let snapshot_size = &LabPart::Lab3B.tests()[1];
        let reserve = time_reserved_for_real_time_run(snapshot_size);
        assert!(reserve > seconds(snapshot_size.slowest_seconds()));
    }

    #[test]
    fn optional_work_gets_only_leftover_time() {
        let time_for_run = |time_left| {
            time_for_next_run(
                seconds(time_left),
                seconds(20.0),
                seconds(40.0),
                seconds(30.0),
            )
        };
        assert_eq!(time_for_run(130.0), seconds(60.0));
        assert_eq!(time_for_run(70.0), seconds(20.0));
        assert_eq!(time_for_run(30.0), seconds(10.0));
        assert_eq!(time_for_run(0.0), Duration::ZERO);
        assert_eq!(time_for_run(1000.0), seconds(930.0));
    }

    #[test]
    fn seed_timeout_exceeds_a_real_time_run_but_not_the_time_left() {
        for test in [LabPart::Lab3, LabPart::Lab2, LabPart::Lab2D]
            .into_iter()
            .flat_map(LabPart::tests)
        {
            if test.is_long {
                assert!(time_reserved_for_real_time_run(test) < seed_timeout(test, seconds(500.0)));
            }
            assert_eq!(seed_timeout(test, seconds(10.0)), seconds(10.0));
        }
    }
}
