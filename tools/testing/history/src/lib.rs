//! Records the operations of key/value clients, and checks that they are linearizable. In the Go
//! lab, this is part of `GenericTestLinearizability`.
//!
//! The kvraft tests, `make hunt`, `make play` and `make storm` all use this code. It is a separate
//! crate so that it is compiled only once.
#![forbid(unsafe_code)]

mod anomaly;
mod explanation;
mod recorder;

pub use anomaly::{ReadAnomaly, find_read_anomaly};
pub use recorder::History;
