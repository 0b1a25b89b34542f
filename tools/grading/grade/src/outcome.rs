//! What the tests have shown so far, and the verdict that follows from it.

use crate::hunting::reduced;
use crate::lab::Test;
use crate::plan::{Run, Why};
use crate::verdict::{GradingResult, Reason, TestScore};
use harness::TestPass;

/// What is known of a hand-in so far.
#[derive(Clone)]
pub struct Graded {
    pub outcomes: Vec<Outcome>,
    /// The part of its points that each test earns if none can be run.
    pub broken: f64,
    /// The verdict, but for the tests.
    pub verdict: GradingResult,
}

impl Graded {
    /// A test that has no result yet, if tests could be run. Then there can be no score.
    pub fn open(&self) -> Option<&'static str> {
        let mut open = self.outcomes.iter().filter(|outcome| !outcome.is_judged());
        if self.verdict.build.is_some() {
            None
        } else {
            open.next().map(|outcome| outcome.test.problem)
        }
    }

    /// The whole verdict. `hunt_points`: what is taken off if the hunt has found a bug.
    pub fn verdict(self, hunt_points: f64) -> GradingResult {
        let Graded {
            outcomes,
            broken,
            mut verdict,
        } = self;
        let part = |outcome: &Outcome| match verdict.build {
            Some(_) => broken,
            None => f64::from(outcome.has_passed()),
        };
        let earned: Vec<f64> = outcomes
            .iter()
            .map(|outcome| outcome.worth * part(outcome))
            .collect();
        let is_closed =
            |outcome: &Outcome| outcome.is_gate && outcome.is_judged() && !outcome.has_passed();
        let counts = if outcomes.iter().any(is_closed) {
            0.0
        } else {
            1.0
        };
        let points = || earned.iter().map(|points| points * counts);
        if let Some(hunt) = verdict.hunt.as_mut().filter(|hunt| hunt.bug.is_some()) {
            hunt.taken = hunt_points.min(points().sum());
        }
        let taken = verdict.hunt.as_ref().map_or(0.0, |hunt| hunt.taken);
        let tests = outcomes.iter().zip(&earned).zip(reduced(points(), taken));
        let tests = tests.map(|((outcome, earned), score)| TestScore {
            name: outcome.test.problem.to_string(),
            worth: outcome.worth,
            earned: *earned,
            score: (!outcome.is_gate).then_some(score),
            has_passed: outcome.has_passed(),
            runs: [outcome.runs.len(), outcome.passed_runs()],
            figures: outcome.last_pass().and_then(|pass| pass.line),
            reason: outcome.reason(),
        });
        GradingResult {
            tests: tests.collect(),
            ..verdict
        }
    }
}

/// The result of one test.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub test: &'static Test,
    /// The points that it can earn.
    pub worth: f64,
    /// True if no points of any test count when it fails. It has no points of its own then.
    pub is_gate: bool,
    /// How many of its runs must pass.
    pub must_pass: usize,
    /// How many of them may fail.
    pub may_fail: usize,
    /// The runs that it has had. An error is the reason why it has failed.
    pub runs: Vec<Result<TestPass, Reason>>,
    /// The simulated runs that it must pass besides ([`Why::Confirms`]); None: they have not ended.
    pub confirmed: Option<Result<TestPass, Reason>>,
    /// How many of these have passed, and how many there should be.
    pub seeds: (u32, u32),
}

impl Outcome {
    /// Of a test that must pass once.
    pub fn new(test: &'static Test, worth: f64) -> Outcome {
        Outcome {
            test,
            worth,
            is_gate: false,
            must_pass: 1,
            may_fail: 0,
            runs: Vec::new(),
            confirmed: None,
            seeds: (0, 0),
        }
    }

    pub fn record(&mut self, run: &Run, result: Result<TestPass, Reason>) {
        if run.why == Why::Confirms {
            self.seeds.0 = run.seeds;
            self.confirmed = Some(result);
        } else {
            self.runs.push(result);
        }
    }

