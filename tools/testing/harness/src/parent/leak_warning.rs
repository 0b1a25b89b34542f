//! Limits the warning about leaked threads to one per run. The Go lab allows an empty `Kill`, and a
//! solution that has one leaks threads in every test.

use super::outcome::TestWarning;
use crate::protocol::{LEAK_WARNING_NOTE, LeakPolicy, RunRequest};
use crate::terminal::wrap_message;
use std::sync::atomic::{AtomicBool, Ordering};

/// Remembers whether a run has warned about leaked threads.
#[derive(Default)]
pub(super) struct LeakWarningLimit {
    has_warned: AtomicBool,
}

impl LeakWarningLimit {
    /// Turns off a test's check for leaks if it could only repeat the warning. That also saves the
    /// time for which the check waits.
    pub(super) fn adjust(&self, request: &mut RunRequest) {
        if request.leak_policy == LeakPolicy::Warn && self.has_warned.load(Ordering::SeqCst) {
            request.leak_policy = LeakPolicy::Ignore;
        }
    }

    /// Takes note of a warning, and returns whether an earlier one has made it redundant.
    pub(super) fn record(&self, warning: &str) -> bool {
        warning.ends_with(LEAK_WARNING_NOTE) && self.has_warned.swap(true, Ordering::SeqCst)
    }

    /// Records a test's warnings, and removes a redundant one from them and from the test's output.
    /// Simulations need this as well as [`adjust`](Self::adjust), because they run in parallel.
    pub(super) fn remove_repeat(&self, warnings: &mut Vec<TestWarning>, output: &mut Vec<u8>) {
        let Some(position) = warnings
            .iter()
            .position(|warning| self.record(&warning.text))
        else {
            return;
        };
        let printed = wrap_message(&format!("warning: {}\n", warnings.remove(position).text));
        let mut windows = output.windows(printed.len());
        if let Some(start) = windows.rposition(|window| window == printed.as_bytes()) {
            output.drain(start..start + printed.len());
        }
    }
}
