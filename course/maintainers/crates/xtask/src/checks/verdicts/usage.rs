//! Measures the test processes of a running grader. The kernel's totals for the grader would
//! include the compiler, which needs more than most tests.

use crate::process::Process;
use anyhow::Result;
use procfs_core::FromRead;
use procfs_core::process::{Stat, Status};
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
    let stat = Stat::from_file(folder.join("stat")).ok()?;
    if u32::try_from(stat.ppid) != Ok(parent) {
        return None;
    }
    Some(Usage {
        cpu_ticks: stat.utime + stat.stime,
        peak_kib: Status::from_file(folder.join("status")).ok()?.vmhwm?,
    })
}
