//! Checks that every command in the README and in the instructors' pages is run word for word by
//! some check, or is listed with the reason why it is not.

use repository_tests::{assert_no_problems, read_file, tracked_files};
use std::collections::BTreeSet;

const PAGES_WITH_COMMANDS: [&str; 12] = [
    "README.md",
    "course/README.md",
    "course/docs/adapting.md",
    "course/docs/autograders.md",
    "course/docs/cargo-grading.md",
    "course/docs/class.md",
    "course/docs/class-reference.md",
    "course/docs/grading-policies.md",
    "course/docs/hidden-tests.md",
    "course/docs/next-lab.md",
    "course/docs/office-hours.md",
    "course/docs/security.md",
];

/// The file that lists the documented commands that no check runs, each with the reason.
const NOT_RUN_PATH: &str = "course/maintainers/checks/manual/not-run";

/// The programs whose commands are also recognized inside a sentence. Most other code spans in a
/// sentence are not commands.
const PROGRAMS_RECOGNIZED_IN_PROSE: [&str; 4] = ["make", "cargo", "docker", "sbatch"];

/// Returns whether a line of a code block is a command, and not a row of a table or an option.
fn is_command(line: &str) -> bool {
    let first_word = line.split(' ').next().unwrap_or_default();
    let is_program = first_word.starts_with(|c: char| c.is_ascii_lowercase() || c == '.')
        && !first_word.contains(',');
    let is_assignment = first_word.contains('=') && !first_word.starts_with('-');
    is_program || is_assignment
}

/// Returns the commands in a Markdown page, each on one line and without its comment.
fn find_commands(markdown: &str) -> Vec<String> {
    let mut commands = Vec::new();
    let mut prose = String::new();
    for line in markdown.replace("\\\n", "").lines() {
        if line.starts_with("    ") {
            let code = line.split(" # ").next().unwrap_or_default().trim();
            if is_command(code) {
                commands.push(collapse_spaces(code));
            }
        } else {
            prose += &format!("{line} ");
        }
    }
    for span in prose.split('`').skip(1).step_by(2) {
        let program = span.split(' ').next().unwrap_or_default();
        if PROGRAMS_RECOGNIZED_IN_PROSE.contains(&program) {
            commands.push(collapse_spaces(span));
        }
    }
    commands
}

fn collapse_spaces(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}

fn documented_commands() -> BTreeSet<String> {
    let pages = PAGES_WITH_COMMANDS.iter().map(read_file);
    pages.flat_map(|page| find_commands(&page)).collect()
}

/// Returns the commands of `.ci/run` and of the checks in `course/maintainers/checks/manual`.
fn checked_commands() -> BTreeSet<String> {
    let mut commands: BTreeSet<String> = read_file(".ci/run").lines().map(String::from).collect();
    for path in tracked_files(&["course/maintainers/checks/manual/*.check"]) {
        for line in read_file(path).lines() {
            if let Some(("Type" | "Start", command)) = line.split_once(": ") {
                commands.insert(command.to_string());
            }
        }
    }
    commands
}

fn commands_listed_as_not_run() -> BTreeSet<String> {
    read_file(NOT_RUN_PATH)
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
        .map(String::from)
        .collect()
}

#[test]
fn the_list_of_commands_that_are_not_run_is_exact() {
    let unchecked = &documented_commands() - &checked_commands();
    let excused = commands_listed_as_not_run();
    assert_no_problems(
        &format!("add these commands to a check of the feature `manual`, or to {NOT_RUN_PATH}"),
        &Vec::from_iter(&unchecked - &excused),
    );
    assert_no_problems(
        &format!("remove these commands from {NOT_RUN_PATH}"),
        &Vec::from_iter(&excused - &unchecked),
    );
}

#[test]
fn commands_are_found_in_blocks_and_in_text() {
    let page = "\
Run `make
lab3a` with `LAB`:

    X=1 tar -xf a.tar \\
      -C b    # a comment
    student,file
    --late-rule
";
    assert_eq!(
        find_commands(page),
        ["X=1 tar -xf a.tar -C b", "make lab3a"]
    );
}
