//! The grading options that `grade handin` and `grade prepare` share, and their validation.

use crate::hidden_tests::{HiddenFeedback, HiddenTests};
use crate::release::{find_release, is_handout};
use crate::results::round_points;
use crate::rubric::Rubric;
use crate::scoring_policy::{ScoringPolicy, TestPolicy};
use crate::submission::WorkspaceRule;
use crate::time_budget::{DEFAULT_DEADLINE, TimeEstimate};
use anyhow::{Context, Result, ensure};
use clap::builder::NonEmptyStringValueParser;
use clap::parser::ValueSource;
use clap::{ArgMatches, Args, Parser, ValueEnum, value_parser};
use lab::{COURSE_HANDOUT, GradedTest, Handout, LabPart};
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::OnceLock;
use std::time::Duration;

/// The default number of seeds with which each test is simulated, if it is not run in real time.
const DEFAULT_SEEDS_PER_TEST: u32 = 10;

/// The default number of seeds for a test that is slow to simulate ([`GradedTest::is_long`]).
const DEFAULT_SEEDS_PER_LONG_TEST: u32 = 1;

/// The default limit on a test's threads, which is enough for a correct solution that starts a
/// thread for each RPC even on a fast machine. `THREAD_SHARE` in `grade-with-cargo` is the same.
pub const AMPLE_THREAD_LIMIT: u64 = 5000;

/// The names of the options that depend on the grading machine. They are not forwarded to a grader
/// on another machine.
const MACHINE_SPECIFIC_OPTIONS: [&str; 6] = [
    "workspace",
    "work",
    "cache",
    "deadline",
    "hidden",
    "no_sandbox",
];

/// The sources of the minimal handout, which only an instructor's clone has.
const MINIMAL_HANDOUT_DIR: &str = "course/minimal";

/// The name by which `--skip` refers to the hunt.
pub const HUNT_STAGE: &str = "hunt";

/// Whether the tests run in real time or in simulated time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Clock {
    /// Run each test in real time, then simulate any seeds that --seeds asks for.
    Real,
    /// Only simulate each test, with several seeds.
    Simulated,
}

/// How the extra tests, which the Go lab does not have, affect the score.
#[derive(Clone, Copy, Debug, PartialEq)]
enum ExtraTestPolicy {
    /// The extra tests earn no points, and the total score is zero if any of them fails.
    Gate,
    /// Each extra test is worth this many points.
    Points(f64),
}

impl FromStr for ExtraTestPolicy {
    type Err = String;

    fn from_str(text: &str) -> Result<ExtraTestPolicy, String> {
        if text == "gate" {
            return Ok(ExtraTestPolicy::Gate);
        }
        match text.parse::<f64>() {
            Ok(points) if points.is_finite() && points >= 0.0 => {
                Ok(ExtraTestPolicy::Points(points))
            }
            _ => Err("expected `gate`, or the points per extra test (0 or more)".to_string()),
        }
    }
}

