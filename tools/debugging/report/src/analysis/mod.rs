//! Infers facts from the recording of a test, and diagnoses bugs from those facts.
//!
//! The `judge` crate compiles this directory too, so the code here may use only `labgob`, `labrpc`,
//! `record` and other modules under `crate::analysis`.

pub(crate) mod applied_logs;
pub(crate) mod checkers;
pub(crate) mod client_requests;
pub(crate) mod decode;
pub(crate) mod event;
pub(crate) mod facts;
pub(crate) mod handling;
pub(crate) mod incarnations;
pub(crate) mod inference;
pub(crate) mod raft_rpc;
pub(crate) mod recording;
pub(crate) mod roles;
pub(crate) mod server_events;
#[cfg(test)]
pub(crate) mod test_fixtures;
mod vec_map;
