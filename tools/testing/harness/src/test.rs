//! The type of a test, and a list of tests.

/// A test: the name of its function, and the function.
pub type Test = (&'static str, fn());

/// A list of tests: these functions, with their names.
#[macro_export]
macro_rules! tests {
    ($($test:ident)*) => { [$((stringify!($test), $test as fn())),*] };
}
