//! Detects whether a test that ran in real time had to compete for the CPU or for memory.
//!
//! On a busy machine, a correct solution can fail because its heartbeats are late. There are three
//! sources of contention:
//!
//! - Other programs use the CPU. This includes time that a hypervisor steals from a virtual
//!   machine.
//! - The container has a CPU quota. Once that is used up, all its threads wait for the next period.
//! - The container or the machine is short of memory, so threads wait for their pages.

use crate::memory_pressure::MemoryStalls;
use crate::procfs;
use std::thread;
use std::time::{Duration, Instant};

/// How much competition for the CPU there must be before the grader suspects the machine of causing
/// a failed test. Running two graders on one small machine is enough to exceed it.
///
/// The threshold applies to the share of the CPU time that other programs used. It also applies to
/// the shares of the elapsed time during which a CPU quota or a lack of memory stalled the grader.
const SIGNIFICANT_CONTENTION_FRACTION: f64 = 0.25;

/// How long [`describe_current_contention`] watches the machine. The kernel counts CPU time in
/// hundredths of a second, so a much shorter measurement would be mostly noise.
const SAMPLE_DURATION: Duration = Duration::from_secs(1);

/// Watches the machine while no test runs, and describes any contention. Unlike a measurement
/// during a test, this cannot show the submission's own load.
pub fn describe_current_contention() -> Option<String> {
    let monitor = ContentionMonitor::start();
    thread::sleep(SAMPLE_DURATION);
    monitor.describe_contention()
}

/// Measures CPU contention from the moment when it is started.
pub struct ContentionMonitor {
    started: Instant,
    ticks_at_start: Option<CpuTicks>,
    throttled_at_start: Duration,
    memory_stalls_at_start: MemoryStalls,
}

impl ContentionMonitor {
    pub fn start() -> ContentionMonitor {
        ContentionMonitor {
            started: Instant::now(),
            ticks_at_start: CpuTicks::read(),
            throttled_at_start: total_throttled_time(),
            memory_stalls_at_start: MemoryStalls::read(),
        }
    }

    /// Describes the CPU contention since the monitor was started, with a phrase such as "other
    /// programs used 40% of the CPU". Returns `None` if there was too little contention to explain
    /// a failed test.
    ///
    /// Call this only after waiting for all child processes. The CPU time of a child that has not
    /// been waited for is attributed to other programs.
    pub fn describe_contention(&self) -> Option<String> {
        let waited_for_memory = MemoryStalls::read().since(&self.memory_stalls_at_start);
        self.describe_other_programs()
            .or_else(|| describe_stalls(self.throttled(), waited_for_memory, self.elapsed()))
    }

    /// Like [`ContentionMonitor::describe_contention`], but only for other programs' CPU time.
    pub fn describe_other_programs(&self) -> Option<String> {
        let (start, end) = self.ticks_at_start.zip(CpuTicks::read())?;
        let percent = other_programs_cpu_percent_if_significant(start, end)?;
        Some(format!("other programs used {percent}% of the CPU"))
    }

    /// Returns whether this job was throttled although it got at least a whole core. Such a quota
    /// is like a small machine, not like a busy one.
    pub fn has_used_up_quota(&self) -> bool {
        let Some((start, end)) = self.ticks_at_start.zip(CpuTicks::read()) else {
            return false;
        };
        let cpu_seconds = (end.own - start.own) / rustix::param::clock_ticks_per_second() as f64;
        stalled_percent_if_significant(self.throttled(), self.elapsed()).is_some()
            && cpu_seconds >= self.elapsed().as_secs_f64()
    }

    fn elapsed(&self) -> Duration {
        self.started.elapsed()
    }

    fn throttled(&self) -> Duration {
        total_throttled_time().saturating_sub(self.throttled_at_start)
    }
}

/// Describes the CPU quota or the lack of memory, if either took a significant part of `elapsed`.
fn describe_stalls(
    throttled: Duration,
    waited_for_memory: Duration,
    elapsed: Duration,
) -> Option<String> {
    if let Some(percent) = stalled_percent_if_significant(throttled, elapsed) {
        return Some(format!(
            "the container was throttled for {percent}% of the time"
        ));
    }
    let percent = stalled_percent_if_significant(waited_for_memory, elapsed)?;
    Some(format!(
        "programs waited for memory for {percent}% of the time"
    ))
}

/// CPU time since boot, in the kernel's clock ticks. It is summed over the cores that this process
/// may run on.
#[derive(Clone, Copy)]
struct CpuTicks {
    /// All ticks, including idle ones.
    total: f64,
    /// The ticks of this process, and of the children that it has waited for.
    own: f64,
    /// All other busy ticks.
    used_by_others: f64,
}

impl CpuTicks {
    /// Reads the current counts. Returns `None` on systems without `/proc`.
    fn read() -> Option<CpuTicks> {
        let proc_stat = std::fs::read_to_string("/proc/stat").ok()?;
        let own_ticks = procfs::cpu_ticks(&procfs::current_process()?);
        #[cfg(all(target_os = "linux", not(as_macos)))]
        if let Ok(affinity) = rustix::thread::sched_getaffinity(None) {
            return CpuTicks::parse(&proc_stat, own_ticks, |core| affinity.is_set(core));
        }
        CpuTicks::parse(&proc_stat, own_ticks, |_| true)
    }

