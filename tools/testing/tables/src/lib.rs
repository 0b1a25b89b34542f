//! What a failure shows in both handouts: a [`ServerTable`], an [`RpcTable`], whether the result
//! was [wrong](WrongResult), and whether the run was [late](Lateness).
//!
//! A test records what it observes while it runs, and clones the tables when it fails. They infer
//! nothing. All times are measured from the start of the test.
#![forbid(unsafe_code)]

mod cpu_time;
mod lateness;
mod rpcs;
mod servers;
mod text;
mod wrong_result;

pub use cpu_time::read_cpu_time;
pub use lateness::{Lateness, LatenessMeter, Wait};
pub use rpcs::RpcTable;
pub use servers::{Observation, ServerTable, Status};
pub use text::short_type_name;
pub use wrong_result::WrongResult;
