//! Checks that `course/docs/options.md` lists the same options as the grader's `--help`.

use std::collections::BTreeSet;
use std::process::Command;

/// Returns the name of the option that `text` starts with, such as `--part`.
fn leading_option(text: &str) -> Option<String> {
    let name: String = text
        .strip_prefix("--")?
        .chars()
        .take_while(|c| c.is_ascii_lowercase() || *c == '-')
        .collect();
    Some(format!("--{name}"))
}

/// Returns the options that `grade SUBCOMMAND -h` lists, except for `--help`.
fn options_in_help(subcommand: &str) -> BTreeSet<String> {
    // The `class` binary handles every subcommand of `grade`.
    let output = Command::new(env!("CARGO_BIN_EXE_class"))
        .args([subcommand, "-h"])
        .output()
        .expect("cannot start the grader");
    assert!(output.status.success(), "{output:?}");
    // An option is indented by six spaces, and a description on a line of its own by more.
    String::from_utf8_lossy(&output.stdout)
        .lines()
        .filter_map(|line| leading_option(line.strip_prefix("      ")?))
        .collect()
}

/// Returns the options in the tables of every section whose heading names `grade SUBCOMMAND`.
fn options_on_page(subcommand: &str) -> BTreeSet<String> {
    let workspace = grade::lab::workspace_root().expect("cannot find the workspace");
    let page = std::fs::read_to_string(workspace.join("course/docs/options.md"))
        .expect("cannot read the page");
    let mut options = BTreeSet::new();
    let mut is_relevant_section = false;
    for line in page.lines() {
        if line.starts_with("## ") {
            is_relevant_section = line.contains(&format!("`grade {subcommand}`"));
        } else if is_relevant_section && let Some(first_cell) = line.strip_prefix("| `") {
            options.extend(leading_option(first_cell));
        }
    }
    options
}

#[test]
fn the_page_lists_exactly_the_options_of_each_subcommand() {
    for subcommand in ["handin", "prepare", "folder"] {
        let in_help = options_in_help(subcommand);
        let on_page = options_on_page(subcommand);
        assert!(!in_help.is_empty(), "grade {subcommand} -h has no options");
        let undocumented: Vec<_> = in_help.difference(&on_page).collect();
        let nonexistent: Vec<_> = on_page.difference(&in_help).collect();
        assert!(
            undocumented.is_empty() && nonexistent.is_empty(),
            "update `grade {subcommand}` in course/docs/options.md: add {undocumented:?}, remove \
             {nonexistent:?}"
        );
    }
}
