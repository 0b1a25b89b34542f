//! The options of `grade`: how to grade.

use crate::deadlines;
use crate::lab::{Part, Test};
use anyhow::{Context, Result, bail, ensure};
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Parser, ValueEnum};
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

/// The workspace in which the grader was built.
pub const WORKSPACE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../..");

/// Which time the tests run in.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Clock {
    /// Real time. Seeds are simulated after that.
    Real,
    /// Virtual time alone: each test runs with several seeds.
    Simulated,
}

/// How many seeds decide about a test in simulation, and about one that takes long, unless the instructor says otherwise.
const SEEDS: u32 = 10;
const LONG_SEEDS: u32 = 1;

/// The same for a test that would run in real time if the machine let it.
pub fn seeds_instead(test: &Test) -> u32 {
    if test.is_long { LONG_SEEDS } else { SEEDS }
}

/// What the tests beyond the Go lab's are for.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum ExtraTestPolicy {
    /// If one of them fails, nothing counts. They have no points of their own.
    Gate,
    /// Each is worth so many points.
    Points(f64),
}

impl FromStr for ExtraTestPolicy {
    type Err = String;

    fn from_str(text: &str) -> Result<ExtraTestPolicy, String> {
        match text.parse() {
            _ if text == "gate" => Ok(ExtraTestPolicy::Gate),
            Ok(points) if f64::is_finite(points) && points >= 0.0 => {
                Ok(ExtraTestPolicy::Points(points))
            }
            _ => Err(
                "it must be `gate`, or the points of each extra test: a number, 0 or more"
                    .to_string(),
            ),
        }
    }
}

/// Of an option that is given twice, the last one counts: instructors add options to those of a job.
#[derive(Parser, Clone)]
#[command(name = "grade folder ... --", args_override_self = true)]
pub struct Options {
    /// The lab's workspace; everything that is not handed in comes from it.
    #[arg(long, value_name = "FOLDER", default_value = WORKSPACE)]
    pub workspace: PathBuf,
    /// The folder to work in; it is emptied first, and kept. Without this option, a temporary folder is used.
    #[arg(long, value_name = "FOLDER")]
    pub work: Option<PathBuf>,
    /// The folder that keeps the build of everything that is not handed in, for the next grading. `make grade` and `grade folder` use
    /// target/grade-cache.
    #[arg(long, value_name = "FOLDER")]
    pub cache: Option<PathBuf>,
    /// The grader ends at most so many seconds after its start, even if something hangs. The tests share this time: one that hangs
    /// leaves enough of it to the later ones. Without this option it ends at most 870 seconds after the build, however long that takes.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(20..))]
    deadline: Option<u64>,
    /// How many seconds of processor time the hand-in may take to compile. If it has got less by the deadline, the machine was too busy, and
    /// there is no score.
    #[arg(long, value_name = "SECONDS", default_value_t = 120)]
    pub build_limit: u64,
    /// How many MiB of memory a test may use for its data (Linux only).
    #[arg(long, value_name = "MIB", default_value_t = 2048)]
    pub memory: u64,
    /// How many processes and threads a test may have, beside those that the user has already. A lower limit of the system
    /// (ulimit -u) holds too.
    #[arg(long, value_name = "N", default_value_t = 2000)]
    pub processes: u64,
    /// The part of the lab to grade: 2, 2A, 2B, 2C, 3, 3A or 3B.
    #[arg(long, value_name = "PART", default_value_t = Part::Lab3A)]
    pub part: Part,
    #[arg(long, value_delimiter = ',', value_name = "LIST", help = help_of_points())]
    points: Option<Vec<f64>>,
    /// In real time, or in simulated time alone: there, each test must pass with each of several seeds (--seeds).
    #[arg(long, value_enum, value_name = "CLOCK", default_value_t = Clock::Real)]
    pub time: Clock,
    /// Runs the tests beyond the Go lab's too. N: each is worth so many points. `gate`: if one of them fails, no points count.
    #[arg(long, value_name = "N|gate")]
    pub extra: Option<ExtraTestPolicy>,
    /// How many times each test may run.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    pub runs: u8,
    /// How many of its runs a test must pass; all of them if this is not given.
    #[arg(long, value_name = "M", value_parser = clap::value_parser!(u8).range(1..))]
    must_pass: Option<u8>,
    /// How many simulated seeds of each test must pass too (docs/simulation.md); 10 with --time simulated, otherwise 0, if this is
    /// not given.
    #[arg(long, value_name = "N")]
    seeds: Option<u32>,
    /// The same of each test that takes long to simulate (course/docs/simulated-time.md); 1 with --time simulated, otherwise as --seeds, if
    /// this is not given.
    #[arg(long, value_name = "N")]
    long_seeds: Option<u32>,
    /// For how many seconds to hunt for bugs, with short simulated runs (docs/hunt.md).
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(1..))]
    hunt: Option<u64>,
    /// How many points are taken off if the hunt finds a bug; without this option, the bug is only shown.
    #[arg(long, value_name = "N", default_value_t = 0.0, requires = "hunt")]
    pub hunt_points: f64,
    /// Measures what the hand-in costs (docs/cost.md), and says in the table what is far worse than in right solutions. It takes no points.
    #[arg(long)]
    pub cost: bool,
    /// The first seed, of the tests and of the hunt, to repeat a grading; a random one if this is not given.
    #[arg(long, value_name = "SEED", default_value_t = harness::fresh_seed(), hide_default_value = true)]
    pub first_seed: u64,
    /// What percentage of the points a hand-in gets if it does not compile. A damaged archive and an untouched starter get none.
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0)]
    pub broken: f64,
    /// Runs only the tests whose names contain one of these words, with commas between. A word that is in no
    /// name is refused.
    #[arg(long, alias = "titles", value_delimiter = ',', value_name = "WORDS")]
    tests: Vec<String>,
    /// What full marks are worth on Gradescope; the points of the assignment there if this is not given.
    #[arg(long, value_name = "POINTS", value_parser = parse_positive_number)]
    pub gradescope_points: Option<f64>,
}

