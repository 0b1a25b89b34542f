//! The command-line options and their validation.

use crate::rust_version;
use anyhow::{Context, Result, bail, ensure};
use cargo_metadata::semver::Version;
use clap::{CommandFactory, FromArgMatches, Parser};
use grade::{Clock, HiddenFeedback};
use jiff::tz::TimeZone;
use lab::LabPart;
use lab::{LATE_PENALTY_PERCENT_PER_DAY, MAX_LATE_DAYS};
use std::path::PathBuf;

/// The folder of `autograde.tar` that has the hidden tests. A job unpacks it next to its Makefile.
pub const HIDDEN_TESTS_DIR: &str = "hidden-tests";

/// The time that a grading job may need for its setup, before the grader starts.
const JOB_STARTUP_SECS: u64 = 30;

/// The time that is reserved at the end of a grading job. The grader prints the scores at least
/// this many seconds before Autolab would stop the job.
pub const SCORE_REPORTING_MARGIN_SECS: u64 = 30;

/// The shortest allowed job timeout, which leaves time for one build and one test.
const MIN_JOB_TIMEOUT_SECS: u64 = 180;

/// The longest job timeout that Autolab allows. This is also our default for Autolab.
const MAX_AUTOLAB_TIMEOUT_SECS: u64 = 900;

/// The longest job timeout that Gradescope allows.
const MAX_GRADESCOPE_TIMEOUT_SECS: u64 = 2400;

/// Gradescope's default time limit for a grading job. The instructor can change it on Gradescope.
const DEFAULT_GRADESCOPE_TIMEOUT_SECS: u64 = 600;

/// The maximum length of a Docker image name on Autolab.
const MAX_IMAGE_NAME_CHARS: usize = 64;

/// Writes the assessment tar for Autolab, or the autograder zip for Gradescope.
///
/// If an option is given twice, the last value is used.
#[derive(Parser)]
#[command(name = "assessment", args_override_self = true)]
// clap names a group after each struct, and `grade::Options` already has this name.
#[group(skip)]
pub struct Options {
    /// The file to write, such as lab3-assessment.tar or lab3-gradescope.zip
    pub out: PathBuf,
    /// The name of the assessment in Autolab's URLs, and of its Docker image [default: lab2 or
    /// lab3]
    #[arg(long)]
    name: Option<String>,
    /// The time limit for a grading job. The grader prints the scores shortly before it [default:
    /// 900 on Autolab, 600 on Gradescope]
    #[arg(
        long,
        value_name = "SECONDS",
        value_parser =
            clap::value_parser!(u64).range(MIN_JOB_TIMEOUT_SECS..=MAX_GRADESCOPE_TIMEOUT_SECS)
    )]
    timeout: Option<u64>,
    /// The course's time zone, such as Europe/Berlin [default: this machine's time zone]
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// The handout that students download from the assessment, such as lab3.tar
    #[arg(long, value_name = "FILE")]
    pub handout: Option<PathBuf>,
    /// The Rust version with which submissions are graded, such as 1.95.0 [default: this machine's
    /// version]
    #[arg(long, value_name = "VERSION", value_parser = rust_version::parse)]
    rust_version: Option<Version>,
    #[arg(help = format!(
        "The percentage of its points that a submission loses for each day late \
         [default: {LATE_PENALTY_PERCENT_PER_DAY}]"
    ))]
    #[arg(long, value_name = "PERCENT", value_parser = grade::parse_percentage)]
    late_percent: Option<f64>,
    #[arg(help = format!(
        "For how many days after the due date submissions are accepted [default: {MAX_LATE_DAYS}]"
    ))]
    #[arg(long, value_name = "DAYS", value_parser = clap::value_parser!(u32).range(..=365))]
    late_days: Option<u32>,
    /// On Gradescope, accept late submissions without a penalty
    #[arg(long, requires = "gradescope", conflicts_with_all = ["late_percent", "late_days"])]
    no_late_rule: bool,
    /// Write the zip for Gradescope instead of the tar for Autolab
    #[arg(long)]
    pub gradescope: bool,
    /// Make Autolab's jobs run course/grade-with-cargo instead of the lab's grader
    #[arg(long, requires = "handout", conflicts_with_all = ["gradescope", "timeout", "hidden"])]
    grade_with_cargo: bool,
    /// The options for the grader in each job.
    #[command(flatten)]
    pub grading: grade::Options,
    /// The grader options that the instructor gave explicitly, formatted as command-line
    /// arguments.
    #[arg(skip)]
    pub forwarded_args: String,
}

