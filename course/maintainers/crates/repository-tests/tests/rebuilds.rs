//! Guards against changes that would make cargo build the same crate more than once.

use repository_tests::{assert_no_problems, read_file, repository_root, tracked_files};
use std::collections::{BTreeMap, BTreeSet};
use std::process::Command;

/// The packages that students build, directly or through `make`.
const STUDENT_PACKAGES: [&str; 13] = [
    "raft",
    "kvraft",
    "harness",
    "next",
    "hunt",
    "rules",
    "play",
    "handin",
    "grade",
    "logview",
    "store",
    "cost-raft",
    "cost-kvraft",
];

/// Maps a dependency, such as "serde v1.0.229", to its feature lists, such as "alloc,derive,std".
///
/// There can be two lists, because cargo resolves features separately for procedural macros.
type FeaturesByDependency = BTreeMap<String, BTreeSet<String>>;

/// Asks cargo which features it enables in each dependency when it builds the selected packages.
fn resolve_features(package_selection: &[&str]) -> FeaturesByDependency {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--edges=normal,build,dev"])
        .args(["--no-dedupe", "--prefix=none", "--format={p}|{f}"])
        .args(package_selection)
        .current_dir(repository_root())
        .output()
        .expect("cargo is installed");
    assert!(
        output.status.success(),
        "cargo tree failed: {}",
        String::from_utf8_lossy(&output.stderr)
    );
    let mut feature_sets = FeaturesByDependency::new();
    for line in String::from_utf8_lossy(&output.stdout).lines() {
        if let Some((dependency, features)) = line.split_once('|') {
            feature_sets
                .entry(dependency.to_string())
                .or_default()
                .insert(features.trim_end_matches(" (*)").to_string());
        }
    }
    feature_sets
}

/// Building one package enables the same features in each dependency as building the whole
/// workspace does. Otherwise, cargo would build the dependency and everything that uses it once for
/// `make lab3a` and again for `make test` or `make grade`.
///
/// The comparison leaves out `class`, whose spreadsheet libraries enable more features of zip and
/// flate2. The handout does not contain `class`, so those features never cost a student a rebuild.
#[test]
fn every_package_enables_the_same_features_as_the_workspace() {
    let workspace_features = resolve_features(&["--workspace", "--exclude=class"]);
    let mut problems = Vec::new();
    for package in STUDENT_PACKAGES {
        for (dependency, features) in resolve_features(&["--package", package]) {
            let expected = &workspace_features[&dependency];
            if !features.is_subset(expected) {
                problems.push(format!(
                    "{dependency}: {features:?} for {package}, but {expected:?} for the workspace"
                ));
            }
        }
    }
    assert_no_problems("list these features in the root Cargo.toml", &problems);
}

/// No crate uses `include_str!` or `include_bytes!` on a file outside its own package. Cargo
/// records an absolute path for such a file. The grader builds each submission in a new folder, so
/// it would have to rebuild such a crate and its dependents every time.
#[test]
fn crates_include_only_files_from_their_own_package() {
    let mut problems = Vec::new();
    for path in tracked_files(&["*/src/*.rs", ":!course"]) {
        let text = read_file(&path);
        let code = text.split("#[cfg(test)]").next().unwrap_or_default();
        let (_, path_in_src) = path.split_once("/src/").expect("the pathspec has src");
        let outside = "../".repeat(path_in_src.matches('/').count() + 2);
        let is_test_module = path.ends_with("tests.rs");
        let includes_outside_file = ["include_str", "include_bytes"]
            .iter()
            .any(|name| code.contains(&format!("{name}!(\"{outside}")));
        if includes_outside_file && !is_test_module {
            problems.push(path);
        }
    }
    assert_no_problems("these files include a file from another package", &problems);
}
