//! Process-wide hooks that are notified of each value that is encoded or decoded.
//!
//! One is for any program or test. The test harness has another, with which it sees the commands
//! and snapshots that a key/value server applies, and lets the simulator switch threads.

use std::panic::Location;
use std::sync::OnceLock;

static OBSERVER: OnceLock<fn(&Conversion<'_>)> = OnceLock::new();
static HARNESS_OBSERVER: OnceLock<fn(&Conversion<'_>)> = OnceLock::new();

/// A value that was just encoded, or is about to be decoded.
#[derive(Clone, Copy, Debug)]
pub struct Conversion<'a> {
    /// Whether the value was encoded, as opposed to decoded.
    pub is_encoding: bool,
    /// The value's type, as [`std::any::type_name`] reports it.
    pub type_name: &'static str,
    /// The encoded value, without its length prefix.
    pub payload: &'a [u8],
    /// The code that called this crate.
    pub caller: &'static Location<'static>,
}

/// Installs a function that is called for every conversion, on the converting thread. It must not
/// block. Only the first call has an effect.
pub fn set_observer(observer: fn(&Conversion<'_>)) {
    OBSERVER.get_or_init(|| observer);
}

/// Like [`set_observer`], but leaves that observer to the test.
#[doc(hidden)]
pub fn set_harness_observer(observer: fn(&Conversion<'_>)) {
    HARNESS_OBSERVER.get_or_init(|| observer);
}

/// Passes a conversion to the observers, if there are any.
///
/// This must not be inlined. In a crate that is instrumented for the simulator, reading the
/// observer would become a preemption point.
#[inline(never)]
#[track_caller]
pub(crate) fn notify_observer(is_encoding: bool, type_name: &'static str, payload: &[u8]) {
    let conversion = Conversion {
        is_encoding,
        type_name,
        payload,
        caller: Location::caller(),
    };
    if let Some(observer) = OBSERVER.get() {
        observer(&conversion);
    }
    if let Some(observer) = HARNESS_OBSERVER.get() {
        observer(&conversion);
    }
}
