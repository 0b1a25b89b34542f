//! Combines the grader's runs on one solution into its test results, under the current policy.

use anyhow::Result;
use grade::{
    GradingResult, HANDOUT_QUESTION, HUNT_STAGE, HiddenFeedback, Options, ScoringPolicy,
    is_hidden_test, list_repeat_commands, remove_score_table, remove_total,
};
use serde::{Deserialize, Serialize};

/// A part of the testing that has an outcome of its own: one test, or the hunt.
#[derive(Clone, Serialize, Deserialize)]
pub struct Stage {
    /// The test's function, or [`HUNT_STAGE`].
    pub name: String,
    /// The test's name in the grader's output, which can differ between releases.
    problem: String,
    /// How long the hunt lasts. A hunt of another length is another stage.
    seconds: Option<u64>,
    pub is_hidden: bool,
}

impl Stage {
    /// Returns the stages that `options` call for.
    pub fn list(options: &Options) -> Result<Vec<Stage>> {
        let mut stages = Vec::new();
        for (test, _) in options.selected_tests()? {
            stages.push(Stage {
                name: test.function.to_string(),
                problem: test.problem.to_string(),
                seconds: None,
                is_hidden: is_hidden_test(test),
            });
        }
        stages.extend(options.hunt_duration().map(|duration| Stage {
            name: HUNT_STAGE.to_string(),
            problem: String::new(),
            seconds: Some(duration.as_secs()),
            is_hidden: false,
        }));
        Ok(stages)
    }
}

/// The tests with which a solution was tested.
#[derive(Clone, PartialEq, Serialize, Deserialize)]
pub struct TestVersion {
    pub release: String,
    /// A hash of the tests' source code, including that of any hidden tests.
    pub sources_hash: u64,
    /// The grader's limits, and the other options that are not part of a result's key.
    pub limits: String,
}

/// One run of the grader that ended with scores.
#[derive(Clone, Serialize, Deserialize)]
pub struct TestRun {
    /// `None` if the run is from a release that did not record its name.
    pub version: Option<TestVersion>,
    pub stages: Vec<Stage>,
    /// The policy with which the grader computed the points in `output`.
    pub policy: ScoringPolicy,
    pub output: String,
}

impl TestRun {
    /// Returns this run's record of `stage`, if the run included it.
    fn find(&self, stage: &Stage) -> Option<&Stage> {
        let is_same = |own: &&Stage| own.name == stage.name && own.seconds == stage.seconds;
        self.stages.iter().find(is_same)
    }
}

/// What the tests showed about one upload.
#[derive(Clone)]
pub struct TestResults {
    /// The part of the student's feedback that is about the tests.
    pub text: String,
    /// `None` if the grader failed.
    pub scores: Option<GradingResult>,
    /// The version of each run that contributed to the scores.
    pub versions: Vec<Option<TestVersion>>,
}

impl TestResults {
    /// Returns the results of a run that gave no scores. The last line of `text` says why.
    pub fn from_failure(text: String) -> TestResults {
        TestResults {
            text,
            scores: None,
            versions: Vec::new(),
        }
    }

    /// Returns whether there are no scores because they depend on the class's handout.
    pub fn needs_handout(&self) -> bool {
        self.text.lines().next_back() == Some(HANDOUT_QUESTION)
    }
}

/// What the current options ask of every solution.
pub struct TestPlan {
    pub stages: Vec<Stage>,
    pub policy: ScoringPolicy,
    options: Options,
}

impl TestPlan {
    pub fn new(options: &Options) -> Result<TestPlan> {
        Ok(TestPlan {
            stages: Stage::list(options)?,
            policy: options.scoring_policy()?,
            options: options.clone(),
        })
    }

    /// Returns the results in the `output` of a single run. Their text has no total, because the
    /// calculation of the grade follows it.
    pub fn read_output(&self, output: &str) -> TestResults {
        let Some(scores) = GradingResult::parse(output) else {
            return TestResults::from_failure(output.to_string());
        };
        TestResults {
            text: remove_total(output) + &list_repeat_commands(&scores, &self.options),
            scores: Some(scores),
            versions: Vec::new(),
        }
    }

