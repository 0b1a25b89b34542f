//! Generates a random scenario from a seed.
//!
//! Users replay a trial by its seed, so changing the order of the random choices here changes which
//! trial each seed means.

use crate::fault::Fault;
use crate::random::pick;
use crate::scenario::Scenario;
use crate::scenario_syntax::{ParseScenarioError, parse_fault, split_list};
use cluster::Steps;
use harness::Strategy;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;
use std::str::FromStr;

// One element of each list is chosen uniformly, so repeating a value makes it more likely.

/// The cluster sizes to choose from. Seven servers cost twice as much as three, and rarely find
/// more bugs.
const SERVER_COUNT_CHOICES: [usize; 20] =
    [3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 5, 5, 7];

/// One in this many trials has an even number of servers, which tests that exactly half of them do
/// not count as a majority. A grader's trials never do.
const EVEN_CLUSTER_ONE_IN: u32 = 8;

/// The numbers of clients to choose from in a hunt without snapshots. Few clients are needed to
/// expose bugs in Raft itself, and each client costs time.
const CLIENT_COUNT_CHOICES: [usize; 4] = [1, 1, 2, 3];

/// The numbers of clients to choose from in a hunt with snapshots. Several clients are needed to
/// expose bugs in the key/value service.
const CLIENT_COUNT_CHOICES_WITH_SNAPSHOTS: [usize; 4] = [2, 3, 3, 4];

const STRATEGY_CHOICES: [Strategy; 8] = [
    Strategy::Uniform,
    Strategy::Priorities,
    Strategy::Pauses,
    Strategy::Pauses,
    Strategy::SlowPlaces,
    Strategy::SlowPlaces,
    Strategy::SlowPlaces,
    Strategy::SlowPlaces,
];

const SNAPSHOT_THRESHOLD_CHOICES: [usize; 7] = [50, 50, 100, 100, 100, 200, 400];

/// The choices for how many kinds of faults a trial has. The numbers are small, because one kind
/// can mask the bug that another would expose.
const FAULT_COUNT_CHOICES: [usize; 13] = [1, 1, 1, 1, 2, 2, 2, 2, 3, 3, 3, 4, 6];

/// The default sampling weight of [`FaultFocus::Unfocused`], which is a trial whose faults are all
/// chosen uniformly at random.
const DEFAULT_UNFOCUSED_WEIGHT: u32 = 5;

/// The fault that a trial is guaranteed to have.
#[derive(Clone, Copy)]
enum FaultFocus {
    /// The trial has this fault and no others.
    Only(Fault),
    /// The trial has this fault in addition to the randomly chosen ones.
    Including(Fault),
    /// The trial has just the randomly chosen faults.
    Unfocused,
}

/// The relative frequencies with which trials focus on each kind of fault.
///
/// The text form is a list such as "adaptive 10 0, crash 0 1, any 1". The first number
/// after a fault is the weight of trials that have only that fault. The second is the weight of
/// trials that combine it with random other faults. The number after "any" is the weight of trials
/// whose faults are all random.
#[derive(Clone, Debug)]
pub(crate) struct FaultWeights {
    per_fault: Vec<(Fault, [u32; 2])>,
    unfocused: u32,
}

impl Default for FaultWeights {
    fn default() -> FaultWeights {
        let per_fault = Fault::ALL.map(|fault| (fault, fault.default_weights()));
        FaultWeights {
            per_fault: per_fault.to_vec(),
            unfocused: DEFAULT_UNFOCUSED_WEIGHT,
        }
    }
}

impl FromStr for FaultWeights {
    type Err = ParseScenarioError;

    fn from_str(text: &str) -> Result<FaultWeights, ParseScenarioError> {
        let mut weights = FaultWeights {
            per_fault: Vec::new(),
            unfocused: 0,
        };
        for item in split_list(text) {
            let invalid = || {
                let expected = "expected a fault's name and two weights, or \"any\" and one weight";
                ParseScenarioError::new(item, expected)
            };
            let (rest, last_weight) = split_trailing_number(item).ok_or_else(invalid)?;
            if rest == "any" {
                weights.unfocused = last_weight;
            } else {
                let (name, first_weight) = split_trailing_number(rest).ok_or_else(invalid)?;
                let fault = parse_fault(name)?;
                weights.per_fault.push((fault, [first_weight, last_weight]));
            }
        }
        Ok(weights)
    }
}

fn split_trailing_number(text: &str) -> Option<(&str, u32)> {
    let (rest, number) = text.rsplit_once(' ')?;
    Some((rest, number.parse().ok()?))
}

impl FaultWeights {
    fn choose_focus(&self, rng: &mut StdRng) -> FaultFocus {
        let mut choices = Vec::new();
        for &(fault, [alone, combined]) in &self.per_fault {
            choices.push((FaultFocus::Only(fault), alone));
            choices.push((FaultFocus::Including(fault), combined));
        }
        choices.push((FaultFocus::Unfocused, self.unfocused));
        match choices.choose_weighted(rng, |(_, weight)| *weight) {
            Ok((focus, _)) => *focus,
            // All weights are zero.
            Err(_) => FaultFocus::Unfocused,
        }
    }
}

