//! Recognizes the working Raft that a course may include in its Lab 3 handout. That code earns no
//! points in parts 2A to 2C.
//!
//! Every handout contains this module, so it must not reveal that code. It holds only a
//! fingerprint, which consists of the hashes of some of the code's token sequences. Comments and
//! formatting do not change the fingerprint, and a small edit changes little of it.

use crate::solution::Solution;
use lab::{Lab, LabPart};
use std::collections::BTreeSet;

/// The fingerprint of the provided Raft, with one hexadecimal hash per line.
const PROVIDED_FINGERPRINT: &str = include_str!("provided_raft.fingerprint");

/// How many consecutive tokens are hashed together. This is about one line of code.
const TOKENS_PER_HASH: usize = 12;

/// A fingerprint keeps only the hashes that are divisible by this number. The rest are dropped, so
/// that students cannot reconstruct the code from the fingerprint.
const HASH_SAMPLING_MODULUS: u32 = 16;

/// The percentage of the provided Raft's fingerprint that a file must contain to count as a copy of
/// it.
const MIN_MATCHING_PERCENT: usize = 70;

/// What `make handin` and the grader tell a student who submits the provided Raft for Lab 2.
pub const NO_POINTS_MESSAGE: &str =
    "raft.rs is the Raft that is provided for Lab 3, so it earns no points in Lab 2.";

/// Returns whether the provided Raft alone passes the tests of `part`. It has no snapshots, so a
/// student may build on it in 2D as in Lab 3.
pub fn solves(part: LabPart) -> bool {
    part.lab() == Lab::Two && part != LabPart::Lab2D
}

/// Returns whether the solution's `raft.rs` is the working Raft from the Lab 3 handout, even if it
/// has additions or small edits.
pub fn is_used_by(solution: &Solution) -> bool {
    solution.files.iter().any(|(file, text)| {
        Lab::Two.files().contains(file) && matching_percent(text) >= MIN_MATCHING_PERCENT
    })
}

/// Returns the percentage of the hashes in the provided Raft's fingerprint that also occur in the
/// fingerprint of `source`.
pub fn matching_percent(source: &str) -> usize {
    let hashes = fingerprint(source);
    let provided = PROVIDED_FINGERPRINT.lines();
    let matching = provided.clone().filter(|hash| hashes.contains(*hash));
    100 * matching.count() / provided.count()
}

/// Returns a sample of the hashes of the token sequences in `source`. Similar files have many of
/// these hashes in common. The set is empty if `source` cannot be tokenized.
pub fn fingerprint(source: &str) -> BTreeSet<String> {
    let tokens = rules::tokens_without_docs_and_formatting(source).unwrap_or_default();
    tokens
        .windows(TOKENS_PER_HASH)
        .map(|sequence| crc32fast::hash(sequence.join(" ").as_bytes()))
        .filter(|hash| hash % HASH_SAMPLING_MODULUS == 0)
        .map(|hash| format!("{hash:08x}"))
        .collect()
}
