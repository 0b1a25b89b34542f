//! Decides whether the machine, and not the submission, may have made a test fail.
//!
//! A submission is safe Rust and cannot send signals. It can therefore end its process only by
//! making Rust's runtime abort, and the runtime prints why.

use harness::TestFailure;
use rustix::process::Signal;
use std::os::unix::process::ExitStatusExt;
use std::process::ExitStatus;

const THREADS_EXHAUSTED_CAUSE: &str = "other processes were using up the thread limit";

/// The messages with which Rust's runtime aborts after a failed allocation, a stack overflow or a
/// nested panic.
const ABORT_MESSAGES: [&str; 3] = ["memory allocation of", "overflowed its stack", "panic"];

/// The signals that safe Rust cannot cause. After a stack overflow, the runtime aborts instead.
const CRASH_SIGNALS: [Signal; 3] = [Signal::SEGV, Signal::BUS, Signal::ILL];

/// The messages with which labrpc, `thread::spawn` and an unwrapped `thread::Builder::spawn` report
/// that a thread could not start.
pub const SPAWN_FAILURE_MESSAGES: [&str; 3] = [
    "cannot start a thread",
    "failed to spawn thread",
    "kind: WouldBlock",
];

/// The resource limits of this machine that are low enough to make a correct solution fail. Each
/// field is `None` if its limit is high enough, and otherwise a phrase that completes "it failed
/// while ...".
#[derive(Clone, Default)]
pub struct LowSystemLimits {
    pub memory: Option<String>,
    pub threads: Option<String>,
}

/// If the machine may have caused a test's `failure`, returns a phrase that completes "it failed
/// while ...".
///
/// A message in the test's `output` is not enough evidence, because the submission can print
/// anything. The process's exit status or one of the `limits` has to confirm it.
pub fn describe_machine_cause(
    failure: &TestFailure,
    output: &str,
    limits: LowSystemLimits,
) -> Option<String> {
    match failure {
        TestFailure::Failed {
            lacks_threads: true,
            ..
        } => return Some(THREADS_EXHAUSTED_CAUSE.to_string()),
        TestFailure::OutOfMemory { .. } | TestFailure::OutOfSharedMemory { .. } => return None,
        TestFailure::Ended { status: None } => {
            return Some("the grader lost track of its process".to_string());
        }
        TestFailure::Ended {
            status: Some(status),
        } => {
            if let Some(cause) = describe_external_exit_cause(*status, output) {
                return Some(cause);
            }
        }
        _ => {}
    }
    let text = format!("{output}{failure}");
    if contains_any(&text, &SPAWN_FAILURE_MESSAGES) {
        limits.threads.or(limits.memory)
    } else if contains_any(&text, &["memory", "overflowed its stack"]) {
        // The runtime, the simulator and the C library each have their own message about memory.
        // Under a limit, threads also have smaller stacks.
        limits.memory
    } else {
        None
    }
}

/// If a test process ended in a way that a submission cannot cause, such as by `SIGKILL`, returns a
/// phrase that describes the likely cause.
fn describe_external_exit_cause(status: ExitStatus, output: &str) -> Option<String> {
    if status.code() == Some(harness::OTHERS_HAVE_THREADS_CODE) {
        return Some(THREADS_EXHAUSTED_CAUSE.to_string());
    }
    let signal = status.signal()?;
    if signal == Signal::ABORT.as_raw() && contains_any(output, &ABORT_MESSAGES) {
        None
    } else if signal == Signal::KILL.as_raw() {
        Some("the system was killing it, for example for lack of memory".to_string())
    } else if is_crash(status) {
        Some("the lab or the machine had a fault that crashed its process".to_string())
    } else {
        Some("something outside the test was sending signals".to_string())
    }
}

/// Returns whether a process died of a signal that safe Rust cannot cause.
pub fn is_crash(status: ExitStatus) -> bool {
    let crash_signals = CRASH_SIGNALS.map(Signal::as_raw);
    status
        .signal()
        .is_some_and(|signal| crash_signals.contains(&signal))
}

pub fn contains_any(text: &str, messages: &[&str]) -> bool {
    messages.iter().any(|message| text.contains(message))
}

/// Returns a failure as a test would report it, without a diagnosis or a failure report.
#[cfg(test)]
pub fn reported_failure(message: &str, lacks_threads: bool) -> TestFailure {
    TestFailure::Failed {
        failure: Box::new(harness::Failure::from_message(message)),
        offset: 0,
        actions: Default::default(),
        lacks_threads,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ended_with_wait_status(status: i32) -> TestFailure {
        TestFailure::Ended {
            status: Some(ExitStatus::from_raw(status)),
        }
    }

    fn blames_machine(failure: TestFailure, output: &str) -> bool {
        describe_machine_cause(&failure, output, LowSystemLimits::default()).is_some()
    }

    #[test]
    fn a_message_alone_never_blames_the_machine() {
        let message = "cannot start a thread. Other processes have taken the rest";
        assert!(blames_machine(reported_failure(message, true), ""));
        assert!(!blames_machine(reported_failure(message, false), message));

        let with_exit_code = |code: i32| ended_with_wait_status(code << 8);
        let out_of_threads = with_exit_code(harness::OTHERS_HAVE_THREADS_CODE);
        assert!(blames_machine(out_of_threads, ""));
        assert!(!blames_machine(with_exit_code(2), message));
    }

    #[test]
    fn the_only_signal_that_counts_against_a_submission_is_an_explained_abort() {
        let explanation = "memory allocation of 64 bytes failed";
        for signal in 1..32 {
            assert!(blames_machine(ended_with_wait_status(signal), ""));
            assert_eq!(
                blames_machine(ended_with_wait_status(signal), explanation),
                signal != Signal::ABORT.as_raw()
            );
        }
    }

    #[test]
    fn a_low_system_limit_excuses_only_a_failure_that_it_can_cause() {
        let limits = LowSystemLimits {
            memory: Some("memory".to_string()),
            threads: Some("threads".to_string()),
        };
        let cause = |failure, output| describe_machine_cause(&failure, output, limits.clone());
        let aborted = ended_with_wait_status(Signal::ABORT.as_raw());
        assert_eq!(cause(aborted, "memory allocation of 1").unwrap(), "memory");
        let no_stack = reported_failure("there is no memory for the stack", false);
        assert_eq!(cause(no_stack, "").unwrap(), "memory");
        let refused = reported_failure("failed to spawn thread", false);
        assert_eq!(cause(refused, "").unwrap(), "threads");
        let overflow = reported_failure("a thread has overflowed its stack", false);
        assert_eq!(cause(overflow, "").unwrap(), "memory");
        assert_eq!(cause(reported_failure("wrong value", false), ""), None);
        assert_eq!(cause(TestFailure::OutOfMemory { limit_mib: 1 }, ""), None);
    }
}
