//! Reads the files that define checks: `.check` scripts and the headers of `.patch` solutions.
//!
//! `course/CONTRIBUTING.md` describes their directives.

mod directive;
mod edit;
mod script;
mod solution;

pub use script::{Assertion, Expectation, Script, Step};
pub use solution::{Base, Handin, ListedTest, Points, Solution};

use anyhow::{Context as _, Result, bail};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

/// All solutions, by name.
pub struct Solutions(BTreeMap<String, Solution>);

impl Solutions {
    pub fn get(&self, name: &str) -> Result<&Solution> {
        self.0.get(name).with_context(|| {
            format!(
                "there is no solution \"{name}\". \
                 Solutions are named FEATURE/NAME, like grader/deadlock."
            )
        })
    }

    pub fn iter(&self) -> impl Iterator<Item = &Solution> {
        self.0.values()
    }

    /// Returns the named solutions of a feature, or all of them if there are no names.
    pub fn select(&self, feature: &str, names: &[String]) -> Result<Vec<&Solution>> {
        if names.is_empty() {
            return Ok(self.iter().filter(|s| s.feature() == feature).collect());
        }
        let full_names = names.iter().map(|name| format!("{feature}/{name}"));
        full_names.map(|name| self.get(&name)).collect()
    }
}

pub fn load_solutions(root: &Path) -> Result<Solutions> {
    let mut solutions = Solutions(BTreeMap::new());
    for (name, path) in find_case_files(root, "patch")? {
        let solution = parse_file(root, &path, |text| Solution::parse(&name, &path, text))?;
        solutions.0.insert(name, solution);
    }
    for solution in solutions.iter() {
        let mut ancestor = solution;
        let mut depth = 0;
        while let Base::Solution(name) = &ancestor.base {
            let context = || format!("the base of {}", ancestor.name);
            ancestor = solutions.get(name).with_context(context)?;
            depth += 1;
            if depth > solutions.0.len() {
                bail!("the Base headers of {} form a cycle", solution.name);
            }
        }
    }
    Ok(solutions)
}

pub fn load_scripts(root: &Path) -> Result<Vec<(String, Script)>> {
    let mut scripts = Vec::new();
    for (name, path) in find_case_files(root, "check")? {
        scripts.push((name, parse_file(root, &path, Script::parse)?));
    }
    Ok(scripts)
}

fn parse_file<T>(root: &Path, path: &Path, parse: impl Fn(&str) -> Result<T>) -> Result<T> {
    let context = || {
        path.strip_prefix(root)
            .unwrap_or(path)
            .display()
            .to_string()
    };
    let text = fs::read_to_string(path).with_context(context)?;
    parse(&text).with_context(context)
}

/// Finds the files FEATURE/NAME.EXTENSION among the checks and the correct solutions.
fn find_case_files(root: &Path, extension: &str) -> Result<BTreeMap<String, PathBuf>> {
    let mut files = BTreeMap::new();
    let mut folders = list_folder(&root.join("course/maintainers/checks"))?;
    folders.push(root.join("course/right"));
    for folder in folders {
        let feature = folder.file_name().unwrap_or_default().to_string_lossy();
        for path in list_folder(&folder)? {
            if path.extension().is_some_and(|found| found == extension) {
                let stem = path.file_stem().unwrap_or_default().to_string_lossy();
                let name = format!("{feature}/{stem}");
                if files.insert(name.clone(), path).is_some() {
                    bail!("two files define {name}. Rename one of them.");
                }
            }
        }
    }
    Ok(files)
}

/// Lists a folder's entries. Anything that is not a folder has none.
fn list_folder(folder: &Path) -> Result<Vec<PathBuf>> {
    if !folder.is_dir() {
        return Ok(Vec::new());
    }
    let entries = fs::read_dir(folder)?;
    entries.map(|entry| Ok(entry?.path())).collect()
}