/// Grading options. If an option is repeated, the last value wins, so an instructor can override
/// the options of an autograder job by appending to them.
#[derive(Parser, Clone)]
#[command(name = "grade folder ... --", args_override_self = true)]
pub struct Options {
    /// The lab's workspace, which supplies every file that students do not submit. Default: the
    /// workspace that contains this program, or else the current directory.
    #[arg(
        long,
        value_name = "FOLDER",
        default_value_os_t = default_workspace(),
        hide_default_value = true
    )]
    pub workspace: PathBuf,
    /// Build in this folder and keep it afterward. It must be absent, empty, or left over from an
    /// earlier --work, in which case it is emptied first. Default: a temporary folder.
    #[arg(long, value_name = "FOLDER")]
    pub work: Option<PathBuf>,
    /// Cache the build of the lab's own crates in this folder. `make grade` and `grade folder` use
    /// target/grade-cache.
    #[arg(long, value_name = "FOLDER")]
    pub cache: Option<PathBuf>,
    /// Exit at most this many seconds after starting, even if something hangs. A test that hangs
    /// is stopped early enough for the remaining tests to run. Default: 870 seconds, not counting
    /// the build.
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u64).range(20..))]
    pub deadline: Option<u64>,
    /// The CPU time that the submission may take to compile (Linux only). If the deadline comes
    /// first, there is no score.
    #[arg(long, value_name = "SECONDS", default_value_t = 120)]
    pub build_limit: u64,
    /// The physical memory that each test may use, in MiB (Linux only).
    #[arg(long, value_name = "MIB", default_value_t = 2048)]
    pub memory: u64,
    /// The number of processes and threads that a test may use, in addition to those that the user
    /// already has. A lower system limit (ulimit -u) still applies.
    #[arg(long, value_name = "N", default_value_t = AMPLE_THREAD_LIMIT)]
    pub processes: u64,
    /// How many tests to run side by side in real time. With 1, each test runs alone. Default: as
    /// many as the cores, the memory and the limit on threads allow.
    #[arg(long, value_name = "N", value_parser = value_parser!(u8).range(1..))]
    pub(crate) tests_at_once: Option<u8>,
    /// Grade even if this machine has no sandbox. A submission can then change your files.
    #[arg(long)]
    pub no_sandbox: bool,
    /// The part of the lab to grade: 2, 2A, 2B, 2C, 2D, 3, 3A or 3B.
    #[arg(long, value_name = "PART", default_value_t = LabPart::Lab3A)]
    pub part: LabPart,
    #[arg(long, value_delimiter = ',', value_name = "LIST", help = points_help_text())]
    points: Option<Vec<f64>>,
    /// Require the bonus tests of 3A for full marks, instead of counting them as extra credit.
    #[arg(long)]
    require_bonus: bool,
    /// End each test by cutting off one minority after another, and fail it unless every majority
    /// goes on. One bug can then cost the points of tests that pass for the student.
    #[arg(long)]
    pub(crate) require_failover: bool,
    /// Students had the minimal handout. Skip the final check, and only flag a submission for
    /// review if it breaks the rules for submissions. Default: COURSE_HANDOUT in the rubric.
    #[arg(long)]
    minimal: bool,
    /// Students had the full handout, so code that breaks its rules for submissions earns nothing.
    /// If neither an option nor the rubric names the handout, such code gets no score.
    #[arg(long, conflicts_with = "minimal")]
    full_handout: bool,
    /// If a submission has several workspaces, grade the one in this folder first. Default: the one
    /// with the student's work, or else the one that is named after the lab.
    #[arg(long, value_name = "NAME", value_parser = NonEmptyStringValueParser::new())]
    solution_folder: Option<String>,
    /// Whether to run the tests in real time or in simulated time.
    #[arg(long, value_enum, value_name = "CLOCK", default_value_t = Clock::Real)]
    pub time: Clock,
    /// Also run the extra tests, which the Go lab does not have. With a number, each earns that
    /// many points of extra credit. With `gate`, the total score is zero if any of them fails.
    #[arg(long, value_name = "N|gate")]
    extra: Option<ExtraTestPolicy>,
    /// With --extra, include the extra tests that docs/tests.md marks with a dagger.
    #[arg(long, requires = "extra")]
    all_extra: bool,
    /// The maximum number of runs of each test.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = value_parser!(u8).range(1..))]
    pub runs: u8,
    /// How many of its runs a test must pass. Default: all of them.
    #[arg(long = "must-pass", value_name = "M", value_parser = value_parser!(u8).range(1..))]
    required_passes: Option<u8>,
    /// The number of simulated seeds that each test must pass (see docs/simulation.md). Default:
    /// 10 with --time simulated, otherwise 0.
    #[arg(long, value_name = "N")]
    seeds: Option<u32>,
    /// Replaces --seeds for the tests that are slow to simulate. Default: 1 with --time simulated,
    /// otherwise the value of --seeds.
    #[arg(long, value_name = "N")]
    long_seeds: Option<u32>,
    /// After the tests, hunt for bugs with short simulated runs for this many seconds (see
    /// docs/hunt.md).
    #[arg(long, value_name = "SECONDS", value_parser = value_parser!(u64).range(1..))]
    hunt: Option<u64>,
    /// The points to deduct if the hunt finds a bug. With 0, the bug is only reported.
    #[arg(long, value_name = "N", default_value_t = 0.0, requires = "hunt")]
    pub hunt_points: f64,
    /// Measure the submission's efficiency (see docs/cost.md), and report any metric that is far
    /// worse than in correct solutions. This does not affect the score.
    #[arg(long)]
    pub cost: bool,
    /// The first seed for the tests and the hunt. Set it to repeat an earlier run. Default:
    /// random.
    #[arg(
        long,
        value_name = "SEED",
        default_value_t = harness::random_seed(),
        hide_default_value = true
    )]
    pub first_seed: u64,
    /// The percentage of all points, including extra credit, to award to a submission that does
    /// not compile or contains forbidden code. A damaged archive or unchanged starter code always
    /// gets zero.
    #[arg(long, value_name = "PERCENT", default_value_t = 0.0)]
    pub broken: f64,
    /// Like --broken, but a percentage of full marks, so the submission gets no extra credit.
    #[arg(long, value_name = "PERCENT", overrides_with = "broken")]
    broken_of_full_marks: Option<f64>,
    /// Run only the tests whose names contain one of these comma-separated words. A word that
    /// matches no test is an error.
    #[arg(long, value_delimiter = ',', value_name = "WORDS")]
    tests: Vec<String>,
    /// The number of Gradescope points that a perfect score is worth. Default: the assignment's
    /// total on Gradescope.
    #[arg(long, value_name = "POINTS", value_parser = parse_positive_number)]
    pub gradescope_points: Option<f64>,
    /// Also run your own tests in this folder, which students never receive.
    #[arg(long, value_name = "FOLDER")]
    #[arg(value_parser = |folder: &str| with_causes(HiddenTests::read(folder)))]
    hidden: Option<HiddenTests>,
    /// The points for each hidden test. They count toward full marks.
    #[arg(long, value_name = "N", default_value_t = 5.0, requires = "hidden")]
    hidden_points: f64,
    /// What students learn about each hidden test.
    #[arg(long, value_enum, value_name = "DETAIL", requires = "hidden")]
    #[arg(default_value_t = HiddenFeedback::Result)]
    hidden_feedback: HiddenFeedback,
    /// The name of the lab's release. An autograder passes it, because its workspace has no
    /// history.
    #[arg(long, hide = true)]
    release: Option<String>,
    /// The stored rubric with which `grade folder` grades a class.
    #[arg(long, hide = true, value_parser = |path: &str| with_causes(Rubric::read(path)))]
    rubric: Option<Rubric>,
    /// The stages for which `grade folder` needs no result: test functions, or [`HUNT_STAGE`].
    #[arg(long, hide = true, value_delimiter = ',')]
    skip: Vec<String>,
    /// The handout that applies if no option names one.
    #[arg(skip = COURSE_HANDOUT)]
    pub course_handout: Handout,
    /// The part's regular and extra tests according to `rubric`, once they have been looked up.
    #[arg(skip)]
    rubric_tests: OnceLock<[&'static [GradedTest]; 2]>,
}

