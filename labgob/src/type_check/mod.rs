//! Detects a value that is decoded as a different type than it was encoded from. Go's `gob` sends
//! types along with values, but these bytes contain none.

pub(crate) mod aliases;
pub(crate) mod checker;
pub(crate) mod fingerprint;
pub(crate) mod tracking;
pub(crate) mod typed;
