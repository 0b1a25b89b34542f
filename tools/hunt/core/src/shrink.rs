//! Shrinks a failing trial to a simpler one that fails in the same way.

use crate::batch::{FailedTrial, TrialBatch};
use crate::scenario::Scenario;
use crate::signature::FailureSignature;
use crate::trial::{FinishedTrial, Trial};
use cluster::Steps;
use harness::{Failure, Strategy};
use std::mem::discriminant;
use std::slice::from_ref;
use std::time::{Duration, Instant};

/// The number of seeds to try for each candidate scenario. Changing a scenario also changes the
/// order in which threads run, so even a scenario that can fail does so with only some seeds.
const SEEDS_PER_CANDIDATE: u64 = 60;

/// Shrinking no longer pays once this many trials have not made the scenario a tenth smaller.
const MAX_TRIALS_WITHOUT_GAIN: u64 = 5 * SEEDS_PER_CANDIDATE;

/// Shrinking never makes the fault phase shorter than this.
const MIN_SHRUNK_DURATION_MS: u64 = 500;

/// How much simulation an idle machine is assumed to get done in one second of shrinking. The unit
/// is that of [`Scenario::work`], which is simulated milliseconds times servers.
const SIMULATED_WORK_PER_SECOND: u64 = 3_000_000;

/// The simulated time that a trial needs in addition to its fault phase.
const TRIAL_OVERHEAD_MS: u64 = 4000;

/// A source of the current time. Tests substitute one that they control.
pub(crate) type Clock<'a> = &'a (dyn Fn() -> Instant + Sync);

/// A failure that a search found, before and after shrinking.
#[derive(Clone, Debug)]
pub struct Finding {
    /// The trial in which the failure was first found.
    pub first: Trial,
    /// The simplest trial that is known to fail in the same way.
    pub smallest: Trial,
    /// The failure of `smallest`.
    pub failure: Failure,
}

impl Finding {
    /// Creates a finding that has not been shrunk.
    pub fn new(trial: Trial, failure: Failure) -> Finding {
        Finding {
            first: trial.clone(),
            smallest: trial,
            failure,
        }
    }
}

/// Looks for simpler versions of a failure.
///
/// Its budget is an amount of simulated time instead of real time, so a busy machine reaches the
/// same result as an idle one.
pub(crate) struct Shrinker<'a> {
    pub(crate) workers: usize,
    /// The remaining budget, in the unit of [`Scenario::work`]. See [`Shrinker::add_budget`].
    pub(crate) work_left: u64,
    /// The real time at which shrinking stops, even if some budget is left.
    pub(crate) deadline: Instant,
    pub(crate) clock: Clock<'a>,
    pub(crate) run_trial: &'a (dyn Fn(&Trial) -> FinishedTrial + Sync),
}

impl Shrinker<'_> {
    /// Adds to `work_left` the work that an idle machine does in about `time`.
    pub(crate) fn add_budget(&mut self, time: Duration) {
        let work = (time.as_secs_f64() * SIMULATED_WORK_PER_SECOND as f64) as u64;
        self.work_left = self.work_left.saturating_add(work);
    }

    /// Whether work is left, and the deadline has not passed yet.
    pub(crate) fn has_time_left(&self) -> bool {
        self.work_left > 0 && (self.clock)() < self.deadline
    }

    /// Ends the fault phase as early as possible without changing the seed.
    ///
    /// With the same seed, a shorter trial is identical to a longer one until its faults end. A
    /// binary search with one trial per step therefore finds the moment at which the damage is
    /// done.
    pub(crate) fn shorten_fault_phase(&mut self, finding: &mut Finding) {
        let mut passing_millis = 0;
        while finding.smallest.scenario.millis - passing_millis > MIN_SHRUNK_DURATION_MS
            && self.has_time_left()
        {
            let millis = passing_millis.midpoint(finding.smallest.scenario.millis);
            let candidate = finding
                .smallest
                .scenario
                .shortened_to(millis.max(MIN_SHRUNK_DURATION_MS));
            if !self.try_candidates(finding, from_ref(&candidate), 1) {
                passing_millis = candidate.millis;
            }
        }
    }

    /// Replaces `finding.smallest` with simpler and simpler trials.
    pub(crate) fn shrink(&mut self, finding: &mut Finding) {
        // Many simplifications fail with the same seed, so they cost only one trial each.
        self.shrink_with_seeds(finding, 1);
        self.shrink_with_seeds(finding, SEEDS_PER_CANDIDATE);
    }

    /// Tries each candidate with `seed_count` seeds, until none reproduces the failure or shrinking
    /// no longer pays.
    ///
    /// After a success, the search continues at the same position among the new candidates, because
    /// the earlier ones have just been tried.
    fn shrink_with_seeds(&mut self, finding: &mut Finding, seed_count: u64) {
        let mut size_at_last_gain = finding.smallest.scenario.size();
        let mut trials_without_gain = 0;
        let mut position = 0;
        let mut consecutive_misses = 0;
        let mut candidates = finding.smallest.scenario.shrink_candidates();
        while consecutive_misses < candidates.len()
            && trials_without_gain < MAX_TRIALS_WITHOUT_GAIN
            && self.has_time_left()
        {
            position %= candidates.len();
            let candidate = from_ref(&candidates[position]);
            if self.try_candidates(finding, candidate, seed_count) {
                candidates = finding.smallest.scenario.shrink_candidates();
                consecutive_misses = 0;
            } else {
                position += 1;
                consecutive_misses += 1;
                trials_without_gain += seed_count;
            }
            let size = finding.smallest.scenario.size();
            if size <= size_at_last_gain - size_at_last_gain / 10 {
                size_at_last_gain = size;
                trials_without_gain = 0;
            }
        }
    }

    /// Tries to replace the random faults with one of `scripts`, and returns whether that worked.
    /// This needs many seeds, because steps happen at fixed times, whatever the servers are doing.
    pub(crate) fn try_scripts(&mut self, finding: &mut Finding, scripts: &[Scenario]) -> bool {
        let seed_count = MAX_TRIALS_WITHOUT_GAIN / scripts.len().max(1) as u64;
        self.try_candidates(finding, scripts, seed_count)
    }

    /// If one of `candidates` reproduces the failure with one of `seed_count` seeds, stores its
    /// trial in `finding` and returns true. Each seed is tried on all candidates before the next.
    fn try_candidates(
        &mut self,
        finding: &mut Finding,
        candidates: &[Scenario],
        seed_count: u64,
    ) -> bool {
        let candidate_count = candidates.len() as u64;
        let Some(work_per_trial) = candidates.iter().map(Scenario::work).max() else {
            return false;
        };
        let affordable_trials = self.work_left.div_ceil(work_per_trial);
        let batch = TrialBatch {
            workers: self.workers,
            max_trials: affordable_trials.min(seed_count * candidate_count),
            has_time_left: &|| (self.clock)() < self.deadline,
        };
        // Start with the same seed, which is likely to fail again if the change was irrelevant.
        let make_trial = |number| Trial {
            seed: finding.smallest.seed.wrapping_add(number / candidate_count),
            scenario: candidates[(number % candidate_count) as usize].clone(),
        };
        let signature = FailureSignature::new(&finding.failure);
        let run_trial = |trial: &Trial| {
            let failure = (self.run_trial)(trial).failure;
            failure.filter(|failure| FailureSignature::new(failure) == signature)
        };
        let failed = batch
            .run_until_failure(&make_trial, &run_trial, &|_| ())
            .failure;
        // Trials after the failed one do not count, because their number depends on timing.
        let counted_trials = failed
            .as_ref()
            .map_or(batch.max_trials, |failed| failed.number + 1);
        let work = counted_trials * work_per_trial;
        self.work_left = self.work_left.saturating_sub(work);
        let Some(FailedTrial { trial, failure, .. }) = failed else {
            return false;
        };
        finding.smallest = trial;
        finding.failure = failure;
        true
    }
}

