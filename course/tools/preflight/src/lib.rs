//! Checks an instructor's changes to the tests before a handout or an assessment is built.
//!
//! The checks read the source code, because compiling the tests would take minutes.
#![forbid(unsafe_code)]

mod rubric_copies;
mod stray_files;

pub use rubric_copies::{
    RUBRIC_COPIES, RubricCopy, check_time_limits, describe_late_policy, validate_rubric,
};
pub use stray_files::{ChosenFiles, remove_stray_files};

use anyhow::{Context, Result, bail};
use handin::inline_modules::load_with_inlined_modules;
use lab::LabPart;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const LIBRARIES: [&str; 5] = ["labgob", "labrpc", "linearizability", "raft", "kvraft"];
const RUBRIC_PATH: &str = "tools/testing/lab/src/rubric.rs";

/// Returns a warning for each test of these `parts` that only `workspace` or only the rubric has.
///
/// # Errors
/// Fails if one of the five libraries, or one of their tests, lacks the file of a module.
pub fn check_tests(workspace: &Path, parts: &[LabPart]) -> Result<Vec<String>> {
    let mut warnings = Vec::new();
    for package in LIBRARIES {
        let names = read_test_names(workspace, package)?;
        for &part in parts.iter().filter(|part| part.lab().package() == package) {
            warnings.extend(compare_with_rubric(&names, part));
        }
    }
    Ok(warnings)
}

fn compare_with_rubric(names: &BTreeSet<String>, part: LabPart) -> Vec<String> {
    let mut warnings = Vec::new();
    for name in names {
        let suffix = name.rsplit('_').next().unwrap_or_default();
        let is_in_part = suffix.ends_with(char::is_alphabetic)
            && suffix.parse().is_ok_and(|own| part.includes(own));
        if is_in_part && part.tests().iter().all(|test| test.function != name) {
            warnings.push(format!(
                "warning: {name} is not graded, because it has no row in the rubric\n  \
                 help: add one to {RUBRIC_PATH}"
            ));
        }
    }
    for name in part.tests().iter().map(|test| test.function) {
        if !names.contains(name) {
            warnings.push(format!(
                "warning: {name} cannot be graded, because there is no such test\n  \
                 help: remove its row from {RUBRIC_PATH}"
            ));
        }
    }
    warnings
}

/// Returns the names of the test functions of `package`.
fn read_test_names(workspace: &Path, package: &str) -> Result<BTreeSet<String>> {
    read_crate(workspace, &format!("{package}/src/lib.rs"))?;
    let mut names = BTreeSet::new();
    let folder = workspace.join(package).join("tests");
    if !folder.exists() {
        return Ok(names);
    }
    for entry in
        fs::read_dir(&folder).with_context(|| format!("cannot read {}", folder.display()))?
    {
        let name = entry?.file_name().to_string_lossy().into_owned();
        if name.ends_with(".rs") && !name.starts_with('.') {
            let tokens = read_crate(workspace, &format!("{package}/tests/{name}"))?.tokens;
            for words in tokens.windows(4) {
                // A function with parameters is a helper.
                if words[0] == "fn" && words[1].starts_with("test_") && words[3] == ")" {
                    names.insert(words[1].clone());
                }
            }
        }
    }
    Ok(names)
}

/// A crate with all its modules.
#[derive(Debug)]
struct Crate {
    tokens: Vec<String>,
    files: Vec<PathBuf>,
}

/// Reads the crate whose root is the file `root`.
fn read_crate(workspace: &Path, root: &str) -> Result<Crate> {
    let files = RefCell::new(Vec::new());
    // A file that `#[path]` names finds its modules where a crate's root does.
    let parent = workspace.join("parent");
    let load = |path: &Path| {
        if path == parent {
            return Some(Ok(format!("#[path = {root:?}] mod root;")));
        }
        files.borrow_mut().extend(path.canonicalize());
        let read =
            || fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()));
        path.is_file()
            .then(|| Ok(read()?.trim_start_matches('\u{feff}').to_string()))
    };
    let source = load_with_inlined_modules(&load, &parent, root)?;
    let tokens = rules::tokens_without_docs_and_formatting(&source)
        .with_context(|| format!("{root} or one of its modules has a syntax error"))?;
    // Only a module without a file is still declared with a semicolon.
    if let Some(words) = tokens
        .windows(3)
        .find(|words| words[0] == "mod" && words[2] == ";")
    {
        bail!(
            "{root} would not compile, because the module `{}` has no file\n  \
             help: if the file is new, add it with git add",
            words[1]
        );
    }
    let files = files.into_inner();
    Ok(Crate { tokens, files })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_the_tests_of_the_part_that_differ_from_the_rubric() {
        let names = [
            "test_initial_election_2a",
            "test_new_2a",
            "test_new_2b",
            "helper",
        ];
        let warnings = compare_with_rubric(&names.map(String::from).into(), LabPart::Lab2A);
        assert_eq!(warnings.len(), LabPart::Lab2A.tests().len(), "{warnings:?}");
        assert!(warnings[0].contains("test_new_2a is not graded"));
        assert!(warnings[1].contains("test_re_election_2a cannot be graded"));
    }

    #[test]
    fn a_nested_module_needs_its_file() {
        let workspace = tempfile::tempdir().unwrap();
        let write =
            |path, text| handin::write_atomically(&workspace.path().join(path), text).unwrap();
        write("tests/main.rs", "mod support; // mod old;");
        write("tests/support/mod.rs", "\u{feff}pub mod new;\r\n");
        let error = read_crate(workspace.path(), "tests/main.rs").unwrap_err();
        assert!(error.to_string().contains("`new` has no file"), "{error}");
        write("tests/support/new.rs", "");
        read_crate(workspace.path(), "tests/main.rs").unwrap();
    }
}
