//! Accumulates the results of test runs.

use crate::plan::{PlannedRun, RunPurpose};
use crate::results::{GradingResult, OpenTest, PassedRun, Reason, TestScore};
use crate::scoring_policy::{ScoringPolicy, TestPolicy};
use lab::GradedTest;

/// Why a test is open if the job ended before its last run.
const OUT_OF_TIME_CAUSE: &str = "time ran out before it had a result\n\
    For the course staff: Regrade on a less busy machine, or use a longer --deadline.";

/// Introduces the review note that lists the tests which failed three times on a busy machine.
const BUSY_MACHINE_NOTE: &str = "The machine was busy. These tests still count as failed, because \
                                 they failed in real time, in simulation and in real time again";

/// Collects the test results of one submission while it is being graded.
#[derive(Clone)]
pub struct Scoreboard {
    /// One entry for each selected test.
    pub tests: Vec<TestProgress>,
    /// The grading result that is being assembled. Its `tests` field stays empty until
    /// [`Scoreboard::into_result`] fills it in.
    pub result: GradingResult,
}

impl Scoreboard {
    /// Returns the tests that have neither passed nor failed. If the build failed, there are none.
    fn undecided_tests(&self) -> impl Iterator<Item = &TestProgress> {
        let is_built = self.result.build.is_none();
        let tests = self.tests.iter();
        tests.filter(move |test| is_built && !test.is_decided())
    }

    /// Returns a test that has no result yet, preferably one whose cause is known.
    pub fn first_open_test(&self) -> Option<OpenTest> {
        let tests = self.undecided_tests();
        let test = tests.min_by_key(|test| test.open_causes.is_empty());
        let hunt = self.result.open_tests.first().cloned();
        test.map(TestProgress::to_open_test).or(hunt)
    }

    /// Returns whether so many runs of some test lack a result that it can no longer pass.
    pub fn has_test_that_stays_open(&self) -> bool {
        let mut tests = self.undecided_tests();
        tests.any(|test| test.open_causes.len() > test.allowed_failures)
    }

    /// Returns whether any test has finished a run, with or without a result.
    pub fn has_any_run(&self) -> bool {
        let mut tests = self.tests.iter();
        tests.any(|test| !test.runs.is_empty() || !test.open_causes.is_empty())
    }

    /// Computes the final scores. If the hunt found a bug, `hunt_penalty` points are deducted.
    pub fn into_result(self, hunt_penalty: f64) -> GradingResult {
        let policy = ScoringPolicy {
            tests: self.tests.iter().map(TestProgress::policy).collect(),
            hunt_penalty: Some(hunt_penalty),
        };
        let mut result = self.result.clone();
        // A test without points cannot change the score, so it does not make that provisional.
        let counted = |test: &&TestProgress| test.max_points > 0.0 || test.is_gate_test;
        let open_tests = self.undecided_tests().filter(counted);
        result
            .open_tests
            .extend(open_tests.map(TestProgress::to_open_test));
        result.tests = self.tests.iter().map(TestProgress::outcome).collect();
        let request = self.tests.iter().find_map(TestProgress::review_note);
        result.review_notes.extend(request);
        result.review_notes.extend(self.busy_machine_note());
        policy.score(result)
    }

    fn busy_machine_note(&self) -> Option<String> {
        let mut names = Vec::new();
        for test in &self.tests {
            if test.has_failed_on_busy_machine && test.has_failed() {
                names.push(test.test.problem);
            }
        }
        (!names.is_empty()).then(|| format!("{BUSY_MACHINE_NOTE}: {}", names.join(", ")))
    }
}

/// The runs of one test so far, and the conditions under which the test passes.
#[derive(Clone, Debug)]
pub struct TestProgress {
    pub test: &'static GradedTest,
    pub max_points: f64,
    /// The fraction of its points that the test earns if the submission cannot be built.
    pub build_failure_credit: f64,
    /// Whether this is a gate test, which earns no points and makes the total zero if it fails.
    pub is_gate_test: bool,
    /// How many runs must pass.
    pub required_passes: usize,
    /// How many runs may fail before the test as a whole fails.
    pub allowed_failures: usize,
    /// The results of the runs that count toward `required_passes`, in the order in which they
    /// ran.
    pub runs: Vec<Result<PassedRun, Reason>>,
    /// For each run that ended without a result, the cause.
    pub open_causes: Vec<String>,
    /// Whether one of `runs` failed although the machine was busy.
    pub has_failed_on_busy_machine: bool,
    /// The result of simulating the test with further seeds after it has passed (`--seeds`). It is
    /// `None` until those simulations have finished.
    pub confirmation: Option<Result<PassedRun, Reason>>,
    /// The number of seeds with which the test should be simulated after it has passed, to confirm
    /// the pass.
    pub confirming_seeds_planned: u32,
    /// How many of the seeds that confirm the test's pass have been simulated so far.
    pub confirming_seeds_done: u32,
}

