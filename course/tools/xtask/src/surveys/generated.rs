//! `course/judge generated` hunts mutants that are generated from the model answer, so that nobody
//! chose the bugs. It checks each failure message against the mutated function and the servers'
//! true state, and saves the message in `target/generated`.

mod claims;
mod mutations;
mod true_state;

use super::Measurements;
use crate::cli::GeneratedOptions;
use crate::context::{Context, Repository};
use crate::failure::{Failure, hunt};
use crate::output::compile_regex;
use crate::runner::{self, Outcome};
use crate::workspace::{disable_own_assertions, enter_copy_of, file_name};
use anyhow::Result;
use claims::{CheckedClaim, check_claims};
use mutations::{Mutation, SourceFile};
use true_state::{TrueStates, expose_true_state};
use xshell::cmd;

const MODEL: &str = "right/model";
const MUTATED_PATHS: [&str; 3] = [
    "raft/src/raft.rs",
    "kvraft/src/server.rs",
    "kvraft/src/client.rs",
];

/// How many functions a student is expected to look at.
const MAX_FUNCTIONS_READ: usize = 5;

enum Fate {
    DidNotCompile,
    Survived,
    Failed(Judgment),
}

struct Judgment {
    /// The text after `Why:`, if there is a diagnosis.
    diagnosis: Option<String>,
    shows_mutated_function: bool,
    claims: Vec<CheckedClaim>,
}

pub fn run(repository: &Repository, options: &GeneratedOptions) -> Result<Outcome> {
    let mut files = Vec::new();
    for path in MUTATED_PATHS {
        let file = repository.root.join("course").join(MODEL).join(path);
        files.push(SourceFile::new(path, &std::fs::read_to_string(file)?));
    }
    let half = mutations::shuffled_half(&files, options.half);
    println!("Half {} has {} mutants.\n", options.half, half.len());
    println!("| mutant | change | result | function shown | claims checked |");
    println!("| --- | --- | --- | --- | ---: |");

    let _lock = repository.lock_scratch_folder()?;
    let mut fates = Measurements {
        values: Vec::new(),
        is_complete: true,
    };
    let count = options.count.unwrap_or(half.len());
    for (number, mutation) in half.iter().enumerate().skip(options.skip).take(count) {
        let name = format!("{}-{number}", options.half);
        match runner::attempt(repository, |context| {
            measure(context, &files, mutation, &name)
        })? {
            Some(fate) => {
                print_row(&name, mutation, &fate);
                fates.values.push(fate);
            }
            None => {
                println!("  {name} could not be measured: {mutation}");
                fates.is_complete = false;
            }
        }
    }
    let false_claim_count = print_totals(&fates.values);
    Ok(fates.outcome(false_claim_count == 0))
}

fn measure(
    context: &Context<'_>,
    files: &[SourceFile],
    mutation: &Mutation<'_>,
    name: &str,
) -> Result<Fate> {
    let shell = &context.shell;
    enter_copy_of(context, MODEL)?;
    disable_own_assertions(shell)?;
    shell.write_file(mutation.file.path, mutation.mutated_text())?;
    expose_true_state(shell)?;

    let package = mutation.hunt_package();
    let build = shell.current_dir().join("tools/hunt/build");
    if !context
        .capture(cmd!(shell, "{build} {package}"))?
        .is_success()
    {
        return Ok(Fate::DidNotCompile);
    }
    let Some(failure) = hunt(context, package)? else {
        return Ok(Fate::Survived);
    };
    let message = &failure.message.text;
    let saved_path = context.root.join(format!("target/generated/{name}.txt"));
    shell.write_file(saved_path, format!("{mutation}\n{message}"))?;

    // A run whose process was killed has no log.
    let log = match message
        .lines()
        .find_map(|line| line.strip_prefix("  log: "))
    {
        Some(path) => shell.read_file(path)?,
        None => String::new(),
    };
    let mut claims = check_claims(message, &TrueStates::from_log(&log)?)?;
    claims.extend(check_blamed_path(&failure, mutation));
    let shown_functions = find_shown_functions(message, files)?;
    Ok(Fate::Failed(Judgment {
        diagnosis: failure.diagnosis().map(String::from),
        shows_mutated_function: shown_functions.contains(&(mutation.file.path, mutation.function)),
        claims,
    }))
}

fn check_blamed_path(failure: &Failure, mutation: &Mutation<'_>) -> Option<CheckedClaim> {
    let path = failure.blamed_path()?;
    Some(CheckedClaim {
        text: format!("look in: {path}"),
        is_true: mutation.file.path.starts_with(path),
    })
}

/// Returns the path and name of the first functions that have a line which the message shows.
fn find_shown_functions<'a>(
    message: &str,
    files: &'a [SourceFile],
) -> Result<Vec<(&'a str, &'a str)>> {
    let mut functions = Vec::new();
    for place in compile_regex(r"(\w+\.rs):(\d+)")?.captures_iter(message) {
        if let Some(file) = files.iter().find(|file| file_name(file.path) == &place[1])
            && let Some(function) = file.function_at(place[2].parse()?)
            && !functions.contains(&(file.path, function))
        {
            functions.push((file.path, function));
        }
    }
    functions.truncate(MAX_FUNCTIONS_READ);
    Ok(functions)
}

fn print_row(name: &str, mutation: &Mutation<'_>, fate: &Fate) {
    let change = mutation.to_string().replace('|', r"\|");
    let judgment = match fate {
        Fate::DidNotCompile => return println!("| {name} | {change} | did not compile | | |"),
        Fate::Survived => return println!("| {name} | {change} | survived | | |"),
        Fate::Failed(judgment) => judgment,
    };
    let diagnosis = judgment.diagnosis.as_deref().unwrap_or("no diagnosis");
    let is_shown = if judgment.shows_mutated_function {
        "yes"
    } else {
        "no"
    };
    let claim_count = judgment.claims.len();
    println!("| {name} | {change} | {diagnosis} | {is_shown} | {claim_count} |");
    for claim in judgment.claims.iter().filter(|claim| !claim.is_true) {
        println!("  false: {}", claim.text);
    }
}

/// Prints the totals, and returns the number of false claims.
fn print_totals(fates: &[Fate]) -> usize {
    let mut judgments = Vec::new();
    let mut survivor_count = 0;
    for fate in fates {
        match fate {
            Fate::DidNotCompile => {}
            Fate::Survived => survivor_count += 1,
            Fate::Failed(judgment) => judgments.push(judgment),
        }
    }
    let diagnosed = judgments.iter().filter(|j| j.diagnosis.is_some());
    let located = judgments.iter().filter(|j| j.shows_mutated_function);
    println!(
        "\n{} failed and {survivor_count} survived; {} got a diagnosis, and {} showed the function",
        judgments.len(),
        diagnosed.count(),
        located.count()
    );
    let claims = || judgments.iter().flat_map(|judgment| &judgment.claims);
    let false_count = claims().filter(|claim| !claim.is_true).count();
    println!("{false_count} of {} claims were false", claims().count());
    false_count
}
