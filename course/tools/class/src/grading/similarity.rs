//! Measures how much of the model answer's Raft is in a Lab 2 solution, whatever its names are.
//!
//! The provided Raft is derived from the model answer. The grader gives no points for a copy that
//! it recognizes for certain. This measure is less certain, so it only asks for a review.

use handin::Solution;
use std::collections::HashSet;
use std::sync::LazyLock;

const MODEL_SOURCE: &str = include_str!("../../../../right/model/raft/src/raft.rs");
const STARTER_SOURCE: &str = include_str!("../../../../starter/raft.rs");

/// How many consecutive tokens are compared. This is about three lines of code.
const SEQUENCE_TOKENS: usize = 30;

/// The percentage of the model answer from which a solution needs a review. The provided Raft has
/// about 70%, and the other solutions in `course/right` have at most 3%.
const MIN_SUSPICIOUS_PERCENT: usize = 35;

/// The words that renaming cannot change.
const KEYWORDS: &str = "as break const continue else enum false fn for if impl in let loop match \
                        mod move mut pub return self struct true type use while";

/// The model answer's token sequences, except for those that every student received.
static MODEL_SEQUENCES: LazyLock<HashSet<String>> =
    LazyLock::new(|| &list_sequences(MODEL_SOURCE) - &list_sequences(STARTER_SOURCE));

/// Returns a note for the instructor if a Lab 2 `solution` resembles the provided Raft.
pub fn describe_resemblance(solution: &Solution) -> Option<String> {
    let (_, source) = solution.files.first()?;
    let percent = matching_percent(source);
    (percent >= MIN_SUSPICIOUS_PERCENT).then(|| {
        format!(
            "Apart from names, it has {percent}% of the code of the provided Raft. This did not \
             change the grade."
        )
    })
}

fn matching_percent(source: &str) -> usize {
    let sequences = list_sequences(source);
    if sequences.is_empty() {
        return 0;
    }
    100 * sequences.intersection(&MODEL_SEQUENCES).count() / MODEL_SEQUENCES.len()
}

/// Returns the token sequences of `source`, with each name and each literal replaced by `_`.
fn list_sequences(source: &str) -> HashSet<String> {
    let keywords: HashSet<&str> = KEYWORDS.split(' ').collect();
    let mut tokens = rules::tokens_without_docs_and_formatting(source).unwrap_or_default();
    for token in &mut tokens {
        let is_punctuation = token.len() == 1 && token.starts_with(|c: char| !c.is_alphanumeric());
        if !is_punctuation && !keywords.contains(token.as_str()) {
            *token = "_".to_string();
        }
    }
    let sequences = tokens.windows(SEQUENCE_TOKENS);
    sequences.map(|sequence| sequence.join(" ")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use grade::lab::Lab;
    use handin::inline_modules::read_with_inlined_modules;
    use regex_lite::{Captures, Regex};
    use std::fs;
    use std::process::Command;

    #[test]
    fn the_provided_raft_is_flagged_after_everything_is_renamed() {
        let workspace = grade::lab::workspace_root().unwrap();
        let script = workspace.join("course/starter/provided-raft");
        let provided = String::from_utf8(Command::new(script).output().unwrap().stdout).unwrap();
        let rename = |word: &Captures<'_>| match &word[0] {
            keyword if KEYWORDS.split(' ').any(|other| other == keyword) => keyword.to_string(),
            name => format!("my_{name}"),
        };
        let word = Regex::new(r"\b[A-Za-z]\w+").unwrap();
        let renamed = word.replace_all(&provided, rename);
        assert!(handin::provided_raft::matching_percent(&renamed) < 5);
        let percent = matching_percent(&renamed);
        assert!(percent >= MIN_SUSPICIOUS_PERCENT, "{percent}%");
    }

    #[test]
    fn independent_solutions_are_not_flagged() {
        let path = Lab::Two.files()[0].path;
        let solutions = grade::lab::workspace_root().unwrap().join("course/right");
        let mut count = 0;
        for entry in fs::read_dir(solutions).unwrap() {
            let root = entry.unwrap().path();
            if root.join(path).exists() && !root.ends_with("model") {
                let percent = matching_percent(&read_with_inlined_modules(&root, path).unwrap());
                assert!(2 * percent < MIN_SUSPICIOUS_PERCENT, "{root:?}: {percent}%");
                count += 1;
            }
        }
        assert!(count >= 6);
    }
}
