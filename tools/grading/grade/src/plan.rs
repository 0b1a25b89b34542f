//! Plans the runs of each test, and decides what to do after each run.
//!
//! There are two kinds of runs. *Deciding* runs determine whether a test passes, and enough of them
//! must pass (`--must-pass`). *Confirming* runs then simulate a passed test with further seeds
//! (`--seeds`), and none of those may fail.
//!
//! A run can also be inconclusive. In real time, that happens if there is too little time for the
//! test or if the machine may have made it fail. In simulation, it happens if a seed takes too
//! long or reaches a limit of the simulator. A real-time run is then repeated in simulation, and
//! vice versa. If that run is inconclusive too, or if the machine may have made a simulation fail,
//! the submission gets no score at all. A problem with the machine must never cost points.

use crate::options::{Clock, Options, recheck_seed_count};
use crate::results::{PassedRun, Reason};
use crate::runner::MIN_REAL_TIME_THREAD_LIMIT;
use crate::time_budget;
use anyhow::{Result, bail};
use harness::CAN_SIMULATE;
use lab::GradedTest;
use std::fmt;
use std::time::Duration;

/// One scheduled run of a test. It is either a single run in real time, or a series of simulations
/// with different seeds, all of which must pass.
#[derive(Clone, Debug, PartialEq)]
pub struct PlannedRun {
    /// The index of the test in [`Options::selected_tests`].
    pub test_index: usize,
    /// The number of this run among the repetitions of the test that `--runs` asks for, counting
    /// from 0.
    pub attempt: usize,
    /// The number of seeds to simulate, or 0 to run in real time.
    pub seeds: u32,
    /// The first seed to simulate. The other seeds follow it consecutively.
    pub first_seed: u64,
    pub purpose: RunPurpose,
}

impl PlannedRun {
    pub fn is_real_time(&self) -> bool {
        self.seeds == 0
    }

    /// Changes a deciding run from real time to simulation. It gets one seed, because more would be
    /// stricter than the instructor's policy.
    pub fn switch_to_simulation(&mut self) {
        if self.purpose == RunPurpose::Deciding && self.is_real_time() {
            self.seeds = 1;
        }
    }

