//! The audits, which check that a crash at any moment of a trial would have done no harm.
//!
//! During a trial (one run of the hunt), the cluster copies a server's persisted state after every
//! save. After the trial, the audits start extra servers, called throwaway servers, from those
//! copies. They compare what each one restored with what the real server had promised, such as a
//! vote that it granted or an entry that it acknowledged. A persistence bug is therefore found even
//! if no server crashed at just the right moment.

mod append;
mod finding;
mod messages;
mod persistence;
mod replay;
mod sample;
mod service;
mod throwaway_cluster;

pub use append::AcknowledgedAppend;
pub(crate) use persistence::audit_persistence;
pub(crate) use sample::StallEndTimes;
pub use service::ServiceAudit;
