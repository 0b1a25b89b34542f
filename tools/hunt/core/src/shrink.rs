//! Shrinks a failing trial to a simpler one that fails in the same way.

use crate::batch::{Clock, FailedTrial, TrialBatch};
use crate::scenario::Scenario;
use crate::signature::FailureSignature;
use crate::trial::{Trial, TrialOutcome};
use harness::Strategy;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Instant;

/// The number of seeds to try for each candidate scenario. Changing a scenario also changes the
/// order in which threads run, so even a scenario that can fail does so with only some seeds.
const SEEDS_PER_CANDIDATE: u64 = 60;

/// The number of seeds to try when faults are first replaced by scripted steps. More are needed
/// because steps happen at fixed times, whatever state the servers are in.
const SEEDS_FOR_SCRIPTED_CANDIDATE: u64 = 1000;

/// Shrinking never makes the fault phase shorter than this.
const MIN_SHRUNK_DURATION_MS: u64 = 500;

/// A failure that a search found, before and after shrinking.
#[derive(Clone, Debug)]
pub struct Failure {
    /// The trial in which the failure was first found.
    pub first: Trial,
    /// The simplest trial that is known to fail in the same way.
    pub smallest: Trial,
    /// The failure message of `smallest`.
    pub message: String,
}

/// Looks for simpler versions of a failure. All of its work shares one deadline.
pub(crate) struct Shrinker<'a> {
    pub(crate) workers: usize,
    pub(crate) deadline: Instant,
    pub(crate) clock: Clock<'a>,
    pub(crate) run_trial: &'a (dyn Fn(&Trial) -> TrialOutcome + Sync),
    /// A callback that receives the number of trials that shrinking has run so far.
    pub(crate) on_progress: &'a (dyn Fn(u64) + Sync),
    pub(crate) trial_count: AtomicU64,
}

impl Shrinker<'_> {
    /// Whether the deadline has not passed yet.
    pub(crate) fn has_time_left(&self) -> bool {
        (self.clock)() < self.deadline
    }

    /// Tries each of the `candidates` in turn. As soon as a candidate reproduces the failure, its
    /// trial is stored in `failure.smallest`, and shrinking starts again from that trial.
    pub(crate) fn shrink(&self, failure: &mut Failure, candidates: Vec<Scenario>) {
        let mut candidates = candidates.into_iter();
        while self.has_time_left()
            && let Some(candidate) = candidates.next()
        {
            if let Some(FailedTrial { trial, message }) = self.reproduce(failure, &candidate) {
                candidates = trial.scenario.shrink_candidates().into_iter();
                failure.smallest = trial;
                failure.message = message;
            }
        }
    }

    /// Looks for a seed with which `candidate` fails in the same way as `failure`.
    fn reproduce(&self, failure: &Failure, candidate: &Scenario) -> Option<FailedTrial> {
        let has_steps = |scenario: &Scenario| !scenario.steps.as_slice().is_empty();
        let introduces_steps = has_steps(candidate) && !has_steps(&failure.smallest.scenario);
        let batch = TrialBatch {
            workers: self.workers,
            max_trials: if introduces_steps {
                SEEDS_FOR_SCRIPTED_CANDIDATE
            } else {
                SEEDS_PER_CANDIDATE
            },
            deadline: self.deadline,
            clock: self.clock,
        };
        // Start with the same seed, which is likely to fail again if the change was irrelevant.
        let make_trial = |number| Trial {
            seed: failure.smallest.seed.wrapping_add(number),
            scenario: candidate.clone(),
        };
        let signature = FailureSignature::from_message(&failure.message);
        let run_trial = |trial: &Trial| {
            let message = (self.run_trial)(trial).failure;
            self.trial_count.fetch_add(1, Ordering::Relaxed);
            message.filter(|message| FailureSignature::from_message(message) == signature)
        };
        let on_pass = |_| (self.on_progress)(self.trial_count.load(Ordering::Relaxed));
        batch
            .run_until_failure(&make_trial, &run_trial, &on_pass)
            .failure
    }
}

impl Scenario {
    /// Returns the scenarios that differ from this one by a single simplification. Those that make
    /// a failure easiest to understand come first.
    pub fn shrink_candidates(&self) -> Vec<Scenario> {
        let mut candidates = Vec::new();
        let mut add_candidate = |simplify: &dyn Fn(&mut Scenario)| {
            let mut candidate = self.clone();
            simplify(&mut candidate);
            candidates.push(candidate);
        };

        for fault in &self.faults {
            add_candidate(&|scenario| scenario.faults.retain(|other| other != fault));
        }
        // Try removing half of the steps at once before removing them one by one.
        let step_count = self.steps.as_slice().len();
        let halves = [0..step_count / 2, step_count / 2..step_count];
        let halves = halves.into_iter().filter(|half| half.len() > 1);
        for removed in halves.chain((0..step_count).map(|i| i..i + 1)) {
            add_candidate(&|scenario| scenario.steps = self.steps.without(&removed));
        }
        // An odd cluster never becomes even, because a grader may use only odd ones.
        let removable_servers: &[usize] = if self.servers.is_multiple_of(2) {
            &[2, 1]
        } else {
            &[2]
        };
        for removed in removable_servers {
            let remaining = self.servers.saturating_sub(*removed);
            if remaining >= 3 && self.steps.check_server_numbers(remaining).is_ok() {
                add_candidate(&|scenario| scenario.servers = remaining);
            }
        }
        if self.clients > 1 {
            add_candidate(&|scenario| scenario.clients = 1);
        }
        if self.snapshots_at.is_some() {
            add_candidate(&|scenario| scenario.snapshots_at = None);
        }
        if self.millis > MIN_SHRUNK_DURATION_MS {
            let millis = (self.millis / 2).max(MIN_SHRUNK_DURATION_MS);
            add_candidate(&|scenario| scenario.millis = millis);
        }
        if self.strategy != Strategy::Uniform {
            add_candidate(&|scenario| scenario.strategy = Strategy::Uniform);
        }
        candidates
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn shrink_candidates_differ_and_can_remove_every_fault() {
        for seed in 1..1000 {
            let scenario = Scenario::generate(seed, true);
            let candidates = scenario.shrink_candidates();
            assert!(!candidates.contains(&scenario));
            for fault in &scenario.faults {
                assert!(candidates.iter().any(|other| !other.has_fault(*fault)));
            }
        }
    }
}
