//! The command line of the `cost-raft` and `cost-kvraft` binaries.

use crate::comparison::{configuration_name, measure_both_runs};
use crate::table::{print_machine_readable, print_table};
use clap::Parser;
use harness::{LeakPolicy, SimulatedRun, Test, TestFailure, TestPass, TestRun, TrustLevel};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// The time limit of one run, in both virtual and real time.
const RUN_TIME_LIMIT: Duration = Duration::from_secs(1000);

/// Measures the solution's speed and resource use, and compares them with correct solutions.
#[derive(Parser)]
struct Arguments {
    /// The seed for both the short and the long run.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Make the servers take snapshots.
    #[arg(long)]
    snapshots: bool,
    /// Print one line per measurement, for scripts, instead of the table.
    #[arg(long)]
    lines: bool,
}

/// The entry point of a cost binary. `test` must call [`measure`](crate::measure) on servers from
/// `package`. If the solution fails during the workload, nothing can be measured and the exit code
/// is 2.
pub fn main(package: &str, test: &'static Test) -> ExitCode {
    if harness::is_child() {
        return harness::run_with_time_limit(RUN_TIME_LIMIT, std::slice::from_ref(test), &[]);
    }
    let arguments = Arguments::parse();
    let run_test = |simulation| run_in_child_process(test, simulation);
    let results = match measure_both_runs(arguments.seed, arguments.snapshots, run_test) {
        Ok(results) => results,
        Err(failure) => {
            eprintln!("cost: the solution failed, so it cannot be measured:\n{failure}");
            return ExitCode::from(2);
        }
    };
    let configuration = configuration_name(package, arguments.snapshots);
    if arguments.lines {
        print_machine_readable(&configuration, &results);
    } else {
        print_table(&configuration, arguments.seed, &results);
    }
    ExitCode::SUCCESS
}

/// Runs `test` in a new process of this binary. If the test fails, the error contains its output
/// and the reason.
fn run_in_child_process(test: &Test, simulation: SimulatedRun) -> Result<TestPass, String> {
    let binary = std::env::current_exe().map_err(|error| error.to_string())?;
    // Outside a workspace, the measurements still work, but may not name source lines.
    let workspace = lab::workspace_root().ok();
    let run = TestRun {
        launch: Command::new(binary).into(),
        test: test.0,
        limit: RUN_TIME_LIMIT,
        trust: TrustLevel::OneOfMany,
        workspace: workspace.as_deref(),
        simulation: Some(simulation),
        left_threads: LeakPolicy::Ignore,
        grading: None,
    };
    let mut output = Vec::new();
    let test = harness::run_test(run, &mut |text| output.extend_from_slice(text));
    test.result.map_err(|failure| {
        let output = String::from_utf8_lossy(&output);
        match failure {
            // The test has printed the reason itself.
            TestFailure::Failed { .. } => output.into_owned(),
            _ => format!("{failure}\n{output}"),
        }
    })
}
