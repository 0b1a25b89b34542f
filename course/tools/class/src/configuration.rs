//! The options for one run, from the command line and from the results folder.

use crate::cli::Arguments;
use crate::grader_args::{GraderArgs, parse_options};
use crate::ledger::attempt_rule::AttemptRule;
use crate::ledger::journal::Journal;
use crate::results::console::{Console, format_changes};
use crate::results::folder::ResultsFolder;
use crate::results::legacy_folder;
use crate::results::test_setup::TestSetup;
use crate::settings::Settings;
use anyhow::{Result, anyhow, ensure};
use grade::{Options, Rubric};
use std::ffi::OsString;

/// The options for one run of `grade folder`, including those that the results folder remembers.
pub struct Configuration {
    pub settings: Settings,
    /// The parsed form of the settings after `--`, with the rubric of `setup`.
    pub options: Options,
    pub setup: TestSetup,
}

/// The settings that a results folder remembers.
#[derive(Default)]
pub struct StoredSettings {
    /// The settings of the previous run, if it stored any.
    previous: Option<Settings>,
    /// The settings that apply unless the command line changes them.
    defaults: Settings,
    has_graded: bool,
}

impl StoredSettings {
    /// Reads the settings from wherever the release that wrote the folder kept them. `listed_part`
    /// comes from the journal.
    pub fn read(
        results: Option<&ResultsFolder>,
        arguments: &Arguments,
        listed_part: Option<String>,
    ) -> Result<StoredSettings> {
        let Some(results) = results else {
            return Ok(StoredSettings::default());
        };
        let mut previous = results.read_settings()?;
        let mut defaults = previous.clone().unwrap_or_default();
        defaults.grader = recall_grader_args(results, &defaults, arguments, listed_part)?;
        if let Some(previous) = &mut previous {
            previous.grader = defaults.grader.clone();
            // Until the first grading, the rubric's policy applies, so adopting it is no change.
            if !results.has_graded() && !arguments.list {
                previous.adopt_course_policy();
            }
        }
        // The releases that stored no rubric always graded the latest attempt, and their grades
        // must stay.
        if results.has_grades_without_rubric() {
            defaults.attempt.get_or_insert(AttemptRule::Latest);
        }
        // The releases that stored no settings had no late penalty by default.
        if results.has_grades_without_settings() {
            defaults.late_rule.get_or_insert(false);
        }
        Ok(StoredSettings {
            previous,
            defaults,
            has_graded: results.has_graded(),
        })
    }

    /// Returns the lines that say how `settings` differ from the previous run's.
    pub fn describe_changes(&self, settings: &Settings) -> Vec<String> {
        let Some(previous) = &self.previous else {
            return Vec::new();
        };
        let old = previous.values_by_option();
        format_changes("settings", "not set", &old, &settings.values_by_option())
    }

    /// Records in the `journal` the previous deadline, and whether `settings` change the rules.
    pub fn record_changes(
        &self,
        settings: &Settings,
        arguments: &Arguments,
        journal: &mut Journal,
    ) -> Result<()> {
        let Some(previous) = &self.previous else {
            return Ok(());
        };
        if let Some(deadline) = previous.late_policy().ok().and_then(|old| old.deadline) {
            let seconds = deadline.timestamp().as_second();
            journal.earlier_deadlines.insert(seconds);
        }
        if !self.has_graded {
            return Ok(());
        }

        let policy = settings.late_policy()?;
        // An invalid stored deadline or zone is being replaced in this run.
        let old_policy = previous.late_policy().or_else(|_| settings.late_policy())?;
        let graded_limits = &mut journal.graded_time_limits;
        // Releases up to c48ba3b0 did not record the limits with which they graded.
        if graded_limits.is_empty() {
            graded_limits.insert(old_policy.time_limits());
        }
        // Limits that were given up can come back with an old command from the shell's history.
        let has_returned = policy.time_limits() != old_policy.time_limits()
            && graded_limits.contains(&policy.time_limits());
        if arguments.retest
            || settings.attempt != previous.attempt
            || policy.is_stricter_than(&old_policy) && !has_returned
            || settings.grader.scoring_options() != previous.grader.scoring_options()
        {
            journal.rules_revision += 1;
        }
        Ok(())
    }
}

