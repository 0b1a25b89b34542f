//! Checks that a failure report gets the details of the failure that it reports, and of no other.

use harness::record;
use history::History;
use linearizability::{KvInput, KvOp};

/// In real time, the other clients keep running while the first failure is being explained.
#[test]
fn second_failing_thread_does_not_change_the_details_of_the_first() {
    record::focus_on_text("x 1 0 y");
    let second_failure = std::thread::spawn(|| {
        record::focus_on_repeated_text("x 3 0 y");
        record::set_violated_property("Election Safety");
    });
    second_failure.join().unwrap();

    let info = record::test_info();
    assert_eq!(info.sought, "x 1 0 y");
    assert!(!info.is_repeated);
    assert_eq!(info.violated, None);
}

#[test]
fn report_searches_for_the_write_of_the_earliest_violation() {
    record::enable();
    let history = History::new();
    // The first key loses its append, and the second key then shows its append twice.
    for (key, appended, read) in [("first", "1.", ""), ("second", "2.", "2.2.")] {
        for (op, value, result) in [(KvOp::Append, appended, ""), (KvOp::Get, "", read)] {
            let input = KvInput {
                op,
                key: key.to_string(),
                value: value.to_string(),
            };
            history.record(input, |_| (result.to_string(), 0));
        }
    }
    let explanation = history.explain();
    assert!(
        explanation.starts_with("\n  first of 2 wrong keys: a get(\"first\")"),
        "{explanation}"
    );
    assert!(!explanation.contains("second"), "{explanation}");

    let info = record::test_info();
    assert_eq!(info.sought, "1.");
    assert!(!info.is_repeated);
}
