//! Plans the runs of each test, and decides what to do after each run.
//!
//! There are two kinds of runs. *Deciding* runs determine whether a test passes, and enough of them
//! must pass (`--must-pass`). *Confirming* runs then simulate a passed test with further seeds
//! (`--seeds`), and none of those may fail.
//!
//! A wrong result fails a run at once. Any other failure can be inconclusive, because a problem of
//! the machine must never cost points. Runs in real time start side by side, and an inconclusive
//! one is planned again. Alone, a test gets up to three runs, in this order:
//!
//! 1. A run in real time. It is inconclusive if time was short, or if the machine made it late.
//! 2. A simulation that *stands in* for that run. Only a pass counts.
//! 3. A last run in real time. If all three runs failed, so has the test, even on a busy machine.
//!    If this run is inconclusive in any other way, the test stays *open*, without a result.
//!
//! A test that reached a limit on resources would reach it again, so the simulation is its last
//! run. A test that is meant to be simulated runs in real time only if the simulator gives up.

use crate::options::{Clock, Options, recheck_seed_count};
use crate::results::{PassedRun, Reason};
use crate::time_budget;
use harness::CAN_SIMULATE;
use lab::GradedTest;
use std::collections::VecDeque;
use std::fmt;
use std::time::Duration;

/// One scheduled run of a test. It is either a single run in real time, or a series of simulations
/// with different seeds, all of which must pass.
#[derive(Clone, Debug)]
pub struct PlannedRun {
    pub test: &'static GradedTest,
    /// The index of the test in [`Options::selected_tests`].
    pub test_index: usize,
    /// The number of this run among the repetitions of the test that `--runs` asks for, counting
    /// from 0.
    pub attempt: usize,
    /// The number of seeds to simulate, or 0 to run in real time.
    pub seeds: u32,
    /// The first seed to simulate. The other seeds follow it consecutively.
    pub first_seed: u64,
    /// The number of further seeds to simulate, in which only a wrong result counts.
    pub extra_seeds: u32,
    pub purpose: RunPurpose,
    /// Whether the run must not overlap those of other tests.
    pub is_alone: bool,
}

impl PlannedRun {
    pub fn is_real_time(&self) -> bool {
        self.seeds == 0
    }

    /// Returns whether this run is in real time, and follows a simulation of its test.
    pub fn follows_simulation(&self) -> bool {
        matches!(
            self.purpose,
            RunPurpose::ReplacingSimulation(_) | RunPurpose::Rechecking { .. }
        )
    }

    /// Changes a run from real time to simulation. It must pass only one seed, because more would
    /// be stricter than the instructor's policy. But if no run in real time can follow, it looks
    /// for a wrong result with as many seeds as on a busy machine.
    pub fn switch_to_simulation(&mut self, purpose: RunPurpose) {
        if self.is_real_time() {
            self.seeds = 1;
            if purpose == RunPurpose::Deciding {
                self.extra_seeds = recheck_seed_count(self.test) - 1;
            }
            self.purpose = purpose;
        }
    }

    /// Returns how much time to reserve for this run, so that earlier runs cannot use it up.
    pub fn reserved_time(&self) -> Duration {
        if self.is_real_time() {
            time_budget::time_reserved_for_real_time_run(self.test)
        } else if self.purpose == RunPurpose::Confirming {
            time_budget::time_reserved_for_confirming_seeds(self.seeds)
        } else {
            time_budget::time_reserved_for_deciding_seeds(self.seeds)
        }
    }
}

/// Why a run is in the plan.
#[derive(Clone, Debug, PartialEq)]
pub enum RunPurpose {
    /// The run determines whether the test passes. It counts toward the number of passes that
    /// `--must-pass` requires.
    Deciding,
    /// The run double-checks a test that has already passed, by simulating it with further seeds.
    Confirming,
    /// The run is a simulation in place of a run in real time, which was inconclusive.
    StandingIn(Inconclusive),
    /// The run is in real time, and is the last one. It follows a simulation that was inconclusive.
    ReplacingSimulation(Inconclusive),
    /// The run is in real time, and is the last one. It follows a simulation that stood in for the
    /// run in `real_time`, and failed.
    Rechecking {
        real_time: Inconclusive,
        simulated_failure: Reason,
    },
}

