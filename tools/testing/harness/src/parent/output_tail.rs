//! Keeps the newest part of a test's output.

use std::collections::VecDeque;

/// A ring buffer of bytes that counts those that it drops.
pub(super) struct OutputTail {
    bytes: VecDeque<u8>,
    dropped_bytes: usize,
    /// Whether the last dropped byte was in the middle of a line.
    is_line_cut: bool,
    max_bytes: usize,
}

impl OutputTail {
    pub(super) fn new(max_bytes: usize) -> OutputTail {
        OutputTail {
            bytes: VecDeque::new(),
            dropped_bytes: 0,
            is_line_cut: false,
            max_bytes,
        }
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        let (skipped, kept) = bytes.split_at(bytes.len().saturating_sub(self.max_bytes));
        // Dropping comes first, so that the buffer never has to grow beyond its limit.
        let excess = (self.bytes.len() + kept.len()).saturating_sub(self.max_bytes);
        let last_dropped = self.bytes.drain(..excess).next_back();
        if let Some(byte) = skipped.last().copied().or(last_dropped) {
            self.is_line_cut = byte != b'\n';
        }
        self.dropped_bytes += excess + skipped.len();
        if !kept.is_empty() {
            self.bytes.reserve_exact(self.max_bytes - self.bytes.len());
        }
        self.bytes.extend(kept);
    }

    /// Returns the number of dropped bytes, and the rest. A line whose start was dropped counts as
    /// dropped altogether.
    pub(super) fn whole_lines(&mut self) -> (usize, &[u8]) {
        let bytes = self.bytes.make_contiguous();
        let start = match bytes.iter().position(|byte| *byte == b'\n') {
            Some(newline) if self.is_line_cut => newline + 1,
            _ => 0,
        };
        (self.dropped_bytes + start, &bytes[start..])
    }
}
