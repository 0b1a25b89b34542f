//! Checks that Lab 3's tests still use the phrase with which they request a review.
//!
//! If one of these messages were reworded, the class report would silently stop listing the
//! submissions that it describes.

use std::fs;

/// The messages are about an isolated server, too few RPCs, writes without a leader, and a service
/// that runs on a single server.
const REVIEW_REQUEST_COUNT: usize = 4;

#[test]
fn the_lab_3_tests_request_reviews_with_the_graders_marker() {
    let tests_dir = grade::lab::workspace_root()
        .unwrap()
        .join("kvraft/tests/support");
    let mut count = 0;
    for entry in fs::read_dir(tests_dir).unwrap() {
        let source = fs::read_to_string(entry.unwrap().path()).unwrap_or_default();
        // Join string literals that continue on the next line.
        let joined: String = source.split("\\\n").map(str::trim_start).collect();
        count += joined.matches(grade::REVIEW_MARKER).count();
    }
    assert_eq!(
        count,
        REVIEW_REQUEST_COUNT,
        "each message that requests a review must contain {:?}",
        grade::REVIEW_MARKER
    );
}
