//! The audits, which check that a crash at any moment of a trial would have done no harm.
//!
//! During a trial, the cluster keeps a copy of a server's persisted state after every save. After
//! the trial, the audits start extra servers from those copies, which are called throwaway servers.
//! They compare what each one restored with what the real server had promised, such as a vote that
//! it granted or an entry that it acknowledged. A persistence bug is therefore found even if no
//! server crashed at just the right moment.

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