/// Reads a number above 0.
pub fn parse_positive_number(text: &str) -> Result<f64, &'static str> {
    text.parse()
        .ok()
        .filter(|points| *points > 0.0 && f64::is_finite(*points))
        .ok_or("it must be a number above 0")
}

/// What `--help` says of `--points`.
fn help_of_points() -> String {
    let usual: Vec<String> = Part::Lab3A
        .tests()
        .iter()
        .map(|test| test.points.to_string())
        .collect();
    format!(
        "The points of its tests, with commas between; for 3A, {} if this is not given",
        usual.join(",")
    )
}

/// Options that are about the machine on which a hand-in is graded.
const OF_MACHINE: [&str; 4] = ["workspace", "work", "cache", "deadline"];

/// The options among `matches` that are [`Options`], as they were given: for a grading on another machine.
pub fn forwarded_args(matches: &ArgMatches) -> String {
    let all = Options::augment_args(clap::Command::new("grade"));
    let given = all.get_arguments().filter(|arg| {
        let id = arg.get_id().as_str();
        matches.value_source(id) == Some(ValueSource::CommandLine) && !OF_MACHINE.contains(&id)
    });
    let words = given.map(|arg| {
        let values = matches.get_raw(arg.get_id().as_str()).into_iter().flatten();
        let values: Vec<_> = values.map(|value| value.to_string_lossy()).collect();
        let value = if arg.get_action().takes_values() {
            format!("={}", values.join(","))
        } else {
            String::new()
        };
        format!("--{}{value}", arg.get_long().unwrap_or_default())
    });
    words.collect::<Vec<_>>().join(" ")
}

impl Options {
    /// These, for a grader that prints the scores at most so many seconds after its start.
    pub fn with_deadline(&self, deadline: u64) -> Options {
        Options {
            deadline: Some(deadline),
            ..self.clone()
        }
    }

    /// How long a grading may take, as far as somebody has said it.
    pub fn explicit_deadline(&self) -> Option<Duration> {
        self.deadline.map(Duration::from_secs)
    }

    /// How long a grading may take.
    pub fn deadline(&self) -> Duration {
        self.explicit_deadline().unwrap_or(deadlines::DEADLINE)
    }

    /// How many runs of a test must pass.
    pub fn required_passes(&self) -> usize {
        self.must_pass.unwrap_or(self.runs).into()
    }

    /// How many seeds of each test are simulated.
    pub fn seeds(&self) -> u32 {
        self.seeds.unwrap_or(if self.time == Clock::Simulated {
            SEEDS
        } else {
            0
        })
    }

    /// The same of each long test ([`Test::is_long`]).
    pub fn long_seeds(&self) -> u32 {
        let usual = if self.time == Clock::Simulated {
            self.seeds().min(LONG_SEEDS)
        } else {
            self.seeds()
        };
        self.long_seeds.unwrap_or(usual)
    }

    /// How long to hunt for bugs; None: not at all.
    pub fn hunt_duration(&self) -> Option<Duration> {
        self.hunt.map(Duration::from_secs)
    }