    /// Whether a run of the plan can still change the result. Of later runs in real time, those count that are needed if all pass.
    pub fn needs(&self, run: &Run) -> bool {
        match run.why {
            Why::Confirms => self.passed_runs() >= self.must_pass,
            _ => !self.is_judged() && run.number < self.must_pass + self.failed_runs(),
        }
    }

    /// Whether the runs that it has had decide about it.
    pub fn is_judged(&self) -> bool {
        self.passed_runs() >= self.must_pass || self.failed_runs() > self.may_fail
    }

    pub fn has_passed(&self) -> bool {
        self.passed_runs() >= self.must_pass && !matches!(self.confirmed, Some(Err(_)))
    }

    pub fn passed_runs(&self) -> usize {
        self.runs.iter().flatten().count()
    }

    fn failed_runs(&self) -> usize {
        self.runs.len() - self.passed_runs()
    }

    fn last_pass(&self) -> Option<&TestPass> {
        self.runs.iter().flatten().next_back()
    }

    /// What went wrong or looks odd; None if nothing did.
    pub fn reason(&self) -> Option<Reason> {
        if !self.has_passed() {
            return self
                .confirmed
                .iter()
                .chain(&self.runs)
                .find_map(|run| run.as_ref().err())
                .cloned();
        }
        let passed = self
            .last_pass()
            .into_iter()
            .chain(self.confirmed.iter().flatten());
        let mut remarks = passed
            .flat_map(|pass| &pass.remarks)
            .map(|remark| remark.as_str().into());
        let first: Option<Reason> = remarks.next();
        let doubt = first
            .iter()
            .cloned()
            .chain(remarks)
            .find(|remark| remark.look);
        doubt.or_else(|| match self.seeds {
            (run, all) if run < all => Some(
                format!("only {run} of {all} seeds were simulated: the time was up")
                    .as_str()
                    .into(),
            ),
            _ => first,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::lab::Part;

    const RUN: Run = Run {
        test: 0,
        number: 0,
        seeds: 0,
        first_seed: 0,
        why: Why::Decides,
    };
    const SEEDS: Run = Run {
        seeds: 2,
        why: Why::Confirms,
        ..RUN
    };

    fn outcome(must_pass: usize, may_fail: usize) -> Outcome {
        Outcome {
            must_pass,
            may_fail,
            ..Outcome::new(&Part::Lab3A.tests()[0], 5.0)
        }
    }

    fn passed(remark: &str) -> Result<TestPass, Reason> {
        Ok(TestPass {
            remarks: vec![remark.to_string()],
            ..TestPass::default()
        })
    }

    fn said(outcome: &Outcome) -> String {
        outcome.reason().unwrap().single_line_text()
    }

    fn failed() -> Result<TestPass, Reason> {
        Err("it hung\nmore".into())
    }

    #[test]
    fn of_several_runs_enough_must_pass() {
        let later = Run { number: 1, ..RUN };
        let mut one = outcome(1, 1);
        assert!(one.needs(&RUN) && !one.needs(&later));
        one.record(&RUN, failed());
        assert!(!one.has_passed() && one.needs(&later) && said(&one) == "it hung");
        one.record(&later, passed("odd\nmore"));
        assert!(one.has_passed() && !one.needs(&Run { number: 2, ..RUN }) && said(&one) == "odd");
        let mut both = outcome(2, 0);
        assert!(both.needs(&later));
        both.record(&RUN, failed());
        assert!(!both.has_passed() && !both.needs(&later));
    }

    #[test]
    fn seeds_confirm_a_test_that_has_passed() {
        let mut one = Outcome {
            seeds: (0, 2),
            ..outcome(1, 1)
        };
        one.record(&RUN, failed());
        assert!(!one.needs(&SEEDS));
        one.record(&RUN, passed(""));
        assert!(one.needs(&SEEDS) && one.has_passed());
        assert_eq!(
            said(&one),
            "only 0 of 2 seeds were simulated: the time was up"
        );
        let mut wrong = one.clone();
        one.record(&SEEDS, passed("odd"));
        assert!(one.has_passed());
        wrong.record(&SEEDS, Err("simulated with seed 7: it panicked".into()));
        assert!(!wrong.has_passed() && said(&wrong) == "simulated with seed 7: it panicked");
    }
}
