//! Chooses and injects the faults of a storm.

use super::clients::completed_operations;
use crate::supervisor::Supervisor;
use crate::wait_until;
use anyhow::Result;
use harness::record::actions::{Action, CrashPoint};
use rand::random_range;
use rand::seq::SliceRandom;
use std::ops::Range;
use std::sync::Arc;
use std::thread::sleep;
use std::time::Duration;

/// How many operations should complete between two faults.
pub const OPERATIONS_BETWEEN_FAULTS: u64 = 30;

/// The longest time to wait for [`OPERATIONS_BETWEEN_FAULTS`] operations to complete. It is enough
/// for several elections.
const MAX_PROGRESS_WAIT: Duration = Duration::from_secs(2);

/// How long to wait for a server in a working cluster to persist its state, so that it can be
/// crashed at that point.
const MAX_SAVE_WAIT: Duration = Duration::from_millis(200);

/// How long a restarted server may take to persist a vote.
const MAX_VOTE_WAIT: Duration = Duration::from_secs(1);

/// Injects one random fault. Afterwards, all servers are running and connected again.
pub fn inject_and_repair(supervisor: &Arc<Supervisor>) -> Result<()> {
    let mut servers: Vec<usize> = (0..supervisor.server_count()).collect();
    servers.shuffle(&mut rand::rng());
    let (minority, majority) = servers.split_at((servers.len() - 1) / 2);
    let nemesis = Nemesis {
        supervisor,
        servers: &servers,
        minority,
        majority,
        victim: majority[0],
    };
    wait_for_progress();
    match random_range(0..3) {
        0 => nemesis.inject_simple_fault()?,
        1 => nemesis.crash_bare_majority()?,
        _ => nemesis.crash_voter_at_save()?,
    }
    supervisor.perform(&Action::Heal)?;
    for server in servers {
        if !supervisor.is_up(server) {
            supervisor.perform(&Action::Restart(server))?;
        }
    }
    Ok(())
}

/// Injects one fault. It divides the servers at random into a minority, a majority and a victim.
struct Nemesis<'a> {
    supervisor: &'a Arc<Supervisor>,
    /// All servers, in random order.
    servers: &'a [usize],
    minority: &'a [usize],
    /// The smallest possible majority.
    majority: &'a [usize],
    /// The server that the fault mainly targets. It is the first server of `majority`.
    victim: usize,
}

impl Nemesis<'_> {
    /// Crashes, pauses, cuts off or slows down some servers for a moment.
    fn inject_simple_fault(&self) -> Result<()> {
        match random_range(0..4) {
            0 => {
                let count = random_range(1..=self.servers.len());
                self.perform_each(&self.servers[..count], Action::Crash)?;
            }
            1 => self.perform(Action::Pause(self.victim, random_millis(50..1500)))?,
            2 => self.perform_each(self.minority, Action::Cut)?,
            _ => {
                for delay in [random_millis(1..200), Duration::ZERO] {
                    self.perform_each(self.servers, |to| Action::Slow(self.victim, to, delay))?;
                    wait_for_progress();
                }
            }
        }
        sleep(random_millis(0..300));
        Ok(())
    }

    /// Injects a fault that tests whether acknowledged writes survive.
    ///
    /// It cuts off the minority, lets the majority commit some writes, and crashes the whole
    /// majority. It then restarts only the victim, which has to pass those writes on to the
    /// minority.
    fn crash_bare_majority(&self) -> Result<()> {
        self.perform(Action::Split(vec![
            self.minority.to_vec(),
            self.majority.to_vec(),
        ]))?;
        wait_for_progress();
        self.crash_victim_at_save(MAX_SAVE_WAIT)?;
        self.perform_each(&self.majority[1..], Action::Crash)?;
        self.perform(Action::Heal)?;
        self.perform(Action::Restart(self.victim))?;
        wait_for_progress();
        Ok(())
    }

    /// Injects a fault that tests whether a server remembers its vote after a crash. If the victim
    /// forgets its vote, it can help the minority elect a second leader in the same term.
    fn crash_voter_at_save(&self) -> Result<()> {
        let candidates = &self.majority[1..];
        self.perform_each(self.servers, Action::Crash)?;
        self.perform_each(candidates, Action::Restart)?;
        sleep(random_millis(0..400));
        self.perform(Action::Restart(self.victim))?;
        self.crash_victim_at_save(MAX_VOTE_WAIT)?;
        let new_majority = [self.minority, &[self.victim]].concat();
        self.perform(Action::Split(vec![
            candidates.to_vec(),
            new_majority.clone(),
        ]))?;
        self.perform_each(&new_majority, Action::Restart)?;
        // The caller heals the network next, so that two leaders meet before either steps down.
        wait_for_progress();
        Ok(())
    }

    /// Crashes the victim just before or just after it next persists its state. If it persists
    /// nothing within `timeout`, it is crashed anyway.
    fn crash_victim_at_save(&self, timeout: Duration) -> Result<()> {
        let point = match random_range(0..4) {
            0 => CrashPoint::AfterSave,
            _ => CrashPoint::BeforeSave,
        };
        self.perform(Action::CrashAt(self.victim, point))?;
        wait_until(timeout, || !self.supervisor.is_up(self.victim));
        self.perform(Action::Crash(self.victim))
    }

    fn perform(&self, action: Action) -> Result<()> {
        self.supervisor.perform(&action)
    }

    fn perform_each(&self, servers: &[usize], action: impl Fn(usize) -> Action) -> Result<()> {
        for server in servers {
            self.perform(action(*server))?;
        }
        Ok(())
    }
}

fn wait_for_progress() {
    let goal = completed_operations() + OPERATIONS_BETWEEN_FAULTS;
    wait_until(MAX_PROGRESS_WAIT, || completed_operations() >= goal);
}

fn random_millis(range: Range<u64>) -> Duration {
    Duration::from_millis(random_range(range))
}
