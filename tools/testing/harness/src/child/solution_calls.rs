//! Tracks the test's direct calls into a solution, so that a hang can name the call that is stuck.

use super::current_thread;
use std::time::Duration;

/// The simulator's tag for a thread that is running a solution's code. Each server's own threads
/// have a higher tag.
pub(super) const SOLUTION_TAG: usize = 1;

/// Runs `f`, which calls a solution. In a simulation, reading the clock then takes no time, so a
/// student can add such reads without changing the run. The same holds for the threads that `f`
/// starts, and for the handlers of any [`labrpc::Server`] that it creates.
pub fn run_as_solution<T>(f: impl FnOnce() -> T) -> T {
    run_with_tag(sim::thread_tag().max(SOLUTION_TAG), f)
}

pub(super) fn run_with_tag<T>(tag: usize, f: impl FnOnce() -> T) -> T {
    let outer = sim::thread_tag();
    sim::set_thread_tag(tag);
    let result = f();
    sim::set_thread_tag(outer);
    result
}

/// Runs `f`, which calls the solution's `function`. The tests need that function to return quickly.
/// If the test hangs in it, the failure names the function.
pub fn call_solution<T>(function: &'static str, f: impl FnOnce() -> T) -> T {
    // The test does not wait for this thread.
    if current_thread::is_state_poller() {
        return run_as_solution(f);
    }
    let id = record::begin_solution_call(function);
    let result = run_as_solution(f);
    record::end_solution_call(id);
    result
}

/// Returns a line about the oldest call that has been pending for at least `min_time`.
pub(super) fn describe_stuck_call(min_time: Duration) -> Option<String> {
    let (call, began_at) = record::describe_oldest_solution_call()?;
    let pending_time = record::elapsed().saturating_sub(began_at);
    if pending_time < min_time {
        return None;
    }
    Some(format!(
        "  the test has waited {} s for {call}, which must return quickly\n",
        pending_time.as_secs()
    ))
}
