//! Measures whether a run in real time was late, and whether that can explain its failure.
//!
//! labrpc reports how long after its due time each message reached its thread. A run may send no
//! message while it is paused, so the test's watchdog also reports how late it wakes up. At each
//! wakeup, the watchdog stores the longest delay since the last one, with the process's CPU time.
//!
//! For example, a check fails after 30 s:
//!
//! | Delays | Result |
//! | --- | --- |
//! | 2 ms throughout | not late |
//! | 900 ms at 5 s | not late, because the servers have had 25 s to recover |
//! | 900 ms at 25 s | late |
//! | 900 ms at 25 s, while the test's threads used every core | late, but self-inflicted |

use serde::{Deserialize, Serialize};
use std::fmt;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// How long the watchdog should sleep between two samples.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(25);

/// The shortest delay that can make a follower start an election. It is the time between a
/// heartbeat interval of 100 ms and the paper's shortest election timeout.
const DISRUPTIVE_DELAY: Duration = Duration::from_millis(50);

/// How long correct servers may take to recover from a fault. The tests wait this long too.
const RECOVERY_TIME: Duration = Duration::from_secs(10);

/// The share of a test's time that delays must take to explain why it reached its time limit. The
/// slowest correct solution needs more than three quarters of the limit.
const SIGNIFICANT_LOST_SHARE: f64 = 0.2;

/// The share of the cores above which a delay was mostly a wait for the test's own threads.
const OWN_CPU_SHARE: f64 = 0.5;

/// How a test's wait for progress ended.
#[derive(Clone, Copy)]
pub enum Wait {
    /// A check failed.
    Check,
    /// The test reached its time limit. Its oldest call into the solution was `pending_for` this
    /// long, or for zero if there was none.
    TimeLimit {
        /// The age of that call.
        pending_for: Duration,
    },
}

/// Delays that can explain a lack of progress. It displays as a note that precedes the failure.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Lateness {
    /// The longest of the delays.
    pub longest_delay: Duration,
    /// Whether the test's own threads caused the delays, and not the machine.
    pub is_self_inflicted: bool,
}

impl fmt::Display for Lateness {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let millis = self.longest_delay.as_millis();
        write!(f, "note: RPCs and timers were up to {millis} ms late, ")?;
        if self.is_self_inflicted {
            return f.write_str("because of the test's own threads.");
        }
        // `grade-with-cargo` recognizes the first line.
        f.write_str(
            "because the machine was busy.\n  \
             Correct code can fail then. Close other programs, and test again with LAB_JOBS=1.",
        )
    }
}

/// Collects the delays of one run.
pub struct LatenessMeter {
    /// Returns the CPU time of this process, if the system reveals it.
    read_cpu_time: fn() -> Option<Duration>,
    /// The longest delay since the last sample.
    longest_delay_micros: AtomicU64,
    state: Mutex<State>,
}

struct State {
    started: Option<Instant>,
    /// When the watchdog should wake up, if it is asleep.
    wakeup: Option<Instant>,
    samples: Vec<Sample>,
}

#[derive(Clone, Copy)]
struct Sample {
    /// The time since the first sample.
    time: Duration,
    cpu_time: Option<Duration>,
    /// The longest delay that ended since the previous sample.
    delay: Duration,
}

impl LatenessMeter {
    /// Creates a meter without samples.
    pub const fn new(read_cpu_time: fn() -> Option<Duration>) -> LatenessMeter {
        LatenessMeter {
            read_cpu_time,
            longest_delay_micros: AtomicU64::new(0),
            state: Mutex::new(State {
                started: None,
                wakeup: None,
                samples: Vec::new(),
            }),
        }
    }

    /// Records that a message arrived `delay` after it was due.
    pub fn record_delay(&self, delay: Duration) {
        let micros = delay.as_micros() as u64;
        // A write would make the cores compete for this variable at every RPC.
        if micros > self.longest_delay_micros.load(Ordering::Relaxed) {
            let longest = &self.longest_delay_micros;
            longest.fetch_max(micros, Ordering::Relaxed);
        }
    }

