//! Buffered output to the trace file.

use std::fmt::{self, Write as _};
use std::fs::File;
use std::io::Write as _;

/// The buffer is written to the file once it exceeds this size.
const FLUSH_THRESHOLD_BYTES: usize = 1 << 16;

pub(crate) struct TraceWriter {
    file: File,
    buffer: String,
}

impl TraceWriter {
    pub(crate) fn new(file: File) -> TraceWriter {
        TraceWriter {
            file,
            buffer: String::new(),
        }
    }

    pub(crate) fn write_line(&mut self, line: fmt::Arguments<'_>) {
        // Writing to a `String` cannot fail.
        let _ = writeln!(self.buffer, "{line}");
        if self.buffer.len() > FLUSH_THRESHOLD_BYTES {
            self.flush();
        }
    }

    pub(crate) fn flush(&mut self) {
        // An I/O error leaves the trace incomplete, but must not affect the run.
        let _ = self.file.write_all(self.buffer.as_bytes());
        self.buffer.clear();
    }
}
