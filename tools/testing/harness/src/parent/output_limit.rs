//! Bounds the output of a test if the parent keeps that output in memory, for example until the
//! test's turn comes.
//!
//! Making the test wait instead would change its timing. So the start of the output is passed on at
//! once, the end is held back, and a note replaces whatever lies between them.

use super::output_tail::OutputTail;

const HEAD_BYTES: usize = 64 << 20;
const HEAD_BYTES_BESIDE_OTHERS: usize = 128 << 10;
const TAIL_BYTES: usize = 512 << 10;

/// What the parent does with a test's output.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum OutputUse {
    /// It prints the output at once, so there is no limit.
    Printed,
    Kept,
    /// It keeps the output of dozens of tests that run side by side.
    KeptBesideOthers,
}

/// Passes on the start and the end of some output.
pub(super) struct OutputLimit {
    output_use: OutputUse,
    head_bytes: usize,
    passed_bytes: usize,
    tail: OutputTail,
}

impl OutputLimit {
    pub(super) fn new(output_use: OutputUse) -> OutputLimit {
        OutputLimit {
            output_use,
            head_bytes: match output_use {
                OutputUse::Printed => usize::MAX,
                OutputUse::Kept => HEAD_BYTES,
                OutputUse::KeptBesideOthers => HEAD_BYTES_BESIDE_OTHERS,
            },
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
            let reason = if self.output_use == OutputUse::KeptBesideOthers {
                "tests ran side by side.\n  To see them, run this test alone, or set LAB_JOBS=1."
            } else {
                "there was too much to keep."
            };
            let note = format!(
                "note: {dropped_bytes} bytes of output are left out here, because {reason}\n"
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

    use OutputUse::{Kept, KeptBesideOthers, Printed};

    const LINE_BYTES: usize = 10;

    /// Returns what remains of `count` numbered lines.
    fn limit_lines(output_use: OutputUse, count: usize) -> String {
        let mut output = Vec::new();
        let on_output = &mut |bytes: &[u8]| output.extend_from_slice(bytes);
        let mut limit = OutputLimit::new(output_use);
        for number in 0..count {
            limit.push(format!("{number:09}\n").as_bytes(), on_output);
        }
        assert_eq!(limit.finish(on_output), output.len());
        String::from_utf8(output).unwrap()
    }

    #[test]
    fn output_that_fits_is_unchanged() {
        let count = (HEAD_BYTES_BESIDE_OTHERS + TAIL_BYTES) / LINE_BYTES;
        assert_eq!(
            limit_lines(KeptBesideOthers, count),
            limit_lines(Printed, count)
        );
        assert_eq!(limit_lines(Printed, 2 * count).lines().count(), 2 * count);
    }

    #[test]
    fn the_kept_output_of_a_single_test_is_bounded_even_without_newlines() {
        let mut limit = OutputLimit::new(Kept);
        let piece = vec![b'x'; 1 << 19];
        for _ in 0..4 * HEAD_BYTES / piece.len() {
            limit.push(&piece, &mut |_| ());
        }
        let kept_bytes = limit.finish(&mut |_| ());
        assert!((HEAD_BYTES..HEAD_BYTES + TAIL_BYTES + 200).contains(&kept_bytes));
    }

    #[test]
    fn a_note_counts_the_bytes_between_the_start_and_the_end() {
        let whole = limit_lines(Printed, 200_000);
        let limited = limit_lines(KeptBesideOthers, 200_000);
        assert!(limited.len() < HEAD_BYTES_BESIDE_OTHERS + TAIL_BYTES + 200);
        let (head, rest) = limited.split_once("note: ").unwrap();
        let (count, rest) = rest.split_once(' ').unwrap();
        let (_, tail) = rest.split_once("LAB_JOBS=1.\n").unwrap();
        assert!(whole.starts_with(head) && whole.ends_with(tail));
        assert_eq!(tail.len() % LINE_BYTES, 0);
        assert_eq!(count.parse(), Ok(whole.len() - head.len() - tail.len()));
    }
}