impl Options {
    /// Parses a command line, whose first element is the program name.
    pub fn parse_args(args: impl IntoIterator<Item = String>) -> Result<Options, clap::Error> {
        let matches = Options::command().try_get_matches_from(args)?;
        Ok(Options {
            forwarded_args: grade::forwarded_args(&matches),
            ..Options::from_arg_matches(&matches)?
        })
    }

    /// Returns "lab2" or "lab3", depending on which part is graded.
    pub fn lab_name(&self) -> String {
        format!("lab{}", self.grading.part.lab().number())
    }

    /// Returns the name that identifies the assessment and its Docker image on Autolab.
    pub fn assessment_name(&self) -> String {
        self.name.clone().unwrap_or_else(|| self.lab_name())
    }

    /// Returns the file name of the assignment page in the assessment, such as "lab3.html".
    pub fn writeup_file_name(&self) -> String {
        format!("{}.html", self.lab_name())
    }

    /// Returns the time after which Autolab or Gradescope stops a grading job.
    pub fn job_timeout_secs(&self) -> u64 {
        match self.timeout {
            Some(timeout) => timeout,
            None if self.gradescope => DEFAULT_GRADESCOPE_TIMEOUT_SECS,
            None => MAX_AUTOLAB_TIMEOUT_SECS,
        }
    }

    pub fn late_percent(&self) -> f64 {
        self.late_percent.unwrap_or(LATE_PENALTY_PERCENT_PER_DAY)
    }

    pub fn late_days(&self) -> u32 {
        self.late_days.unwrap_or(MAX_LATE_DAYS)
    }

    /// Returns a sentence that says what lateness costs.
    pub fn describe_late_policy(&self) -> String {
        if self.no_late_rule {
            return "Late work loses no points, although the handout may say otherwise.".into();
        }
        preflight::describe_late_policy(self.late_percent(), self.late_days()).replace("**", "")
    }

    /// Returns the grader's arguments in a job on Gradescope, which has no late penalty of its own.
    pub fn gradescope_job_args(&self) -> String {
        let mut args = self.job_args();
        if !self.no_late_rule {
            args += &format!(" --late-percent={}", self.late_percent());
            args += &format!(" --late-days={}", self.late_days());
        }
        args
    }

    /// Returns the course's time zone.
    pub fn time_zone(&self) -> Result<TimeZone> {
        match &self.zone {
            None => Ok(TimeZone::system()),
            Some(name) => TimeZone::get(name).with_context(|| {
                format!("--zone {name}: expected a time zone such as Europe/Berlin")
            }),
        }
    }

    /// Returns the Rust version that the autograder's image must install.
    pub fn rust_version(&self) -> Result<Version> {
        let chosen = self.rust_version.clone();
        chosen.map_or_else(rust_version::detect, Ok)
    }

    /// Returns the command-line arguments for the grader in each job.
    pub fn job_args(&self) -> String {
        let mut args = format!(
            "{} --release={}",
            self.forwarded_args,
            self.grading.release()
        );
        // A job's workspace does not know the course's handout.
        if self.grading.is_minimal() && !args.split(' ').any(|arg| arg == "--minimal") {
            args += " --minimal";
        }
        if self.grading.hidden_tests().is_some() {
            args += &format!(" --hidden={HIDDEN_TESTS_DIR}");
        }
        args.trim_start().to_string()
    }

    /// Returns whether the jobs run `course/grade-with-cargo` instead of the lab's grader.
    pub fn uses_cargo_script(&self) -> bool {
        self.grade_with_cargo
    }

    /// Returns the arguments for `grade-with-cargo`. They always include the points, so that the
    /// job agrees with the assessment's problems and its write-up.
    pub fn cargo_script_args(&self) -> Result<String> {
        let tests = self.grading.selected_tests()?;
        let points = Vec::from_iter(tests.iter().map(|(_, points)| points.to_string())).join(",");
        let mut args = format!("--part {} --points {points}", self.grading.part);
        for flag in self.other_grader_args() {
            args += &format!(" {flag}");
        }
        Ok(args)
    }

    /// Returns the grader's options, except those that name the part, the points and the handout.
    fn other_grader_args(&self) -> impl Iterator<Item = &str> {
        let args = self.forwarded_args.split_whitespace();
        args.filter(|arg| {
            !matches!(
                arg.split('=').next(),
                Some("--part" | "--points" | "--minimal" | "--full-handout")
            )
        })
    }

