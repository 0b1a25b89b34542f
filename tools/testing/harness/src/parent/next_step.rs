//! Says what to do after a `cargo test` without a filter has failed. Such a run includes tests that
//! a course may not assign.

use super::cargo_command::CargoCommand;
use super::outcome::TestOutcome;
use lab::{Lab, LabPart};

/// Prints the notes for a run of all of `lab`'s tests.
pub(super) fn print_notes(lab: Lab, outcomes: &[TestOutcome]) {
    let failed = outcomes.iter().filter(|outcome| outcome.has_failed());
    let names: Vec<&str> = failed.map(|outcome| outcome.test.as_str()).collect();
    eprint!("{}", describe_failures(lab, &names, lab::HAS_MAKE));
    if lab == Lab::Three
        && CargoCommand::from_parent_process().is_some_and(|cargo| cargo.stops_before_raft())
    {
        eprintln!("note: cargo stops here, without Raft's tests. To run them: cargo test -p raft");
    }
}

/// Says whether the `failed` tests are required, and which `make next` finds the first of them.
fn describe_failures(lab: Lab, failed: &[&str], has_make: bool) -> String {
    let required = lab.select(LabPart::Lab2, LabPart::Lab3A);
    let optional = lab.select(LabPart::Lab2D, LabPart::Lab3B);
    let has_failed = |part: LabPart| {
        let mut tests = part.tests().iter();
        tests.any(|test| failed.contains(&test.function))
    };
    let mut notes = String::new();
    let mut command = "make next".to_string();
    if !has_failed(required) {
        if !has_failed(optional) {
            return "note: only extra tests or your own failed. See docs/tests.md.\n".to_string();
        }
        notes += &format!(
            "note: no test of Lab {required} failed. Part {optional} is optional, unless your \
             course assigns it.\n"
        );
        command += &format!(" LAB={optional}");
    }
    if has_make {
        notes += &format!("note: to see only the first graded test that fails, run: {command}\n");
    }
    notes
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_recommended_command_covers_a_test_that_failed() {
        let describe = |lab, failed: &[&str]| describe_failures(lab, failed, true);
        assert_eq!(
            describe(Lab::Three, &["test_basic_3a", "test_snapshot_rpc_3b"]),
            "note: to see only the first graded test that fails, run: make next\n"
        );
        assert_eq!(
            describe(Lab::Three, &["test_snapshot_rpc_3b", "test_speed_extra"]),
            "note: no test of Lab 3A failed. Part 3B is optional, unless your course assigns it.\n\
             note: to see only the first graded test that fails, run: make next LAB=3B\n"
        );
        assert!(describe(Lab::Two, &["test_snapshot_init_2d"]).ends_with("make next LAB=2D\n"));
        assert!(!describe(Lab::Three, &["test_speed_extra", "mine"]).contains("make next"));
    }
}
