//! Reads CPU time without unsafe code, which only Linux allows.

use std::path::Path;
use std::time::Duration;

const CLOCK_TICK: Duration = Duration::from_millis(10);

/// Returns the CPU time in the `stat` file of a process or a thread, such as `/proc/self/stat`.
pub fn read_cpu_time(stat_path: impl AsRef<Path>) -> Option<Duration> {
    let stat = std::fs::read_to_string(stat_path).ok()?;
    let (_, after_name) = stat.rsplit_once(") ")?;
    // These are utime and stime in proc_pid_stat(5).
    let fields = after_name.split(' ').skip(11).take(2);
    fields
        .map(|ticks| Some(CLOCK_TICK * ticks.parse::<u32>().ok()?))
        .sum()
}