    /// Parses the contents of `/proc/stat`, counting only the cores that `is_usable_core` accepts.
    fn parse(
        proc_stat: &str,
        own_ticks: u64,
        is_usable_core: impl Fn(usize) -> bool,
    ) -> Option<CpuTicks> {
        let mut total = 0.0;
        let mut busy = 0.0;
        for line in proc_stat.lines() {
            let Some((label, columns)) = line.split_once(' ') else {
                continue;
            };
            // This skips the line labeled just `cpu`, which is the sum of all cores.
            let core = label.strip_prefix("cpu").and_then(|core| core.parse().ok());
            if !core.is_some_and(&is_usable_core) {
                continue;
            }
            // The columns are user, nice, system, idle, iowait, irq, softirq and steal. The guest
            // columns that follow are already included in user and nice.
            let ticks: Vec<f64> = columns
                .split_whitespace()
                .map_while(|column| column.parse().ok())
                .collect();
            let core_total: f64 = ticks.get(..8)?.iter().sum();
            let idle_and_iowait = ticks[3] + ticks[4];
            total += core_total;
            busy += core_total - idle_and_iowait;
        }
        (total > 0.0).then_some(CpuTicks {
            total,
            own: own_ticks as f64,
            used_by_others: busy - own_ticks as f64,
        })
    }
}

/// Returns how long this process's cgroup has been throttled, or zero if that is unknown.
fn total_throttled_time() -> Duration {
    harness::throttled_time().unwrap_or_default()
}

/// Returns the percentage of the CPU that other programs used between two readings, or `None` if it
/// is below [`SIGNIFICANT_CONTENTION_FRACTION`].
fn other_programs_cpu_percent_if_significant(start: CpuTicks, end: CpuTicks) -> Option<u32> {
    let total = end.total - start.total;
    let fraction = (end.used_by_others - start.used_by_others) / total;
    (total > 0.0 && fraction >= SIGNIFICANT_CONTENTION_FRACTION)
        .then_some((100.0 * fraction) as u32)
}

/// Returns `stalled` as a percentage of `elapsed`, or `None` if it is below
/// [`SIGNIFICANT_CONTENTION_FRACTION`].
fn stalled_percent_if_significant(stalled: Duration, elapsed: Duration) -> Option<u32> {
    let fraction = stalled.as_secs_f64() / elapsed.as_secs_f64();
    // The kernel sums the throttled time over all cores, so the fraction can exceed 1.
    (fraction >= SIGNIFICANT_CONTENTION_FRACTION).then_some((100.0 * fraction.min(1.0)) as u32)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Parses a fake `/proc/stat` with two usable cores and a third, busy core that is not usable.
    fn fake_cpu_ticks(total: u64, idle: u64, own: u64) -> CpuTicks {
        let busy = total - idle;
        let proc_stat = format!(
            "cpu  9 9 9 9 9 9 9 9 9 9\n\
             cpu0 {busy} 0 0 0 0 0 0 0 99 0\n\
             cpu1 0 0 0 {idle} 0 0 0 0 0 0\n\
             cpu2 {} 0 0 0 0 0 0 0 0 0\n\
             intr 1\n",
            busy * 7
        );
        CpuTicks::parse(&proc_stat, own, |core| core < 2).unwrap()
    }

    #[test]
    fn only_other_programs_count_as_load() {
        let start = fake_cpu_ticks(1000, 500, 100);
        let load_in_200_ticks = |idle: u64, own: u64| {
            other_programs_cpu_percent_if_significant(
                start,
                fake_cpu_ticks(1200, 500 + idle, 100 + own),
            )
        };
        assert_eq!(load_in_200_ticks(0, 0), Some(100));
        assert_eq!(load_in_200_ticks(0, 100), Some(50));
        assert_eq!(load_in_200_ticks(150, 0), Some(25));
        assert_eq!(load_in_200_ticks(10, 190), None);
        assert_eq!(load_in_200_ticks(160, 0), None);
        assert_eq!(
            other_programs_cpu_percent_if_significant(start, start),
            None
        );
    }

    #[test]
    fn parses_the_real_proc_stat_but_not_a_malformed_one() {
        if cfg!(all(target_os = "linux", not(as_macos))) {
            assert!(CpuTicks::read().is_some());
        }
        for text in ["", "cpu0 1 2\n", "cpu0 x\n"] {
            assert!(CpuTicks::parse(text, 110, |_| true).is_none(), "{text:?}");
        }
    }

    #[test]
    fn throttling_and_memory_pressure_count_from_a_quarter_of_the_time() {
        for (seconds, expected) in [
            (
                [3, 0, 10],
                Some("the container was throttled for 30% of the time"),
            ),
            (
                [15, 0, 10],
                Some("the container was throttled for 100% of the time"),
            ),
            (
                [2, 3, 10],
                Some("programs waited for memory for 30% of the time"),
            ),
            ([2, 2, 10], None),
            ([0, 0, 0], None),
        ] {
            let [throttled, waited, elapsed] = seconds.map(Duration::from_secs);
            assert_eq!(
                describe_stalls(throttled, waited, elapsed).as_deref(),
                expected
            );
        }
    }
}
