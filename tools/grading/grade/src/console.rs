//! Unbuffered output that never panics, even if the reader is gone or the disk is full.

use anyhow::{Result, bail};
use std::io::{Write, stderr, stdout};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};

/// The first error while writing to stdout.
static STDOUT_ERROR: OnceLock<String> = OnceLock::new();

/// Whether the last text that was printed to stdout lacked a final newline.
static IS_LINE_UNFINISHED: AtomicBool = AtomicBool::new(false);

/// Prints `line` and a newline, then flushes stdout.
pub fn print_line(line: &str) {
    print_text(&format!("{line}\n"));
}

/// Prints `text` without adding a newline, then flushes stdout.
pub fn print_text(text: &str) {
    let mut stdout = stdout().lock();
    if let Some(last) = text.chars().last() {
        IS_LINE_UNFINISHED.store(last != '\n', Ordering::Relaxed);
    }
    let result = stdout.write_all(text.as_bytes());
    if let Err(error) = result.and_then(|()| stdout.flush()) {
        STDOUT_ERROR.get_or_init(|| error.to_string());
    }
}

/// Prints `line` to stderr, on a line of its own even if stdout goes to the same place.
pub fn print_error(line: &str) {
    if IS_LINE_UNFINISHED.load(Ordering::Relaxed) {
        print_text("\n");
    }
    // If this fails, there is no other way to report the error.
    let _ = writeln!(stderr(), "{line}");
}

/// Fails if any output was lost, for example because stdout is a closed pipe.
pub fn ensure_output_was_written() -> Result<()> {
    match STDOUT_ERROR.get() {
        Some(error) => bail!("cannot write its output: {error}"),
        None => Ok(()),
    }
}
