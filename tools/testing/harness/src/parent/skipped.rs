//! Tests that have `#[ignore]`, or that do not apply to the code under test.

use super::libtest::TestCase;
use crate::registry;
use std::sync::OnceLock;

static SKIPPED: OnceLock<SkippedTests> = OnceLock::new();

struct SkippedTests {
    suffix: &'static str,
    reason: &'static str,
}

/// Reports the tests whose names end with `suffix` as ignored, and prints `reason` once if any of
/// them is selected. Call this at most once, before [`run`](crate::run).
///
/// `--ignored` and [`run_test`](crate::run_test) can still run such a test, so it must fail by
/// itself if it does not apply.
pub fn skip_tests(suffix: &'static str, reason: &'static str) {
    SKIPPED.get_or_init(|| SkippedTests { suffix, reason });
}

fn reason_to_skip(test: &str) -> Option<&'static str> {
    let skipped = SKIPPED.get()?;
    test.ends_with(skipped.suffix).then_some(skipped.reason)
}

pub(super) fn is_skipped(test: &str) -> bool {
    reason_to_skip(test).is_some() || registry::is_ignored(test)
}

/// Returns the reason why the first of these tests that does not apply is skipped.
pub(super) fn find_reason(cases: &[TestCase]) -> Option<&'static str> {
    cases.iter().find_map(|case| reason_to_skip(case.name))
}
