//! Writes a [`GradingResult`] as JSON.

use super::{GradingResult, Reason, points_to_json};
use serde_json::{Map, Value, json};

impl GradingResult {
    /// Returns the line from which Autolab reads the scores.
    pub(crate) fn to_scores_json(&self) -> String {
        let mut scores = Map::new();
        for test in &self.tests {
            if let Some(score) = test.score {
                scores.insert(test.name.clone(), points_to_json(score));
            }
        }
        json!({ "scores": scores }).to_string()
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