impl TestProgress {
    /// Returns the initial state of a test that runs once and must pass that run.
    pub fn new(test: &'static GradedTest, max_points: f64) -> TestProgress {
        TestProgress {
            test,
            max_points,
            build_failure_credit: 0.0,
            is_gate_test: false,
            required_passes: 1,
            allowed_failures: 0,
            runs: Vec::new(),
            open_causes: Vec::new(),
            has_failed_on_busy_machine: false,
            confirmation: None,
            confirming_seeds_planned: 0,
            confirming_seeds_done: 0,
        }
    }

    /// Records that `run` passed or failed.
    pub fn record_run(&mut self, run: &PlannedRun, result: Result<PassedRun, Reason>) {
        if run.purpose == RunPurpose::Confirming {
            self.confirming_seeds_done = run.seeds;
            self.confirmation = Some(result);
        } else {
            self.runs.push(result);
        }
    }

    /// Records that `run` ended without a result. A test that has passed keeps its points.
    pub fn record_open_run(&mut self, run: &PlannedRun, cause: String) {
        if run.purpose == RunPurpose::Confirming {
            let notes = vec![format!("it keeps its points, although {cause}").into()];
            self.record_run(run, Ok(PassedRun { stats: None, notes }));
        } else {
            self.open_causes.push(cause);
        }
    }

    /// Says why this undecided test has no result.
    fn to_open_test(&self) -> OpenTest {
        let cause = self.open_causes.first();
        OpenTest {
            name: self.test.problem.to_string(),
            cause: cause.map_or(OUT_OF_TIME_CAUSE, String::as_str).to_string(),
        }
    }

    /// Returns whether `run` is needed to determine this test's result.
    ///
    /// The caller may ask about a run before the earlier runs have happened. The answer then
    /// assumes that they will pass.
    pub fn needs_run(&self, run: &PlannedRun) -> bool {
        if run.purpose == RunPurpose::Confirming {
            self.has_enough_passes()
        } else {
            let runs_without_pass = self.failed_runs() + self.open_causes.len();
            !self.is_decided() && run.attempt < self.required_passes + runs_without_pass
        }
    }

    /// Returns whether enough runs have passed, or too many have failed, to decide the test.
    fn is_decided(&self) -> bool {
        self.has_enough_passes() || self.failed_runs() > self.allowed_failures
    }

    fn has_passed(&self) -> bool {
        self.has_enough_passes() && !matches!(self.confirmation, Some(Err(_)))
    }

    fn has_failed(&self) -> bool {
        self.is_decided() && !self.has_passed()
    }

    fn has_enough_passes(&self) -> bool {
        self.passed_runs() >= self.required_passes
    }

    fn policy(&self) -> TestPolicy {
        TestPolicy {
            name: self.test.problem.to_string(),
            points: self.max_points,
            is_gate: self.is_gate_test,
            build_failure_credit: self.build_failure_credit,
        }
    }

    /// Returns what the runs showed, without points.
    fn outcome(&self) -> TestScore {
        TestScore {
            name: self.test.problem.to_string(),
            has_passed: self.has_passed(),
            runs: [self.runs.len(), self.passed_runs()],
            figures: self.last_pass().and_then(|pass| pass.stats),
            reason: self.reason(),
            ..TestScore::default()
        }
    }

    /// Returns the first request for a review that any run of the test made.
    fn review_note(&self) -> Option<String> {
        let results = self.runs.iter().chain(&self.confirmation);
        let mut reasons = results.flat_map(|result| match result {
            Ok(pass) => pass.notes.as_slice(),
            Err(reason) => std::slice::from_ref(reason),
        });
        reasons.find_map(|reason| reason.to_review_note(self.test.problem))
    }

    fn passed_runs(&self) -> usize {
        self.runs.iter().filter(|run| run.is_ok()).count()
    }

    fn failed_runs(&self) -> usize {
        self.runs.len() - self.passed_runs()
    }

    fn last_pass(&self) -> Option<&PassedRun> {
        self.runs.iter().rev().find_map(|run| run.as_ref().ok())
    }

