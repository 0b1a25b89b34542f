//! The hook through which a test follows what is encoded and decoded. The Go lab has no equivalent.

use crate::describe::Describer;
use crate::error::Error;
use std::panic::Location;
use std::sync::{Mutex, OnceLock, PoisonError};

// These are statics, because a solution passes no context to labgob.
static OPTIONS: OnceLock<TrackingOptions> = OnceLock::new();
/// The message of the last value that each caller could not decode.
static REFUSALS: Mutex<Vec<(&Location<'_>, String)>> = Mutex::new(Vec::new());

/// The settings of [`track_types`].
#[derive(Clone, Copy, Debug)]
pub struct TrackingOptions {
    /// Whether to check the values that the code at this location decodes. By default, all are
    /// checked. A value is also checked if the location is unknown, as in `.map(labgob::decode)`.
    pub is_checked: fn(&Location<'_>) -> bool,
    /// Runs the bookkeeping. The full handout uses this to hide it from its simulator.
    pub run: fn(&mut dyn FnMut()),
    /// Is called for each value, on the thread that encoded or decoded it.
    pub observe: fn(&Conversion<'_>),
}

impl Default for TrackingOptions {
    fn default() -> TrackingOptions {
        TrackingOptions {
            is_checked: |_| true,
            run: |bookkeeping| bookkeeping(),
            observe: |_| {},
        }
    }
}

/// A value that was just encoded or decoded.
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
    /// The describer of the value's type, if the value was decoded without an error.
    pub describer: Option<Describer>,
}

/// Makes [`decode`](crate::decode) and [`LabDecoder`](crate::LabDecoder) report
/// [type mismatches](crate#type-mismatches) from now on. Only the first call has an effect.
///
/// Call this only if every value that the process decodes is also encoded by it, after this call.
/// That is true of a test, but not of a server that reads its state from a real disk.
pub fn track_types(options: TrackingOptions) {
    OPTIONS.get_or_init(|| options);
}

/// Returns a note for each place where a checked value could not be decoded, because a solution may
/// discard the error. A failed test prints these. Errors that its `failure` quotes are left out, as
/// is an input that ended between two values.
pub fn describe_refusals(failure: &str) -> String {
    let mut notes = String::new();
    for (caller, message) in &*REFUSALS.lock().unwrap_or_else(PoisonError::into_inner) {
        if !failure.contains(message.lines().next().unwrap_or_default()) {
            notes += &format!("  note: earlier, {message}\n");
            if !is_unknown(caller) {
                notes += &format!("  at {}:{}\n", caller.file(), caller.line());
            }
        }
    }
    notes
}

/// Returns the options, if [`track_types`] was called. If this were inlined, the full handout's
/// simulator could switch threads where a solution reads the static.
#[inline(never)]
pub(crate) fn options() -> Option<&'static TrackingOptions> {
    OPTIONS.get()
}

/// Runs `bookkeeping` if the values that `caller` decodes are checked.
pub(crate) fn run_if_checked(caller: &Location<'_>, bookkeeping: &mut dyn FnMut()) {
    if let Some(options) = options()
        && ((options.is_checked)(caller) || is_unknown(caller))
    {
        (options.run)(bookkeeping);
    }
}

pub(crate) fn record_refusal(caller: &'static Location<'static>, error: &Error) {
    run_if_checked(caller, &mut || {
        let mut refusals = REFUSALS.lock().unwrap_or_else(PoisonError::into_inner);
        refusals.retain(|(earlier, _)| *earlier != caller);
        refusals.push((caller, error.to_string()));
    });
}

/// Returns whether `caller` only stands in for code that passed a function of this crate as a
/// value. Rust then reports a location in std, or in this crate if it was a function pointer.
fn is_unknown(caller: &Location<'_>) -> bool {
    #[track_caller]
    fn caller_file() -> &'static str {
        Location::caller().file()
    }
    fn call_as_value(function: impl FnOnce() -> &'static str) -> &'static str {
        function()
    }
    caller.file() == call_as_value(caller_file) || caller.file().ends_with("labgob.rs")
}
