//! Defines the `LAB_*` environment variables and parses their values.
//!
//! Only the parent reads them, once. It passes the settings to each child in a
//! [`RunRequest`](crate::protocol::RunRequest).

use crate::protocol::{ReportPolicy, TestOptions};
use anyhow::{Result, anyhow, bail, ensure};
use record::actions::{InvalidStep, Steps};
use report::SimulatedRun;
use std::collections::BTreeMap;
use std::num::NonZeroU64;
use std::path::PathBuf;

/// A `LAB_*` environment variable. `docs/variables.md` describes its effect and its default, or
/// `course/docs/architecture.md` if it is for maintainers. A test checks that they have its row.
pub struct Variable {
    /// The variable's name.
    pub name: &'static str,
    /// A description of the accepted values, such as "a positive integer". It omits the values that
    /// turn the variable off, such as `0`.
    pub values: &'static str,
    /// Whether the variable requires `LAB_SIM=1`.
    pub is_for_simulations: bool,
    /// Whether the variable is only for maintainers, so that the students' manual omits it.
    pub is_for_maintainers: bool,
    /// Parses a value and stores it in the settings. It is not called for values that turn the
    /// variable off, such as `0`.
    apply: fn(&mut Environment, &str) -> Result<(), InvalidValue>,
}

/// The reason why a variable's value was rejected.
enum InvalidValue {
    /// The value is not one of those that [`Variable::values`] describes.
    Unexpected,
    /// The value is a list of steps with a syntax error.
    BadStep(InvalidStep),
}

/// The values that turn a flag on. They are case-insensitive.
const TRUTHY_VALUES: [&str; 5] = ["1", "true", "yes", "y", "on"];

/// The values that turn any variable off. They are case-insensitive.
const FALSY_VALUES: [&str; 5] = ["0", "false", "no", "n", "off"];

