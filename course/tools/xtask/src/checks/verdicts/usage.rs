//! Measures the test processes of a running grader. The kernel's totals for the grader would
//! include the compiler, which needs more than most tests.

use crate::process::Process;
use anyhow::Result;
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::time::Duration;

const SAMPLE_INTERVAL: Duration = Duration::from_millis(50);

pub struct Usage {
    pub cpu_ticks: u64,
    pub peak_kib: u64,
}

/// Samples the children of `process` until it exits. Returns the sum of their CPU times, and the
/// memory of the largest.
pub fn measure_until_exit(process: &mut Process) -> Result<Usage> {
    let mut children = BTreeMap::new();
    while !process.wait(SAMPLE_INTERVAL)? {
        for entry in fs::read_dir("/proc")?.flatten() {
            if let Some(usage) = read_child_usage(&entry.path(), process.id()) {
                children.insert(entry.file_name(), usage);
            }
        }
    }
    let peaks = children.values().map(|usage| usage.peak_kib);
    Ok(Usage {
        cpu_ticks: children.values().map(|usage| usage.cpu_ticks).sum(),
        peak_kib: peaks.max().unwrap_or(0),
    })
}

/// Reads a folder of `/proc`, if it is that of a running child of `parent`.
fn read_child_usage(folder: &Path, parent: u32) -> Option<Usage> {
    let stat = fs::read_to_string(folder.join("stat")).ok()?;
    let (_, after_name) = stat.rsplit_once(") ")?;
    // The fields are numbered as in proc_pid_stat(5): 4 is ppid, 14 is utime and 15 is stime.
    let field = |number: usize| after_name.split(' ').nth(number - 3)?.parse::<u64>().ok();
    if field(4)? != u64::from(parent) {
        return None;
    }
    let status = fs::read_to_string(folder.join("status")).ok()?;
    let (_, peak) = status.split_once("VmHWM:")?;
    Some(Usage {
        cpu_ticks: field(14)? + field(15)?,
        peak_kib: peak.split_whitespace().next()?.parse().ok()?,
    })
}
