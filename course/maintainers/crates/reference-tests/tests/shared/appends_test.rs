//! Tests that `check_appends` accepts every correct value and rejects every wrong one.

use super::appends::{check_appends, fault, nth};

/// Asserts that `value` is rejected with an error that contains `message`.
#[track_caller]
fn assert_rejected(value: &str, counts: &[usize], message: &str) {
    let fault = fault(value, counts).unwrap_or_else(|| panic!("{value:?} passed"));
    assert!(fault.contains(message), "{value:?}: {fault}");
}

#[test]
fn accepts_any_interleaving_that_keeps_each_clients_order() {
    check_appends("", &[]);
    check_appends("", &[0, 0]);
    check_appends("x 0 0 yx 0 1 y", &[2]);
    check_appends("x 1 0 yx 0 0 yx 1 1 yx 0 1 y", &[2, 2]);
    let long: String = (0..100_000).map(|j| nth(3, j)).collect();
    check_appends(&long, &[0, 0, 0, 100_000]);
}

#[test]
fn reports_a_missing_append() {
    assert_rejected("", &[1], "missing element \"x 0 0 y\"");
    assert_rejected("x 0 0 y", &[2], "missing element \"x 0 1 y\"");
    assert_rejected("x 0 1 y", &[2], "missing element \"x 0 0 y\"");
    assert_rejected(
        "x 0 0 yx 0 2 yx 1 0 y",
        &[3, 1],
        "missing element \"x 0 1 y\"",
    );
    assert_rejected("x 0 0 y", &[1, 1], "missing element \"x 1 0 y\"");
}

#[test]
fn reports_a_duplicate_append() {
    assert_rejected("x 0 0 yx 0 0 y", &[1], "duplicate element \"x 0 0 y\"");
    assert_rejected(
        "x 0 0 yx 1 0 yx 0 1 yx 1 0 y",
        &[2, 1],
        "duplicate element \"x 1 0 y\"",
    );
}

#[test]
fn reports_appends_in_the_wrong_order() {
    assert_rejected(
        "x 0 1 yx 0 0 y",
        &[2],
        "wrong order for element \"x 0 0 y\"",
    );
}

#[test]
fn reports_text_that_no_client_appended() {
    assert_rejected("x 1 0 y", &[1], "unexpected element \"x 1 0 y\"");
    assert_rejected("x 0 1 y", &[1], "unexpected element \"x 0 1 y\"");
    assert_rejected(
        "x 0 0 y ",
        &[1],
        "no client appended the text at byte 7: \" \"",
    );
    for value in [
        "x",
        "x 0",
        "x 0 0",
        "x 0 0 ",
        "x  0 y",
        "x 00 0 y",
        "x 0 +0 y",
        "x 0 0 x 0 0 y",
        "é",
        "x é 0 y",
    ] {
        assert_rejected(value, &[1], "no client appended the text at byte 0");
    }
    // A long value is truncated in the message, even if it has multibyte characters.
    let message = fault(&"é".repeat(1000), &[1]).expect("no client appends this");
    assert!(
        message.len() < 300 && message.contains("(2000 bytes)"),
        "{message}"
    );
}
