//! Keeps a failure until it looks fixed.
//!
//! The pass of a seed that failed proves little, because a wrong fix changes the run too. So a
//! failure is forgotten only after a *recheck*, in which further seeds of its test pass as well.

use crate::summary;
use anyhow::Result;
use harness::{
    FailureFrequency, FailureMemory, FailureSummary, OrderedRunner, RememberedFailure, RunKind,
    SeedResult, TestBinary, TestOutcome,
};
use lab::LabPart;
use std::time::Duration;

/// The CPU time that the rechecks of one command share.
const TOTAL_RECHECK_CPU_TIME: Duration = Duration::from_secs(5);

/// How many further seeds a recheck tries at most.
const MAX_RECHECK_SEEDS: u32 = 200;

/// The same for a failure that every seed had. Such a failure is usually code that was missing.
const MAX_RECHECK_SEEDS_IF_ALL_FAILED: u32 = 10;

/// How many further seeds must fail before a new failure counts as one that every seed has.
const FREQUENCY_SAMPLE_SEEDS: u32 = 3;

/// How long to wait for each of those seeds.
const FREQUENCY_SAMPLE_TIMEOUT: Duration = Duration::from_secs(2);

/// A remembered failure, with its share of the time for rechecks.
#[derive(Clone, Debug)]
pub struct Recheck {
    pub failure: RememberedFailure,
    pub cpu_budget: Duration,
}

/// Remembers, rechecks and forgets the failures of one command.
pub struct FailureTracker<'a> {
    pub runner: &'a OrderedRunner,
    pub memory: FailureMemory,
    /// The command that the user ran, without its seed.
    command: String,
    /// The first of the tests that the command selects.
    first_test: &'static str,
}

