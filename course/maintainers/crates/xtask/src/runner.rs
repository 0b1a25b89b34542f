//! Runs checks one after the other, and prints their progress and results.

use crate::catalog::Check;
use crate::context::{Context, NotRun, Repository};
use crate::interrupt;
use crate::progress::SavedProgress;
use crate::released_course;
use crate::stopwatch::Stopwatch;
use crate::workspace;
use anyhow::{Error, Result, ensure};

#[derive(Clone, Copy, PartialEq)]
pub enum Outcome {
    Passed,
    Failed,
    /// Nothing failed, but this machine lacks something that a check needs.
    NotRun,
}

/// Runs the checks. With `resumes`, skips those that have passed before, and records new passes.
pub fn run_checks(
    repository: &Repository,
    checks: &[&Check<'_>],
    resumes: bool,
) -> Result<Outcome> {
    let has_mutant = checks.iter().any(|c| c.name.starts_with("mutants/"));
    if has_mutant {
        require_several_seeds(repository)?;
    }
    let _lock = repository.lock_scratch_folder()?;
    let progress = resumes
        .then(|| SavedProgress::open(repository))
        .transpose()?;
    let has_passed = |name: &str| progress.as_ref().is_some_and(|p| p.has_passed(name));
    let total = checks.len();
    let skipped_count = checks.iter().filter(|c| has_passed(&c.name)).count();
    if skipped_count > 0 {
        println!("Resuming: {skipped_count} of {total} checks have passed on this commit.");
    }

    let mut released = None;
    if checks
        .iter()
        .any(|c| released_course::is_needed_by(&c.name))
    {
        released = run_in_fresh_context(repository, released_course::copy_if_adapted)??;
    }

    let total_stopwatch = Stopwatch::start();
    let mut failed_names = Vec::new();
    let mut names_not_run = Vec::new();
    for (index, check) in checks.iter().enumerate() {
        if has_passed(&check.name) {
            continue;
        }
        let failures = match failed_names.len() {
            0 => String::new(),
            count => format!(", {count} failed"),
        };
        let position = format!("[{}/{total}{failures}]", index + 1);
        println!("{position} {}: {}", check.name, check.description);
        let stopwatch = Stopwatch::start();
        let repository = match &released {
            Some(released) if released_course::is_needed_by(&check.name) => released,
            _ => repository,
        };
        match run_in_fresh_context(repository, |context| check.run(context))? {
            Ok(()) => {
                println!("  passed in {stopwatch}");
                if let Some(progress) = &progress {
                    progress.record_pass(&check.name)?;
                }
            }
            Err(error) if error.is::<NotRun>() => {
                println!("  NOT RUN: {error}");
                names_not_run.push(check.name.as_str());
            }
            Err(error) => {
                print_error(&error);
                println!("  FAILED after {stopwatch}");
                failed_names.push(check.name.as_str());
            }
        }
    }

    println!("\nThe checks took {total_stopwatch}.");
    let mut summary = format!("{total} checks, {} failed", failed_names.len());
    if !failed_names.is_empty() {
        summary += &format!(": {}", failed_names.join(" "));
    }
    if !names_not_run.is_empty() {
        let names = names_not_run.join(" ");
        summary += &format!(", {} not run: {names}", names_not_run.len());
    }
    println!("{summary}");
    Ok(if !failed_names.is_empty() {
        Outcome::Failed
    } else if !names_not_run.is_empty() {
        Outcome::NotRun
    } else {
        Outcome::Passed
    })
}

pub fn require_several_seeds(repository: &Repository) -> Result<()> {
    ensure!(
        repository.settings.seed_count != Some(1),
        "SEEDS=1 is too few for mutants. Use at least two seeds."
    );
    Ok(())
}

/// Locks the scratch folder, and runs one task in it.
pub fn run_task(
    repository: &Repository,
    task: impl FnOnce(&Context<'_>) -> Result<()>,
) -> Result<Outcome> {
    let _lock = repository.lock_scratch_folder()?;
    Ok(match attempt(repository, task)? {
        Some(()) => Outcome::Passed,
        None => Outcome::Failed,
    })
}

/// Runs a task in a fresh context. If it fails, prints the reason and returns `None`. An error
/// means that no further task should run.
pub fn attempt<T>(
    repository: &Repository,
    task: impl FnOnce(&Context<'_>) -> Result<T>,
) -> Result<Option<T>> {
    match run_in_fresh_context(repository, task)? {
        Ok(value) => Ok(Some(value)),
        Err(error) => {
            print_error(&error);
            println!("  FAILED");
            Ok(None)
        }
    }
}

/// Returns the task's own result. The outer error means that no further task should run.
fn run_in_fresh_context<T>(
    repository: &Repository,
    task: impl FnOnce(&Context<'_>) -> Result<T>,
) -> Result<Result<T>> {
    // A run that was killed may have left its copy behind.
    workspace::remove_copy(&repository.root)?;
    let context = Context::new(repository)?;
    let result = task(&context);
    workspace::remove_copy(&repository.root)?;
    context.clean_up()?;
    interrupt::fail_if_requested()?;
    Ok(result)
}

fn print_error(error: &Error) {
    for line in format!("{error:#}").lines() {
        println!("  {line}");
    }
}
