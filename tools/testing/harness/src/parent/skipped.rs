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

pub(super) fn reason_to_skip(test: &str) -> Option<&'static str> {
    let skipped = SKIPPED.get()?;
    test.ends_with(skipped.suffix).then_some(skipped.reason)
}

pub(super) fn is_skipped(test: &str) -> bool {
    reason_to_skip(test).is_some() || registry::is_ignored(test)
}

pub(super) fn mark_ignored(cases: &mut [TestCase]) {
    for case in cases {
        case.is_ignored |= is_skipped(case.name);
    }
}

pub(super) fn print_reason(selected: &[&str]) {
    if let Some(reason) = selected.iter().find_map(|test| reason_to_skip(test)) {
        eprintln!("note: {reason}");
    }
}
