//! Checks histories that are recorded on the virtual clock.

use history::History;
use linearizability::{CheckResult, KvInput, KvOp};
use std::process::ExitCode;
use std::time::Duration;

fn main() -> ExitCode {
    const TESTS: &[harness::Test] = &harness::tests! {
        operations_that_take_no_time_keep_their_order
    };
    harness::run_with_simulated(&[], TESTS)
}

fn operations_that_take_no_time_keep_their_order() {
    let input = |op, value: &str| KvInput {
        op,
        key: "k".to_string(),
        value: value.to_string(),
    };
    for (read, expected) in [("", CheckResult::Illegal), ("x", CheckResult::Ok)] {
        let history = History::new();
        history.record(input(KvOp::Put, "x"), |_| (String::new(), 0));
        history.record(input(KvOp::Get, ""), |_| (read.to_string(), 1));
        assert_eq!(history.check(Duration::from_secs(60)), (expected, 2));
    }
}
