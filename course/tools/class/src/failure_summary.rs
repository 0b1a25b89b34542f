//! Names the cause of a failure in words that are the same for all students with that mistake.

use grade::Reason;

/// The text that precedes the diagnosis in a stored failure message, which has no line breaks.
const DIAGNOSIS_MARKER: &str = " Why: ";

/// The cause of a failure, without the names and numbers of one run.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Cause {
    /// The kind of bug that a checker found, such as "double vote".
    Diagnosis(String),
    /// The compiler's error, or the rule against the forbidden code.
    Build(String),
    /// The test's message, because no checker found the bug.
    Symptom(String),
}

impl Cause {
    pub fn of_build(reason: &Reason) -> Cause {
        let rule = reason.rule.clone();
        Cause::Build(rule.unwrap_or_else(|| generalize(&reason.text)))
    }

    pub fn of_test(reason: &Reason) -> Cause {
        match find_diagnosis(reason) {
            Some(diagnosis) => {
                let kind = diagnosis.split(". ").next().unwrap_or_default();
                Cause::Diagnosis(generalize(kind))
            }
            None => Cause::Symptom(generalize(&reason.text)),
        }
    }

    pub fn describe(&self) -> String {
        match self {
            Cause::Diagnosis(kind) => kind.clone(),
            Cause::Build(error) => format!("not built: {error}"),
            Cause::Symptom(message) => format!("no diagnosis: {message}"),
        }
    }
}

/// Returns a diagnosis, which is the kind of bug followed by a sentence about this run.
pub fn find_diagnosis(reason: &Reason) -> Option<String> {
    let text = reason.single_line_text();
    Some(text.split_once(DIAGNOSIS_MARKER)?.1.to_string())
}

/// Removes the names and numbers of one run from a failure message.
fn generalize(text: &str) -> String {
    // For example: simulated with seed 7: thread "client 0": get wrong value, key 0: "x" is missing
    let message = text.lines().next().unwrap_or_default();
    let without_quotes: String = (message.split('"').enumerate())
        .map(|(index, part)| if index % 2 == 0 { part } else { "0" })
        .collect();
    let is_context =
        |part: &&str| part.starts_with("simulated with seed ") || part.starts_with("thread ");
    let mut parts: Vec<&str> = without_quotes.split(": ").skip_while(is_context).collect();
    // A short part such as "deadlock" or "apply error" needs the next one too.
    let is_short = parts.first().is_some_and(|p| p.split(' ').count() < 3);
    parts.truncate(if is_short { 2 } else { 1 });
    // A word such as "UTF-8" is not a number.
    let is_number = |word: &str| {
        word.contains(|c: char| c.is_ascii_digit())
            && !word.contains(|c: char| c.is_ascii_uppercase())
    };
    let headline = parts.join(": ");
    let mut words: Vec<&str> = headline
        .split(' ')
        .map(|word| if is_number(word) { "…" } else { word })
        .collect();
    words.dedup();
    words.join(" ")
}
