//! Searches for a failing trial, and then shrinks it. The caller supplies the code that runs a
//! trial.

use crate::batch::{FailedTrial, TrialBatch};
use crate::scenario::Scenario;
use crate::shrink::{Clock, Finding, Shrinker};
use crate::signature::FailureSignature;
use crate::trial::{FinishedTrial, Trial};
use harness::{Failure, FailureKind};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// The settings of a search for a failing trial.
#[derive(Clone, Debug)]
pub struct Search {
    /// The seed of the first trial. Later trials use consecutive seeds.
    pub first_seed: u64,
    /// How long to search for a failing trial.
    pub time: Duration,
    /// How long to spend shrinking a failure, in addition to `time`. This is converted to an amount
    /// of simulated work, so shrinking can take longer on a busy machine.
    /// `make hunt` and [`Search::find_for_grading`] also enforce it in real time.
    pub shrinking: Duration,
    /// The number of trials to run in parallel.
    pub workers: usize,
    /// Whether generated scenarios may enable snapshots.
    pub snapshots: bool,
    /// The scenario for all trials. If `None`, each trial's scenario is generated from its seed.
    pub scenario: Option<Scenario>,
}

/// The result of a search.
#[derive(Clone, Debug, Default)]
pub struct FinishedSearch {
    /// The number of trials that passed before one failed or the time ran out.
    pub runs: u64,
    /// The time that those trials took, which does not include shrinking.
    pub took: Duration,
    /// The trials' warnings, with one example of each kind. They are joined by a newline and
    /// "warning: ", so the caller has to print that prefix only once, at the start.
    pub warning: Option<String>,
    /// The failure, or `None` if all trials passed.
    pub finding: Option<Finding>,
}

impl Search {
    /// Runs trials with three, five or seven servers until one fails or the time runs out, and then
    /// shrinks any failure.
    ///
    /// `run_trial` is called from several threads at once.
    pub fn find_for_grading(
        &self,
        run_trial: &(dyn Fn(&Trial) -> FinishedTrial + Sync),
    ) -> FinishedSearch {
        let clock = &Instant::now;
        let mut result = self.find_failure(
            u64::MAX,
            Scenario::generate_for_grading,
            run_trial,
            &|_| (),
            clock,
        );
        if let Some(finding) = &mut result.finding {
            self.shrink_failure(finding, run_trial, &|_| Vec::new(), clock, self.shrinking);
        }
        result
    }

    /// Like [`Search::find_failure`], but a trial that is merely too slow does not end the search.
    /// The first such trial goes to `on_slow` at once, and is the result if no other trial fails.
    pub(crate) fn find_worst_failure(
        &self,
        max_runs: u64,
        run_trial: &(dyn Fn(&Trial) -> FinishedTrial + Sync),
        on_pass: &(dyn Fn(u64) + Sync),
        on_slow: &(dyn Fn(&Finding) + Sync),
        clock: Clock<'_>,
    ) -> FinishedSearch {
        let slow_trial = OnceLock::new();
        let run_despite_slowness = |trial: &Trial| {
            let mut outcome = run_trial(trial);
            if let Some(failure) = outcome
                .failure
                .take_if(|failure| failure.kind == FailureKind::Slow)
            {
                slow_trial.get_or_init(|| {
                    let finding = Finding::new(trial.clone(), failure);
                    on_slow(&finding);
                    finding
                });
            }
            outcome
        };
        let mut result = self.find_failure(
            max_runs,
            Scenario::generate,
            &run_despite_slowness,
            on_pass,
            clock,
        );
        if result.finding.is_none()
            && let Some(finding) = slow_trial.into_inner()
        {
            result.runs = finding.first.seed.wrapping_sub(self.first_seed);
            result.finding = Some(finding);
        }
        result
    }