    /// Returns the stages for the next run on a solution that has had these `runs`. The list is
    /// empty if its results are complete.
    ///
    /// The hidden tests get a run of their own, so that its output can be kept from students.
    pub fn next_stages(&self, runs: &[TestRun]) -> Vec<Stage> {
        let first_result = runs
            .first()
            .and_then(|run| GradingResult::parse(&run.output));
        if first_result.is_some_and(|result| result.build.is_some()) {
            return Vec::new();
        }
        let mut missing = self.stages.clone();
        missing.retain(|stage| runs.iter().all(|run| run.find(stage).is_none()));
        if missing.iter().any(|stage| !stage.is_hidden) {
            missing.retain(|stage| !stage.is_hidden);
        }
        missing
    }

    /// Returns the results of a solution, or `None` if its `runs` do not cover every stage.
    pub fn combine(&self, runs: &[TestRun]) -> Option<TestResults> {
        if !self.next_stages(runs).is_empty() {
            return None;
        }
        let first = runs.first()?;
        // If the build failed, the only run can lack the hidden tests, which earn credit too.
        let is_complete = self.stages.iter().all(|stage| first.find(stage).is_some());
        if runs.len() == 1 && is_complete && first.policy == self.policy && !self.is_secret(first) {
            return Some(TestResults {
                versions: vec![first.version.clone()],
                ..self.read_output(&first.output)
            });
        }

        let mut outcomes = GradingResult::default();
        let mut text = String::new();
        let mut versions = Vec::new();
        for (index, run) in runs.iter().enumerate() {
            let result = GradingResult::parse(&run.output)?;
            for note in &result.review_notes {
                if !outcomes.review_notes.contains(note) {
                    outcomes.review_notes.push(note.clone());
                }
            }
            let mut is_used = false;
            if index == 0 && result.build.is_some() {
                outcomes.build = result.build.clone();
                is_used = true;
            }
            for stage in &self.stages {
                let Some(stored) = run.find(stage) else {
                    continue;
                };
                is_used = true;
                if stage.name == HUNT_STAGE {
                    outcomes.hunt = result.hunt.clone();
                }
                let outcome = result.tests.iter().find(|test| test.name == stored.problem);
                if let Some(mut outcome) = outcome.cloned() {
                    outcome.name = stage.problem.clone();
                    outcomes.tests.push(outcome);
                }
            }
            if is_used {
                versions.push(run.version.clone());
                if !self.is_secret(run) {
                    text += &format!("{}\n\n", remove_score_table(&run.output).trim_end());
                }
            }
        }
        let scores = self.policy.score(outcomes);
        Some(TestResults {
            text: text + &list_points(&scores) + &list_repeat_commands(&scores, &self.options),
            scores: Some(scores),
            versions,
        })
    }

    /// Removes the output from the `failure` of a run of hidden tests, unless students may see it.
    pub fn withhold_hidden_output(&self, mut failure: TestResults) -> TestResults {
        if !self.shows_hidden_output() && !failure.needs_handout() {
            failure.text = "the grader failed on the hidden tests. To see why, run `grade handin` \
                            on this submission with --hidden-feedback full."
                .to_string();
        }
        failure
    }

    /// Returns whether students must not see the output of `run`.
    fn is_secret(&self, run: &TestRun) -> bool {
        !self.shows_hidden_output() && run.stages.iter().any(|stage| stage.is_hidden)
    }

    fn shows_hidden_output(&self) -> bool {
        self.options.hidden_feedback() == HiddenFeedback::Full
    }
}

fn list_points(scores: &GradingResult) -> String {
    let mut text = format!("{:<33} {:<7} {:>6}\n", "test", "result", "points");
    for test in &scores.tests {
        let outcome = match &scores.build {
            Some(_) => "not run",
            None if test.has_passed => "pass",
            None => "FAIL",
        };
        let points = test.score.map_or("gate".to_string(), |n| n.to_string());
        text += &format!("{:<33} {outcome:<7} {points:>6}\n", test.name);
    }
    if let Some(hunt) = scores.hunt.as_ref().filter(|hunt| hunt.taken > 0.0) {
        text += &format!("The hunt found a bug, which cost {} points.\n", hunt.taken);
    }
    text
}
