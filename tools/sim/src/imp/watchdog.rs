//! Detects a hung simulation, in which the running thread has stopped calling the scheduler.

use super::thread::InterceptMode;
use super::{progress, signal_backtraces};
use crate::options::Frame;
use crate::os::process_cpu_time;
use std::ffi::c_int;
use std::time::Duration;

/// How often [`Watchdog::poll`] should be called.
pub(crate) const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A simulation is considered hung after this long without progress.
pub(crate) const HANG_TIMEOUT: Duration = Duration::from_secs(2);
/// One unsimulated call gets this many times as long, because the lab's own analyses run that way.
const UNSIMULATED_TIMEOUT_FACTOR: u32 = 5;

/// Monitors a simulation's progress from a thread that is not simulated.
#[derive(Default)]
pub(crate) struct Watchdog {
    /// The progress counter at the previous poll.
    last_call_count: u64,
    /// The process's CPU time at the previous poll.
    last_cpu_time: Duration,
    /// The time since the simulation last made progress. It excludes time spent waiting for a CPU
    /// or for output to be read, because both can take a long time on a busy machine.
    time_without_progress: Duration,
    /// The number of unsimulated calls at the previous poll.
    last_unsimulated_call_count: u64,
}

impl Watchdog {
    /// Checks for progress, and returns the running thread's backtrace if the simulation has made
    /// no progress for [`HANG_TIMEOUT`]. Call this once every `interval`.
    pub(crate) fn poll(&mut self, interval: Duration) -> Option<Vec<Frame>> {
        let cpu_time = process_cpu_time();
        let call_count = progress::scheduler_call_count();
        if call_count != self.last_call_count {
            *self = Watchdog {
                last_call_count: call_count,
                last_cpu_time: cpu_time,
                ..Watchdog::default()
            };
            return None;
        }
        // Use `interval` instead of measuring real time, which keeps passing while a debugger has
        // stopped the process.
        let elapsed = if is_another_thread_runnable() {
            cpu_time.saturating_sub(self.last_cpu_time).min(interval)
        } else if is_output_blocked() {
            Duration::ZERO
        } else {
            interval
        };
        self.last_cpu_time = cpu_time;
        let is_unsimulated = InterceptMode::load().is_unsimulated();
        self.charge(elapsed, is_unsimulated, progress::unsimulated_call_count());
        if self.time_without_progress < HANG_TIMEOUT {
            return None;
        }
        Some(signal_backtraces::hung_thread_backtrace(
            progress::running_kernel_id(),
        ))
    }

    /// Adds the time since the previous poll, at a discount if a single unsimulated call took all
    /// of it. A loop that logs makes many such calls, and gets no discount.
    fn charge(&mut self, elapsed: Duration, is_unsimulated: bool, unsimulated_call_count: u64) {
        let is_in_same_call =
            is_unsimulated && unsimulated_call_count == self.last_unsimulated_call_count;
        self.last_unsimulated_call_count = unsimulated_call_count;
        self.time_without_progress += if is_in_same_call {
            elapsed / UNSIMULATED_TIMEOUT_FACTOR
        } else {
            elapsed
        };
    }
}

/// Returns whether another kernel thread in this process is running or waiting for a CPU, as
/// opposed to being blocked in the kernel.
fn is_another_thread_runnable() -> bool {
    // SAFETY: `gettid` takes no arguments and always succeeds.
    let own_id = unsafe { libc::gettid() }.to_string();
    let Ok(tasks) = std::fs::read_dir("/proc/self/task") else {
        return false;
    };
    tasks
        .flatten()
        .filter(|task| task.file_name() != own_id.as_str())
        .any(|task| {
            // Reading fails if the thread has just exited.
            let stat = std::fs::read_to_string(task.path().join("stat")).unwrap_or_default();
            has_runnable_state(&stat)
        })
}

/// Returns whether a write to stdout or stderr would block because the reader is not keeping up.
fn is_output_blocked() -> bool {
    would_write_block(libc::STDOUT_FILENO) || would_write_block(libc::STDERR_FILENO)
}

fn would_write_block(fd: c_int) -> bool {
    let mut request = libc::pollfd {
        fd,
        events: libc::POLLOUT,
        revents: 0,
    };
    // SAFETY: the pointer is valid for one element. With a timeout of 0, the call does not block.
    unsafe { libc::poll(&mut request, 1, 0) == 0 }
}

/// Returns whether the contents of a thread's `stat` file in `/proc` show the state R (runnable) or
/// D (waiting for a disk). The state follows the thread's name, which is in parentheses and may
/// contain any character.
fn has_runnable_state(stat: &str) -> bool {
    let Some((_, after_name)) = stat.rsplit_once(')') else {
        return false;
    };
    matches!(after_name.split_whitespace().next(), Some("R" | "D"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::{Read, Write};
    use std::os::fd::AsRawFd;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicBool, Ordering};

    #[test]
    fn a_long_analysis_is_discounted_after_simulated_work_but_a_loop_that_logs_is_not() {
        let second = Duration::from_secs(1);
        let mut analysis = Watchdog::default();
        analysis.charge(second, false, 0);
        let mut logging_loop = Watchdog::default();
        for call_count in 1..=6 {
            analysis.charge(second, true, 1);
            logging_loop.charge(second, true, call_count);
        }
        assert_eq!(analysis.time_without_progress, 3 * second);
        assert_eq!(logging_loop.time_without_progress, 6 * second);
    }

    #[test]
    fn the_thread_state_is_parsed_after_the_last_parenthesis() {
        assert!(has_runnable_state("7 (a) S 1) R 1 7 7 0"));
        assert!(!has_runnable_state("7 (R) S 1 7 7 0"));
        assert!(!has_runnable_state(""));
    }

    #[test]
    fn a_full_pipe_blocks_writes_until_it_is_drained() {
        let (mut reader, mut writer) = std::io::pipe().unwrap();
        let fd = writer.as_raw_fd();
        // SAFETY: the descriptor is open, and only its flags change.
        let result = unsafe { libc::fcntl(fd, libc::F_SETFL, libc::O_NONBLOCK) };
        assert_eq!(result, 0);
        assert!(!would_write_block(fd));
        let mut written = 0;
        while let Ok(count) = writer.write(&[0; 4096]) {
            written += count;
        }
        assert!(would_write_block(fd));
        reader.read_exact(&mut vec![0; written]).unwrap();
        assert!(!would_write_block(fd));
    }

    #[test]
    fn only_cpu_time_counts_while_another_thread_is_runnable() {
        let stop = Arc::new(AtomicBool::new(false));
        let spinner = std::thread::spawn({
            let stop = stop.clone();
            move || while !stop.load(Ordering::Relaxed) {}
        });
        let mut watchdog = Watchdog {
            last_call_count: progress::scheduler_call_count(),
            last_cpu_time: process_cpu_time(),
            ..Watchdog::default()
        };
        let interval = Duration::from_secs(5);
        // The spinning thread cannot use that much CPU time during three back-to-back polls.
        for _ in 0..3 {
            assert!(watchdog.poll(interval).is_none());
        }
        let before = watchdog.time_without_progress;
        while watchdog.time_without_progress == before {
            watchdog.poll(interval);
        }
        stop.store(true, Ordering::Relaxed);
        spinner.join().unwrap();
    }
}
