//! Whether a test that ran in real time had the processors when it wanted them.
//!
//! On a machine that is too busy, a right solution can fail a test that runs in real time: its heartbeats come too late. What is
//! measured here is all the work of the machine, less the work of this process and of those that it has started. The time that
//! a virtual machine's host has taken away counts as the work of others. A container may also have a limit on its processor time:
//! when it has used up its part of a tenth of a second, all its threads wait for the next.

use crate::processes::Process;
use std::time::{Duration, Instant};

/// The part of all the processors' time, from 0 to 1, from which on others may be why a test has failed. Two gradings side by
/// side on a small machine are more than that. Also the part of the test's time from which on a limit on processor time may be.
const MUCH: f64 = 0.25;

/// Clock ticks since the machine has started, on the processors that this process may use.
#[derive(Clone, Copy)]
struct Ticks {
    /// All their time.
    all: f64,
    /// The part of it that neither was idle nor went to this process or to those that it has waited for.
    others: f64,
}

impl Ticks {
    /// None: this system does not tell it.
    fn now() -> Option<Ticks> {
        Ticks::of(
            &std::fs::read_to_string("/proc/stat").ok()?,
            Process::own()?.ticks,
            may_use(),
        )
    }

    /// `machine` is the text of /proc/stat.
    fn of(machine: &str, own: u64, may_use: impl Fn(usize) -> bool) -> Option<Ticks> {
        let (mut all, mut others) = (0.0, -(own as f64));
        for line in machine.lines() {
            // The first line has the sum of all processors, and no number.
            let processor = line
                .strip_prefix("cpu")
                .and_then(|line| line.split_once(' '));
            let processor =
                processor.and_then(|(number, ticks)| Some((number.parse().ok()?, ticks)));
            let Some((_, ticks)) = processor.filter(|(number, _)| may_use(*number)) else {
                continue;
            };
            // user, nice, system, idle, iowait, irq, softirq, steal. Guests' time, which follows, is part of user and nice.
            let ticks: Vec<f64> = ticks
                .split_whitespace()
                .map_while(|word| word.parse().ok())
                .collect();
            let sum: f64 = ticks.get(..8)?.iter().sum();
            all += sum;
            others += sum - ticks[3] - ticks[4];
        }
        (all > 0.0).then_some(Ticks { all, others })
    }
}

/// Tells the processors that this process may use, by their numbers.
fn may_use() -> impl Fn(usize) -> bool {
    #[cfg(target_os = "linux")]
    let processors = rustix::thread::sched_getaffinity(None).ok();
    move |_processor| {
        #[cfg(target_os = "linux")]
        return processors.is_none_or(|processors| processors.is_set(_processor));
        #[cfg(not(target_os = "linux"))]
        true
    }
}

/// Watches the processors from a moment on.
pub(crate) struct Watch {
    began: Instant,
    ticks: Option<Ticks>,
    /// What a limit on processor time had taken before.
    throttled: Duration,
}

impl Watch {
    /// From now on.
    pub(crate) fn begin() -> Watch {
        Watch {
            began: Instant::now(),
            ticks: Ticks::now(),
            throttled: throttled_time(),
        }
    }

    /// Who else has kept the processors busy since then, or closed, for much of the time: a clause. To be asked when all processes
    /// that this one has started since then have ended and were waited for. None: nobody has, or the system does not tell it.
    pub(crate) fn others(&self) -> Option<String> {
        let used = self
            .ticks
            .zip(Ticks::now())
            .and_then(|(begin, end)| percentage(begin, end));
        used.map(|used| format!("other programs used {used} % of the processors' time")).or_else(|| {
            let held = held_up(throttled_time().saturating_sub(self.throttled), self.began.elapsed())?;
            Some(format!("a limit on processor time (the container's) held it up for {held} % of its time"))
        })
    }
}

fn throttled_time() -> Duration {
    harness::throttled_time().unwrap_or_default()
}

/// What percentage of a test's time a limit on processor time has taken, if it is much.
fn held_up(throttled: Duration, time: Duration) -> Option<u32> {
    let part = throttled.as_secs_f64() / time.as_secs_f64();
    // Several processors may have been closed at the same time.
    (part >= MUCH).then_some((100.0 * part.min(1.0)) as u32)
}

fn percentage(begin: Ticks, end: Ticks) -> Option<u32> {
    let all = end.all - begin.all;
    let part = (end.others - begin.others) / all;
    (all > 0.0 && part >= MUCH).then_some((100.0 * part) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_work_of_others_counts() {
        // When so many ticks were idle, and so many went to the test.
        let at = |all: u64, idle: u64, own: u64| {
            let busy = all - idle;
            // The last processor is for others alone.
            let machine = format!(
                "cpu  9 9 9 9 9 9 9 9 9 9\ncpu0 {busy} 0 0 0 0 0 0 0 99 0\ncpu1 0 0 0 {idle} 0 0 0 0 0 0\ncpu2 {} 0 0 0 0 0 0 0 0 0\nintr 1\n",
                busy * 7
            );
            Ticks::of(&machine, own, |processor| processor < 2).unwrap()
        };
        let begin = at(1000, 500, 100);
        let after = |idle: u64, own: u64| percentage(begin, at(1200, 500 + idle, 100 + own));
        assert_eq!(
            [after(0, 0), after(0, 100), after(150, 0)],
            [Some(100), Some(50), Some(25)]
        );
        // The test itself was busy, or nobody was.
        assert_eq!(
            [after(10, 190), after(160, 0), percentage(begin, begin)],
            [None; 3]
        );
        for machine in ["", "cpu0 1 2\n", "cpu0 x\n"] {
            assert!(Ticks::of(machine, 110, |_| true).is_none(), "{machine:?}");
        }
        assert!(!cfg!(target_os = "linux") || Ticks::now().is_some());
    }

    #[test]
    fn a_limit_that_holds_a_test_up_counts() {
        let seconds = Duration::from_secs;
        assert_eq!(held_up(seconds(3), seconds(10)), Some(30));
        assert_eq!(held_up(seconds(15), seconds(10)), Some(100));
        assert_eq!(held_up(seconds(2), seconds(10)), None);
        assert_eq!(held_up(seconds(0), seconds(0)), None);
    }
}
