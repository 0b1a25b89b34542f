//! Conditional breakpoints for `make debug`.
//!
//! `make debug` compiles the student's code with SanitizerCoverage, which inserts a call to
//! `__sanitizer_cov_trace_pc_guard` on every control-flow edge. That function calls `lab_stop`, on
//! which the debugger has a breakpoint, whenever the break condition holds.

use super::thread::{current_if_intercepted, unsimulated};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

static BREAK_CONDITION: OnceLock<fn() -> bool> = OnceLock::new();

/// A counter that is never read. Incrementing it is a side effect that keeps the compiler from
/// merging `lab_stop` with other empty functions, and from turning calls to it into tail calls.
static OPTIMIZATION_BARRIER: AtomicUsize = AtomicUsize::new(0);

/// Sets the condition under which `make debug` stops in the debugger. Only the first call has any
/// effect.
///
/// `condition` is evaluated, unsimulated, on every control-flow edge of the student's code. Threads
/// are never preempted at these edges.
pub fn set_break_condition(condition: fn() -> bool) {
    let _ = BREAK_CONDITION.set(condition);
}

/// Stops in the debugger if the test is running under `make debug`. Call this when the test fails.
pub fn break_at_failure() {
    if BREAK_CONDITION.get().is_some() {
        lab_stop();
        OPTIMIZATION_BARRIER.fetch_add(1, Ordering::Relaxed);
    }
}

/// The function on which the debugger sets its breakpoint.
#[unsafe(no_mangle)]
#[inline(never)]
extern "C" fn lab_stop() {
    OPTIMIZATION_BARRIER.fetch_add(1, Ordering::Relaxed);
}

/// Called by SanitizerCoverage on every control-flow edge.
#[unsafe(no_mangle)]
extern "C" fn __sanitizer_cov_trace_pc_guard(_guard: *mut u32) {
    if let Some(condition) = BREAK_CONDITION.get()
        && current_if_intercepted().is_some()
        && unsimulated(condition)
    {
        lab_stop();
        // Prevent a tail call, because gdb.py expects to step out of both functions in turn.
        OPTIMIZATION_BARRIER.fetch_add(1, Ordering::Relaxed);
    }
}

/// Called by SanitizerCoverage before `main`.
#[unsafe(no_mangle)]
extern "C" fn __sanitizer_cov_trace_pc_guard_init(_start: *mut u32, _stop: *mut u32) {}
