//! Reads what cargo says in JSON (`--message-format json`).

use crate::foreign::shortened;
use crate::verdict::Reason;
use serde_json::Value;
use std::path::PathBuf;

/// How many errors of a build are shown, and how many bytes of them.
const SHOWN_ERRORS: usize = 3;
const SHOWN_BYTES: usize = 6000;

/// Cargo's messages in a text. Other lines are ignored.
fn messages(text: &str) -> impl DoubleEndedIterator<Item = Value> {
    text.lines()
        .filter_map(|line| serde_json::from_str(line).ok())
}

/// The program of the test target with this name.
pub fn test_binary(text: &str, target: &str) -> Option<PathBuf> {
    let mut built = messages(text)
        .rev()
        .filter(|message| message["target"]["name"] == target);
    built.find_map(|message| Some(message["executable"].as_str()?.into()))
}

/// The folder in which cargo has built: what it builds for others lies in `deps` there.
pub fn build_folder(text: &str) -> Option<PathBuf> {
    let mut files = messages(text)
        .flat_map(|message| message["filenames"].as_array().cloned().unwrap_or_default());
    files.find_map(|file| Some(file.as_str()?.rsplit_once("/deps/")?.0.into()))
}

/// The compiler's first errors, the very first one in one line; if there are none, `cargo`, which is what cargo printed for
/// people.
pub fn shown_errors(text: &str, cargo: &str) -> Reason {
    let said = |error: &Value, key: &str| error[key].as_str().unwrap_or_default().to_string();
    let errors = messages(text).map(|mut message| message["message"].take());
    let errors: Vec<Value> = errors
        .filter(|error| {
            error["level"] == "error" && !said(error, "message").starts_with("aborting")
        })
        .collect();
    let Some(first) = errors.first() else {
        return format!("It does not compile:\n{}", shortened(cargo, SHOWN_BYTES)).into();
    };
    let what = said(first, "message")
        .lines()
        .next()
        .unwrap_or_default()
        .to_string();
    let mut spans = first["spans"].as_array().into_iter().flatten();
    let place = spans.find(|span| span["is_primary"] == true);
    let place = |between| {
        place.map(|span| said(span, "file_name") + between + &span["line_start"].to_string())
    };
    // "raft/src/raft.rs, line 12: "
    let begin = place(", line ").map_or(String::new(), |place| place + ": ");
    let count = match errors.len() {
        1 => String::new(),
        n => format!(" (the first of {n} errors)"),
    };
    let shown: String = errors
        .iter()
        .take(SHOWN_ERRORS)
        .map(|error| said(error, "rendered"))
        .collect();
    let shown = shortened(&shown, SHOWN_BYTES);
    let text = format!("It does not compile: {begin}{what}{count}\n{shown}");
    Reason {
        rule: Some(what),
        line: place(":"),
        ..text.into()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// `told` stands in line 7 of raft.rs.
    fn compiler_says(level: &str, told: &str) -> String {
        let span = json!({"file_name": "raft/src/raft.rs", "line_start": 7, "is_primary": true});
        let rendered = format!("{level}: {told}\n");
        let error = json!({"message": told, "level": level, "spans": [span], "rendered": rendered});
        format!(
            "{}\n",
            json!({"reason": "compiler-message", "message": error})
        )
    }

    #[test]
    fn the_first_errors_are_shown_and_warnings_are_not() {
        let mut text = compiler_says("warning", "unused");
        (0..5).for_each(|i| text += &compiler_says("error", &format!("number {i}\nmore")));
        text += &compiler_says("error", "aborting due to 5 previous errors");
        let Reason {
            rule,
            line,
            output: shown,
            ..
        } = shown_errors(&text, "");
        assert_eq!(
            (rule.as_deref(), line.as_deref()),
            (Some("number 0"), Some("raft/src/raft.rs:7"))
        );
        let first =
            "It does not compile: raft/src/raft.rs, line 7: number 0 (the first of 5 errors)\n";
        assert!(shown.starts_with(first), "{shown}");
        assert!(
            shown.contains("error: number 0\n") && shown.contains("error: number 2\n"),
            "{shown}"
        );
        assert!(
            !shown.contains("number 3") && !shown.contains("unused"),
            "{shown}"
        );
        let one = shown_errors(&compiler_says("error", "wrong"), "").output;
        assert!(
            one.starts_with("It does not compile: raft/src/raft.rs, line 7: wrong\n"),
            "{one}"
        );
        assert!(
            shown_errors("", "error: linker `cc` not found")
                .output
                .contains("linker")
        );
    }
}
