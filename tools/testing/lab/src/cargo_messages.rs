//! Parses what cargo prints with `--message-format json`.
//!
//! The `cargo_metadata` crate does this too, but it would slow down a student's first build.

use serde_json::Value;
use std::path::{Path, PathBuf};

/// The results of one cargo command, in the order in which cargo reported them.
#[derive(Debug, Default)]
pub struct CargoMessages {
    executables: Vec<Executable>,
    errors: Vec<CompilerError>,
    diagnostics: Vec<String>,
    other_output: String,
}

/// An executable that cargo built or found to be up to date.
#[derive(Debug)]
pub struct Executable {
    target: String,
    /// The absolute path of the executable.
    pub path: PathBuf,
    /// The folder that contains its package's `Cargo.toml`.
    pub package_dir: PathBuf,
}

/// An error from the compiler.
#[derive(Debug)]
pub struct CompilerError {
    /// The error's message, without any source code.
    pub message: String,
    /// The whole error, as the compiler would print it.
    pub rendered: String,
    /// The file and the line that the error points to.
    pub location: Option<(String, u64)>,
    /// Whether the error is about the source code, and not about the linker or an output file.
    pub is_in_source: bool,
}

impl CargoMessages {
    /// Parses cargo's standard output.
    pub fn parse(stdout: &str) -> CargoMessages {
        let mut messages = CargoMessages::default();
        for line in stdout.lines() {
            let Ok(message @ Value::Object(_)) = serde_json::from_str(line) else {
                messages.other_output += line;
                messages.other_output.push('\n');
                continue;
            };
            if let Some(rendered) = message["message"]["rendered"].as_str() {
                messages.diagnostics.push(rendered.to_string());
            }
            if message["reason"] == "compiler-artifact" {
                messages.executables.extend(Executable::from_json(&message));
            } else if message["message"]["level"] == "error" {
                let error = CompilerError::from_json(&message["message"]);
                messages.errors.push(error);
            }
        }
        messages
    }

    /// Returns the executables of the targets named `target`. Each package has at most one.
    pub fn executables(&self, target: &str) -> Vec<&Executable> {
        let executables = self.executables.iter();
        executables.filter(|built| built.target == target).collect()
    }

    /// Returns the path of the last executable whose target is named `target`.
    pub fn executable_path(&self, target: &str) -> Option<PathBuf> {
        Some(self.executables(target).last()?.path.clone())
    }

    /// Returns the compiler's errors. There are none with `json-render-diagnostics`, because cargo
    /// then prints them itself.
    pub fn errors(&self) -> &[CompilerError] {
        &self.errors
    }

    /// Returns the compiler's errors, warnings and notes, as it would print them.
    pub fn diagnostics(&self) -> &[String] {
        &self.diagnostics
    }

    /// Returns the lines that are not JSON messages, such as cargo's own errors after
    /// [`quiet_cargo`](crate::quiet_cargo()).
    pub fn other_output(&self) -> &str {
        &self.other_output
    }
}

impl Executable {
    /// Returns `None` if the artifact is not an executable.
    fn from_json(artifact: &Value) -> Option<Executable> {
        let manifest = Path::new(artifact["manifest_path"].as_str()?);
        Some(Executable {
            target: text(&artifact["target"]["name"]),
            path: artifact["executable"].as_str()?.into(),
            package_dir: manifest.parent()?.to_path_buf(),
        })
    }
}

impl CompilerError {
    fn from_json(diagnostic: &Value) -> CompilerError {
        let spans = array_elements(&diagnostic["spans"]);
        let location = spans
            .iter()
            .find(|span| span["is_primary"] == true)
            .and_then(|span| Some((text(&span["file_name"]), span["line_start"].as_u64()?)));
        CompilerError {
            message: text(&diagnostic["message"]),
            rendered: text(&diagnostic["rendered"]),
            location,
            is_in_source: !spans.is_empty() || !diagnostic["code"].is_null(),
        }
    }
}

/// Returns the text of a JSON string, or an empty string for any other value.
fn text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_string()
}

/// Returns the elements of a JSON array, or none for any other value.
fn array_elements(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn finds_each_packages_executable_whatever_its_path_contains() {
        let mut stdout = "a line from a build script\n".to_string();
        for (package, target, executable) in [
            ("raft", "raft", None),
            ("raft", "test_test", Some("/a \"b\"\\/debug/deps/one")),
            ("kvraft", "test_test", Some("/a \"b\"\\/debug/deps/two")),
        ] {
            let message = json!({
                "reason": "compiler-artifact",
                "target": { "name": target },
                "manifest_path": format!("/lab/{package}/Cargo.toml"),
                "executable": executable,
                "filenames": Vec::from_iter(executable),
            });
            stdout += &format!("{message}\n");
        }

        let messages = CargoMessages::parse(&stdout);
        let first = messages.executables("test_test")[0];
        assert_eq!(first.path, Path::new("/a \"b\"\\/debug/deps/one"));
        assert_eq!(first.package_dir, Path::new("/lab/raft"));
        let last = messages.executable_path("test_test").unwrap();
        assert!(last.ends_with("two"));
        assert_eq!(messages.executable_path("raft"), None);
        assert_eq!(messages.other_output(), "a line from a build script\n");
    }
}