    /// Takes a sample, and calls `sleep` with the time until the next one is due. The watchdog
    /// calls this in a loop.
    pub fn sample_and_sleep<T>(&self, sleep: impl FnOnce(Duration) -> T) -> T {
        self.take_sample().wakeup = Some(Instant::now() + SAMPLE_INTERVAL);
        let result = sleep(SAMPLE_INTERVAL);
        let mut state = self.lock();
        if let Some(wakeup) = state.wakeup.take() {
            self.record_delay(wakeup.elapsed());
        }
        result
    }

    /// Returns the delays that can explain why a `wait` has just ended in vain, if there are any.
    pub fn explain(&self, wait: Wait) -> Option<Lateness> {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        find_lateness(&self.take_sample().samples, cores, wait)
    }

    fn take_sample(&self) -> MutexGuard<'_, State> {
        let mut state = self.lock();
        // After a pause, the test can fail before the watchdog has woken up.
        if let Some(wakeup) = state.wakeup {
            self.record_delay(wakeup.elapsed());
        }
        let sample = Sample {
            time: state.started.get_or_insert_with(Instant::now).elapsed(),
            cpu_time: (self.read_cpu_time)(),
            delay: Duration::from_micros(self.longest_delay_micros.swap(0, Ordering::Relaxed)),
        };
        state.samples.push(sample);
        state
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the delays that can explain why a `wait` ended in vain at the last of the `samples`.
fn find_lateness(samples: &[Sample], cores: usize, wait: Wait) -> Option<Lateness> {
    let end = samples.last()?.time;
    let first_within = |age| samples.partition_point(|sample| sample.time + age < end);
    let longest_from = |first| (first..samples.len()).max_by_key(|&index| samples[index].delay);
    let is_own = |index: usize| is_self_inflicted(&samples[..=index], cores);
    match wait {
        Wait::Check => {
            let longest = longest_from(first_within(RECOVERY_TIME))?;
            (samples[longest].delay >= DISRUPTIVE_DELAY).then(|| Lateness {
                longest_delay: samples[longest].delay,
                is_self_inflicted: is_own(longest),
            })
        }
        Wait::TimeLimit { pending_for } => {
            let lost = lost_time(samples, |_| true);
            let was_slowed = lost > end.mul_f64(SIGNIFICANT_LOST_SHARE);
            // Many short delays add up, but they do not keep a single call from returning.
            let is_stuck = had_time_to_recover(&samples[first_within(pending_for)..]);
            let longest = longest_from(0)?;
            (was_slowed && !is_stuck).then(|| Lateness {
                longest_delay: samples[longest].delay,
                is_self_inflicted: lost_time(samples, is_own) > lost / 2,
            })
        }
    }
}

/// Returns whether the process had most of the cores during the delay of the last sample.
fn is_self_inflicted(samples: &[Sample], cores: usize) -> bool {
    let [earlier @ .., last] = samples else {
        return false;
    };
    let began = last.time.saturating_sub(last.delay);
    let after_first = earlier.partition_point(|sample| sample.time <= began);
    let Some(first) = earlier.get(after_first.saturating_sub(1)) else {
        return false;
    };
    let Some((before, after)) = first.cpu_time.zip(last.cpu_time) else {
        return false;
    };
    after.saturating_sub(before) > (last.time - first.time).mul_f64(OWN_CPU_SHARE * cores as f64)
}

/// Returns for how long some thread was waiting to run, in the samples whose index `is_counted`.
fn lost_time(samples: &[Sample], is_counted: impl Fn(usize) -> bool) -> Duration {
    let mut lost = Duration::ZERO;
    for index in (1..samples.len()).filter(|&index| is_counted(index)) {
        let Sample { time, delay, .. } = samples[index];
        lost += delay.min(time - samples[index - 1].time);
    }
    lost
}

/// Returns whether there is a period of [`RECOVERY_TIME`] without a disruptive delay.
fn had_time_to_recover(samples: &[Sample]) -> bool {
    let mut periods = samples.split(|sample| sample.delay >= DISRUPTIVE_DELAY);
    periods.any(|period| match period {
        [first, .., last] => last.time - first.time >= RECOVERY_TIME,
        _ => false,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    /// A period in seconds, the delay in it in milliseconds, and the test's share of two cores.
    type Period = (Range<u64>, u64, f64);

    /// Judges a run that is idle and on time, except in the `periods`.
    fn judge(seconds: u64, periods: &[Period], wait: Wait) -> String {
        let mut samples = Vec::new();
        let mut time = Duration::ZERO;
        let mut cpu_time = Duration::ZERO;
        while time.as_secs() < seconds {
            let period = periods.iter().find(|one| one.0.contains(&time.as_secs()));
            let (millis, share) = period.map_or((1, 0.01), |one| (one.1, one.2));
            let delay = Duration::from_millis(millis);
            time += SAMPLE_INTERVAL + delay;
            cpu_time += (SAMPLE_INTERVAL + delay).mul_f64(2.0 * share);
            let cpu_time = Some(cpu_time);
            samples.push(Sample {
                time,
                cpu_time,
                delay,
            });
        }
        match find_lateness(&samples, 2, wait) {
            None => "on time".to_string(),
            Some(late) if late.is_self_inflicted => format!("own {:?}", late.longest_delay),
            Some(late) => format!("machine {:?}", late.longest_delay),
        }
    }

    #[test]
    fn only_a_recent_long_delay_explains_a_failed_check() {
        let cases: [(&[Period], &str); 8] = [
            (&[], "on time"),
            (&[(0..30, 40, 0.1)], "on time"),
            (&[(5..6, 900, 0.1)], "on time"),
            (&[(25..26, 900, 0.1)], "machine 900ms"),
            (&[(5..6, 24_000, 0.0)], "machine 24s"),
            (&[(25..30, 900, 1.0)], "own 900ms"),
            (&[(22..23, 70, 0.1), (25..30, 900, 1.0)], "own 900ms"),
            (&[(20..21, 900, 0.1), (25..30, 70, 1.0)], "machine 900ms"),
        ];
        for (periods, expected) in cases {
            assert_eq!(judge(30, periods, Wait::Check), expected, "{periods:?}");
        }
    }

    #[test]
    fn only_lost_time_explains_the_time_limit_unless_a_call_is_stuck() {
        let cases: [(&[Period], u64, &str); 8] = [
            (&[], 0, "on time"),
            (&[(115..116, 900, 0.1)], 0, "on time"),
            (&[(0..120, 20, 0.1)], 0, "machine 20ms"),
            (&[(0..120, 20, 0.1)], 100, "on time"),
            (&[(0..60, 200, 0.1)], 119, "on time"),
            (&[(0..120, 200, 0.1)], 119, "machine 200ms"),
            (&[(3..4, 125_000, 0.0)], 126, "machine 125s"),
            (&[(0..120, 200, 1.0)], 119, "own 200ms"),
        ];
        for (periods, pending_seconds, expected) in cases {
            let pending_for = Duration::from_secs(pending_seconds);
            let result = judge(120, periods, Wait::TimeLimit { pending_for });
            assert_eq!(result, expected, "{periods:?}, {pending_seconds} s");
        }
    }

    #[test]
    fn a_watchdog_that_has_not_woken_up_yet_is_late() {
        let meter = LatenessMeter::new(|| None);
        let lateness = meter.sample_and_sleep(|interval| {
            std::thread::sleep(interval + DISRUPTIVE_DELAY);
            meter.explain(Wait::Check)
        });
        assert!(lateness.is_some_and(|late| !late.is_self_inflicted));
    }
}
