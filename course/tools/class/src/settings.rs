//! The settings before and after `--`. The results folder remembers each one until the instructor
//! gives it another value or resets it.

use crate::cli::Arguments;
use crate::course::{LATE_PENALTY_PERCENT_PER_DAY, MAX_LATE_DAYS};
use crate::grader_args::GraderArgs;
use crate::ledger::attempt_rule::AttemptRule;
use crate::model::lateness::{LatePolicy, parse_deadline, parse_time_with_offset};
use anyhow::{Context, Result, ensure};
use jiff::SignedDuration;
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::path::{self, PathBuf};

/// The command-line options that the results folder remembers, so that later runs need not repeat
/// them.
#[derive(Clone, Default, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    pub roster: Option<PathBuf>,
    pub column: Option<String>,
    pub full_marks: Option<f64>,
    pub out_of: Option<f64>,
    pub due: Option<String>,
    pub time_zone: Option<String>,
    pub late_rule: bool,
    pub late_percent: Option<f64>,
    pub late_days: Option<u32>,
    pub grace_minutes: Option<u16>,
    pub attempt: Option<AttemptRule>,
    /// The options after `--`.
    pub grader: GraderArgs,
}

impl Settings {
    /// Returns these settings, overridden by the options on the command line.
    pub fn with_arguments(mut self, arguments: &Arguments) -> Result<Settings> {
        for name in &arguments.forget {
            self.forget(name);
        }
        let mut words = arguments.options.clone();
        words.extend(arguments.minimal.then(|| "--minimal".into()));
        words.extend(arguments.full_handout.then(|| "--full-handout".into()));
        self.grader.update(&GraderArgs::parse(&words)?);
        if let Some(roster) = &arguments.roster {
            self.roster = Some(path::absolute(roster)?);
        }
        // There is only one scale, so either option replaces the other.
        if arguments.full_marks.is_some() || arguments.out_of.is_some() {
            self.full_marks = arguments.full_marks;
            self.out_of = arguments.out_of;
        }
        self.column = arguments.column.clone().or(self.column);
        self.due = arguments.due.clone().or(self.due);
        self.time_zone = arguments.time_zone.clone().or(self.time_zone);
        self.late_rule |= arguments.late_rule
            || arguments.late_percent.is_some()
            || arguments.late_days.is_some();
        self.late_percent = arguments.late_percent.or(self.late_percent);
        self.late_days = arguments.late_days.or(self.late_days);
        self.grace_minutes = arguments.grace_minutes.or(self.grace_minutes);
        self.attempt = arguments.attempt.or(self.attempt);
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

    fn forget(&mut self, name: &str) {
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
            "late-rule" => self.late_rule = false,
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
            has_late_penalty: self.late_rule,
            percent_per_day: self.late_percent.unwrap_or(LATE_PENALTY_PERCENT_PER_DAY),
            max_days: self.late_days.unwrap_or(MAX_LATE_DAYS),
            grace: SignedDuration::from_mins(self.grace_minutes.unwrap_or(0).into()),
            is_zone_assumed: self.time_zone.is_none() && due_with_offset.is_none(),
            zone,
        })
    }

    /// Returns the settings in the form of command-line options.
    pub fn describe(&self) -> String {
        let mut options = Vec::new();
        for (option, value) in self.option_values() {
            match value.as_deref() {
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
        [
            ("--roster", roster),
            ("--column", self.column.clone()),
            ("--full-marks", self.full_marks.map(|n| n.to_string())),
            ("--out-of", self.out_of.map(|n| n.to_string())),
            ("--due", self.due.clone()),
            ("--time-zone", self.time_zone.clone()),
            ("--late-rule", self.late_rule.then(|| "on".to_string())),
            ("--late-percent", self.late_percent.map(|n| n.to_string())),
            ("--late-days", self.late_days.map(|n| n.to_string())),
            ("--grace-minutes", self.grace_minutes.map(|n| n.to_string())),
            ("--attempt", self.attempt.map(|rule| rule.to_string())),
        ]
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[test]
    fn forget_resets_only_the_named_setting_and_those_that_need_it() {
        let all = Settings {
            roster: Some("roster.csv".into()),
            column: Some("Lab 3".to_string()),
            full_marks: Some(50.0),
            out_of: Some(10.0),
            due: Some("2026-10-01 23:59".to_string()),
            time_zone: Some("UTC".to_string()),
            late_rule: true,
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
            let after = fields(&all.clone().with_arguments(&arguments).unwrap());
            let keys = before.as_object().unwrap().keys();
            let mut changed: Vec<&String> = keys.filter(|key| before[key] != after[key]).collect();
            changed.sort();
            assert_eq!(changed, expected, "{names:?}");
        }
    }
}
