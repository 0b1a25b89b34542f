//! Stalls one of a server's threads at a random preemption point, until the test releases it.
//!
//! A trigger selects a random subset of the points, so a rarely reached point is as likely to be
//! selected as a hot one. Half of all triggers fire only where a thread reacquires a resource,
//! because the state that it read under a lock may be stale when it takes the lock again. The idea
//! comes from AtomFuzzer (Park and Sen, 2008).

use crate::rng::Rng;
use crate::strategy::policy::{NANOS_PER_MILLI, PauseDecision, PreemptionPoint};

/// The possible odds that a preemption point is selected for a stall. Each stall trigger picks one
/// of these values, N, and selects one in N points. With a small N, nearly all stalls happen at the
/// points that threads reach first.
const POINT_ODDS_CHOICES: [u64; 4] = [3, 10, 30, 100];

/// The possible odds (one in N) that a point is selected, for stall triggers that fire only where a
/// thread reacquires a resource. The values are smaller than [`POINT_ODDS_CHOICES`], because there
/// are few such points.
const REACQUIRE_POINT_ODDS_CHOICES: [u64; 4] = [1, 2, 4, 8];

/// How long a stall trigger waits for a thread to reach a selected preemption point before it
/// expires.
const STALL_TRIGGER_TIMEOUT_NS: u64 = 50 * NANOS_PER_MILLI;

/// A one-shot trigger that stalls the first of a server's threads to reach a selected point.
#[derive(Default)]
pub(super) enum StallTrigger {
    #[default]
    Idle,
    Armed(StallRequest),
    /// The trigger has stalled the thread with this ID.
    Fired(usize),
}

/// The parameters of an armed [`StallTrigger`].
#[derive(Clone, Copy)]
pub(super) struct StallRequest {
    server: usize,
    /// One in this many points is selected.
    point_odds: u64,
    /// The random multiplier of the hash function that selects the points.
    hash_multiplier: u64,
    expires_at: u64,
    /// How long the thread stays stalled if it is never released.
    max_stall_ns: u64,
    /// Whether to select only points where a thread reacquires a resource.
    reacquire_only: bool,
}

impl StallRequest {
    fn selects_point(&self, point: PreemptionPoint) -> bool {
        if self.reacquire_only && !point.is_reacquire {
            return false;
        }
        let hash = (point.id as u64 + 1).wrapping_mul(self.hash_multiplier) >> 32;
        hash.is_multiple_of(self.point_odds)
    }
}

/// The result of polling a [`StallTrigger`].
#[cfg_attr(test, derive(Debug, PartialEq))]
pub(super) enum StallStatus {
    /// The trigger is still armed.
    Pending,
    /// The trigger has stalled the thread with this ID.
    Stalled(usize),
    /// No thread reached a selected point in time.
    Expired,
}

impl StallTrigger {
    pub(super) fn new_armed(
        server: usize,
        max_stall_ns: u64,
        now: u64,
        rng: &mut Rng,
    ) -> StallTrigger {
        let reacquire_only = rng.one_in(2);
        let point_odds = if reacquire_only {
            rng.pick(&REACQUIRE_POINT_ODDS_CHOICES)
        } else {
            rng.pick(&POINT_ODDS_CHOICES)
        };
        StallTrigger::Armed(StallRequest {
            server,
            point_odds,
            hash_multiplier: rng.next_u64() | 1,
            expires_at: now + STALL_TRIGGER_TIMEOUT_NS,
            max_stall_ns,
            reacquire_only,
        })
    }

    /// Decides whether to stall the calling thread, whose ID is `thread`, at `point`. `runs_server`
    /// is the callback from [`Hooks`](crate::Hooks).
    pub(super) fn at_preemption_point(
        &mut self,
        point: PreemptionPoint,
        thread: usize,
        now: u64,
        runs_server: fn(Option<usize>) -> bool,
    ) -> PauseDecision {
        let StallTrigger::Armed(request) = *self else {
            return PauseDecision::Never;
        };
        if now >= request.expires_at || !request.selects_point(point) {
            return PauseDecision::Never;
        }
        if !runs_server(Some(request.server)) {
            return PauseDecision::NotBefore(now);
        }
        *self = StallTrigger::Fired(thread);
        PauseDecision::PauseUntil(now + request.max_stall_ns)
    }

    pub(super) fn status(&self, now: u64) -> StallStatus {
        match self {
            StallTrigger::Armed(request) if now < request.expires_at => StallStatus::Pending,
            StallTrigger::Fired(thread) => StallStatus::Stalled(*thread),
            StallTrigger::Armed(_) | StallTrigger::Idle => StallStatus::Expired,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MAX_STALL_NS: u64 = 3_000_000_000;
    const THREAD_ID: usize = 5;

    fn trigger_for_server_2(seed: u64) -> StallTrigger {
        StallTrigger::new_armed(2, MAX_STALL_NS, 0, &mut Rng::new(seed, 1))
    }

    /// Visits the point `id`, and returns whether the trigger stalls the thread there.
    fn stalls_at_point(
        trigger: &mut StallTrigger,
        id: usize,
        now: u64,
        runs_server: fn(Option<usize>) -> bool,
    ) -> bool {
        let point = PreemptionPoint {
            id,
            is_reacquire: id % 2 == 1,
            is_first_acquire: false,
        };
        let decision = trigger.at_preemption_point(point, THREAD_ID, now, runs_server);
        decision == PauseDecision::PauseUntil(now + MAX_STALL_NS)
    }

    fn stalls_at_any_point(
        trigger: &mut StallTrigger,
        now: u64,
        runs_server: fn(Option<usize>) -> bool,
    ) -> bool {
        (0..2000).any(|id| stalls_at_point(trigger, id, now, runs_server))
    }

    #[test]
    fn a_trigger_fires_once_for_its_own_server_and_not_after_expiry() {
        for seed in 1..20 {
            let mut trigger = trigger_for_server_2(seed);
            assert!(!stalls_at_any_point(&mut trigger, 1, |server| server == Some(1)));
            assert_eq!(trigger.status(1), StallStatus::Pending);
            assert!(stalls_at_any_point(&mut trigger, 1, |server| server == Some(2)));
            assert_eq!(trigger.status(1), StallStatus::Stalled(THREAD_ID));
            assert!(!stalls_at_any_point(&mut trigger, 1, |_| true));

            let mut trigger = trigger_for_server_2(seed);
            assert!(!stalls_at_any_point(
                &mut trigger,
                STALL_TRIGGER_TIMEOUT_NS,
                |_| true
            ));
            assert_eq!(
                trigger.status(STALL_TRIGGER_TIMEOUT_NS),
                StallStatus::Expired
            );
        }
    }

    #[test]
    fn half_of_the_triggers_fire_only_on_reacquisition() {
        let fires_on_first_acquisition = |seed| {
            let mut trigger = trigger_for_server_2(seed);
            (0..2000)
                .step_by(2)
                .any(|id| stalls_at_point(&mut trigger, id, 1, |_| true))
        };
        let count = (0..200)
            .filter(|seed| fires_on_first_acquisition(*seed))
            .count();
        assert!((70..130).contains(&count), "{count}");
    }
}