    /// Shrinks `finding`, and gives up after `time_limit`.
    pub(crate) fn shrink_failure(
        &self,
        finding: &mut Finding,
        run_trial: &(dyn Fn(&Trial) -> FinishedTrial + Sync),
        to_scripts: &dyn Fn(&Trial) -> Vec<Scenario>,
        clock: Clock<'_>,
        time_limit: Duration,
    ) {
        let mut shrinker = Shrinker {
            workers: self.workers,
            // The first stage must leave time for the second.
            deadline: clock() + time_limit / 2,
            work_left: 0,
            clock,
            run_trial,
        };
        shrinker.add_budget(self.shrinking / 2);
        shrinker.shorten_fault_phase(finding);
        shrinker.shrink(finding);
        let mut is_unfinished = !shrinker.has_time_left();
        shrinker.deadline += time_limit / 2;
        shrinker.add_budget(self.shrinking / 2);
        if shrinker.has_time_left() {
            let scripts = to_scripts(&finding.smallest);
            is_unfinished |= shrinker.try_scripts(finding, &scripts);
        }
        if is_unfinished {
            shrinker.shrink(finding);
        }
    }

    /// Runs trials with consecutive seeds until one fails, or the runs or the time are used up.
    /// `on_pass` gets the number of trials that have passed so far.
    fn find_failure(
        &self,
        max_runs: u64,
        generate_scenario: fn(u64, bool) -> Scenario,
        run_trial: &(dyn Fn(&Trial) -> FinishedTrial + Sync),
        on_pass: &(dyn Fn(u64) + Sync),
        clock: Clock<'_>,
    ) -> FinishedSearch {
        let make_trial = |number| {
            let seed = self.first_seed.wrapping_add(number);
            let scenario = match &self.scenario {
                Some(scenario) => scenario.clone(),
                None => generate_scenario(seed, self.snapshots),
            };
            Trial { seed, scenario }
        };
        let warnings = Mutex::new(BTreeMap::new());
        let run_and_collect_warning = |trial: &Trial| {
            let outcome = run_trial(trial);
            for warning in outcome.warnings {
                let signature = FailureSignature::new(&Failure::from_message(&warning));
                warnings.lock().entry(signature).or_insert(warning);
            }
            outcome.failure
        };

        let started = clock();
        let batch = TrialBatch {
            workers: self.workers,
            max_trials: max_runs,
            has_time_left: &|| clock() < started + self.time,
        };
        let result = batch.run_until_failure(&make_trial, &run_and_collect_warning, on_pass);
        let warnings: Vec<String> = warnings.into_inner().into_values().collect();
        FinishedSearch {
            runs: result.passed_count,
            took: clock() - started,
            warning: (!warnings.is_empty()).then(|| warnings.join("\nwarning: ")),
            finding: result
                .failure
                .map(|FailedTrial { trial, failure, .. }| Finding::new(trial, failure)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::fault::Fault;

    fn search_for(time: Duration) -> Search {
        Search {
            first_seed: 1,
            time,
            shrinking: Duration::from_secs(60),
            workers: 2,
            snapshots: true,
            scenario: None,
        }
    }

    /// The limit on the real time of shrinking, as a multiple of [`Search::shrinking`].
    const MAX_SHRINKING_SLOWDOWN: u32 = 10;

    fn find_and_shrink(
        search: &Search,
        run_trial: &(dyn Fn(&Trial) -> FinishedTrial + Sync),
        to_scripts: &dyn Fn(&Trial) -> Vec<Scenario>,
        clock: Clock<'_>,
    ) -> FinishedSearch {
        let mut result =
            search.find_failure(u64::MAX, Scenario::generate, run_trial, &|_| (), clock);
        if let Some(finding) = &mut result.finding {
            let time_limit = search.shrinking * MAX_SHRINKING_SLOWDOWN;
            search.shrink_failure(finding, run_trial, to_scripts, clock, time_limit);
        }
        result
    }

    fn run(
        search: &Search,
        run_trial: &(dyn Fn(&Trial) -> FinishedTrial + Sync),
    ) -> FinishedSearch {
        find_and_shrink(search, run_trial, &|_| Vec::new(), &Instant::now)
    }

    fn outcome(message: Option<String>) -> FinishedTrial {
        FinishedTrial {
            failure: message.as_deref().map(Failure::from_message),
            ..FinishedTrial::default()
        }
    }

    #[test]
    fn failure_is_shrunk_to_the_faults_that_cause_it() {
        // The bug needs two particular faults, and even then shows with only one seed in seven.
        let run_trial = |trial: &Trial| {
            let fails = trial.scenario.has_fault(Fault::Partition)
                && trial.scenario.has_fault(Fault::CrashBeforeSave)
                && trial.seed.is_multiple_of(7);
            outcome(fails.then(|| format!("State Machine Safety: at index {}", trial.seed)))
        };
        let result = run(&search_for(Duration::from_secs(60)), &run_trial);
        let finding = result.finding.expect("some scenario has both faults");
        assert_eq!(
            finding.smallest.scenario.to_string(),
            "3 servers, 1 client, 500 ms, uniform: partition, crash before a save"
        );
        assert_eq!(
            finding.failure.headline,
            format!("State Machine Safety: at index {}", finding.smallest.seed)
        );
    }

    #[test]
    fn a_failure_that_needs_its_seed_is_cut_off_just_after_the_damage() {
        let run_trial = |trial: &Trial| {
            let fails = trial.seed == 1 && trial.scenario.millis >= 9300;
            outcome(fails.then(|| "Election Safety".to_string()))
        };
        let search = Search {
            scenario: Some("16000 ms: adaptive".parse().unwrap()),
            ..search_for(Duration::from_secs(60))
        };
        let finding = run(&search, &run_trial).finding.unwrap();
        assert_eq!(finding.smallest.scenario.millis, 9500);
    }

    #[test]
    fn shrinking_stops_when_it_no_longer_pays() {
        // Every step is needed, so trying all seeds of all candidates would take 3,000 trials.
        let steps = Vec::from_iter((10..40).map(|time| format!("0.{time} crash 1")));
        let scenario: Scenario = format!("500 ms: {}", steps.join("; ")).parse().unwrap();
        let trial_count = Mutex::new(0);
        let run_trial = |trial: &Trial| {
            *trial_count.lock() += 1;
            outcome((trial.scenario == scenario).then(|| "Election Safety".to_string()))
        };
        let search = Search {
            scenario: Some(scenario.clone()),
            ..search_for(Duration::from_secs(60))
        };
        assert!(run(&search, &run_trial).finding.is_some());
        let trial_count = trial_count.into_inner();
        assert!(trial_count < 400, "{trial_count}");
    }

    #[test]
    fn a_graders_search_and_shrinking_use_only_odd_cluster_sizes() {
        let sizes = Mutex::new(std::collections::BTreeSet::new());
        let run_trial = |trial: &Trial| {
            sizes.lock().insert(trial.scenario.servers);
            let fails = trial.seed > 500 && trial.scenario.servers >= 5;
            outcome(fails.then(|| "Election Safety".to_string()))
        };
        let result = search_for(Duration::from_secs(60)).find_for_grading(&run_trial);
        assert_eq!(result.finding.unwrap().smallest.scenario.servers, 5);
        assert_eq!(Vec::from_iter(sizes.into_inner()), [3, 5, 7]);
    }

    #[test]
    fn both_shrinking_stages_share_one_time_limit() {
        // The clock advances by one second per trial, and only the very first trial fails. The
        // scenario has one shrink candidate, which the first stage tries for half of the time. The
        // second stage would like to run 300.
        let trial_count = Mutex::new(0);
        let epoch = Instant::now();
        let clock = || epoch + Duration::from_secs(*trial_count.lock());
        let run_trial = |_: &Trial| {
            let mut count = trial_count.lock();
            *count += 1;
            outcome((*count == 1).then(|| "Election Safety".to_string()))
        };
        let search = Search {
            shrinking: Duration::from_secs(100) / MAX_SHRINKING_SLOWDOWN,
            workers: 1,
            scenario: Some("500 ms: crash".parse().unwrap()),
            ..search_for(Duration::from_secs(60))
        };
        let to_scripts = |_: &Trial| vec!["500 ms: 0.1 crash 1".parse().unwrap()];

        let result = find_and_shrink(&search, &run_trial, &to_scripts, &clock);
        assert!(result.finding.is_some());
        assert_eq!(*trial_count.lock(), 1 + 100);
    }

    #[test]
    fn shrinking_gives_the_same_result_on_a_busy_machine() {
        // Failures are rare, so shrinking runs out of trials before it is done.
        let shrink = |time_per_trial: Duration, workers| {
            let trial_count = Mutex::new(0);
            let epoch = Instant::now();
            let clock = || epoch + *trial_count.lock() * time_per_trial;
            let run_trial = |trial: &Trial| {
                *trial_count.lock() += 1;
                let text = trial.scenario.to_string();
                let fails = (trial.seed + text.len() as u64).is_multiple_of(40);
                outcome(fails.then(|| "Election Safety".to_string()))
            };
            let search = Search {
                shrinking: Duration::from_secs(2),
                workers,
                scenario: Some("7 servers, 16000 ms: crash, partition".parse().unwrap()),
                ..search_for(Duration::from_secs(60))
            };
            let result = find_and_shrink(&search, &run_trial, &|_| Vec::new(), &clock);
            let Finding {
                first, smallest, ..
            } = result.finding.unwrap();
            assert_ne!(smallest.scenario, first.scenario);
            (smallest.seed, smallest.scenario)
        };
        assert_eq!(
            shrink(Duration::from_millis(1), 4),
            shrink(Duration::from_millis(100), 1)
        );
    }

    #[test]
    fn a_slow_trial_is_reported_only_if_no_other_trial_fails() {
        for (unsafe_seed, expected) in [(9, "Election Safety"), (0, "slow 3")] {
            let trial_count = Mutex::new(0);
            let epoch = Instant::now();
            let clock = || epoch + Duration::from_secs(*trial_count.lock());
            let run_trial = |trial: &Trial| {
                *trial_count.lock() += 1;
                let (kind, message) = match trial.seed {
                    seed if seed == unsafe_seed => {
                        (FailureKind::Check, "Election Safety".to_string())
                    }
                    seed @ (3 | 5) => (FailureKind::Slow, format!("slow {seed}")),
                    _ => return FinishedTrial::default(),
                };
                FinishedTrial::from_failure(Failure::new(kind, &message))
            };
            let search = Search {
                workers: 1,
                ..search_for(Duration::from_secs(20))
            };
            let slow_seeds = Mutex::new(Vec::new());
            let on_slow = |finding: &Finding| slow_seeds.lock().push(finding.first.seed);
            let result = search.find_worst_failure(u64::MAX, &run_trial, &|_| (), &on_slow, &clock);
            assert_eq!(result.finding.unwrap().failure.headline, expected);
            assert_eq!(slow_seeds.into_inner(), [3]);
        }
    }

    #[test]
    fn search_times_out_and_keeps_one_warning_of_each_kind() {
        let run_trial = |trial: &Trial| {
            let warning = match trial.seed % 2 {
                0 => format!("{} threads leaked", trial.seed),
                _ => "a timeout is not random".to_string(),
            };
            FinishedTrial::from_warning(warning)
        };
        // The clock advances by one second each time that it is read.
        let now = Mutex::new(Instant::now());
        let clock = || {
            let mut now = now.lock();
            *now += Duration::from_secs(1);
            *now
        };
        let search = search_for(Duration::from_secs(20));
        let result = find_and_shrink(&search, &run_trial, &|_| Vec::new(), &clock);
        assert!(result.finding.is_none() && result.runs > 0);
        let warning = result.warning.unwrap();
        assert_eq!(warning.matches("threads leaked").count(), 1, "{warning}");
        assert!(
            warning.contains("\nwarning: a timeout is not random"),
            "{warning}"
        );
    }
}
