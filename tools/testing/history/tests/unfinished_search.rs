//! Checks that no operation is blamed if the search for the wrong one runs out of time. This has a
//! process of its own, because a process has only one recording.

use harness::record::{self, Focus};
use history::History;
use linearizability::{KvInput, KvOp};
use std::sync::Barrier;
use std::thread;

const APPEND_COUNT: usize = 14;

fn make_input(op: KvOp, value: &str) -> KvInput {
    KvInput {
        op,
        key: "k".to_string(),
        value: value.to_string(),
    }
}

#[test]
fn failure_has_no_focus() {
    record::enable();
    let history = History::new();
    // The put hides the order of the overlapping appends, so the checker has to try every order.
    let barrier = Barrier::new(APPEND_COUNT);
    let append = |number: usize| {
        history.record(make_input(KvOp::Append, &format!("{number}.")), |_| {
            barrier.wait();
            (String::new(), 0)
        });
    };
    thread::scope(|scope| {
        for number in 0..APPEND_COUNT {
            scope.spawn(move || append(number));
        }
    });
    history.record(make_input(KvOp::Put, "z"), |_| (String::new(), 0));
    history.record(make_input(KvOp::Get, ""), |_| ("z?".to_string(), 0));
    record::set_failure_focus(Focus::Operation(0));

    assert_eq!(
        history.explain(),
        "\n  the search for the wrong operation timed out"
    );
    assert_eq!(record::failure_focus(None), None);
}
