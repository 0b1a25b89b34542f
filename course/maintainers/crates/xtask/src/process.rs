//! A running command, which can be watched, typed into and stopped.

use crate::interrupt;
use crate::output::{Output, compile_regex};
use anyhow::{Context as _, Result};
use rustix::process::{Pid, Signal, kill_process_group};
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use std::thread;
use std::time::{Duration, Instant};

const POLL_INTERVAL: Duration = Duration::from_millis(10);
const OUTPUT_POLL_INTERVAL: Duration = Duration::from_millis(100);
const OUTPUT_TIMEOUT: Duration = Duration::from_secs(600);
/// How long a command may take to clean up after it has been asked to stop.
const STOP_TIMEOUT: Duration = Duration::from_secs(10);

/// A command in a process group of its own. Dropping it stops the group if the command still runs.
pub struct Process {
    child: Child,
    log_path: PathBuf,
}

impl Process {
    /// Starts a command that writes both of its output streams to the file at `log_path`.
    pub fn start(mut command: Command, input: Stdio, log_path: PathBuf) -> Result<Process> {
        interrupt::fail_if_requested()?;
        let log = File::create(&log_path)?;
        command.stdin(input).stdout(log.try_clone()?).stderr(log);
        let child = command.process_group(0).spawn().with_context(|| {
            let program = command.get_program().to_string_lossy();
            format!("cannot run {program}. Install it and try again")
        })?;
        Ok(Process { child, log_path })
    }

    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns what the command has printed so far.
    pub fn output(&mut self) -> Result<Output> {
        let status = self.child.try_wait()?;
        Ok(Output {
            code: status.and_then(|status| status.code()),
            text: String::from_utf8_lossy(&fs::read(&self.log_path)?).into_owned(),
        })
    }

    /// Waits at most `timeout` for the command to exit, and returns whether it did.
    pub fn wait(&mut self, timeout: Duration) -> Result<bool> {
        let deadline = Instant::now() + timeout;
        while self.child.try_wait()?.is_none() {
            interrupt::fail_if_requested()?;
            if Instant::now() >= deadline {
                return Ok(false);
            }
            thread::sleep(POLL_INTERVAL);
        }
        Ok(true)
    }

    /// Waits for a line that matches, and returns it. Fails if the command exits without one.
    pub fn wait_for_line(&mut self, pattern: &str) -> Result<String> {
        let regex = compile_regex(pattern)?;
        let deadline = Instant::now() + OUTPUT_TIMEOUT;
        loop {
            let has_exited = self.wait(OUTPUT_POLL_INTERVAL)?;
            let output = self.output()?;
            if output.find_line(&regex).is_some() || has_exited || Instant::now() >= deadline {
                return Ok(output.assert_matches(pattern)?.to_string());
            }
        }
    }

    pub fn type_line(&mut self, line: &str) -> Result<()> {
        let input = self.child.stdin.as_mut().context("the input is closed")?;
        if writeln!(input, "{line}").is_err() {
            let message = format!("the command exited before it could read: {line}");
            return Err(self.output()?.error(message));
        }
        Ok(())
    }

    /// Waits for the command to exit, and fails unless it succeeded.
    pub fn finish(mut self) -> Result<Output> {
        self.wait(OUTPUT_TIMEOUT)?;
        let output = self.output()?;
        output.ensure(output.is_success(), "the command did not exit with code 0")?;
        Ok(output)
    }

    fn is_running(&mut self) -> bool {
        matches!(self.child.try_wait(), Ok(None))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        if !self.is_running() {
            return;
        }
        // These calls fail only if the processes have already exited.
        let group = Pid::from_child(&self.child);
        let _ = kill_process_group(group, Signal::TERM);
        let deadline = Instant::now() + STOP_TIMEOUT;
        while self.is_running() && Instant::now() < deadline {
            thread::sleep(POLL_INTERVAL);
        }
        let _ = kill_process_group(group, Signal::KILL);
        let _ = self.child.wait();
    }
}
