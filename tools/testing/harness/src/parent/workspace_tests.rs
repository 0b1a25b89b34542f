//! Searches the workspace's source files for a test that matches a filter.
//!
//! Cargo passes the same filters to every test binary that it runs, so it is normal for a filter to
//! match nothing in this binary. If it matches nothing in any of them, it is probably a typo, and
//! the harness reports an error.

use super::cargo_command::CargoCommand;
use super::filter;
use lab::Lab;
use std::path::{Path, PathBuf};

const LIBTEST_ATTRIBUTE: &str = "#[test]";

/// The attribute of the tests that this harness runs.
const EDITOR_ATTRIBUTE: &str = "#[cfg_attr(rust_analyzer, test)]";

/// Where in the workspace a filter has a match.
pub(super) enum FilterMatch {
    /// The test is in a package that the current cargo command also tests.
    InSelectedPackage,
    /// The test is in a package that the current cargo command does not test.
    InOtherPackage { package: String, test: String },
}

/// Looks for a test that matches `filter` in all packages of the workspace.
///
/// Returns `None` if there is no such test, or if this binary was not started by cargo.
/// `matches_own_test` decides for the `#[test]` functions of a lab, because cargo knows their names.
pub(super) fn find_match(
    filter: &str,
    exact: bool,
    matches_own_test: impl Fn(Lab) -> bool,
) -> Option<FilterMatch> {
    let own_package_dir = canonical_path_from_env("CARGO_MANIFEST_DIR")?;
    let workspace = lab::workspace_root().ok()?.canonicalize().ok()?;
    let user_dir = canonical_path_from_env("PWD").unwrap_or_default();
    let runs_in_package = user_dir
        .ancestors()
        .take_while(|dir| dir.starts_with(&workspace) && *dir != workspace)
        .any(|dir| dir.join("Cargo.toml").is_file());
    let cargo = CargoCommand::from_parent_process();
    let manifest = std::fs::read_to_string(workspace.join("Cargo.toml")).ok()?;
    let default_folders = parse_default_members(&manifest);

    let labs = [Lab::Two, Lab::Three];
    let mut tests = find_test_functions(&workspace);
    tests.retain(|test| {
        let is_in_lab = |lab: &Lab| test.file.starts_with(workspace.join(lab.package()));
        let is_own = test.needs_libtest && labs.iter().any(is_in_lab);
        !is_own && test.matches(filter, exact)
    });
    let own_matches = labs.into_iter().filter(|lab| matches_own_test(*lab));
    let own_matches = own_matches.map(|lab| (workspace.join(lab.package()), filter.to_string()));

    let mut first_match = None;
    let matches = tests.into_iter().map(|test| (test.file, test.name));
    for (path, test) in matches.chain(own_matches) {
        // Cargo cannot run a test that is outside every package.
        let Some(package) = package_containing(&path) else {
            continue;
        };
        // Inside a package's folder, cargo tests only that package by default.
        let is_in_folder = |folder: &&str| path.starts_with(workspace.join(folder));
        let is_default = !runs_in_package && default_folders.iter().any(is_in_folder);
        // If the cargo command is unknown, assume that it tests all packages.
        let is_selected = cargo
            .as_ref()
            .is_none_or(|cargo| cargo.selects_package(&package, is_default));
        if is_selected || path.starts_with(&own_package_dir) {
            return Some(FilterMatch::InSelectedPackage);
        }
        first_match.get_or_insert(FilterMatch::InOtherPackage { package, test });
    }
    first_match
}

/// Reads a path from an environment variable and resolves symbolic links, which `PWD` may contain.
fn canonical_path_from_env(name: &str) -> Option<PathBuf> {
    PathBuf::from(std::env::var_os(name)?).canonicalize().ok()
}

/// Returns the name of the package that a source file belongs to, from the nearest manifest.
fn package_containing(file: &Path) -> Option<String> {
    let manifest = file
        .ancestors()
        .find_map(|dir| std::fs::read_to_string(dir.join("Cargo.toml")).ok())?;
    package_name(&manifest).map(str::to_string)
}

/// Extracts `name` from a manifest's `[package]` table. It handles only the usual layout, with one
/// key per line, so that the harness does not have to depend on a TOML parser.
fn package_name(manifest: &str) -> Option<&str> {
    let lines = manifest.lines().map(str::trim);
    let package_table = lines
        .skip_while(|line| !line.starts_with("[package]"))
        .skip(1)
        .take_while(|line| !line.starts_with('['));
    for line in package_table {
        if let Some((key, value)) = line.split_once('=')
            && key.trim() == "name"
        {
            return value.split(['"', '\'']).nth(1);
        }
    }
    None
}

/// Returns the folders that a workspace's manifest lists in `default-members`. Without that key,
/// every package is a default, so the result is the workspace's own folder.
fn parse_default_members(manifest: &str) -> Vec<&str> {
    let Some((_, rest)) = manifest.split_once("\ndefault-members") else {
        return vec![""];
    };
    let list = rest.split(']').next().unwrap_or_default();
    list.split(['"', '\'']).skip(1).step_by(2).collect()
}

