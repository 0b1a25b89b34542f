//! Lets a failed test show encoded values. The Go lab has no equivalent.

pub(crate) mod describe;
pub(crate) mod listener;
pub(crate) mod observer;
mod probe;
