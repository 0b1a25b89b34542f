//! Hidden names that earlier releases exported.

pub use crate::runtime::thread_limits::{
    OTHERS_HAVE_THREADS_MESSAGE as OTHERS_HAVE_THEM, record_thread_allowance as limit_threads,
};

/// Always returns `None`.
pub fn shortage() -> Option<String> {
    None
}
