//! Measures the real time and the CPU time that checks take.

use procfs_core::FromRead;
use procfs_core::process::Stat;
use rustix::param::clock_ticks_per_second;
use std::fmt;
use std::time::Instant;

/// Displays the time since it was started, such as "12 s (20 CPU s)".
pub struct Stopwatch {
    started: Instant,
    cpu_ticks_at_start: Option<u64>,
}

impl Stopwatch {
    pub fn start() -> Stopwatch {
        Stopwatch {
            started: Instant::now(),
            cpu_ticks_at_start: read_children_cpu_ticks(),
        }
    }
}

impl fmt::Display for Stopwatch {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{} s", self.started.elapsed().as_secs())?;
        if let (Some(start), Some(now)) = (self.cpu_ticks_at_start, read_children_cpu_ticks()) {
            let seconds = (now - start) / clock_ticks_per_second();
            write!(formatter, " ({seconds} CPU s)")?;
        }
        Ok(())
    }
}

/// Returns the CPU time of all commands that have ended, or `None` outside Linux.
fn read_children_cpu_ticks() -> Option<u64> {
    let stat = Stat::from_file("/proc/self/stat").ok()?;
    u64::try_from(stat.cutime + stat.cstime).ok()
}
