//! Makes a mutant fail, and judges the failure's diagnosis and its replay command.

use crate::case::Solution;
use crate::context::Context;
use crate::lab_tools::{QUICK_BUILD, build_hunt, compile_tests, run_hunt, with_simulation};
use crate::output::{Output, compile_regex};
use anyhow::Result;
use std::fmt;
use std::path::Path;
use xshell::cmd;

pub const STRATEGIES: [&str; 3] = ["uniform", "priorities", "pauses"];
const DEFAULT_SEED_COUNT: u64 = 10;
pub const TEST_FAILURE_PREFIX: &str = "  ... FAILED after";
/// How many lines of a failure message a student is expected to read.
const LINES_READ: usize = 15;
/// Ends the `Why` header of a mutant for which only some runs get a diagnosis.
const NO_DIAGNOSIS_SUFFIX: &str = "|(none)";

pub struct Failure {
    /// The test that failed, or `None` if the hunt did.
    pub test: Option<String>,
    /// The output from the first line of the failure on.
    pub message: Output,
    /// The line that says what went wrong.
    pub headline: String,
}

#[derive(Clone, Copy, PartialEq)]
pub enum Verdict {
    /// The diagnosis matches the mutant's `Why` header. If there is no diagnosis, the first lines
    /// of the failure match it, for example because they show where a thread panicked.
    Right,
    /// There is no diagnosis.
    Undiagnosed,
    /// The diagnosis does not match the header, or it blames a file that the mutant leaves alone.
    Unexpected,
}

impl Verdict {
    /// Whether a mutant's headers allow this verdict.
    pub fn is_expected_for(self, mutant: &Solution) -> bool {
        match (self, &mutant.diagnosis) {
            (Verdict::Right, Some(_)) | (Verdict::Undiagnosed, None) => true,
            (Verdict::Undiagnosed, Some(pattern)) => pattern.ends_with(NO_DIAGNOSIS_SUFFIX),
            _ => false,
        }
    }
}

impl fmt::Display for Verdict {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(match self {
            Verdict::Right => "right",
            Verdict::Undiagnosed => "none",
            Verdict::Unexpected => "unexpected",
        })
    }
}

impl Failure {
    /// Returns the text after `Why:`.
    pub fn diagnosis(&self) -> Option<&str> {
        self.message.text_after("Why: ")
    }

    pub fn judge(&self, mutant: &Solution) -> Result<Verdict> {
        if self.blamed_path().is_some_and(|path| !mutant.changes(path)) {
            return Ok(Verdict::Unexpected);
        }
        let first_lines = self.message.text.lines().take(LINES_READ);
        let words: Vec<&str> = first_lines.flat_map(str::split_whitespace).collect();
        let opening = words.join(" ");
        if let Some(pattern) = &mutant.diagnosis
            && compile_regex(pattern.trim_end_matches(NO_DIAGNOSIS_SUFFIX))?
                .is_match(self.diagnosis().unwrap_or(&opening))
        {
            return Ok(Verdict::Right);
        }
        Ok(match self.diagnosis() {
            Some(_) => Verdict::Unexpected,
            None => Verdict::Undiagnosed,
        })
    }

    /// Returns the path in a line such as "  look in: Raft (raft/src/raft.rs)".
    pub fn blamed_path(&self) -> Option<&str> {
        let place = self.message.text_after("  look in: ")?;
        let (_, rest) = place.split_once('(')?;
        Some(rest.split_once(')')?.0)
    }
}

/// Like [`find_failure`], and saves the message as `target/diagnoses/NAME.txt`, for you to read as
/// a student would.
pub fn find_and_save_failure(
    context: &Context<'_>,
    mutant: &Solution,
    name: &str,
) -> Result<Option<Failure>> {
    let failure = find_failure(context, mutant)?;
    let message = failure.as_ref().map_or("", |failure| &failure.message.text);
    let path = context.root.join(format!("target/diagnoses/{name}.txt"));
    context.shell.write_file(path, message)?;
    Ok(failure)
}

