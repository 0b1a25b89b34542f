//! Recognizes a test that failed at the grader's own limit on memory or threads.
//!
//! In real time, many tests run for a fixed time, so a faster machine makes them do more work and
//! use more of both. A simulation does the same work on every machine. Reaching a limit therefore
//! counts against a submission only if the test does not pass in simulation either.

use crate::machine_failure::{SPAWN_FAILURE_MESSAGES, contains_any};
use crate::options::Options;
use harness::{Failure, FailureKind, TestFailure};
use std::fmt;

/// The messages with which Rust's runtime, the C library, the simulator and labrpc report that the
/// memory limit was reached.
const OUT_OF_MEMORY_MESSAGES: [&str; 4] = [
    "memory allocation of",
    "Cannot allocate memory",
    "no memory for the stack",
    "of memory (ulimit -d)",
];

/// A limit that the grader sets for each test.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ReachedLimit {
    Memory { mib: u64 },
    Threads { count: u64 },
}

impl ReachedLimit {
    /// Returns the limit at which a test failed, if any. `output` is what its process printed.
    pub fn find(failure: &TestFailure, output: &str, options: &Options) -> Option<ReachedLimit> {
        let text = match failure {
            TestFailure::Failed { failure, .. } => &failure.to_string(),
            // A process that cannot report its failure prints the cause as it ends.
            TestFailure::Ended { .. } => output,
            TestFailure::OutOfMemory { limit_mib: mib }
            | TestFailure::OutOfSharedMemory { budget_mib: mib } => {
                return Some(ReachedLimit::Memory { mib: *mib });
            }
            TestFailure::NotStarted(_) | TestFailure::Hung(_) => return None,
        };
        if contains_any(text, &OUT_OF_MEMORY_MESSAGES) {
            let mib = options.memory;
            Some(ReachedLimit::Memory { mib })
        } else if contains_any(text, &SPAWN_FAILURE_MESSAGES) {
            let count = options.processes;
            Some(ReachedLimit::Threads { count })
        } else {
            None
        }
    }

    /// Returns a failure that names this limit, followed by whatever the test itself reported.
    pub fn explain(self, reported: Option<&Failure>) -> Failure {
        let mut failure = Failure::new(FailureKind::Check, &format!("the test reached {self}"));
        failure.add_details("  help: look for data or threads that keep accumulating");
        failure.notes = reported.map(Failure::to_string).unwrap_or_default();
        failure
    }
}

impl fmt::Display for ReachedLimit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ReachedLimit::Memory { mib } => {
                write!(f, "the limit of {mib} MiB of memory (--memory)")
            }
            ReachedLimit::Threads { count } => {
                write!(f, "the limit of {count} threads (--processes)")
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::machine_failure::reported_failure;
    use crate::options::parse_test_command_line;
    use std::time::Duration;

    const MEMORY: Option<ReachedLimit> = Some(ReachedLimit::Memory { mib: 100 });
    const THREADS: Option<ReachedLimit> = Some(ReachedLimit::Threads { count: 400 });

    fn find(failure: &TestFailure, output: &str) -> Option<ReachedLimit> {
        let options = parse_test_command_line("--memory 100 --processes 400");
        ReachedLimit::find(failure, output, &options)
    }

    #[test]
    fn a_process_that_ended_is_explained_by_its_output() {
        let ended = TestFailure::Ended { status: None };
        let no_thread = "fatal: cannot start a thread for \"ticker\"";
        let no_stack = format!("{no_thread}. It uses 9 KiB of its 9 KiB of memory (ulimit -d)");
        assert_eq!(find(&ended, "memory allocation of 8 bytes failed"), MEMORY);
        assert_eq!(find(&ended, no_thread), THREADS);
        assert_eq!(find(&ended, &no_stack), MEMORY);
        assert_eq!(find(&ended, "fatal: ticker panicked"), None);
    }

    #[test]
    fn output_does_not_explain_any_other_failure() {
        let output = "memory allocation of 8 bytes failed";
        let find_reported = |message| find(&reported_failure(message, false), output);
        assert_eq!(find_reported("get wrong value"), None);
        assert_eq!(find_reported("failed to spawn thread"), THREADS);
        let unwrapped = "on an `Err` value: Os { code: 11, kind: WouldBlock, message: ";
        assert_eq!(find_reported(unwrapped), THREADS);
        assert_eq!(find(&TestFailure::Hung(Duration::ZERO), output), None);
    }
}
