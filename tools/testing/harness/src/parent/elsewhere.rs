//! What else cargo runs with the same filters.
//!
//! cargo passes the filters to every test program that it starts, and only one of them has the test `test_basic_3a`: in the others, this
//! filter may well match nothing. But if none has it, the filter is a mistake, and somebody must say so.

use super::names;
use std::path::{Path, PathBuf};
use std::process::Command;

/// Where there is a test for a filter that matches none of this program.
pub(super) enum Place {
    /// In a program that cargo starts too.
    Running,
    /// In another package: the package's name, and the test's.
    Package(String, String),
}

/// Looks for a test that the filter matches in all packages of the workspace. None: there is none, or cargo has not started this program.
pub(super) fn find(filter: &str, exact: bool) -> Option<Place> {
    // Without symbolic links, which a shell keeps in its PWD.
    let real = |name: &str| PathBuf::from(std::env::var_os(name)?).canonicalize().ok();
    let package = real("CARGO_MANIFEST_DIR")?;
    let workspace = package
        .ancestors()
        .find(|folder| folder.join("Cargo.lock").is_file())?;
    let folder = real("PWD").unwrap_or_default();
    let mut above = folder
        .ancestors()
        .take_while(|above| above.starts_with(workspace) && *above != workspace);
    let is_in_a_package = above.any(|above| above.join("Cargo.toml").is_file());
    let words = parents_words();
    let mut tests = test_functions(workspace);
    tests.retain(|test| test.is_matched(filter, exact));
    // Where cargo cannot be asked, it may be testing all packages.
    let is_tested = |test: &TestFunction| {
        let tests = |words: &Vec<String>| tests_package(words, &test.package(), is_in_a_package);
        test.file.starts_with(&package) || words.as_ref().is_none_or(tests)
    };
    if tests.iter().any(is_tested) {
        return Some(Place::Running);
    }
    let test = tests.into_iter().next()?;
    Some(Place::Package(test.package(), test.name))
}

/// The words of the command that has started this process, if it is cargo's.
fn parents_words() -> Option<Vec<String>> {
    let parent = std::os::unix::process::parent_id();
    let words: Vec<String> = match std::fs::read(format!("/proc/{parent}/cmdline")) {
        Ok(line) => line
            .split(|byte| *byte == 0)
            .map(|word| String::from_utf8_lossy(word).into_owned())
            .collect(),
        // Not Linux.
        Err(_) => {
            let output = Command::new("ps")
                .args(["-o", "args=", "-p", &parent.to_string()])
                .output()
                .ok()?;
            String::from_utf8_lossy(&output.stdout)
                .split_whitespace()
                .map(str::to_string)
                .collect()
        }
    };
    let is_cargo = Path::new(words.first()?)
        .file_name()?
        .to_string_lossy()
        .starts_with("cargo");
    is_cargo.then_some(words)
}

/// Whether a `cargo test` with these words tests this package, which is not the one whose folder it may have been called in.
fn tests_package(words: &[String], package: &str, is_in_a_package: bool) -> bool {
    let options: Vec<&str> = words
        .iter()
        .map(String::as_str)
        .take_while(|word| *word != "--")
        .collect();
    // "-p raft", "-praft", "--package raft" or "--package=raft".
    let values = |names: &[&str]| -> Vec<&str> {
        let value = |i: usize| {
            let rest = names
                .iter()
                .find_map(|name| options[i].strip_prefix(name))?;
            if rest.is_empty() {
                options.get(i + 1).copied()
            } else {
                Some(rest.trim_start_matches('='))
            }
        };
        (0..options.len()).filter_map(value).collect()
    };
    // A pattern, or a package with its version or place, may mean any.
    let is_meant =
        |named: &&str| *named == package || named.contains(['*', '?', '[', '@', '#', '/']);
    let named = values(&["--package", "-p"]);
    let are_all = options
        .iter()
        .any(|word| ["--workspace", "--all"].contains(word));
    match named.is_empty() || are_all {
        true if are_all || !is_in_a_package => !values(&["--exclude"]).contains(&package),
        true => false,
        false => named.iter().any(is_meant),
    }
}

/// A function that is a test, in a source file.
struct TestFunction {
    file: PathBuf,
    name: String,
}

impl TestFunction {
    /// The package that it is in, which has the name of its folder.
    fn package(&self) -> String {
        let folder = self
            .file
            .ancestors()
            .find(|folder| folder.join("Cargo.toml").is_file());
        folder
            .and_then(Path::file_name)
            .unwrap_or_default()
            .to_string_lossy()
            .into_owned()
    }

    /// Whether the filter matches its name as libtest knows it. The name of a test in `src/` begins with its module's, and
    /// that of a documentation's example with its file's.
    fn is_matched(&self, filter: &str, exact: bool) -> bool {
        let path = self
            .file
            .with_extension("")
            .to_string_lossy()
            .replace('/', "::");
        let full = format!("{path}::tests::{}", self.name);
        let file = self.file.to_string_lossy();
        let by_path = full.ends_with(&format!("::{filter}"))
            || (!exact && filter.contains("::") && full.contains(filter));
        by_path
            || (!exact && filter.contains(".rs") && file.contains(filter))
            || !names::matching(filter, exact, &[&self.name]).is_empty()
    }
}

/// The test functions in a folder and below. What cannot be read has none.
fn test_functions(folder: &Path) -> Vec<TestFunction> {
    let mut found = Vec::new();
    let Ok(entries) = std::fs::read_dir(folder) else {
        return found;
    };
    let mut paths: Vec<PathBuf> = entries
        .filter_map(|entry| Some(entry.ok()?.path()))
        .collect();
    paths.sort();
    for path in paths {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && name != "target" && !name.starts_with('.') {
            found.extend(test_functions(&path));
        } else if name.ends_with(".rs") {
            let text = std::fs::read_to_string(&path).unwrap_or_default();
            let names = names_of_tests(&text);
            found.extend(names.map(|name| TestFunction {
                file: path.clone(),
                name: name.to_string(),
            }));
        }
    }
    found
}

/// The names of the functions that have the attribute of a test.
fn names_of_tests(text: &str) -> impl Iterator<Item = &str> {
    let mut is_next = false;
    text.lines().filter_map(move |line| {
        let line = line.trim();
        if line.starts_with("#[") {
            is_next |= line == "#[test]" || line == "#[cfg_attr(rust_analyzer, test)]";
            return None;
        }
        let name = line
            .strip_prefix("fn ")
            .and_then(|rest| rest.split('(').next());
        name.filter(|_| std::mem::take(&mut is_next))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cargo_tests_the_packages_that_its_words_name() {
        let tests = |words: &str, is_in_a_package: bool| {
            let words: Vec<String> = words.split(' ').map(str::to_string).collect();
            tests_package(&words, "kvraft", is_in_a_package)
        };
        for all in [
            "cargo test a",
            "cargo test --workspace --exclude raft a",
            "cargo test -p raft -pkvraft a",
        ] {
            assert!(tests(all, false), "{all}");
        }
        for others in [
            "cargo test --workspace --exclude kvraft a",
            "cargo test --all --exclude=kvraft",
            "cargo test -p raft -p labrpc a",
            "cargo test --package=raft a -- -p kvraft",
        ] {
            assert!(!tests(others, false), "{others}");
        }
        assert!(!tests("cargo test a", true) && tests("cargo test --workspace a", true));
    }
}
