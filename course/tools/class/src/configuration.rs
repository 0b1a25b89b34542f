//! The options for one run, from the command line and from the results folder.

use crate::cli::{Arguments, SettingName};
use crate::ledger::attempt_rule::AttemptRule;
use crate::ledger::journal::Journal;
use crate::results::console::{Console, format_changes};
use crate::results::folder::ResultsFolder;
use crate::results::legacy_folder;
use crate::results::test_setup::TestSetup;
use crate::settings::Settings;
use anyhow::{Result, ensure};
use clap::Parser;
use grade::{Options, Rubric};
use std::ffi::OsString;
use std::iter;

/// The options for one run of `grade folder`, including those that the results folder remembers.
pub struct Configuration {
    pub settings: Settings,
    /// The command-line arguments after `--`, which are passed to the grader of each submission.
    pub grader_args: Vec<OsString>,
    /// The parsed form of `grader_args`, with the rubric of `setup`.
    pub options: Options,
    pub setup: TestSetup,
}

impl Configuration {
    /// Combines the command line with the remembered options, and prints the result.
    pub fn load(
        arguments: &Arguments,
        results: Option<&ResultsFolder>,
        journal: &mut Journal,
        console: &mut Console<'_>,
    ) -> Result<Configuration> {
        let mut previous = None;
        let mut grader_args = arguments.options.clone();
        let mut setup = TestSetup::new();
        if let Some(results) = results {
            setup = TestSetup::read(results)?;
            previous = results.read_settings()?;
            if grader_args.is_empty() {
                grader_args = results.read_grader_args()?.unwrap_or_default();
            }
        }
        let mut remembered = previous.clone().unwrap_or_default();
        // Those releases always graded the latest attempt, and their grades must stay.
        if results.is_some_and(ResultsFolder::has_grades_without_rubric) {
            remembered.attempt.get_or_insert(AttemptRule::Latest);
        }
        let settings = remembered.with_arguments(arguments)?;
        if arguments.retest {
            setup.rubric = Rubric::current();
        }
        let options = Options::parse_from(iter::once(&OsString::new()).chain(&grader_args));
        let options = options.with_rubric(setup.rubric.clone());
        options.validate()?;
        options.validate_platform()?;

        let mut lines = Vec::new();
        let args: Vec<_> = grader_args.iter().map(|a| a.to_string_lossy()).collect();
        let description = format!("{} -- {}", settings.describe(), args.join(" "));
        let description = description.trim_end_matches("-- ").trim();
        if !description.is_empty() {
            lines.push(format!("Settings: {description}"));
        }
        if let Some(previous) = &previous {
            lines.extend(format_changes("settings", settings.changes_since(previous)));
        }
        if let Some(results) = results {
            legacy_folder::check_legacy_options_are_repeated(results, &settings, arguments)?;
            let stored_args = results.read_grader_args().unwrap_or_default();
            check_same_lab_part(arguments, &options, stored_args.as_deref(), journal)?;
            if arguments.list && stored_args.unwrap_or_default() != grader_args {
                let text = "--list does not keep the settings after `--`. Repeat them to grade.";
                lines.push(text.to_string());
            }
        }
        console.print_lines(&lines)?;
        Ok(Configuration {
            settings,
            grader_args,
            options,
            setup,
        })
    }

    /// Returns the first seed, unless it has yet to be derived from the class's solutions.
    pub fn first_seed(&self) -> Option<u64> {
        let is_seed_arg = |arg: &OsString| arg.to_string_lossy().starts_with("--first-seed");
        if self.grader_args.iter().any(is_seed_arg) {
            Some(self.options.first_seed)
        } else {
            self.setup.first_seed
        }
    }
}

/// Fails if the results folder was already used for another part of the lab, because that part's
/// corrections and deadline would be applied to this one.
///
/// `stored_args` are the grader's arguments from the last run that graded submissions.
fn check_same_lab_part(
    arguments: &Arguments,
    options: &Options,
    stored_args: Option<&[OsString]>,
    journal: &mut Journal,
) -> Result<()> {
    let part = options.lab_part().to_string();
    let names_part = |arg: &OsString| arg.to_string_lossy().starts_with("--part");
    let is_part_given = arguments.options.iter().any(names_part);
    if let Some(args) = stored_args {
        let stored = Options::try_parse_from(iter::once(&OsString::new()).chain(args));
        let graded_part = stored.map_or(options.lab_part(), |stored| stored.lab_part());
        ensure!(
            graded_part == options.lab_part() || arguments.forget.contains(&SettingName::Part),
            "The results folder belongs to Lab {graded_part}, but this run is for Lab {part}. Name \
             a new folder with --out. If {graded_part} was a mistake, pass --forget part, which \
             keeps the corrections and the deadline."
        );
    } else if let Some(listed_part) = &journal.listed_part {
        ensure!(
            is_part_given || arguments.list || *listed_part == part,
            "The submissions were listed for Lab {listed_part}, but this run would grade Lab \
             {part}. Add `-- --part {listed_part}`."
        );
    }
    if arguments.list && is_part_given {
        journal.listed_part = Some(part);
    }
    Ok(())
}
