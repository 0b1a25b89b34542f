//! Generates every change of one line that a few fixed rules allow.

use sha2::{Digest, Sha256};
use std::fmt;

const REPLACEMENTS: [(&str, &str); 20] = [
    (" == ", " != "),
    (" != ", " == "),
    (" < ", " <= "),
    (" < ", " > "),
    (" <= ", " < "),
    (" <= ", " > "),
    (" > ", " >= "),
    (" > ", " < "),
    (" >= ", " > "),
    (" >= ", " < "),
    (" && ", " || "),
    (" || ", " && "),
    (" + 1", ""),
    (" - 1", ""),
    (" + ", " - "),
    (" - ", " + "),
    (".min(", ".max("),
    (".max(", ".min("),
    ("true", "false"),
    ("false", "true"),
];

/// A file that rustfmt has formatted.
pub struct SourceFile {
    pub path: &'static str,
    lines: Vec<SourceLine>,
}

struct SourceLine {
    text: String,
    /// The function that the line is part of.
    function: Option<String>,
    is_in_body: bool,
}

impl SourceFile {
    pub fn new(path: &'static str, text: &str) -> SourceFile {
        let mut lines = Vec::new();
        let mut function = None;
        let mut closing_line = String::new();
        let mut is_in_body = false;
        for line in text.lines() {
            let code = line.trim_start();
            if let Some(signature) = code.trim_start_matches("pub ").strip_prefix("fn ") {
                function = signature.split(['(', '<']).next().map(String::from);
                closing_line = format!("{}}}", &line[..line.len() - code.len()]);
            }
            lines.push(SourceLine {
                text: line.to_string(),
                function: function.clone(),
                is_in_body,
            });
            if line == closing_line {
                function = None;
            }
            is_in_body = function.is_some() && (is_in_body || line.ends_with('{'));
        }
        SourceFile { path, lines }
    }

    pub fn lines(&self) -> impl Iterator<Item = &str> {
        self.lines.iter().map(|line| &*line.text)
    }

    /// Returns the function that has this line. The first line is number 1.
    pub fn function_at(&self, line_number: usize) -> Option<&str> {
        let line = self.lines.get(line_number.checked_sub(1)?)?;
        line.function.as_deref()
    }

    fn mutations(&self) -> Vec<Mutation<'_>> {
        let mut mutations = Vec::new();
        for (position, line) in self.lines.iter().enumerate() {
            if let Some(function) = &line.function
                && line.is_in_body
            {
                for new_code in mutate_line(line.text.trim_start()) {
                    mutations.push(Mutation {
                        file: self,
                        function,
                        position,
                        new_code,
                    });
                }
            }
        }
        mutations
    }
}

/// Replaces an operator, fixes the outcome of a condition, or deletes a statement.
fn mutate_line(code: &str) -> Vec<String> {
    // The `||` of a closure is no operator.
    if code.starts_with("//") || code.starts_with("dprintf!") || code.starts_with("move ||") {
        return Vec::new();
    }
    let mut variants = Vec::new();
    for (old, new) in REPLACEMENTS {
        for (start, _) in code.match_indices(old) {
            let rest = &code[start + old.len()..];
            variants.push(format!("{}{new}{rest}", &code[..start]));
        }
    }
    if code.starts_with("if ") && code.ends_with('{') && !code.contains("let ") {
        variants.push("if true {".to_string());
        variants.push("if false {".to_string());
    }
    let is_statement = code.ends_with(';') && !code.starts_with(['}', ')', '.']);
    if is_statement && !code.starts_with("let ") && !code.starts_with("return") {
        variants.push(String::new());
    }
    variants
}

/// A change of one line.
pub struct Mutation<'a> {
    pub file: &'a SourceFile,
    pub function: &'a str,
    /// The position of the line in the file.
    pub position: usize,
    pub new_code: String,
}

impl Mutation<'_> {
    /// Returns the packages whose hunts run this code, in the order to try them. Only the
    /// service takes snapshots.
    pub fn hunt_packages(&self) -> &'static [&'static str] {
        let is_for_snapshots = self.function.contains("snapshot") || self.function == "compact_log";
        if is_for_snapshots || self.file.path.starts_with("kvraft") {
            &["kvraft"]
        } else {
            &["raft", "kvraft"]
        }
    }
}

impl fmt::Display for Mutation<'_> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let old_code = self.file.lines[self.position].text.trim_start();
        let line_number = self.position + 1;
        write!(formatter, "{}:{line_number} `{old_code}` ", self.function)?;
        match self.new_code.as_str() {
            "" => write!(formatter, "is deleted"),
            new_code => write!(formatter, "becomes `{new_code}`"),
        }
    }
}

/// Returns half 1 or half 2 of all mutations, in a random order that is the same on every call.
pub fn shuffled_half(files: &[SourceFile], half: u8) -> Vec<Mutation<'_>> {
    let mut mutations: Vec<_> = files.iter().flat_map(SourceFile::mutations).collect();
    mutations.sort_by_cached_key(|mutation| Sha256::digest(mutation.to_string()).to_vec());
    let second_half = mutations.split_off(mutations.len() / 2);
    if half == 1 { mutations } else { second_half }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOURCE: &str = "\
const N: u8 = 1 + 1;
impl A {
    pub fn step<T: A + B>(
        &self,
    ) {
        // a == b
        if a == b {
            run();
        }
    }
}
";

    #[test]
    fn only_the_code_in_a_function_is_mutated() {
        let files = [SourceFile::new("a.rs", SOURCE)];
        let halves = [1, 2].map(|half| shuffled_half(&files, half));
        let mut changes: Vec<String> = halves.iter().flatten().map(Mutation::to_string).collect();
        changes.sort();
        assert_eq!(
            changes,
            [
                "step:7 `if a == b {` becomes `if a != b {`",
                "step:7 `if a == b {` becomes `if false {`",
                "step:7 `if a == b {` becomes `if true {`",
                "step:8 `run();` is deleted",
            ]
        );
        let functions = [2, 3, 10, 11].map(|line| files[0].function_at(line));
        assert_eq!(functions, [None, Some("step"), Some("step"), None]);
    }
}
