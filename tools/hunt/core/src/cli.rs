//! The `main` function of the `hunt-raft` and `hunt-kvraft` binaries.

use crate::arguments::{Arguments, HELP_TEXT};
use crate::batch::default_worker_count;
use crate::commands::{replay_trial, run_hunt};
use crate::last_failure::{LastFailure, last_failed_part};
use crate::runner::{HuntTarget, TrialRunner};
use crate::scenario::Scenario;
use crate::search::Search;
use crate::survey::run_survey;
use crate::trial::Trial;
use std::error::Error;
use std::process::ExitCode;
use std::time::Duration;

/// The exit code when the hunt could not run at all.
const CANNOT_HUNT_EXIT_CODE: u8 = 2;

/// The entry point of a hunt binary.
///
/// The exit code is 0 if all runs passed, 1 if one failed, and 2 if the hunt could not run.
pub fn main(target: &'static HuntTarget) -> ExitCode {
    if harness::is_child() {
        return harness::run(std::slice::from_ref(&target.test));
    }
    run_selected_mode(target).unwrap_or_else(|error| {
        eprintln!("hunt: {error}");
        ExitCode::from(CANNOT_HUNT_EXIT_CODE)
    })
}

fn run_selected_mode(target: &'static HuntTarget) -> Result<ExitCode, Box<dyn Error>> {
    let arguments = Arguments::parse(lexopt::Parser::from_env())?;
    if arguments.help {
        print!("{HELP_TEXT}");
        return Ok(ExitCode::SUCCESS);
    }
    if arguments.last_failed_part {
        println!("{}", last_failed_part().unwrap_or_default());
        return Ok(ExitCode::SUCCESS);
    }
    if !harness::CAN_SIMULATE {
        return Err(lab::SIMULATION_NEEDS_LINUX.into());
    }
    harness::warns_of_inferred_findings()?;
    let binary =
        std::env::current_exe().map_err(|_| "cannot find the path of the running binary")?;
    let runner = &TrialRunner::new(target, &arguments, binary);
    if arguments.fork_server {
        return Ok(match runner.act_as_fork_server() {
            Ok(()) => ExitCode::SUCCESS,
            Err(_) => ExitCode::from(CANNOT_HUNT_EXIT_CODE),
        });
    }

    let trial_for_seed = |seed| {
        let scenario = match &arguments.scenario {
            Some(scenario) => scenario.clone(),
            None => Scenario::generate(seed, arguments.snapshots),
        };
        Trial { seed, scenario }
    };
    if let Some(count) = arguments.survey {
        let first_seed = arguments.first_seed.unwrap_or(1);
        run_survey(runner, first_seed..first_seed + count, &trial_for_seed);
        return Ok(ExitCode::SUCCESS);
    }
    let last_failure = arguments
        .remember
        .then(|| LastFailure::open(runner.lab_argument()));
    if let Some(seed) = arguments.seed {
        let trial = trial_for_seed(seed);
        return Ok(replay_trial(runner, &trial, last_failure.as_ref()));
    }

    let search = Search {
        first_seed: arguments.first_seed.unwrap_or_else(harness::random_seed),
        time: Duration::from_secs(arguments.seconds),
        shrinking: Duration::from_secs(arguments.shrink),
        workers: default_worker_count(),
        snapshots: arguments.snapshots,
        scenario: arguments.scenario.clone(),
    };
    Ok(run_hunt(
        runner,
        &search,
        arguments.runs,
        arguments.slow_exit_code,
        last_failure.as_ref(),
    ))
}
