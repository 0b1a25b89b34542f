//! The verdict on a hand-in: all that programs have found out about it. The terminal, Autolab, Gradescope, and the tables and the report of a
//! class show it, each in its own form. Autolab's feedback holds what is read again.

use crate::foreign::first_line;
use harness::{PassedLine, TestFailure};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

/// A verdict.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct GradingResult {
    /// What was built, in words.
    pub files: String,
    /// Why no test could be run; None: the tests have run.
    pub build: Option<Reason>,
    /// In their order.
    pub tests: Vec<TestScore>,
    /// None: nobody has asked for one.
    pub hunt: Option<Hunt>,
    /// What the hand-in wastes, in sentences.
    pub wastes: Vec<String>,
}

/// What is known of a test.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct TestScore {
    /// As Autolab calls it.
    pub name: String,
    /// The points that it can earn.
    pub worth: f64,
    /// What it has earned.
    pub earned: f64,
    /// What counts of that: less if the hunt has found a bug, and nothing if an extra test bars all points. None: it has no points of its own.
    pub score: Option<f64>,
    /// Whether it has passed.
    pub has_passed: bool,
    /// How many runs it had, and how many of them have passed.
    pub runs: [usize; 2],
    /// The time, the RPCs and the operations of the last run that has passed.
    pub figures: Option<PassedLine>,
    /// Why it has failed, or what looks odd.
    pub reason: Option<Reason>,
}

/// What is known of a hunt.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Hunt {
    /// What it has done, in one line.
    pub summary: String,
    /// How long it took; None: it did not take place.
    pub seconds: Option<f64>,
    /// None: it has found nothing.
    pub bug: Option<Reason>,
    /// The points that are taken off.
    pub taken: f64,
}

/// Why something has failed, or what looks odd about it. Serde knows what can be read again, but for the text.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Reason {
    /// What has happened, and on a second line why, if that is certain.
    #[serde(skip)]
    pub text: String,
    /// All that was printed about it.
    #[serde(skip)]
    pub output: String,
    /// The same sentence for everybody who makes this mistake: the rule that was broken, or the compiler's message.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rule: Option<String>,
    /// The line in what the student has written: `raft/src/raft.rs:12`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub line: Option<String>,
    /// Whether somebody should look at the code: its servers can hardly have replicated anything.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub look: bool,
}

/// How texts end that say so.
pub const REVIEW_MARKER: &str = "look at how the servers communicate";

impl Hunt {
    /// It did not take place, for this reason.
    pub fn none(why: &str) -> Hunt {
        Hunt {
            summary: format!("there was no hunt: {}", first_line(why)),
            ..Hunt::default()
        }
    }
}

impl Reason {
    /// The text in one line.
    pub fn single_line_text(&self) -> String {
        self.text.replace('\n', " ")
    }
}

/// Of a text whose first lines say what has happened.
impl From<&str> for Reason {
    fn from(text: &str) -> Reason {
        let (text, output, look) = (
            first_line(text),
            text.to_string(),
            text.contains(REVIEW_MARKER),
        );
        Reason {
            text,
            output,
            look,
            ..Reason::default()
        }
    }
}

impl From<String> for Reason {
    fn from(text: String) -> Reason {
        text.as_str().into()
    }
}

impl From<rules::Violation> for Reason {
    fn from(violation: rules::Violation) -> Reason {
        Reason {
            rule: Some(violation.rule()),
            line: violation.line(),
            ..violation.to_string().into()
        }
    }
}

impl From<&TestFailure> for Reason {
    fn from(failure: &TestFailure) -> Reason {
        let rule = match failure {
            TestFailure::Failed {
                mistake: Some(mistake),
                ..
            } => Some(mistake.rule.clone()),
            _ => None,
        };
        Reason {
            rule,
            ..failure.to_string().into()
        }
    }
}