/// The result of executing a [`PlannedRun`].
pub enum RunResult {
    Passed(PassedRun),
    Failed(Reason),
    Inconclusive(Inconclusive),
}

impl RunResult {
    pub fn out_of_time(seeds_passed: u32) -> RunResult {
        RunResult::Inconclusive(Inconclusive::OutOfTime { seeds_passed })
    }
}

/// Why a run showed neither that the submission is correct nor that it is wrong.
#[derive(Clone, Debug, PartialEq)]
pub enum Inconclusive {
    /// The test failed, but the machine may be to blame. `cause` completes "it failed while
    /// ...".
    PossibleMachineFailure {
        failure: Reason,
        cause: String,
        obstacle: Obstacle,
    },
    /// The simulator could not finish a seed. `cause` is a clause, and `line` is the line of the
    /// solution at which the simulator gave up, if it found one.
    SimulatorLimit {
        cause: String,
        line: Option<String>,
        /// Whether threads of crashed servers piled up, and had to be suspended.
        is_caused_by_crashed_servers: bool,
    },
    /// The run used up the time that it was given, or was given too little time to start in real
    /// time.
    OutOfTime { seeds_passed: u32 },
}

/// The kind of cause of an [`Inconclusive::PossibleMachineFailure`].
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Obstacle {
    /// The only cause is the instructor's limit on memory, or an ample one on threads.
    PolicyLimit,
    /// The only cause is a limit on threads that is too low for some correct solutions.
    LowThreadLimit,
    /// Any other problem of the machine, such as competition for the CPU.
    Machine,
}

impl Inconclusive {
    /// Returns whether the test failed at a limit that is the same for every submission.
    fn has_reached_limit(&self) -> bool {
        matches!(
            self,
            Inconclusive::PossibleMachineFailure {
                obstacle: Obstacle::PolicyLimit | Obstacle::LowThreadLimit,
                ..
            }
        )
    }

    /// Returns how the test failed, if it did.
    fn failure(&self) -> Option<&Reason> {
        match self {
            Inconclusive::PossibleMachineFailure { failure, .. } => Some(failure),
            _ => None,
        }
    }

    fn is_caused_by_crashed_servers(&self) -> bool {
        matches!(
            self,
            Inconclusive::SimulatorLimit {
                is_caused_by_crashed_servers: true,
                ..
            }
        )
    }

    /// Returns what the student can do so that the simulator finishes, if anything.
    fn advise_student(&self) -> Option<String> {
        match self {
            Inconclusive::SimulatorLimit {
                line: Some(line), ..
            } => Some(format!(
                "Check whether the code at {line} loops without blocking or sleeping."
            )),
            _ if self.is_caused_by_crashed_servers() => {
                Some("Crashed servers kept running. Each loop should end after `kill`.".to_string())
            }
            _ => None,
        }
    }

    /// Returns what the course staff can do to get a result.
    fn advise_staff(&self) -> &'static str {
        match self {
            Inconclusive::PossibleMachineFailure {
                obstacle: Obstacle::PolicyLimit,
                ..
            } => "Raise --memory and --processes, and regrade.",
            Inconclusive::PossibleMachineFailure {
                obstacle: Obstacle::LowThreadLimit,
                ..
            } => {
                "Raise the limit on processes (--processes, ulimit -u, or VM_ULIMIT_USER_PROC in \
                  Tango), and regrade."
            }
            Inconclusive::PossibleMachineFailure { .. } => {
                "Regrade on a machine that does not have this problem."
            }
            Inconclusive::SimulatorLimit { .. } | Inconclusive::OutOfTime { .. } => {
                "Regrade on a less busy machine, or use fewer --seeds or a longer --deadline."
            }
        }
    }

    /// Returns the note that tells the student why a test was rerun. It is shown if the rerun
    /// passes.
    fn note_for_passed_rerun(&self) -> String {
        match self {
            Inconclusive::PossibleMachineFailure { cause, .. } => format!(
                "it failed in real time while {cause}, but passed in simulation, so it counts as \
                 passed"
            ),
            Inconclusive::OutOfTime { .. } => "it was simulated because time was short".to_string(),
            Inconclusive::SimulatorLimit { .. } => format!("it ran in real time, because {self}"),
        }
    }
}