/// All `LAB_*` variables, in the order in which `docs/variables.md` lists them.
///
/// A variable that is empty or has a value such as `0` or `off` is treated as unset. The exceptions
/// are `LAB_PICTURE=0`, which disables failure reports, `LAB_MEMORY=0`, and `LAB_SIM=0` in
/// `make next`.
pub const VARIABLES: &[Variable] = &[
    Variable {
        name: "LAB_SIM",
        values: "1",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| enable_flag(&mut environment.is_simulated, value),
    },
    Variable {
        name: "LAB_SEED",
        values: "a positive integer",
        is_for_simulations: true,
        is_for_maintainers: false,
        apply: |environment, value| {
            environment.first_seed = Some(parse_positive(value)?);
            Ok(())
        },
    },
    Variable {
        name: "LAB_RUNS",
        values: "a positive integer",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| {
            environment.runs_per_test = parse_positive(value)?;
            Ok(())
        },
    },
    Variable {
        name: "LAB_KEEP_GOING",
        values: "1",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| enable_flag(&mut environment.keep_going, value),
    },
    Variable {
        name: "LAB_JOBS",
        values: "a positive integer or auto",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| {
            environment.jobs = Some(if is_one_of(&["auto"], value) {
                Jobs::Auto
            } else {
                Jobs::Fixed(parse_positive(value)? as usize)
            });
            Ok(())
        },
    },
    Variable {
        name: "LAB_STRATEGY",
        values: "uniform, priorities, pauses or slow-places",
        is_for_simulations: true,
        is_for_maintainers: false,
        apply: |environment, value| {
            environment.template.strategy = value.parse().map_err(|_| InvalidValue::Unexpected)?;
            Ok(())
        },
    },
    Variable {
        name: "LAB_STEPS",
        values: "steps, such as `'1.5 crash 1; 2.5 restart 1'`",
        is_for_simulations: true,
        is_for_maintainers: false,
        apply: |environment, value| {
            environment.template.steps = value.parse::<Steps>().map_err(InvalidValue::BadStep)?;
            Ok(())
        },
    },
    Variable {
        name: "LAB_TRACE",
        values: "a folder",
        is_for_simulations: true,
        is_for_maintainers: false,
        apply: |environment, value| {
            // Cargo runs tests in the package's folder, but a relative path should be relative to
            // the user's working directory.
            let user_dir = PathBuf::from(non_empty_var("PWD").unwrap_or_default());
            environment.trace_dir = Some(user_dir.join(value));
            Ok(())
        },
    },
    Variable {
        name: "LAB_PICTURE",
        values: "1",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| {
            expect_one_of(&TRUTHY_VALUES, value)?;
            environment.options.report_policy = ReportPolicy::Always;
            Ok(())
        },
    },
    Variable {
        name: "LAB_PEAK_THREADS",
        values: "1",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| enable_flag(&mut environment.options.counts_threads, value),
    },
    Variable {
        name: "LAB_STRICT",
        values: "1",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| enable_flag(&mut environment.options.is_strict, value),
    },
    Variable {
        name: "LAB_GRADED",
        values: "1 or failover",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| {
            let options = &mut environment.options;
            options.is_graded = true;
            options.requires_failover = is_one_of(&["failover"], value);
            if options.requires_failover {
                return Ok(());
            }
            expect_one_of(&TRUTHY_VALUES, value)
        },
    },
    Variable {
        name: "LAB_INFERRED",
        values: "warn",
        is_for_simulations: false,
        is_for_maintainers: false,
        apply: |environment, value| {
            expect_one_of(&["warn"], value)?;
            environment.options.warns_of_inferred = true;
            Ok(())
        },
    },
    Variable {
        name: "LAB_TWICE",
        values: "1",
        is_for_simulations: true,
        is_for_maintainers: false,
        apply: |environment, value| enable_flag(&mut environment.checks_determinism, value),
    },
    Variable {
        name: "LAB_SIM_SWITCH",
        values: "kernel",
        is_for_simulations: true,
        is_for_maintainers: true,
        apply: |environment, value| {
            expect_one_of(&["kernel"], value)?;
            environment.template.on_kernel_threads = true;
            Ok(())
        },
    },
    Variable {
        name: "LAB_STOP",
        values: "a time in seconds, optionally followed by a server number",
        is_for_simulations: true,
        is_for_maintainers: true,
        apply: |environment, value| {
            environment.template.stop = Some(value.parse().map_err(|_| InvalidValue::Unexpected)?);
            Ok(())
        },
    },
    Variable {
        name: "LAB_SITES",
        values: "a file",
        is_for_simulations: true,
        is_for_maintainers: true,
        apply: |environment, value| {
            environment.template.sites = Some(value.into());
            Ok(())
        },
    },
    Variable {
        name: "LAB_MEMORY",
        values: "1",
        is_for_simulations: false,
        is_for_maintainers: true,
        apply: |_, value| expect_one_of(&TRUTHY_VALUES, value),
    },
];

fn enable_flag(flag: &mut bool, value: &str) -> Result<(), InvalidValue> {
    expect_one_of(&TRUTHY_VALUES, value)?;
    *flag = true;
    Ok(())
}

fn expect_one_of(accepted: &[&str], value: &str) -> Result<(), InvalidValue> {
    if is_one_of(accepted, value) {
        Ok(())
    } else {
        Err(InvalidValue::Unexpected)
    }
}

fn is_one_of(words: &[&str], value: &str) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(value))
}

fn parse_positive(value: &str) -> Result<u64, InvalidValue> {
    let number: NonZeroU64 = value.parse().map_err(|_| InvalidValue::Unexpected)?;
    Ok(number.get())
}

impl Variable {
    /// Builds the error that tells the user why `value` was rejected.
    fn invalid_value_error(&self, value: &str, reason: InvalidValue) -> anyhow::Error {
        let Variable { name, values, .. } = self;
        match reason {
            InvalidValue::BadStep(error) => anyhow!("{name}: {error}"),
            InvalidValue::Unexpected if *name == "LAB_SEED" => {
                anyhow!("{name}={value}: expected {values}, or 0 for a random seed")
            }
            InvalidValue::Unexpected => {
                anyhow!("{name}={value}: expected {values}, or 0 to turn it off")
            }
        }
    }
}

