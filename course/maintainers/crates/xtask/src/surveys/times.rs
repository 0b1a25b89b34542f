//! `course/maintainers/survey times` measures how often the hunt catches each mutant.

use super::{measure_each, select_mutants};
use crate::case::Solution;
use crate::context::{Context, Repository};
use crate::lab_tools::build_hunt;
use crate::runner::Outcome;
use crate::workspace::enter_copy;
use anyhow::{Result, ensure};
use std::collections::BTreeMap;
use xshell::cmd;

const MAX_VIOLATION_CHARS: usize = 60;

pub fn run(repository: &Repository, names: &[String]) -> Result<Outcome> {
    let mutants = select_mutants(repository, names)?;
    let run_count = repository.settings.survey_run_count;
    println!(
        "| mutant | failed trials of {run_count} | one in | most common violation | checker |"
    );
    println!("| --- | ---: | ---: | --- | --- |");
    let mut failed_counts = measure_each(repository, &mutants, print_row)?;

    failed_counts.values.sort();
    if let Some(&worst) = failed_counts.values.first() {
        let median = failed_counts.values[failed_counts.values.len() / 2];
        let describe = |failed_count: u64| match run_count.checked_div(failed_count) {
            Some(runs) => format!("one trial in {runs} fails"),
            None => format!("fewer than one trial in {run_count} fails"),
        };
        println!(
            "\nMedian: {}. Worst: {}.",
            describe(median),
            describe(worst)
        );
    }
    Ok(failed_counts.outcome(true))
}

/// Makes every run of the hunt instead of stopping at the first failure, and counts the failures.
fn print_row(context: &Context<'_>, mutant: &Solution) -> Result<u64> {
    enter_copy(context, mutant)?;
    let package = hunt_package(mutant);
    let binary = build_hunt(context, package)?;
    let run_count = context.settings.survey_run_count;
    let mut command = cmd!(context.shell, "{binary} --survey").arg(run_count.to_string());
    if package != "raft" {
        command = command.arg("--snapshots");
    }

    let table = context.read(command)?;
    let mut passed_count = 0;
    let mut violations = Vec::new();
    let mut checkers = Vec::new();
    for row in table.lines() {
        match row.split('\t').collect::<Vec<_>>()[..] {
            ["passed", ..] => passed_count += 1,
            ["failed", .., message, checker] => {
                violations.push(message.split(':').next().unwrap_or_default());
                checkers.push(checker);
            }
            _ => {}
        }
    }
    let failed_count = violations.len() as u64;
    ensure!(
        passed_count + failed_count == run_count,
        "the hunt did not report all {run_count} runs"
    );
    let runs_per_failure = run_count.checked_div(failed_count);
    println!(
        "| `{}` | {failed_count} | {} | {:.MAX_VIOLATION_CHARS$} | {} |",
        mutant.short_name(),
        runs_per_failure.map_or("-".to_string(), |runs| runs.to_string()),
        most_common(&violations),
        most_common(&checkers)
    );
    Ok(failed_count)
}

/// Without a `Hunt` header, a mutant that changes the service or snapshots is hunted in kvraft.
fn hunt_package(mutant: &Solution) -> &str {
    let mentions_snapshots = [&mutant.description, &mutant.diff].map(|t| t.contains("snapshot"));
    match &mutant.hunt_package {
        Some(package) => package,
        None if mutant.changes("kvraft") || mentions_snapshots.contains(&true) => "kvraft",
        None => "raft",
    }
}

fn most_common<'a>(values: &[&'a str]) -> &'a str {
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for value in values {
        *counts.entry(value).or_default() += 1;
    }
    let winner = counts.into_iter().max_by_key(|(_, count)| *count);
    winner.map_or("", |(value, _)| value)
}
