//! The environment: the `LAB_*` variables, in one table, and the few others that matter. Only the parent reads the
//! environment, once. It sends its children what they need to know ([`crate::protocol::Start`]).

use crate::protocol::{Pictures, Wishes};
use anyhow::{Result, anyhow, bail, ensure};
use record::actions::InvalidStep;
use report::SimulatedRun;
use std::collections::BTreeMap;
use std::env::VarError;
use std::num::NonZeroU64;
use std::path::PathBuf;

/// A `LAB_*` variable: a row of the table in `docs/variables.md`. A test compares them.
pub struct Variable {
    /// The variable's name.
    pub name: &'static str,
    /// The allowed values, besides those that turn it off.
    pub values: &'static str,
    /// What holds without the variable.
    pub default: &'static str,
    /// What the variable does, in the words of `docs/variables.md`.
    pub meaning: &'static str,
    /// Whether the variable has a meaning only in a simulation.
    pub is_for_simulations: bool,
    take: Take,
}

/// Takes a value that turns a variable on. An error says why this cannot be; nothing: it is none of the allowed values.
type Take = fn(&mut Environment, &mut Simulations, &str) -> Result<(), String>;

const SWITCH: &str = "1";
const NUMBER: &str = "a whole number from 1 on";
const STRATEGIES: &str = "uniform, priorities, pauses or slow-places";
const TIME_AND_SERVER: &str = "seconds, and the number of a server";
const STEPS: &str = "steps, such as '1.5 crash 1; 2.5 restart 1'";

/// What people write to turn something on or off, in small letters or capitals.
const ON: [&str; 4] = ["1", "true", "yes", "on"];
const OFF: [&str; 4] = ["0", "false", "no", "off"];

