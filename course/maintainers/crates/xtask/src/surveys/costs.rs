//! `course/maintainers/survey costs` measures the correct solutions as `make cost` does. If it
//! measures all of them, it rewrites the ranges that `make cost` compares a student's solution
//! with.

use super::measure_each;
use crate::case::Solution;
use crate::context::{Context, Repository};
use crate::runner::Outcome;
use crate::workspace::enter_copy;
use anyhow::{Result, ensure};
use std::fs;
use xshell::cmd;

const RANGES_PATH: &str = "tools/cost/core/ranges";

struct Measurement {
    /// "LAB CLIENTS METRIC".
    key: String,
    value: f64,
}

struct Range {
    key: String,
    min: f64,
    max: f64,
}

pub fn run(repository: &Repository, names: &[String]) -> Result<Outcome> {
    let solutions = repository.solutions.select("right", names)?;
    let results = measure_each(repository, &solutions, measure_solution)?;
    let table = format_ranges(results.values.iter().flatten());
    print!("{table}");
    let all_solutions = repository.solutions.select("right", &[])?;
    let is_measured = |solution: &&Solution| solutions.iter().any(|s| s.name == solution.name);
    if results.is_complete && all_solutions.iter().all(is_measured) {
        fs::write(repository.root.join(RANGES_PATH), table)?;
        println!("Wrote {RANGES_PATH}.");
    }
    Ok(results.outcome(true))
}

fn measure_solution(context: &Context<'_>, solution: &Solution) -> Result<Vec<Measurement>> {
    enter_copy(context, solution)?;
    let mut programs = vec![("cost-raft", None), ("cost-kvraft", None)];
    if solution.supports_snapshots() {
        programs.push(("cost-kvraft", Some("--snapshots")));
    }
    let mut measurements = Vec::new();
    for (package, option) in programs {
        for seed in 1..=context.settings.seed_count.unwrap_or(3) {
            let seed = seed.to_string();
            let lines = context.read(cmd!(
                context.shell,
                "cargo run -q -p {package} -- {option...} --lines --seed {seed}"
            ))?;
            let count_before = measurements.len();
            for line in lines.lines() {
                if (line.starts_with("raft") || line.starts_with("kvraft"))
                    && let Some((key, value)) = line.rsplit_once(' ')
                {
                    measurements.push(Measurement {
                        key: key.to_string(),
                        value: value.parse()?,
                    });
                }
            }
            ensure!(
                measurements.len() > count_before,
                "{package} measured nothing"
            );
        }
    }
    Ok(measurements)
}

/// Returns a line "LAB CLIENTS METRIC MIN MAX" for each metric, in order of first appearance.
fn format_ranges<'a>(measurements: impl Iterator<Item = &'a Measurement>) -> String {
    let mut ranges = Vec::new();
    for Measurement { key, value } in measurements {
        widen_range(&mut ranges, key, *value);
        // Runs without snapshots also count toward the ranges with snapshots, except for memory.
        if let Some(rest) = key.strip_prefix("kvraft ")
            && !rest.ends_with(" Memory")
        {
            widen_range(&mut ranges, &format!("kvraft+snapshots {rest}"), *value);
        }
    }
    let mut table = String::new();
    for Range { key, min, max } in ranges {
        table += &format!("{key} {min} {max}\n");
    }
    table
}

fn widen_range(ranges: &mut Vec<Range>, key: &str, value: f64) {
    match ranges.iter_mut().find(|range| range.key == key) {
        Some(range) => {
            range.min = range.min.min(value);
            range.max = range.max.max(value);
        }
        None => ranges.push(Range {
            key: key.to_string(),
            min: value,
            max: value,
        }),
    }
}
