//! Checks that a read anomaly is reported only when it is certain.

use history::{History, ReadAnomaly, find_read_anomaly};
use linearizability::{CheckResult, KvInput, KvOp, KvOutput, Operation};

fn make_operation(op: KvOp, value: &str, call: i64, ret: i64) -> Operation<KvInput, KvOutput> {
    let written = if op == KvOp::Get { "" } else { value };
    let read = if op == KvOp::Get { value } else { "" };
    let input = KvInput {
        op,
        key: "k".to_string(),
        value: written.to_string(),
    };
    Operation {
        input,
        call,
        output: KvOutput {
            value: read.to_string(),
        },
        ret,
    }
}

/// Describes the anomaly in a get that runs from time 50 to time 60 and returns `result`. Each
/// write is given as its kind, its value, its call time and its return time.
fn describe_get_anomaly(writes: &[(KvOp, &str, i64, i64)], result: &str) -> Option<String> {
    let writes: Vec<_> = writes
        .iter()
        .map(|(op, value, call, ret)| make_operation(*op, value, *call, *ret))
        .collect();
    let get = make_operation(KvOp::Get, result, 50, 60);
    let same_key: Vec<&Operation<KvInput, KvOutput>> = writes.iter().chain([&get]).collect();
    find_read_anomaly(&same_key, &get).map(|anomaly| match anomaly {
        ReadAnomaly::Unseen(write) => format!("unseen {}", write.input.value),
        ReadAnomaly::Repeated(value) => format!("repeated {value}"),
    })
}

#[test]
fn missing_acknowledged_write_is_reported() {
    use KvOp::{Append, Put};
    assert_eq!(
        describe_get_anomaly(&[(Append, "1.", 0, 10)], "").as_deref(),
        Some("unseen 1.")
    );
    assert_eq!(
        describe_get_anomaly(
            &[
                (Put, "9.", 0, 5),
                (Put, "11.", 10, 20),
                (Append, "15.", 8, 30)
            ],
            "9.15."
        )
        .as_deref(),
        Some("unseen 11.")
    );
    // If several writes are missing, the latest is reported.
    let both = describe_get_anomaly(&[(Append, "1.", 0, 10), (Append, "2.", 11, 20)], "");
    assert_eq!(both.as_deref(), Some("unseen 2."));
}

#[test]
fn write_that_a_get_may_legally_miss_is_not_reported() {
    use KvOp::{Append, Put};
    // The write is visible, or was not acknowledged in time, or may have been overwritten by a put.
    assert_eq!(describe_get_anomaly(&[(Append, "1.", 0, 10)], "1."), None);
    assert_eq!(describe_get_anomaly(&[(Append, "1.", 0, 50)], ""), None);
    assert_eq!(
        describe_get_anomaly(&[(Append, "1.", 0, 10), (Put, "", 5, 100)], ""),
        None
    );
    assert_eq!(
        describe_get_anomaly(&[(Append, "1.", 0, 10), (Put, "2.", 40, 100)], "2."),
        None
    );
    // A put before the write, or after the get, cannot have overwritten it.
    assert!(describe_get_anomaly(&[(Append, "1.", 10, 20), (Put, "2.", 0, 9)], "2.").is_some());
    assert!(describe_get_anomaly(&[(Append, "1.", 10, 20), (Put, "2.", 61, 70)], "2.").is_some());
}

#[test]
fn duplicated_value_is_reported() {
    use KvOp::Append;
    let writes = [(Append, "1.", 0, 10), (Append, "21.", 0, 10)];
    assert_eq!(
        describe_get_anomaly(&writes, "1.21.1.").as_deref(),
        Some("repeated 1.")
    );
    assert_eq!(describe_get_anomaly(&writes, "21.1."), None);
    // The value really was written twice, or the boundaries between values are ambiguous.
    assert_eq!(
        describe_get_anomaly(&[(Append, "1.", 0, 10), (Append, "1.", 0, 10)], "1.1."),
        None
    );
    assert_eq!(
        describe_get_anomaly(&[(Append, "1", 0, 10), (Append, "11", 0, 10)], "111"),
        None
    );
}

#[test]
fn explanation_is_empty_when_not_recording() {
    let history = History::new();
    let input = |op, value: &str| KvInput {
        op,
        key: "k".to_string(),
        value: value.to_string(),
    };
    history.record(input(KvOp::Put, "1."), |_| (String::new(), 0));
    history.record(input(KvOp::Get, ""), |_| ("2.".to_string(), 1));
    let (result, operations) = history.check(std::time::Duration::MAX);
    assert!(result == CheckResult::Illegal && operations == 2);
    assert_eq!(history.explain(), "");
}
