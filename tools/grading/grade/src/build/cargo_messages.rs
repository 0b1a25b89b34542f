//! Parses the output of `cargo build --message-format json`.

use crate::results::Reason;
use crate::sanitize::truncate_middle;
use serde_json::Value;
use std::path::PathBuf;

/// The maximum number of compiler errors that a student sees when the submission does not compile.
const MAX_SHOWN_ERRORS: usize = 3;

/// The limit on the combined size of the compiler errors that a student sees.
const MAX_SHOWN_ERROR_BYTES: usize = 6000;

/// Parses cargo's output as one JSON message per line. Lines that are not valid JSON are skipped.
fn parse_messages(stdout: &str) -> impl DoubleEndedIterator<Item = Value> {
    stdout
        .lines()
        .filter_map(|line| serde_json::from_str(line).ok())
}

/// Returns the path of the executable that cargo built for the target named `target`.
pub fn find_executable(stdout: &str, target: &str) -> Option<PathBuf> {
    parse_messages(stdout)
        .rev()
        .filter(|message| message["target"]["name"] == target)
        .find_map(|message| message["executable"].as_str().map(PathBuf::from))
}

/// Returns the directory that contains cargo's `deps` directory, usually `target/debug`.
pub fn find_build_dir(stdout: &str) -> Option<PathBuf> {
    for message in parse_messages(stdout) {
        let artifacts = message["filenames"].as_array().into_iter().flatten();
        for path in artifacts.filter_map(Value::as_str) {
            if let Some((build_dir, _)) = path.rsplit_once("/deps/") {
                return Some(build_dir.into());
            }
        }
    }
    None
}

/// Returns the compiler's diagnostics that are errors.
fn parse_errors(stdout: &str) -> impl Iterator<Item = Value> {
    parse_messages(stdout)
        .map(|mut message| message["message"].take())
        .filter(|diagnostic| diagnostic["level"] == "error")
}

/// Returns whether `error` is about the source code. Such an error has a location or an error code,
/// unlike one about the linker or an output file.
fn is_source_error(error: &Value) -> bool {
    let has_location = error["spans"]
        .as_array()
        .is_some_and(|spans| !spans.is_empty());
    has_location || !error["code"].is_null()
}

/// Returns all of the compiler's errors, as it would print them.
pub fn render_errors(stdout: &str) -> String {
    parse_errors(stdout)
        .map(|error| string_field(&error, "rendered").to_string())
        .collect()
}

/// Explains a failed build with a one-line summary of the first error in the source code, followed
/// by the first few errors in full. Returns `None` if the compiler reported no such error.
pub fn describe_source_errors(stdout: &str) -> Option<Reason> {
    let errors: Vec<Value> = parse_errors(stdout).filter(is_source_error).collect();
    let first_error = errors.first()?;

    let message = string_field(first_error, "message");
    let message = message.lines().next().unwrap_or_default();
    let mut summary = "It does not compile: ".to_string();
    let mut location = None;
    let mut spans = first_error["spans"].as_array().into_iter().flatten();
    if let Some(span) = spans.find(|span| span["is_primary"] == true) {
        let file = string_field(span, "file_name");
        let line = &span["line_start"];
        summary += &format!("{file}, line {line}: ");
        location = Some(format!("{file}:{line}"));
    }
    summary += message;
    if errors.len() > 1 {
        summary += &format!(" (the first of {} errors)", errors.len());
    }

    let rendered: String = errors
        .iter()
        .take(MAX_SHOWN_ERRORS)
        .map(|error| string_field(error, "rendered"))
        .collect();
    let details = truncate_middle(&rendered, MAX_SHOWN_ERROR_BYTES);
    Some(Reason {
        rule: Some(message.to_string()),
        line: location,
        ..Reason::from(format!("{summary}\n{details}"))
    })
}

/// Returns the string `object[key]`, or an empty string if there is none.
fn string_field<'a>(object: &'a Value, key: &str) -> &'a str {
    object[key].as_str().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Returns cargo's JSON line for a compiler diagnostic at line 7 of raft.rs.
    fn diagnostic_line(level: &str, message: &str) -> String {
        let diagnostic = json!({
            "message": message,
            "level": level,
            "spans": [{ "file_name": "raft/src/raft.rs", "line_start": 7, "is_primary": true }],
            "rendered": format!("{level}: {message}\n"),
        });
        let line = json!({ "reason": "compiler-message", "message": diagnostic });
        format!("{line}\n")
    }

    #[test]
    fn shows_the_first_errors_and_no_warnings() {
        let mut stdout = diagnostic_line("warning", "unused");
        for i in 0..5 {
            stdout += &diagnostic_line("error", &format!("number {i}\nmore"));
        }
        let summary = json!({ "level": "error", "message": "aborting", "spans": [] });
        stdout += &json!({ "message": summary }).to_string();

        let reason = describe_source_errors(&stdout).unwrap();
        assert_eq!(reason.rule.as_deref(), Some("number 0"));
        assert_eq!(reason.line.as_deref(), Some("raft/src/raft.rs:7"));
        let expected = "\
It does not compile: raft/src/raft.rs, line 7: number 0 (the first of 5 errors)
error: number 0\nmore
error: number 1\nmore
error: number 2\nmore
";
        assert_eq!(reason.output, expected);
    }

    #[test]
    fn omits_the_count_for_a_single_error() {
        let reason = describe_source_errors(&diagnostic_line("error", "wrong")).unwrap();
        assert_eq!(
            reason.text,
            "It does not compile: raft/src/raft.rs, line 7: wrong"
        );
    }
}
