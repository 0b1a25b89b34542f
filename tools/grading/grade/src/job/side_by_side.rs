//! Runs tests in real time side by side, each in its own sandbox, as `make lab3a` does.
//!
//! A pass counts, and so does a failure that the other tests cannot have caused. Every other run
//! goes back to the queue, and is repeated alone.

use super::GradingJob;
use super::real_time::{judge_run, print_result};
use crate::console::{ensure_output_was_written, print_line, with_elapsed_time};
use crate::hidden_tests::is_hidden_test;
use crate::options::AMPLE_THREAD_LIMIT;
use crate::plan::{PlannedRun, RunPurpose, RunResult, next_action};
use crate::procfs;
use crate::runner::{SharedLimits, TestRunner};
use crate::time_budget;
use anyhow::Result;
use sandbox::reaper;
use std::collections::VecDeque;
use std::path::Path;
use std::sync::Arc;
use std::time::Instant;

/// Runs that start side by side.
pub(super) struct Batch {
    runs: Vec<PlannedRun>,
    tests_at_once: usize,
    limits: SharedLimits,
}

impl GradingJob {
    /// Removes the runs from `queue` that can overlap its first one, which uses `binary`. Returns
    /// `None` if that run must be alone.
    pub(super) fn take_batch(
        &self,
        binary: &Path,
        queue: &mut VecDeque<PlannedRun>,
    ) -> Option<Batch> {
        let first = queue.front()?.clone();
        // Each round of `--runs` depends on the last, and only one program can share a budget.
        let is_in_batch = |run: &PlannedRun| {
            run.is_real_time()
                && run.purpose == RunPurpose::Deciding
                && !run.is_alone
                && run.attempt == first.attempt
                && is_hidden_test(run.test) == is_hidden_test(first.test)
                && self.is_run_needed(run)
        };
        if !is_in_batch(&first) {
            return None;
        }
        let uid = self.runner_for(binary).uid_that_runs_tests();
        let mut capacity = harness::measure_capacity();
        let low_limit = Some(self.options.processes).filter(|limit| *limit < AMPLE_THREAD_LIMIT);
        let thread_limits = [capacity.threads, procfs::process_headroom(uid), low_limit];
        capacity.threads = thread_limits.into_iter().flatten().min();
        let max_tests = self
            .options
            .tests_at_once
            .map_or(capacity.max_tests(), usize::from);

        let (runs, rest): (Vec<_>, Vec<_>) = queue.iter().cloned().partition(is_in_batch);
        let tests_at_once = max_tests.min(runs.len());
        if tests_at_once == 1 {
            return None;
        }
        *queue = rest.into();
        let limits = SharedLimits {
            memory_mib: capacity.memory_budget_mib(),
            existing_threads: harness::user_thread_count(uid),
        };
        Some(Batch {
            runs,
            tests_at_once,
            limits,
        })
    }

    /// Executes a `batch`, prints and records its results in order, and puts the runs without a
    /// result at the front of the `queue`.
    pub(super) fn run_batch(
        self: &Arc<GradingJob>,
        binary: &Path,
        batch: Batch,
        queue: &mut VecDeque<PlannedRun>,
    ) -> Result<()> {
        let Batch {
            runs,
            tests_at_once,
            limits,
        } = batch;
        self.print_stage_heading(&format!("running the tests, {tests_at_once} at a time"));
        let end = self.end_of_batch(&runs, queue);
        let job = Arc::clone(self);
        let binary = binary.to_path_buf();
        let work = move |run: PlannedRun, results: &crossbeam_channel::Sender<_>| {
            let runner = TestRunner {
                shared_limits: Some(limits),
                ..job.runner_for(&binary)
            };
            // The receiver is gone only if the grader is about to exit.
            let _ = results.send(job.run_in_batch(&runner, &run, end));
        };
        let channels = harness::start_jobs(runs.clone().into_iter(), tests_at_once, work)?;

        let mut reruns = Vec::new();
        for run in runs {
            self.print_label(&run)?;
            let cause = match with_elapsed_time(|| channels.recv()?.recv())? {
                Ok(RunResult::Inconclusive(inconclusive)) => inconclusive.to_string(),
                Err(error) => format!("{error:#}"),
                Ok(result) => {
                    print_result(&result);
                    self.take_action(&run, next_action(&run, result), queue);
                    continue;
                }
            };
            print_line(&format!("will run alone, because {cause}"));
            reruns.push(run);
        }
        reaper::kill_descendants();
        for mut run in reruns.into_iter().rev() {
            run.is_alone = true;
            queue.push_front(run);
        }
        ensure_output_was_written()
    }

    /// Returns when a batch of `runs` should end, so that each can still be repeated alone.
    fn end_of_batch(&self, runs: &[PlannedRun], queue: &VecDeque<PlannedRun>) -> Instant {
        let longest = runs.iter().max_by_key(|run| run.reserved_time());
        let longest = longest.expect("a batch has several runs");
        let later_runs = runs.iter().chain(queue).cloned().collect();
        Instant::now() + self.time_available_for(longest, &later_runs)
    }

    /// Executes one `run` of a batch, unless the batch has reached its `end`.
    fn run_in_batch(
        &self,
        runner: &TestRunner<'_>,
        run: &PlannedRun,
        end: Instant,
    ) -> Result<RunResult> {
        let Some(time_left) = end.checked_duration_since(Instant::now()) else {
            return Ok(RunResult::out_of_time(0));
        };
        let timeout = time_left.clamp(run.reserved_time(), time_budget::max_run_time(run.test));
        let timeout = timeout.min(self.time_left());
        let finished = runner.run_beside_others(run.test.function, timeout)?;
        Ok(judge_run(runner, run.test, timeout, &finished, true))
    }
}
