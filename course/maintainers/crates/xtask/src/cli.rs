//! The command line.

use clap::{Args, Parser, Subcommand};
use std::path::PathBuf;

const CHECK_HELP: &str = "\
Variables:
  SEEDS=N             Simulate N seeds of each test (mutants, right, grader, autolab), or measure
                      with seed N (cost)
  FIRST_SEED=N        Start simulations and hunts at seed N (mutants, right, grader,
                      tests/switches, class/evenings; default: 1)
  SECONDS_PER_HUNT=N  Give up the hunt for a mutant after N seconds (default: 60)
  HUNT=N              Hunt a correct solution for N seconds (right, wire-formats, autolab/e2e)
  TIME=simulated      Grade only in simulated time (grader, autolab). A few checks of the grader
                      then fail, because they expect a result from real time
  PART=2A             Grade another part than 3A (autolab/e2e)
  DOCKER=real         Use Docker instead of its stand-in, which needs root

The exit code is 1 if a check fails, and otherwise 2 if one cannot run on this machine.";

const SURVEY_HELP: &str = "\
Variables:
  SEEDS=N       The number of seeds, for styles (default: 10) and costs (3)
  FIRST_SEED=N  The first seed, for styles (default: 1)
  SECONDS_PER_HUNT=N
                The time limit of each hunt, for generated and styles (default: 60)
  STYLES=NAMES  The wire formats and the solutions in course/right, for styles (default: all)
  RUNS=N        The number of runs for each mutant, for times (default: 1000)

The exit code is 1 if a survey misses an expected result, and 2 if it cannot run.";

#[derive(Parser)]
pub struct Cli {
    /// The root of the repository
    #[arg(long, default_value = ".")]
    pub root: PathBuf,
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Subcommand)]
pub enum Command {
    /// Runs checks of the lab itself: its tests, its grader, its handout and its compatibility
    #[command(override_usage = "course/check [OPTIONS] [NAME]...", after_help = CHECK_HELP)]
    Check(CheckOptions),
    /// Applies and measures the solutions in course/
    #[command(override_usage = "course/maintainers/survey <COMMAND>", after_help = SURVEY_HELP)]
    Survey {
        #[command(subcommand)]
        command: SurveyCommand,
    },
    /// Builds the Autolab image with Docker, and grades submissions in it
    Image {
        /// `reference`, or a check of the grader that earns no points
        names: Vec<String>,
    },
}

#[derive(Args)]
pub struct CheckOptions {
    /// List the checks instead of running them
    #[arg(long)]
    pub list: bool,
    /// Use the settings of the full check: hunt correct solutions, and say what catches each mutant
    #[arg(long)]
    pub full: bool,
    /// Skip the checks that have passed with --resume on this commit, with the same settings
    #[arg(long)]
    pub resume: bool,
    /// Leave out the checks with these names
    #[arg(long, value_name = "NAME", num_args = 1..)]
    pub except: Vec<String>,
    /// A full name such as grader/deadlock, either half of one, or a glob such as 'grader/lab2-*'
    #[arg(value_name = "NAME")]
    pub names: Vec<String>,
}

#[derive(Subcommand)]
pub enum SurveyCommand {
    /// Prints how often the hunt catches each mutant, and which checker diagnoses it
    Times { names: Vec<String> },
    /// Generates mutants of the model answer, and checks their failures against the true state
    Generated(GeneratedOptions),
    /// Prints whether each mutant gets its expected diagnosis in each style
    Styles { names: Vec<String> },
    /// Measures the correct solutions. If all are measured, rewrites tools/cost/core/ranges
    Costs { names: Vec<String> },
    /// Applies a solution, such as right/model, to the workspace in the current folder
    Change { solution: String },
    /// Takes a screenshot of the failure report for the first seed with which a test fails
    Draw(DrawOptions),
}

#[derive(Args)]
pub struct GeneratedOptions {
    /// Half 1 is for tuning the diagnoses, and half 2 is for measuring them
    #[arg(value_parser = clap::value_parser!(u8).range(1..=2))]
    pub half: u8,
    /// The numbers of the mutants to hunt [default: all]
    pub numbers: Vec<usize>,
    /// Also simulate the lab's tests on each mutant that survives the hunts
    #[arg(long)]
    pub tests: bool,
}

#[derive(Args)]
pub struct DrawOptions {
    pub solution: String,
    pub test: String,
    /// The PNG file to write
    pub image: PathBuf,
    /// A JavaScript file that runs on the page first
    pub script: Option<PathBuf>,
}
