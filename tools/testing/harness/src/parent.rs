//! The parent process, which is the test binary that the user started. It runs each test in a
//! child process.

mod arguments;
mod capacity;
mod cargo_command;
mod child_process;
mod child_results;
mod empty_run;
mod filter;
mod first_task;
mod interrupt;
mod job_limit;
mod late_output;
mod launcher;
mod leak_warning;
mod libtest;
mod line_reader;
mod next_step;
mod old_build;
mod ordered_jobs;
mod ordered_runner;
mod outcome;
mod outcome_log;
mod output_limit;
mod output_tail;
mod own_tests;
mod printed_output;
mod real_time_runner;
mod run_options;
mod runner;
mod seed_runner;
mod seed_search;
mod selected_tests;
mod skipped;
mod temp_dir;
mod test_binary;
mod test_result;

pub use job_limit::measure_capacity;
pub use launcher::Launcher;
pub use ordered_jobs::start_jobs;
pub use ordered_runner::OrderedRunner;
pub use outcome::{FailureSummary, PrintedFailure, TestOutcome, TestWarning};
pub use run_options::RunOptions;
pub use runner::{GradingOptions, TestRun, run_test};
pub use seed_runner::random_seed;
pub use seed_search::SeedResult;
pub use skipped::skip_tests;
pub use test_binary::TestBinary;
pub use test_result::{FinishedTest, TestFailure, TestPass};

use crate::environment::{Jobs, read_settings};
use crate::failure_memory::FailureMemory;
use crate::terminal::{divert_test_output, write_stdout, write_test_output};
use crate::test::Test;
use anyhow::Result;
use arguments::Arguments;
use cargo_command::CargoCommand;
use lab::{Lab, LabPart};
use libtest::OutputFormat;
use selected_tests::{run_selected, select_cases};
use std::process::ExitCode;
use std::time::Duration;

/// The exit code if a filter matches no test, or no test would run. cargo-nextest uses it too.
const NO_MATCH_EXIT_CODE: u8 = 4;

/// The seed of the tools' own tests that are always simulated, unless the user sets `LAB_SIM`. It
/// is fixed so that `make test` gives the same result each time.
const TOOL_TEST_SEED: u64 = 1;

/// Runs the tests that the command line selects. The tests in `simulated` are always simulated.
///
/// # Errors
/// Fails if the command line or an environment variable is invalid.
pub(crate) fn run(default_limit: Duration, tests: &[Test], simulated: &[Test]) -> Result<ExitCode> {
    let args = std::env::args_os()
        .skip(1)
        .map(|arg| arg.to_string_lossy().into_owned());
    let arguments = Arguments::parse(args)?;
    old_build::exit_if_build_is_old();
    if arguments.help {
        write_stdout(arguments::HELP_TEXT.as_bytes());
        return Ok(ExitCode::SUCCESS);
    }
    if arguments.libtest.format == OutputFormat::Json {
        divert_test_output();
    }
    let mut environment = read_settings()?;
    if let Some(count) = arguments.test_threads {
        environment.jobs = Some(Jobs::Fixed(count));
    }
    let names: Vec<&str> = tests
        .iter()
        .chain(simulated)
        .map(|(name, _)| *name)
        .collect();
    let filter_errors = unmatched_filter_errors(&arguments, &names);
    if !filter_errors.is_empty() {
        eprint!("{filter_errors}");
        return Ok(ExitCode::from(NO_MATCH_EXIT_CODE));
    }
    let student_lab = lab_under_test().filter(|_| !arguments.is_from_make_sim());
    if student_lab == Some(Lab::Three)
        && CargoCommand::from_parent_process().is_some_and(|cargo| cargo.is_plain())
        && !first_task::check_raft_elects_a_leader()?
    {
        return Ok(libtest::exit_code(true));
    }
    let has_steps = !environment.template.steps.as_slice().is_empty();
    let replayed_seed = environment
        .first_seed
        .filter(|_| environment.runs_per_test == 1 && lab_under_test().is_some());
    if !environment.is_simulated && lab_under_test().is_none() {
        environment.first_seed = Some(TOOL_TEST_SEED);
    }

    let cases = select_cases(&arguments, &environment, &names, tests.len());
    if let Some(error) = empty_run::find_error(&arguments, &cases) {
        eprintln!("{error}");
        return Ok(ExitCode::from(NO_MATCH_EXIT_CODE));
    }
    let outcomes = run_selected(&arguments, environment, &cases, names.len(), default_limit)?;
    interrupt::exit_if_interrupted();
    let mut has_failed = outcomes.iter().any(TestOutcome::has_failed);
    // `make sim` has a summary of its own, and a list must contain only tests.
    if !arguments.is_from_make_sim() && !arguments.libtest.list {
        if let Some(reason) = skipped::find_reason(&cases) {
            eprintln!("note: {reason}");
        }
        for failure in outcomes.iter().flat_map(|outcome| &outcome.failure) {
            write_test_output(failure.replay_instructions.as_bytes());
        }
    }
    if let Some(seed) = replayed_seed {
        eprint!("{}", passed_replay_note(seed, &outcomes));
    }
    if let Some(lab) = student_lab {
        if has_failed && arguments.filters.is_empty() {
            next_step::print_notes(lab, &outcomes);
        }
        has_failed |= !own_tests::run_unit_tests(lab, &arguments)?;
    }

    // A run with scripted steps is used like a standalone program, so it fails with exit code 1.
    let is_scripted = has_steps || names.iter().all(|name| name.starts_with("play_"));
    Ok(if is_scripted && has_failed {
        ExitCode::FAILURE
    } else {
        libtest::exit_code(has_failed)
    })
}

