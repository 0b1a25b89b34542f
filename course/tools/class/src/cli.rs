//! The command line of `grade folder`.

use crate::grader_args::GraderArgs;
use crate::ledger::attempt_rule::AttemptRule;
use crate::model::lateness::parse_deadline;
use clap::Parser;
use clap::builder::PossibleValuesParser;
use grade::lab::{LATE_PENALTY_PERCENT_PER_DAY, MAX_LATE_DAYS};
use jiff::tz::TimeZone;
use std::ffi::OsString;
use std::path::PathBuf;
use std::sync::LazyLock;

/// Grades a whole class. An interrupted run resumes when you repeat the command.
#[derive(Parser)]
#[command(name = "grade folder", bin_name = "grade folder")]
pub struct Arguments {
    /// The folder with the submissions: one archive or folder per student, or an export from
    /// Autolab, Blackboard, Brightspace, Canvas, GitHub Classroom, Gradescope, ILIAS, Moodle or
    /// Submitty.
    pub folder: PathBuf,
    /// The folder for the ledger, your corrections, the grades and the feedback. It remembers
    /// the roster, the column, the scale, the late policy, --attempt and the options after `--`.
    #[arg(long, value_name = "FOLDER", required_unless_present = "list")]
    pub out: Option<PathBuf>,
    /// Print the ledger, which shows who submitted each file and when, and grade nothing.
    #[arg(long)]
    pub list: bool,
    /// How many submissions to grade at a time. Use one job per core with `--time simulated`. In
    /// real time, jobs disturb each other, so repeat the run with one job if any got no score.
    #[arg(long, value_name = "N", default_value_t = 1)]
    #[arg(value_parser = clap::value_parser!(u8).range(1..))]
    pub jobs: u8,
    /// Regrade this student's submission. Can be repeated.
    #[arg(long, value_name = "NAME", allow_hyphen_values = true)]
    pub again: Vec<String>,
    /// Test again every solution whose stored results are from another release of the lab, or from
    /// other tests or limits, and adopt this release's tests and points.
    #[arg(long, conflicts_with = "list")]
    pub retest: bool,
    /// Grade only one shard of the class, such as 3/10 for the third of ten. A later run without
    /// this option grades any that are missing and writes the complete tables.
    #[arg(long, value_name = "K/N", value_parser = parse_shard)]
    pub share: Option<Shard>,
    /// A table of the students' names, email addresses or IDs, such as a grade book from Canvas or
    /// Moodle, or Autolab's grade export.
    #[arg(long, value_name = "FILE")]
    pub roster: Option<PathBuf>,
    /// Assign a submission to a student, or to `nobody`, by adding a line to corrections.csv. For a
    /// group, repeat the option for each member in one command. If the file is the student's
    /// already, it becomes the one that counts.
    #[arg(long, value_name = "FILE=STUDENT", allow_hyphen_values = true)]
    pub is: Vec<String>,
    /// The roster's column for the grades. The start of its name is enough. Default: Moodle's grade
    /// column, or a new column.
    #[arg(long, value_name = "NAME")]
    pub column: Option<String>,
    /// Scale the grades so that full marks are worth this many points. Extra credit comes on top.
    #[arg(long, value_name = "POINTS", conflicts_with = "out_of")]
    #[arg(value_parser = grade::parse_positive_number)]
    pub full_marks: Option<f64>,
    /// Scale the grades so that all tests, including extra credit, are worth this many points.
    #[arg(long, value_name = "POINTS", value_parser = grade::parse_positive_number)]
    pub out_of: Option<f64>,
    /// The deadline, such as "2026-12-01 23:59" or 2026-12-01. It lasts to the end of that minute
    /// or day. Default: the course system decides which submissions are late.
    #[arg(long, value_name = "TIME", value_parser = check_deadline)]
    pub due: Option<String>,
    /// The course's time zone, such as America/New_York. Default: this machine's time zone.
    #[arg(long, value_name = "ZONE", value_parser = check_time_zone)]
    pub time_zone: Option<String>,
    /// Deduct points for each day late, and do not accept submissions after the last day.
    #[arg(long)]
    pub late_rule: bool,
    #[arg(help = format!(
        "The percentage to deduct for each day late. Implies --late-rule. \
         Default: {LATE_PENALTY_PERCENT_PER_DAY}"
    ))]
    #[arg(long, value_name = "PERCENT", value_parser = grade::parse_percentage)]
    pub late_percent: Option<f64>,
    #[arg(help = format!(
        "How many days late a submission may be. Implies --late-rule. Default: {MAX_LATE_DAYS}"
    ))]
    #[arg(long, value_name = "DAYS")]
    pub late_days: Option<u32>,
    /// Ignore this many minutes of every submission's lateness. Default: 0.
    #[arg(long, value_name = "MINUTES")]
    pub grace_minutes: Option<u16>,
    /// Which of a student's attempts counts. Default: the latest, but the run asks if an earlier
    /// one earns more.
    #[arg(long, value_name = "RULE", value_enum)]
    pub attempt: Option<AttemptRule>,
    /// Students had the minimal handout. This is the same as --minimal after `--`.
    #[arg(long)]
    pub minimal: bool,
    /// Students had the full handout. This is the same as --full-handout after `--`.
    #[arg(long)]
    pub full_handout: bool,
    /// Reset a remembered setting, such as late-rule or hidden, to its default. Can be repeated.
    #[arg(long, value_name = "SETTING", value_parser = setting_names())]
    #[arg(hide_possible_values = true)]
    pub forget: Vec<String>,
    /// The options of `grade handin`, which apply to every submission.
    #[arg(last = true)]
    pub options: Vec<OsString>,
}