/// Makes the mutant in the current folder fail as a student would see it: in a simulation of one of
/// its listed tests, or else in a hunt. A mutant with a `Hunt` header is only hunted.
fn find_failure(context: &Context<'_>, mutant: &Solution) -> Result<Option<Failure>> {
    // The reference solution leaks no threads, so a leak counts as catching the mutant.
    context.shell.set_var("LAB_STRICT", "1");
    let is_2d = mutant.tests.iter().any(|test| test.name.ends_with("_2d"));
    let hunt = |package: &str| {
        let binary = build_hunt(context, package)?;
        hunt_with(context, &binary, is_2d || package != "raft")
    };
    if let Some(package) = &mutant.hunt_package {
        return hunt(package);
    }
    if let Some(failure) = simulate_listed_tests(context, mutant)? {
        return Ok(Some(failure));
    }
    match mutant.package() {
        Some(package) => hunt(package),
        None => Ok(None),
    }
}

fn simulate_listed_tests(context: &Context<'_>, mutant: &Solution) -> Result<Option<Failure>> {
    let settings = context.settings;
    let seed_count = settings.seed_count.unwrap_or(DEFAULT_SEED_COUNT);
    // Each strategy gets seeds of its own, because a seed also chooses the timeouts and the faults.
    for (round, strategy) in (0..).zip(STRATEGIES) {
        let first_seed = settings.first_seed + round * seed_count;
        for test in mutant.tests.iter().filter(|test| test.is_in_handout()) {
            let options = [&QUICK_BUILD[..], &test.cargo_options()].concat();
            let name = &test.name;
            compile_tests(context, &options)?;
            let command = cmd!(
                context.shell,
                "cargo test -q {options...} -- --exact {name}"
            );
            let command = with_simulation(command, first_seed, seed_count);
            let output = context.capture(command.env("LAB_STRATEGY", strategy))?;
            if output.is_success() {
                continue;
            }
            let Some(start) = output.text.find(TEST_FAILURE_PREFIX) else {
                return Err(output.error(format!("{name} could not run")));
            };
            let message = &output.text[start..];
            let first_line = message.lines().next().unwrap_or_default();
            return Ok(Some(Failure {
                test: Some(name.clone()),
                headline: first_line.trim().to_string(),
                message: Output::from_text(message),
            }));
        }
    }
    Ok(None)
}

/// Runs the hunt in `binary` until a run fails. It does not shrink that run.
pub fn hunt_with(
    context: &Context<'_>,
    binary: &Path,
    has_snapshots: bool,
) -> Result<Option<Failure>> {
    let first_seed = context.settings.first_seed.to_string();
    let mut options = vec!["--shrink", "0", "--first-seed", &first_seed];
    if has_snapshots {
        options.push("--snapshots");
    }
    let seconds = context.settings.seconds_per_mutant;
    let output = run_hunt(context, binary, seconds, &options)?;
    if output.is_success() {
        return Ok(None);
    }
    let announcement = output.assert_matches("^hunt: run .* failed")?;
    let message = &output.text[output.text.find(announcement).unwrap_or_default()..];
    let after_announcement = message.split_once("\n\n").unwrap_or_default().1;
    let Some(headline) = after_announcement.lines().next() else {
        return Err(output.error("the hunt did not say what failed"));
    };
    Ok(Some(Failure {
        test: None,
        headline: headline.to_string(),
        message: Output::from_text(message),
    }))
}

/// Runs the first replay command in the output word for word. It must fail.
pub fn run_replay_command(context: &Context<'_>, output: &Output) -> Result<Output> {
    let regex = compile_regex(r"To\s+replay\s+it,\s+run:\n +(.+)")?;
    let Some(captures) = regex.captures(&output.text) else {
        return Err(output.error("expected a replay command"));
    };
    // A student's shell does not have the check's variables.
    let _strict = context.shell.push_env("LAB_STRICT", "");
    context.run_failing(context.bash(&captures[1]))
}
