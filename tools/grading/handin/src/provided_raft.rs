//! Recognizes the working Raft that a course may include in its Lab 3 handout. That code earns no
//! points in Lab 2.
//!
//! Every handout contains this module, so it holds only a fingerprint of the code: the hashes of a
//! sample of its token sequences. Comments and formatting do not change the fingerprint, and a
//! small edit changes little of it.

use crate::solution::Solution;
use lab::Lab;
use std::collections::BTreeSet;

/// The fingerprint of the provided Raft, with one hexadecimal hash per line.
const PROVIDED_FINGERPRINT: &str = include_str!("provided_raft.fingerprint");

/// The length of each hashed sequence, which is about one line of code.
const TOKENS_PER_HASH: usize = 12;

/// A fingerprint keeps one hash in this many. The gaps make it useless for recovering the code.
const SAMPLING_INTERVAL: u32 = 16;

/// A file is the provided Raft if it has at least this much of the fingerprint.
const MIN_MATCHING_PERCENT: usize = 70;

/// What `make handin` and the grader tell a student who submits the provided Raft for Lab 2.
pub const NO_POINTS_MESSAGE: &str =
    "raft.rs is the Raft that is provided for Lab 3, so it earns no points in Lab 2.";

/// Whether the solution's `raft.rs` is the provided Raft, perhaps with additions and small edits.
pub fn is_used_by(solution: &Solution) -> bool {
    solution.files.iter().any(|(file, text)| {
        Lab::Two.files().contains(file) && matching_percent(text) >= MIN_MATCHING_PERCENT
    })
}

/// Returns how much of the provided Raft's fingerprint occurs in `source`.
pub fn matching_percent(source: &str) -> usize {
    let hashes = fingerprint(source);
    let provided = PROVIDED_FINGERPRINT.lines();
    let matching = provided.clone().filter(|hash| hashes.contains(*hash));
    100 * matching.count() / provided.count()
}

/// Returns the fingerprint of a source file. It is empty if the file has a lexical error.
pub fn fingerprint(source: &str) -> BTreeSet<String> {
    let tokens = rules::tokens_without_docs_and_formatting(source).unwrap_or_default();
    tokens
        .windows(TOKENS_PER_HASH)
        .map(|sequence| crc32fast::hash(sequence.join(" ").as_bytes()))
        .filter(|hash| hash % SAMPLING_INTERVAL == 0)
        .map(|hash| format!("{hash:08x}"))
        .collect()
}
