//! The `main` functions of test binaries. Each one acts as either the parent or the child.

use crate::protocol::{self, USAGE_EXIT_CODE};
use crate::test::Test;
use crate::{child, parent, registry};
use std::process::ExitCode;
use std::time::Duration;

/// Builds an array of [`Test`]s from function names that are separated by whitespace. A function
/// may return a `Result`. If it has `#[test]`, its attributes still count.
#[macro_export]
macro_rules! tests {
    ($($test:ident)*) => {
        [$((stringify!($test), (|| $crate::registry::check_result($test())) as fn())),*]
    };
}

/// Runs the tests that the command line selects, among `tests` and the functions that have
/// `#[test]`. Call this from a test binary's `main`.
pub fn run(tests: &'static [Test]) -> ExitCode {
    run_with_time_limit(lab::DEFAULT_TIME_LIMIT, tests, &[])
}

/// Like [`run`], but always simulates `tests`, as if they had `#[test(simulated)]`.
pub fn run_simulated(tests: &'static [Test]) -> ExitCode {
    run_with_time_limit(lab::DEFAULT_TIME_LIMIT, &[], tests)
}

/// Runs both ordinary and simulated tests, and uses `default_limit` as the time limit of any test
/// for which the grading rubric sets none.
pub fn run_with_time_limit(
    default_limit: Duration,
    tests: &'static [Test],
    simulated: &'static [Test],
) -> ExitCode {
    let (tests, simulated) = registry::all_tests(tests, simulated);
    if is_child() {
        return child::run(default_limit, &[tests, simulated].concat());
    }
    match parent::run(default_limit, &tests, &simulated) {
        Ok(exit_code) => exit_code,
        Err(error) => {
            eprintln!("{error}");
            ExitCode::from(USAGE_EXIT_CODE)
        }
    }
}

/// Returns whether the harness started this process to run a single test.
///
/// If so, [`run`] ignores the command line and runs the test that the parent process requests.
pub fn is_child() -> bool {
    std::env::var_os(protocol::CHILD_ENV_VAR).is_some()
}
