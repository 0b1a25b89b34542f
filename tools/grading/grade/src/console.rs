//! Unbuffered output to stdout. Write errors are ignored, because they mean that the reader is
//! gone.

use std::io::{Write, stdout};

/// Prints `line` and a newline, then flushes stdout.
pub fn print_line(line: &str) {
    print_text(&format!("{line}\n"));
}

/// Prints `text` without adding a newline, then flushes stdout.
pub fn print_text(text: &str) {
    let mut stdout = stdout().lock();
    if stdout.write_all(text.as_bytes()).is_ok() {
        let _ = stdout.flush();
    }
}
