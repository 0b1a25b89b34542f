//! Generates a random scenario from a seed.
//!
//! Users replay a trial by its seed, so changing the order of the random choices here changes which
//! trial each seed means.

use crate::fault::Fault;
use crate::random::pick;
use crate::scenario::Scenario;
use cluster::Steps;
use harness::Strategy;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeSet;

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

/// The sampling weight of [`FaultFocus::Unfocused`]. The other weights are in the table of faults.
const UNFOCUSED_WEIGHT: u32 = 5;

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

impl FaultFocus {
    fn choose(rng: &mut StdRng) -> FaultFocus {
        let mut choices = Vec::new();
        for fault in Fault::ALL {
            let [alone, combined] = fault.weights();
            choices.push((FaultFocus::Only(fault), alone));
            choices.push((FaultFocus::Including(fault), combined));
        }
        choices.push((FaultFocus::Unfocused, UNFOCUSED_WEIGHT));
        let (focus, _) = choices
            .choose_weighted(rng, |(_, weight)| *weight)
            .expect("some weights are positive");
        *focus
    }
}

impl Scenario {
    /// Generates the scenario for a seed. If `snapshots` is true, most scenarios enable snapshots.
    pub(crate) fn generate(seed: u64, snapshots: bool) -> Scenario {
        let rng = &mut StdRng::seed_from_u64(seed);
        let mut scenario = Scenario::generate_with_odd_cluster(rng, snapshots);
        if scenario.servers < 7 && rng.random_ratio(1, EVEN_CLUSTER_ONE_IN) {
            scenario.servers += 1;
        }
        scenario
    }

    /// Like [`Scenario::generate`], but always with three, five or seven servers.
    pub(crate) fn generate_for_grading(seed: u64, snapshots: bool) -> Scenario {
        Scenario::generate_with_odd_cluster(&mut StdRng::seed_from_u64(seed), snapshots)
    }

    /// Generates a scenario with an odd number of servers.
    fn generate_with_odd_cluster(rng: &mut StdRng, snapshots: bool) -> Scenario {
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
            faults: choose_faults(rng),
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

fn choose_faults(rng: &mut StdRng) -> BTreeSet<Fault> {
    let count = pick(&FAULT_COUNT_CHOICES, rng);
    let mut candidates = Fault::ALL.to_vec();
    candidates.retain(|fault| ![Fault::ServerAlone, Fault::Adaptive].contains(fault));
    candidates.shuffle(rng);
    candidates.truncate(count);
    match FaultFocus::choose(rng) {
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
