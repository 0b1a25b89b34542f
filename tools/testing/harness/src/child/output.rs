//! Writes to standard output and standard error without taking std's locks.
//!
//! A leaked thread, or a simulated thread that is not scheduled, could hold those locks forever.
//! Write errors are ignored, because they mean that the output is no longer being read.

use super::ipc;
use crate::protocol::{LATE_OUTPUT_MARKER, RESULT_SEPARATOR, RESUMED_OUTPUT_MARKER};
use crate::terminal::format_for_terminal;
use sim::os::AsFd;
use std::fs::File;
use std::io::Write;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// Whether the parent is limiting the output.
static IS_LIMITED: AtomicBool = AtomicBool::new(false);

/// The user's standard error, once that of this process has been redirected to the parent.
static USERS_STDERR: OnceLock<File> = OnceLock::new();

/// Writes to standard output. This bypasses std's buffer, so an unfinished line from `print!` may
/// appear after this text, or never.
pub(super) fn write_stdout(text: &str) {
    if let Ok(stdout) = std::io::stdout().as_fd().try_clone_to_owned() {
        write_to_parent(&File::from(stdout), text);
    }
}

/// Writes to standard error, and wraps the text if that is a terminal.
pub(super) fn write_stderr(text: &str) {
    if let Some(mut stderr) = USERS_STDERR.get() {
        let _ = stderr.write_all(format_for_terminal(text, stderr).as_bytes());
    } else if let Ok(stderr) = duplicate_stderr() {
        write_to_parent(&stderr, &format_for_terminal(text, &stderr));
    }
}

fn write_to_parent(mut pipe: &File, text: &str) {
    let marker = if is_limited() { LATE_OUTPUT_MARKER } else { "" };
    // A single write keeps the output of other threads from getting between the two.
    let _ = pipe.write_all([marker, text].concat().as_bytes());
}

/// Returns a new file descriptor for standard error.
pub(super) fn duplicate_stderr() -> std::io::Result<File> {
    std::io::stderr()
        .as_fd()
        .try_clone_to_owned()
        .map(File::from)
}

/// Makes the parent limit what the code under test prints from now on. Once the network has shut
/// down, calls fail at once, so a loop that prints each retry would bury the test's result.
pub(super) fn limit_late_output() {
    let Some(request) = ipc::request() else {
        return;
    };
    // The parent can limit only what passes through it.
    if request.inherits_stderr()
        && let Ok(stderr) = duplicate_stderr()
        && USERS_STDERR.set(stderr).is_ok()
    {
        let _ = sim::os::redirect_stderr_to_stdout();
    }
    IS_LIMITED.store(true, Ordering::SeqCst);
    write_stdout("");
}

pub(super) fn unlimit_output() {
    IS_LIMITED.store(false, Ordering::SeqCst);
    write_stdout(RESUMED_OUTPUT_MARKER);
}

pub(super) fn is_limited() -> bool {
    IS_LIMITED.load(Ordering::SeqCst)
}

/// Tells the parent that the output that follows is the test's result.
pub(super) fn begin_result() {
    IS_LIMITED.store(false, Ordering::SeqCst);
    if ipc::request().is_some() {
        write_stdout(RESULT_SEPARATOR);
    }
}
