//! Deprecated aliases that keep programs written against earlier releases compiling.

use crate::imp;
use crate::options::{Frame, Hooks, LockWait, MAX_LOCK_WAITS, Profiler, ThreadInit};
use crate::os::OwnedFd;
use std::io;
use std::time::Duration;

#[doc(hidden)]
pub use crate::options::Profiler as Meter;

#[doc(hidden)]
#[deprecated(note = "renamed to `ThreadInit`")]
pub type Begin = ThreadInit;

#[doc(hidden)]
#[deprecated(note = "renamed to `Frame`")]
pub type Place = Frame;

#[doc(hidden)]
#[deprecated(note = "renamed to `MAX_LOCK_WAITS`")]
pub const MOST_LOCK_WAITS: usize = MAX_LOCK_WAITS;

#[doc(hidden)]
#[deprecated(note = "renamed to `with_sim_clock_only`")]
pub fn aside<T>(f: impl FnOnce() -> T) -> T {
    imp::with_sim_clock_only(f)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `set_spawn_hook`")]
pub fn at_each_start(hook: fn() -> Option<ThreadInit>) {
    imp::set_spawn_hook(hook);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `limit_pauses`")]
pub fn calm() {
    imp::limit_pauses();
}

#[doc(hidden)]
#[deprecated(note = "renamed to `stall_thread`")]
pub fn catch(server: usize, max_duration: Duration) -> Option<usize> {
    imp::stall_thread(server, max_duration)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `catch_stack_overflows`")]
pub fn catch_overflows(on_overflow: fn()) {
    imp::catch_stack_overflows(on_overflow);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `fork`")]
pub fn copy(input: OwnedFd, output: OwnedFd, f: impl FnOnce()) -> io::Result<u32> {
    imp::fork(input, output, f)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `release_thread`")]
pub fn let_go(thread: usize) {
    imp::release_thread(thread);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `take_lock_waits`")]
pub fn lock_waits() -> Vec<LockWait> {
    imp::take_lock_waits()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `unsimulated`")]
pub fn outside<T>(f: impl FnOnce() -> T) -> T {
    imp::unsimulated(f)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `stack_overflow_backtrace`")]
pub fn overflow() -> Option<Vec<Frame>> {
    imp::stack_overflow_backtrace()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `pause_threads`")]
pub fn pause(duration: Duration, is_selected: impl FnMut(usize, &str) -> bool) {
    imp::pause_threads(duration, is_selected);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `peak_thread_count`")]
pub fn peak() -> usize {
    imp::peak_thread_count()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `symbolize`")]
pub fn places(addresses: impl Iterator<Item = usize>) -> Vec<Frame> {
    imp::symbolize(addresses)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `prepare_fork`")]
pub fn prepare_copies(hooks: Hooks) {
    imp::prepare_fork(hooks);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `set_profiler`")]
pub fn set_meter(profiler: &'static dyn Profiler) {
    imp::set_profiler(profiler);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `mark_daemon`")]
pub fn stand_by() {
    imp::mark_daemon();
}

#[doc(hidden)]
#[deprecated(note = "renamed to `break_at_failure`")]
pub fn stop_at_failure() {
    imp::break_at_failure();
}

#[doc(hidden)]
#[deprecated(note = "renamed to `set_break_condition`")]
pub fn stop_if(condition: fn() -> bool) {
    imp::set_break_condition(condition);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `live_threads`")]
pub fn threads() -> Option<Vec<(usize, String)>> {
    imp::live_threads()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `record_lock_waits`")]
pub fn watch_locks() {
    imp::record_lock_waits();
}

#[doc(hidden)]
#[deprecated(note = "renamed to `thread_backtraces`")]
pub fn whereabouts(ids: &[usize]) -> Vec<Vec<Frame>> {
    imp::thread_backtraces(ids)
}
