//! Limits the work that follows a test's verdict, such as explaining a failure.
//!
//! The parent already has the verdict. If the budget runs out, it kills this process and prints the
//! verdict itself. The budget counts CPU time, so a busy machine loses nothing.

use super::lock_ignoring_poison;
use std::path::PathBuf;
use std::sync::Mutex;
use std::time::{Duration, Instant};
use tables::read_cpu_time;

const MAX_CPU_TIME: Duration = Duration::from_secs(5);

/// The limit once the message has been printed. The report of a long test has many more events.
const MAX_CPU_TIME_WITH_REPORT: Duration = Duration::from_secs(20);

const MAX_MEMORY_GROWTH_BYTES: u64 = 1 << 30;

static RUNNING_BUDGET: Mutex<Option<Allowance>> = Mutex::new(None);

#[derive(Clone)]
struct Allowance {
    cpu_time: Duration,
    /// The `stat` file of the only thread whose time counts, or `None` for the whole process.
    thread_stat: Option<PathBuf>,
}

fn with_allowance<T>(f: impl FnOnce(&mut Option<Allowance>) -> T) -> T {
    sim::unsimulated(|| f(&mut lock_ignoring_poison(&RUNNING_BUDGET)))
}

/// Keeps the budget running until it is dropped.
pub(super) struct Budget;

impl Budget {
    /// Starts to count the time of all threads.
    pub(super) fn for_process() -> Budget {
        Budget::start(None)
    }

    /// Starts to count the calling thread's time, or that of all threads if there is no `/proc`.
    pub(super) fn for_current_thread() -> Budget {
        let path = std::fs::canonicalize("/proc/thread-self/stat").ok();
        Budget::start(path.filter(|path| read_cpu_time(path).is_some()))
    }

    fn start(thread_stat: Option<PathBuf>) -> Budget {
        let allowance = Allowance {
            cpu_time: MAX_CPU_TIME,
            thread_stat,
        };
        with_allowance(|running| *running = Some(allowance));
        Budget
    }

    pub(super) fn extend_for_report(&self) {
        with_allowance(|running| {
            if let Some(allowance) = running {
                allowance.cpu_time = MAX_CPU_TIME_WITH_REPORT;
            }
        });
    }
}

impl Drop for Budget {
    fn drop(&mut self) {
        with_allowance(|running| *running = None);
    }
}

/// What the process had used at one moment.
#[derive(Clone, Copy)]
struct Usage {
    at: Instant,
    cpu_time: Duration,
    peak_bytes: u64,
}

/// Adds up what the process uses while the budget is running.
#[derive(Default)]
pub(super) struct BudgetMeter {
    last: Option<Usage>,
    cpu_time: Duration,
    grown_bytes: u64,
}

impl BudgetMeter {
    /// Takes a measurement. Returns the limit that was exceeded, if any, as in "5 s of CPU time".
    pub(super) fn poll(&mut self) -> Option<String> {
        let allowance = lock_ignoring_poison(&RUNNING_BUDGET).clone()?;
        let usage = Usage {
            at: Instant::now(),
            cpu_time: match &allowance.thread_stat {
                Some(path) => read_cpu_time(path)?,
                None => sim::os::process_cpu_time(),
            },
            peak_bytes: sim::os::peak_memory().unwrap_or(0),
        };
        self.charge(usage, allowance.cpu_time)
    }

    fn charge(&mut self, usage: Usage, max_cpu_time: Duration) -> Option<String> {
        let last = self.last.replace(usage)?;
        // The work runs on one thread, so any time on further cores is the solution's.
        let cpu_time = usage.cpu_time.saturating_sub(last.cpu_time);
        self.cpu_time += cpu_time.min(usage.at - last.at);
        self.grown_bytes += usage.peak_bytes.saturating_sub(last.peak_bytes);
        if self.cpu_time > max_cpu_time {
            Some(format!("{} s of CPU time", max_cpu_time.as_secs()))
        } else if self.grown_bytes > MAX_MEMORY_GROWTH_BYTES {
            Some(format!("{} MiB of memory", MAX_MEMORY_GROWTH_BYTES >> 20))
        } else {
            None
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn exceeded_limit(real_seconds: u64, cpu_seconds: u64, mib: u64) -> Option<String> {
        let start = Usage {
            at: Instant::now(),
            cpu_time: Duration::from_secs(100),
            peak_bytes: 4 << 30,
        };
        let mut meter = BudgetMeter::default();
        assert_eq!(meter.charge(start, MAX_CPU_TIME), None);
        let end = Usage {
            at: start.at + Duration::from_secs(real_seconds),
            cpu_time: start.cpu_time + Duration::from_secs(cpu_seconds),
            peak_bytes: start.peak_bytes + (mib << 20),
        };
        meter.charge(end, MAX_CPU_TIME)
    }

    #[test]
    fn only_one_cores_time_and_new_memory_count() {
        assert_eq!(exceeded_limit(60, 4, 1000), None);
        assert_eq!(exceeded_limit(4, 32, 0), None);
        assert_eq!(exceeded_limit(6, 6, 0).unwrap(), "5 s of CPU time");
        assert_eq!(exceeded_limit(1, 1, 1025).unwrap(), "1024 MiB of memory");
    }
}
