//! The kind of failure that no delay can cause.

use std::cell::Cell;

thread_local! {
    /// The panic's payload stays a string, so that Rust can print it and `#[should_panic]` can
    /// match it. The panic hook reads the kind from here.
    static IS_RAISED: Cell<bool> = const { Cell::new(false) };
}

/// The message of a failure that correct code cannot have on any machine, such as a wrong value or
/// two leaders in one term. A busy machine never excuses it.
///
/// A check that depends on time, or on a leader staying in office, uses `assert!` instead.
pub struct WrongResult(pub String);

impl WrongResult {
    /// Fails the test by panicking.
    #[track_caller]
    pub fn raise(self) -> ! {
        IS_RAISED.set(true);
        panic!("{}", self.0)
    }

    /// In a panic hook, returns whether the panic came from [`WrongResult::raise`].
    pub fn is_raised() -> bool {
        IS_RAISED.get()
    }
}

/// Like `assert!`, but the failure is a [`WrongResult`].
#[macro_export]
macro_rules! assert_correct {
    ($condition:expr, $($message:tt)+) => {
        let is_correct: bool = $condition;
        if !is_correct {
            $crate::WrongResult(format!($($message)+)).raise();
        }
    };
}
