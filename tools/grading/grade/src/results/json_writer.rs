//! Writes a [`GradingResult`] as JSON.

use super::{GradingResult, Reason, TestScore, points_to_json, round_points};
use serde_json::{Map, Value, json};

impl GradingResult {
    /// Returns the line from which Autolab reads the scores.
    ///
    /// Autolab changes only the problems that this line names. So it leaves out those whose points
    /// may still rise, and a regrade keeps what Autolab has recorded for them.
    pub(crate) fn to_scores_json(&self) -> String {
        let mut scores = Map::new();
        for (index, test) in self.tests.iter().enumerate() {
            if let Some(score) = test.score
                && !self.may_gain_points(index)
            {
                scores.insert(test.name.clone(), points_to_json(score));
            }
        }
        json!({ "scores": scores }).to_string()
    }

    /// Returns whether the test at `index` could get more points once the open tests have results.
    ///
    /// The hunt's penalty comes from the last tests that earned points. So if test 14 paid it while
    /// test 15 is open, a pass of test 15 would give test 14 its points back.
    fn may_gain_points(&self, index: usize) -> bool {
        if self.tests.iter().any(TestScore::is_failed_gate) {
            return false;
        }
        let is_open = |test: &TestScore| self.find_open_cause(&test.name).is_some();
        let test = &self.tests[index];
        let has_paid_penalty = test.score < Some(round_points(test.earned));
        let mut later_tests = self.tests[index + 1..].iter();
        is_open(test)
            || has_paid_penalty && later_tests.any(|later| later.score.is_some() && is_open(later))
    }

    /// Returns the line with everything else that [`GradingResult::parse`] restores.
    pub(crate) fn to_details_json(&self) -> String {
        let mut test_entries = Map::new();
        for test in &self.tests {
            let entry = feedback_entry(test.has_passed, test.reason.as_ref());
            test_entries.insert(test.name.clone(), entry);
        }
        let build_entry = feedback_entry(self.build.is_none(), self.build.as_ref());
        let mut details = json!({
            "Build": { &self.files: build_entry },
            "Tests": test_entries,
            "Review": self.review_notes,
        });
        if let Some(hunt) = self.completed_hunt() {
            let hunt_entry = feedback_entry(hunt.bug.is_none(), hunt.bug.as_ref());
            details["Hunt"] = json!({ "hunt": hunt_entry });
        }
        details.to_string()
    }
}

/// Returns the outcome of one test, of the build or of the hunt.
fn feedback_entry(has_passed: bool, reason: Option<&Reason>) -> Value {
    let mut entry = Map::new();
    entry.insert("passed".to_string(), has_passed.into());
    if let Some(reason) = reason {
        let key = if has_passed { "remark" } else { "hint" };
        entry.insert(key.to_string(), reason.single_line_text().into());
        if let Value::Object(fields) = json!(reason) {
            entry.extend(fields);
        }
    }
    entry.into()
}