/// Puts an error's causes into its text, because clap prints only the outermost error.
fn with_causes<T>(result: Result<T>) -> Result<T, String> {
    result.map_err(|error| format!("{error:#}"))
}

/// Returns the default for `--workspace`, which is the lab's workspace if it can be found, and
/// otherwise the current directory.
///
/// This must not fail, because clap evaluates it even when `--workspace` is given. If the current
/// directory is not a workspace either, copying it fails later with a message that names the
/// option.
fn default_workspace() -> PathBuf {
    lab::workspace_root().unwrap_or_else(|_| PathBuf::from("."))
}

/// Returns the help text for `--points`, which lists the default points for Lab 3A.
fn points_help_text() -> String {
    let defaults: Vec<String> = LabPart::Lab3A
        .tests()
        .iter()
        .map(|test| test.points.to_string())
        .collect();
    format!(
        "The points for each test of the part, separated by commas. Default for 3A: {}",
        defaults.join(",")
    )
}

/// Parses a number from 0 to 100.
pub fn parse_percentage(text: &str) -> Result<f64, &'static str> {
    match text.trim_end_matches('%').parse::<f64>() {
        Ok(percent) if (0.0..=100.0).contains(&percent) => Ok(percent),
        _ => Err("expected a percentage from 0 to 100"),
    }
}

/// Parses a finite number that is greater than zero.
pub fn parse_positive_number(text: &str) -> Result<f64, &'static str> {
    match text.parse::<f64>() {
        Ok(number) if number > 0.0 && number.is_finite() => Ok(number),
        _ => Err("expected a number greater than 0"),
    }
}

/// Returns the number of seeds that `test` must pass if the machine may have made it fail.
pub fn recheck_seed_count(test: &GradedTest) -> u32 {
    if test.is_long {
        DEFAULT_SEEDS_PER_LONG_TEST
    } else {
        DEFAULT_SEEDS_PER_TEST
    }
}

/// Turns the [`Options`] that the user typed back into a command line, to pass to a grader on
/// another machine. Machine-specific options such as `--cache` are left out.
pub fn forwarded_args(matches: &ArgMatches) -> String {
    let command = Options::augment_args(clap::Command::new("grade"));
    let mut forwarded = Vec::new();
    for arg in command.get_arguments() {
        let id = arg.get_id().as_str();
        let was_typed = matches.value_source(id) == Some(ValueSource::CommandLine);
        if !was_typed || MACHINE_SPECIFIC_OPTIONS.contains(&id) {
            continue;
        }
        let name = arg.get_long().unwrap_or_default();
        if arg.get_action().takes_values() {
            let raw_values = matches.get_raw(id).into_iter().flatten();
            let values: Vec<_> = raw_values.map(|value| value.to_string_lossy()).collect();
            forwarded.push(format!("--{name}={}", values.join(",")));
        } else {
            forwarded.push(format!("--{name}"));
        }
    }
    forwarded.join(" ")
}

impl Options {
    /// Returns the time limit for grading one submission.
    pub fn deadline(&self) -> Duration {
        self.deadline.map_or(DEFAULT_DEADLINE, Duration::from_secs)
    }

    /// Returns how many of its runs a test must pass.
    pub(crate) fn required_passes(&self) -> usize {
        self.required_passes.unwrap_or(self.runs).into()
    }

    /// Returns the number of seeds to simulate for each test.
    pub fn seeds(&self) -> u32 {
        self.seeds.unwrap_or(match self.time {
            Clock::Simulated => DEFAULT_SEEDS_PER_TEST,
            Clock::Real => 0,
        })
    }

    /// Returns the number of seeds for each test that is slow to simulate
    /// ([`GradedTest::is_long`]).
    pub(crate) fn long_seeds(&self) -> u32 {
        self.long_seeds.unwrap_or(match self.time {
            Clock::Simulated => self.seeds().min(DEFAULT_SEEDS_PER_LONG_TEST),
            Clock::Real => self.seeds(),
        })
    }

