//! Reduces a failure message to a short description that is the same for all students who made the
//! same mistake. The class report groups failures by that description.

use grade::Reason;

/// The text that precedes the diagnosis in a stored failure message, which has no line breaks.
const DIAGNOSIS_MARKER: &str = " Why: ";

/// The text that precedes the sentence about the step that did not happen.
const PROGRESS_MARKER: &str = " Progress: ";

/// Why a build or a test failed. The text omits details that vary between runs, such as server
/// numbers and keys.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FailureCause {
    /// The kind of bug that the test's diagnosis names, such as "double vote".
    Diagnosis(String),
    /// The submission was not built. This holds the compiler's error, or the submission rule that
    /// the code broke.
    Build(String),
    /// Where progress stopped, or else the start of the message. It is used without a diagnosis.
    Symptom(String),
}

impl FailureCause {
    pub fn from_build_failure(reason: &Reason) -> FailureCause {
        let rule = reason.rule.clone();
        FailureCause::Build(rule.unwrap_or_else(|| strip_run_details(&reason.text)))
    }

    pub fn from_test_failure(reason: &Reason) -> FailureCause {
        match find_diagnosis(reason) {
            Some(diagnosis) => {
                let kind = diagnosis.split(". ").next().unwrap_or_default();
                FailureCause::Diagnosis(strip_run_details(kind))
            }
            None => {
                let text = reason.single_line_text();
                let progress = text.split_once(PROGRESS_MARKER);
                let symptom = progress.map_or(&*reason.text, |(_, sentence)| sentence);
                FailureCause::Symptom(strip_run_details(symptom))
            }
        }
    }

    pub fn describe(&self) -> String {
        match self {
            FailureCause::Diagnosis(kind) => kind.clone(),
            FailureCause::Build(error) => format!("not built: {error}"),
            FailureCause::Symptom(message) => format!("no diagnosis: {message}"),
        }
    }
}

/// Returns the diagnosis in a failure message, which is the text after "Why:". It names the kind of
/// bug, and then says what happened in this run.
pub fn find_diagnosis(reason: &Reason) -> Option<String> {
    let text = reason.single_line_text();
    Some(text.split_once(DIAGNOSIS_MARKER)?.1.to_string())
}

/// Shortens a failure message to its first phrase, and replaces numbers and quoted text with "…".
/// Similar failures then have the same text.
fn strip_run_details(text: &str) -> String {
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
