//! The Raft consensus algorithm (Lab 2): a replicated log that keeps working while a majority of
//! its servers are up and connected.
//!
//! | function | purpose |
//! | --- | --- |
//! | [`Raft::make`] | starts a server |
//! | [`Raft::start`] | starts agreement on a new log entry |
//! | [`Raft::get_state`] | returns the server's term and whether it thinks it is the leader |
//! | [`Raft::kill`] | stops the server and its threads |
//!
//! Each time an entry is committed, every server sends an [`ApplyMsg`] to its service on the apply
//! channel. A [`Persister`] holds the state that survives a crash.
//!
//! Students write `raft.rs`, following Figure 2 of the extended Raft paper.
#![forbid(unsafe_code)]

mod persister;
#[allow(
    missing_docs,
    unused_qualifications,
    elided_lifetimes_in_paths,
    clippy::style,
    clippy::complexity,
    clippy::perf,
    clippy::unwrap_used,
    reason = "students write this file, so warn only about likely mistakes"
)]
mod raft;
pub mod util;

pub use persister::{Change, Persister};
pub use raft::{ApplyMsg, Raft};
