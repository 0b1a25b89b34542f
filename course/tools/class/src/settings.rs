//! The settings before and after `--`. The results folder remembers each one until the instructor
//! gives it another value or resets it.

use crate::course;
use crate::grader_args::GraderArgs;
use crate::ledger::attempt_rule::AttemptRule;
use crate::model::lateness::{LatePolicy, LateRule, parse_deadline, parse_time_with_offset};
use anyhow::{Context, Result, ensure};
use grade::lab::Handout;
use jiff::SignedDuration;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{self, PathBuf};

/// The command-line options that the results folder remembers, so that later runs need not repeat
/// them.
#[derive(Clone, Default, clap::Args, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// A table of the students' names, email addresses or IDs, such as a grade book from Canvas or
    /// Moodle, or Autolab's grade export.
    #[arg(long, value_name = "FILE")]
    pub roster: Option<PathBuf>,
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
    /// Apply the late policy, even if nothing shows which submissions are late, or the results
    /// folder remembers --no-late-rule. Default: apply it if --due or the export shows lateness.
    #[arg(long, num_args = 0, default_missing_value = "true")]
    pub late_rule: Option<bool>,
    #[arg(help = format!(
        "The percentage to deduct for each day late. Implies --late-rule. Default: {}",
        course::policy().late_percent
    ))]
    #[arg(long, value_name = "PERCENT", value_parser = grade::parse_percentage)]
    pub late_percent: Option<f64>,
    #[arg(help = format!(
        "How many days late a submission may be. Implies --late-rule. Default: {}",
        course::policy().late_days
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
    /// The options after `--`.
    #[arg(skip)]
    pub grader: GraderArgs,
}

impl Settings {
    /// Returns the names of the options before `--`, without their dashes.
    pub fn names() -> [&'static str; 11] {
        let options = Settings::default().option_values();
        options.map(|(option, _)| option.trim_start_matches('-'))
    }

    /// Returns these settings, with each option before `--` replaced if `new` sets it.
    pub fn overridden_by(mut self, new: Settings) -> Result<Settings> {
        if let Some(roster) = &new.roster {
            self.roster = Some(path::absolute(roster)?);
        }
        // There is only one scale, so either option replaces the other.
        if new.full_marks.is_some() || new.out_of.is_some() {
            self.full_marks = new.full_marks;
            self.out_of = new.out_of;
        }
        self.column = new.column.or(self.column);
        self.due = new.due.or(self.due);
        self.time_zone = new.time_zone.or(self.time_zone);
        self.late_rule = new.late_rule.or(self.late_rule);
        if new.late_percent.is_some() || new.late_days.is_some() {
            self.late_rule = Some(true);
        }
        self.late_percent = new.late_percent.or(self.late_percent);
        self.late_days = new.late_days.or(self.late_days);
        self.grace_minutes = new.grace_minutes.or(self.grace_minutes);
        self.attempt = new.attempt.or(self.attempt);
        // Pin a local zone, so that the deadline does not move with the machine.
        if self.due.is_some() && self.time_zone.is_none() {
            let zone = TimeZone::system();
            let name = zone.iana_name().filter(|name| !name.ends_with("UTC"));
            self.time_zone = name.map(str::to_string);
        }
        let needs_roster = self.column.is_some() || self.full_marks.or(self.out_of).is_some();
        ensure!(
            self.roster.is_some() || !needs_roster,
            "--column, --full-marks and --out-of apply to the grade book. Name it with --roster."
        );
        Ok(self)
    }

    /// Takes the late policy and the handout from the rubric, unless they are set. They are then
    /// remembered like typed options, so a later edit of the rubric changes no grade.
    pub fn adopt_course_policy(&mut self) {
        let policy = course::policy();
        self.late_percent.get_or_insert(policy.late_percent);
        self.late_days.get_or_insert(policy.late_days);
        match policy.handout {
            Handout::Full => self.grader.set_default_flag("full-handout"),
            Handout::Minimal => self.grader.set_default_flag("minimal"),
            Handout::NotChosen => {}
        }
    }

