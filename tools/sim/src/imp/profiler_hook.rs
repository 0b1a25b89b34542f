//! Forwards events from simulated threads to the [`Profiler`], if one is installed.

use super::progress;
use super::thread::unsimulated;
use crate::options::Profiler;
use std::sync::OnceLock;
use std::time::Duration;

static INSTALLED_PROFILER: OnceLock<&'static dyn Profiler> = OnceLock::new();

/// Installs the profiler for this process. Only the first call has any effect.
pub fn set_profiler(profiler: &'static dyn Profiler) {
    let _ = INSTALLED_PROFILER.set(profiler);
}

/// A wait whose duration the profiler has asked for.
pub(crate) struct WaitSample {
    /// The value that [`Profiler::step`] returned.
    token: usize,
    /// The elapsed virtual time at the start of the wait.
    started_ns: Option<u64>,
}

/// Tells the profiler that the calling thread is blocking, yielding, waking other threads or
/// reading the clock. If the thread blocks, pass the result to [`report_wait_end`].
#[inline]
pub(crate) fn report_step() -> Option<WaitSample> {
    // A profiler is rarely installed. With this call out of line, the simulator's hottest functions
    // need fewer registers.
    #[cold]
    #[inline(never)]
    fn call_profiler(profiler: &dyn Profiler) -> Option<WaitSample> {
        let token = unsimulated(|| profiler.step())?;
        Some(WaitSample {
            token,
            started_ns: progress::elapsed_nanos(),
        })
    }
    call_profiler(*INSTALLED_PROFILER.get()?)
}

/// Tells the profiler how long a sampled wait took.
#[inline]
pub(crate) fn report_wait_end(sample: Option<WaitSample>) {
    if let Some(sample) = sample
        && let Some(started_ns) = sample.started_ns
        && let Some(profiler) = INSTALLED_PROFILER.get()
        && let Some(now_ns) = progress::elapsed_nanos()
    {
        unsimulated(|| profiler.waited(sample.token, Duration::from_nanos(now_ns - started_ns)));
    }
}

#[inline]
pub(crate) fn is_installed() -> bool {
    INSTALLED_PROFILER.get().is_some()
}

pub(crate) fn report_allocation(block: *mut u8, size: usize) {
    if let Some(profiler) = INSTALLED_PROFILER.get() {
        unsimulated(|| profiler.allocated(block as usize, size));
    }
}

pub(crate) fn report_free(block: *mut u8, size: usize) {
    if let Some(profiler) = INSTALLED_PROFILER.get() {
        unsimulated(|| profiler.freed(block as usize, size));
    }
}
