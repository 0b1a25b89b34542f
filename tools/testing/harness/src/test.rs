//! The type of a test.

/// A test's name and the function that runs it.
pub type Test = (&'static str, fn());
