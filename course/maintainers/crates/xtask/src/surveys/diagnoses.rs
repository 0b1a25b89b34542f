//! `course/maintainers/survey diagnoses` makes each mutant fail, and compares its diagnosis with
//! its `Why` header. It saves each message in `target/diagnoses`, for you to read as a student
//! would.

use super::{measure_each, select_mutants};
use crate::case::Solution;
use crate::context::{Context, Repository};
use crate::failure::{Verdict, find_failure};
use crate::runner::Outcome;
use crate::workspace::enter_copy;
use anyhow::Result;

pub(super) struct Judgment {
    pub verdict: Verdict,
    pub is_expected: bool,
    /// The text after `Why:`. It is empty if there is none.
    pub diagnosis: String,
    /// Whether the message says that the checkers could not read the RPCs.
    pub has_unreadable_rpcs: bool,
}

pub fn run(repository: &Repository, names: &[String]) -> Result<Outcome> {
    let mutants = select_mutants(repository, names)?;
    println!("| mutant | bug | diagnosis | verdict |");
    println!("| --- | --- | --- | --- |");
    let results = measure_each(repository, &mutants, |context, mutant| {
        enter_copy(context, mutant)?;
        let name = mutant.short_name();
        let judgment = judge(context, mutant, name)?;
        println!(
            "| `{name}` | {} | {} | {} |",
            mutant.description, judgment.diagnosis, judgment.verdict
        );
        Ok((name.to_string(), judgment))
    })?;

    let judgments = &results.values;
    let count = |verdict| {
        judgments
            .iter()
            .filter(|(_, j)| j.verdict == verdict)
            .count()
    };
    let right_count = count(Verdict::Right);
    let failed_count = judgments.len() - count(Verdict::DidNotFail);
    println!(
        "\n{right_count} right, {} none, {} unexpected, {} did not fail",
        count(Verdict::Undiagnosed),
        count(Verdict::Unexpected),
        count(Verdict::DidNotFail)
    );
    if let Some(percent) = (100 * right_count).checked_div(failed_count) {
        println!("{percent}% of the {failed_count} mutants that failed got the right diagnosis");
    }
    let misses = judgments.iter().filter(|(_, j)| !j.is_expected);
    let missed_names: Vec<&str> = misses.map(|(name, _)| name.as_str()).collect();
    if !missed_names.is_empty() {
        let names = missed_names.join(" ");
        println!("These mutants missed the result that their headers state: {names}");
    }
    Ok(results.outcome(missed_names.is_empty()))
}

/// Makes the solution in the current folder fail, and saves the message under `file_stem`.
pub(super) fn judge(context: &Context<'_>, mutant: &Solution, file_stem: &str) -> Result<Judgment> {
    let failure = find_failure(context, mutant)?;
    let message = failure.as_ref().map_or("", |failure| &failure.message.text);
    let path = context
        .root
        .join(format!("target/diagnoses/{file_stem}.txt"));
    context.shell.write_file(path, message)?;
    let verdict = match &failure {
        Some(failure) => failure.judge(mutant)?,
        None => Verdict::DidNotFail,
    };
    let diagnosis = failure.as_ref().and_then(|failure| failure.diagnosis());
    Ok(Judgment {
        verdict,
        is_expected: verdict.is_expected_for(mutant),
        diagnosis: diagnosis.unwrap_or_default().to_string(),
        has_unreadable_rpcs: message.contains("\nSome RPCs are partly unclear"),
    })
}
