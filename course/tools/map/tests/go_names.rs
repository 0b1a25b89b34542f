//! Each name of the Go lab has a counterpart here, and docs/go-to-rust.md names nothing that does not exist.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

const PAGE: &str = include_str!("../../../../docs/go-to-rust.md");
const GO_NAMES: &str = include_str!("../go-names.txt");
/// The places of the files that a student writes. Students get the starter's files of the same names.
const STUDENT_FILES: &str = include_str!("../../../../tools/grading/handin/files");

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
}

/// The code of a crate and its tests, as students get them, without comments.
fn code_of(folder: &str) -> String {
    let mut code = String::new();
    for part in ["src", "tests"].map(|part| Path::new(folder).join(part)) {
        for entry in
            fs::read_dir(root().join(&part)).unwrap_or_else(|e| panic!("{}: {e}", part.display()))
        {
            let name = entry.expect("the folder can be read").file_name();
            let mut file = part.join(&name);
            if STUDENT_FILES.lines().any(|place| Path::new(place) == file) {
                file = Path::new("course/starter").join(&name);
            }
            if file.extension().is_some_and(|extension| extension == "rs") {
                let text = fs::read_to_string(root().join(&file)).expect("the file can be read");
                let is_code = |line: &&str| !line.trim_start().starts_with("//");
                text.lines()
                    .filter(is_code)
                    .for_each(|line| code += &format!("{line}\n"));
            }
        }
    }
    code
}

/// The names in some code. `GetState` and `get_state` count as the same name.
fn names(code: &str) -> BTreeSet<String> {
    let words = code.split(|c: char| !c.is_alphanumeric() && c != '_');
    words
        .map(|word| word.replace('_', "").to_lowercase())
        .collect()
}

/// The texts in backticks.
fn quoted(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

#[test]
fn each_go_name_has_a_counterpart() {
    let table = PAGE
        .lines()
        .skip_while(|line| *line != "## Names")
        .take_while(|line| *line != "## Types");
    let first_column = table.filter_map(|line| line.strip_prefix("| ")?.split(" | ").next());
    let of_page: BTreeSet<&str> = first_column.flat_map(quoted).collect();
    let (mut file, mut here) = ("", BTreeSet::new());
    let (mut go_names, mut errors) = (BTreeSet::new(), Vec::new());
    for line in GO_NAMES
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        if !line.starts_with(' ') {
            file = line;
            here = names(&code_of(
                file.split('/').next().expect("a file is in a folder"),
            ));
            continue;
        }
        for entry in line.split_whitespace() {
            let (go, rust) = entry.split_once('=').unwrap_or((entry, entry));
            go_names.insert(go);
            if !of_page.contains(go) && !names(rust).is_subset(&here) {
                errors.push(format!("{entry} of Go's {file}: there is no {rust}"));
            }
        }
    }
    errors.extend(
        of_page
            .difference(&go_names)
            .map(|name| format!("{name} of docs/go-to-rust.md: no Go name")),
    );
    assert!(
        errors.is_empty(),
        "see course/tools/map/go-names.txt:\n  {}",
        errors.join("\n  ")
    );
}

/// The compiler checks the examples, and this test the text between them.
#[test]
fn each_rust_name_of_the_page_exists() {
    let crates = ["labgob", "labrpc", "raft", "kvraft", "linearizability"];
    let code = crates.map(code_of).concat();
    let known = names(&code);
    let words: Vec<&str> = code
        .split(|c: char| !c.is_alphanumeric() && c != '_')
        .collect();
    let declares = |pair: &[&str], name: &str| {
        ["struct", "enum", "trait"].contains(&pair[0]) && pair[1] == name
    };
    let is_ours =
        |first: &str| crates.contains(&first) || words.windows(2).any(|pair| declares(pair, first));
    let text = PAGE.split("```").step_by(2).flat_map(str::lines);
    let paths = text
        .flat_map(quoted)
        .flat_map(|code| code.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)));
    // A path that begins with no name of ours is another library's.
    let ours = paths.filter(|path| {
        path.split_once("::")
            .is_some_and(|(first, _)| is_ours(first))
    });
    let lost: Vec<&str> = ours
        .filter(|path| !names(path.split_once("::").map_or("", |(_, rest)| rest)).is_subset(&known))
        .collect();
    assert!(
        lost.is_empty(),
        "docs/go-to-rust.md names what does not exist: {}",
        lost.join(", ")
    );
}

/// The tests that the harness runs are in lists, where no editor looks for them, nor the harness for those of other
/// programs. The attribute tells them.
#[test]
fn each_test_in_a_list_has_the_attribute() {
    let mut errors = Vec::new();
    for folder in ["labrpc/tests", "raft/tests", "kvraft/tests"] {
        // The list is in test_test.rs. Not every folder has an extra.rs.
        let read =
            |file: &str| fs::read_to_string(root().join(folder).join(file)).unwrap_or_default();
        let text = read("test_test.rs") + &read("extra.rs");
        let words: Vec<&str> = text
            .split_whitespace()
            .map(|word| word.trim_matches(['(', '"', ',']))
            .collect();
        let is_listed = |name: &str| name.starts_with("test_") && words.contains(&name);
        let mut before = "";
        let mut listed = 0;
        for line in text.lines() {
            let name = line
                .trim_start_matches("pub ")
                .strip_prefix("fn ")
                .and_then(|rest| rest.split('(').next());
            if let Some(name) = name.filter(|name| is_listed(name)) {
                listed += 1;
                if before != "#[cfg_attr(rust_analyzer, test)]" {
                    errors.push(format!(
                        "{folder}: put #[cfg_attr(rust_analyzer, test)] before fn {name}"
                    ));
                }
            }
            before = line;
        }
        assert!(listed > 9, "{folder}: {listed} tests are listed");
    }
    assert!(errors.is_empty(), "{}", errors.join("\n"));
}
