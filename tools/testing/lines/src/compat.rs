//! Deprecated aliases for the names that earlier releases exported.

use crate::log_line::{LogSource, ServerState, strip_continuation_prefix};

#[doc(hidden)]
#[deprecated(note = "renamed to `LogSource`")]
pub type Who = LogSource;

#[doc(hidden)]
#[deprecated(note = "renamed to `ServerState`")]
pub type State = ServerState;

#[doc(hidden)]
#[deprecated(note = "renamed to `strip_continuation_prefix`")]
pub fn continuation(line: &str) -> Option<&str> {
    strip_continuation_prefix(line)
}