impl Scenario {
    /// Generates the scenario for a seed. If `snapshots` is true, most scenarios enable snapshots.
    pub fn generate(seed: u64, snapshots: bool) -> Scenario {
        Scenario::generate_with_weights(&FaultWeights::default(), seed, snapshots)
    }

    /// Like [`Scenario::generate`], but always with three, five or seven servers.
    pub fn generate_for_grading(seed: u64, snapshots: bool) -> Scenario {
        let rng = &mut StdRng::seed_from_u64(seed);
        Scenario::generate_with_odd_cluster(&FaultWeights::default(), rng, snapshots)
    }

    /// Like [`Scenario::generate`], but with custom weights for the faults.
    pub(crate) fn generate_with_weights(
        weights: &FaultWeights,
        seed: u64,
        snapshots: bool,
    ) -> Scenario {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut scenario = Scenario::generate_with_odd_cluster(weights, rng, snapshots);
        if scenario.servers < 7 && rng.random_ratio(1, EVEN_CLUSTER_ONE_IN) {
            scenario.servers += 1;
        }
        scenario
    }

    /// Generates a scenario with an odd number of servers.
    fn generate_with_odd_cluster(
        weights: &FaultWeights,
        rng: &mut StdRng,
        snapshots: bool,
    ) -> Scenario {
        // An occasional trial measures election timeouts. Other faults would distort the result.
        if rng.random_ratio(1, 200) {
            return Scenario {
                millis: 15_000,
                faults: BTreeSet::from([Fault::ServerAlone]),
                ..Scenario::default()
            };
        }
        let servers = pick(&SERVER_COUNT_CHOICES, rng);
        let clients = if snapshots {
            pick(&CLIENT_COUNT_CHOICES_WITH_SNAPSHOTS, rng)
        } else {
            pick(&CLIENT_COUNT_CHOICES, rng)
        };
        // A trial's startup and final checks cost as much as three seconds of faults, and more with
        // the key/value service, so shorter trials would be wasteful.
        let millis = rng.random_range(if snapshots { 4000..7000 } else { 3500..6000 });
        let strategy = pick(&STRATEGY_CHOICES, rng);
        let snapshots_at = if snapshots && rng.random_ratio(7, 8) {
            Some(pick(&SNAPSHOT_THRESHOLD_CHOICES, rng))
        } else {
            None
        };
        let mut scenario = Scenario {
            servers,
            clients,
            millis,
            strategy,
            snapshots_at,
            faults: choose_faults(weights, rng),
            steps: Steps::NONE,
        };
        scenario.meet_fault_prerequisites();
        scenario
    }

    /// Adjusts the scenario so that each of its faults can take effect. For example, slow restarts
    /// need a fault that crashes servers, and some faults need more clients.
    fn meet_fault_prerequisites(&mut self) {
        let has_any = |faults: &[Fault]| faults.iter().any(|fault| self.faults.contains(fault));
        let needs_crash = has_any(&[Fault::CrashAtRestart, Fault::SlowRestarts]);
        if needs_crash && !self.faults.iter().any(|fault| fault.is_crash()) {
            self.faults.insert(Fault::Crash);
        }
        if self.has_fault(Fault::ClientAway) {
            self.snapshots_at = self.snapshots_at.map(|size| size.min(200));
            self.clients = self.clients.max(3);
        }
        if self.has_fault(Fault::Adaptive) {
            // This fault's moves take a long time, it needs an extra client that only reads, and it
            // stalls threads by itself.
            self.millis *= 3;
            self.clients += 1;
            if self.strategy == Strategy::SlowPlaces {
                self.strategy = Strategy::Uniform;
            }
        }
    }
}

fn choose_faults(weights: &FaultWeights, rng: &mut StdRng) -> BTreeSet<Fault> {
    let count = pick(&FAULT_COUNT_CHOICES, rng);
    let mut candidates = Fault::ALL.to_vec();
    candidates.retain(|fault| ![Fault::ServerAlone, Fault::Adaptive].contains(fault));
    candidates.shuffle(rng);
    candidates.truncate(count);
    match weights.choose_focus(rng) {
        FaultFocus::Only(fault) => candidates = vec![fault],
        FaultFocus::Including(fault) => candidates.push(fault),
        FaultFocus::Unfocused => {}
    }
    candidates.into_iter().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_scenarios() -> Vec<Scenario> {
        (1..1000)
            .map(|seed| Scenario::generate(seed, true))
            .collect()
    }

    #[test]
    fn every_fault_is_generated() {
        let scenarios = sample_scenarios();
        for fault in Fault::ALL {
            let is_generated = scenarios.iter().any(|scenario| scenario.has_fault(fault));
            assert!(is_generated, "{}", fault.name());
        }
    }

    #[test]
    fn every_cluster_size_from_three_to_seven_is_generated() {
        let scenarios = sample_scenarios();
        let sizes: BTreeSet<usize> = scenarios.iter().map(|scenario| scenario.servers).collect();
        assert_eq!(Vec::from_iter(sizes), [3, 4, 5, 6, 7]);
    }

    #[test]
    fn election_timeouts_are_measured_without_other_faults() {
        for scenario in sample_scenarios() {
            if scenario.has_fault(Fault::ServerAlone) {
                assert_eq!(scenario.faults.len(), 1, "{scenario}");
            }
        }
    }
}
