//! Executes the planned test runs in order, and prints the result of each.

use super::GradingJob;
use super::real_time::{describe_low_thread_limit, run_alone};
use crate::build::SubmissionBinaries;
use crate::console::{ensure_output_was_written, print_line, print_text, wrap};
use crate::hidden_tests::is_hidden_test;
use crate::options::Clock;
use crate::plan::{
    Inconclusive, NextAction, PlannedRun, RunPurpose, RunResult, insert_rerun, next_action,
};
use crate::report::reproduce;
use crate::results::Reason;
use crate::runner::TestRunner;
use crate::sanitize::quote_failure;
use crate::time_budget;
use anyhow::Result;
use harness::CAN_SIMULATE;
use lab::GradedTest;
use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

impl GradingJob {
    /// Performs all planned test runs, and records the results in the scoreboard.
    pub(super) fn run_tests(self: &Arc<GradingJob>, binaries: &SubmissionBinaries) -> Result<()> {
        let mut queue = VecDeque::from(self.plan.clone());
        let may_switch = self.options.time == Clock::Real && CAN_SIMULATE;
        let thread_limit = describe_low_thread_limit(&self.options).filter(|_| may_switch);
        if let Some(cause) = &thread_limit {
            self.switch_queue_to_simulation(&mut queue, &RunPurpose::Deciding, cause);
        } else if let Some(cause) = self.describe_time_shortage(&queue).filter(|_| may_switch) {
            let purpose = RunPurpose::StandingIn(Inconclusive::OutOfTime { seeds_passed: 0 });
            self.switch_queue_to_simulation(&mut queue, &purpose, &cause);
        }

        let mut current_heading = String::new();
        while let Some(run) = queue.front().cloned() {
            if self.cannot_give_score() {
                break;
            }
            let binary = match is_hidden_test(run.test) {
                true => binaries.hidden_tests.as_ref(),
                false => Some(&binaries.tests),
            };
            let Some(binary) = binary.filter(|_| self.is_run_needed(&run)) else {
                queue.pop_front();
                continue;
            };
            if let Some(batch) = self.take_batch(binary, &mut queue) {
                self.run_batch(binary, batch, &mut queue)?;
                current_heading.clear();
                continue;
            }
            queue.pop_front();
            let heading = self.stage_heading_for_run(&run);
            if heading != current_heading {
                self.print_stage_heading(&heading);
                current_heading = heading;
            }
            let available = self.time_available_for(&run, &queue);
            let budget = available.min(time_budget::max_run_time(run.test));
            let result = self.execute_run(&self.runner_for(binary), &run, budget);
            ensure_output_was_written()?;
            let mut action = match result {
                Ok(result) => next_action(&run, result),
                Err(error) => {
                    print_line("no result");
                    NextAction::LeaveOpen {
                        cause: self.describe_own_failure(&error),
                        failure: None,
                    }
                }
            };
            if let (NextAction::Record(Err(reason)), Some(cause)) = (&mut action, &thread_limit)
                && !run.is_real_time()
            {
                reason.output += &format!("\nnote: it was simulated, because {cause}");
            }
            self.take_action(&run, action, &mut queue);
        }
        Ok(())
    }

    /// Takes the `action` that follows `run`. Of a test's failures, this prints only the one that
    /// the test ends with.
    pub(super) fn take_action(
        &self,
        run: &PlannedRun,
        action: NextAction,
        queue: &mut VecDeque<PlannedRun>,
    ) {
        let mut scoreboard = self.scoreboard.lock();
        let progress = &mut scoreboard.tests[run.test_index];
        let is_for_review = matches!(action, NextAction::RecordWithReview(_));
        let failure = match action {
            NextAction::Record(result) => {
                progress.record_run(run, result.clone());
                result.err()
            }
            NextAction::RecordWithReview(failure) => {
                progress.record_run(run, Err(failure.clone()));
                progress.has_failed_on_busy_machine = true;
                Some(failure)
            }
            NextAction::LeaveOpen { cause, failure } => {
                progress.record_open_run(run, cause);
                failure
            }
            NextAction::KeepPass { seeds_passed } => {
                progress.confirming_seeds_done = seeds_passed;
                None
            }
            NextAction::Rerun(replacement) => {
                self.queue_rerun(run, replacement, queue);
                None
            }
        };
        // The watchdog locks stdout first, and then the scoreboard.
        drop(scoreboard);
        if is_for_review {
            print_line("It has failed three times. This is its failure in simulation:");
        }
        if let Some(failure) = &failure {
            self.print_failure(run.test, failure);
        }
    }

    /// Adds the `replacement` for an inconclusive `run` to the `queue`.
    fn queue_rerun(
        &self,
        run: &PlannedRun,
        replacement: PlannedRun,
        queue: &mut VecDeque<PlannedRun>,
    ) {
        // The simulator would probably give up on later tests too.
        if run.purpose == RunPurpose::Deciding && replacement.is_real_time() {
            self.switch_queue_to_real_time(queue, run.test);
        }
        // A rerun takes no time from other tests, unless the job must meet a fixed deadline.
        if self.options.deadline.is_none() {
            *self.deadline.lock() += replacement.reserved_time();
        }
        insert_rerun(queue, run, replacement);
    }

    /// Prints a `failure` of `test`, and how to replay it if it was simulated.
    fn print_failure(&self, test: &GradedTest, failure: &Reason) {
        print_text(&quote_failure(&failure.output));
        // Students cannot replay a test that they do not have.
        if let Some(seed) = reproduce::find_seed(failure).filter(|_| !is_hidden_test(test)) {
            print_text(&reproduce::failed_seed_instructions(
                &self.options,
                test.function,
                seed,
            ));
        }
    }

