//! Runs checks one after the other, and prints their progress and results.

use crate::catalog::Check;
use crate::context::{Context, Repository};
use crate::interrupt;
use crate::progress::SavedProgress;
use crate::workspace;
use anyhow::{Result, ensure};
use std::time::Instant;

#[derive(Clone, Copy, PartialEq)]
pub enum Outcome {
    Passed,
    Failed,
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

    let mut failed_names = Vec::new();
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
        let started = Instant::now();
        if attempt(repository, |context| check.run(context))?.is_some() {
            println!("  passed in {} s", started.elapsed().as_secs());
            if let Some(progress) = &progress {
                progress.record_pass(&check.name)?;
            }
        } else {
            failed_names.push(check.name.as_str());
        }
    }

    println!();
    if failed_names.is_empty() {
        println!("{total} checks, 0 failed");
        return Ok(Outcome::Passed);
    }
    let names = failed_names.join(" ");
    println!("{total} checks, {} failed: {names}", failed_names.len());
    Ok(Outcome::Failed)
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
    // A run that was killed may have left its copy behind.
    workspace::remove_copy(&repository.root)?;
    let context = Context::new(repository)?;
    let result = task(&context);
    workspace::remove_copy(&repository.root)?;
    context.clean_up()?;
    interrupt::fail_if_requested()?;
    match result {
        Ok(value) => Ok(Some(value)),
        Err(error) => {
            for line in format!("{error:#}").lines() {
                println!("  {line}");
            }
            println!("  FAILED");
            Ok(None)
        }
    }
}