impl Arguments {
    /// Returns whether `--forget` names this `setting`.
    pub fn forgets(&self, setting: &str) -> bool {
        self.forget.iter().any(|name| name == setting)
    }
}

/// The options before `--` that a results folder remembers.
const SETTING_NAMES: [&str; 11] = [
    "roster",
    "column",
    "full-marks",
    "out-of",
    "due",
    "time-zone",
    "late-rule",
    "late-percent",
    "late-days",
    "grace-minutes",
    "attempt",
];

fn setting_names() -> PossibleValuesParser {
    static GRADER_OPTION_NAMES: LazyLock<Vec<String>> = LazyLock::new(GraderArgs::names);
    let grader_options = GRADER_OPTION_NAMES.iter().map(String::as_str);
    PossibleValuesParser::new(SETTING_NAMES.into_iter().chain(grader_options))
}

/// The part of the class that one machine grades.
#[derive(Clone, Copy)]
pub struct Shard {
    number: usize,
    count: usize,
}

impl Shard {
    /// Returns whether the student at this position in the ledger belongs to the shard.
    pub fn contains(self, student: usize) -> bool {
        student % self.count + 1 == self.number
    }
}

fn parse_shard(text: &str) -> Result<Shard, &'static str> {
    let parse = || {
        let (number, count) = text.split_once('/')?;
        Some(Shard {
            number: number.parse().ok()?,
            count: count.parse().ok()?,
        })
    };
    parse()
        .filter(|shard| (1..=shard.count).contains(&shard.number))
        .ok_or("expected a shard such as 3/10")
}

fn check_deadline(text: &str) -> Result<String, &'static str> {
    match parse_deadline(text, &TimeZone::UTC) {
        Some(_) => Ok(text.to_string()),
        None => Err("expected a time such as \"2026-12-01 23:59\""),
    }
}

fn check_time_zone(name: &str) -> Result<String, &'static str> {
    match TimeZone::get(name) {
        Ok(_) => Ok(name.to_string()),
        Err(_) => Err("expected a time zone such as America/New_York"),
    }
}
