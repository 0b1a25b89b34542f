//! Process-wide hooks that are notified of each value that is encoded or decoded.
//!
//! One is for any program or test. The full handout's harness has another, with which it sees the
//! commands and snapshots that a key/value server applies, and lets its simulator switch threads.

use crate::inspect::describe::Describer;
use std::cell::Cell;
use std::panic::Location;
use std::sync::OnceLock;

static OBSERVER: OnceLock<fn(&Conversion<'_>)> = OnceLock::new();
static HARNESS_OBSERVER: OnceLock<fn(&Conversion<'_>)> = OnceLock::new();

thread_local! {
    /// The describer of the value that this thread is passing to the harness's observer, if it is
    /// about to decode that value. [`Conversion`] is public, and so cannot gain a field for it.
    static DESCRIBER: Cell<Option<Describer>> = const { Cell::new(None) };
}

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

/// Inside the harness's observer, returns the describer of the value that is about to be decoded.
/// Returns `None` for a value that was encoded.
#[doc(hidden)]
pub fn observed_describer() -> Option<Describer> {
    DESCRIBER.get()
}

/// Passes a conversion to the observers, if there are any. Only a value that is about to be decoded
/// has a `describer`.
///
/// This must not be inlined. The full handout's simulator could otherwise switch threads where a
/// solution reads the observer.
#[inline(never)]
#[track_caller]
pub(crate) fn notify_observer(
    describer: Option<Describer>,
    type_name: &'static str,
    payload: &[u8],
) {
    let conversion = Conversion {
        is_encoding: describer.is_none(),
        type_name,
        payload,
        caller: Location::caller(),
    };
    if let Some(observer) = OBSERVER.get() {
        observer(&conversion);
    }
    if let Some(observer) = HARNESS_OBSERVER.get() {
        DESCRIBER.set(describer);
        observer(&conversion);
    }
}
