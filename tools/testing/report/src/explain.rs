//! Explains a run that has already failed.
//!
//! Nothing here can fail a run, so a mistake costs a wrong diagnosis but never a wrong result. The
//! code that can is in `analysis`, which must not use this module.

pub(crate) mod applied_logs;
mod capture;
pub(crate) mod checkers;
pub(crate) mod client_requests;
pub(crate) mod command_log;
mod fast_hash;
pub(crate) mod handling;
pub(crate) mod progress;
pub(crate) mod service_analysis;
pub(crate) mod trace;
mod tracer;
mod unrelated;
