//! Runs trials on several threads until one fails.

use crate::trial::Trial;
use harness::Failure;
use parking_lot::Mutex;
use std::sync::atomic::{AtomicU64, Ordering};

/// The limits for a series of trials that run in parallel.
pub(crate) struct TrialBatch<'a> {
    pub(crate) workers: usize,
    pub(crate) max_trials: u64,
    /// No trial is started once this returns false.
    pub(crate) has_time_left: &'a (dyn Fn() -> bool + Sync),
}

/// The result of [`TrialBatch::run_until_failure`].
pub(crate) struct BatchResult {
    pub(crate) passed_count: u64,
    pub(crate) failure: Option<FailedTrial>,
}

/// A trial and its failure.
pub(crate) struct FailedTrial {
    /// The trial's position in its batch.
    pub(crate) number: u64,
    pub(crate) trial: Trial,
    pub(crate) failure: Failure,
}

impl TrialBatch<'_> {
    /// Runs trials until one fails or a limit is reached. If several fail, the result has the one
    /// with the lowest number, so it does not depend on which ended first.
    ///
    /// `make_trial` gets consecutive numbers from 0. `run_trial` returns `None` if the trial
    /// passes. `on_pass` gets the number of trials that have passed so far.
    pub(crate) fn run_until_failure(
        &self,
        make_trial: &(dyn Fn(u64) -> Trial + Sync),
        run_trial: &(dyn Fn(&Trial) -> Option<Failure> + Sync),
        on_pass: &(dyn Fn(u64) + Sync),
    ) -> BatchResult {
        let next_number = AtomicU64::new(0);
        let passed_count = AtomicU64::new(0);
        let first_failed = Mutex::new(None::<FailedTrial>);
        let worker = || {
            while first_failed.lock().is_none() && (self.has_time_left)() {
                let number = next_number.fetch_add(1, Ordering::SeqCst);
                if number >= self.max_trials {
                    return;
                }
                let trial = make_trial(number);
                match run_trial(&trial) {
                    None => on_pass(passed_count.fetch_add(1, Ordering::SeqCst) + 1),
                    Some(failure) => {
                        let mut first_failed = first_failed.lock();
                        if first_failed
                            .as_ref()
                            .is_none_or(|other| number < other.number)
                        {
                            *first_failed = Some(FailedTrial {
                                number,
                                trial,
                                failure,
                            });
                        }
                    }
                }
            }
        };
        std::thread::scope(|scope| {
            for _ in 0..self.workers {
                scope.spawn(worker);
            }
        });
        BatchResult {
            passed_count: passed_count.into_inner(),
            failure: first_failed.into_inner(),
        }
    }
}

/// The number of trials to run in parallel on this machine.
///
/// A trial spends part of its time waiting for its process to start and exit. Running two trials
/// per core keeps every core busy, and completes a third more trials per second than running one
/// per core.
pub(crate) fn default_worker_count() -> usize {
    std::thread::available_parallelism().map_or(2, |cores| 2 * cores.get())
}
