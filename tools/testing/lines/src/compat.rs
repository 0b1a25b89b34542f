//! Deprecated aliases for the names that earlier releases exported.

use crate::log_line::{ServerState, strip_continuation_prefix};

// This is a re-export, because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::log_line::LogSource as Who;

#[doc(hidden)]
#[deprecated(note = "renamed to `ServerState`")]
pub type State = ServerState;

#[doc(hidden)]
#[deprecated(note = "renamed to `strip_continuation_prefix`")]
pub fn continuation(line: &str) -> Option<&str> {
    strip_continuation_prefix(line)
}