/// The settings that the environment variables select.
#[derive(Clone, Default)]
pub(crate) struct Environment {
    /// Whether `LAB_SIM` is on.
    pub(crate) is_simulated: bool,
    pub(crate) options: TestOptions,
    /// Whether `RUST_LOG` is set, in which case the tests log to standard error.
    pub(crate) prints_log: bool,
    pub(crate) runs_per_test: u64,
    /// Whether to make a test's remaining runs after one has failed.
    pub(crate) keep_going: bool,
    /// The value of `LAB_JOBS`, if it is set.
    pub(crate) jobs: Option<Jobs>,
    /// The settings that all simulations share. Each run fills in its own seed.
    pub(crate) template: SimulatedRun,
    /// The first seed, or `None` to choose one at random.
    pub(crate) first_seed: Option<u64>,
    /// The folder in which to keep traces, if any.
    pub(crate) trace_dir: Option<PathBuf>,
    /// Whether to run each seed twice and compare the traces.
    pub(crate) checks_determinism: bool,
}

/// How many tests run at once.
#[derive(Clone, Copy)]
pub(crate) enum Jobs {
    /// As many as the machine can take.
    Auto,
    Fixed(usize),
}

/// Parses the `LAB_*` variables, and warns about any whose name looks like a typo.
///
/// # Errors
/// Fails if a value is invalid or cannot be used here. The message explains the fix.
pub(crate) fn read_settings() -> Result<Environment> {
    let environment = parse_settings(&read_lab_variables())?;
    if environment.options.is_graded {
        report::use_graded_width();
    }
    Ok(environment)
}

/// Like [`read_settings`], but with the defaults of `make next`. Tests are simulated if the system
/// supports it, and otherwise run side by side.
pub(crate) fn read_settings_preferring_simulation() -> Result<Environment> {
    let mut values = read_lab_variables();
    let is_simulated = values.entry("LAB_SIM".to_string()).or_default();
    if is_simulated.is_empty() && sim::SUPPORTED {
        *is_simulated = "1".to_string();
    }
    let mut environment = parse_settings(&values)?;
    environment.jobs.get_or_insert(Jobs::Auto);
    Ok(environment)
}

/// Like [`read_settings`], but always turns simulation on.
pub(crate) fn read_settings_for_simulation() -> Result<Environment> {
    let mut values = read_lab_variables();
    values.insert("LAB_SIM".to_string(), "1".to_string());
    parse_settings(&values)
}

fn read_lab_variables() -> BTreeMap<String, String> {
    let mut values = BTreeMap::new();
    for (name, value) in std::env::vars_os() {
        let name = name.to_string_lossy().into_owned();
        if name.starts_with("LAB_") {
            values.insert(name, value.to_string_lossy().into_owned());
        }
    }
    for name in values.keys() {
        warn_if_misspelled(name);
    }
    values
}

/// Warns if `name` is not one of our variables but resembles one. Other unknown names are ignored,
/// because they may belong to another program.
fn warn_if_misspelled(name: &str) {
    if VARIABLES.iter().any(|known| known.name == name) {
        return;
    }
    if let Some(known) = VARIABLES.iter().find(|known| is_typo(name, known.name)) {
        let suggestion = known.name;
        eprintln!("warning: ignoring unknown variable {name}; did you mean {suggestion}?");
    }
}

/// Returns whether `name` looks like a misspelling of `known`. It does if the two are one edit or
/// transposition apart, or if `name` starts with `known`.
fn is_typo(name: &str, known: &str) -> bool {
    strsim::osa_distance(name, known) <= 1 || name.starts_with(known)
}