impl<'a> FailureTracker<'a> {
    /// Creates the tracker for `make TARGET LAB=SELECTION`.
    pub fn new(
        runner: &'a OrderedRunner,
        target: &str,
        selection: Option<LabPart>,
    ) -> FailureTracker<'a> {
        let mut words = runner.variable_settings();
        words.push(format!("make {target}"));
        words.extend(selection.map(|part| format!("LAB={part}")));
        FailureTracker {
            runner,
            memory: FailureMemory::open(),
            command: words.join(" "),
            first_test: selection.unwrap_or(LabPart::Lab2).tests()[0].function,
        }
    }

    /// Returns the tests' failures that happened with the current variables, oldest first.
    pub fn failures(&self) -> Vec<RememberedFailure> {
        let variables = self.runner.variable_settings();
        let mut failures = self.memory.failures();
        failures.retain(|failure| failure.kind != RunKind::Hunt && failure.variables == variables);
        failures
    }

    /// Remembers a test that has just failed. If the failure is new, this returns it, so that the
    /// caller can show it first and then call [`sample_frequency`](Self::sample_frequency).
    pub fn remember(&self, kind: RunKind, outcome: &TestOutcome) -> Option<RememberedFailure> {
        let FailureSummary { message, seed, .. } = outcome.failure.as_ref()?;
        let mut failure = RememberedFailure::new(kind, &outcome.test, *seed);
        failure.headline = message.lines().next().unwrap_or_default().to_string();
        failure.variables = self.runner.variable_settings();
        failure.first_test = self.first_test.to_string();
        failure.search_command = self.command.clone();

        let has_explicit_seed = self.runner.explicit_seed().is_some();
        let update = plan_update(self.failures(), failure, has_explicit_seed);
        for old in &update.replaced {
            self.memory.forget(old);
        }
        self.memory.remember(&update.failure);
        update.is_new.then_some(update.failure)
    }

    /// Tries a few more seeds of a new failure, and remembers whether they all fail.
    pub fn sample_frequency(
        &self,
        binary: &TestBinary,
        mut failure: RememberedFailure,
    ) -> Result<()> {
        let may_run_other_seeds = self.memory.is_enabled() && self.runner.explicit_seed().is_none();
        let Some(seed) = failure.seed.filter(|_| may_run_other_seeds) else {
            return Ok(());
        };
        let seeds = seeds_after(seed, FREQUENCY_SAMPLE_SEEDS).collect();
        let timeout = Some(FREQUENCY_SAMPLE_TIMEOUT);
        let mut results = self.runner.search(binary, &failure.test, seeds, timeout)?;
        failure.frequency =
            match results.find(|result| !matches!(result, SeedResult::Failed { .. })) {
                None => FailureFrequency::EverySeed,
                Some(SeedResult::Passed { .. }) => FailureFrequency::SomeSeeds,
                Some(_) => FailureFrequency::Unknown,
            };
        self.memory.remember(&failure);
        Ok(())
    }

    /// Runs a failure's seed and further ones, and returns the first that fails. If all of them
    /// pass, the failure is forgotten.
    pub fn find_failing_seed(&self, binary: &TestBinary, recheck: &Recheck) -> Result<Option<u64>> {
        let mut failure = recheck.failure.clone();
        let test = &recheck.failure.test;
        let Some(old_seed) = failure.seed else {
            return Ok(None);
        };
        let mut seeds = vec![old_seed];
        seeds.extend(seeds_after(old_seed, max_seeds(&failure)));
        let mut passed = 0;
        let mut spent = Duration::ZERO;
        for result in self.runner.search(binary, test, seeds, None)? {
            match result {
                SeedResult::Passed { cpu_time } if !harness::was_interrupted() => spent += cpu_time,
                SeedResult::Failed { seed } if seed == old_seed => return Ok(Some(seed)),
                SeedResult::Failed { seed } => {
                    summary::print(&format!(
                        "{test} now passes with seed {old_seed}, but fails with seed {seed}.\n"
                    ));
                    failure.seed = Some(seed);
                    failure.frequency = FailureFrequency::SomeSeeds;
                    self.memory.remember(&failure);
                    return Ok(Some(seed));
                }
                _ => return Ok(None),
            }
            passed += 1;
            if passed > 1 && spent >= recheck.cpu_budget {
                break;
            }
        }
        self.memory.forget(&failure);
        summary::print(&format!(
            "{test} failed before, and has now passed {passed} runs in a row.\n"
        ));
        Ok(None)
    }

    /// Forgets the real-time failures of the tests that have now passed in real time. Such a
    /// failure has no seed, and a recheck would take minutes, so this prints the command for one.
    pub fn forget_real_time_failures(&self, binary: &TestBinary, outcomes: &[TestOutcome]) {
        for failure in self.failures() {
            let test = &failure.test;
            let is_pass =
                |outcome: &TestOutcome| outcome.test == *test && outcome.failure.is_none();
            if failure.kind == RunKind::RealTime && outcomes.iter().any(is_pass) {
                self.memory.forget(&failure);
                summary::print(&format!(
                    "note: {test} failed before. If that bug was rare, repeat the test:\n  \
                     LAB_RUNS=20 LAB_JOBS=auto cargo test -p {} {test}\n",
                    binary.package
                ));
            }
        }
    }
}

/// How a test's failure changes the memory.
struct MemoryUpdate {
    /// The failures to forget.
    replaced: Vec<RememberedFailure>,
    /// The failure to remember.
    failure: RememberedFailure,
    /// Whether the frequency of `failure` has yet to be sampled.
    is_new: bool,
}