/// Formats the cause as a clause for use in a longer sentence.
impl fmt::Display for Inconclusive {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Inconclusive::PossibleMachineFailure { cause, .. } => {
                write!(f, "it failed while {cause}")
            }
            Inconclusive::SimulatorLimit { cause, line, .. } => match line {
                Some(line) => write!(f, "it could not be simulated ({cause}; see {line})"),
                None => write!(f, "it could not be simulated ({cause})"),
            },
            Inconclusive::OutOfTime { seeds_passed: 0 } => f.write_str("time ran out"),
            Inconclusive::OutOfTime { seeds_passed } => {
                write!(f, "time ran out after {seeds_passed} simulated seeds")
            }
        }
    }
}

/// The action to take after a run.
#[derive(Debug)]
pub enum NextAction {
    /// Record this pass or failure.
    Record(Result<PassedRun, Reason>),
    /// Record this simulated failure, and ask the staff to review it. The test also failed twice in
    /// real time, but the machine was busy.
    RecordWithReview(Reason),
    /// Record that the run has no result. `cause` has one sentence or clause on each line, and
    /// `failure` is the last one that the test had.
    LeaveOpen {
        cause: String,
        failure: Option<Reason>,
    },
    /// Execute this run in place of the last one. It is simulated if that one used real time, and
    /// vice versa.
    Rerun(PlannedRun),
    /// Count the test as passed, although time ran out while the pass was being double-checked in
    /// simulation. `seeds_passed` is the number of seeds that finished.
    KeepPass { seeds_passed: u32 },
}

