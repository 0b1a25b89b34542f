//! Rejects a command that would run no test, because its success would mean nothing.

use super::arguments::{Arguments, Caller};
use super::cargo_command::CargoCommand;
use super::selected_tests::Selection;
use super::skipped;

/// Returns an error message if neither this test binary nor another one of the same cargo command
/// would run a test. `make sim` makes its own check.
pub(super) fn find_error(arguments: &Arguments, selection: Selection<'_>) -> Option<String> {
    if arguments.libtest.list || arguments.caller != Caller::User {
        return None;
    }
    let simulated = &selection.names[selection.real_time_count..];
    let lacks_simulator = |name: &&str| !sim::SUPPORTED && simulated.contains(name);
    let is_executed = |name: &&str| {
        let is_ignored = skipped::is_skipped(name) || lacks_simulator(name);
        arguments.libtest.executes(is_ignored)
    };
    let selected = selection.selected;
    if selected.iter().any(is_executed) {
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
    } else if let Some(reason) = selected
        .iter()
        .find_map(|name| skipped::reason_to_skip(name))
    {
        reason.to_string()
    } else if selected.iter().any(lacks_simulator) {
        lab::SIMULATION_NEEDS_LINUX.to_string()
    } else {
        format!(
            "Each selected test has #[ignore]. To run one anyway:\n  \
             cargo test -p {package} {} -- --ignored",
            selected[0]
        )
    };
    Some(format!("error: no test ran\n{reason}"))
}

/// Returns whether another binary runs a test, or can explain better why none runs. Returns `None`
/// if cargo cannot list the tests.
fn is_left_to_another_binary(
    cargo: &CargoCommand,
    arguments: &Arguments,
    selected: &[&str],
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
