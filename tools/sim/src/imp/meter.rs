//! Tells the meter, if there is one, what simulated threads do.

use super::progress;
use super::thread::outside;
use crate::options::Profiler;
use std::sync::OnceLock;
use std::time::Duration;

static METER: OnceLock<&'static dyn Profiler> = OnceLock::new();

/// Sets this process's meter. Only the first call counts.
pub fn set(meter: &'static dyn Profiler) {
    // Ignore the error: there is a meter.
    let _ = METER.set(meter);
}

/// A step that the meter has noted, and when it began.
pub(crate) struct Noted(usize, Option<u64>);

// There is hardly ever a meter. What tells it something is kept out of line: the simulator's most frequent calls need fewer registers then.

/// The calling thread waits, yields, wakes others or looks at the clock.
#[inline]
pub(crate) fn step() -> Option<Noted> {
    #[cold]
    #[inline(never)]
    fn tell(meter: &dyn Profiler) -> Option<Noted> {
        outside(|| meter.step()).map(|step| Noted(step, progress::elapsed()))
    }
    METER.get().and_then(|meter| tell(*meter))
}

/// The wait that began with this step is over.
#[inline]
pub(crate) fn end(step: Option<Noted>) {
    if let (Some(Noted(step, Some(begun))), Some(meter), Some(now)) =
        (step, METER.get(), progress::elapsed())
    {
        outside(|| meter.waited(step, Duration::from_nanos(now - begun)));
    }
}

/// Whether there is a meter.
#[inline]
pub(crate) fn is_set() -> bool {
    METER.get().is_some()
}

pub(crate) fn allocated(block: *mut u8, size: usize) {
    if let Some(meter) = METER.get() {
        outside(|| meter.allocated(block as usize, size));
    }
}

pub(crate) fn freed(block: *mut u8, size: usize) {
    if let Some(meter) = METER.get() {
        outside(|| meter.freed(block as usize, size));
    }
}
