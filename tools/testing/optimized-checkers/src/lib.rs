//! Raft's safety checkers, compiled with optimizations for `make hunt`.
//!
//! The hunt runs the safety checkers on each of its thousands of trials, so they must be fast. A
//! failed test runs them only once, and optimizing `report` would make a student's first build a
//! third longer. This crate therefore compiles the `analysis` module of `report` a second time,
//! and the workspace's profile optimizes only this copy.
//!
//! The crate also has the part of the hunt's persistence audit that interprets RPCs. See
//! [`examine_and_count`].
//!
//! The `analysis` module is private here, so the compiler generates code only for the functions
//! that the exported ones call. As a library crate of its own, all of it would be optimized.
#![forbid(unsafe_code)]

#[path = "../../report/src/analysis/mod.rs"]
#[allow(dead_code, reason = "the rest of the module is used by `report`")]
mod analysis;
mod examination;
mod votes;

pub use analysis::durability::{
    Circumstances, EntryPromise, Promises, Save, TermPromise, VotePromise,
};
pub use analysis::safety::rule_counts::RuleCounts;
pub use analysis::text::format_time;
pub use examination::{Examination, examine_and_count};
pub use votes::{Candidacy, RivalRequest, VoteFormat};
