//! `course/maintainers/survey grades` counts the seeds with which each mutant passes all of Lab
//! 3A's tests.

use super::{measure_each, select_mutants};
use crate::case::Solution;
use crate::context::{Context, Repository};
use crate::lab_tools::{compile_tests, failed_tests, with_simulation};
use crate::runner::Outcome;
use crate::workspace::enter_copy;
use anyhow::Result;
use std::collections::BTreeSet;
use xshell::cmd;

const TEST_OPTIONS: [&str; 4] = ["-p", "kvraft", "--test", "test_test"];

pub fn run(repository: &Repository, names: &[String]) -> Result<Outcome> {
    let mutants = select_mutants(repository, names)?;
    println!("| mutant | seeds that pass all of 3A | a test that fails |");
    println!("| --- | ---: | --- |");
    Ok(measure_each(repository, &mutants, print_row)?.outcome(true))
}

fn print_row(context: &Context<'_>, mutant: &Solution) -> Result<()> {
    enter_copy(context, mutant)?;
    compile_tests(context, &TEST_OPTIONS)?;
    let seed_count = context.settings.seed_count.unwrap_or(10);
    let command = cmd!(
        context.shell,
        "cargo test -q {TEST_OPTIONS...} -- --format json 3a"
    );
    let command = with_simulation(command, 1, seed_count).env("LAB_KEEP_GOING", "1");
    let output = context.capture(command)?;

    let tests = failed_tests(&output);
    let failed_runs = tests.iter().flat_map(|test| test.failed_seeds());
    let failed_seeds: BTreeSet<u64> = failed_runs.map(|(seed, _)| seed).collect();
    output.ensure(
        output.is_success() || !failed_seeds.is_empty(),
        "the tests could not run",
    )?;
    let example = tests.first().map(|test| format!("`{}`", test.name));
    println!(
        "| `{}` | {} of {seed_count} | {} |",
        mutant.short_name(),
        seed_count - failed_seeds.len() as u64,
        example.unwrap_or_default()
    );
    Ok(())
}