impl Scenario {
    /// Estimates the work of a trial, as the simulated milliseconds of all servers together.
    fn work(&self) -> u64 {
        (self.millis + TRIAL_OVERHEAD_MS) * self.servers.max(1) as u64
    }

    /// Estimates how much there is to read in a trial. Only ratios of sizes have a meaning.
    fn size(&self) -> u64 {
        let causes = self.clients + self.faults.len() + self.steps.as_slice().len();
        self.millis * (self.servers * (1 + causes)) as u64
    }

    /// Returns this scenario with a shorter fault phase, and without the steps that follow it.
    fn shortened_to(&self, millis: u64) -> Scenario {
        let end = Duration::from_millis(millis);
        Scenario {
            millis,
            steps: self.steps.filter(|step| step.at < end),
            ..self.clone()
        }
    }

    /// Returns the scenarios that differ from this one by a single simplification. The most
    /// useful ones come first.
    pub fn shrink_candidates(&self) -> Vec<Scenario> {
        let mut candidates = Vec::new();
        let mut add_candidate = |simplify: &dyn Fn(&mut Scenario)| {
            let mut candidate = self.clone();
            simplify(&mut candidate);
            candidates.push(candidate);
        };

        // A shorter trial comes first, because it makes all later attempts cheaper.
        if self.millis > MIN_SHRUNK_DURATION_MS {
            let millis = (self.millis / 2).max(MIN_SHRUNK_DURATION_MS);
            add_candidate(&|scenario| *scenario = self.shortened_to(millis));
        }
        for fault in &self.faults {
            add_candidate(&|scenario| scenario.faults.retain(|other| other != fault));
        }
        for steps in step_lists_with_omissions(&self.steps) {
            add_candidate(&|scenario| scenario.steps = steps.clone());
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
        if self.strategy != Strategy::Uniform {
            add_candidate(&|scenario| scenario.strategy = Strategy::Uniform);
        }
        candidates
    }
}

/// Returns shorter versions of `steps` for the shrinker to try.
///
/// The first versions each omit all steps of one kind. The later ones omit a half of the steps, a
/// quarter and so on, down to a single step, as in delta debugging.
fn step_lists_with_omissions(steps: &Steps) -> Vec<Steps> {
    let mut lists: Vec<Steps> = Vec::new();
    let mut add = |list: Steps| {
        if !lists.contains(&list) {
            lists.push(list);
        }
    };
    for step in steps.as_slice() {
        let kind = discriminant(&step.act);
        add(steps.filter(|other| discriminant(&other.act) != kind));
    }
    let step_count = steps.as_slice().len();
    let mut chunk_size = step_count;
    while chunk_size > 1 {
        chunk_size = chunk_size.div_ceil(2);
        for start in (0..step_count).step_by(chunk_size) {
            add(steps.without(&(start..start + chunk_size)));
        }
    }
    lists
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn steps_are_removed_by_kind_and_then_in_chunks() {
        let steps: Steps = "1 crash 0; 2 heal; 3 crash 1; 4 heal".parse().unwrap();
        let lists: Vec<String> = step_lists_with_omissions(&steps)
            .iter()
            .map(Steps::to_string)
            .collect();
        assert_eq!(
            lists[..5],
            [
                "2 heal; 4 heal",
                "1 crash 0; 3 crash 1",
                "3 crash 1; 4 heal",
                "1 crash 0; 2 heal",
                "2 heal; 3 crash 1; 4 heal",
            ]
        );
        assert_eq!(lists.len(), 8);
    }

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
