//! The scheduler, which decides which thread runs and when.
//!
//! Exactly one simulated thread runs at a time, and only that thread may access the scheduler's
//! state. The running thread switches to another thread when it blocks, and is sometimes preempted
//! earlier. The seed and the strategy determine which thread runs next. If no thread is runnable,
//! the clock jumps to the earliest deadline of a blocked thread. If there is no such deadline, the
//! threads are deadlocked.
//!
//! The scheduler has no thread of its own. Its functions are called by the running thread, which is
//! the parameter `me` throughout.

pub(super) mod backtraces;
pub(super) mod deadlock;
pub(super) mod inspection;
pub(super) mod lifecycle;
pub(super) mod lock_waits;
pub(super) mod pausing;
pub(super) mod preemption;
mod simulation;
pub(super) mod stall_hook;
pub(super) mod step_limit;
mod switching;
pub(super) mod syscalls;
pub(super) mod tags;
#[cfg(test)]
mod tests;
pub(super) mod tracing;
pub(super) mod wakeups;