/// Returns the lab whose package this binary belongs to, if cargo started it.
fn lab_under_test() -> Option<Lab> {
    let package = report::package_name()?;
    [Lab::Two, Lab::Three]
        .into_iter()
        .find(|lab| lab.package() == package)
}

/// Returns a note if one of `outcomes` passed with `seed`, but is remembered as having failed with
/// it. Otherwise, returns "".
pub fn passed_replay_note(seed: u64, outcomes: &[TestOutcome]) -> String {
    let has_passed = |test: &str| {
        let mut passed = outcomes.iter().filter(|outcome| outcome.failure.is_none());
        passed.any(|outcome| outcome.test == test)
    };
    let failures = FailureMemory::open().failures();
    let replayed = failures
        .iter()
        .rfind(|failure| failure.seed == Some(seed) && has_passed(&failure.test));
    replayed.map_or(String::new(), |failure| failure.passed_replay_note())
}

/// Returns an error message for each filter that matches no test. A match in another test binary
/// counts too, if cargo runs that binary with the same filters. Returns an empty string if all
/// filters match.
fn unmatched_filter_errors(arguments: &Arguments, names: &[&str]) -> String {
    let mut unmatched = arguments.unmatched_filters(names);
    if !unmatched.is_empty()
        && let Some(cargo) = CargoCommand::from_parent_process()
    {
        let Some(listed) = cargo.list_tests(&arguments.filters) else {
            return String::new();
        };
        unmatched = arguments.unmatched_filters(&Vec::from_iter(listed.iter().map(String::as_str)));
    }
    let package = report::package_name().unwrap_or_else(|| "PACKAGE".to_string());
    unmatched
        .iter()
        .map(|filter| no_match_error(filter, &package, names))
        .collect()
}

/// Returns the error message for a filter that matches nothing, with suggestions if there are any.
fn no_match_error(filter: &str, package: &str, names: &[&str]) -> String {
    // Plain `cargo test` covers both labs, but stops at the first binary that rejects the filter.
    let other_lab = [LabPart::Lab2, LabPart::Lab3]
        .into_iter()
        .find(|part| part.lab().other().package() == package);
    let mut candidates = names.to_vec();
    if let Some(part) = other_lab {
        let tests = part.tests().iter().chain(part.extra_tests());
        candidates.extend(tests.map(|test| test.function));
    }
    let matches = filter::matching_names(filter, false, &candidates);
    if let Some(part) = other_lab
        && let [test, ..] = matches[..]
        && !names.contains(&test)
    {
        let other = part.lab().package();
        let (others, argument) = match matches.len() {
            1 => (format!("one in {other} does"), test),
            count => (format!("{count} in {other} do"), filter),
        };
        return format!(
            "no test in {package} matches {filter:?}, but {others}:\n  \
             cargo test -p {other} {argument}\n"
        );
    }
    let suggestions = filter::similar_names(filter, &candidates);
    if suggestions.is_empty() {
        return format!(
            "no test matches {filter:?}. To list all tests, run:\n  \
             cargo test -p {package} -- --list\n"
        );
    }
    let mut error = format!("no test matches {filter:?}; did you mean this?\n");
    for name in suggestions {
        let package = match other_lab {
            Some(part) if !names.contains(&name) => part.lab().package(),
            _ => package,
        };
        error += &format!("  cargo test -p {package} {name}\n");
    }
    error
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn mistyped_filter_suggests_the_other_labs_test_from_the_rubric() {
        for (filter, package, own_test, command) in [
            (
                "basic_3z",
                "raft",
                "test_count_2b",
                "-p kvraft test_basic_3a",
            ),
            ("B.*3A", "raft", "test_count_2b", "-p kvraft test_basic_3a"),
            ("cuont_2b", "raft", "test_count_2b", "-p raft test_count_2b"),
            (
                "cuont_2b",
                "kvraft",
                "test_basic_3a",
                "-p raft test_count_2b",
            ),
            ("cuont_2b", "cluster", "crashes", "-p cluster -- --list"),
        ] {
            let error = no_match_error(filter, package, &[own_test]);
            assert!(
                error.contains(&format!("cargo test {command}\n")),
                "{error}"
            );
        }
    }
}