    pub(super) fn is_run_needed(&self, run: &PlannedRun) -> bool {
        self.scoreboard.lock().tests[run.test_index].needs_run(run)
    }

    /// Changes the real-time runs in `queue` to simulations with this `purpose`, and prints why.
    fn switch_queue_to_simulation(
        &self,
        queue: &mut VecDeque<PlannedRun>,
        purpose: &RunPurpose,
        cause: &str,
    ) {
        print_line(&format!(
            "simulating the tests (--first-seed {}), because {cause}",
            self.options.first_seed
        ));
        for run in queue {
            run.switch_to_simulation(purpose.clone());
        }
    }

    /// Changes the deciding runs in `queue` to real time, after the simulator could not finish
    /// `unfinished`. If that is a long test, the short ones stay simulated. Tests that measure
    /// time stay simulated in either case.
    fn switch_queue_to_real_time(&self, queue: &mut VecDeque<PlannedRun>, unfinished: &GradedTest) {
        for run in queue {
            let is_at_least_as_slow = run.test.is_long || !unfinished.is_long;
            if run.purpose == RunPurpose::Deciding && is_at_least_as_slow && !run.test.is_simulated
            {
                run.seeds = 0;
            }
        }
    }

    /// Checks whether a typical solution's real-time runs in `queue` fit in the time that is left.
    /// If they may not, returns a phrase that gives the time needed and the time left.
    fn describe_time_shortage(&self, queue: &VecDeque<PlannedRun>) -> Option<String> {
        let needed: Duration = queue
            .iter()
            .filter(|run| run.is_real_time() && self.is_run_needed(run))
            .map(|run| time_budget::with_margin(run.test.seconds))
            .sum();
        let time_left = self.time_left();
        (needed > time_left).then(|| {
            format!(
                "they may need {} s in real time and only {} s remain",
                needed.as_secs(),
                time_left.as_secs()
            )
        })
    }

    /// Returns the heading to print above `run`, such as "running the tests". For a simulated run,
    /// the heading includes the command-line options that reproduce it.
    fn stage_heading_for_run(&self, run: &PlannedRun) -> String {
        let start = match (&run.purpose, self.options.time) {
            (RunPurpose::Confirming, _) => "confirming the passes in simulation with",
            (_, Clock::Simulated) if !run.is_real_time() => {
                "simulating the tests with --time simulated"
            }
            _ => return "running the tests".to_string(),
        };
        format!(
            "{start} --seeds {} --long-seeds {} --first-seed {}",
            self.options.seeds(),
            self.options.long_seeds(),
            self.options.first_seed
        )
    }

    /// Returns how much time `run` may use. That leaves enough time for `later_runs` and for the
    /// hunt, if possible.
    pub(super) fn time_available_for(
        &self,
        run: &PlannedRun,
        later_runs: &VecDeque<PlannedRun>,
    ) -> Duration {
        let mut deciding_reserve = Duration::ZERO;
        let mut confirming_reserve = Duration::ZERO;
        let mut repetition_reserve = Duration::ZERO;
        let is_repetition = |later: &PlannedRun| {
            later.attempt > run.attempt || (later.follows_simulation() && !run.follows_simulation())
        };
        for later in later_runs {
            let reserve = later.reserved_time();
            if later.purpose == RunPurpose::Confirming {
                confirming_reserve += reserve;
            } else if self.is_run_needed(later) && is_repetition(later) {
                repetition_reserve += reserve;
            } else if self.is_run_needed(later) {
                deciding_reserve += reserve;
            }
        }
        // A run in real time may have to follow.
        if matches!(run.purpose, RunPurpose::StandingIn(_)) {
            deciding_reserve += time_budget::time_reserved_for_real_time_run(run.test);
        }
        let hunt_reserve = time_budget::time_reserved_for_hunt(self.options.hunt_duration());
        // Deciding runs take priority over their repetitions, which a failure can make needless,
        // and over confirming runs. The hunt comes last.
        let (required_reserve, optional_reserve) = if run.purpose == RunPurpose::Confirming {
            (confirming_reserve, hunt_reserve)
        } else {
            let optional_reserve = repetition_reserve + confirming_reserve + hunt_reserve;
            (deciding_reserve, optional_reserve)
        };
        time_budget::time_for_next_run(
            self.time_left(),
            run.reserved_time(),
            required_reserve,
            optional_reserve,
        )
    }

    /// Executes one entry of the plan, and prints its progress and its result.
    fn execute_run(
        &self,
        runner: &TestRunner<'_>,
        run: &PlannedRun,
        budget: Duration,
    ) -> Result<RunResult> {
        self.print_label(run)?;
        if run.is_real_time() {
            run_alone(runner, run.test, budget)
        } else {
            self.simulate_seeds(runner, run, budget)
        }
    }

    /// Begins the line that the result of `run` completes.
    pub(super) fn print_label(&self, run: &PlannedRun) -> Result<()> {
        let name = run.test.problem;
        let label = match &run.purpose {
            RunPurpose::StandingIn(Inconclusive::PossibleMachineFailure { cause, .. }) => {
                format!("retrying in simulation, because {cause}")
            }
            _ if !run.is_real_time() => format!("{name}, simulated"),
            RunPurpose::ReplacingSimulation(_) => format!("{name}, in real time instead"),
            RunPurpose::Rechecking { .. } => format!("{name}, in real time again"),
            _ if run.is_alone => format!("{name}, alone"),
            _ => name.to_string(),
        };
        print_text(&(wrap(&format!("{label} ...")) + " "));
        ensure_output_was_written()
    }
}