    /// Returns how long to hunt for bugs, or `None` if no hunt was requested.
    pub fn hunt_duration(&self) -> Option<Duration> {
        let seconds = self.hunt_seconds().filter(|_| !self.is_skipped(HUNT_STAGE));
        seconds.map(Duration::from_secs)
    }

    /// Returns the value of `--hunt`, unless the part lacks the persistence that the hunt needs.
    fn hunt_seconds(&self) -> Option<u64> {
        let has_persistence = !matches!(self.part, LabPart::Lab2A | LabPart::Lab2B);
        self.hunt.filter(|_| has_persistence)
    }

    /// Returns the notes for an instructor whose options do less than they may seem to.
    pub fn notes_for_staff(&self) -> Vec<String> {
        let part = self.part;
        let mut notes = Vec::from_iter(self.describe_remaining_extra_credit());
        if self.extra.is_some() && part.extra_tests().is_empty() {
            notes.push(format!(
                "note: --extra has no effect, because part {part} has no extra tests"
            ));
        }
        if self.hunt.is_some() && self.hunt_seconds().is_none() {
            notes.push(format!(
                "note: --hunt has no effect, because servers do not restart in part {part}"
            ));
        }
        notes
    }

    /// Returns a copy of these options that takes the tests' names and points from `rubric`.
    pub fn with_rubric(&self, rubric: Rubric) -> Options {
        Options {
            rubric: Some(rubric),
            rubric_tests: OnceLock::new(),
            ..self.clone()
        }
    }

    /// Returns the name of the release of the lab that grades.
    pub fn release(&self) -> String {
        let given = self.release.clone();
        given.unwrap_or_else(|| find_release(&self.workspace))
    }

    /// Returns whether the grader was started by neither an autograder nor `grade folder`, whose
    /// output goes to students.
    pub(crate) fn is_started_by_hand(&self) -> bool {
        self.release.is_none()
    }

    /// Returns whether `grade folder` started the grader.
    pub(crate) fn is_part_of_class(&self) -> bool {
        self.rubric.is_some()
    }

    /// Returns whether a student started the grader, to preview a score.
    pub(crate) fn is_preview(&self) -> bool {
        self.is_started_by_hand() && is_handout(&self.workspace)
    }

    /// Returns the rule that chooses among several workspaces in a submission.
    pub fn workspace_rule(&self) -> WorkspaceRule {
        WorkspaceRule {
            folder: self.solution_folder.clone(),
            part: Some(self.part),
            lab_workspace: Some(self.workspace.clone()),
        }
    }

    /// Returns the instructor's own tests, if there are any.
    pub fn hidden_tests(&self) -> Option<&HiddenTests> {
        self.hidden.as_ref()
    }

    /// Returns what students learn about each hidden test.
    pub fn hidden_feedback(&self) -> HiddenFeedback {
        self.hidden_feedback
    }

    /// Returns the handout that the students had.
    ///
    /// Only an instructor's clone serves both handouts. A student's workspace is the full one, and
    /// an autograder gets `--minimal` when it is built. The minimal handout has no part 2D.
    pub fn handout(&self) -> Handout {
        if self.minimal {
            return Handout::Minimal;
        }
        if self.full_handout || !self.workspace.join(MINIMAL_HANDOUT_DIR).exists() {
            return Handout::Full;
        }
        match self.course_handout {
            Handout::NotChosen if self.part == LabPart::Lab2D => Handout::Full,
            handout => handout,
        }
    }

    /// Returns whether the students are known to have had the full handout.
    pub fn is_full_handout(&self) -> bool {
        self.handout() == Handout::Full
    }

    /// Returns whether the students are known to have had the minimal handout.
    pub fn is_minimal(&self) -> bool {
        self.handout() == Handout::Minimal
    }

    pub(crate) fn is_skipped(&self, stage: &str) -> bool {
        self.skip.iter().any(|skipped| skipped == stage)
    }

    /// Returns the options that decide how a test is run, apart from the first seed.
    ///
    /// Results are stored under this text. It has only values that the instructor gave, so that it
    /// stays the same if a release changes a default.
    pub fn describe_test_conditions(&self) -> String {
        let mut text = format!("--part {}", self.part);
        if self.time == Clock::Simulated {
            text += " --time simulated";
        }
        if self.require_failover {
            text += " --require-failover";
        }
        if self.is_minimal() {
            text += " --minimal";
        }
        for (option, value) in [
            ("--runs", Some(self.runs.into()).filter(|runs| *runs > 1)),
            ("--must-pass", self.required_passes.map(u32::from)),
            ("--seeds", self.seeds),
            ("--long-seeds", self.long_seeds),
        ] {
            if let Some(value) = value {
                text += &format!(" {option} {value}");
            }
        }
        text
    }