/// A test function that was found in a source file.
struct TestFunction {
    file: PathBuf,
    name: String,
    /// Whether it has the attribute `#[test]`, unlike the tests that this harness runs.
    needs_libtest: bool,
}

impl TestFunction {
    /// Returns whether libtest would select this test with `filter`. The filter may also name a
    /// module or a file, because libtest prefixes a unit test's name with its module path, and a
    /// doctest's name with its file's path.
    fn matches(&self, filter: &str, exact: bool) -> bool {
        let path = self.file.with_extension("");
        let matches_module = match path.to_string_lossy().rsplit_once("/src/") {
            Some((_, module)) if !exact => {
                format!("{}::tests::{}", module.replace('/', "::"), self.name).contains(filter)
            }
            _ => false,
        };
        let matches_file =
            !exact && filter.contains(".rs") && self.file.to_string_lossy().contains(filter);
        matches_module
            || matches_file
            || !filter::matching_names(filter, exact, &[&self.name]).is_empty()
    }
}

/// Returns whether a file in this folder of the workspace has a `#[test]`. If not, there is no need
/// to make cargo compile its code a second time.
pub(super) fn has_libtest_function(folder: &str) -> bool {
    let tests = lab::workspace_root().map(|root| find_test_functions(&root.join(folder)));
    tests.is_ok_and(|tests| tests.iter().any(|test| test.needs_libtest))
}

/// Recursively finds the test functions in `dir`, skipping anything that cannot be read.
fn find_test_functions(dir: &Path) -> Vec<TestFunction> {
    let Ok(entries) = std::fs::read_dir(dir) else {
        return Vec::new();
    };
    let mut paths: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).collect();
    paths.sort();

    let mut tests = Vec::new();
    for path in paths {
        let file_name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && file_name != "target" && !file_name.starts_with('.') {
            tests.extend(find_test_functions(&path));
        } else if file_name.ends_with(".rs") {
            let source = std::fs::read_to_string(&path).unwrap_or_default();
            tests.extend(test_functions_in(&path, &source));
        }
    }
    tests
}

/// Returns the functions in the text of `file` that have a test attribute.
fn test_functions_in(file: &Path, source: &str) -> Vec<TestFunction> {
    let code = without_comments(source);
    let mut tests = Vec::new();
    for attribute in [EDITOR_ATTRIBUTE, LIBTEST_ATTRIBUTE] {
        for item in code.split(attribute).skip(1) {
            if let Some((_, signature)) = item.split_once("fn ")
                && let Some((name, _)) = signature.split_once('(')
            {
                tests.push(TestFunction {
                    file: file.to_path_buf(),
                    name: name.trim().to_string(),
                    needs_libtest: attribute == LIBTEST_ATTRIBUTE,
                });
            }
        }
    }
    tests
}

/// Removes line comments, and the block comments that start a line.
fn without_comments(source: &str) -> String {
    let mut code = String::new();
    let mut is_in_block = false;
    for line in source.lines().map(str::trim) {
        is_in_block |= line.starts_with("/*");
        if is_in_block {
            is_in_block = !line.contains("*/");
        } else {
            code += line.split("//").next().unwrap_or_default();
            code.push('\n');
        }
    }
    code
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn test_functions_are_found_in_any_layout_but_not_in_comments() {
        let source = "#[cfg_attr(rust_analyzer, test)]\npub fn test_a_2d() {}\nfn helper() {}\n\
                      mod a { #[test] fn one_line() {} }\n/*\n#[test]\nfn block() {}\n*/\n\
                      // #[test]\nfn line() {}\n#[test]\n// fn old()\n#[ignore]\nfn last() {}";
        let tests = test_functions_in(Path::new("a.rs"), source);
        let found = Vec::from_iter(tests.iter().map(|test| (&*test.name, test.needs_libtest)));
        let expected = [("test_a_2d", false), ("one_line", true), ("last", true)];
        assert_eq!(found, expected);
    }

    #[test]
    fn package_name_comes_from_the_package_table() {
        let manifest = "[[bin]]\nname = \"tool\"\n\n[package]\nname = \"hunt\" # comment\n";
        assert_eq!(package_name(manifest), Some("hunt"));
        assert_eq!(package_name("[package]\n[lib]\nname = \"other\"\n"), None);
        assert_eq!(
            package_name("[workspace.package]\nname = \"other\"\n"),
            None
        );
    }

    #[test]
    fn finds_tests_of_nested_packages_in_this_workspace() {
        let tests = find_test_functions(&lab::workspace_root().unwrap());
        let packages_with_tests_in = |dir: &str| -> Vec<String> {
            let tests = tests
                .iter()
                .filter(|test| test.file.to_string_lossy().contains(dir));
            let mut packages: Vec<_> = tests
                .filter_map(|test| package_containing(&test.file))
                .collect();
            packages.dedup();
            packages
        };
        assert_eq!(
            packages_with_tests_in("/tools/testing/harness/"),
            ["harness"]
        );
        assert_eq!(packages_with_tests_in("/tools/hunt/core/"), ["hunt"]);
    }
}
