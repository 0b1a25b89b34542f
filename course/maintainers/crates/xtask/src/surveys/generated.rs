//! `course/maintainers/survey generated` hunts mutants that are generated from the model answer, so
//! that nobody chose the bugs. It checks each failure message against the mutated function and the
//! servers' true state, and saves the message in `target/generated`.

mod claims;
mod mutations;
mod switches;
mod true_state;

use crate::cli::GeneratedOptions;
use crate::context::{Context, Repository};
use crate::failure::{Failure, hunt_with};
use crate::lab_tools::{build_hunt, compile_tests, failed_tests, with_simulation};
use crate::output::compile_regex;
use crate::runner::{self, Outcome};
use crate::workspace::{disable_own_assertions, enter_copy_of, file_name};
use anyhow::{Result, bail, ensure};
use claims::{CheckedClaim, check_claims};
use mutations::{Mutation, SourceFile};
use std::collections::HashMap;
use std::path::PathBuf;
use switches::{SELECTOR_VARIABLE, add_switches};
use true_state::{expose_true_state, read_states};
use xshell::cmd;

const MODEL: &str = "right/model";
const MUTATED_PATHS: [&str; 3] = [
    "raft/src/raft.rs",
    "kvraft/src/server.rs",
    "kvraft/src/client.rs",
];

/// How many functions a student is expected to look at.
const MAX_FUNCTIONS_READ: usize = 5;

const PACKAGES: [&str; 2] = ["raft", "kvraft"];

/// The hunt's binary for each package.
type Hunts = HashMap<&'static str, PathBuf>;

enum Fate {
    Survived,
    /// The hunts found nothing, but these tests failed.
    FailedTests(Vec<String>),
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
    let numbers = match &options.numbers[..] {
        [] => (0..half.len()).collect(),
        numbers => numbers.to_vec(),
    };
    if let Some(number) = numbers.iter().find(|number| **number >= half.len()) {
        bail!("there is no mutant {number}. Use 0 to {}.", half.len() - 1);
    }

    runner::run_task(repository, |context| {
        let hunts = build_mutants(context, &files, &half)?;
        println!("| mutant | change | result | function shown | claims checked |");
        println!("| --- | --- | --- | --- | ---: |");
        let mut fates = Vec::new();
        for number in numbers {
            let mutation = &half[number];
            let name = format!("{}-{number}", options.half);
            context.shell.set_var(SELECTOR_VARIABLE, number.to_string());
            let fate = match find_failure(context, &hunts, mutation.hunt_packages())? {
                Some(failure) => Fate::Failed(judge(context, &files, mutation, &name, &failure)?),
                None if options.tests => simulate_tests(context)?,
                None => Fate::Survived,
            };
            print_row(&name, mutation, &fate);
            fates.push(fate);
        }
        ensure!(print_totals(&fates) == 0, "some claims were false");
        Ok(())
    })
}

/// Changes into a copy of the model answer that has a switch for each mutation, and builds it.
fn build_mutants(
    context: &Context<'_>,
    files: &[SourceFile],
    mutations: &[Mutation<'_>],
) -> Result<Hunts> {
    let shell = &context.shell;
    enter_copy_of(context, MODEL)?;
    disable_own_assertions(shell)?;
    for file in files {
        shell.write_file(file.path, add_switches(file, mutations))?;
    }
    expose_true_state(shell)?;
    let mut hunts = Hunts::new();
    for package in PACKAGES {
        hunts.insert(package, build_hunt(context, package)?);
    }
    shell.set_var(SELECTOR_VARIABLE, "none");
    if let Some(failure) = find_failure(context, &hunts, &PACKAGES)? {
        return Err(failure.message.error("a run failed without a mutation"));
    }
    Ok(hunts)
}

fn find_failure(
    context: &Context<'_>,
    hunts: &Hunts,
    packages: &[&str],
) -> Result<Option<Failure>> {
    for package in packages {
        if let Some(failure) = hunt_with(context, &hunts[package], *package != "raft")? {
            return Ok(Some(failure));
        }
    }
    Ok(None)
}

/// Simulates each of the lab's tests once.
fn simulate_tests(context: &Context<'_>) -> Result<Fate> {
    for package in PACKAGES {
        let options = ["-p", package, "--test", "test_test"];
        compile_tests(context, &options)?;
        let command = cmd!(context.shell, "cargo test -q {options...} -- --format json");
        let command = with_simulation(command, context.settings.first_seed, 1);
        // With this variable, a leaked thread fails a test.
        let output = context.capture(command.env("LAB_STRICT", "1").env("LAB_PICTURE", "0"))?;
        if !output.is_success() {
            let names = failed_tests(&output).into_iter().map(|test| test.name);
            return Ok(Fate::FailedTests(names.collect()));
        }
    }
    Ok(Fate::Survived)
}

/// Saves the message of a mutant's failure under `name`, and checks it.
fn judge(
    context: &Context<'_>,
    files: &[SourceFile],
    mutation: &Mutation<'_>,
    name: &str,
    failure: &Failure,
) -> Result<Judgment> {
    let shell = &context.shell;
    let message = &failure.message.text;
    let saved_path = context.root.join(format!("target/generated/{name}.txt"));
    shell.write_file(&saved_path, format!("{mutation}\n{message}"))?;

    // A run whose process was killed has no log.
    let log = match failure.message.text_after("  log: ") {
        Some(path) => shell.read_file(path)?,
        None => String::new(),
    };
    let mut claims = check_claims(message, &read_states(&log)?)?;
    if claims.iter().any(|claim| !claim.is_true) {
        shell.write_file(saved_path.with_extension("log"), &log)?;
    }
    claims.extend(check_blamed_path(failure, mutation));
    let shown_functions = find_shown_functions(message, files)?;
    Ok(Judgment {
        diagnosis: failure.diagnosis().map(String::from),
        shows_mutated_function: shown_functions.contains(&(mutation.file.path, mutation.function)),
        claims,
    })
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
        Fate::FailedTests(tests) => {
            return println!(
                "| {name} | {change} | failed only {} | | |",
                tests.join(", ")
            );
        }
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
            Fate::FailedTests(_) => {}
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
