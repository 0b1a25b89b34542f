//! `course/maintainers/survey styles` crosses mutants with styles, and judges the diagnosis of each
//! pair. A style is a wire format, or a correct solution such as `right/pre-vote`.

use super::diagnoses::judge;
use super::{measure_each, select_mutants};
use crate::case::{Base, Solution};
use crate::checks::wire_formats::{WIRE_FORMATS, install_adapters};
use crate::context::{Context, Repository};
use crate::failure::Verdict;
use crate::runner::Outcome;
use crate::workspace::{apply_diff, disable_own_assertions, enter_copy};
use anyhow::{Result, bail};
use std::collections::BTreeMap;
use xshell::cmd;

#[derive(Default)]
struct Styles<'a> {
    wire_formats: Vec<&'a str>,
    solutions: Vec<&'a Solution>,
}

struct Pair {
    verdict: String,
    /// Whether the pair has the expected result. `None` if it has no result to judge.
    is_expected: Option<bool>,
}

pub fn run(repository: &Repository, names: &[String]) -> Result<Outcome> {
    let styles = select_styles(repository)?;
    let mutants = select_mutants(repository, names)?;
    println!("| mutant | style | diagnosis | verdict |");
    println!("| --- | --- | --- | --- |");
    let results = measure_each(repository, &mutants, |context, mutant| {
        let mut pairs = judge_in_wire_formats(context, mutant, &styles.wire_formats)?;
        for solution in &styles.solutions {
            pairs.push(judge_in_solution(context, mutant, solution)?);
        }
        Ok(pairs)
    })?;

    let pairs: Vec<&Pair> = results.values.iter().flatten().collect();
    let mut counts: BTreeMap<&str, usize> = BTreeMap::new();
    for pair in &pairs {
        *counts.entry(&pair.verdict).or_default() += 1;
    }
    println!();
    for (verdict, count) in counts {
        println!("{count:7} {verdict}");
    }
    let judged: Vec<bool> = pairs.iter().filter_map(|pair| pair.is_expected).collect();
    if judged.is_empty() {
        println!("No pair could be checked.");
        return Ok(Outcome::Failed);
    }
    Ok(results.outcome(!judged.contains(&false)))
}

fn select_styles(repository: &Repository) -> Result<Styles<'_>> {
    let names = &repository.settings.styles;
    if names.is_empty() {
        return Ok(Styles {
            wire_formats: WIRE_FORMATS.to_vec(),
            solutions: repository.solutions.select("right", &[])?,
        });
    }
    let mut styles = Styles::default();
    for name in names {
        if WIRE_FORMATS.contains(&name.as_str()) {
            styles.wire_formats.push(name);
        } else if name.starts_with("right/") {
            styles.solutions.push(repository.solution(name)?);
        } else {
            let formats = WIRE_FORMATS.join(" ");
            bail!("there is no style \"{name}\". Use right/NAME, or one of: {formats}");
        }
    }
    Ok(styles)
}

fn judge_in_wire_formats(
    context: &Context<'_>,
    mutant: &Solution,
    formats: &[&str],
) -> Result<Vec<Pair>> {
    if formats.is_empty() {
        return Ok(Vec::new());
    }
    enter_copy(context, mutant)?;
    install_adapters(context)?;
    let is_adapted = try_to_compile(context)?;
    let mut pairs = Vec::new();
    for format in formats {
        let _variable = context.shell.push_env("WIRE_FORMAT", format);
        pairs.push(if is_adapted {
            judge_pair(context, mutant, format)?
        } else {
            skip_pair(mutant, format)
        });
    }
    Ok(pairs)
}

fn judge_in_solution(context: &Context<'_>, mutant: &Solution, style: &Solution) -> Result<Pair> {
    enter_copy(context, style)?;
    disable_own_assertions(&context.shell)?;
    let has_own_base = matches!(&mutant.base, Base::Solution(name) if name != "right/frozen");
    if has_own_base || apply_diff(&context.shell, mutant).is_err() || !try_to_compile(context)? {
        return Ok(skip_pair(mutant, &style.name));
    }
    let mut pair = judge_pair(context, mutant, &style.name)?;
    // The change that breaks one solution may be harmless in another.
    if pair.verdict == Verdict::DidNotFail.to_string() {
        pair.is_expected = None;
    }
    Ok(pair)
}

/// Builds the solution in the current folder, and returns whether it compiles.
fn try_to_compile(context: &Context<'_>) -> Result<bool> {
    let command = cmd!(context.shell, "cargo build -q -p raft -p kvraft");
    Ok(context.capture(command)?.is_success())
}

fn judge_pair(context: &Context<'_>, mutant: &Solution, style: &str) -> Result<Pair> {
    let name = mutant.short_name();
    let file_stem = format!("{name}.{}", style.replace('/', "-"));
    let judgment = judge(context, mutant, &file_stem)?;
    let pair = if judgment.verdict == Verdict::Undiagnosed && judgment.has_unreadable_rpcs {
        Pair {
            verdict: "could not check".to_string(),
            is_expected: None,
        }
    } else {
        Pair {
            verdict: judgment.verdict.to_string(),
            is_expected: Some(judgment.is_expected),
        }
    };
    println!(
        "| `{name}` | `{style}` | {} | {} |",
        judgment.diagnosis, pair.verdict
    );
    Ok(pair)
}

/// Reports a pair whose two changes conflict.
fn skip_pair(mutant: &Solution, style: &str) -> Pair {
    let verdict = "does not apply".to_string();
    println!("| `{}` | `{style}` |  | {verdict} |", mutant.short_name());
    Pair {
        verdict,
        is_expected: None,
    }
}
