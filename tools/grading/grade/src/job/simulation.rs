//! Simulates a test with the seeds of a planned run, and judges the result.

use super::feedback::{
    explain_failure, explain_pass, may_show_messages, print_notes_of_passed_run,
};
use super::{GradingJob, MIN_TIME_TO_START_SIMULATION};
use crate::console::{print_line, print_text};
use crate::options::Clock;
use crate::plan::{Inconclusive, Obstacle, PlannedRun, RunPurpose, RunResult};
use crate::procfs::CpuMeter;
use crate::reached_limit::ReachedLimit;
use crate::results::PassedRun;
use crate::runner::{TestOutput, TestRunner};
use crate::sanitize::{quote_failure, summarize_line};
use crate::time_budget;
use anyhow::Result;
use harness::{FailureKind, TestFailure};
use lab::{GradedTest, STUDENT_FILES};
use std::time::{Duration, Instant};

impl GradingJob {
    /// Simulates the test once for each of the seeds of `run`. It stops early if a seed fails or if
    /// the time in `budget` is used up.
    pub(super) fn simulate_seeds(
        &self,
        runner: &TestRunner<'_>,
        run: &PlannedRun,
        budget: Duration,
    ) -> Result<RunResult> {
        let test = run.test;
        let started = Instant::now();
        let cpu = CpuMeter::start();
        let mut combined = PassedRun::default();
        for seeds_passed in 0..run.seeds {
            let seed = run.first_seed.wrapping_add(seeds_passed.into());
            let budget_left = budget.saturating_sub(started.elapsed());
            if budget_left < MIN_TIME_TO_START_SIMULATION {
                let planned = run.seeds;
                print_line(&format!(
                    "time ran out after {seeds_passed} of {planned} seeds"
                ));
                return Ok(RunResult::out_of_time(seeds_passed));
            }
            // A seed that starts late may overrun the budget, so it has a fair chance to finish.
            let available = budget_left.max(budget / 2).min(self.time_left());
            let timeout = time_budget::seed_timeout(test, available);
            let finished = runner.run_test(test.function, timeout, Some(seed))?;
            match &finished.test.result {
                Ok(pass) => {
                    let pass = explain_pass(&self.options, test, pass.clone());
                    print_notes_of_passed_run(&pass);
                    combined.stats = pass.stats;
                    combined.notes.extend(pass.notes);
                }
                Err(TestFailure::Hung(_)) => {
                    let seconds = started.elapsed().as_secs();
                    let cause = format!("seed {seed} had not finished after {seconds} s");
                    print_line(&cause);
                    // With a whole core, the seed might have finished and earned the points.
                    if matches!(run.purpose, RunPurpose::StandingIn(_))
                        && cpu.had_less_than_half_of(1)
                    {
                        return Ok(RunResult::out_of_time(seeds_passed));
                    }
                    return Ok(RunResult::Inconclusive(Inconclusive::SimulatorLimit {
                        cause,
                        line: None,
                        is_caused_by_crashed_servers: finished.test.has_suspended_threads,
                    }));
                }
                Err(failure) => {
                    return Ok(self.report_failed_seed(runner, test, seed, failure, &finished));
                }
            }
        }
        if let Some(failure) = self.search_extra_seeds(runner, run, started + budget)? {
            return Ok(failure);
        }
        let seconds = started.elapsed().as_secs_f64();
        print_line(&format!("passed in {seconds:.1} s of real time"));
        Ok(RunResult::Passed(combined))
    }

    /// Simulates the extra seeds of `run` until the `deadline`, and returns the first wrong result.
    fn search_extra_seeds(
        &self,
        runner: &TestRunner<'_>,
        run: &PlannedRun,
        deadline: Instant,
    ) -> Result<Option<RunResult>> {
        for number in 1..=u64::from(run.extra_seeds) {
            let time_left = deadline.saturating_duration_since(Instant::now());
            if time_left < MIN_TIME_TO_START_SIMULATION {
                break;
            }
            // The repetitions of a test start with consecutive seeds, and must not share any.
            let offset = number * u64::from(self.options.runs);
            let seed = run.first_seed.wrapping_add(offset);
            let finished = runner.run_test(run.test.function, time_left, Some(seed))?;
            if let Err(failure) = &finished.test.result
                && finished.has_failure(FailureKind::WrongResult)
            {
                let result = self.report_failed_seed(runner, run.test, seed, failure, &finished);
                return Ok(Some(result));
            }
        }
        Ok(None)
    }

    /// Prints that the test failed when it was simulated with `seed`. Returns a failure, or an
    /// inconclusive result if the machine or the simulator may be to blame.
    fn report_failed_seed(
        &self,
        runner: &TestRunner<'_>,
        test: &GradedTest,
        seed: u64,
        failure: &TestFailure,
        finished: &TestOutput,
    ) -> RunResult {
        let output = &finished.output;
        let is_excusable = !finished.has_failure(FailureKind::WrongResult);
        let machine_cause = runner.describe_machine_cause(failure, output, Clock::Simulated);
        let machine_cause = machine_cause.filter(|_| is_excusable);
        let limit = ReachedLimit::find(failure, output, &self.options);
        let limit = limit.filter(|_| is_excusable && machine_cause.is_none());
        let mut reason = explain_failure(&self.options, test, failure, finished, limit);
        // The simulator also gives up if the system refuses it memory. That does count,
        // unless crashed servers have piled up threads.
        let is_out_of_memory = matches!(limit, Some(ReachedLimit::Memory { .. }));
        let is_caused_by_crashed_servers = finished.test.has_suspended_threads;
        let is_simulator_limit = is_excusable
            && (is_caused_by_crashed_servers
                || (finished.test.is_simulator_limit && !is_out_of_memory));
        let verdict = if is_simulator_limit {
            "the simulator gave up"
        } else {
            "FAILED"
        };
        print_line(&format!("{verdict} with seed {seed}"));
        if let Some(cause) = machine_cause {
            return RunResult::Inconclusive(Inconclusive::PossibleMachineFailure {
                failure: reason,
                cause,
                obstacle: Obstacle::Machine,
            });
        }
        if is_simulator_limit {
            print_text(&quote_failure(&reason.output));
            let cause = reason.text.lines().next().unwrap_or_default().to_string();
            let line = find_solution_line(&failure.to_string())
                .filter(|_| may_show_messages(&self.options, test))
                .filter(|_| !is_caused_by_crashed_servers)
                .map(summarize_line);
            return RunResult::Inconclusive(Inconclusive::SimulatorLimit {
                cause,
                line,
                is_caused_by_crashed_servers,
            });
        }
        // The class report skips this prefix when it groups similar failures.
        reason.text = format!("simulated with seed {seed}: {}", reason.text);
        RunResult::Failed(reason)
    }
}

/// Returns the first line of the solution that `message` names, such as `raft/src/raft.rs:12`.
fn find_solution_line(message: &str) -> Option<&str> {
    let is_in_solution = |word: &&str| {
        let mut stems = STUDENT_FILES
            .iter()
            .map(|file| file.path.trim_end_matches(".rs"));
        stems.any(|stem| word.starts_with(stem))
    };
    message.split_whitespace().find(is_in_solution)
}