macro_rules! variables {
    ($($(#[doc = $meaning:literal])* $name:ident: $use:expr, $values:expr, $default:literal, $take:expr;)*) => {
        &[$(Variable {
            name: stringify!($name),
            values: $values,
            default: $default,
            meaning: concat!($($meaning),*),
            is_for_simulations: $use,
            take: $take,
        }),*]
    };
}

/// What `is_for_simulations` says of a variable.
const ALWAYS: bool = false;
const SIMULATED: bool = true;

/// All `LAB_*` variables: what each does, when it has a meaning, its values, and what holds without it. A word of `OFF` and the empty text turn
/// a variable off, as if it were not set. One differs: `LAB_PICTURE=0` means no picture at all, and the empty text means the default.
pub const VARIABLES: &[Variable] = variables! {
    /// Simulates the tests ([simulation.md](simulation.md)).
    LAB_SIM: ALWAYS, SWITCH, "real time", |all, _, value| switch(&mut all.is_simulated, &ON, value);

    /// The seed of a simulation, or the first of several.
    LAB_SEED: SIMULATED, NUMBER, "a new seed each time", |_, runs, value| number(value).map(|seed| runs.seed = Some(seed));

    /// Simulates each test with this many consecutive seeds, beginning with the first seed.
    LAB_RUNS: SIMULATED, NUMBER, "one seed", |_, runs, value| number(value).map(|count| runs.runs = count);

    /// Goes on after a seed that fails, and lists all failed seeds at the end.
    LAB_KEEP_GOING: SIMULATED, SWITCH, "stop", |_, runs, value| switch(&mut runs.keep_going, &ON, value);

    /// Chooses how a simulation decides which thread runs next ([simulation.md](simulation.md)).
    LAB_STRATEGY: SIMULATED, STRATEGIES, "uniform", |_, runs, value| set(&mut runs.run.strategy, value.parse().ok());

    /// Writes a trace of each simulation into this folder. Makes the folder if it does not exist.
    LAB_TRACE: SIMULATED, "a folder", "no traces", |_, runs, value| {
        // As seen from where the user stands: cargo runs tests in their package's folder.
        set(&mut runs.traces, Some(Some(PathBuf::from(variable("PWD").unwrap_or_default()).join(value))))
    };

    /// Runs each seed twice, once with each way of switching threads, and fails the test when the two traces differ.
    LAB_TWICE: SIMULATED, SWITCH, "once", |_, runs, value| switch(&mut runs.twice, &ON, value);

    /// Makes each simulated thread a kernel thread, so that a debugger sees all of them ([simulation.md](simulation.md)).
    LAB_SIM_SWITCH: SIMULATED, "kernel", "by registers", |_, runs, value| {
        switch(&mut runs.run.on_kernel_threads, &["kernel"], value)
    };

    /// Stops a debugger there; `make debug` sets it ([simulation.md](simulation.md#stopping-there)).
    LAB_STOP: SIMULATED, TIME_AND_SERVER, "nowhere", |_, runs, value| {
        set(&mut runs.run.stop, value.parse().ok().map(Some))
    };

    /// Lets a program of `make sim-races` that was compiled without optimisation repeat a run of the usual one; `make debug` sets it.
    LAB_SITES: SIMULATED, "a file", "none", |_, runs, value| set(&mut runs.run.sites, Some(Some(value.into())));

    /// Crashes a server, loses a message or starts a command at a time, beside what the test does ([play.md](play.md#steps)).
    LAB_STEPS: SIMULATED, STEPS, "none", |_, runs, value| {
        value.parse().map(|steps| runs.run.steps = steps).map_err(|e: InvalidStep| e.to_string())
    };

    /// Draws a picture of each test, even if the test passes.
    LAB_PICTURE: ALWAYS, SWITCH, "on failure", |all, _, value| {
        set(&mut all.wishes.pictures, is_one_of(&ON, value).then_some(Pictures::Always))
    };

    /// Prints the largest number of threads that a test's process had; in a simulation, the largest number of simulated threads.
    LAB_PEAK_THREADS: ALWAYS, SWITCH, "not counted", |all, _, value| switch(&mut all.wishes.counts_threads, &ON, value);

    /// Fails a test if threads of killed servers are left when it ends. The extra tests are always strict.
    LAB_STRICT: ALWAYS, SWITCH, "a warning", |all, _, value| switch(&mut all.wishes.is_strict, &ON, value);
};

fn set<T>(to: &mut T, value: Option<T>) -> Result<(), String> {
    value.map(|value| *to = value).ok_or_else(String::new)
}

fn switch(to: &mut bool, words: &[&str], value: &str) -> Result<(), String> {
    set(to, is_one_of(words, value).then_some(true))
}

fn number(value: &str) -> Result<u64, String> {
    value
        .parse()
        .map(NonZeroU64::get)
        .map_err(|_| String::new())
}

/// What the environment asks for.
pub(crate) struct Environment {
    is_simulated: bool,
    /// None: the tests run in real time.
    pub(crate) simulations: Option<Simulations>,
    pub(crate) wishes: Wishes,
    /// Whether `RUST_LOG` asks for a log.
    pub(crate) prints_log: bool,
}

/// Which simulations to run.
#[derive(Default)]
pub(crate) struct Simulations {
    /// What all runs have in common: the strategy, and what is done to them.
    pub(crate) run: SimulatedRun,
    /// The first seed. None: a new seed.
    pub(crate) seed: Option<u64>,
    /// The number of seeds for each test.
    pub(crate) runs: u64,
    pub(crate) keep_going: bool,
    /// The folder for traces. None: traces are not kept.
    pub(crate) traces: Option<PathBuf>,
    /// Whether each seed is run twice and the traces are compared.
    pub(crate) twice: bool,
}

impl Environment {
    /// Reads the environment variables. Warns of one whose name looks like a slip.
    ///
    /// # Errors
    /// When the environment makes no sense. The message says what to do about it.
    pub(crate) fn read() -> Result<Environment> {
        let text = |text: std::ffi::OsString| text.to_string_lossy().into_owned();
        let of_the_lab = std::env::vars_os().map(|(name, value)| (text(name), text(value)));
        let values: BTreeMap<String, String> = of_the_lab
            .filter(|(name, _)| name.starts_with("LAB_"))
            .collect();
        // A variable that is not the lab's may have nearly the name of one that is. All others are somebody else's.
        for name in values
            .keys()
            .filter(|name| VARIABLES.iter().all(|variable| variable.name != **name))
        {
            if let Some(Variable { name: meant, .. }) =
                VARIABLES.iter().find(|known| is_slip(name, known.name))
            {
                eprintln!("{name} has no effect: there is no such variable; did you mean {meant}?");
            }
        }
        Environment::of(&values)
    }

    fn of(values: &BTreeMap<String, String>) -> Result<Environment> {
        let is_picture_off = values
            .get("LAB_PICTURE")
            .is_some_and(|value| !value.is_empty());
        let pictures = if is_picture_off {
            Pictures::Never
        } else {
            Pictures::OnFailure
        };
        let mut all = Environment {
            is_simulated: false,
            simulations: None,
            wishes: Wishes {
                pictures,
                ..Wishes::default()
            },
            prints_log: variable("RUST_LOG").is_some(),
        };
        let mut runs = Simulations {
            runs: 1,
            ..Simulations::default()
        };
        let mut misplaced = None;
        for Variable {
            name,
            values: allowed,
            is_for_simulations,
            take,
            ..
        } in VARIABLES
        {
            let Some(value) = values
                .get(*name)
                .filter(|value| !value.is_empty() && !is_one_of(&OFF, value))
            else {
                continue;
            };
            let off = if *name == "LAB_SEED" {
                "draws one"
            } else {
                "turns it off"
            };
            take(&mut all, &mut runs, value).map_err(|why| match &*why {
                "" => anyhow!("{name}={value}: it must be {allowed}; 0 or nothing {off}"),
                why => anyhow!("{name}: {why}"),
            })?;
            misplaced = misplaced.or(is_for_simulations.then_some(name));
        }
        if let Some(seed) = runs
            .seed
            .filter(|seed: &u64| seed.checked_add(runs.runs - 1).is_none())
        {
            let (runs, last) = (runs.runs, u64::MAX);
            bail!(
                "LAB_SEED={seed}: there are no {runs} seeds from there on (LAB_RUNS); the last is {last}"
            );
        }
        if let Some(name) = misplaced.filter(|_| !all.is_simulated) {
            bail!("{name} is for simulations: set LAB_SIM=1 too");
        }
        ensure!(
            sim::SUPPORTED || !all.is_simulated,
            "LAB_SIM=1: simulation works only on x86-64 and aarch64 Linux with glibc; without LAB_SIM the tests run in real time"
        );
        ensure!(
            sim::is_instrumented() || runs.run.strategy != sim::Strategy::SlowPlaces,
            "LAB_STRATEGY=slow-places: this needs `make sim-races`, which builds the lab in a special way"
        );
        ensure!(
            cfg!(target_os = "linux") || !all.wishes.counts_threads,
            "LAB_PEAK_THREADS=1: threads can be counted on Linux only"
        );
        all.simulations = all.is_simulated.then_some(runs);
        Ok(all)
    }
}

/// The strategy that `LAB_STRATEGY` names, for programs that make simulated runs of their own.
///
/// # Errors
/// When it names none.
pub fn strategy_from_env() -> Result<sim::Strategy> {
    let values = [
        ("LAB_SIM", Some("1".to_string())),
        ("LAB_STRATEGY", variable("LAB_STRATEGY")),
    ];
    let values = values
        .into_iter()
        .filter_map(|(name, value)| Some((name.to_string(), value?)));
    Ok(Environment::of(&values.collect())?
        .simulations
        .unwrap_or_default()
        .run
        .strategy)
}

fn is_one_of(words: &[&str], value: &str) -> bool {
    words.iter().any(|word| word.eq_ignore_ascii_case(value))
}

/// Whether a name differs from a known one by one letter, or by two neighbours that have changed places, or goes on after it.
fn is_slip(name: &str, known: &str) -> bool {
    strsim::osa_distance(name, known) <= 1 || name.starts_with(known)
}

/// The value of a variable that is not one of the lab's. None: it is empty or not set.
pub(crate) fn variable(name: &str) -> Option<String> {
    match std::env::var(name) {
        Ok(value) => Some(value).filter(|value| !value.is_empty()),
        Err(VarError::NotUnicode(value)) => Some(value.to_string_lossy().into_owned()),
        Err(VarError::NotPresent) => None,
    }
}
