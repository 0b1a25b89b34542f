//! The options after `--`, as a list of named settings.

use anyhow::Result;
use clap::{Arg, CommandFactory, Parser};
use grade::Options;
use grade::lab::Handout;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::ffi::OsString;
use std::{iter, path};

/// Each option that another one needs, and that other option.
const DEPENDENT_OPTIONS: [(&str, &str); 4] = [
    ("extra", "all-extra"),
    ("hunt", "hunt-points"),
    ("hidden", "hidden-points"),
    ("hidden", "hidden-feedback"),
];

/// The pairs of options that set the same thing, so that either replaces the other.
const ALTERNATIVE_OPTIONS: [[&str; 2]; 2] = [
    ["broken", "broken-of-full-marks"],
    ["minimal", "full-handout"],
];

const SCORING_OPTIONS: &str = "part tests points extra all-extra hidden hidden-points broken \
                               broken-of-full-marks hunt hunt-points require-bonus solution-folder \
                               minimal";

/// The options of `grade handin` that the instructor gave. Their values are not validated.
#[derive(Clone, Default, PartialEq, Serialize, Deserialize)]
pub struct GraderArgs(Vec<GraderArg>);

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct GraderArg {
    /// The option's name, without the dashes.
    name: String,
    /// `None` if the option is a flag.
    value: Option<String>,
}

impl GraderArgs {
    /// Returns the names of the options that the instructor can give.
    pub fn names() -> Vec<String> {
        let command = Options::command();
        let visible = command.get_arguments().filter(|arg| !arg.is_hide_set());
        visible
            .filter_map(Arg::get_long)
            .map(String::from)
            .collect()
    }

    /// Splits a command line into its options. Folders become absolute, so that a later run can
    /// start elsewhere.
    pub fn parse(words: &[OsString]) -> Result<GraderArgs> {
        let command = Options::command();
        let mut args = Vec::new();
        let mut rest = words.iter().map(|word| word.to_string_lossy().into_owned());
        while let Some(word) = rest.next() {
            let (option, mut value) = match word.split_once('=') {
                Some((option, value)) => (option, Some(value.to_string())),
                None => (word.as_str(), None),
            };
            let is_named = |arg: &&Arg| {
                arg.get_long()
                    .is_some_and(|name| option.strip_prefix("--") == Some(name))
            };
            let Some(arg) = command.get_arguments().find(is_named) else {
                return Err(explain_invalid(words));
            };
            if arg.get_action().takes_values() && value.is_none() {
                value = rest.next().filter(|next| !next.starts_with("--"));
                if value.is_none() {
                    return Err(explain_invalid(words));
                }
            }
            if arg
                .get_value_names()
                .is_some_and(|names| names[0] == "FOLDER")
                && let Some(folder) = &mut value
            {
                *folder = path::absolute(&folder)?.display().to_string();
            }
            let name = arg.get_long().unwrap_or_default().to_string();
            args.push(GraderArg { name, value });
        }
        Ok(GraderArgs(args))
    }

    /// Returns the value of the option `name`, if it is set.
    pub fn get(&self, name: &str) -> Option<&str> {
        self.0
            .iter()
            .rfind(|arg| arg.name == name)?
            .value
            .as_deref()
    }

    /// Returns the options that decide what the tests' outcomes are worth, in any order.
    pub fn scoring_options(&self) -> BTreeSet<(&str, Option<&str>)> {
        let is_scoring = |name: &str| SCORING_OPTIONS.split(' ').any(|other| other == name);
        self.iter().filter(|(name, _)| is_scoring(name)).collect()
    }

    /// Adds the `new` options, each of which replaces its earlier value.
    pub fn update(&mut self, new: &GraderArgs) {
        for GraderArg { name, .. } in &new.0 {
            self.0.retain(|old| !is_same_setting(&old.name, name));
        }
        self.0.extend_from_slice(&new.0);
    }

    /// Adds the flag `name`, unless it or its alternative is set.
    pub fn set_default_flag(&mut self, name: &str) {
        if !self.0.iter().any(|old| is_same_setting(&old.name, name)) {
            let name = name.to_string();
            self.0.push(GraderArg { name, value: None });
        }
    }

    /// Removes the option `name`, and any that need it.
    pub fn forget(&mut self, name: &str) {
        let is_dependent = |other: &str| DEPENDENT_OPTIONS.contains(&(name, other));
        self.0
            .retain(|arg| arg.name != name && !is_dependent(&arg.name));
    }

    /// Returns each option with its value, which is `None` for a flag.
    pub fn iter(&self) -> impl Iterator<Item = (&str, Option<&str>)> {
        let args = self.0.iter();
        args.map(|arg| (arg.name.as_str(), arg.value.as_deref()))
    }

    pub fn to_words(&self) -> Vec<OsString> {
        let mut words = Vec::new();
        for (name, value) in self.iter() {
            match value {
                Some(value) if value.starts_with('-') => words.push(format!("--{name}={value}")),
                Some(value) => words.extend([format!("--{name}"), value.to_string()]),
                None => words.push(format!("--{name}")),
            }
        }
        words.into_iter().map(OsString::from).collect()
    }
}

fn is_same_setting(name: &str, other: &str) -> bool {
    let mut pairs = ALTERNATIVE_OPTIONS.iter();
    name == other || pairs.any(|pair| pair.contains(&name) && pair.contains(&other))
}

/// Parses the options after `--`. Only they name the handout, because the rubric may have changed
/// since they were stored.
pub fn parse_options(words: &[OsString]) -> Result<Options, clap::Error> {
    let mut options = Options::try_parse_from(iter::once(&OsString::new()).chain(words))?;
    options.course_handout = Handout::NotChosen;
    Ok(options)
}

/// Returns the grader's own message about a command line that has more than options and values.
fn explain_invalid(words: &[OsString]) -> anyhow::Error {
    match parse_options(words) {
        Err(error) => error.into(),
        Ok(_) => anyhow::anyhow!("Only options of `grade handin` can follow `--`."),
    }
}
