//! Rejects a command that would run no test, because its success would mean nothing.

use super::arguments::Arguments;
use super::cargo_command::CargoCommand;
use super::libtest::TestCase;
use super::skipped;

/// Returns an error message if neither this test binary nor another one of the same cargo command
/// would run a test. `make sim` makes its own check.
pub(super) fn find_error(arguments: &Arguments, selected: &[TestCase]) -> Option<String> {
    if arguments.libtest.list || arguments.is_from_make_sim() {
        return None;
    }
    if selected.iter().any(|case| arguments.libtest.executes(case)) {
        return None;
    }
    if let Some(cargo) = CargoCommand::from_parent_process()
        && is_left_to_another_binary(&cargo, arguments, selected).unwrap_or(true)
    {
        return None;
    }
    let package = report::package_name().unwrap_or_else(|| "PACKAGE".to_string());
    let reason = if selected.is_empty() || arguments.libtest.ignored {
        format!(
            "The options or #[ignore] exclude every test. To list all tests, run:\n  \
             cargo test -p {package} -- --list"
        )
    } else if let Some(reason) = skipped::find_reason(selected) {
        reason.to_string()
    } else if !sim::SUPPORTED && selected.iter().any(|case| case.is_simulated) {
        lab::SIMULATION_NEEDS_LINUX.to_string()
    } else {
        format!(
            "Each selected test has #[ignore]. To run one anyway:\n  \
             cargo test -p {package} {} -- --ignored",
            selected[0].name
        )
    };
    Some(format!("error: no test ran\n{reason}"))
}

/// Returns whether another binary runs a test, or can explain better why none runs. Returns `None`
/// if cargo cannot list the tests.
fn is_left_to_another_binary(
    cargo: &CargoCommand,
    arguments: &Arguments,
    selected: &[TestCase],
) -> Option<bool> {
    let options = &arguments.libtest;
    let mut selection = arguments.filters.clone();
    selection.extend(options.skip.iter().map(|skip| format!("--skip={skip}")));
    selection.extend(options.exact.then(|| "--exact".to_string()));
    let list_ignored = || cargo.list_tests(&[&selection[..], &["--ignored".to_string()]].concat());
    if options.ignored {
        return Some(!list_ignored()?.is_empty());
    }
    let listed = cargo.list_tests(&selection)?;
    let is_in_other_lab =
        selected.is_empty() && listed.iter().any(|name| lab::time_limit(name).is_some());
    if is_in_other_lab || (options.include_ignored && !listed.is_empty()) {
        return Some(true);
    }
    Some(listed.len() > list_ignored()?.len())
}
