//! A diagnosis must be true of the bug, in any design and however much of the recording is left.
//! The events and traces must account for everything that was recorded in their scope.

mod bugs;

use crate::context::Context;
use crate::failure::TEST_FAILURE_PREFIX;
use crate::lab_tools::compile_tests;
use crate::output::{Output, compile_regex};
use crate::workspace::enter_copy_of;
use anyhow::{Result, bail, ensure};
use bugs::{BUGS, Bug};
use std::fmt;

/// The number of random designs for each bug.
const SAMPLE_SEED_COUNT: u64 = 4;
const SOAK_SEED_COUNT: u64 = 24;
/// The seeds for the plain design. They are fixed, because a rate in a few runs varies by chance.
const PLAIN_SEEDS: [u64; 3] = [7, 8, 9];

/// The parts of the recording that can overflow, as `record` names them.
const BUFFERS: [&str; 3] = ["rpcs", "payloads", "events"];
const DROPPED_PERCENTAGES: [u64; 5] = [10, 30, 50, 70, 90];

const DIAGNOSIS_PREFIX: &str = "Why: ";
/// The lines with which `report` answers `REPORT_VERIFY_EVENTS`.
const VERIFIED_PREFIX: &str = "verified events: ";
const UNFAITHFUL_PREFIX: &str = "unfaithful events: ";
/// The starts of the notes that say what the lab does not know.
const CAVEATS: [&str; 2] = [
    "either Raft or the key/value service",
    "either Raft did not deliver",
];

pub fn check_sample(context: &Context<'_>) -> Result<()> {
    check(context, 1, SAMPLE_SEED_COUNT)
}

pub fn check_many(context: &Context<'_>) -> Result<()> {
    let seed_count = context.settings.seed_count.unwrap_or(SOAK_SEED_COUNT);
    check(context, context.settings.first_seed, seed_count)
}

fn check(context: &Context<'_>, first_seed: u64, seed_count: u64) -> Result<()> {
    enter_copy_of(context, "right/switches")?;
    context.shell.set_var("LAB_PICTURE", "0");
    for package in ["raft", "kvraft"] {
        compile_tests(context, &["-p", package, "--test", "test_test"])?;
    }
    let mut problems = Vec::new();
    // The seed decides the design, so each bug gets seeds of its own.
    let mut seeds = first_seed..;
    let mut truncation_count = 0;
    let mut has_lost_diagnosis = false;
    let mut verified_count = 0;
    println!("  failures with a diagnosis:");
    for bug in BUGS {
        let mut plain = Tally::default();
        for seed in PLAIN_SEEDS {
            let command = format!("PLAIN_DESIGN=1 {}", test_command(bug, seed));
            plain.run(context, bug, &command)?;
        }
        if 2 * plain.diagnosed_count <= plain.failed_count {
            let name = bug.name;
            problems.push(format!("{name}: only {plain} in the plain design"));
        }

        let mut random = Tally::default();
        let mut truncated = Tally::default();
        for seed in seeds.by_ref().take(seed_count as usize) {
            let command = test_command(bug, seed);
            let Some(whole) = random.run(context, bug, &command)? else {
                continue;
            };
            let buffer = select(&BUFFERS, truncation_count);
            let percent = select(&DROPPED_PERCENTAGES, truncation_count);
            truncation_count += 1;
            let command = format!("RECORD_DROP_OLDEST='{buffer} {percent}' {command}");
            let Some(partial) = truncated.run(context, bug, &command)? else {
                bail!("the failure did not replay: {command}");
            };
            for note in find_added_notes(&whole, &partial)? {
                problems.push(format!("added note: {note}\n    {command}"));
            }
        }
        has_lost_diagnosis |= truncated.diagnosed_count < random.diagnosed_count;
        let name = bug.name;
        println!("  {name:26} plain {plain}, random {random}, truncated {truncated}");
        for tally in [plain, random, truncated] {
            verified_count += tally.verified_count;
            problems.extend(tally.problems);
        }
    }
    ensure!(
        problems.is_empty(),
        "{}\nBefore you replay a failure, run: course/maintainers/survey change right/switches",
        problems.join("\n")
    );
    ensure!(has_lost_diagnosis, "RECORD_DROP_OLDEST had no effect");
    ensure!(verified_count > 0, "REPORT_VERIFY_EVENTS had no effect");
    println!("  {verified_count} recorded events are shown, covered by a row or counted");
    Ok(())
}

fn select<T: Copy>(choices: &[T], number: u64) -> T {
    choices[(number % choices.len() as u64) as usize]
}

fn test_command(bug: &Bug, seed: u64) -> String {
    let (package, test) = select(bug.tests, seed);
    format!(
        "REPORT_VERIFY_EVENTS=1 PLANTED_BUG={} LAB_SIM=1 LAB_SEED={seed} \
         cargo test -q -p {package} --test test_test -- --exact {test}",
        bug.name
    )
}

