//! The same functions as the simulator's, for programs that are built without it.
#![allow(missing_docs, reason = "the simulator's have the same docs")]

use crate::{Frame, Hooks, LockWait, Options, Outcome, Profiler, ThreadInit};
use std::fmt;
use std::os::fd::OwnedFd;
use std::time::Duration;

pub const SUPPORTED: bool = false;

pub fn run(options: Options, _name: &str, _f: impl FnOnce() + Send + 'static) -> Outcome {
    (options.hooks.fail)(
        "this program was built without the simulator, or it runs on another system",
    )
}

pub fn is_simulated() -> bool {
    false
}

pub fn outside<T>(f: impl FnOnce() -> T) -> T {
    f()
}

pub fn aside<T>(f: impl FnOnce() -> T) -> T {
    f()
}

pub fn elapsed() -> Option<Duration> {
    None
}

pub fn trace(_text: fmt::Arguments<'_>) {}

pub fn flush_trace() {}

pub fn is_tracing() -> bool {
    false
}

pub fn stand_by() {}

pub fn pause(_duration: Duration, _is_chosen: impl FnMut(usize, &str) -> bool) {}

pub fn calm() {}

pub fn catch(_server: usize, _longest: Duration) -> Option<usize> {
    None
}

pub fn let_go(_thread: usize) {}

pub fn threads() -> Option<Vec<(usize, String)>> {
    None
}

pub fn peak() -> usize {
    0
}

pub fn prepare_copies(_hooks: Hooks) {}

pub fn copy(_input: OwnedFd, _output: OwnedFd, _f: impl FnOnce()) -> std::io::Result<u32> {
    Err(std::io::ErrorKind::Unsupported.into())
}

pub fn stop_at_failure() {}

pub fn stop_if(_stops: fn() -> bool) {}

pub fn is_instrumented() -> bool {
    false
}

pub fn set_meter(_meter: &'static dyn Profiler) {}

pub fn places(_addresses: impl Iterator<Item = usize>) -> Vec<Frame> {
    Vec::new()
}

pub fn lock_holder(_thread: usize) -> Option<usize> {
    None
}

pub fn watch_locks() {}

pub fn lock_waits() -> Vec<LockWait> {
    Vec::new()
}

pub fn at_each_start(_heir: fn() -> Option<ThreadInit>) {}

pub fn catch_overflows(_note: fn()) {}

pub fn overflow() -> Option<Vec<Frame>> {
    None
}

pub fn whereabouts(ids: &[usize]) -> Vec<Vec<Frame>> {
    ids.iter().map(|_| Vec::new()).collect()
}
