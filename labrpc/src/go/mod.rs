//! Go's `go` statement: what starts, reuses and counts threads. An RPC needs of it only that a closure runs on another thread.
//!
//! | file | what is in it |
//! | --- | --- |
//! | `pool.rs` | [`go()`], and the threads that it reuses |
//! | `task_name.rs` | the names of what runs on them |
//!
//! The rest is optional reading. `handover.rs` makes the way from one thread to another short. `shortage.rs` and `cgroup.rs` say why the
//! system starts no more threads.

mod cgroup;
mod handover;
mod pool;
mod shortage;
mod task_name;

pub use cgroup::{CgroupLimit, cgroup_limit, throttled_time};
pub(crate) use handover::Handover;
pub use pool::{
    Running, current_task, go, idle_threads, limit_threads, running, shortage, thread_census,
};
pub(crate) use pool::{Worker, start};
pub use shortage::{OTHERS_HAVE_THEM, OTHERS_HAVE_THREADS_CODE, others_have_threads};
pub use task_name::TaskName;