    /// Returns why the test failed or, if it passed, the most important note about it.
    fn reason(&self) -> Option<Reason> {
        if !self.is_decided() {
            return None;
        }
        if !self.has_passed() {
            let mut results = self.confirmation.iter().chain(&self.runs);
            return results.find_map(|result| result.as_ref().err()).cloned();
        }

        let mut notes: Vec<&Reason> = Vec::new();
        if let Some(pass) = self.last_pass() {
            notes.extend(&pass.notes);
        }
        if let Some(Ok(pass)) = &self.confirmation {
            notes.extend(&pass.notes);
        }
        if let Some(review_request) = notes.iter().copied().find(|note| note.look) {
            return Some(review_request.clone());
        }
        if self.confirming_seeds_done < self.confirming_seeds_planned {
            return Some(Reason::from(format!(
                "time ran out after {} of {} simulated seeds",
                self.confirming_seeds_done, self.confirming_seeds_planned
            )));
        }
        notes.first().copied().cloned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::sample_run;

    fn confirming_run() -> PlannedRun {
        PlannedRun {
            seeds: 2,
            purpose: RunPurpose::Confirming,
            ..sample_run(0)
        }
    }

    fn new_test_progress(required_passes: usize, allowed_failures: usize) -> TestProgress {
        TestProgress {
            required_passes,
            allowed_failures,
            ..TestProgress::new(sample_run(0).test, 5.0)
        }
    }

    fn pass_with_note(note: impl Into<Reason>) -> Result<PassedRun, Reason> {
        Ok(PassedRun {
            stats: None,
            notes: vec![note.into()],
        })
    }

    fn failed_run() -> Result<PassedRun, Reason> {
        Err("it hung\nmore".into())
    }

    fn reason_text(progress: &TestProgress) -> String {
        progress.reason().unwrap().single_line_text()
    }

    #[test]
    fn a_retry_can_make_up_for_an_allowed_failure() {
        let mut progress = new_test_progress(1, 1);
        assert!(progress.needs_run(&sample_run(0)));
        assert!(!progress.needs_run(&sample_run(1)));

        progress.record_run(&sample_run(0), failed_run());
        assert!(!progress.outcome().has_passed);
        assert!(progress.needs_run(&sample_run(1)));
        // Without a reason, a gate test that is still open does not count as failed.
        assert_eq!(progress.reason(), None);

        progress.record_run(&sample_run(1), pass_with_note("odd\nmore"));
        assert!(progress.outcome().has_passed);
        assert!(!progress.needs_run(&sample_run(2)));
        assert_eq!(reason_text(&progress), "odd");
    }

    #[test]
    fn a_run_without_a_result_neither_fails_a_test_nor_withdraws_its_pass() {
        let mut progress = new_test_progress(1, 1);
        progress.record_open_run(&sample_run(0), "it crashed".to_string());
        assert!(!progress.is_decided());
        assert!(progress.needs_run(&sample_run(1)));

        progress.record_run(&sample_run(1), Ok(PassedRun::default()));
        progress.record_open_run(&confirming_run(), "it crashed".to_string());
        assert!(progress.outcome().has_passed);
        assert_eq!(
            reason_text(&progress),
            "it keeps its points, although it crashed"
        );
    }

    #[test]
    fn one_failure_decides_a_test_that_must_pass_every_run() {
        let mut progress = new_test_progress(2, 0);
        assert!(progress.needs_run(&sample_run(1)));
        progress.record_run(&sample_run(0), failed_run());
        assert!(!progress.outcome().has_passed);
        assert!(!progress.needs_run(&sample_run(1)));
    }

    #[test]
    fn confirming_seeds_run_only_after_a_pass_and_can_overturn_it() {
        let mut progress = new_test_progress(1, 1);
        progress.confirming_seeds_planned = 2;
        progress.record_run(&sample_run(0), failed_run());
        assert!(!progress.needs_run(&confirming_run()));

        progress.record_run(&sample_run(1), pass_with_note(""));
        assert!(progress.needs_run(&confirming_run()));
        assert!(progress.outcome().has_passed);
        assert_eq!(
            reason_text(&progress),
            "time ran out after 0 of 2 simulated seeds"
        );

        let mut confirmed = progress.clone();
        confirmed.record_run(&confirming_run(), pass_with_note("odd"));
        assert!(confirmed.outcome().has_passed);

        let failure = "simulated with seed 7: it panicked";
        progress.record_run(&confirming_run(), Err(failure.into()));
        assert!(!progress.outcome().has_passed);
        assert_eq!(reason_text(&progress), failure);
    }

    #[test]
    fn a_review_request_outranks_other_notes() {
        let mut progress = new_test_progress(1, 0);
        progress.record_run(&sample_run(0), pass_with_note("odd"));
        let request = Reason::needing_review("no RPCs");
        progress.record_run(&confirming_run(), pass_with_note(request.clone()));
        assert_eq!(progress.reason(), Some(request));
    }
}
