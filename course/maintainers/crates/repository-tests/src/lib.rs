//! Helpers for the tests that check the repository itself.
//!
//! The Rust examples in the manual also run as doctests of this crate.
#![forbid(unsafe_code)]

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

#[cfg(doctest)]
#[doc = include_str!("../../../../../docs/rust-primer.md")]
struct RustPrimerExamples;

#[cfg(doctest)]
#[doc = include_str!("../../../../../docs/go-to-rust.md")]
struct PortingGuideExamples;

/// Returns the canonical path of the repository's root.
pub fn repository_root() -> PathBuf {
    let root = lab::workspace_root().expect("the tests run inside the workspace");
    root.canonicalize().expect("the workspace exists")
}

/// Reads a text file, given its path from the repository's root.
pub fn read_file(path: impl AsRef<Path>) -> String {
    let path = path.as_ref();
    fs::read_to_string(repository_root().join(path))
        .unwrap_or_else(|error| panic!("cannot read {}: {error}", path.display()))
}

/// Lists the files that git tracks and that match one of the pathspecs.
pub fn tracked_files(pathspecs: &[&str]) -> Vec<String> {
    let output = Command::new("git")
        .arg("ls-files")
        .args(pathspecs)
        .current_dir(repository_root())
        .output()
        .expect("git is installed");
    let files: Vec<String> = String::from_utf8_lossy(&output.stdout)
        .lines()
        .map(str::to_string)
        .collect();
    assert!(!files.is_empty(), "git tracks no file like {pathspecs:?}");
    files
}

/// Fails the test if there are any problems, and lists them under `heading`.
#[track_caller]
pub fn assert_no_problems(heading: &str, problems: &[String]) {
    assert!(problems.is_empty(), "{heading}:\n{}", problems.join("\n"));
}
