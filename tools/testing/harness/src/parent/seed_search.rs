//! Simulates one test with many seeds, only to learn which of them pass.

use super::ordered_jobs::start_jobs;
use super::runner;
use super::test_binary::TestBinary;
use super::test_result::TestFailure;
use crate::protocol::RunRequest;
use anyhow::Result;
use crossbeam_channel::{Receiver, Sender};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

/// How one run of [`OrderedRunner::search`](crate::OrderedRunner::search) ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SeedResult {
    /// The test passed.
    Passed {
        /// The CPU time that the run took.
        cpu_time: Duration,
    },
    /// The test failed.
    Failed {
        /// The run's seed.
        seed: u64,
    },
    /// The run could not start, or was stopped at the search's time limit.
    Unknown,
}

/// Yields the result of each seed in order, while later seeds run. Dropping it stops them.
pub struct SeedSearch {
    jobs: Receiver<Receiver<SeedResult>>,
    is_canceled: Arc<AtomicBool>,
}

impl SeedSearch {
    /// Starts to run `request` with each of `seeds`, for at most `limit` in real time.
    pub(super) fn start(
        binary: TestBinary,
        request: RunRequest,
        seeds: Vec<u64>,
        limit: Duration,
        workers: usize,
    ) -> Result<SeedSearch> {
        let is_canceled = Arc::new(AtomicBool::new(false));
        let flag = Arc::clone(&is_canceled);
        let work = move |seed, results: &Sender<SeedResult>| {
            let mut request = request.clone();
            if let Some(simulation) = &mut request.simulation {
                simulation.seed = seed;
            }
            let run = runner::run_child(
                &mut binary.command().into(),
                request,
                limit,
                &|| flag.load(Ordering::SeqCst),
                &mut |_| (),
            );
            let cpu_time = run.cpu_time;
            // The receiver is gone only if the search was canceled.
            let _ = results.send(match run.result {
                Ok(_) => SeedResult::Passed { cpu_time },
                Err(TestFailure::NotStarted(_) | TestFailure::Hung(_)) => SeedResult::Unknown,
                Err(_) => SeedResult::Failed { seed },
            });
        };
        let jobs = start_jobs(seeds.into_iter(), workers, work)?;
        Ok(SeedSearch { jobs, is_canceled })
    }
}

impl Iterator for SeedSearch {
    type Item = SeedResult;

    fn next(&mut self) -> Option<SeedResult> {
        self.jobs.recv().ok()?.recv().ok()
    }
}

impl Drop for SeedSearch {
    fn drop(&mut self) {
        self.is_canceled.store(true, Ordering::SeqCst);
    }
}
