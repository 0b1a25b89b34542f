//! Tells a student how to reproduce a simulated failure locally.

use crate::build::GRADED_TEST_TARGET;
use crate::console::wrap;
use crate::options::Options;
use hunt::{Finding, Trial};
use lab::LabPart;

const SEED_PORTABILITY_NOTE: &str =
    "A seed repeats a run only in the same binary, and yours may be different.";

/// Returns indented instructions for rerunning the test `function` with the `seed` that failed.
pub fn failed_seed_instructions(options: &Options, function: &str, seed: u64) -> String {
    let package = options.part.lab().package();
    if options.is_minimal() {
        return indent_lines(&format!(
            "This run was simulated, so its times are virtual. The failure may be rare, so repeat \
             this command to see it in real time:\n  cargo test -p {package} {function}"
        ));
    }
    let command = harness::replay_command(package, GRADED_TEST_TARGET, function, seed);
    let graded = if options.requires_failover() {
        "failover"
    } else {
        "1"
    };
    indent_lines(&format!(
        "This run was simulated (see docs/simulation.md), so its times are virtual.\n\
         To replay this seed on your own Linux machine, run:\n  LAB_GRADED={graded} {command}\n\
         {SEED_PORTABILITY_NOTE}\n\
         If the test passes, put LAB_RUNS=100 in front of the command to try 100 seeds."
    ))
}

/// Returns indented instructions for reproducing the bug that the hunt found.
pub fn hunt_failure_instructions(part: LabPart, finding: &Finding) -> String {
    let describe = |label: &str, trial: &Trial| {
        format!("{label}, with seed {}:\n  {}\n", trial.seed, trial.scenario)
    };
    let smallest = &finding.smallest;
    let mut text = describe("The first run that failed", &finding.first);
    if smallest.scenario != finding.first.scenario {
        text += &describe("The smallest run that failed in the same way", smallest);
    }

    let lab_arg = format!("LAB={part}");
    let hunt_command = smallest.scenario.hunt_command(&lab_arg);
    let replay_command = smallest
        .to_simulated_run(&lab_arg)
        .hunt_make_command("hunt")
        .unwrap_or_default();
    text += &format!(
        "See docs/hunt.md for how to read a scenario.\n\
         To try this scenario with many seeds on your own Linux machine, run:\n  {hunt_command}\n\
         To replay only this run, use:\n  {replay_command}\n\
         {SEED_PORTABILITY_NOTE}\n\
         If neither command fails, try all scenarios with: make hunt {lab_arg}"
    );
    indent_lines(&text)
}

fn indent_lines(text: &str) -> String {
    let mut indented = String::new();
    for line in text.lines() {
        indented += &format!("    {line}\n");
    }
    wrap(&indented)
}
