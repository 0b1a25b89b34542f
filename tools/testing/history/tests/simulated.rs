//! Checks histories that are recorded on the virtual clock.

use history::History;
use linearizability::{CheckResult, KvInput, KvOp};
use std::process::ExitCode;
use std::time::Duration;

fn main() -> ExitCode {
    const TESTS: &[harness::Test] = &harness::tests! {
        operations_that_take_no_time_keep_their_order violation_shows_soon_after_it_happens
        read_of_a_pending_write_is_no_violation
    };
    harness::run_simulated(TESTS)
}

fn input(op: KvOp, value: &str) -> KvInput {
    KvInput {
        op,
        key: "k".to_string(),
        value: value.to_string(),
    }
}

fn violation_shows_soon_after_it_happens() {
    for wrong_read in [0, 7, 80, 800] {
        let history = History::new();
        let noticed = (0..1000).find(|number| {
            let read = if *number == wrong_read { "x" } else { "" };
            history.record_pending(0, input(KvOp::Get, ""), |_| (read.to_string(), 0));
            history.has_violation()
        });
        let soon = wrong_read..=wrong_read + wrong_read / 8 + 1;
        assert!(noticed.is_some_and(|n| soon.contains(&n)), "{noticed:?}");
    }
}

fn read_of_a_pending_write_is_no_violation() {
    let history = History::new();
    history.record_pending(0, input(KvOp::Put, "x"), |_| {
        history.record_pending(1, input(KvOp::Get, ""), |_| ("x".to_string(), 1));
        assert!(!history.has_violation());
        (String::new(), 0)
    });
}

fn operations_that_take_no_time_keep_their_order() {
    for (read, expected) in [("", CheckResult::Illegal), ("x", CheckResult::Ok)] {
        let history = History::new();
        history.record(input(KvOp::Put, "x"), |_| (String::new(), 0));
        history.record(input(KvOp::Get, ""), |_| (read.to_string(), 1));
        assert_eq!(history.check(Duration::from_secs(60)), (expected, 2));
    }
}
