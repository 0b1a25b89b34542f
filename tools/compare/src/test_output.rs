//! Reads the output of a Go or Rust test. Both print the Go lab's "Passed" line.

use anyhow::{Context, Result};
use std::fs::File;
use std::io::{BufRead, BufReader, Read};
use std::path::Path;

/// The length at which the reason for a failure is cut off.
const MAX_REASON_CHARS: usize = 200;

/// The length at which a line is split, because endless output may have no newlines.
const MAX_LINE_BYTES: u64 = 1 << 20;

/// The figures of a test's "Passed" lines, added up.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct Figures {
    pub seconds: f64,
    pub peers: u64,
    pub rpcs: u64,
    pub operations: u64,
}

/// What a test printed.
#[derive(Debug, Default)]
pub struct TestOutput {
    pub figures: Option<Figures>,
    /// The first line that explains a failure.
    pub failure: Option<String>,
    /// Whether Go found no test to run.
    pub has_no_tests: bool,
}

/// Reads a log line by line, because a solution's debugging output can be huge.
pub fn read_log(path: &Path) -> Result<TestOutput> {
    File::open(path)
        .and_then(|file| parse_log(BufReader::new(file)))
        .with_context(|| format!("cannot read {}", path.display()))
}

fn parse_log(mut log: impl BufRead) -> std::io::Result<TestOutput> {
    let mut output = TestOutput::default();
    let mut follows_go_failure = false;
    // Go prints "... Passed --" and the figures separately, so a solution's line can come between.
    let mut awaits_figures = false;
    loop {
        let mut line = Vec::new();
        if (&mut log)
            .take(MAX_LINE_BYTES)
            .read_until(b'\n', &mut line)?
            == 0
        {
            return Ok(output);
        }
        let line = String::from_utf8_lossy(line.trim_ascii_end());
        let passed = line.split_once("... Passed --").map(|(_, rest)| rest);
        awaits_figures |= passed.is_some();
        if awaits_figures && let Some(figures) = parse_figures(passed.unwrap_or(&line)) {
            let total = output.figures.get_or_insert_default();
            total.seconds += figures.seconds;
            total.peers = figures.peers;
            total.rpcs += figures.rpcs;
            total.operations += figures.operations;
            awaits_figures = false;
        }

        let reason = if let Some((_, rest)) = line.split_once("... FAILED after ") {
            rest.split_once(" -- ").map(|(_, reason)| reason)
        } else if line.starts_with("panic: ") || line.starts_with("fatal error: ") {
            Some(&*line)
        } else {
            follows_go_failure.then_some(line.trim())
        };
        if let (None, Some(reason)) = (&output.failure, reason) {
            let printable = reason.chars().filter(|c| !c.is_control());
            output.failure = Some(printable.take(MAX_REASON_CHARS).collect());
        }
        follows_go_failure = line.starts_with("--- FAIL: ");
        output.has_no_tests |= line == "testing: warning: no tests to run";
    }
}

/// Parses "SECONDS PEERS RPCS OPERATIONS". Later editions of the Go lab insert a byte count before
/// the operations.
fn parse_figures(text: &str) -> Option<Figures> {
    let words: Vec<&str> = text.split_whitespace().collect();
    let ([seconds, peers, rpcs, operations] | [seconds, peers, rpcs, _, operations]) = words[..]
    else {
        return None;
    };
    Some(Figures {
        seconds: seconds.parse().ok()?,
        peers: peers.parse().ok()?,
        rpcs: rpcs.parse().ok()?,
        operations: operations.parse().ok()?,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn adds_up_passed_lines_of_every_edition_even_if_a_solution_interrupts_them() {
        let log = b"1.0 1 1 1\n  ... Passed --   0.5  5    53    2\n\xff\n\
                    \x20 ... Passed --   1.5  5   16    4598    3\r\n\
                    \x20 ... Passed --server 2 votes\n   1.0  5    31    4\n";
        let expected = Figures {
            seconds: 3.0,
            peers: 5,
            rpcs: 100,
            operations: 9,
        };
        assert_eq!(parse_log(&log[..]).unwrap().figures, Some(expected));
    }

    #[test]
    fn finds_the_first_reason_for_a_failure() {
        for (log, reason) in [
            (
                "--- FAIL: TestA (1s)\n    config.go:3: no leader\nFAIL\n",
                "config.go:3: no leader",
            ),
            (
                "--- FAIL: TestA (1s)\npanic: index\x1b out\npanic: again\n",
                "panic: index out",
            ),
            (
                "  ... FAILED after 5.0 s -- no leader\n  more\n",
                "no leader",
            ),
        ] {
            assert_eq!(parse_log(log.as_bytes()).unwrap().failure.unwrap(), reason);
        }
    }
}
