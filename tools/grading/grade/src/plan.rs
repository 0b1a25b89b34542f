//! Plans the runs of each test, and decides what to do after each run.
//!
//! There are two kinds of runs. *Deciding* runs determine whether a test passes, and enough of them
//! must pass (`--must-pass`). *Confirming* runs then simulate a passed test with further seeds
//! (`--seeds`), and none of those may fail.
//!
//! A run can also be inconclusive, and a problem of the machine must never cost points. A test
//! therefore gets up to three runs, in this order:
//!
//! 1. A run in real time. It is inconclusive if time was short, or if it failed on a busy machine.
//! 2. A simulation that *stands in* for that run. Only a pass counts.
//! 3. A last run in real time. If that is inconclusive too, the submission gets no score.
//!
//! A test that reached a limit on resources would reach it again, so the simulation is its last
//! run. A test that is meant to be simulated runs in real time only if the simulator gives up.

use crate::options::{Clock, Options, recheck_seed_count};
use crate::results::{PassedRun, Reason};
use crate::time_budget;
use anyhow::{Result, bail};
use harness::CAN_SIMULATE;
use lab::GradedTest;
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
    pub purpose: RunPurpose,
}

impl PlannedRun {
    pub fn is_real_time(&self) -> bool {
        self.seeds == 0
    }

