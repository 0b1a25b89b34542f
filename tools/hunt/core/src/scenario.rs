//! The configuration of a trial. Other modules generate, print, parse and shrink it.

use crate::fault::Fault;
use cluster::Steps;
use harness::Strategy;
use std::collections::BTreeSet;
use std::time::Duration;

/// The configuration of a trial: the cluster, the load and the faults.
///
/// It has a text form that users can type, such as
/// "3 servers, 2 clients, 1500 ms, uniform: loss, crash after a save".
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Scenario {
    /// The number of servers.
    pub servers: usize,
    /// The number of concurrent clients. With 0 clients, the trial checks only elections.
    pub clients: usize,
    /// The length of the fault phase, in milliseconds of virtual time.
    pub millis: u64,
    /// The simulator's scheduling strategy.
    pub strategy: Strategy,
    /// The size of Raft's state, in bytes, at which a server takes a snapshot. `None` disables
    /// snapshots.
    pub snapshots_at: Option<usize>,
    /// The kinds of faults to inject.
    pub faults: BTreeSet<Fault>,
    /// Scripted steps, which the nemesis performs before it injects any random faults.
    pub steps: Steps,
}

impl Default for Scenario {
    fn default() -> Scenario {
        Scenario {
            servers: 3,
            clients: 1,
            millis: 1000,
            strategy: Strategy::Uniform,
            snapshots_at: None,
            faults: BTreeSet::new(),
            steps: Steps::NONE,
        }
    }
}

impl Scenario {
    /// Whether the scenario includes this kind of fault.
    pub fn has_fault(&self, fault: Fault) -> bool {
        self.faults.contains(&fault)
    }

    /// The length of the fault phase, during which the clients run and faults are injected.
    pub fn duration(&self) -> Duration {
        Duration::from_millis(self.millis)
    }

    /// Whether an operation's latency reflects the solution's speed.
    ///
    /// That is true only with the uniform scheduling strategy. The other strategies pause or starve
    /// threads, which can delay an operation as much as waiting for a heartbeat does.
    pub(crate) fn allows_speed_check(&self) -> bool {
        self.strategy == Strategy::Uniform
    }

    /// Whether the clients stay idle until the `adaptive` fault asks them for operations. If the
    /// scenario has other faults or steps, the clients must keep working instead. A step that names
    /// a message does not count, because it must not change the run before that message.
    pub fn has_quiet_clients(&self) -> bool {
        self.faults.iter().eq(&[Fault::Adaptive]) && self.steps.scheduled().next().is_none()
    }

    /// Whether the cluster is free of faults between two episodes of the `adaptive` fault, so that
    /// the clients' operations can be expected to complete then.
    pub(crate) fn allows_progress_check(&self) -> bool {
        self.has_quiet_clients() && self.strategy != Strategy::SlowPlaces
    }

    /// The longest time by which any of the faults or steps can delay a message.
    pub(crate) fn max_message_delay(&self) -> Duration {
        let steps = self.steps.as_slice().iter();
        let step_delays = steps.map(|step| step.act.max_message_delay());
        let fault_delays = self.faults.iter().map(|fault| fault.max_message_delay());
        fault_delays.chain(step_delays).max().unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn speed_is_checked_only_with_the_uniform_strategy() {
        let allows_speed_check =
            |text: &str| text.parse::<Scenario>().unwrap().allows_speed_check();
        assert!(allows_speed_check("3 servers, uniform: loss"));
        for strategy in ["priorities", "pauses", "slow-places"] {
            assert!(!allows_speed_check(strategy), "{strategy}");
        }
    }
}