impl Configuration {
    /// Combines the command line with the remembered options, and prints the settings. They are
    /// printed before they are validated, because a remembered one may be the cause of an error.
    pub fn resolve(
        arguments: &Arguments,
        results: Option<&ResultsFolder>,
        stored: &StoredSettings,
        console: &mut Console<'_>,
    ) -> Result<Configuration> {
        let mut setup = match results {
            Some(results) => TestSetup::read(results)?,
            None => TestSetup::new(),
        };
        let mut remembered = stored.defaults.clone();
        if arguments.forgets("first-seed") {
            setup.first_seed = None;
        }
        // The class keeps the seed of its first grading, so any other seed lasts for one run.
        if let Some(seed) = setup.first_seed
            && remembered.grader.get("first-seed") != Some(&seed.to_string())
        {
            remembered.grader.forget("first-seed");
        }
        let mut settings = arguments.apply_to(remembered)?;
        if !arguments.list {
            settings.adopt_course_policy();
        }
        if arguments.retest {
            setup.rubric = crate::course::rubric();
        }

        let description = settings.describe();
        if !description.is_empty() {
            console.print_line(format!("Settings: {description}"))?;
        }
        let options = validate_grader_args(&settings.grader, &setup.rubric)
            .map_err(|error| mention_remembered_options(error, &settings.grader, arguments))?;
        if let Some(results) = results {
            legacy_folder::check_legacy_options_are_repeated(results, &settings, arguments)?;
            check_same_lab_part(results, arguments, &options)?;
        }
        for note in options.notes_for_staff() {
            console.print(&format!("{note}\n"))?;
        }
        for warning in sandbox::missing_protections(sandbox::ProcessKind::Test) {
            console.print_line(format!("warning: {warning}"))?;
        }
        Ok(Configuration {
            settings,
            options,
            setup,
        })
    }

    /// Returns the first seed, unless it has yet to be derived from the class's solutions.
    pub fn first_seed(&self) -> Option<u64> {
        match self.settings.grader.get("first-seed") {
            Some(_) => Some(self.options.first_seed),
            None => self.setup.first_seed,
        }
    }
}

/// Returns the options after `--` that the results folder remembers. Releases up to c48ba3b0 did
/// not keep them with the other `settings`.
fn recall_grader_args(
    results: &ResultsFolder,
    settings: &Settings,
    arguments: &Arguments,
    listed_part: Option<String>,
) -> Result<GraderArgs> {
    if results.has_grader_args_in_settings() {
        return Ok(settings.grader.clone());
    }
    let words = match (results.read_grader_args(), listed_part) {
        (Ok(Some(words)), _) => words,
        (Ok(None), Some(part)) => vec![OsString::from("--part"), part.into()],
        (Err(error), _) if arguments.options.is_empty() => return Err(error),
        _ => Vec::new(),
    };
    GraderArgs::parse(&words)
}

fn validate_grader_args(args: &GraderArgs, rubric: &Rubric) -> Result<Options> {
    let options = parse_options(&args.to_words())?.with_rubric(rubric.clone());
    options.validate()?;
    options.validate_platform()?;
    Ok(options)
}

/// Adds to an `error` about the options after `--` that some of them were not typed in this run.
fn mention_remembered_options(
    error: anyhow::Error,
    args: &GraderArgs,
    arguments: &Arguments,
) -> anyhow::Error {
    let typed = GraderArgs::parse(&arguments.options).unwrap_or_default();
    let message = format!("{error:#}");
    let is_cause = |name: &&str| {
        typed.iter().all(|(other, _)| other != *name) && message.contains(&format!("--{name}"))
    };
    let Some(name) = args.iter().map(|(name, _)| name).find(is_cause) else {
        return error;
    };
    let first_line = message.lines().next().unwrap_or_default();
    anyhow!(
        "{}. The results folder remembers --{name}. To reset it, pass --forget {name}.",
        first_line.trim_end_matches('.')
    )
}

/// Fails if the results folder has graded another part of the lab, because that part's corrections
/// and deadline would be applied to this one.
fn check_same_lab_part(
    results: &ResultsFolder,
    arguments: &Arguments,
    options: &Options,
) -> Result<()> {
    let Ok(Some(words)) = results.read_grader_args() else {
        return Ok(());
    };
    let part = options.part;
    let graded_part = match GraderArgs::parse(&words)?.get("part") {
        Some(name) => name.parse().unwrap_or(part),
        None => parse_options(&[])?.part,
    };
    ensure!(
        graded_part == part || arguments.forgets("part"),
        "The results folder belongs to Lab {graded_part}, but this run is for Lab {part}. Name a \
         new folder with --out. If {graded_part} was a mistake, pass --forget part, which keeps \
         the corrections and the deadline."
    );
    Ok(())
}
