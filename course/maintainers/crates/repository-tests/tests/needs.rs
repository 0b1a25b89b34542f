//! Checks that a list of commands names the optional programs that it runs in a `Needs` line. If
//! one is missing, the check is then reported as not run, and does not fail.

use repository_tests::{assert_no_problems, read_file, tracked_files};

/// Programs that a machine with the students' tools may lack.
const OPTIONAL_PROGRAMS: &str =
    "bsdtar chromium gdb go jq mdbook micromamba npm pgrep python3 redis-cli shellcheck wine";

/// Returns whether a line that starts with one of the `prefixes` has `program` as a word.
fn mentions(text: &str, prefixes: &[&str], program: &str) -> bool {
    text.lines()
        .filter(|line| prefixes.iter().any(|prefix| line.starts_with(prefix)))
        .flat_map(|line| line.split([' ', '=', '(', ')', ';', '\'', '"']))
        .any(|word| word == program)
}

#[test]
fn each_check_declares_the_optional_programs_that_it_runs() {
    let mut problems = Vec::new();
    for path in tracked_files(&["course/maintainers/checks/*.check"]) {
        let text = read_file(&path);
        for program in OPTIONAL_PROGRAMS.split(' ') {
            let is_run = mentions(&text, &["Type:", "Refused:", "Start:", "Set:"], program);
            if is_run && !mentions(&text, &["Needs:"], program) {
                problems.push(format!("{path}: Needs: command -v {program}"));
            }
        }
    }
    assert_no_problems("add these lines", &problems);
}