    /// Returns how much time to reserve for this run, so that earlier runs cannot use it up.
    pub fn reserved_time(&self, test: &GradedTest) -> Duration {
        if self.is_real_time() {
            time_budget::time_reserved_for_real_time_run(test)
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
    /// The run replaces one that was inconclusive. It is simulated if that run was in real time,
    /// and vice versa.
    ReplacingInconclusive(Inconclusive),
}

/// The result of executing a [`PlannedRun`].
pub enum RunResult {
    Passed(PassedRun),
    Failed(Reason),
    Inconclusive(Inconclusive),
}

/// Why a run showed neither that the submission is correct nor that it is wrong.
#[derive(Clone, Debug, PartialEq)]
pub enum Inconclusive {
    /// The test failed, but the machine may be to blame. `cause` is a phrase such as "other
    /// programs used 40% of the CPU".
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
    /// The only cause is the instructor's limit on memory or threads.
    PolicyLimit,
    /// The test ran out of threads, under a limit that is too low for some correct solutions.
    LowThreadLimit,
    /// Any other problem of the machine, such as competition for the CPU.
    Machine,
}

impl Inconclusive {
    fn is_caused_by_crashed_servers(&self) -> bool {
        matches!(
            self,
            Inconclusive::SimulatorLimit {
                is_caused_by_crashed_servers: true,
                ..
            }
        )
    }

    /// Returns what the course staff can do to get a result.
    fn advise_staff(&self) -> String {
        match self {
            Inconclusive::PossibleMachineFailure {
                obstacle: Obstacle::PolicyLimit,
                ..
            } => "Raise --memory and --processes, and regrade.".to_string(),
            Inconclusive::PossibleMachineFailure {
                obstacle: Obstacle::LowThreadLimit,
                ..
            } => format!(
                "Raise the limit on processes to at least {MIN_REAL_TIME_THREAD_LIMIT} \
                 (--processes, ulimit -u, or VM_ULIMIT_USER_PROC in Tango), and regrade."
            ),
            Inconclusive::PossibleMachineFailure { .. } => {
                "Regrade on a machine that does not have this problem.".to_string()
            }
            Inconclusive::SimulatorLimit { .. } | Inconclusive::OutOfTime { .. } => {
                "Regrade on a less busy machine, or use fewer --seeds or a longer --deadline."
                    .to_string()
            }
        }
    }

    /// Returns the note that tells the student why a test was rerun. It is shown if the rerun
    /// passes. `seeds` is the number of seeds that the rerun simulated.
    fn note_for_passed_rerun(&self, seeds: u32) -> String {
        match self {
            Inconclusive::PossibleMachineFailure { cause, .. } => format!(
                "it failed in real time while {cause}, but passed with {seeds} simulated seeds, so \
                 it counts as passed"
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
            Inconclusive::PossibleMachineFailure { failure, cause, .. } => {
                let failure = failure.single_line_text();
                write!(f, "it failed while {cause} ({failure})")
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

/// The error for a test that the simulator cannot run, and that has no result in real time either.
/// Unlike the grader's other errors, it is one that the student may be able to fix.
#[derive(Debug)]
pub struct UngradableTest {
    problem: &'static str,
    simulation: Inconclusive,
    /// `None` if the test failed in real time, but measures time and so needs the simulator.
    real_time: Option<Inconclusive>,
}

impl fmt::Display for UngradableTest {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "There is no score, because a test could run neither in simulation nor in real time."
        )?;
        writeln!(f, "  test: {}\n  {}", self.problem, self.simulation)?;
        match &self.real_time {
            Some(real_time) => writeln!(f, "  in real time, {real_time}")?,
            None => writeln!(
                f,
                "  it failed in real time, where its measurements are unreliable"
            )?,
        }
        if let Inconclusive::SimulatorLimit {
            line: Some(line), ..
        } = &self.simulation
        {
            writeln!(
                f,
                "If the code at {line} loops without blocking or sleeping, fix it and submit again."
            )?;
        }
        if self.simulation.is_caused_by_crashed_servers() {
            writeln!(
                f,
                "Crashed servers kept running. Make each loop end after `kill`, and submit again."
            )?;
        }
        let advice = self
            .real_time
            .as_ref()
            .unwrap_or(&self.simulation)
            .advise_staff();
        write!(f, "For the course staff: {advice}")
    }
}

/// The action to take after a run.
#[derive(Debug, PartialEq)]
pub enum NextAction {
    /// Record this pass or failure.
    Record(Result<PassedRun, Reason>),
    /// Execute this run in place of the inconclusive one. It is simulated if the inconclusive run
    /// used real time, and vice versa.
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
    let new_run = |test_index, attempt: u8, seeds, purpose| PlannedRun {
        test_index,
        attempt: attempt.into(),
        seeds,
        first_seed: options.first_seed.wrapping_add(attempt.into()),
        purpose,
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

/// Decides how to proceed after `run` finished with `result`.
///
/// # Errors
/// Fails if the run was inconclusive and cannot be replaced. The submission then gets no score.
pub fn next_action(run: &PlannedRun, test: &GradedTest, result: RunResult) -> Result<NextAction> {
    use Inconclusive::{OutOfTime, PossibleMachineFailure, SimulatorLimit};
    let inconclusive = match result {
        RunResult::Failed(mut reason) => {
            if let RunPurpose::ReplacingInconclusive(limit @ SimulatorLimit { .. }) = &run.purpose {
                if test.is_simulated {
                    bail!(UngradableTest {
                        problem: test.problem,
                        simulation: limit.clone(),
                        real_time: None,
                    });
                }
                reason.output += &format!("\nnote: {limit}");
            }
            return Ok(NextAction::Record(Err(reason)));
        }
        RunResult::Passed(mut pass) => {
            if let RunPurpose::ReplacingInconclusive(replaced) = &run.purpose {
                let note = replaced.note_for_passed_rerun(run.seeds);
                pass.notes.insert(0, note.into());
            }
            return Ok(NextAction::Record(Ok(pass)));
        }
        RunResult::Inconclusive(inconclusive) => inconclusive,
    };

    let may_simulate = run.is_real_time() && CAN_SIMULATE;
    let replacement_seeds = match (&run.purpose, &inconclusive) {
        (RunPurpose::Confirming, &OutOfTime { seeds_passed }) => {
            return Ok(NextAction::KeepPass { seeds_passed });
        }
        (RunPurpose::Confirming, SimulatorLimit { .. }) => {
            let notes = vec![format!("it keeps its points, although {inconclusive}").into()];
            return Ok(NextAction::Record(Ok(PassedRun { stats: None, notes })));
        }
        (RunPurpose::Deciding, PossibleMachineFailure { .. }) if may_simulate => {
            recheck_seed_count(test)
        }
        (RunPurpose::Deciding, OutOfTime { .. }) if may_simulate => 1,
        (RunPurpose::Deciding, SimulatorLimit { .. }) if !run.is_real_time() => 0,
        (RunPurpose::ReplacingInconclusive(limit @ SimulatorLimit { .. }), real_time)
        | (RunPurpose::ReplacingInconclusive(real_time), limit @ SimulatorLimit { .. }) => {
            // An endless loop often ends like this, and would do so in every regrade.
            if let PossibleMachineFailure {
                failure,
                obstacle: Obstacle::PolicyLimit,
                ..
            } = real_time
                && !limit.is_caused_by_crashed_servers()
            {
                return Ok(NextAction::Record(Err(failure.clone())));
            }
            bail!(UngradableTest {
                problem: test.problem,
                simulation: limit.clone(),
                real_time: Some(real_time.clone()),
            })
        }
        (RunPurpose::ReplacingInconclusive(replaced), _) => {
            bail!(
                "{replaced}, and then {inconclusive}. {}",
                inconclusive.advise_staff()
            )
        }
        _ => bail!("{inconclusive}. {}", inconclusive.advise_staff()),
    };
    Ok(NextAction::Rerun(PlannedRun {
        seeds: replacement_seeds,
        purpose: RunPurpose::ReplacingInconclusive(inconclusive),
        ..*run
    }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::parse_test_command_line;
    use lab::LabPart;

    /// A sample run in real time that decides whether its test passes. The test is one that is
    /// quick to simulate.
    const REAL_TIME_RUN: PlannedRun = PlannedRun {
        test_index: 3,
        attempt: 1,
        seeds: 0,
        first_seed: 7,
        purpose: RunPurpose::Deciding,
    };
    const OUT_OF_TIME_RESULT: Inconclusive = Inconclusive::OutOfTime { seeds_passed: 2 };

    fn simulator_limit() -> Inconclusive {
        Inconclusive::SimulatorLimit {
            cause: "it spins".to_string(),
            line: Some("raft.rs:7".to_string()),
            is_caused_by_crashed_servers: false,
        }
    }

    fn failure_on_busy_machine() -> Inconclusive {
        Inconclusive::PossibleMachineFailure {
            failure: "it hung".into(),
            cause: "the machine was busy".to_string(),
            obstacle: Obstacle::Machine,
        }
    }

    fn next_action_after_run(run: &PlannedRun, result: RunResult) -> Result<NextAction> {
        next_action(run, &LabPart::Lab3A.tests()[run.test_index], result)
    }

    fn expect_rerun(run: &PlannedRun, inconclusive: Inconclusive) -> PlannedRun {
        match next_action_after_run(run, RunResult::Inconclusive(inconclusive)) {
            Ok(NextAction::Rerun(replacement)) => replacement,
            other => panic!("expected a rerun, got {other:?}"),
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
    fn an_inconclusive_run_never_fails_a_test() {
        let simulated_run = PlannedRun {
            seeds: 5,
            ..REAL_TIME_RUN
        };
        let mut pending = vec![REAL_TIME_RUN, simulated_run];
        let mut errors = 0;
        while let Some(run) = pending.pop() {
            for inconclusive in [
                failure_on_busy_machine(),
                simulator_limit(),
                OUT_OF_TIME_RESULT,
            ] {
                match next_action_after_run(&run, RunResult::Inconclusive(inconclusive)) {
                    // A run is replaced at most once, and the replacement uses the other clock.
                    Ok(NextAction::Rerun(replacement)) => {
                        assert_eq!(run.purpose, RunPurpose::Deciding);
                        assert_ne!(run.is_real_time(), replacement.is_real_time());
                        pending.push(replacement);
                    }
                    Ok(action) => panic!("{run:?} decided the test: {action:?}"),
                    Err(error) => {
                        let advice = if error.is::<UngradableTest>() {
                            "If the code at raft.rs:7 loops"
                        } else {
                            ". Regrade on a "
                        };
                        assert!(error.to_string().contains(advice), "{error}");
                        errors += 1;
                    }
                }
            }
        }
        assert!(errors > 9, "{errors}");
    }

    #[test]
    fn threads_of_crashed_servers_never_cause_a_zero() {
        let overloaded = Inconclusive::SimulatorLimit {
            cause: "no memory".to_string(),
            line: None,
            is_caused_by_crashed_servers: true,
        };
        let run = PlannedRun {
            purpose: RunPurpose::ReplacingInconclusive(overloaded),
            ..REAL_TIME_RUN
        };
        let at_limit = Inconclusive::PossibleMachineFailure {
            failure: "no thread".into(),
            cause: "it was at the limit of 2000 threads".to_string(),
            obstacle: Obstacle::PolicyLimit,
        };
        let error = next_action_after_run(&run, RunResult::Inconclusive(at_limit)).unwrap_err();
        let message = error.to_string();
        assert!(message.contains("end after `kill`"), "{message}");
        assert!(message.contains("Raise --memory"), "{message}");
    }

    #[test]
    fn a_slow_simulation_under_a_low_thread_limit_blames_the_limit_and_no_loop() {
        let slow = Inconclusive::SimulatorLimit {
            cause: "seed 1 had not finished after 60 s".to_string(),
            line: None,
            is_caused_by_crashed_servers: false,
        };
        let run = PlannedRun {
            purpose: RunPurpose::ReplacingInconclusive(slow),
            ..REAL_TIME_RUN
        };
        let at_limit = Inconclusive::PossibleMachineFailure {
            failure: "no thread".into(),
            cause: "it was at the limit of 100 threads".to_string(),
            obstacle: Obstacle::LowThreadLimit,
        };
        let error = next_action_after_run(&run, RunResult::Inconclusive(at_limit)).unwrap_err();
        let message = error.to_string();
        assert!(
            message.contains("Raise the limit on processes"),
            "{message}"
        );
        assert!(!message.contains("loop"), "{message}");
    }

    #[test]
    fn real_time_cannot_fail_a_test_that_needs_the_simulator() {
        let run = PlannedRun {
            purpose: RunPurpose::ReplacingInconclusive(simulator_limit()),
            ..REAL_TIME_RUN
        };
        for test in LabPart::Lab2.extra_tests() {
            let action = next_action(&run, test, RunResult::Failed("too slow".into()));
            let has_no_score = action.is_err_and(|error| error.is::<UngradableTest>());
            assert_eq!(has_no_score, test.is_simulated, "{}", test.function);
        }
    }

    #[test]
    #[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
    fn a_test_that_failed_on_a_busy_machine_is_rerun_with_ten_seeds() {
        let replacement = expect_rerun(&REAL_TIME_RUN, failure_on_busy_machine());
        let expected = PlannedRun {
            seeds: 10,
            purpose: RunPurpose::ReplacingInconclusive(failure_on_busy_machine()),
            ..REAL_TIME_RUN
        };
        assert_eq!(replacement, expected);

        let action = next_action_after_run(&replacement, RunResult::Passed(PassedRun::default()));
        let Ok(NextAction::Record(Ok(pass))) = action else {
            panic!("expected a pass, got {action:?}")
        };
        let note = "it failed in real time while the machine was busy, but passed with 10";
        assert!(pass.notes[0].text.starts_with(note), "{pass:?}");
    }

    #[test]
    #[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
    fn one_seed_stands_for_one_run_of_a_test_that_has_not_failed() {
        let options = parse_test_command_line("--tests 14 --runs 3 --must-pass 2 --first-seed 5");
        let mut plan = plan_runs(&options, &options.selected_tests().unwrap());
        plan.iter_mut().for_each(PlannedRun::switch_to_simulation);
        let seeds = Vec::from_iter(plan.iter().map(|run| (run.first_seed, run.seeds)));
        assert_eq!(seeds, [(5, 1), (6, 1), (7, 1)]);
        assert_eq!(expect_rerun(&REAL_TIME_RUN, OUT_OF_TIME_RESULT).seeds, 1);
    }

    #[test]
    #[cfg_attr(any(as_macos, not(target_env = "gnu")), ignore = "needs simulation")]
    fn exceeding_the_instructors_limit_counts_if_the_test_cannot_be_simulated() {
        let at_limit = Inconclusive::PossibleMachineFailure {
            failure: "no memory".into(),
            cause: String::new(),
            obstacle: Obstacle::PolicyLimit,
        };
        let recheck = expect_rerun(&REAL_TIME_RUN, at_limit);
        let action = next_action_after_run(&recheck, RunResult::Inconclusive(simulator_limit()));
        assert_eq!(action.unwrap(), NextAction::Record(Err("no memory".into())));
    }

    #[test]
    fn unfinished_confirming_seeds_cost_no_points() {
        let run = PlannedRun {
            seeds: 5,
            purpose: RunPurpose::Confirming,
            ..REAL_TIME_RUN
        };
        let action = |cause| next_action_after_run(&run, RunResult::Inconclusive(cause)).unwrap();
        assert_eq!(
            action(OUT_OF_TIME_RESULT),
            NextAction::KeepPass { seeds_passed: 2 }
        );
        assert!(matches!(
            action(simulator_limit()),
            NextAction::Record(Ok(_))
        ));
    }
}
