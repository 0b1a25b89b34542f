//! The two tables that a failure shows: a [`ServerTable`] and an [`RpcTable`].
//!
//! A test records what it observes while it runs, and clones the tables when it fails. They infer
//! nothing. All times are measured from the start of the test.
#![forbid(unsafe_code)]

mod rpcs;
mod servers;
mod text;

pub use rpcs::RpcTable;
pub use servers::{Observation, ServerTable, Status};
pub use text::short_type_name;