/// Returns all runs of `tests` in execution order. The runs that decide whether each test passes
/// come first. The simulated runs that confirm those passes come last.
pub fn plan_runs(options: &Options, tests: &[(&'static GradedTest, f64)]) -> Vec<PlannedRun> {
    let requested_seeds = |test: &GradedTest| {
        if test.is_long {
            options.long_seeds()
        } else {
            options.seeds()
        }
    };
    let new_run = |test_index: usize, attempt: u8, seeds, purpose| PlannedRun {
        test: tests[test_index].0,
        test_index,
        attempt: attempt.into(),
        seeds,
        first_seed: options.first_seed.wrapping_add(attempt.into()),
        extra_seeds: 0,
        purpose,
        is_alone: false,
    };

    let mut plan = Vec::new();
    if options.time == Clock::Simulated {
        for (i, (test, _)) in tests.iter().enumerate() {
            plan.push(new_run(i, 0, requested_seeds(test), RunPurpose::Deciding));
        }
        return plan;
    }
    for attempt in 0..options.runs {
        for (i, (test, _)) in tests.iter().enumerate() {
            // Some extra tests measure time, so they are always simulated.
            let seeds = if test.is_simulated { 1 } else { 0 };
            plan.push(new_run(i, attempt, seeds, RunPurpose::Deciding));
        }
    }
    for (i, (test, _)) in tests.iter().enumerate() {
        let seeds = requested_seeds(test);
        if seeds > 0 {
            plan.push(new_run(i, 0, seeds, RunPurpose::Confirming));
        }
    }
    plan
}

/// Adds the `replacement` for an inconclusive `run` to the `queue`.
///
/// It usually comes next. But a test's third run waits until each other test has had its turn, so
/// that a test that keeps hanging cannot use up the time of one that would pass.
pub fn insert_rerun(queue: &mut VecDeque<PlannedRun>, run: &PlannedRun, replacement: PlannedRun) {
    let is_in_same_round = |other: &&PlannedRun| {
        other.purpose != RunPurpose::Confirming && other.attempt <= run.attempt
    };
    let position = match run.purpose {
        RunPurpose::StandingIn(_) => queue.iter().take_while(is_in_same_round).count(),
        _ => 0,
    };
    queue.insert(position, replacement);
}

/// Decides how to proceed after `run` finished with `result`.
pub fn next_action(run: &PlannedRun, result: RunResult) -> NextAction {
    use Inconclusive::{OutOfTime, PossibleMachineFailure, SimulatorLimit};
    use RunPurpose::{Confirming, Deciding, Rechecking, ReplacingSimulation, StandingIn};
    let test = run.test;
    let rerun = |seeds, purpose| {
        NextAction::Rerun(PlannedRun {
            seeds,
            extra_seeds: 0,
            purpose,
            ..*run
        })
    };
    match (&run.purpose, result) {
        (purpose, RunResult::Passed(mut pass)) => {
            if let StandingIn(replaced) | ReplacingSimulation(replaced @ SimulatorLimit { .. }) =
                purpose
            {
                pass.notes
                    .insert(0, replaced.note_for_passed_rerun().into());
            }
            NextAction::Record(Ok(pass))
        }

        (StandingIn(real_time), RunResult::Failed(failure)) if !real_time.has_reached_limit() => {
            let purpose = Rechecking {
                real_time: real_time.clone(),
                simulated_failure: failure,
            };
            rerun(0, purpose)
        }
        (ReplacingSimulation(limit @ SimulatorLimit { .. }), RunResult::Failed(mut reason)) => {
            if test.is_simulated {
                let cause = format!("{limit}, and its measurements are unreliable in real time");
                return leave_open(cause, limit, limit, Some(&reason));
            }
            reason.output += &format!("\nnote: {limit}");
            NextAction::Record(Err(reason))
        }
        (_, RunResult::Failed(reason)) => NextAction::Record(Err(reason)),

        (StandingIn(real_time), RunResult::Inconclusive(simulation)) => {
            if real_time.has_reached_limit() {
                return judge_inconclusive_runs(real_time, &simulation);
            }
            rerun(0, ReplacingSimulation(simulation))
        }
        (ReplacingSimulation(simulation), RunResult::Inconclusive(real_time)) => {
            judge_inconclusive_runs(&real_time, simulation)
        }
        (
            Rechecking {
                real_time: first,
                simulated_failure,
            },
            RunResult::Inconclusive(last),
        ) => match (first.failure(), last.failure()) {
            (_, Some(failure)) if last.has_reached_limit() => {
                NextAction::Record(Err(failure.clone()))
            }
            // The machine's load cannot have affected the simulated failure.
            (Some(_), Some(_)) => NextAction::RecordWithReview(simulated_failure.clone()),
            _ => {
                let cause = format!("it failed in simulation, and in real time {last}");
                leave_open(cause, &last, &last, Some(simulated_failure))
            }
        },
        (Confirming, RunResult::Inconclusive(OutOfTime { seeds_passed })) => {
            NextAction::KeepPass { seeds_passed }
        }
        (Confirming, RunResult::Inconclusive(simulation)) => NextAction::LeaveOpen {
            cause: simulation.to_string(),
            failure: None,
        },
        (Deciding, RunResult::Inconclusive(limit @ SimulatorLimit { .. })) => {
            rerun(0, ReplacingSimulation(limit))
        }
        (Deciding, RunResult::Inconclusive(real_time)) if run.is_real_time() && CAN_SIMULATE => {
            // A failure on a busy machine may have been a bug, so it takes more to overturn it.
            let seeds = match real_time {
                PossibleMachineFailure {
                    obstacle: Obstacle::Machine,
                    ..
                } => recheck_seed_count(test),
                _ => 1,
            };
            rerun(seeds, StandingIn(real_time))
        }
        (Deciding, RunResult::Inconclusive(only)) => {
            leave_open(only.to_string(), &only, &only, only.failure())
        }
    }
}

/// Decides a test that has no runs left, and whose runs in `real_time` and in `simulation` were
/// both inconclusive. It stays open unless it reached a limit, and would do so in every regrade.
fn judge_inconclusive_runs(real_time: &Inconclusive, simulation: &Inconclusive) -> NextAction {
    let has_given_up = matches!(simulation, Inconclusive::SimulatorLimit { .. });
    // An endless loop often ends like this.
    if let Inconclusive::PossibleMachineFailure {
        failure,
        obstacle: Obstacle::PolicyLimit,
        ..
    } = real_time
        && has_given_up
        && !simulation.is_caused_by_crashed_servers()
    {
        return NextAction::Record(Err(failure.clone()));
    }
    let failure = real_time.failure().or(simulation.failure());
    if has_given_up {
        let cause = format!("{simulation}, and in real time {real_time}");
        leave_open(cause, simulation, real_time, failure)
    } else {
        let cause = format!("in real time {real_time}, and in simulation {simulation}");
        leave_open(cause, simulation, simulation, failure)
    }
}

/// Leaves a test open, and adds advice to the `cause`. The student may be able to fix the
/// `student_problem`, and the staff the `staff_problem`.
fn leave_open(
    mut cause: String,
    student_problem: &Inconclusive,
    staff_problem: &Inconclusive,
    failure: Option<&Reason>,
) -> NextAction {
    if let Some(advice) = student_problem.advise_student() {
        cause += &format!("\n{advice}");
    }
    cause += &format!("\nFor the course staff: {}", staff_problem.advise_staff());
    NextAction::LeaveOpen {
        cause,
        failure: failure.cloned(),
    }
}

/// Returns the deciding run in real time with this number, of a test that is quick to simulate.
#[cfg(test)]
pub fn sample_run(attempt: usize) -> PlannedRun {
    PlannedRun {
        test: &lab::LabPart::Lab3A.tests()[3],
        test_index: 3,
        attempt,
        seeds: 0,
        first_seed: 7,
        extra_seeds: 0,
        purpose: RunPurpose::Deciding,
        is_alone: false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse_test_command_line;
    use lab::LabPart;

    fn simulator_limit() -> Inconclusive {
        Inconclusive::SimulatorLimit {
            cause: "it spins".to_string(),
            line: Some("raft.rs:7".to_string()),
            is_caused_by_crashed_servers: false,
        }
    }

    fn failure_with(obstacle: Obstacle) -> Inconclusive {
        Inconclusive::PossibleMachineFailure {
            failure: "it hung".into(),
            cause: "the machine was busy".to_string(),
            obstacle,
        }
    }

    fn parse_result(word: &str) -> RunResult {
        RunResult::Inconclusive(match word {
            "pass" => return RunResult::Passed(PassedRun::default()),
            "fail" => return RunResult::Failed("wrong value".into()),
            "busy" => failure_with(Obstacle::Machine),
            "limit" => failure_with(Obstacle::PolicyLimit),
            "few-threads" => failure_with(Obstacle::LowThreadLimit),
            "late" => Inconclusive::OutOfTime { seeds_passed: 2 },
            "gave-up" => simulator_limit(),
            "crashed-servers" => Inconclusive::SimulatorLimit {
                cause: "no memory".to_string(),
                line: None,
                is_caused_by_crashed_servers: true,
            },
            _ => panic!("unknown result {word:?}"),
        })
    }

    /// Gives `run` and its reruns the space-separated `results`, and describes what follows.
    fn describe_outcome(mut run: PlannedRun, results: &str) -> String {
        let (earlier, last) = results.rsplit_once(' ').unwrap_or(("", results));
        for word in earlier.split_whitespace() {
            match next_action(&run, parse_result(word)) {
                NextAction::Rerun(next) if next.is_real_time() != run.is_real_time() => {
                    run = next;
                }
                other => panic!("{results}: expected a rerun after {word}, got {other:?}"),
            }
        }
        match next_action(&run, parse_result(last)) {
            NextAction::Record(Ok(pass)) => format!("points {:?}", pass.notes),
            NextAction::Record(Err(_)) => "zero".to_string(),
            NextAction::RecordWithReview(reason) => format!("review: {}", reason.text),
            NextAction::Rerun(next) => format!("rerun with {} seeds", next.seeds),
            NextAction::KeepPass { seeds_passed } => format!("kept after {seeds_passed} seeds"),
            NextAction::LeaveOpen { cause, .. } => format!("open: {cause}"),
        }
    }

    /// Checks that each outcome starts with the case's second text, and contains its third.
    fn assert_outcomes(run: &PlannedRun, cases: &[(&str, &str, &str)]) {
        for (results, start, detail) in cases {
            let outcome = describe_outcome(run.clone(), results);
            let is_expected = outcome.starts_with(start) && outcome.contains(detail);
            assert!(is_expected, "{results}: {outcome}");
        }
    }

    #[test]
    fn deciding_runs_come_before_confirming_seeds() {
        use RunPurpose::{Confirming, Deciding};
        let plan = |args: &str| -> Vec<_> {
            let options = parse_test_command_line(args);
            plan_runs(&options, &options.selected_tests().unwrap())
                .into_iter()
                .map(|run| (run.test_index, run.seeds, run.purpose))
                .collect()
        };
        // Test 13 is slow to simulate, and test 14 is not.
        assert_eq!(plan("--tests 13,14"), [(0, 0, Deciding), (1, 0, Deciding)]);
        assert_eq!(
            plan("--tests 13,14 --runs 2 --seeds 3 --long-seeds 0"),
            [
                (0, 0, Deciding),
                (1, 0, Deciding),
                (0, 0, Deciding),
                (1, 0, Deciding),
                (1, 3, Confirming)
            ]
        );
        assert_eq!(
            plan("--tests 13,14 --time simulated"),
            [(0, 1, Deciding), (1, 10, Deciding)]
        );
        // Test x9 measures time, so it is always simulated.
        assert_eq!(plan("--part 2 --extra 1 --tests x9"), [(0, 1, Deciding)]);
    }

    #[test]
    #[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
    fn a_simulation_that_stands_in_can_only_add_points() {
        let cases = [
            ("fail", "zero", ""),
            ("busy", "rerun with 10 seeds", ""),
            ("late", "rerun with 1 seeds", ""),
            ("busy pass", "points", "while the machine was busy"),
            ("late pass", "points", "time was short"),
            ("busy gave-up pass", "points", "could not be simulated"),
            ("busy gave-up busy", "open", "raft.rs:7 loops"),
            ("busy fail limit", "zero", ""),
            ("busy late limit", "open", "--deadline"),
        ];
        assert_outcomes(&sample_run(1), &cases);
        for first in ["busy", "late"] {
            for simulation in ["fail", "busy", "late", "gave-up", "crashed-servers"] {
                for (last, outcome, detail) in [
                    ("pass", "points", ""),
                    ("fail", "zero", ""),
                    ("busy", "open", "Regrade on a "),
                    ("late", "open", "Regrade on a "),
                ] {
                    let results = format!("{first} {simulation} {last}");
                    let case = match results.as_str() {
                        "busy fail busy" => (&*results, "review", "wrong value"),
                        _ => (&*results, outcome, detail),
                    };
                    assert_outcomes(&sample_run(1), &[case]);
                }
            }
        }
    }

    #[test]
    #[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
    fn a_test_that_reached_a_limit_is_decided_by_one_seed() {
        let cases = [
            ("limit", "rerun with 1 seeds", ""),
            ("limit pass", "points", "passed in simulation"),
            ("limit fail", "zero", ""),
            ("limit gave-up", "zero", ""),
            ("limit late", "open", "--deadline"),
            ("limit crashed-servers", "open", "end after `kill`"),
            ("few-threads pass", "points", ""),
            ("few-threads fail", "zero", ""),
            ("few-threads gave-up", "open", "Raise the limit"),
        ];
        assert_outcomes(&sample_run(1), &cases);
    }

    #[test]
    #[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
    fn a_third_run_waits_for_the_other_tests_but_not_for_repetitions() {
        let options = parse_test_command_line("--tests 13,14 --runs 2 --seeds 1");
        for simulation in ["fail", "gave-up"] {
            let mut queue = VecDeque::from(plan_runs(&options, &options.selected_tests().unwrap()));
            for word in ["busy", simulation] {
                let run = queue.pop_front().unwrap();
                assert_eq!(run.test_index, 0);
                let NextAction::Rerun(next) = next_action(&run, parse_result(word)) else {
                    panic!("expected a rerun after {word}");
                };
                insert_rerun(&mut queue, &run, next);
            }
            let order = queue.iter().map(|run| (run.test_index, run.attempt));
            assert_eq!(Vec::from_iter(order.take(3)), [(1, 0), (0, 0), (0, 1)]);
        }
    }

    #[test]
    fn a_planned_simulation_decides_unless_the_simulator_gives_up() {
        let run = PlannedRun {
            seeds: 5,
            ..sample_run(1)
        };
        let cases = [
            ("fail", "zero", ""),
            ("busy", "open", "Regrade on a "),
            ("late", "open", "Regrade on a "),
            ("gave-up pass", "points", "could not be simulated"),
            ("gave-up fail", "zero", ""),
            ("gave-up limit", "zero", ""),
            ("gave-up busy", "open", "raft.rs:7 loops"),
            ("gave-up few-threads", "open", "Raise the limit"),
            ("crashed-servers limit", "open", "Raise --memory"),
        ];
        assert_outcomes(&run, &cases);
        // The simulator named no line, so the message must not blame a loop.
        let outcome = describe_outcome(run, "crashed-servers few-threads");
        assert!(!outcome.contains("loops"), "{outcome}");
    }

    #[test]
    fn real_time_cannot_fail_a_test_that_needs_the_simulator() {
        for test in LabPart::Lab2.extra_tests() {
            let run = PlannedRun {
                test,
                purpose: RunPurpose::ReplacingSimulation(simulator_limit()),
                ..sample_run(1)
            };
            let action = next_action(&run, RunResult::Failed("too slow".into()));
            let is_open = matches!(action, NextAction::LeaveOpen { .. });
            assert_eq!(is_open, test.is_simulated, "{}", test.function);
        }
    }

    #[test]
    fn one_seed_stands_for_one_run_of_a_test_that_has_not_failed() {
        let options = parse_test_command_line("--tests 14 --runs 3 --must-pass 2 --first-seed 5");
        let mut plan = plan_runs(&options, &options.selected_tests().unwrap());
        for run in &mut plan {
            run.switch_to_simulation(RunPurpose::Deciding);
        }
        let seeds = plan
            .iter()
            .map(|run| (run.first_seed, run.seeds, run.extra_seeds));
        assert_eq!(Vec::from_iter(seeds), [(5, 1, 9), (6, 1, 9), (7, 1, 9)]);
    }

    #[test]
    fn unfinished_confirming_seeds_are_no_failure() {
        let run = PlannedRun {
            seeds: 5,
            purpose: RunPurpose::Confirming,
            ..sample_run(1)
        };
        let cases = [
            ("late", "kept", "after 2 seeds"),
            ("gave-up", "open", "could not be simulated"),
            ("busy", "open", "the machine was busy"),
        ];
        assert_outcomes(&run, &cases);
    }
}
