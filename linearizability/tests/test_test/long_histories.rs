//! Tests that very long histories are checked and explained in linear time.

use rustix::time::{ClockId, clock_gettime};

use super::explanations::assert_blames;
use super::*;

/// Each history here takes about a second of CPU time, unless its cost is quadratic.
const MAX_CPU_TIME: Duration = Duration::from_secs(10);

/// Runs `check`, and limits its CPU time. Unlike elapsed time, that ignores other programs.
#[track_caller]
fn assert_linear_cost(check: impl FnOnce()) {
    let cpu_time = || Duration::try_from(clock_gettime(ClockId::ThreadCPUTime)).unwrap();
    let before = cpu_time();
    check();
    let used = cpu_time() - before;
    assert!(used < MAX_CPU_TIME, "the check used {used:?} of CPU time");
}

#[test]
fn a_wrong_get_after_a_long_history_is_blamed() {
    let mut history = random_kv_history(0, 2, 500_000, 1);
    let wrong = history.iter().rposition(|op| op.input.op == KvOp::Get);
    let wrong = wrong.unwrap();
    history[wrong].output.value.push('?');
    assert_linear_cost(|| assert_blames(&history, wrong));
}

/// Asserts that `history` is linearizable, and that its last operation is blamed if it reads more.
#[track_caller]
fn assert_last_get_is_checked(mut history: Vec<KvOperation>) {
    assert_linear_cost(|| {
        let result = check_operations_timeout(&KvModel, &history, GENEROUS_TIMEOUT);
        assert_eq!(result, CheckResult::Ok);
    });
    let last = history.len() - 1;
    history[last].output.value.push('?');
    assert_linear_cost(|| assert_blames(&history, last));
}

#[test]
fn a_get_after_many_appends_is_checked() {
    for clients in [1, 2] {
        let mut history = Vec::new();
        let mut value = String::new();
        for number in 0..200_000 {
            let suffix = format!("x {number} y");
            let call = number / clients * 2;
            history.push(append("x", &suffix, call, call + 1));
            value += &suffix;
        }
        // Appends that overlap took effect in the opposite order to the one that is tried first.
        history.reverse();
        history.push(get("x", &value, 400_000, 400_001));
        assert_last_get_is_checked(history);
    }
}

#[test]
fn a_get_that_overlaps_many_puts_is_checked() {
    let numbered_put = |number: i64| put("x", &format!("x {number} y"), 2 * number, 2 * number + 1);
    let mut history = Vec::from_iter((0..50_000).map(numbered_put));
    history.push(get("x", "x 49999 y", 0, 100_000));
    assert_last_get_is_checked(history);
}
