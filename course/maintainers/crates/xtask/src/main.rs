//! The program behind `course/check` and `course/maintainers/survey`.
//!
//! `course/CONTRIBUTING.md` describes the checks and their files. Start reading at `catalog.rs`,
//! which lists the checks, and `runner.rs`, which runs them.
#![forbid(unsafe_code)]

mod case;
mod catalog;
mod checks;
mod cli;
mod context;
mod failure;
mod interrupt;
mod lab_tools;
mod output;
mod process;
mod progress;
mod release;
mod released_course;
mod runner;
mod settings;
mod stopwatch;
mod surveys;
mod workspace;

use anyhow::{Result, ensure};
use catalog::Catalog;
use clap::Parser;
use cli::{CheckOptions, Cli, Command, SurveyCommand};
use context::Repository;
use runner::Outcome;
use settings::Settings;
use std::process::ExitCode;

fn main() -> ExitCode {
    let result = run(Cli::parse());
    if interrupt::is_requested() {
        eprintln!("interrupted");
        return ExitCode::from(130);
    }
    match result {
        Ok(Outcome::Passed) => ExitCode::SUCCESS,
        Ok(Outcome::Failed) => ExitCode::from(1),
        Ok(Outcome::NotRun) => ExitCode::from(2),
        Err(error) => {
            eprintln!("error: {error:#}");
            ExitCode::from(2)
        }
    }
}

fn run(cli: Cli) -> Result<Outcome> {
    interrupt::install_handlers()?;
    let is_full = matches!(&cli.command, Command::Check(options) if options.full);
    let repository = Repository::open(&cli.root, Settings::from_environment(is_full)?)?;
    match cli.command {
        Command::Check(options) => check(&repository, &options),
        Command::Survey { command } => survey(&repository, command),
        Command::Image { names } => runner::run_task(&repository, |context| {
            checks::autolab::grade_in_image(context, &names)
        }),
    }
}

fn check(repository: &Repository, options: &CheckOptions) -> Result<Outcome> {
    let catalog = Catalog::load(repository)?;
    let mut checks = if options.names.is_empty() {
        ensure!(
            options.list,
            "name at least one check. Run course/check --list to see them all."
        );
        catalog.checks.iter().collect()
    } else {
        catalog.select(&options.names)?
    };
    for excluded in catalog.select(&options.except)? {
        checks.retain(|check| check.name != excluded.name);
    }
    if options.list {
        for check in checks {
            println!("{}: {}", check.name, check.description);
        }
        return Ok(Outcome::Passed);
    }
    runner::run_checks(repository, &checks, options.resume)
}

fn survey(repository: &Repository, command: SurveyCommand) -> Result<Outcome> {
    match command {
        SurveyCommand::Times { names } => surveys::times::run(repository, &names),
        SurveyCommand::Generated(options) => surveys::generated::run(repository, &options),
        SurveyCommand::Styles { names } => surveys::styles::run(repository, &names),
        SurveyCommand::Costs { names } => surveys::costs::run(repository, &names),
        SurveyCommand::Change { solution } => {
            workspace::apply_in_current_folder(repository, &solution)?;
            Ok(Outcome::Passed)
        }
        SurveyCommand::Draw(options) => surveys::draw::run(repository, &options),
    }
}