/// The results of several runs with one bug.
#[derive(Default)]
struct Tally {
    failed_count: usize,
    diagnosed_count: usize,
    /// The number of recorded events that the failures were found to account for.
    verified_count: usize,
    /// Each false statement, with the command that printed it.
    problems: Vec<String>,
}

impl Tally {
    /// Runs a test, and judges its output. Returns the message if the test failed.
    fn run(&mut self, context: &Context<'_>, bug: &Bug, command: &str) -> Result<Option<Output>> {
        let output = context.capture(context.bash(command))?;
        if output.is_success() {
            output.assert_contains(" 1 passed")?;
            return Ok(None);
        }
        let Some(start) = output.text.find(TEST_FAILURE_PREFIX) else {
            return Err(output.error(format!("this command explained no failure: {command}")));
        };
        // The summary at the end repeats the diagnosis.
        let message = output.text[start..].split("\nfailures:").next();
        let message = Output::from_text(message.unwrap_or_default());
        self.failed_count += 1;
        let true_diagnosis = compile_regex(&format!("^({})", bug.diagnoses))?;
        let names_step = message
            .text
            .lines()
            .any(|line| true_diagnosis.is_match(line));
        self.diagnosed_count +=
            usize::from(message.text_after(DIAGNOSIS_PREFIX).is_some() || names_step);
        if let Some(count) = message.text_after(VERIFIED_PREFIX) {
            self.verified_count += count.parse::<usize>()?;
        }
        for line in find_false_lines(bug, &message.text)? {
            self.problems.push(format!("{line}\n    {command}"));
        }
        Ok(Some(message))
    }
}

impl fmt::Display for Tally {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} of {}",
            self.diagnosed_count, self.failed_count
        )
    }
}

/// Returns the lines that name another bug, blame another package, are a second diagnosis, or say
/// that the events differ from the recording.
fn find_false_lines<'a>(bug: &Bug, message: &'a str) -> Result<Vec<&'a str>> {
    let true_diagnosis = compile_regex(&format!("^({})", bug.diagnoses))?;
    let own_path = compile_regex(&format!(r"\b{}/", bug.package))?;
    let mut diagnosis_count = 0;
    let mut false_lines = Vec::new();
    for line in message.lines() {
        let is_true = if let Some(summary) = line.strip_prefix(DIAGNOSIS_PREFIX) {
            diagnosis_count += 1;
            diagnosis_count == 1 && true_diagnosis.is_match(summary)
        } else if let Some(summary) = line.strip_prefix("Also seen: ") {
            true_diagnosis.is_match(summary)
        } else if let Some(place) = line.strip_prefix("  look in: ") {
            own_path.is_match(place)
        } else {
            !line.starts_with(UNFAITHFUL_PREFIX)
        };
        if !is_true {
            false_lines.push(line);
        }
    }
    Ok(false_lines)
}

/// Returns the notes that a diagnosis has only if the recording is truncated. A checker may move on
/// to a later occurrence of its bug, so the numbers are left out.
fn find_added_notes(whole: &Output, truncated: &Output) -> Result<Vec<String>> {
    if whole.text_after(DIAGNOSIS_PREFIX) != truncated.text_after(DIAGNOSIS_PREFIX) {
        return Ok(Vec::new());
    }
    let number = compile_regex("(at least )?[0-9]+")?;
    let list_notes = |message: &Output| {
        let unwrapped = message.text.replace("\n        ", " ");
        let notes = unwrapped
            .lines()
            .filter_map(|line| line.strip_prefix("  note: "));
        Vec::from_iter(notes.map(|note| number.replace_all(note, "N").into_owned()))
    };
    let supported = list_notes(whole);
    let mut added = list_notes(truncated);
    added.retain(|note| !supported.contains(note) && !CAVEATS.iter().any(|c| note.starts_with(c)));
    Ok(added)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn other_bugs_other_packages_and_second_diagnoses_are_false() {
        let bug = Bug {
            name: "",
            package: "raft",
            tests: &[],
            diagnoses: "double vote",
        };
        let true_lines = "Why: double vote.\n  look in: Raft (raft/src)\nAlso seen: double vote.\n";
        for (before, line) in [
            ("", "Why: lost entry."),
            (true_lines, "Why: double vote."),
            (true_lines, "Also seen: lost entry."),
            (true_lines, "unfaithful events: 3 events have no row"),
            (true_lines, "  look in: the server (kvraft/src)"),
        ] {
            let message = format!("{before}{line}");
            assert_eq!(find_false_lines(&bug, &message).unwrap(), [line]);
        }
    }
}
