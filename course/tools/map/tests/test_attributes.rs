//! Checks that editors can find the tests that the lab's own harness runs.
//!
//! These tests are registered in a list instead of with `#[test]`. rust-analyzer, and the harness's
//! search for tests in other packages, recognize them only by [`EDITOR_TEST_ATTRIBUTE`].

use map::{assert_no_problems, read_file, tracked_files};

const EDITOR_TEST_ATTRIBUTE: &str = "#[cfg_attr(rust_analyzer, test)]";

/// If `line` begins the definition of a top-level function, returns that function's name.
fn function_name(line: &str) -> Option<&str> {
    let signature = line.trim_start_matches("pub ").strip_prefix("fn ")?;
    signature.split('(').next()
}

#[test]
fn every_registered_test_has_the_editor_attribute() {
    let mut problems = Vec::new();
    for folder in ["labrpc/tests", "raft/tests", "kvraft/tests"] {
        let files = tracked_files(&[&format!("{folder}/*.rs")]);
        let source: String = files.iter().map(read_file).collect();
        let words: Vec<&str> = source
            .split_whitespace()
            .map(|word| word.trim_matches(['(', '"', ',']))
            .collect();

        let mut registered_count = 0;
        for (previous_line, line) in source.lines().zip(source.lines().skip(1)) {
            let Some(name) = function_name(line) else {
                continue;
            };
            // The name is a separate word in the list, but not in its own signature.
            if name.starts_with("test_") && words.contains(&name) {
                registered_count += 1;
                if previous_line != EDITOR_TEST_ATTRIBUTE {
                    problems.push(format!("{folder}: {name}"));
                }
            }
        }
        assert!(
            registered_count > 9,
            "found only {registered_count} tests in {folder}"
        );
    }
    assert_no_problems(
        &format!("add {EDITOR_TEST_ATTRIBUTE} to these tests"),
        &problems,
    );
}
