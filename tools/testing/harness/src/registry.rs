//! The tests that have the `#[test]` of `test-attribute`. Only macros use the public items.

use crate::test::Test;
use std::process::{ExitCode, Termination};

pub use inventory::submit;

/// A function with the attribute.
pub struct RegisteredTest {
    /// Its name and its body.
    pub test: Test,
    /// The path of its module.
    pub module: &'static str,
    /// The line on which it is defined.
    pub line: u32,
    /// Whether it has `#[test(simulated)]`.
    pub is_simulated: bool,
    /// Whether it has `#[ignore]`.
    pub is_ignored: bool,
}

inventory::collect!(RegisteredTest);

/// Panics if a test has returned an error.
#[track_caller]
pub fn check_result(result: impl Termination) {
    // `report` prints the error.
    let has_passed = result.report() == ExitCode::SUCCESS;
    assert!(has_passed, "the test returned an error");
}

/// Returns the ordinary and the simulated tests of this binary. Each list starts with the given
/// tests. The registered ones follow module by module, in the order of the source, with the extra
/// tests last. A test with `#[test(simulated)]` is simulated even if it is among `tests`.
pub(crate) fn all_tests(tests: &[Test], simulated: &[Test]) -> (Vec<Test>, Vec<Test>) {
    let is_listed = |name| tests.iter().chain(simulated).any(|test| test.0 == name);
    let mut registered = Vec::from_iter(inventory::iter::<RegisteredTest>);
    registered.retain(|entry| !is_listed(entry.test.0));
    registered.sort_by_key(|entry| (entry.test.0.ends_with("_extra"), entry.module, entry.line));

    let others = registered.iter().map(|entry| &entry.test);
    let is_ordinary = |test: &Test| !find(test.0).is_some_and(|entry| entry.is_simulated);
    let (tests, marked) = tests.iter().chain(others).copied().partition(is_ordinary);
    (tests, [simulated, &marked].concat())
}

/// Returns whether the test with this name has `#[ignore]`.
pub(crate) fn is_ignored(name: &str) -> bool {
    find(name).is_some_and(|entry| entry.is_ignored)
}

fn find(name: &str) -> Option<&'static RegisteredTest> {
    let mut registered = inventory::iter::<RegisteredTest>.into_iter();
    registered.find(|entry| entry.test.0 == name)
}
