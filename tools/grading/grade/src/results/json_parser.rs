//! Parses a [`GradingResult`] from a grader's saved output, which any release may have written.

use super::{GradingResult, HuntResult, REVIEW_MARKER, Reason, TestScore};
use serde::Deserialize;
use serde_json::Value;

impl GradingResult {
    /// Parses the two lines of JSON that end a grader's output. Returns `None` if there is no
    /// score.
    ///
    /// This restores only the build failure, the hunt's bug, the review notes, and each test's
    /// name, score, status and reason.
    pub fn parse(output: &str) -> Option<GradingResult> {
        let mut lines_from_end = output
            .lines()
            .rev()
            .map(|line| serde_json::from_str::<Value>(line).unwrap_or_default());
        let last_line = lines_from_end.next()?;
        let feedback = lines_from_end.next().unwrap_or_default();
        let scores = last_line["scores"].as_object()?;
        let stage_entries = |stage: &str| feedback[stage].as_object().into_iter().flatten();

        // Gate tests appear in the feedback but have no score.
        let gate_names = stage_entries("Tests")
            .map(|(name, _)| name)
            .filter(|name| !scores.contains_key(*name));
        let mut tests = Vec::new();
        for name in scores.keys().chain(gate_names) {
            let entry = &feedback["Tests"][name];
            tests.push(TestScore {
                name: name.clone(),
                score: scores.get(name).and_then(Value::as_f64),
                has_passed: entry["passed"] == true,
                reason: parse_reason(entry),
                ..TestScore::default()
            });
        }
        // Releases up to 47e95473 kept a review note only in the result of a test.
        let note_of = |test: &TestScore| test.reason.as_ref()?.to_review_note(&test.name);
        let review_notes = Vec::deserialize(&feedback["Review"])
            .unwrap_or_else(|_| Vec::from_iter(tests.iter().find_map(note_of)));
        Some(GradingResult {
            review_notes,
            build: stage_entries("Build").find_map(|(_, entry)| parse_reason(entry)),
            tests,
            hunt: parse_reason(&feedback["Hunt"]["hunt"]).map(|bug| HuntResult {
                bug: Some(bug),
                ..HuntResult::default()
            }),
            ..GradingResult::default()
        })
    }
}

/// Parses the explanation from one entry of the stored JSON. Returns `None` if the entry
/// has neither a `hint` nor a `remark` field.
fn parse_reason(entry: &Value) -> Option<Reason> {
    let text = entry["hint"].as_str().or(entry["remark"].as_str())?;
    let stored = Reason::deserialize(entry).unwrap_or_default();
    // Output from early releases has only the text, without the `rule` and `look` fields.
    Some(Reason {
        text: text.to_string(),
        rule: stored.rule.or_else(|| rule_from_legacy_hint(text)),
        look: stored.look || text.contains(REVIEW_MARKER),
        ..stored
    })
}

/// Extracts the broken rule from a failure message that an early release stored without a separate
/// `rule` field. The rule is the last sentence or clause of the text after "Why:".
fn rule_from_legacy_hint(hint: &str) -> Option<String> {
    let (_, diagnosis) = hint.split_once(" Why: ")?;
    let last_clause = diagnosis.rsplit(": ").next()?.trim_end_matches('.');
    let last_sentence = last_clause.rsplit(". ").next()?;
    Some(format!("{last_sentence}."))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    /// Parses the output of a grader that ran one test and wrote `entry` as its feedback.
    fn parse_single_test(entry: Value, score: u32) -> TestScore {
        let feedback = json!({ "Tests": { "a": entry } });
        let scores = json!({ "scores": { "a": score } });
        let mut result = GradingResult::parse(&format!("{feedback}\n{scores}\n")).unwrap();
        result.tests.remove(0)
    }

    #[test]
    fn recovers_the_review_flag_from_legacy_text() {
        // The wording is spelled out because stored results contain it.
        let remark = "fewer RPCs than operations: look at how the servers communicate";
        let test = parse_single_test(json!({ "passed": true, "remark": remark }), 5);
        assert!(test.has_passed);
        assert_eq!(test.score, Some(5.0));
        assert!(test.reason.unwrap().look);
    }

    #[test]
    fn recovers_the_rule_from_legacy_text() {
        for (hint, rule) in [
            (
                "it Why: 0 lost entry 7: it was there. A server saves entries.",
                "A server saves entries.",
            ),
            (
                "it Why: server 1 got no reply: no majority had it.",
                "no majority had it.",
            ),
        ] {
            let test = parse_single_test(json!({ "passed": false, "hint": hint }), 0);
            assert_eq!(test.reason.unwrap().rule.as_deref(), Some(rule));
        }
    }

    #[test]
    fn ignores_scores_that_are_not_on_the_last_line() {
        let output = "{\"scores\":{\"a\":9}}\nthe grader failed\n";
        assert_eq!(GradingResult::parse(output), None);
    }
}