    /// Returns the limits of a run, and whether it measures efficiency, as text to compare.
    pub fn describe_limits(&self) -> String {
        format!(
            "deadline {:?}, build {}, memory {}, processes {}, cost {}",
            self.deadline, self.build_limit, self.memory, self.processes, self.cost
        )
    }

    /// Returns what each outcome is worth under these options.
    pub fn scoring_policy(&self) -> Result<ScoringPolicy> {
        let to_policy = |(test, points): (&GradedTest, f64)| TestPolicy {
            name: test.problem.to_string(),
            points,
            is_gate: self.is_gate(test),
            build_failure_credit: self.build_failure_credit(test),
        };
        Ok(ScoringPolicy {
            tests: self.selected_tests()?.into_iter().map(to_policy).collect(),
            hunt_penalty: self.hunt_seconds().map(|_| self.hunt_points),
        })
    }

    /// Returns whether `test` earns no points, and makes the total zero if it fails.
    pub fn is_gate(&self, test: &GradedTest) -> bool {
        test.is_extra() && self.extra == Some(ExtraTestPolicy::Gate)
    }

    /// Returns the part's regular tests and its extra tests.
    fn part_tests(&self) -> [&'static [GradedTest]; 2] {
        let part = self.part;
        let extra_tests = if self.all_extra {
            part.extra_tests()
        } else {
            part.default_extra_tests()
        };
        let tests = [part.tests(), extra_tests];
        match &self.rubric {
            Some(rubric) => *self
                .rubric_tests
                .get_or_init(|| tests.map(|tests| rubric.apply_to(tests))),
            None => tests,
        }
    }

    /// Returns every test of the assignment with its points, including those that `--tests` leaves
    /// out. The hidden tests follow the regular ones, and the extra tests come last.
    ///
    /// # Errors
    /// Fails if `--points` does not fit the chosen part.
    pub fn assignment_tests(&self) -> Result<Vec<(&'static GradedTest, f64)>> {
        let [regular_tests, extra_tests] = self.part_tests();
        let points = self.regular_test_points()?;
        let mut tests: Vec<_> = regular_tests.iter().zip(points).collect();
        if let Some(hidden) = &self.hidden {
            let hidden_tests = hidden.tests(self.part).into_iter();
            tests.extend(hidden_tests.map(|test| (test, self.hidden_points)));
        }
        if let Some(policy) = self.extra {
            let points = match policy {
                ExtraTestPolicy::Points(points) => points,
                ExtraTestPolicy::Gate => 0.0,
            };
            tests.extend(extra_tests.iter().map(|test| (test, points)));
        }
        Ok(tests)
    }

    /// Returns the tests to run, each with the points that it is worth. Extra tests come last.
    ///
    /// # Errors
    /// Fails if `--points` or `--tests` does not fit the chosen part.
    pub fn selected_tests(&self) -> Result<Vec<(&'static GradedTest, f64)>> {
        let mut tests = self.assignment_tests()?;
        let filters: Vec<&String> = self.tests.iter().filter(|word| !word.is_empty()).collect();
        let matches = |test: &GradedTest, word: &str| {
            test.function.contains(word) || test.problem.contains(word)
        };
        for word in &filters {
            ensure!(
                tests.iter().any(|(test, _)| matches(test, word)),
                "--tests: no graded test has {word:?} in its name"
            );
        }
        if !filters.is_empty() {
            tests.retain(|(test, _)| filters.iter().any(|word| matches(test, word)));
        }
        Ok(tests)
    }

    /// Returns the points for each test of the part, not including the extra tests.
    fn regular_test_points(&self) -> Result<Vec<f64>> {
        let [tests, _] = self.part_tests();
        let points: Vec<f64> = match &self.points {
            Some(points) => points.clone(),
            None => tests.iter().map(|test| test.points).collect(),
        };
        ensure!(
            points.len() == tests.len(),
            "--points needs {} numbers, not {}",
            tests.len(),
            points.len()
        );
        ensure!(
            points
                .iter()
                .all(|value| value.is_finite() && *value >= 0.0),
            "--points: each number must be 0 or more"
        );
        Ok(points)
    }

    /// Returns the points for a perfect score, not counting extra tests or extra credit.
    pub fn max_regular_points(&self) -> Result<f64> {
        Ok(self
            .selected_tests()?
            .into_iter()
            .filter(|(test, _)| self.counts_toward_full_marks(test))
            .map(|(_, points)| points)
            .sum())
    }

    /// Returns whether `test` is needed for full marks. If not, its points are extra credit.
    pub fn counts_toward_full_marks(&self, test: &GradedTest) -> bool {
        // A test is extra credit only when its part is graded alone. With `--part 3`, it is not.
        let is_extra_credit = test.is_extra_credit && self.part == test.part;
        !test.is_extra() && (self.require_bonus || !is_extra_credit)
    }

