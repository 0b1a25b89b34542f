//! The child's connection to its parent: receives the order, and sends reports.

use crate::protocol::{self, Pictures, Report, Start};
use crate::terminal::format_for_terminal;
use anyhow::{Result, anyhow};
use lines::PassedLine;
use std::fs::File;
use std::io::Write;
use std::os::fd::AsFd;
use std::os::unix::net::UnixStream;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

static SESSION: OnceLock<Session> = OnceLock::new();

/// The test's last line. Once it is set, the test has passed all its checks.
static LAST_LINE: Mutex<Option<PassedLine>> = Mutex::new(None);

struct Session {
    start: Start,
    /// A copy of standard input, which is the child's end of the sockets, to write to. This process cannot read back
    /// what it writes there: a socket, unlike a pipe, cannot be opened a second time in /proc/self/fd.
    channel: UnixStream,
}

/// Reads the parent's order, with the token, before any code under test runs. The token leaves this process only when
/// the test has passed: a failure needs no proof. Also starts a thread that ends this process when standard input
/// ends: the parent is gone then. None: standard input does not come from a parent.
///
/// # Errors
/// When other processes could read this process's memory, or a thread cannot be started.
pub(super) fn begin() -> Result<Option<&'static Start>> {
    let Some(start) = protocol::receive::<Start>(&mut std::io::stdin().lock()) else {
        return Ok(None);
    };
    if start.sealed {
        close_memory()
            .map_err(|e| anyhow!("cannot keep others from reading this process's memory: {e}"))?;
    }
    let channel = std::io::stdin().as_fd().try_clone_to_owned()?.into();
    let session = Session { start, channel };
    let session = SESSION.get_or_init(|| session);
    let (runs, started) = std::sync::mpsc::channel();
    let watch = std::thread::Builder::new()
        .name("harness-parent".to_string())
        .spawn(move || {
            let _ = runs.send(());
            let _ = std::io::copy(&mut std::io::stdin().lock(), &mut std::io::sink());
            std::process::exit(1);
        });
    watch.map_err(|e| anyhow!("cannot start a thread: {e}. {}", labrpc::thread_census()))?;
    // Wait until the thread runs: std notes each new thread in a table, and no real thread may change that table
    // during a simulation.
    let _ = started.recv();
    Ok(Some(&session.start))
}

/// Keeps /proc/self/mem, and every other process of the same user, from reading the token in this process's memory.
/// Processes of root can still read it.
fn close_memory() -> std::io::Result<()> {
    #[cfg(target_os = "linux")]
    rustix::process::set_dumpable_behavior(rustix::process::DumpableBehavior::NotDumpable)?;
    Ok(())
}

/// What the parent wants. None before [`begin`].
pub(super) fn start() -> Option<&'static Start> {
    SESSION.get().map(|session| &session.start)
}

/// Whether the code under test is another person's. Then [`TestRun`](crate::TestRun) has started the test, and points may depend on
/// it.
pub fn is_graded() -> bool {
    start().is_some_and(|start| start.sealed)
}

/// Whether a picture is drawn if the test fails. When a test is graded, no picture is kept, and no observer runs
/// beside the test.
pub(super) fn draws(start: &Start) -> bool {
    !start.sealed && start.wishes.pictures != Pictures::Never
}

/// Sets a test's last line. It is printed when the test has returned. From now on, nothing but the test's own thread can fail
/// the test, unless the test is strict.
pub fn mark_passed(line: PassedLine) {
    *last_line() = Some(line);
}

pub(super) fn last_line() -> MutexGuard<'static, Option<PassedLine>> {
    LAST_LINE.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Tells the parent that nothing can fail the test any more.
pub(super) fn announce_pass() {
    if let Some(start) = start() {
        tell(Report::Passed {
            token: start.token.clone(),
            line: *last_line(),
            is_last: false,
        });
    }
}

/// Notes something that does not fail the test, and that whoever judges it should know: prints it as a warning, and gives it
/// to the caller of [`run_test`](crate::run_test).
pub fn warn(text: &str) {
    print(&format!("warning: {text}\n"));
    tell(Report::Remark {
        text: text.to_string(),
    });
}

/// Gives the caller of [`run_test`](crate::run_test) what the test has measured, as [`TestPass::figures`](crate::TestPass).
pub fn send_metrics(figures: String) {
    tell(Report::Measured { figures });
}

/// Sends the parent a report. Ignores an error: it means that the parent is gone.
pub(super) fn tell(report: Report) {
    if let Some(session) = SESSION.get()
        && let Ok(line) = report.encode()
    {
        let _ = (&session.channel).write_all(&line);
    }
}

/// Writes to standard output without std's lock: a thread that the test has left may hold that lock for ever. What it has
/// begun to write, and has not ended with a new line, comes later or never.
pub(super) fn print(text: &str) {
    // Ignore the error: it means that nobody reads the output any more.
    if let Ok(stdout) = std::io::stdout().as_fd().try_clone_to_owned() {
        let _ = File::from(stdout).write_all(text.as_bytes());
    }
}

/// Writes to standard error without std's lock: in a simulation another thread may hold that lock, and wait.
pub(super) fn say(text: &str) {
    // Ignore the error: without standard error, nobody could read a message about it.
    if let Ok(stderr) = stderr() {
        let _ = (&stderr).write_all(format_for_terminal(text, &stderr).as_bytes());
    }
}

/// Standard error without std's lock.
pub(super) fn stderr() -> std::io::Result<File> {
    std::io::stderr()
        .as_fd()
        .try_clone_to_owned()
        .map(File::from)
}
