//! Infers facts from the recording of a test, and checks them against Raft's safety rules.
//!
//! This is the only code in the crate that can fail a run, and so blame a correct solution. Code
//! that only explains a failure belongs in `explain`.
//!
//! The `optimized-checkers` crate compiles this directory too, so the code here may use only
//! `labgob`, `labrpc`, `record` and other modules under `crate::analysis`.

pub(crate) mod checker;
pub(crate) mod citation;
pub(crate) mod client_request;
pub(crate) mod coverage;
pub(crate) mod decode;
pub(crate) mod diagnosis;
#[allow(
    dead_code,
    reason = "only the `optimized-checkers` crate audits persisted states"
)]
pub(crate) mod durability;

pub(crate) mod facts;
pub(crate) mod incarnations;
pub(crate) mod inference;
pub(crate) mod raft_rpc;
pub(crate) mod recording;
pub(crate) mod roles;
pub(crate) mod running_max;
pub(crate) mod safety;
pub(crate) mod server_events;
#[cfg(test)]
pub(crate) mod test_fixtures;
pub(crate) mod text;
