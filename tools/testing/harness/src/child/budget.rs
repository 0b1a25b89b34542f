//! Limits the work that follows a test's verdict, such as explaining a failure.
//!
//! The parent already has the verdict. If the budget runs out, it kills this process and prints the
//! verdict itself. The budget counts CPU time, so a busy machine loses nothing.

use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

const MAX_CPU_TIME: Duration = Duration::from_secs(5);
const MAX_MEMORY_GROWTH_BYTES: u64 = 1 << 30;

static IS_RUNNING: AtomicBool = AtomicBool::new(false);

/// Keeps the budget running until it is dropped.
pub(super) struct Budget;

impl Budget {
    pub(super) fn start() -> Budget {
        IS_RUNNING.store(true, Ordering::Relaxed);
        Budget
    }
}

impl Drop for Budget {
    fn drop(&mut self) {
        IS_RUNNING.store(false, Ordering::Relaxed);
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
        if !IS_RUNNING.load(Ordering::Relaxed) {
            return None;
        }
        self.charge(Usage {
            at: Instant::now(),
            cpu_time: sim::os::process_cpu_time(),
            peak_bytes: sim::os::peak_memory().unwrap_or(0),
        })
    }

    fn charge(&mut self, usage: Usage) -> Option<String> {
        let last = self.last.replace(usage)?;
        // The work runs on one thread, so any time on further cores is the solution's.
        let cpu_time = usage.cpu_time.saturating_sub(last.cpu_time);
        self.cpu_time += cpu_time.min(usage.at - last.at);
        self.grown_bytes += usage.peak_bytes.saturating_sub(last.peak_bytes);
        if self.cpu_time > MAX_CPU_TIME {
            Some(format!("{} s of CPU time", MAX_CPU_TIME.as_secs()))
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
        assert_eq!(meter.charge(start), None);
        meter.charge(Usage {
            at: start.at + Duration::from_secs(real_seconds),
            cpu_time: start.cpu_time + Duration::from_secs(cpu_seconds),
            peak_bytes: start.peak_bytes + (mib << 20),
        })
    }

    #[test]
    fn only_one_cores_time_and_new_memory_count() {
        assert_eq!(exceeded_limit(60, 4, 1000), None);
        assert_eq!(exceeded_limit(4, 32, 0), None);
        assert_eq!(exceeded_limit(6, 6, 0).unwrap(), "5 s of CPU time");
        assert_eq!(exceeded_limit(1, 1, 1025).unwrap(), "1024 MiB of memory");
    }
}
