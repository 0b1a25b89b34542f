//! Diagnostics for a machine that has run out of threads or CPU time. They have nothing to do with
//! RPCs, so you can skip this module.
//!
//! The thread pool uses them to explain why it cannot start a thread. The full handout's tools
//! use them to avoid blaming a submission for an overloaded machine.

mod cgroup;
mod spawn_failure;

pub use cgroup::{CgroupLimit, cgroup_limit, cgroup_memory_limit, throttled_time};
pub(crate) use spawn_failure::explain_spawn_failure;
pub use spawn_failure::{
    OTHERS_HAVE_THREADS_CODE, is_spawn_failure, others_have_threads, record_thread_allowance,
};
