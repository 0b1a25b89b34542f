//! What Go's runtime provides: the `go` statement and timers. A thread pool stands in for
//! goroutines, and also runs the RPC handlers.
//!
//! | File | Contents |
//! | --- | --- |
//! | `pool.rs` | [`go()`] and the thread pool |
//! | `task_name.rs` | the names of the tasks that run on the pool |
//! | `owner.rs` | how a test finds the server of a task with any other name |
//! | `thread_tag.rs` | how a test tells a solution's tasks from its own |
//! | `oneshot.rs` | a fast one-slot channel (optional reading) |
//! | `timer.rs` | a network's timer thread |
//! | `thread_limits/` | why a thread could not start (optional reading) |

mod oneshot;
mod owner;
mod pool;
mod task_name;
pub(crate) mod thread_limits;
pub(crate) mod thread_tag;
pub(crate) mod timer;

pub(crate) use oneshot::Oneshot;
pub use owner::set_owner_finder;
pub(crate) use pool::{CALLS_AFTER_CRASH, Worker, run_or_exit, spawn_handler, spawn_own_task};
pub use pool::{Running, current_task, go, idle_threads, running, thread_census};
pub use task_name::TaskName;
pub use thread_tag::set_thread_tag_functions;