/// Combines a test's latest `failure` with those that are already `remembered`.
fn plan_update(
    remembered: Vec<RememberedFailure>,
    mut failure: RememberedFailure,
    has_explicit_seed: bool,
) -> MemoryUpdate {
    let mut replaced = Vec::new();
    let mut is_new = true;
    for old in remembered {
        // A failure that every seed has does not depend on the build.
        let is_same_build =
            old.kind == failure.kind || old.frequency == FailureFrequency::EverySeed;
        if old.test != failure.test || !is_same_build {
            continue;
        }
        if old.frequency == FailureFrequency::SomeSeeds && has_explicit_seed {
            // The user's seed may have failed for another reason, so keep the rare one.
            failure = old;
            is_new = false;
            break;
        }
        replaced.push(old.clone());
        // An edit that breaks every seed does not make a rare bug in the same test go away.
        let is_unchanged = old.seed == failure.seed && old.headline == failure.headline;
        if old.frequency != FailureFrequency::EverySeed || (is_unchanged && is_new) {
            failure.frequency = old.frequency;
            is_new = false;
        }
    }
    MemoryUpdate {
        replaced,
        failure,
        is_new,
    }
}

/// Shares the time for rechecks among `failures`, in proportion to their numbers of seeds.
pub fn plan_rechecks(failures: Vec<RememberedFailure>) -> Vec<Recheck> {
    let total_seeds: u32 = failures.iter().map(max_seeds).sum();
    let time_per_seed = TOTAL_RECHECK_CPU_TIME / total_seeds.max(MAX_RECHECK_SEEDS);
    let to_recheck = |failure| Recheck {
        cpu_budget: time_per_seed * max_seeds(&failure),
        failure,
    };
    failures.into_iter().map(to_recheck).collect()
}

fn max_seeds(failure: &RememberedFailure) -> u32 {
    match failure.frequency {
        FailureFrequency::EverySeed => MAX_RECHECK_SEEDS_IF_ALL_FAILED,
        _ => MAX_RECHECK_SEEDS,
    }
}

fn seeds_after(seed: u64, count: u32) -> impl Iterator<Item = u64> {
    // A replay command cannot have the seed 0, which asks for a random one.
    (1..=count).map(move |offset| seed.wrapping_add(offset.into()).max(1))
}

#[cfg(test)]
mod tests {
    use super::*;
    use FailureFrequency::{EverySeed, SomeSeeds, Unknown};

    fn failure(seed: u64, frequency: FailureFrequency) -> RememberedFailure {
        let mut failure = RememberedFailure::new(RunKind::Quick, "test", Some(seed));
        failure.frequency = frequency;
        failure
    }

    fn budgets_in_millis(frequencies: &[FailureFrequency]) -> Vec<u128> {
        let failures = frequencies.iter().map(|frequency| failure(1, *frequency));
        let rechecks = plan_rechecks(failures.collect());
        rechecks
            .iter()
            .map(|recheck| recheck.cpu_budget.as_millis())
            .collect()
    }

    #[test]
    fn failures_share_five_seconds_and_one_that_every_seed_had_gets_little() {
        assert_eq!(budgets_in_millis(&[SomeSeeds]), [5000]);
        assert_eq!(budgets_in_millis(&[EverySeed]), [250]);
        assert_eq!(budgets_in_millis(&[SomeSeeds, Unknown]), [2500, 2500]);
        assert_eq!(budgets_in_millis(&[SomeSeeds, EverySeed]), [4761, 238]);
    }

    #[test]
    fn a_seed_that_the_user_chose_does_not_replace_a_rare_failure() {
        for (frequency, has_explicit_seed, kept_seed) in [
            (SomeSeeds, true, 1),
            (SomeSeeds, false, 2),
            (EverySeed, true, 2),
        ] {
            let remembered = vec![failure(1, frequency)];
            let update = plan_update(remembered, failure(2, Unknown), has_explicit_seed);
            assert_eq!(update.failure.seed, Some(kept_seed));
            assert_eq!(update.replaced.is_empty(), kept_seed == 1);
        }
    }

    #[test]
    fn a_failure_that_may_be_rare_is_not_sampled_again() {
        // A new sample could find that every seed fails, which would shorten the recheck.
        for (frequency, is_sampled) in [(SomeSeeds, false), (Unknown, false), (EverySeed, true)] {
            let update = plan_update(vec![failure(1, frequency)], failure(2, Unknown), false);
            assert_eq!(update.is_new, is_sampled, "{frequency:?}");
        }
    }
}
