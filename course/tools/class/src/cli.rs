//! The command line of `grade folder`.

use crate::grader_args::GraderArgs;
use crate::settings::Settings;
use anyhow::Result;
use clap::Parser;
use clap::builder::PossibleValuesParser;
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
    /// the roster, the column, the scale, the late policy, the handout, --attempt and the options
    /// after `--`.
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
    /// other tests or limits, and adopt this release's tests and points. The late policy and the
    /// handout stay.
    #[arg(long, conflicts_with = "list")]
    pub retest: bool,
    /// Grade only one shard of the class, such as 3/10 for the third of ten. A later run without
    /// this option grades any that are missing and writes the complete tables.
    #[arg(long, value_name = "K/N", value_parser = parse_shard)]
    pub share: Option<Shard>,
    /// Assign a submission to a student, or to `nobody`, by adding a line to corrections.csv. For a
    /// group, repeat the option for each member in one command. If the file is the student's
    /// already, it becomes the one that counts.
    #[arg(long, value_name = "FILE=STUDENT", allow_hyphen_values = true)]
    pub is: Vec<String>,
    /// Replace each grade in the course system that the previous run listed as contradicted, by
    /// adding lines to corrections.csv. It skips a student if either grade has changed since.
    #[arg(long, conflicts_with_all = ["list", "share"])]
    pub accept_new_grades: bool,
    #[command(flatten)]
    pub settings: Settings,
    /// Accept late submissions without a penalty.
    #[arg(long, conflicts_with_all = ["late_rule", "late_percent", "late_days"])]
    pub no_late_rule: bool,
    /// Students had the minimal handout. This is the same as --minimal after `--`. Default:
    /// COURSE_HANDOUT in the rubric.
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
    /// Returns the remembered `settings`, overridden by this command line.
    pub fn apply_to(&self, mut settings: Settings) -> Result<Settings> {
        for name in &self.forget {
            settings.forget(name);
        }
        if self.no_late_rule {
            settings.late_rule = Some(false);
        }
        let mut words = self.options.clone();
        words.extend(self.minimal.then(|| "--minimal".into()));
        words.extend(self.full_handout.then(|| "--full-handout".into()));
        settings.grader.update(&GraderArgs::parse(&words)?);
        settings.overridden_by(self.settings.clone())
    }

    /// Returns whether `--forget` names this `setting`.
    pub fn forgets(&self, setting: &str) -> bool {
        self.forget.iter().any(|name| name == setting)
    }
}

fn setting_names() -> PossibleValuesParser {
    static GRADER_OPTION_NAMES: LazyLock<Vec<String>> = LazyLock::new(GraderArgs::names);
    let grader_options = GRADER_OPTION_NAMES.iter().map(String::as_str);
    PossibleValuesParser::new(Settings::names().into_iter().chain(grader_options))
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forget_resets_only_the_named_setting_and_those_that_need_it() {
        let all = Settings {
            roster: Some("roster.csv".into()),
            column: Some("Lab 3".to_string()),
            full_marks: Some(50.0),
            out_of: Some(10.0),
            due: Some("2026-10-01 23:59".to_string()),
            time_zone: Some("UTC".to_string()),
            late_rule: Some(true),
            ..Settings::default()
        };
        let fields = |settings: &Settings| serde_json::to_value(settings).unwrap();
        let cases: [(&[&str], &[&str]); 7] = [
            (&["roster"], &["column", "full_marks", "out_of", "roster"]),
            (&["column"], &["column"]),
            (&["full-marks"], &["full_marks"]),
            (&["out-of"], &["out_of"]),
            (&["due", "time-zone"], &["due", "time_zone"]),
            (&["late-rule"], &["late_rule"]),
            (&["part"], &[]),
        ];
        for (names, expected) in cases {
            let mut words = vec!["grade folder", "submissions", "--list"];
            words.extend(names.iter().flat_map(|name| ["--forget", name]));
            let arguments = Arguments::try_parse_from(words).unwrap();
            let before = fields(&all);
            let after = fields(&arguments.apply_to(all.clone()).unwrap());
            let keys = before.as_object().unwrap().keys();
            let mut changed: Vec<&String> = keys.filter(|key| before[key] != after[key]).collect();
            changed.sort();
            assert_eq!(changed, expected, "{names:?}");
        }
    }
}
