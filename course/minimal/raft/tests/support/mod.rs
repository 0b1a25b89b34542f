//! The helpers that `config.rs` and the tests build on.

pub mod harness;
mod last_rpcs;
