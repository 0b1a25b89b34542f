//! The audits, which check that a crash at any moment of a trial would have done no harm.
//!
//! During a trial, the cluster keeps a copy of a server's persisted state after every save. After
//! the trial, the audits start throwaway servers from those copies, and compare what they remember
//! with what the real servers had promised. A bug therefore shows up without a crash at just the
//! right moment.

mod append;
mod finding;
mod persistence;
mod replay;
mod sample;
mod service;
mod throwaway_cluster;

pub use append::AcknowledgedAppend;
pub(crate) use persistence::audit_persistence;
pub(crate) use sample::StallEnds;
pub use service::ServiceAudit;
