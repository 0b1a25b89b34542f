//! The command line of the `hunt-raft` and `hunt-kvraft` binaries.

use crate::batch::default_worker_count;
use crate::commands::{replay_trial, run_hunt};
use crate::fork_server::FORK_SERVER_OPTION;
use crate::runner::{HuntTarget, RunnerConfig, TrialRunner};
use crate::scenario::Scenario;
use crate::scenario_generator::FaultWeights;
use crate::search::Search;
use crate::survey::run_survey;
use crate::trial::Trial;
use clap::Parser;
use harness::DebuggerStop;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// The exit code when the hunt could not run at all.
const CANNOT_HUNT_EXIT_CODE: u8 = 2;

/// Runs many short simulations with random faults, until one fails or the time runs out.
#[derive(Parser)]
struct Arguments {
    /// How many seconds to search for a failure.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Perform a single run with this seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    seed: Option<u64>,
    /// Use this scenario for every run, instead of generating one from each seed.
    #[arg(long)]
    scenario: Option<Scenario>,
    /// Allow the servers to take snapshots.
    #[arg(long)]
    snapshots: bool,
    /// How many seconds to spend shrinking a failed run to a simpler one.
    #[arg(long, default_value_t = 30)]
    shrink: u64,
    /// Accepted for compatibility. The RPCs of every run are now checked anyway.
    #[arg(long, hide = true)]
    judge_all: bool,
    /// The seed of the first run. Later runs use consecutive seeds.
    #[arg(long, conflicts_with = "seed")]
    first_seed: Option<u64>,
    /// Stop in a debugger at this point, given as a time in seconds and a server number.
    #[arg(long, requires = "seed", value_parser = parse_breakpoint)]
    stop: Option<DebuggerStop>,
    /// A file that lists the preemption points that the run reaches. It allows a binary that was
    /// compiled with other settings to replay the same run.
    #[arg(long, requires = "seed")]
    sites: Option<PathBuf>,
    /// Perform this many runs, even if some fail, and print a tab-separated line for each:
    /// "passed" or "failed", the microseconds taken, the scenario, the first line of the
    /// failure, and the checker that diagnosed it ("-" if none did).
    #[arg(long, hide = true)]
    survey: Option<u64>,
    /// The sampling weights of the faults in a survey, such as "crash 1 2, any 1".
    #[arg(long, hide = true, requires = "survey")]
    shares: Option<FaultWeights>,
    /// Leave the failures of a survey undiagnosed, so that its runs take as long as a hunt's.
    #[arg(long, hide = true, requires = "survey")]
    no_diagnoses: bool,
    /// Act as a fork server for the process that started this one.
    #[arg(long = FORK_SERVER_OPTION, hide = true)]
    fork_server: bool,
}

fn parse_breakpoint(text: &str) -> Result<DebuggerStop, &'static str> {
    text.parse()
        .map_err(|()| "expected a time in seconds and a server number")
}

/// The entry point of a hunt binary.
///
/// The exit code is 0 if all runs passed, 1 if one failed, and 2 if the hunt could not run.
pub fn main(target: &'static HuntTarget) -> ExitCode {
    if harness::is_child() {
        return harness::run(std::slice::from_ref(&target.test));
    }
    let arguments = Arguments::parse();
    if !harness::CAN_SIMULATE {
        eprintln!("hunt: {}", lab::SIMULATION_NEEDS_LINUX);
        return ExitCode::from(CANNOT_HUNT_EXIT_CODE);
    }
    let Ok(binary) = std::env::current_exe() else {
        eprintln!("hunt: cannot find the path of the running binary");
        return ExitCode::from(CANNOT_HUNT_EXIT_CODE);
    };
    let runner = TrialRunner::new(RunnerConfig {
        target,
        binary,
        snapshots: arguments.snapshots,
        explains_every_failure: arguments.survey.is_some() && !arguments.no_diagnoses,
        breakpoint: arguments.stop,
        sites_file: arguments.sites.clone(),
    });
    run_selected_mode(&runner, arguments)
}

fn run_selected_mode(runner: &TrialRunner, arguments: Arguments) -> ExitCode {
    if arguments.fork_server {
        return match runner.act_as_fork_server() {
            Ok(()) => ExitCode::SUCCESS,
            Err(_) => ExitCode::from(CANNOT_HUNT_EXIT_CODE),
        };
    }

    let weights = arguments.shares.unwrap_or_default();
    let scenario_for_seed = |seed| match &arguments.scenario {
        Some(scenario) => scenario.clone(),
        None => Scenario::generate_with_weights(&weights, seed, arguments.snapshots),
    };
    if let Some(count) = arguments.survey {
        let first_seed = arguments.first_seed.unwrap_or(1);
        run_survey(runner, first_seed..first_seed + count, &scenario_for_seed);
        return ExitCode::SUCCESS;
    }
    if let Some(seed) = arguments.seed {
        let scenario = scenario_for_seed(seed);
        return replay_trial(runner, &Trial { seed, scenario });
    }

    let search = Search {
        first_seed: arguments.first_seed.unwrap_or_else(harness::random_seed),
        time: Duration::from_secs(arguments.seconds),
        shrinking: Duration::from_secs(arguments.shrink),
        workers: default_worker_count(),
        snapshots: arguments.snapshots,
        scenario: arguments.scenario,
    };
    run_hunt(runner, &search)
}