    /// Checks that the options are valid, and that a job has enough time for the grading that they
    /// describe.
    pub fn validate(&self) -> Result<()> {
        validate_assessment_name(&self.assessment_name())?;
        self.time_zone()?;
        self.rust_version()?;
        self.grading.validate_minimal()?;
        ensure!(
            self.gradescope || !self.grading.is_minimal() || self.handout.is_some(),
            "the minimal handout's write-up needs --handout FILE"
        );
        if self.uses_cargo_script() {
            return self.validate_cargo_script_args();
        }
        validate_forwarded_args(&self.job_args())?;
        ensure!(
            self.gradescope || self.grading.hidden_feedback() != HiddenFeedback::AfterDueDate,
            "--hidden-feedback after-due-date: Autolab shows every score at once. Leave out \
             --hidden, and grade with it after the deadline, as course/docs/hidden-tests.md says."
        );
        self.validate_job_timeout()
    }

    fn validate_cargo_script_args(&self) -> Result<()> {
        ensure!(
            self.grading.part != LabPart::Lab2D,
            "--grade-with-cargo grades only the Go lab's tests. Leave it out to grade 2D."
        );
        let unsupported = self
            .other_grader_args()
            .find(|arg| !["--require-bonus", "--require-failover"].contains(arg));
        if let Some(option) = unsupported {
            bail!("{option} needs the lab's grader. Leave out either it or --grade-with-cargo.");
        }
        let tests = self.grading.selected_tests()?;
        ensure!(
            tests.iter().any(|(_, points)| *points > 0.0),
            "--points: at least one test must be worth points"
        );
        Ok(())
    }

    fn validate_job_timeout(&self) -> Result<()> {
        let timeout = self.job_timeout_secs();
        ensure!(
            self.gradescope || timeout <= MAX_AUTOLAB_TIMEOUT_SECS,
            "--timeout {timeout}: Autolab allows at most {MAX_AUTOLAB_TIMEOUT_SECS} s"
        );
        let grading_secs = timeout - SCORE_REPORTING_MARGIN_SECS - JOB_STARTUP_SECS;
        let mut job = self.grading.clone();
        job.deadline = Some(grading_secs);
        job.validate()
            .and_then(|()| job.validate_runs_fit_deadline())
            .with_context(|| format!("with a job timeout of {timeout} s"))?;
        let tests = self.grading.selected_tests()?;
        let real_time_secs: f64 = tests.iter().map(|(test, _)| test.seconds).sum();
        ensure!(
            self.grading.time == Clock::Simulated || real_time_secs < grading_secs as f64,
            "these tests cannot finish in real time within {timeout} s; use --time simulated"
        );
        Ok(())
    }
}

/// Checks that the grader's arguments can be pasted into a Makefile or a shell command without
/// quoting.
fn validate_forwarded_args(args: &str) -> Result<()> {
    let is_safe_char = |c: char| c.is_ascii_alphanumeric() || "-=.,_/".contains(c);
    let is_safe_arg = |arg: &str| arg.starts_with("--") && arg.chars().all(is_safe_char);
    ensure!(
        args.split_whitespace().all(is_safe_arg),
        "grader options may contain only letters, digits and \"-=.,_/\", but these do not: {args}"
    );
    Ok(())
}

/// Checks that `name` also works as the name of the Docker image. Docker rejects uppercase letters,
/// and Tango, Autolab's job runner, truncates the name at the first `-`.
fn validate_assessment_name(name: &str) -> Result<()> {
    let sanitized: String = name
        .chars()
        .map(|c| {
            if c.is_ascii_alphanumeric() {
                c.to_ascii_lowercase()
            } else {
                '_'
            }
        })
        .skip_while(|c| !c.is_ascii_alphabetic())
        .take(MAX_IMAGE_NAME_CHARS)
        .collect();
    let sanitized = sanitized.trim_end_matches('_');
    let suggestion = if sanitized.is_empty() {
        "lab3"
    } else {
        sanitized
    };
    ensure!(
        name == suggestion,
        "--name {name:?} cannot be used as the name of a Docker image.\n\
         Use at most {MAX_IMAGE_NAME_CHARS} lowercase letters, digits and underscores, starting \
         with a letter.\n\
         Try --name {suggestion}"
    );
    Ok(())
}

