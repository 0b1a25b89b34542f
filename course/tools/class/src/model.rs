//! The basic facts about an upload: its files, its authors, its course system and its lateness.

pub mod git;
pub mod identifier;
pub mod lateness;
pub mod lms;
pub mod stable_hash;
pub mod submission;
pub mod uncollected;

/// Returns the indexes of the `items` that satisfy `is_match`.
pub fn indexes_where<T>(items: &[T], is_match: impl Fn(&T) -> bool) -> Vec<usize> {
    (0..items.len()).filter(|&i| is_match(&items[i])).collect()
}