    /// Changes a run from real time to simulation. It gets one seed, because more would be stricter
    /// than the instructor's policy.
    pub fn switch_to_simulation(&mut self, purpose: RunPurpose) {
        if self.is_real_time() {
            self.seeds = 1;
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
    /// The run is in real time, and is the last one. It follows a simulation that was inconclusive
    /// or, if the field is `None`, one that stood in and failed.
    ReplacingSimulation(Option<Inconclusive>),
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
    /// The only cause is the instructor's limit on memory or cores, or an ample one on threads.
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
#[derive(Debug)]
pub enum NextAction {
    /// Record this pass or failure.
    Record(Result<PassedRun, Reason>),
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
pub fn next_action(run: &PlannedRun, result: RunResult) -> Result<NextAction> {
    use Inconclusive::{OutOfTime, PossibleMachineFailure, SimulatorLimit};
    use RunPurpose::{Confirming, Deciding, ReplacingSimulation, StandingIn};
    let test = run.test;
    let rerun = |seeds, purpose| {
        Ok(NextAction::Rerun(PlannedRun {
            seeds,
            purpose,
            ..*run
        }))
    };
    match (&run.purpose, result) {
        (purpose, RunResult::Passed(mut pass)) => {
            if let StandingIn(replaced)
            | ReplacingSimulation(Some(replaced @ SimulatorLimit { .. })) = purpose
            {
                pass.notes
                    .insert(0, replaced.note_for_passed_rerun().into());
            }
            Ok(NextAction::Record(Ok(pass)))
        }

        (StandingIn(real_time), RunResult::Failed(_)) if !real_time.has_reached_limit() => {
            rerun(0, ReplacingSimulation(None))
        }
        (
            ReplacingSimulation(Some(limit @ SimulatorLimit { .. })),
            RunResult::Failed(mut reason),
        ) => {
            if test.is_simulated {
                bail!(UngradableTest {
                    problem: test.problem,
                    simulation: limit.clone(),
                    real_time: None,
                });
            }
            reason.output += &format!("\nnote: {limit}");
            Ok(NextAction::Record(Err(reason)))
        }
        (_, RunResult::Failed(reason)) => Ok(NextAction::Record(Err(reason))),

        (StandingIn(real_time), RunResult::Inconclusive(simulation)) => {
            if real_time.has_reached_limit() {
                return judge_last_run(test, real_time, Some(&simulation));
            }
            rerun(0, ReplacingSimulation(Some(simulation)))
        }
        (ReplacingSimulation(simulation), RunResult::Inconclusive(real_time)) => {
            judge_last_run(test, &real_time, simulation.as_ref())
        }
        (Confirming, RunResult::Inconclusive(OutOfTime { seeds_passed })) => {
            Ok(NextAction::KeepPass { seeds_passed })
        }
        (Confirming, RunResult::Inconclusive(limit @ SimulatorLimit { .. })) => {
            let notes = vec![format!("it keeps its points, although {limit}").into()];
            Ok(NextAction::Record(Ok(PassedRun { stats: None, notes })))
        }
        (Deciding, RunResult::Inconclusive(limit @ SimulatorLimit { .. })) => {
            rerun(0, ReplacingSimulation(Some(limit)))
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
        (_, RunResult::Inconclusive(cause)) => bail!("{cause}. {}", cause.advise_staff()),
    }
}

/// Decides a test that has no runs left, and whose run in `real_time` was inconclusive. Its
/// `simulation` was inconclusive too or, if that is `None`, failed.
///
/// # Errors
/// Fails unless the test reached a limit, and would end in the same way in every regrade.
fn judge_last_run(
    test: &GradedTest,
    real_time: &Inconclusive,
    simulation: Option<&Inconclusive>,
) -> Result<NextAction> {
    use Inconclusive::{PossibleMachineFailure, SimulatorLimit};
    if let PossibleMachineFailure {
        failure, obstacle, ..
    } = real_time
    {
        let counts = match simulation {
            None => real_time.has_reached_limit(),
            // An endless loop often ends like this.
            Some(limit @ SimulatorLimit { .. }) => {
                *obstacle == Obstacle::PolicyLimit && !limit.is_caused_by_crashed_servers()
            }
            Some(_) => false,
        };
        if counts {
            return Ok(NextAction::Record(Err(failure.clone())));
        }
    }
    match simulation {
        None => bail!("{real_time}. {}", real_time.advise_staff()),
        Some(limit @ SimulatorLimit { .. }) => bail!(UngradableTest {
            problem: test.problem,
            simulation: limit.clone(),
            real_time: Some(real_time.clone()),
        }),
        Some(simulation) => bail!(
            "in real time {real_time}, and in simulation {simulation}. {}",
            simulation.advise_staff()
        ),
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
        purpose: RunPurpose::Deciding,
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
                Ok(NextAction::Rerun(next)) if next.is_real_time() != run.is_real_time() => {
                    run = next;
                }
                other => panic!("{results}: expected a rerun after {word}, got {other:?}"),
            }
        }
        match next_action(&run, parse_result(last)) {
            Ok(NextAction::Record(Ok(pass))) => format!("points {:?}", pass.notes),
            Ok(NextAction::Record(Err(_))) => "zero".to_string(),
            Ok(NextAction::Rerun(next)) => format!("rerun with {} seeds", next.seeds),
            Ok(NextAction::KeepPass { seeds_passed }) => format!("kept after {seeds_passed} seeds"),
            Err(error) => format!("no score: {error}"),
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
            ("busy gave-up busy", "no score", "raft.rs:7 loops"),
            ("busy fail limit", "zero", ""),
            ("busy late limit", "no score", "--deadline"),
        ];
        assert_outcomes(&sample_run(1), &cases);
        for first in ["busy", "late"] {
            for simulation in ["fail", "busy", "late", "gave-up", "crashed-servers"] {
                for (last, outcome, detail) in [
                    ("pass", "points", ""),
                    ("fail", "zero", ""),
                    ("busy", "no score", "Regrade on a "),
                    ("late", "no score", "Regrade on a "),
                ] {
                    let results = format!("{first} {simulation} {last}");
                    assert_outcomes(&sample_run(1), &[(&results, outcome, detail)]);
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
            ("limit late", "no score", "--deadline"),
            ("limit crashed-servers", "no score", "end after `kill`"),
            ("few-threads pass", "points", ""),
            ("few-threads fail", "zero", ""),
            ("few-threads gave-up", "no score", "Raise the limit"),
        ];
        assert_outcomes(&sample_run(1), &cases);
    }

    #[test]
    fn a_planned_simulation_decides_unless_the_simulator_gives_up() {
        let run = PlannedRun {
            seeds: 5,
            ..sample_run(1)
        };
        let cases = [
            ("fail", "zero", ""),
            ("busy", "no score", "Regrade on a "),
            ("late", "no score", "Regrade on a "),
            ("gave-up pass", "points", "could not be simulated"),
            ("gave-up fail", "zero", ""),
            ("gave-up limit", "zero", ""),
            ("gave-up busy", "no score", "raft.rs:7 loops"),
            ("gave-up few-threads", "no score", "Raise the limit"),
            ("crashed-servers limit", "no score", "Raise --memory"),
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
                purpose: RunPurpose::ReplacingSimulation(Some(simulator_limit())),
                ..sample_run(1)
            };
            let action = next_action(&run, RunResult::Failed("too slow".into()));
            let has_no_score = action.is_err_and(|error| error.is::<UngradableTest>());
            assert_eq!(has_no_score, test.is_simulated, "{}", test.function);
        }
    }

    #[test]
    fn one_seed_stands_for_one_run_of_a_test_that_has_not_failed() {
        let options = parse_test_command_line("--tests 14 --runs 3 --must-pass 2 --first-seed 5");
        let mut plan = plan_runs(&options, &options.selected_tests().unwrap());
        for run in &mut plan {
            run.switch_to_simulation(RunPurpose::Deciding);
        }
        let seeds = Vec::from_iter(plan.iter().map(|run| (run.first_seed, run.seeds)));
        assert_eq!(seeds, [(5, 1), (6, 1), (7, 1)]);
    }

    #[test]
    fn unfinished_confirming_seeds_cost_no_points() {
        let run = PlannedRun {
            seeds: 5,
            purpose: RunPurpose::Confirming,
            ..sample_run(1)
        };
        let cases = [("late", "kept", "after 2 seeds"), ("gave-up", "points", "")];
        assert_outcomes(&run, &cases);
    }
}
