//! Writes to standard output and standard error without taking std's locks.
//!
//! A leaked thread, or a simulated thread that is not scheduled, could hold those locks forever.
//! Write errors are ignored, because they mean that the output is no longer being read.

use crate::terminal::format_for_terminal;
use sim::os::AsFd;
use std::fs::File;
use std::io::Write;

/// Writes to standard output. This bypasses std's buffer, so an unfinished line from `print!` may
/// appear after this text, or never.
pub(super) fn write_stdout(text: &str) {
    if let Ok(stdout) = std::io::stdout().as_fd().try_clone_to_owned() {
        let _ = File::from(stdout).write_all(text.as_bytes());
    }
}

/// Writes to standard error, and wraps the text if that is a terminal.
pub(super) fn write_stderr(text: &str) {
    if let Ok(stderr) = duplicate_stderr() {
        let _ = (&stderr).write_all(format_for_terminal(text, &stderr).as_bytes());
    }
}

/// Returns a new file descriptor for standard error.
pub(super) fn duplicate_stderr() -> std::io::Result<File> {
    std::io::stderr()
        .as_fd()
        .try_clone_to_owned()
        .map(File::from)
}
