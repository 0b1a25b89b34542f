//! Writes a [`GradingResult`] as the two lines of JSON that Autolab reads.

use super::{GradingResult, Reason, points_to_json};
use serde_json::{Map, Value, json};

const RAW_OUTPUT_NOTE: &str = "Open Raw Output at the top of this page. It has the full messages, \
    and the command that replays each simulated failure.";

impl GradingResult {
    /// Returns two lines of JSON: Autolab's "semantic feedback", followed by the scores.
    pub(crate) fn to_autolab_json(&self, other_copies_note: Option<&str>) -> String {
        let mut test_entries = Map::new();
        let mut scores = Map::new();
        // Autolab shows a stage of strings as a plain table. It shows no hint for a passed test.
        let mut notes = Map::new();
        if let Some(note) = other_copies_note {
            notes.insert("Copies of the lab".to_string(), note.into());
        }
        notes.insert("Details".to_string(), RAW_OUTPUT_NOTE.into());
        for test in &self.tests {
            if let Some(note) = test.reason.as_ref().filter(|_| test.has_passed) {
                notes.insert(test.name.clone(), note.single_line_text().into());
            }
            let entry = feedback_entry(test.has_passed, test.reason.as_ref());
            test_entries.insert(test.name.clone(), entry);
            if let Some(score) = test.score {
                scores.insert(test.name.clone(), points_to_json(score));
            }
        }

        let build_entry = feedback_entry(self.build.is_none(), self.build.as_ref());
        let mut feedback = json!({
            "_presentation": "semantic",
            "stages": ["Notes", "Build", "Tests"],
            "Notes": notes,
            "Build": { &self.files: build_entry },
            "Tests": test_entries,
        });
        if let Some(hunt) = self.completed_hunt() {
            let hunt_entry = feedback_entry(hunt.bug.is_none(), hunt.bug.as_ref());
            feedback["stages"] = json!(["Notes", "Build", "Tests", "Hunt"]);
            feedback["Hunt"] = json!({ "hunt": hunt_entry });
        }
        format!("{feedback}\n{}", json!({ "scores": scores }))
    }
}

/// Returns the feedback for one test, for the build or for the hunt.
///
/// Autolab reads only `passed` and `hint`. The other fields are for [`GradingResult::parse`].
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
