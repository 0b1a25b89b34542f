//! Go's `go` statement, implemented with a thread pool. RPC handlers run on the same pool.
//!
//! | File | Contents |
//! | --- | --- |
//! | `pool.rs` | [`go()`] and the thread pool |
//! | `task_name.rs` | the names of the tasks that run on the pool |
//! | `owner.rs` | how a test finds the server of a task with any other name |
//! | `oneshot.rs` | a fast one-slot channel (optional reading) |

mod oneshot;
mod owner;
mod pool;
mod task_name;

pub(crate) use oneshot::Oneshot;
pub use owner::set_owner_finder;
pub use pool::{Running, current_task, go, idle_threads, running, thread_census};
pub(crate) use pool::{Worker, run_or_exit, spawn_handler};
pub use task_name::TaskName;
