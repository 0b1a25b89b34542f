//! Runs a program as a simulation: one thread at a time, on a virtual clock, in an order drawn from a seed. The same
//! seed gives the same run, and sleeping takes no real time. The program needs no change: it uses std's threads and
//! clocks, parking_lot's locks, crossbeam's channels and rand as always. `docs/simulation.md` says what a
//! run is like; the documentation of the module `imp` lists the modules that make it.
//!
//! | item | purpose |
//! | --- | --- |
//! | [`run`] | runs a closure, and every thread that it starts, as a simulation; once in a process |
//! | [`Options`], [`Strategy`], [`Hooks`] | the simulation's settings: its seed, its strategy, the functions it calls |
//! | [`prepare_copies`], [`copy`] | run functions in copies of this process: for many simulations of one program |
//! | [`is_simulated`] | tells whether the calling thread belongs to a simulation |
//! | [`elapsed`] | reads the virtual clock |
//! | [`outside`] | runs a closure without simulating its calls: it changes nothing in the run |
//! | [`aside`] | the same for a closure that may read the clock, and may have to wait for a lock |
//! | [`trace`], [`is_tracing`], [`flush_trace`] | write to the trace |
//! | [`threads`], [`peak`] | lists the simulated threads; the largest number of them |
//! | [`whereabouts`] | finds where other threads are, simulated or not |
//! | [`lock_holder`], [`watch_locks`], [`lock_waits`] | tell who holds the lock that a thread waits for |
//! | [`set_meter`], [`places`] | tell a [`Profiler`] what simulated threads do; find the lines of its backtraces |
//! | [`stand_by`] | marks a thread that only watches the others |
//! | [`pause`] | keeps other threads from running for a while |
//! | [`stop_if`], [`stop_at_failure`] | stop in a debugger when a function says so, and when the test fails |
//! | [`catch`], [`let_go`] | hold a thread at a random place in its code |
//! | [`at_each_start`] | tells a new thread what the thread knows that starts it |
//! | [`catch_overflows`], [`overflow`] | notice that a thread has overflowed its stack |
//! | [`calm`] | lets the strategy pause threads seldom |
//!
//! This is the only crate of the workspace with unsafe code. The simulator runs on Linux with the GNU C library, on x86-64
//! and aarch64. Elsewhere [`SUPPORTED`] is false and the crate contains no unsafe code.
#![cfg_attr(
    not(all(
        target_os = "linux",
        any(target_arch = "x86_64", target_arch = "aarch64"),
        target_env = "gnu"
    )),
    allow(
        dead_code,
        reason = "without the simulator, only the names of the strategies are used"
    )
)]

#[cfg(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64"),
    target_env = "gnu"
))]
mod imp;

#[cfg(not(all(
    target_os = "linux",
    any(target_arch = "x86_64", target_arch = "aarch64"),
    target_env = "gnu"
)))]
#[path = "unsupported.rs"]
mod imp;

mod compat;
mod options;
mod rng;
mod strategy;

pub use compat::*;
pub use imp::{
    SUPPORTED, aside as with_sim_clock_only, at_each_start as set_spawn_hook, calm as limit_pauses,
    catch as stall_thread, catch_overflows as catch_stack_overflows, copy as fork, elapsed,
    flush_trace, is_instrumented, is_simulated, is_tracing, let_go as release_thread, lock_holder,
    lock_waits as take_lock_waits, outside as unsimulated, overflow as stack_overflow_backtrace,
    pause as pause_threads, peak as peak_thread_count, places as symbolize,
    prepare_copies as prepare_fork, run, set_meter as set_profiler, stand_by as mark_daemon,
    stop_at_failure as break_at_failure, stop_if as set_break_condition, threads as live_threads,
    trace, watch_locks as record_lock_waits, whereabouts as thread_backtraces,
};
pub use options::{
    Frame, Hooks, LockWait, MAX_LOCK_WAITS, Options, Outcome, Profiler, Switcher, ThreadInit,
};
pub use strategy::{Strategy, UnknownStrategy};
