//! Runs a build command under limits on elapsed time and CPU time, and captures its output.

use crate::procfs;
use anyhow::{Context, Result};
use harness::StatusLine;
use rustix::process::{Pid, Signal, kill_process_group};
use std::fs::File;
use std::io::{Read, Seek};
use std::os::unix::fs::FileExt;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The maximum number of bytes that are read from a build's stdout. The same limit applies
/// separately to its stderr.
const MAX_OUTPUT_BYTES: u64 = 16 << 20;

/// How many bytes are read from the end of cargo's stderr to find its latest line, which the grader
/// shows as the build's progress.
const PROGRESS_STDERR_TAIL_BYTES: usize = 300;

/// How often to check whether the build has finished or exceeded a limit.
const BUILD_POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How a build ended.
pub enum BuildStatus {
    Success {
        stdout: String,
    },
    Failed {
        stdout: String,
        /// Cargo's human-readable output, followed by its exit status.
        stderr: String,
    },
    /// The build was killed because too much time had elapsed.
    TimedOut {
        /// The CPU time that the build got, or `None` if this system does not report it.
        cpu_time: Option<Duration>,
    },
    /// The build was killed because it used too much CPU time.
    CpuLimitExceeded,
}

/// Runs `command` in a new process group. Kills the group after `timeout`, or once its processes
/// together have used `cpu_limit`. If `shows_progress` is set, cargo's latest line goes to stderr.
pub fn run_build(
    mut command: Command,
    timeout: Duration,
    cpu_limit: Option<Duration>,
    shows_progress: bool,
) -> Result<BuildStatus> {
    // The sandbox limits the size of these files.
    let stdout_file = tempfile::tempfile()?;
    let stderr_file = tempfile::tempfile()?;
    command
        .stdin(Stdio::null())
        .stdout(stdout_file.try_clone()?)
        .stderr(stderr_file.try_clone()?)
        .process_group(0);

    let started = Instant::now();
    let status_line = shows_progress.then(|| StatusLine::new(false));
    let mut child = command.spawn().context("cannot start cargo")?;
    let group = Pid::from_child(&child);
    let exit_status = loop {
        if let Some(exit_status) = child.try_wait().context("cannot wait for cargo")? {
            break exit_status;
        }
        std::thread::sleep(BUILD_POLL_INTERVAL);
        if let Some(status_line) = &status_line {
            status_line.show(|| {
                let seconds = started.elapsed().as_secs();
                format!("  {seconds} s: {}", last_complete_line(&stderr_file))
            });
        }
        let cpu_time = procfs::group_cpu_time(group.as_raw_nonzero().get());
        let status = match (cpu_time, cpu_limit) {
            (Some(used), Some(limit)) if used >= limit => BuildStatus::CpuLimitExceeded,
            _ if started.elapsed() >= timeout => BuildStatus::TimedOut { cpu_time },
            _ => continue,
        };
        // These calls can fail if the group has just exited.
        let _ = kill_process_group(group, Signal::KILL);
        let _ = child.wait();
        return Ok(status);
    };
    if let Some(status_line) = &status_line {
        status_line.clear();
    }

    let stdout = read_captured_output(stdout_file);
    if exit_status.success() {
        return Ok(BuildStatus::Success { stdout });
    }
    let stderr = format!("{}({exit_status})", read_captured_output(stderr_file));
    Ok(BuildStatus::Failed { stdout, stderr })
}

/// Returns the output that a build wrote to `file`. It stops reading after [`MAX_OUTPUT_BYTES`] or
/// at the first error.
fn read_captured_output(mut file: File) -> String {
    let mut bytes = Vec::new();
    if file.rewind().is_ok() {
        let _ = file.take(MAX_OUTPUT_BYTES).read_to_end(&mut bytes);
    }
    String::from_utf8_lossy(&bytes).into_owned()
}

/// Returns the last newline-terminated line in `file`, or an empty string if there is none.
fn last_complete_line(file: &File) -> String {
    let mut buffer = [0; PROGRESS_STDERR_TAIL_BYTES];
    let file_size = file.metadata().map_or(0, |metadata| metadata.len());
    let offset = file_size.saturating_sub(buffer.len() as u64);
    let bytes_read = file.read_at(&mut buffer, offset).unwrap_or_default();
    let tail = String::from_utf8_lossy(&buffer[..bytes_read]);
    let (complete_lines, _partial_line) = tail.rsplit_once('\n').unwrap_or_default();
    let last_line = complete_lines.lines().last().unwrap_or_default();
    last_line.trim().to_string()
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::io::Write;

    fn shell_command(script: &str) -> Command {
        let mut command = Command::new("sh");
        command.args(["-c", script]);
        command
    }

    #[test]
    #[cfg_attr(any(as_macos, not(target_os = "linux")), ignore = "needs Linux")]
    fn distinguishes_excess_cpu_time_from_excess_elapsed_time() {
        let cpu_limit = Duration::from_millis(200);
        let spinning = shell_command("sh -c 'while :; do :; done' & wait");
        let status = run_build(spinning, Duration::from_secs(60), Some(cpu_limit), false);
        assert!(matches!(status, Ok(BuildStatus::CpuLimitExceeded)));

        let sleeping = shell_command("sleep 600");
        let status = run_build(sleeping, Duration::from_secs(1), Some(cpu_limit), false);
        let Ok(BuildStatus::TimedOut { cpu_time }) = status else {
            panic!("expected a timeout")
        };
        assert!(cpu_time.unwrap() < cpu_limit);
    }

    #[test]
    fn progress_ignores_an_unfinished_line() {
        let mut file = tempfile::tempfile().unwrap();
        assert_eq!(last_complete_line(&file), "");
        write!(file, "   Compiling raft\n   Compiling kvraft\n   Comp").unwrap();
        assert_eq!(last_complete_line(&file), "Compiling kvraft");
    }

    #[test]
    fn captures_output_larger_than_a_pipe_buffer() {
        let script = "head -c 300000 /dev/zero | tr '\\0' x; echo error >&2; exit 3";
        let status = run_build(shell_command(script), Duration::from_secs(20), None, false);
        let Ok(BuildStatus::Failed { stdout, stderr }) = status else {
            panic!("expected a failed build")
        };
        assert_eq!(stdout.len(), 300_000);
        assert!(stderr.starts_with("error\n"), "{stderr}");
        assert!(stderr.contains("exit status: 3"), "{stderr}");
    }
}