    /// The tests that are run, with their points: those of the Go lab, and then the extra tests.
    pub fn selected_tests(&self) -> Result<Vec<(&'static Test, f64)>> {
        let usual = || self.part.tests().iter().map(|test| test.points).collect();
        let points = self.points.clone().unwrap_or_else(usual);
        let count = self.part.tests().len();
        ensure!(
            points.len() == count,
            "--points needs {count} numbers, not {}",
            points.len()
        );
        ensure!(
            points
                .iter()
                .all(|points| (0.0..f64::INFINITY).contains(points)),
            "--points: each number must be 0 or more"
        );
        let own = self.part.tests().iter().zip(points);
        let each = if let Some(ExtraTestPolicy::Points(points)) = self.extra {
            points
        } else {
            0.0
        };
        let extras = self
            .extra
            .map_or(&[][..], |_| self.part.extra_tests())
            .iter();
        let mut tests: Vec<_> = own.chain(extras.map(|test| (test, each))).collect();
        let words: Vec<&String> = self.tests.iter().filter(|word| !word.is_empty()).collect();
        let fits =
            |test: &Test, word: &str| test.function.contains(word) || test.problem.contains(word);
        for word in &words {
            let is_known = tests.iter().any(|(test, _)| fits(test, word));
            ensure!(
                is_known,
                "--tests: no test that is graded has {word} in its name"
            );
        }
        tests.retain(|(test, _)| words.is_empty() || words.iter().any(|word| fits(test, word)));
        Ok(tests)
    }

    /// The points of full marks, without extra credit.
    pub fn max_regular_points(&self) -> Result<f64> {
        // Where both parts of Lab 3 are graded, all tests are full marks.
        let counts =
            |test: &Test| !test.is_extra() && (self.part != test.part || !test.is_extra_credit);
        Ok(self
            .selected_tests()?
            .into_iter()
            .filter(|(test, _)| counts(test))
            .map(|(_, points)| points)
            .sum())
    }

    /// Refuses what this machine cannot run.
    pub fn validate_platform(&self) -> Result<()> {
        for (option, is_given) in [
            ("--time simulated", self.time == Clock::Simulated),
            ("--seeds", self.seeds() > 0),
            ("--hunt", self.hunt.is_some()),
            ("--cost", self.cost),
            ("--extra", self.extra.is_some()),
        ] {
            ensure!(
                !is_given || harness::CAN_SIMULATE,
                "{option}: the simulator needs x86-64 or aarch64 Linux with glibc; grade there, or without {option}"
            );
        }
        Ok(())
    }

    /// Finds contradictions.
    pub fn validate(&self) -> Result<()> {
        let (seeds, long_seeds) = (self.seeds(), self.long_seeds());
        let is_simulated = self.time == Clock::Simulated;
        self.workspace
            .canonicalize()
            .with_context(|| format!("cannot find {} (--workspace)", self.workspace.display()))?;
        ensure!(
            !is_simulated || (self.runs, self.must_pass) == (1, None),
            "--runs and --must-pass are for runs in real time, and with --time simulated there are none"
        );
        let (must_pass, runs) = (self.required_passes(), self.runs);
        ensure!(
            must_pass <= runs.into(),
            "--must-pass {must_pass}: there are only {runs} runs (--runs)"
        );
        ensure!(
            (0.0..=100.0).contains(&self.broken),
            "--broken: the percentage must be from 0 to 100"
        );
        for (option, seeds) in [("--seeds", seeds), ("--long-seeds", long_seeds)] {
            ensure!(
                !is_simulated || seeds > 0,
                "--time simulated: {option} must be 1 or more: there are no other runs"
            );
        }
        ensure!(
            long_seeds <= seeds,
            "--long-seeds {long_seeds}: it must not be more than --seeds {seeds}"
        );
        if self.extra.is_some() && self.part.extra_tests().is_empty() {
            bail!(
                "--extra: the extra tests of Lab 2 restart servers, so they need all of Raft: grade them with --part 2C or 2"
            );
        }
        if self.hunt.is_some() && [Part::Lab2A, Part::Lab2B].contains(&self.part) {
            bail!("--hunt: the hunt restarts servers, which 2C is about: hunt with --part 2C or 2");
        }
        if self.cost && self.part == Part::Lab2A {
            bail!("--cost: 2A has no log that costs anything: measure with --part 2B, 2C or 2");
        }
        self.check_time()
    }

