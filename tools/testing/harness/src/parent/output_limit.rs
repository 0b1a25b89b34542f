//! Bounds the output of a test that runs beside others, because the parent has to keep that output
//! in memory until the test's turn comes.
//!
//! Making the test wait instead would change its timing. So the start of the output is passed on at
//! once, the end is held back, and a note replaces whatever lies between them.

use super::output_tail::OutputTail;

const HEAD_BYTES: usize = 128 << 10;
const TAIL_BYTES: usize = 512 << 10;

/// Passes on the start and the end of some output.
pub(super) struct OutputLimit {
    head_bytes: usize,
    passed_bytes: usize,
    tail: OutputTail,
}

impl OutputLimit {
    /// Unless `is_limited` is set, all output is passed on at once.
    pub(super) fn new(is_limited: bool) -> OutputLimit {
        OutputLimit {
            head_bytes: if is_limited { HEAD_BYTES } else { usize::MAX },
            passed_bytes: 0,
            tail: OutputTail::new(TAIL_BYTES),
        }
    }

    /// Passes `line` on, or holds it back.
    pub(super) fn push(&mut self, line: &[u8], on_output: &mut dyn FnMut(&[u8])) {
        if self.passed_bytes >= self.head_bytes {
            self.tail.push(line);
        } else if !line.is_empty() {
            self.passed_bytes += line.len();
            on_output(line);
        }
    }

    /// Passes on what was held back, and returns the number of bytes passed on in all.
    pub(super) fn finish(mut self, on_output: &mut dyn FnMut(&[u8])) -> usize {
        let mut pass_on = |bytes: &[u8]| {
            self.passed_bytes += bytes.len();
            on_output(bytes);
        };
        let (dropped_bytes, lines) = self.tail.whole_lines();
        if dropped_bytes > 0 {
            let note = format!(
                "note: {dropped_bytes} bytes of output are left out here, because tests ran side \
                 by side.\n  To see them, run this test alone, or set LAB_JOBS=1.\n"
            );
            pass_on(note.as_bytes());
        }
        for line in lines.split_inclusive(|byte| *byte == b'\n') {
            pass_on(line);
        }
        self.passed_bytes
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LINE_BYTES: usize = 10;

    /// Returns what remains of `count` numbered lines.
    fn limit_lines(is_limited: bool, count: usize) -> String {
        let mut output = Vec::new();
        let on_output = &mut |bytes: &[u8]| output.extend_from_slice(bytes);
        let mut limit = OutputLimit::new(is_limited);
        for number in 0..count {
            limit.push(format!("{number:09}\n").as_bytes(), on_output);
        }
        assert_eq!(limit.finish(on_output), output.len());
        String::from_utf8(output).unwrap()
    }

    #[test]
    fn output_that_fits_is_unchanged() {
        let count = (HEAD_BYTES + TAIL_BYTES) / LINE_BYTES;
        assert_eq!(limit_lines(true, count), limit_lines(false, count));
        assert_eq!(limit_lines(false, 2 * count).lines().count(), 2 * count);
    }

    #[test]
    fn a_note_counts_the_bytes_between_the_start_and_the_end() {
        let whole = limit_lines(false, 200_000);
        let limited = limit_lines(true, 200_000);
        assert!(limited.len() < HEAD_BYTES + TAIL_BYTES + 200);
        let (head, rest) = limited.split_once("note: ").unwrap();
        let (count, rest) = rest.split_once(' ').unwrap();
        let (_, tail) = rest.split_once("LAB_JOBS=1.\n").unwrap();
        assert!(whole.starts_with(head) && whole.ends_with(tail));
        assert_eq!(tail.len() % LINE_BYTES, 0);
        assert_eq!(count.parse(), Ok(whole.len() - head.len() - tail.len()));
    }
}