    /// If `--points` gives points to tests that remain extra credit, returns a note that names
    /// them.
    fn describe_remaining_extra_credit(&self) -> Option<String> {
        self.points.as_ref()?;
        let mut list = String::new();
        for (test, points) in self.selected_tests().ok()? {
            if points > 0.0 && test.is_extra_credit && !self.counts_toward_full_marks(test) {
                list += &format!("  {} ({points} points)\n", test.problem);
            }
        }
        let full_marks = round_points(self.max_regular_points().ok()?);
        (!list.is_empty()).then(|| {
            format!(
                "note: full marks are {full_marks} points, because these tests are still extra \
                 credit:\n{list}To count them toward full marks, add --require-bonus after \
                 --points."
            )
        })
    }

    /// Returns the fraction of its points that `test` earns if the submission does not compile or
    /// contains forbidden code.
    pub(crate) fn build_failure_credit(&self, test: &GradedTest) -> f64 {
        match self.broken_of_full_marks {
            Some(percent) if self.counts_toward_full_marks(test) => percent / 100.0,
            Some(_) => 0.0,
            None => self.broken / 100.0,
        }
    }

    /// Fails if an option needs the simulator and this platform does not support it.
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
                "{option}: the simulator needs x86-64 or aarch64 Linux with glibc. Grade on such a \
                 machine, or leave out {option}."
            );
        }
        Ok(())
    }

    /// Fails if a submission could change the user's files, unless the user accepts that.
    pub(crate) fn validate_sandbox(&self) -> Result<()> {
        ensure!(
            self.no_sandbox || sandbox::can_protect_files(),
            "this machine has no sandbox, so a submission could change your files. Nothing was \
             run. Grade on Linux 5.13 or newer with Landlock enabled. To accept the risk, add \
             --no-sandbox to the grader's options, or NO_SANDBOX=1 to make."
        );
        Ok(())
    }

    /// Fails if the options contradict each other or ask for more than the deadline allows.
    pub fn validate(&self) -> Result<()> {
        self.workspace
            .canonicalize()
            .with_context(|| format!("cannot find {} (--workspace)", self.workspace.display()))?;
        self.validate_minimal()?;
        self.validate_run_counts()?;
        for (option, percent) in [
            ("--broken", Some(self.broken)),
            ("--broken-of-full-marks", self.broken_of_full_marks),
        ] {
            ensure!(
                percent.is_none_or(|percent| (0.0..=100.0).contains(&percent)),
                "{option}: expected a percentage from 0 to 100"
            );
        }
        if let Some(hidden) = &self.hidden {
            hidden.validate(self.part, &self.workspace)?;
            ensure!(
                self.hidden_points.is_finite() && self.hidden_points >= 0.0,
                "--hidden-points: expected a number that is 0 or more"
            );
        }
        self.validate_seed_counts()?;
        ensure!(
            !self.cost || self.part != LabPart::Lab2A,
            "--cost: measuring needs log replication. Use --part 2B, 2C or 2."
        );
        self.validate_time_budget()
    }

    /// Fails if the minimal handout is combined with tests or checks that it lacks.
    pub fn validate_minimal(&self) -> Result<()> {
        ensure!(
            !self.is_minimal() || self.part != LabPart::Lab2D,
            "the minimal handout has no tests for 2D. Use the full handout, or assign 3B instead."
        );
        for (option, is_given) in [
            ("--require-failover", self.require_failover),
            ("--extra", self.extra.is_some()),
            ("--hunt", self.hunt.is_some()),
        ] {
            ensure!(
                !(self.is_minimal() && is_given),
                "{option} needs the full handout. Students with the minimal one cannot run it."
            );
        }
        Ok(())
    }

    fn validate_run_counts(&self) -> Result<()> {
        if self.time == Clock::Simulated {
            ensure!(
                self.runs == 1 && self.required_passes.is_none(),
                "--runs and --must-pass apply only in real time. With --time simulated, use \
                 --seeds."
            );
        }
        let required_passes = self.required_passes();
        ensure!(
            required_passes <= self.runs.into(),
            "--must-pass {required_passes}: this cannot exceed --runs, which is {}",
            self.runs
        );
        Ok(())
    }

    fn validate_seed_counts(&self) -> Result<()> {
        let seeds = self.seeds();
        let long_seeds = self.long_seeds();
        if self.time == Clock::Simulated {
            for (option, count) in [("--seeds", seeds), ("--long-seeds", long_seeds)] {
                ensure!(
                    count > 0,
                    "--time simulated: {option} must be at least 1, or the tests would not run"
                );
            }
        }
        ensure!(
            long_seeds <= seeds,
            "--long-seeds {long_seeds}: this cannot exceed --seeds, which is {seeds}"
        );
        Ok(())
    }

    /// Fails if the repetitions that `--runs` asks for cannot finish before the deadline.
    ///
    /// This is not part of [`Options::validate`], because a job that is already set up still gets a
    /// score, by simulating its runs.
    pub fn validate_runs_fit_deadline(&self) -> Result<()> {
        let mut tests = self.selected_tests()?;
        tests.retain(|(test, _)| !test.is_simulated);
        let deadline = self.deadline();
        let max_runs = TimeEstimate::new(deadline, &tests).max_runs().max(1);
        // A correct solution needs only the runs that it must pass.
        let runs = self.required_passes();
        let option = match self.required_passes {
            Some(_) => "--must-pass",
            None => "--runs",
        };
        ensure!(
            runs <= max_runs,
            "{option} {runs}: {} s are enough for at most {option} {max_runs}. Use fewer runs, or \
             repeat the tests in simulation with --seeds.",
            deadline.as_secs()
        );
        Ok(())
    }

    /// Fails if the seeds or the hunt cannot finish before the deadline. Without this check, the
    /// instructor would only find out from the feedback on each submission.
    fn validate_time_budget(&self) -> Result<()> {
        let deadline = self.deadline();
        let deadline_seconds = deadline.as_secs();
        let seeds = self.seeds();
        let tests = self.selected_tests()?;
        let estimate = TimeEstimate::new(deadline, &tests);
        let real_runs = match self.time {
            Clock::Real => self.required_passes(),
            Clock::Simulated => 0,
        };

        let max_seeds = estimate.max_seeds(real_runs);
        let after_real_runs = match self.time {
            Clock::Real => " after the real-time runs",
            Clock::Simulated => "",
        };
        ensure!(
            seeds <= max_seeds,
            "--seeds {seeds}: at most {max_seeds} seeds per test fit in {deadline_seconds} \
             s{after_real_runs}. Use fewer seeds or allow more time."
        );

        let Some(hunt_seconds) = self.hunt_seconds() else {
            return Ok(());
        };
        ensure!(
            self.first_seed > 0,
            "--first-seed 0: the hunt needs a seed of at least 1"
        );
        let penalty = self.hunt_points;
        let total_points: f64 = tests.iter().map(|(_, points)| points).sum();
        ensure!(
            (0.0..=total_points).contains(&penalty),
            "--hunt-points {penalty}: expected a number from 0 to {total_points}, the total for \
             all tests"
        );
        let max_hunt = estimate.max_hunt_seconds(real_runs, seeds);
        ensure!(
            hunt_seconds <= max_hunt,
            "--hunt {hunt_seconds}: at most {max_hunt} s of hunting fit in {deadline_seconds} s \
             after the tests. Shorten the hunt or allow more time."
        );
        Ok(())
    }
}