/// An entry of Autolab's feedback. Autolab passes over what it does not know: all but `passed` and `hint`.
fn entry(has_passed: bool, reason: Option<&Reason>) -> Value {
    let mut entry = Map::from_iter([("passed".to_string(), has_passed.into())]);
    if let Some(reason) = reason {
        entry.insert(
            if has_passed { "remark" } else { "hint" }.to_string(),
            reason.single_line_text().into(),
        );
        entry.extend(json!(reason).as_object().cloned().unwrap_or_default());
    }
    entry.into()
}

fn reason(entry: &Value) -> Option<Reason> {
    let text = entry["hint"].as_str().or(entry["remark"].as_str())?;
    let facts = Reason::deserialize(entry).unwrap_or_default();
    let (rule, look) = (
        facts.rule.or_else(|| old_rule(text)),
        facts.look || text.contains(REVIEW_MARKER),
    );
    Some(Reason {
        text: text.to_string(),
        rule,
        look,
        ..facts
    })
}

/// The rule in a text of an earlier release, which has it in its last sentence alone.
fn old_rule(text: &str) -> Option<String> {
    let (_, why) = text.split_once(" Why: ")?;
    Some(
        why.rsplit(": ")
            .next()?
            .trim_end_matches('.')
            .rsplit(". ")
            .next()?
            .to_string()
            + ".",
    )
}

impl GradingResult {
    /// The sum of the points that count.
    pub fn total_points(&self) -> f64 {
        self.tests.iter().filter_map(|test| test.score).sum()
    }

    /// Reads the verdict in the output of a grader: its last two lines, which Autolab reads too. None: there is no score.
    pub fn parse(output: &str) -> Option<GradingResult> {
        let mut lines = output
            .lines()
            .rev()
            .map(|line| serde_json::from_str(line).unwrap_or_default());
        let [last, feedback]: [Value; 2] = [lines.next()?, lines.next().unwrap_or_default()];
        let scores = last["scores"].as_object()?;
        let entries = |stage: &str| feedback[stage].as_object().into_iter().flatten();
        let gates = entries("Tests")
            .map(|(name, _)| name)
            .filter(|name| !scores.contains_key(*name));
        let tests = scores.keys().chain(gates).map(|name| {
            let (entry, score) = (
                &feedback["Tests"][name],
                scores.get(name).and_then(Value::as_f64),
            );
            let (name, has_passed) = (name.clone(), entry["passed"] == true);
            TestScore {
                name,
                score,
                has_passed,
                reason: reason(entry),
                ..TestScore::default()
            }
        });
        let build = entries("Build").find_map(|(_, entry)| reason(entry));
        Some(GradingResult {
            build,
            tests: tests.collect(),
            ..GradingResult::default()
        })
    }

    /// What Autolab reads, in two lines: the feedback, without a hunt that did not take place, and the scores.
    pub(crate) fn autolab(&self) -> String {
        let stage = |why: &Option<Reason>| entry(why.is_none(), why.as_ref());
        let told = |test: &TestScore| {
            (
                test.name.clone(),
                entry(test.has_passed, test.reason.as_ref()),
            )
        };
        let mut feedback = json!({
            "_presentation": "semantic",
            "stages": ["Build", "Tests"],
            "Build": {&self.files: stage(&self.build)},
            "Tests": self.tests.iter().map(told).collect::<Map<_, _>>(),
        });
        if let Some(hunt) = self.hunt.as_ref().filter(|hunt| hunt.seconds.is_some()) {
            feedback["stages"] = json!(["Build", "Tests", "Hunt"]);
            feedback["Hunt"] = json!({"hunt": stage(&hunt.bug)});
        }
        let score = |test: &TestScore| Some((test.name.clone(), number(test.score?)));
        let scores = self.tests.iter().filter_map(score).collect::<Map<_, _>>();
        format!("{feedback}\n{}", json!({ "scores": scores }))
    }
}

/// Whole numbers without a fraction.
pub(crate) fn number(value: f64) -> Value {
    // Sums and differences of decimal numbers are not exact.
    let value = (value * 1e6).round() / 1e6;
    if value.fract() == 0.0 {
        json!(value as i64)
    } else {
        json!(value)
    }
}