fn parse_settings(values: &BTreeMap<String, String>) -> Result<Environment> {
    let mut environment = Environment {
        prints_log: non_empty_var("RUST_LOG").is_some(),
        runs_per_test: 1,
        ..Environment::default()
    };
    if values
        .get("LAB_PICTURE")
        .is_some_and(|value| is_one_of(&FALSY_VALUES, value))
    {
        environment.options.report_policy = ReportPolicy::Never;
    }

    let mut simulation_variable = None;
    for variable in VARIABLES {
        let Some(value) = values.get(variable.name) else {
            continue;
        };
        if value.is_empty() || is_one_of(&FALSY_VALUES, value) {
            continue;
        }
        (variable.apply)(&mut environment, value)
            .map_err(|reason| variable.invalid_value_error(value, reason))?;
        if variable.is_for_simulations {
            simulation_variable.get_or_insert(variable.name);
        }
    }

    let runs = environment.runs_per_test;
    if let Some(seed) = environment.first_seed
        && seed.checked_add(runs - 1).is_none()
    {
        bail!(
            "LAB_SEED={seed}: too large for LAB_RUNS={runs}; the largest seed is {}",
            u64::MAX
        );
    }
    if let Some(name) = simulation_variable
        && !environment.is_simulated
    {
        ensure!(
            sim::SUPPORTED,
            "{name} applies only to simulations, but {}",
            lab::SIMULATION_NEEDS_LINUX
        );
        bail!("{name} applies only to simulations; set LAB_SIM=1 too");
    }
    ensure!(
        sim::SUPPORTED || !environment.is_simulated,
        "LAB_SIM=1: {}",
        lab::SIMULATION_NEEDS_LINUX
    );
    ensure!(
        sim::is_instrumented() || environment.template.strategy != sim::Strategy::SlowPlaces,
        "LAB_STRATEGY=slow-places: this strategy needs an instrumented build; use `make sim-races`"
    );
    ensure!(
        cfg!(all(target_os = "linux", not(as_macos))) || !environment.options.counts_threads,
        "LAB_PEAK_THREADS=1: threads can be counted only on Linux"
    );
    Ok(environment)
}

/// Returns the scheduling strategy that `LAB_STRATEGY` selects, for tools that start their own
/// simulations.
///
/// # Errors
/// Fails if the strategy is unknown or cannot be used with this build or system.
pub fn strategy_from_env() -> Result<sim::Strategy> {
    let mut values = BTreeMap::from([("LAB_SIM".to_string(), "1".to_string())]);
    if let Some(strategy) = non_empty_var("LAB_STRATEGY") {
        values.insert("LAB_STRATEGY".to_string(), strategy);
    }
    Ok(parse_settings(&values)?.template.strategy)
}

/// Returns whether `LAB_INFERRED` turns inferred findings into warnings, for tools that start their
/// own simulations.
///
/// # Errors
/// Fails if the variable's value is invalid.
pub fn warns_of_inferred_findings() -> Result<bool> {
    let name = "LAB_INFERRED";
    let values = BTreeMap::from_iter(non_empty_var(name).map(|value| (name.to_string(), value)));
    Ok(parse_settings(&values)?.options.warns_of_inferred)
}

/// Returns whether failures are remembered, which they are unless `LAB_MEMORY` turns that off.
pub(crate) fn is_memory_enabled() -> bool {
    non_empty_var("LAB_MEMORY").is_none_or(|value| !is_one_of(&FALSY_VALUES, &value))
}

/// Returns the value of an environment variable, or `None` if it is unset or empty.
pub(crate) fn non_empty_var(name: &str) -> Option<String> {
    let value = std::env::var_os(name).filter(|value| !value.is_empty())?;
    Some(value.to_string_lossy().into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seed_zero_leaves_the_choice_to_the_runner() {
        let values = BTreeMap::from([("LAB_SEED".to_string(), "0".to_string())]);
        let environment = parse_settings(&values).unwrap();
        assert_eq!(environment.first_seed, None);
    }

    #[test]
    fn flags_accept_y_and_n_in_either_case() {
        for (value, is_on) in [("y", true), ("Y", true), ("n", false), ("N", false)] {
            let values = BTreeMap::from([("LAB_STRICT".to_string(), value.to_string())]);
            let environment = parse_settings(&values).unwrap();
            assert_eq!(environment.options.is_strict, is_on, "{value}");
        }
    }
}
