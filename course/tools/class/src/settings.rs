//! The settings that turn test results into grades. The results folder remembers them.

use crate::cli::{Arguments, SettingName};
use crate::model::lateness::{LatePolicy, parse_deadline};
use anyhow::{Context, Result, ensure};
use jiff::tz::TimeZone;
use serde::{Deserialize, Serialize};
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
}

impl Settings {
    /// Returns these settings, overridden by the options on the command line.
    pub fn with_arguments(mut self, arguments: &Arguments) -> Result<Settings> {
        for name in &arguments.forget {
            self.forget(*name);
        }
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
        self.late_rule |= arguments.late_rule;
        // Pin the zone, so that the deadline does not move with the machine.
        if self.due.is_some() && self.time_zone.is_none() {
            self.time_zone = TimeZone::system().iana_name().map(str::to_string);
        }
        let needs_roster = self.column.is_some() || self.full_marks.or(self.out_of).is_some();
        ensure!(
            self.roster.is_some() || !needs_roster,
            "--column, --full-marks and --out-of apply to the grade book. Name it with --roster."
        );
        Ok(self)
    }

    fn forget(&mut self, name: SettingName) {
        match name {
            SettingName::Roster => {
                self.roster = None;
                self.column = None;
                self.full_marks = None;
                self.out_of = None;
            }
            SettingName::Column => self.column = None,
            SettingName::FullMarks => self.full_marks = None,
            SettingName::OutOf => self.out_of = None,
            SettingName::Due => self.due = None,
            SettingName::TimeZone => self.time_zone = None,
            SettingName::LateRule => self.late_rule = false,
            // The part is among the options after `--`.
            SettingName::Part => {}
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
        Ok(LatePolicy {
            deadline: self.due.as_ref().map(parse).transpose()?,
            has_late_penalty: self.late_rule,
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
        options.join(" ")
    }

    /// Returns one line for each setting that differs from `previous`.
    pub fn changes_since(&self, previous: &Settings) -> Vec<String> {
        let show = |value: Option<String>| value.unwrap_or_else(|| "not set".to_string());
        let pairs = self
            .option_values()
            .into_iter()
            .zip(previous.option_values());
        pairs
            .filter(|(new, old)| new != old)
            .map(|((option, new), (_, old))| format!("{option}: {} -> {}", show(old), show(new)))
            .collect()
    }

    fn option_values(&self) -> [(&'static str, Option<String>); 7] {
        let roster = self.roster.as_ref().map(|path| path.display().to_string());
        [
            ("--roster", roster),
            ("--column", self.column.clone()),
            ("--full-marks", self.full_marks.map(|n| n.to_string())),
            ("--out-of", self.out_of.map(|n| n.to_string())),
            ("--due", self.due.clone()),
            ("--time-zone", self.time_zone.clone()),
            ("--late-rule", self.late_rule.then(|| "on".to_string())),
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
