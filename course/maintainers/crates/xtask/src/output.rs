//! What a command printed, and assertions about it.

use anyhow::{Context as _, Error, Result, anyhow};
use regex_lite::Regex;
use serde_json::Value;

/// How much of a command's output a failed assertion shows.
const TAIL_LINES: usize = 60;
const MAX_LINE_CHARS: usize = 300;

pub struct Output {
    /// Standard output and standard error, in the order in which they were written.
    pub text: String,
    /// The exit code, or `None` if the command was killed or is still running.
    pub code: Option<i32>,
}

impl Output {
    /// Wraps a part of some output or a file's contents, to make assertions about it.
    pub fn from_text(text: impl Into<String>) -> Output {
        Output {
            text: text.into(),
            code: None,
        }
    }

    pub fn is_success(&self) -> bool {
        self.code == Some(0)
    }

    /// Returns an error that shows the end of the output, and then the message.
    pub fn error(&self, message: impl AsRef<str>) -> Error {
        let lines: Vec<&str> = self.text.lines().collect();
        let mut shown = String::new();
        for line in &lines[lines.len().saturating_sub(TAIL_LINES)..] {
            shown.push_str("| ");
            shown.extend(line.chars().take(MAX_LINE_CHARS));
            shown.push('\n');
        }
        anyhow!("{shown}{}", message.as_ref())
    }

    pub fn ensure(&self, condition: bool, message: impl AsRef<str>) -> Result<()> {
        if condition {
            Ok(())
        } else {
            Err(self.error(message))
        }
    }

    pub fn assert_contains(&self, text: &str) -> Result<()> {
        let message = format!("expected the output to contain: {text}");
        self.ensure(self.text.contains(text), message)
    }

    pub fn assert_lacks(&self, text: &str) -> Result<()> {
        let message = format!("expected the output not to contain: {text}");
        self.ensure(!self.text.contains(text), message)
    }

    /// Returns the first line that matches, or fails if there is none.
    pub fn assert_matches(&self, pattern: &str) -> Result<&str> {
        self.find_line(&compile_regex(pattern)?)
            .ok_or_else(|| self.error(format!("expected a line that matches: {pattern}")))
    }

    pub fn find_line(&self, regex: &Regex) -> Option<&str> {
        self.text.lines().find(|line| regex.is_match(line))
    }

    /// Returns the rest of the first line that starts with `prefix`.
    pub fn text_after(&self, prefix: &str) -> Option<&str> {
        self.text.lines().find_map(|line| line.strip_prefix(prefix))
    }

    pub fn count_lines_with(&self, text: &str) -> usize {
        self.text.lines().filter(|line| line.contains(text)).count()
    }

    /// Returns the JSON objects that fill a line each, and ignores all other lines.
    pub fn json_lines(&self) -> Vec<Value> {
        self.text
            .lines()
            .filter_map(|line| serde_json::from_str(line).ok())
            .filter(Value::is_object)
            .collect()
    }
}

pub fn compile_regex(pattern: &str) -> Result<Regex> {
    Regex::new(pattern).with_context(|| format!("invalid regular expression {pattern}"))
}