/// Parses options from a whitespace-separated command line.
#[cfg(test)]
pub fn parse_test_command_line(args: &str) -> Options {
    Options {
        course_handout: Handout::NotChosen,
        ..Options::parse_from(std::iter::once("grade").chain(args.split_whitespace()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_consistent_options() {
        for args in [
            "",
            "--hunt 60 --hunt-points 6",
            "--time simulated --seeds 20",
            "--runs 3 --must-pass 2",
            // Scripts pass an empty filter to select all tests.
            "--tests ,",
        ] {
            parse_test_command_line(args).validate().unwrap();
        }
    }

    #[test]
    fn the_recommended_options_suit_every_part_and_add_no_points() {
        let manual = lab::workspace_root()
            .unwrap()
            .join("course/docs/grading-policies.md");
        // A handout has no manual for instructors.
        let Ok(manual) = std::fs::read_to_string(manual) else {
            return;
        };
        let (_, section) = manual.split_once("## The recommended setting").unwrap();
        let recommended = section.split('`').nth(1).unwrap();
        for part in ["2", "2A", "2B", "2C", "2D", "3", "3A", "3B"] {
            let [plain, options] = ["", recommended]
                .map(|args| parse_test_command_line(&format!("--part {part} {args}")));
            options.validate().unwrap();
            let total = |options: &Options| -> f64 {
                let tests = options.selected_tests().unwrap();
                tests.iter().map(|(_, points)| points).sum()
            };
            assert_eq!(total(&options), total(&plain), "{part}");
            let has_hunt = options.hunt_duration().is_some();
            assert_eq!(has_hunt, !["2A", "2B"].contains(&part), "{part}");
        }
    }

    #[test]
    fn validation_errors_start_with_the_offending_option() {
        let others = ",NaN".repeat(LabPart::Lab2A.tests().len() - 1);
        let negative_points = format!("--part 2A --points=-1{others}");
        for (args, expected_start) in [
            ("--must-pass 2", "--must-pass 2"),
            ("--broken 150", "--broken"),
            ("--broken-of-full-marks NaN", "--broken-of-full-marks"),
            ("--tests nothing", "--tests"),
            ("--tests basic,typo", "--tests: no graded test has \"typo\""),
            ("--seeds 1000", "--seeds 1000: at most "),
            ("--time simulated --seeds 99", "--seeds 99: at most 2"),
            ("--time simulated --seeds 0", "--time simulated: --seeds"),
            (
                "--time simulated --long-seeds 0",
                "--time simulated: --long-seeds",
            ),
            ("--time simulated --runs 2", "--runs and --must-pass"),
            ("--seeds 2 --long-seeds 3", "--long-seeds 3:"),
            ("--part 2A --cost", "--cost:"),
            ("--minimal --extra 1", "--extra needs the full handout"),
            ("--minimal --hunt 60", "--hunt needs the full handout"),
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
            (&negative_points, "--points: each number"),
        ] {
            let error = parse_test_command_line(args)
                .validate()
                .unwrap_err()
                .to_string();
            assert!(error.starts_with(expected_start), "{args}: {error}");
        }
    }

    #[test]
    fn part_2d_and_additional_extra_tests_are_graded_only_on_request() {
        let count = |args| {
            parse_test_command_line(args)
                .selected_tests()
                .unwrap()
                .len()
        };
        let parts = [LabPart::Lab2, LabPart::Lab2D, LabPart::Lab3];
        let [lab2, lab2d, lab3] = parts.map(|part| part.tests().len());
        assert_eq!(count("--part 2"), lab2);
        assert_eq!(count("--part 2d"), lab2d);
        assert_eq!(count("--part 2D --part 2"), lab2);
        assert_eq!(count("--part 2 --part 2D"), lab2d);
        assert_eq!(count("--part 2 --extra 1"), lab2 + 13);
        assert_eq!(count("--part 3 --extra 1"), lab3 + 5);
        assert_eq!(count("--part 3 --extra 1 --all-extra"), lab3 + 7);
    }

    #[test]
    fn filtered_tests_keep_their_points_and_extra_tests_come_last() {
        let points = |args: &str| -> Vec<f64> {
            let tests = parse_test_command_line(args).selected_tests().unwrap();
            tests.into_iter().map(|(_, points)| points).collect()
        };
        let defaults: Vec<f64> = LabPart::Lab3A
            .tests()
            .iter()
            .map(|test| test.points)
            .collect();
        let count = defaults.len();
        assert_eq!(points(""), defaults);
        assert_eq!(points("--tests test_basic"), defaults[..1]);
        assert_eq!(points("--tests linearizability"), defaults[14..15]);
        assert_eq!(points("--extra 1.5")[count..], [1.5; 3]);
        assert_eq!(points("--extra gate")[count..], [0.0; 3]);
    }

    #[test]
    fn credit_for_a_broken_submission_is_a_share_of_all_points_or_of_full_marks() {
        let total = |part: LabPart, has_bonus: bool| -> f64 {
            let tests = part.tests().iter();
            let counted = tests.filter(|test| has_bonus || !test.is_extra_credit);
            counted.map(|test| test.points).sum()
        };
        let all = total(LabPart::Lab3A, true);
        let full_marks = total(LabPart::Lab3A, false);
        let whole_lab = total(LabPart::Lab3, true);
        for (args, expected_points) in [
            ("", 0.0),
            ("--broken 50", all / 2.0),
            ("--broken-of-full-marks 50", full_marks / 2.0),
            ("--broken-of-full-marks 50 --extra 2", full_marks / 2.0),
            ("--broken-of-full-marks 50 --part 3", whole_lab / 2.0),
            ("--broken 10 --broken-of-full-marks 50", full_marks / 2.0),
            ("--broken-of-full-marks 50 --broken 25", all / 4.0),
        ] {
            let options = parse_test_command_line(args);
            let tests = options.selected_tests().unwrap();
            let earned = tests
                .iter()
                .map(|(test, points)| points * options.build_failure_credit(test));
            assert_eq!(earned.sum::<f64>(), expected_points, "{args}");
        }
    }

    #[test]
    fn an_option_overrides_the_courses_handout_which_applies_only_in_a_clone() {
        use Handout::{Full, Minimal, NotChosen};
        let workspace = tempfile::tempdir().unwrap();
        let handouts = |course_handout| {
            ["", "--minimal", "--full-handout", "--part 2D"].map(|args| {
                let mut options = parse_test_command_line(args);
                options.workspace = workspace.path().into();
                options.course_handout = course_handout;
                options.handout()
            })
        };
        for course_handout in [NotChosen, Full, Minimal] {
            assert_eq!(handouts(course_handout), [Full, Minimal, Full, Full]);
        }
        std::fs::create_dir_all(workspace.path().join(MINIMAL_HANDOUT_DIR)).unwrap();
        assert_eq!(handouts(NotChosen), [NotChosen, Minimal, Full, Full]);
        assert_eq!(handouts(Full), [Full, Minimal, Full, Full]);
        assert_eq!(handouts(Minimal), [Minimal, Minimal, Full, Minimal]);
    }

    #[test]
    fn rejects_invalid_values_for_extra() {
        for value in ["", "-1", "NaN", "inf", "all"] {
            assert!(value.parse::<ExtraTestPolicy>().is_err(), "{value}");
        }
    }

    #[test]
    fn forwards_typed_options_except_machine_specific_ones() {
        let command = Options::augment_args(clap::Command::new("grade"));
        let args = "grade --cache x --runs 3 --must-pass 2 --cost --deadline 99";
        let matches = command.get_matches_from(args.split(' '));
        assert_eq!(forwarded_args(&matches), "--runs=3 --must-pass=2 --cost");
    }
}
