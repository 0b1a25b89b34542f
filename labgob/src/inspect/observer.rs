//! A process-wide hook that is notified of each value that is encoded or decoded. The test harness
//! uses it to see which commands and snapshots a key/value server takes from its apply channel, and
//! to let the simulator switch threads.

use std::panic::Location;
use std::sync::OnceLock;

static OBSERVER: OnceLock<fn(&Conversion<'_>)> = OnceLock::new();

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

/// Passes a conversion to the observer, if there is one.
///
/// This must not be inlined. In a crate that is instrumented for the simulator, reading the
/// observer would become a preemption point.
#[inline(never)]
#[track_caller]
pub(crate) fn notify_observer(is_encoding: bool, type_name: &'static str, payload: &[u8]) {
    if let Some(observer) = OBSERVER.get() {
        observer(&Conversion {
            is_encoding,
            type_name,
            payload,
            caller: Location::caller(),
        });
    }
}
