//! Executes the planned test runs in order, and prints the result of each.

use super::{GradingJob, MIN_TIME_TO_START_SIMULATION};
use crate::build::SubmissionBinaries;
use crate::console::{ensure_output_was_written, print_line, print_text, wrap};
use crate::cpu_contention::{ContentionMonitor, describe_current_contention};
use crate::hidden_tests::{HiddenFeedback, is_hidden_test};
use crate::options::{AMPLE_THREAD_LIMIT, Clock, Options};
use crate::pause_monitor::PauseMonitor;
use crate::plan::{
    Inconclusive, NextAction, Obstacle, PlannedRun, RunPurpose, RunResult, insert_rerun,
    next_action,
};
use crate::procfs;
use crate::reached_limit::ReachedLimit;
use crate::report::reproduce;
use crate::results::{PassedRun, Reason};
use crate::runner::{MIN_REAL_TIME_THREAD_LIMIT, TestOutput, TestRunner, passed_run_with_notes};
use crate::sanitize::{quote_failure, quote_output, summarize_line, truncate_failure};
use crate::time_budget;
use anyhow::Result;
use harness::{CAN_SIMULATE, Failure, FailureKind, TestFailure, TestPass};
use lab::{GradedTest, STUDENT_FILES};
use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// What students see instead of the failure message of a hidden test.
const WITHHELD_DETAILS_MESSAGE: &str = "this test is hidden, so its messages are not shown";

