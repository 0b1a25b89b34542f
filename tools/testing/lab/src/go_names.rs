//! The names that the tests have in the Go lab.

/// Returns the Go name of a test function, such as `TestSnapshotRPC3B` for `test_snapshot_rpc_3b`.
/// The three tests that Go's `TestOnePartition3A` was split into all have that name.
pub fn go_test_name(function: &str) -> String {
    if function.starts_with("test_one_partition_") && function.ends_with("_3a") {
        return "TestOnePartition3A".to_string();
    }
    let mut name = String::new();
    for word in function.split('_') {
        if word == "rpc" || word.starts_with(|c: char| c.is_ascii_digit()) {
            name += &word.to_uppercase();
        } else {
            let mut letters = word.chars();
            name.extend(letters.next().map(|first| first.to_ascii_uppercase()));
            name.extend(letters);
        }
    }
    name
}
