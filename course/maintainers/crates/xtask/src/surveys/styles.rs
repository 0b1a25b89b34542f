//! `course/maintainers/survey styles` crosses mutants with styles, and judges the diagnosis of each
//! pair. A style is a wire format, or a correct solution such as `right/pre-vote`.

use super::{measure_each, select_mutants};
use crate::case::{Base, Solution};
use crate::checks::wire_formats::{WIRE_FORMATS, install_adapters};
use crate::context::{Context, Repository};
use crate::failure::{Verdict, find_and_save_failure};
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

/// The result of one mutant in one style.
struct Pair {
    verdict: String,
    /// Whether the pair has the expected result. `None` if it has no result to judge.
    is_expected: Option<bool>,
}

impl Pair {
    fn new(verdict: impl ToString, is_expected: Option<bool>) -> Pair {
        Pair {
            verdict: verdict.to_string(),
            is_expected,
        }
    }

    /// Prints the pair's row of the table, and returns the pair.
    fn report(self, mutant: &Solution, style: &str, diagnosis: &str) -> Pair {
        let name = mutant.short_name();
        println!("| `{name}` | `{style}` | {diagnosis} | {} |", self.verdict);
        self
    }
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
    judge_pair(context, mutant, &style.name)
}

/// Builds the solution in the current folder, and returns whether it compiles.
fn try_to_compile(context: &Context<'_>) -> Result<bool> {
    let command = cmd!(context.shell, "cargo build -q -p raft -p kvraft");
    Ok(context.capture(command)?.is_success())
}

fn judge_pair(context: &Context<'_>, mutant: &Solution, style: &str) -> Result<Pair> {
    let name = format!("{}.{}", mutant.short_name(), style.replace('/', "-"));
    let Some(failure) = find_and_save_failure(context, mutant, &name)? else {
        // The change that breaks one solution may be harmless in another, but a wire format does
        // not change what a solution does.
        let is_expected = WIRE_FORMATS.contains(&style).then_some(false);
        return Ok(Pair::new("did not fail", is_expected).report(mutant, style, ""));
    };
    let verdict = failure.judge(mutant)?;
    let has_unreadable_rpcs = failure
        .message
        .text
        .contains("\nSome RPCs are partly unclear");
    let pair = if verdict == Verdict::Undiagnosed && has_unreadable_rpcs {
        Pair::new("could not check", None)
    } else {
        Pair::new(verdict, Some(verdict.is_expected_for(mutant)))
    };
    Ok(pair.report(mutant, style, failure.diagnosis().unwrap_or_default()))
}

/// Reports a pair whose two changes conflict.
fn skip_pair(mutant: &Solution, style: &str) -> Pair {
    Pair::new("does not apply", None).report(mutant, style, "")
}
