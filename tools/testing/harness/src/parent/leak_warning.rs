//! Limits the warning about leaked threads to one per run. The Go lab allows an empty `Kill`, and a
//! solution that has one leaks threads in every test.

use std::sync::atomic::{AtomicBool, Ordering};

/// Remembers whether a run has warned about leaked threads.
#[derive(Default)]
pub(super) struct LeakWarningLimit {
    has_warned: AtomicBool,
}

impl LeakWarningLimit {
    pub(super) fn has_warned(&self) -> bool {
        self.has_warned.load(Ordering::SeqCst)
    }

    /// Returns a test's warning about leaked threads, unless an earlier test had one.
    pub(super) fn keep_first(&self, warning: Option<String>) -> Option<String> {
        warning.filter(|_| !self.has_warned.swap(true, Ordering::SeqCst))
    }
}