    /// Resets the setting that `--forget` calls `name`.
    pub fn forget(&mut self, name: &str) {
        match name {
            "roster" => {
                self.roster = None;
                self.column = None;
                self.full_marks = None;
                self.out_of = None;
            }
            "column" => self.column = None,
            "full-marks" => self.full_marks = None,
            "out-of" => self.out_of = None,
            "due" => self.due = None,
            "time-zone" => self.time_zone = None,
            "late-rule" => self.late_rule = None,
            "late-percent" => self.late_percent = None,
            "late-days" => self.late_days = None,
            "grace-minutes" => self.grace_minutes = None,
            "attempt" => self.attempt = None,
            // This only allows the run to name another part.
            "part" => {}
            _ => self.grader.forget(name),
        }
    }

    /// Returns the late policy that these settings describe, with the deadline parsed in the
    /// course's time zone.
    pub fn late_policy(&self) -> Result<LatePolicy> {
        let zone = match &self.time_zone {
            Some(name) => TimeZone::get(name).with_context(|| {
                format!("This machine does not know the time zone {name}. Pass --time-zone")
            })?,
            None => TimeZone::system(),
        };
        let parse = |text: &String| {
            parse_deadline(text, &zone)
                .with_context(|| format!("The stored deadline {text:?} is invalid. Pass --due."))
        };
        let due_with_offset = self.due.as_deref().and_then(parse_time_with_offset);
        Ok(LatePolicy {
            deadline: self.due.as_ref().map(parse).transpose()?,
            rule: match self.has_late_penalty() {
                true => LateRule::On,
                false => LateRule::Off,
            },
            percent_per_day: self.late_percent.unwrap_or(course::policy().late_percent),
            max_days: self.late_days.unwrap_or(course::policy().late_days),
            grace: SignedDuration::from_mins(self.grace_minutes.unwrap_or(0).into()),
            is_zone_assumed: self.time_zone.is_none() && due_with_offset.is_none(),
            zone,
        })
    }

    fn has_late_penalty(&self) -> bool {
        self.late_rule.unwrap_or(true)
    }

    /// Returns the settings in the form of command-line options.
    pub fn describe(&self) -> String {
        let mut options = Vec::new();
        for (option, value) in self.option_values() {
            match value.as_deref() {
                Some("off") if option == "--late-rule" => options.push("--no-late-rule".into()),
                Some(_) if option == "--late-rule" => options.push(option.to_string()),
                Some(value) if value.contains(' ') => options.push(format!("{option} {value:?}")),
                Some(value) => options.push(format!("{option} {value}")),
                None => {}
            }
        }
        let grader_words = self.grader.to_words();
        if !grader_words.is_empty() {
            options.push("--".to_string());
        }
        options.extend(grader_words.iter().map(|word| word.display().to_string()));
        options.join(" ")
    }

    /// Returns the value of each option that is set, both before and after `--`.
    pub fn values_by_option(&self) -> BTreeMap<String, String> {
        let mut values = BTreeMap::new();
        for (option, value) in self.option_values() {
            values.extend(value.map(|value| (option.to_string(), value)));
        }
        for (name, value) in self.grader.iter() {
            let value = value.unwrap_or("on");
            values
                .entry(format!("--{name}"))
                .and_modify(|earlier| *earlier += &format!(",{value}"))
                .or_insert(value.to_string());
        }
        values
    }

    fn option_values(&self) -> [(&'static str, Option<String>); 11] {
        let roster = self.roster.as_ref().map(|path| path.display().to_string());
        let late_rule = self.late_rule.map(|is_on| if is_on { "on" } else { "off" });
        // These have no effect without the rule, and would imply it on a command line.
        let late_percent = self.late_percent.filter(|_| self.has_late_penalty());
        let late_days = self.late_days.filter(|_| self.has_late_penalty());
        [
            ("--roster", roster),
            ("--column", self.column.clone()),
            ("--full-marks", self.full_marks.map(|n| n.to_string())),
            ("--out-of", self.out_of.map(|n| n.to_string())),
            ("--due", self.due.clone()),
            ("--time-zone", self.time_zone.clone()),
            ("--late-rule", late_rule.map(String::from)),
            ("--late-percent", late_percent.map(|n| n.to_string())),
            ("--late-days", late_days.map(|n| n.to_string())),
            ("--grace-minutes", self.grace_minutes.map(|n| n.to_string())),
            ("--attempt", self.attempt.map(|rule| rule.to_string())),
        ]
    }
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
