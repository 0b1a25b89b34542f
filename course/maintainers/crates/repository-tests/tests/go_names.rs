//! Checks that every name in the Go lab has a Rust counterpart, and that the porting guide and the
//! Rust primer mention only names that exist.

use repository_tests::{assert_no_problems, read_file, tracked_files};
use std::collections::BTreeSet;

const LAB_CRATE_NAMES: [&str; 5] = ["labgob", "labrpc", "raft", "kvraft", "linearizability"];

/// Returns the source of a crate and its tests as they appear in the handout, without comment
/// lines.
fn handout_source(crate_name: &str) -> String {
    let pathspecs = ["src", "tests"].map(|folder| format!(":(glob){crate_name}/{folder}/**/*.rs"));
    let mut source = String::new();
    for path in tracked_files(&[&pathspecs[0], &pathspecs[1]]) {
        let text = match lab::STUDENT_FILES.iter().find(|file| file.path == path) {
            Some(student_file) => read_file(format!("course/starter/{}", student_file.name)),
            // The reference solution's own modules are not in the handout.
            None if path.starts_with("raft/src/raft/") => continue,
            None => read_file(path),
        };
        for line in text.lines() {
            if !line.trim_start().starts_with("//") {
                source += line;
                source.push('\n');
            }
        }
    }
    source
}

fn identifiers(code: &str) -> impl Iterator<Item = &str> {
    code.split(|c: char| !c.is_alphanumeric() && c != '_')
}

/// Returns the identifiers in `code`, normalized so that `GetState` equals `get_state`.
fn normalized_identifiers(code: &str) -> BTreeSet<String> {
    identifiers(code)
        .map(|name| name.replace('_', "").to_lowercase())
        .collect()
}

/// Returns the text between each pair of backticks in a line of Markdown.
fn code_spans(line: &str) -> impl Iterator<Item = &str> {
    line.split('`').skip(1).step_by(2)
}

#[test]
fn every_go_name_has_a_rust_counterpart() {
    let guide = read_file("docs/go-to-rust.md");
    let renamed_in_guide: BTreeSet<&str> = guide
        .lines()
        .skip_while(|line| *line != "## Names")
        .take_while(|line| *line != "## Types")
        .filter_map(|row| row.strip_prefix("| ")?.split(" | ").next())
        .flat_map(code_spans)
        .collect();

    let list = read_file("course/maintainers/crates/repository-tests/go-names.txt");
    let mut go_file = "";
    let mut rust_names = BTreeSet::new();
    let mut go_names = BTreeSet::new();
    let mut problems = Vec::new();
    for line in list.lines() {
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        if !line.starts_with(' ') {
            go_file = line;
            let (package, _) = go_file.split_once('/').expect("a package and a file");
            rust_names = normalized_identifiers(&handout_source(package));
            continue;
        }
        for entry in line.split_whitespace() {
            let (go_name, rust_name) = entry.split_once('=').unwrap_or((entry, entry));
            go_names.insert(go_name);
            let exists = normalized_identifiers(rust_name).is_subset(&rust_names);
            if !exists && !renamed_in_guide.contains(go_name) {
                problems.push(format!("{go_file}: {go_name}: {rust_name} does not exist"));
            }
        }
    }
    for name in renamed_in_guide.difference(&go_names) {
        problems.push(format!("docs/go-to-rust.md: {name} is not a Go name"));
    }
    assert_no_problems(
        "see course/maintainers/crates/repository-tests/go-names.txt",
        &problems,
    );
}

/// Every path such as `Raft::start` in the prose of the porting guide and the Rust primer names an
/// item that exists. The code examples in those pages are checked by doctests instead.
#[test]
fn rust_paths_in_the_guides_exist() {
    let source = LAB_CRATE_NAMES.map(handout_source).concat();
    let known_names = normalized_identifiers(&source);
    let words: Vec<&str> = identifiers(&source).collect();
    let mut our_prefixes = BTreeSet::from(LAB_CRATE_NAMES);
    for pair in words.windows(2) {
        if ["struct", "enum", "trait"].contains(&pair[0]) {
            our_prefixes.insert(pair[1]);
        }
    }

    let mut problems = Vec::new();
    for page in ["docs/go-to-rust.md", "docs/rust-primer.md"] {
        let text = read_file(page);
        let prose = text.split("```").step_by(2).flat_map(str::lines);
        let paths = prose
            .flat_map(code_spans)
            .flat_map(|code| code.split(|c: char| !c.is_alphanumeric() && !"_:".contains(c)));
        for path in paths {
            if let Some((prefix, rest)) = path.split_once("::")
                && our_prefixes.contains(prefix)
                && !normalized_identifiers(rest).is_subset(&known_names)
            {
                problems.push(format!("{page}: {path}"));
            }
        }
    }
    assert_no_problems("these items do not exist", &problems);
}