/// Parses a unit test's command line, such as "--part 2A --hunt 60". The program name and a dummy
/// output file are added in front.
#[cfg(test)]
pub fn parse_test_command_line(args: &str) -> Options {
    let args = ["assessment", "lab.tar"]
        .into_iter()
        .chain(args.split_whitespace());
    let mut options = Options::parse_args(args.map(str::to_string)).unwrap();
    // A course may change its own rubric, so the tests use that of a release.
    let sample = "course/promises/stored/rubric-47e95473.json";
    let path = lab::workspace_root().unwrap().join(sample);
    let rubric = grade::Rubric::read(path.to_str().unwrap()).unwrap();
    options.grading = options.grading.with_rubric(rubric);
    options.grading.course_handout = lab::Handout::NotChosen;
    options
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_invalid_name_is_rejected_with_a_suggestion() {
        for (name, suggestion) in [
            ("", "lab3"),
            ("3lab", "lab"),
            ("a b", "a_b"),
            ("../x", "x"),
            ("Lab-3B", "lab_3b"),
            (&"a".repeat(65), &"a".repeat(64)),
        ] {
            let error = validate_assessment_name(name).unwrap_err().to_string();
            assert!(
                error.ends_with(&format!("Try --name {suggestion}")),
                "{error}"
            );
        }
        assert!(validate_assessment_name("lab_3b").is_ok());
    }

    #[test]
    fn options_that_a_job_cannot_run_are_rejected() {
        for (args, expected_prefix) in [
            (
                "--seeds 1000 --part 3",
                "with a job timeout of 900 s: --seeds 1000",
            ),
            (
                "--seeds 3 --timeout 180",
                "with a job timeout of 180 s: --seeds 3",
            ),
            ("--runs 10", "with a job timeout of 900 s: --runs 10"),
            (
                "--runs 5 --must-pass 3",
                "with a job timeout of 900 s: --must-pass 3",
            ),
            ("--hunt 1000", "with a job timeout of 900 s: --hunt 1000"),
            ("--zone Nowhere/Town", "--zone Nowhere/Town: "),
            (
                "--timeout 2400",
                "--timeout 2400: Autolab allows at most 900 s",
            ),
            (
                "--tests one,$HOME",
                "grader options may contain only letters",
            ),
            (
                "--part 3 --timeout 300",
                "these tests cannot finish in real time within 300 s",
            ),
        ] {
            let error = format!(
                "{:#}",
                parse_test_command_line(args).validate().unwrap_err()
            );
            assert!(error.starts_with(expected_prefix), "{error}");
        }
    }

    #[test]
    fn options_that_fit_the_job_timeout_are_accepted() {
        for args in [
            "--seeds 3 --hunt 60",
            "--runs 3 --must-pass 2",
            "--part 2A --runs 10",
            "--part 3 --hunt 30",
            "--time simulated --timeout 420 --long-seeds 3",
            "--part 2 --extra gate",
            "--part 3 --time simulated --gradescope",
            "--gradescope",
            "--part 3 --runs 3 --gradescope --timeout 2400",
        ] {
            parse_test_command_line(args).validate().unwrap();
        }
    }

    #[test]
    fn the_job_runs_our_grader_and_names_a_minimal_handout_once() {
        use lab::Handout::{Minimal, NotChosen};
        for (course_handout, args, count) in [
            (NotChosen, "", 0),
            (NotChosen, "--minimal", 1),
            (Minimal, "", 1),
            (Minimal, "--minimal", 1),
            (Minimal, "--full-handout", 0),
        ] {
            let mut options = parse_test_command_line(&format!("--handout lab3.tar {args}"));
            options.grading.course_handout = course_handout;
            options.validate().unwrap();
            assert!(!options.uses_cargo_script());
            assert_eq!(options.job_args().matches("--minimal").count(), count);
        }
    }

    #[test]
    fn gradescope_gets_the_announced_late_policy_unless_it_is_turned_off() {
        let args = |args| parse_test_command_line(args).gradescope_job_args();
        let announced =
            format!(" --late-percent={LATE_PENALTY_PERCENT_PER_DAY} --late-days={MAX_LATE_DAYS}");
        assert!(args("--gradescope").ends_with(&announced));
        assert!(!args("--gradescope --no-late-rule").contains("late"));
        let with_policy = args("--gradescope --late-percent 20");
        assert!(
            with_policy.ends_with(&format!(" --late-percent=20 --late-days={MAX_LATE_DAYS}")),
            "{with_policy}"
        );
    }

    #[test]
    fn the_assessment_name_defaults_to_the_lab_name() {
        let name = |args| parse_test_command_line(args).assessment_name();
        assert_eq!(name(""), "lab3");
        assert_eq!(name("--part 3B"), "lab3");
        assert_eq!(name("--part 2A --name raft"), "raft");
    }
}
