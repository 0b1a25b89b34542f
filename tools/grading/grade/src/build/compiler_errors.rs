//! Formats the compiler's errors for the student.

use crate::results::Reason;
use crate::sanitize::truncate_middle;
use lab::CargoMessages;

/// The maximum number of compiler errors that a student sees when the submission does not compile.
const MAX_SHOWN_ERRORS: usize = 3;

/// The limit on the combined size of the compiler errors that a student sees.
const MAX_SHOWN_ERROR_BYTES: usize = 6000;

/// How the compiler reports a module without a file. The second form is for one with `#[path]`.
const MISSING_MODULE_MESSAGES: [&str; 2] = ["file not found for module", "couldn't read"];

/// Returns all of the compiler's errors, as it would print them.
pub fn render_errors(stdout: &str) -> String {
    let messages = CargoMessages::parse(stdout);
    let errors = messages.errors().iter();
    errors.map(|error| error.rendered.as_str()).collect()
}

/// Explains a failed build with a one-line summary of the first error in the source code, followed
/// by the first few errors in full. Returns `None` if the compiler reported no such error.
pub fn describe_source_errors(stdout: &str) -> Option<Reason> {
    let messages = CargoMessages::parse(stdout);
    let all_errors = messages.errors().iter();
    let errors: Vec<_> = all_errors.filter(|error| error.is_in_source).collect();
    let first_error = errors.first()?;

    let message = first_error.message.lines().next().unwrap_or_default();
    let mut summary = "It does not compile: ".to_string();
    let mut location = None;
    if let Some((file, line)) = &first_error.location {
        summary += &format!("{file}, line {line}: ");
        location = Some(format!("{file}:{line}"));
    }
    summary += message;
    let mut details = String::new();
    if MISSING_MODULE_MESSAGES
        .iter()
        .any(|start| message.starts_with(start))
    {
        // The compiler's advice is to create the file, but the student already has it.
        summary += ". The submission lacks this module. Pack it with `make handin`.";
    } else {
        if errors.len() > 1 {
            summary += &format!(" (the first of {} errors)", errors.len());
        }
        let shown = errors.iter().take(MAX_SHOWN_ERRORS);
        let rendered: String = shown.map(|error| error.rendered.as_str()).collect();
        details = truncate_middle(&rendered, MAX_SHOWN_ERROR_BYTES);
    }
    Some(Reason {
        rule: Some(message.to_string()),
        line: location,
        ..Reason::from(format!("{summary}\n{details}"))
    })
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