    /// Refuses now what there will be no time for: otherwise each hand-in's table would say that some seeds were not run.
    fn check_time(&self) -> Result<()> {
        let (time, seeds) = (self.deadline(), self.seeds());
        let deadline = time.as_secs();
        let tests = self.selected_tests()?;
        let usual: Vec<f64> = tests.iter().map(|(test, _)| test.seconds).collect();
        let (real_runs, besides) = match self.time {
            Clock::Real => (self.required_passes(), "besides the runs in real time "),
            Clock::Simulated => (0, ""),
        };
        let most = deadlines::most_seeds(time, &usual, real_runs);
        ensure!(
            seeds <= most,
            "--seeds {seeds}: {besides}there is time for at most {most} seeds of each test within {deadline} s; ask for fewer, or \
             allow more time"
        );
        let Some(hunt) = self.hunt else { return Ok(()) };
        ensure!(
            self.first_seed > 0,
            "--first-seed 0: the seeds of a hunt begin with 1"
        );
        let (points, sum) = (
            self.hunt_points,
            tests.iter().map(|(_, points)| points).sum(),
        );
        ensure!(
            (0.0..=sum).contains(&points),
            "--hunt-points {points}: a bug can cost from 0 to {sum} points, which is what all tests together are worth"
        );
        let most = deadlines::most_hunt(time, &usual, real_runs, seeds);
        ensure!(
            hunt <= most,
            "--hunt {hunt}: besides the tests and their seeds there is time for a hunt of at most {most} s within {deadline} s; ask \
             for less, or allow more time"
        );
        Ok(())
    }
}

/// The options that these words give.
#[cfg(test)]
pub fn given(words: &str) -> Options {
    Options::parse_from(std::iter::once("grade").chain(words.split_whitespace()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contradictions_are_named_by_their_option() {
        for right in [
            "",
            "--hunt 60 --hunt-points 6",
            "--time simulated --seeds 20",
            "--runs 3 --must-pass 2",
            // As scripts write it for all tests.
            "--tests ,",
        ] {
            given(right).validate().unwrap();
        }
        for (wrong, says) in [
            ("--must-pass 2", "--must-pass 2"),
            ("--broken 150", "--broken"),
            ("--tests nothing", "--tests"),
            (
                "--tests basic,typo",
                "--tests: no test that is graded has typo",
            ),
            (
                "--seeds 1000",
                "--seeds 1000: besides the runs in real time",
            ),
            (
                "--time simulated --seeds 99",
                "--seeds 99: there is time for at most 2",
            ),
            ("--time simulated --seeds 0", "--time simulated: --seeds"),
            (
                "--time simulated --long-seeds 0",
                "--time simulated: --long-seeds",
            ),
            ("--time simulated --runs 2", "--runs and --must-pass"),
            ("--seeds 2 --long-seeds 3", "--long-seeds 3:"),
            ("--part 2A --extra gate", "--extra:"),
            ("--part 2B --hunt 60", "--hunt:"),
            ("--part 2A --cost", "--cost:"),
            ("--hunt 9999", "--hunt 9999:"),
            ("--hunt 60 --first-seed 0", "--first-seed 0:"),
            ("--hunt 60 --hunt-points 999", "--hunt-points 999:"),
            ("--hunt 60 --hunt-points=-1", "--hunt-points -1:"),
            ("--hunt 60 --hunt-points NaN", "--hunt-points NaN:"),
            (
                "--hunt 60 --hunt-points 50 --tests test_basic",
                "--hunt-points 50:",
            ),
            ("--points 1,2", "--points needs "),
            ("--part 2A --points=-1,NaN", "--points: each number"),
        ] {
            let error = given(wrong).validate().unwrap_err().to_string();
            assert!(error.starts_with(says), "{wrong}: {error}");
        }
    }

    #[test]
    fn a_filter_keeps_the_points_and_extra_tests_come_last() {
        let points = |words: &str| -> Vec<f64> {
            given(words)
                .selected_tests()
                .unwrap()
                .into_iter()
                .map(|(_, points)| points)
                .collect()
        };
        let usual: Vec<f64> = Part::Lab3A.tests().iter().map(|test| test.points).collect();
        assert_eq!(points(""), usual);
        assert_eq!(points("--tests test_basic"), usual[..1]);
        assert_eq!(points("--titles linearizability"), usual[usual.len() - 1..]);
        assert_eq!(points("--extra 1.5")[usual.len()..], [1.5; 3]);
        assert_eq!(points("--extra gate")[usual.len()..], [0.0; 3]);
        for wrong in ["", "-1", "NaN", "inf", "all"] {
            assert!(wrong.parse::<ExtraTestPolicy>().is_err(), "{wrong}");
        }
    }
}
