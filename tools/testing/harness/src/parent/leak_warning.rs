//! Limits the warning about leaked threads to one per run. The Go lab allows an empty `Kill`, and a
//! solution that has one leaks threads in every test.

use super::test_result::FinishedTest;
use crate::protocol::format_warning;
use crate::terminal::wrap_message;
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

    /// Adds a test's warning about leaked threads to its output and its result, unless an earlier
    /// test had one.
    pub(super) fn show_first(&self, test: &mut FinishedTest, on_output: &mut dyn FnMut(&[u8])) {
        if let Ok(pass) = &mut test.result
            && let Some(warning) = test.leak_warning.take()
            && !self.has_warned.swap(true, Ordering::SeqCst)
        {
            on_output(wrap_message(&format_warning(&warning)).as_bytes());
            pass.remarks.push(warning);
            test.has_leak_warning = true;
        }
    }
}
