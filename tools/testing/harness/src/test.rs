//! The type of a test, and a macro for listing tests.

/// A test's name and the function that runs it.
pub type Test = (&'static str, fn());

/// Builds an array of [`Test`]s from function names that are separated by whitespace. A function
/// may return a `Result`. If it has `#[test]`, its attributes still count.
#[macro_export]
macro_rules! tests {
    ($($test:ident)*) => {
        [$((stringify!($test), (|| $crate::registry::check_result($test())) as fn())),*]
    };
}
