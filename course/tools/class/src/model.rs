//! The basic facts about an upload: its files, its authors, its course system and its lateness.

pub mod git;
pub mod identifier;
pub mod lateness;
pub mod lms;
pub mod stable_hash;
pub mod submission;
