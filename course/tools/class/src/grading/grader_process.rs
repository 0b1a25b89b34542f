//! Runs one grader process, and collects its output.

use crate::grading::shutdown::Shutdown;
use rustix::process::{Pid, Signal, kill_process};
use std::io::{self, ErrorKind, PipeReader, Read};
use std::os::unix::process::CommandExt;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::Duration;

/// How often to read a running grader's output, and to check whether a shutdown was requested.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// A grader process that has ended.
pub struct FinishedProcess {
    pub status: ExitStatus,
    /// Its standard output and standard error, interleaved.
    pub output: String,
}

/// Runs `command` to its end. After a shutdown request, it sends the process `SIGTERM` and waits
/// for it to clean up.
///
/// The output stays in memory, so a full disk cannot truncate it.
pub fn run(mut command: Command, shutdown: &Shutdown) -> io::Result<FinishedProcess> {
    let (reader, writer) = io::pipe()?;
    // A grader that was killed may leave a child that keeps the pipe open, so reads must not block.
    rustix::io::ioctl_fionbio(&reader, true)?;
    // In a group of their own, the compiler and the tests get no signals from the terminal. The
    // grader could otherwise see them die before it learns of the signal, and blame the submission.
    let mut child = command
        .process_group(0)
        .stdin(Stdio::null())
        .stdout(writer.try_clone()?)
        .stderr(writer)
        .spawn()?;
    let result = collect_output(&mut child, reader, shutdown);
    if result.is_err() {
        terminate(&child);
        child.wait()?;
    }
    result
}

fn collect_output(
    child: &mut Child,
    mut reader: PipeReader,
    shutdown: &Shutdown,
) -> io::Result<FinishedProcess> {
    let mut bytes = Vec::new();
    let mut is_terminating = false;
    loop {
        let status = child.try_wait()?;
        if let Err(error) = reader.read_to_end(&mut bytes)
            && error.kind() != ErrorKind::WouldBlock
        {
            return Err(error);
        }
        if let Some(status) = status {
            let output = String::from_utf8_lossy(&bytes).into_owned();
            return Ok(FinishedProcess { status, output });
        }
        if shutdown.is_requested() && !is_terminating {
            terminate(child);
            is_terminating = true;
        }
        thread::sleep(POLL_INTERVAL);
    }
}

fn terminate(child: &Child) {
    // This fails only if the process has already ended.
    let _ = kill_process(Pid::from_child(child), Signal::TERM);
}
