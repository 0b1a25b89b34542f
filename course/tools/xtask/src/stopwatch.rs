//! Measures the real time and the CPU time that checks take.

use rustix::param::clock_ticks_per_second;
use std::fmt;
use std::fs;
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
    let stat = fs::read_to_string("/proc/self/stat").ok()?;
    let (_, after_name) = stat.rsplit_once(") ")?;
    // These are cutime and cstime in proc_pid_stat(5).
    let fields = after_name.split(' ').skip(13).take(2);
    fields.map(|field| field.parse::<u64>().ok()).sum()
}