impl GradingJob {
    /// Performs all planned test runs, and records the results in the scoreboard.
    ///
    /// `job_monitor` has been watching the machine since before the build.
    pub(super) fn run_tests(
        &self,
        binaries: &SubmissionBinaries,
        job_monitor: &ContentionMonitor,
    ) -> Result<()> {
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
        while let Some(run) = queue.pop_front() {
            if self.cannot_give_score() {
                break;
            }
            let binary = match is_hidden_test(run.test) {
                true => binaries.hidden_tests.as_ref(),
                false => Some(&binaries.tests),
            };
            let Some(binary) = binary.filter(|_| self.is_run_needed(&run)) else {
                continue;
            };
            let heading = self.stage_heading_for_run(&run);
            if heading != current_heading {
                self.print_stage_heading(&heading);
                current_heading = heading;
            }
            let budget = self.time_budget_for(&run, &queue);
            let result = self.execute_run(&self.runner_for(binary), &run, budget, job_monitor);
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
    fn take_action(&self, run: &PlannedRun, action: NextAction, queue: &mut VecDeque<PlannedRun>) {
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

    fn is_run_needed(&self, run: &PlannedRun) -> bool {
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
            "simulating the tests with one seed for each run (--first-seed {}), because {cause}",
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

    /// Returns the time limit for `run`. The limit leaves enough time for `later_runs` and for the
    /// hunt, if possible.
    fn time_budget_for(&self, run: &PlannedRun, later_runs: &VecDeque<PlannedRun>) -> Duration {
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
        let available = time_budget::time_for_next_run(
            self.time_left(),
            run.reserved_time(),
            required_reserve,
            optional_reserve,
        );
        available.min(time_budget::max_run_time(run.test))
    }

    /// Executes one entry of the plan, and prints its progress and its result.
    fn execute_run(
        &self,
        runner: &TestRunner<'_>,
        run: &PlannedRun,
        budget: Duration,
        job_monitor: &ContentionMonitor,
    ) -> Result<RunResult> {
        let test = run.test;
        let name = test.problem;
        let label = match &run.purpose {
            RunPurpose::StandingIn(Inconclusive::PossibleMachineFailure { cause, .. }) => {
                format!("retrying in simulation, because {cause}")
            }
            _ if !run.is_real_time() => format!("{name}, simulated"),
            RunPurpose::ReplacingSimulation(_) => format!("{name}, in real time instead"),
            RunPurpose::Rechecking { .. } => format!("{name}, in real time again"),
            _ => name.to_string(),
        };
        print_text(&(wrap(&format!("{label} ...")) + " "));
        ensure_output_was_written()?;
        if run.is_real_time() {
            run_in_real_time(runner, test, budget, job_monitor)
        } else {
            self.simulate_seeds(runner, run, budget)
        }
    }

    /// Simulates the test once for each of the seeds of `run`. It stops early if a seed fails or if
    /// the time in `budget` is used up.
    fn simulate_seeds(
        &self,
        runner: &TestRunner<'_>,
        run: &PlannedRun,
        budget: Duration,
    ) -> Result<RunResult> {
        let test = run.test;
        let started = Instant::now();
        let monitor = ContentionMonitor::start();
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
                    // On an idle machine, the seed might have finished and earned the points.
                    if matches!(run.purpose, RunPurpose::StandingIn(_))
                        && monitor.describe_other_programs().is_some()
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
        let seconds = started.elapsed().as_secs_f64();
        print_line(&format!("passed in {seconds:.1} s of real time"));
        Ok(RunResult::Passed(combined))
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
        let machine_cause = runner.describe_machine_cause(failure, output, Clock::Simulated);
        let limit =
            ReachedLimit::find(failure, output, &self.options).filter(|_| machine_cause.is_none());
        let mut reason = explain_failure(&self.options, test, failure, finished, limit);
        // The simulator also gives up if the system refuses it memory. That does count,
        // unless crashed servers have piled up threads.
        let is_out_of_memory = matches!(limit, Some(ReachedLimit::Memory { .. }));
        let is_caused_by_crashed_servers = finished.test.has_suspended_threads;
        let is_simulator_limit =
            is_caused_by_crashed_servers || (finished.test.is_simulator_limit && !is_out_of_memory);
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

/// If the limit on threads never allows real time, returns a phrase that states it. The threads
/// that other jobs have at the moment make no difference, so every submission is treated alike.
fn describe_low_thread_limit(options: &Options) -> Option<String> {
    // The system's limit also counts the grader's own threads, so it has to be above the minimum.
    let system_limit = procfs::process_limit().filter(|&limit| limit <= MIN_REAL_TIME_THREAD_LIMIT);
    let limit = options.processes.min(system_limit.unwrap_or(u64::MAX));
    (system_limit.is_some() || limit < MIN_REAL_TIME_THREAD_LIMIT)
        .then(|| format!("a test may use only {limit} processes and threads here"))
}

/// Returns whether a `limit` that a test reached is high enough to count against it, and a phrase
/// that completes "it failed while ...". `system_limit` is the system's limit on threads.
fn describe_limit(limit: ReachedLimit, system_limit: Option<u64>) -> (Obstacle, String) {
    match (limit, system_limit) {
        (ReachedLimit::Threads { count }, Some(lower)) if lower < count => {
            let cause = format!("it was at the system's limit of {lower} threads");
            (Obstacle::LowThreadLimit, cause)
        }
        (ReachedLimit::Threads { count }, _) if count < AMPLE_THREAD_LIMIT => {
            (Obstacle::LowThreadLimit, format!("it was at {limit}"))
        }
        _ => (Obstacle::PolicyLimit, format!("it was at {limit}")),
    }
}

/// What the grader saw of the machine when a test failed in real time. Each text completes "it
/// failed while ...".
struct Circumstances {
    /// A problem that the test cannot have caused, such as contention after it ended.
    outside_cause: Option<String>,
    /// The limit on resources that the test reached.
    limit: Option<(Obstacle, String)>,
    /// A pause or contention while the test ran.
    disturbance: Option<String>,
}

impl Circumstances {
    /// Returns why the failure may not be the submission's fault, or `None` if the run was fair.
    ///
    /// A limit outranks a disturbance, because code that runs away stalls the machine by itself.
    fn find_excuse(self) -> Option<(Obstacle, String)> {
        let blame_machine = |cause| (Obstacle::Machine, cause);
        let outside_cause = self.outside_cause.map(blame_machine);
        outside_cause
            .or(self.limit)
            .or(self.disturbance.map(blame_machine))
    }
}

/// Runs `test` once in real time. A failure is inconclusive if the machine may have caused it,
/// which includes a machine so fast that the test reaches a limit.
fn run_in_real_time(
    runner: &TestRunner<'_>,
    test: &GradedTest,
    timeout: Duration,
    job_monitor: &ContentionMonitor,
) -> Result<RunResult> {
    // With so little time, even a correct solution could fail.
    if timeout.as_secs_f64() < test.seconds {
        print_line("skipped, because there is not enough time");
        return Ok(RunResult::out_of_time(0));
    }
    let monitor = ContentionMonitor::start();
    let pause_monitor = PauseMonitor::start()?;
    let finished = runner.run_test(test.function, timeout, None)?;
    let pause = pause_monitor.finish();
    let failure = match &finished.test.result {
        Ok(pass) => {
            let pass = explain_pass(runner.options, test, pass.clone());
            let seconds = pass.stats.map_or(0.0, |stats| stats.seconds);
            print_line(&format!("passed in {seconds:.1} s"));
            print_notes_of_passed_run(&pass);
            return Ok(RunResult::Passed(pass));
        }
        Err(TestFailure::Hung(_)) if timeout.as_secs_f64() < test.slowest_seconds() => {
            print_line("stopped, because there is not enough time");
            return Ok(RunResult::out_of_time(0));
        }
        Err(failure) => failure,
    };
    let machine_cause = runner.describe_machine_cause(failure, &finished.output, Clock::Real);
    let reached = ReachedLimit::find(failure, &finished.output, runner.options);
    let limit = reached.filter(|_| machine_cause.is_none());
    let reason = explain_failure(runner.options, test, failure, &finished, limit);
    print_line("FAILED");

    let limit = reached.map(|limit| describe_limit(limit, procfs::process_limit()));
    let quota = monitor.has_used_up_quota().then(|| {
        let cause = "it was using up its CPU quota".to_string();
        (Obstacle::PolicyLimit, cause)
    });
    // Under a limit that never allows real time, no other job is to blame for a lack of threads.
    let is_expected = matches!(reached, Some(ReachedLimit::Threads { .. }))
        && describe_low_thread_limit(runner.options).is_some();
    let mut outside_cause = machine_cause
        .filter(|_| !is_expected)
        .or_else(describe_current_contention);
    // If the deadline cut the test short, an earlier busy period may have taken its time.
    if matches!(failure, TestFailure::Hung(_)) && timeout < test.limit {
        outside_cause = outside_cause.or_else(|| job_monitor.describe_other_programs());
    }
    let circumstances = Circumstances {
        outside_cause,
        limit: limit.or(quota),
        // This includes the sample above, so that even a short test is measured accurately.
        disturbance: pause.or_else(|| monitor.describe_contention()),
    };
    Ok(match circumstances.find_excuse() {
        Some((Obstacle::PolicyLimit, _)) if !CAN_SIMULATE => RunResult::Failed(reason),
        Some((obstacle, cause)) => RunResult::Inconclusive(Inconclusive::PossibleMachineFailure {
            failure: reason,
            cause,
            obstacle,
        }),
        None => RunResult::Failed(reason),
    })
}

/// Returns whether students may see what `test` printed.
fn may_show_messages(options: &Options, test: &GradedTest) -> bool {
    !is_hidden_test(test) || options.hidden_feedback() == HiddenFeedback::Full
}

/// Returns as much about a failure of `test` as students may see.
fn explain_failure(
    options: &Options,
    test: &GradedTest,
    error: &TestFailure,
    finished: &TestOutput,
    limit: Option<ReachedLimit>,
) -> Reason {
    if !may_show_messages(options, test) {
        return Reason::from(WITHHELD_DETAILS_MESSAGE);
    }
    let failure = match (limit, finished.test.failure()) {
        (Some(limit), reported) => limit.explain(reported),
        (None, Some(reported)) => reported.clone(),
        (None, None) => Failure::new(FailureKind::Unreported, &error.to_string()),
    };
    failure_reason_with_test_output(&failure, &finished.earlier_output)
}

/// Returns as much about a pass of `test` as students may see.
fn explain_pass(options: &Options, test: &GradedTest, pass: TestPass) -> PassedRun {
    let mut pass = passed_run_with_notes(options.part.lab(), pass);
    if !may_show_messages(options, test) {
        pass.notes.clear();
    }
    pass
}

/// Converts `failure` to a [`Reason`], whose `output` is the test's output followed by the failure
/// message.
fn failure_reason_with_test_output(failure: &Failure, earlier_output: &str) -> Reason {
    let earlier_output = format!("{}\n", earlier_output.trim_end());
    let output = truncate_failure(&earlier_output, &failure.to_string());
    Reason {
        output,
        rule: failure.mistake.as_ref().map(|mistake| mistake.rule.clone()),
        ..Reason::from_failure(failure)
    }
}

fn print_notes_of_passed_run(pass: &PassedRun) {
    for note in &pass.notes {
        print_text(&quote_output(&format!("note: {}", note.output)));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse_test_command_line;
    use crate::sanitize::truncate_output;

    const DIAGNOSIS: &str = "\
Why: double vote. Server 1 voted for two candidates in term 4.
  0.0110 s  server 1 voted for server 0 in term 4
            raft/src/raft.rs:412 in request_vote
  0.0210 s  server 1 voted for server 2 in term 4
  rule: a server votes for at most one candidate in a term (section 5.2)
";

    #[test]
    fn a_limit_below_300_threads_never_allows_real_time() {
        let describe = |args| describe_low_thread_limit(&parse_test_command_line(args));
        let message = describe("--processes 10").unwrap();
        assert!(message.starts_with("a test may use only 10 processes"));
        assert!(describe("--processes 299").is_some());
        // 300 are enough, unless this machine has a low limit of its own.
        let is_machine_limited = procfs::process_limit().is_some_and(|limit| limit <= 300);
        assert_eq!(describe("--processes 300").is_some(), is_machine_limited);
    }

    #[test]
    fn only_an_ample_limit_on_threads_counts_against_a_submission() {
        use Obstacle::{LowThreadLimit, PolicyLimit};
        let default = parse_test_command_line("").processes;
        for (count, system_limit, expected) in [
            (default, None, PolicyLimit),
            (default, Some(10_000), PolicyLimit),
            (default, Some(500), LowThreadLimit),
            (2000, None, LowThreadLimit),
            (100, None, LowThreadLimit),
        ] {
            let (obstacle, _) = describe_limit(ReachedLimit::Threads { count }, system_limit);
            assert_eq!(obstacle, expected, "{count} of {system_limit:?}");
        }
    }

    #[test]
    fn only_an_outside_cause_makes_a_limit_the_fault_of_the_machine() {
        use Obstacle::{Machine, PolicyLimit};
        for (has_outside_cause, has_limit, has_disturbance, expected) in [
            (false, false, false, None),
            (false, false, true, Some(Machine)),
            (false, true, true, Some(PolicyLimit)),
            (true, true, false, Some(Machine)),
        ] {
            let circumstances = Circumstances {
                outside_cause: has_outside_cause.then(String::new),
                limit: has_limit.then(|| (PolicyLimit, String::new())),
                disturbance: has_disturbance.then(String::new),
            };
            let obstacle = circumstances.find_excuse().map(|(obstacle, _)| obstacle);
            assert_eq!(obstacle, expected);
        }
    }

    #[test]
    fn feedback_has_the_whole_diagnosis_once_however_long_the_rest_is() {
        for line_count in [0, 1000] {
            let thread_dump = "  1 thread: ticker\n".repeat(line_count);
            let message = format!("term 4 has 2 (>1) leaders\n{DIAGNOSIS}{thread_dump}");
            let debug_output = "tick\n".repeat(line_count);
            let test_output = format!("Test (2A): title ...\n{debug_output}");
            let failure = Failure::from_message(&message);
            let reason = failure_reason_with_test_output(&failure, &test_output);

            let printed = quote_failure(&reason.output).replace("    | ", "");
            let on_gradescope = truncate_output(&reason.output);
            for feedback in [printed, on_gradescope] {
                assert!(feedback.starts_with("Test (2A): title"), "{feedback}");
                assert_eq!(
                    feedback.matches(DIAGNOSIS.trim_end()).count(),
                    1,
                    "{feedback}"
                );
            }
        }
    }
}
