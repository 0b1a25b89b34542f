//! Checks the manual's list of extra tests, and its commands that grade a part.

use lab::LabPart;
use repository_tests::{assert_no_problems, read_file};

const BOTH_LABS: [LabPart; 2] = [LabPart::Lab2, LabPart::Lab3];

#[test]
fn manual_lists_every_extra_test_and_whether_it_is_simulated() {
    let page = read_file("docs/tests.md");
    let mut missing = Vec::new();
    for test in BOTH_LABS.into_iter().flat_map(LabPart::extra_tests) {
        let name = test.function.trim_start_matches("test_");
        let name = name.trim_end_matches("_extra");
        let mode = if test.is_simulated { ", simulated" } else { "" };
        let row_start = format!("| `{name}` | {}{mode} |", test.part);
        if !page.contains(&row_start) {
            missing.push(row_start);
        }
    }
    assert_no_problems("docs/tests.md needs rows that start with", &missing);
}

/// Every `grade folder` command in the guide that has grader options passes `--part`. That command
/// ignores the `LAB` variable, so without `--part` it would silently grade 3A.
#[test]
fn class_commands_in_the_instructor_guide_name_the_part() {
    let text = read_file("course/docs/class.md").replace("\\\n", "");
    let mut commands: Vec<String> = text
        .lines()
        .filter(|line| line.contains("-p grade -- folder"))
        .map(str::to_string)
        .collect();
    assert!(!commands.is_empty(), "the guide has no class commands");
    // A command without any options for the grader uses the remembered ones.
    commands.retain(|command| command.contains(" -- --") && !command.contains(" -- --part "));
    assert_no_problems("these commands need --part", &commands);
}
