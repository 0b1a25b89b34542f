//! What Go's runtime provides: the `go` statement and timers. A thread pool stands in for
//! goroutines, and also runs the RPC handlers.
//!
//! | File | Contents |
//! | --- | --- |
//! | `pool.rs` | [`go()`] and the thread pool |
//! | `stacks.rs`, `memory_limit.rs` | how much stack and memory a test gets |
//! | `task_name.rs` | the names of the tasks that run on the pool |
//! | `owner.rs` | how a test finds the server of a task with any other name |
//! | `thread_tag.rs` | how a test tells a solution's tasks from its own |
//! | `oneshot.rs` | a fast one-slot channel (optional reading) |
//! | `timer.rs` | a network's timer thread |
//! | `thread_limits/` | why a thread could not start (optional reading) |

mod memory_limit;
mod oneshot;
mod owner;
mod pool;
mod stacks;
mod task_name;
pub(crate) mod thread_limits;
pub(crate) mod thread_tag;
pub(crate) mod timer;

pub use memory_limit::{TEST_MEMORY_LIMIT_MIB, resident_memory_mib};
pub(crate) use oneshot::Oneshot;
pub use owner::set_owner_finder;
pub(crate) use pool::{CALLS_AFTER_CRASH, Worker, run_or_exit, spawn_handler, spawn_own_task};
pub use pool::{
    Running, current_task, go, go_with_deep_stack, idle_threads, running, thread_census,
};
pub use stacks::{deep_stack_builder, set_default_stack_size};
pub use task_name::TaskName;
pub use thread_tag::set_thread_tag_functions;
