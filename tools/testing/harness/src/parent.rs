//! The test binary as a user starts it: runs each test in a child of itself.

mod arguments;
mod elsewhere;
mod libtest;
mod names;
mod process;
mod seeds;
mod stream;

pub use process::{Launcher, TestFailure, TestPass, TestRun, TrustLevel, run_test};
pub use seeds::fresh as random_seed;

use crate::environment::Environment;
use crate::protocol::Start;
use crate::test::Test;
use anyhow::Result;
use arguments::Arguments;
use elsewhere::Place;
use libtest::{Failed, Trial};
use std::process::{Command, ExitCode};
use std::time::Duration;

/// How long a child may still run after its time limit. It needs this time to report what hangs; then it is killed.
const GRACE: Duration = Duration::from_secs(10);

/// The exit code if no test matches a filter; cargo-nextest's too.
const NO_TEST: u8 = 4;

/// Runs the tests that command line and environment ask for. The tests in `simulated` are simulated in any case.
///
/// # Errors
/// When command line or environment make no sense.
pub(crate) fn run(
    limit: Duration,
    tests: &'static [Test],
    simulated: &'static [Test],
) -> Result<ExitCode> {
    let words = std::env::args_os()
        .skip(1)
        .map(|word| word.to_string_lossy().into_owned());
    let arguments = Arguments::parse(words)?;
    if arguments.help {
        process::print(arguments::HELP.as_bytes());
        return Ok(ExitCode::SUCCESS);
    }
    let environment = Environment::read()?;
    let names: Vec<&str> = tests
        .iter()
        .chain(simulated)
        .map(|(name, _)| *name)
        .collect();
    let mistaken = mistaken_filters(&arguments, &names);
    if !mistaken.is_empty() {
        eprint!("{mistaken}");
        return Ok(ExitCode::from(NO_TEST));
    }
    let wanted = arguments.wanted(&names);
    let wishes = environment.wishes.clone();
    let is_simulated = environment.simulations.is_some();
    let has_steps = environment
        .simulations
        .as_ref()
        .is_some_and(|wanted| !wanted.run.steps.list().is_empty());
    let processors = std::thread::available_parallelism().map_or(1, usize::from);
    // Tests in real time measure time and count RPCs: two at once would disturb each other. With one thread, libtest prints a test's
    // name at its begin, in the line in which the progress of simulations is shown.
    let (threads, at_once) = if is_simulated {
        (processors.max(2), processors)
    } else {
        (1, 1)
    };
    let plan = seeds::Plan::new(environment, wanted.len(), at_once)?;
    let trial = |test: &Test| {
        if is_simulated {
            return plan.trial(test);
        }
        let name = test.0;
        let start = Start::new(name, wishes.clone());
        Trial::test(name, move || {
            run_trial(lab::limit(name).unwrap_or(limit), start)
        })
    };
    let trials = tests
        .iter()
        .map(trial)
        .chain(simulated.iter().map(|test| plan.trial(test)))
        .collect();
    let run = || libtest::run(&arguments.libtest, trials, &wanted, threads);
    let has_failed = plan.progress.show_during(is_simulated, run);
    plan.print_replays();
    // A run that somebody has played is a program of his own, which says yes or no.
    let is_played = has_steps || names.iter().all(|name| name.starts_with("play_"));
    Ok(if is_played && has_failed {
        ExitCode::FAILURE
    } else {
        libtest::exit_code(has_failed)
    })
}

/// What to tell a user whose filters match no test, neither of this program nor of another that cargo starts with the
/// same filters. Empty: every filter matches something.
fn mistaken_filters(arguments: &Arguments, names: &[&str]) -> String {
    let package = report::package().unwrap_or_else(|| "PACKAGE".to_string());
    let about = |filter| match (
        elsewhere::find(filter, arguments.libtest.exact),
        &names::similar(filter, names)[..],
    ) {
        (Some(Place::Running), _) => String::new(),
        (Some(Place::Package(other, name)), _) => {
            format!(
                "no test of {package} matches {filter:?}, but one of {other}: cargo test -p {other} {name}\n"
            )
        }
        (None, []) => {
            format!(
                "no test matches {filter:?}; this lists all tests: cargo test -p {package} -- --list\n"
            )
        }
        (None, near) => {
            let commands: String = near
                .iter()
                .map(|name| format!("\n  cargo test -p {package} {name}"))
                .collect();
            format!("no test matches {filter:?}; did you mean this?{commands}\n")
        }
    };
    arguments.unmatched(names).into_iter().map(about).collect()
}

/// Runs a test in real time.
fn run_trial(limit: Duration, start: Start) -> Result<(), Failed> {
    // `libtest` has just printed "test test_basic_3a ... "; the title belongs at the start of a line.
    println!();
    let program =
        std::env::current_exe().map_err(|e| format!("cannot find the test binary: {e}"))?;
    let result = process::run(
        &mut Command::new(program).into(),
        TrustLevel::Own,
        start,
        limit + GRACE,
        &mut process::print,
    );
    result.map(drop).map_err(|failure| {
        crate::terminal::format_for_terminal(&failure.in_short(), std::io::stdout())
    })
}
