//! The helpers that `config.rs` and the tests build on. The Go lab has none of these files.

pub mod applied_logs;
mod compat;
mod failover;
pub mod messages;
pub mod servers;
pub mod snapshot_config;

#[allow(
    unused_imports,
    reason = "an instructor's own tests may use these names"
)]
pub(crate) use crate::{extra::*, snapshot::*};
