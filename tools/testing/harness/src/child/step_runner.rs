//! A thread that executes the timed steps that the user adds with `LAB_STEPS` or `make play`.

use super::{ipc, lock_ignoring_poison, watchdog};
use record::actions::{Action, InvalidStep, Step, Steps};
use report::{Failure, FailureKind};
use std::sync::{Arc, Mutex};
use std::time::Duration;

/// Applies an action to the cluster, or returns false if this test does not support it.
type StepHandler = dyn Fn(&'static Action) -> bool + Send + Sync;

/// The function that the test passed to [`set_step_handler`]. This mutex is locked only inside
/// `sim::unsimulated`. The mutex comes from `std`, because `parking_lot` keeps global state that
/// the locks of simulated threads use too.
static STEP_HANDLER: Mutex<Option<Arc<StepHandler>>> = Mutex::new(None);

/// Returns the steps that the user added to this run.
pub fn steps() -> &'static Steps {
    static NO_STEPS: Steps = Steps::NONE;
    ipc::simulation_settings().map_or(&NO_STEPS, |run| &run.steps)
}

/// Sets the function that applies each step's action when the step is due.
///
/// Steps are applied one at a time. `handler` returns false if it does not support an action, and
/// the test then fails. The test also fails if a step refers to a server outside `0..server_count`.
pub fn set_step_handler(
    server_count: usize,
    handler: impl Fn(&'static Action) -> bool + Send + Sync + 'static,
) {
    if let Err(error) = sim::unsimulated(|| steps().check_server_numbers(server_count)) {
        reject_step(&error);
    }
    let handler: Arc<StepHandler> = Arc::new(handler);
    let previous = sim::unsimulated(|| lock_ignoring_poison(&STEP_HANDLER).replace(handler));
    // Drop the previous handler inside the simulation, because doing so may wake other threads.
    drop(previous);
}

fn reject_step(error: &InvalidStep) -> ! {
    watchdog::fail_with(Failure::new(FailureKind::InvalidStep, &error.to_string()))
}

/// Iterates over the steps that this thread has to wake up for. Waking it for a `wait` step
/// would reorder the other threads.
fn timed_steps() -> impl Iterator<Item = &'static Step> {
    steps().scheduled().filter(|step| step.act != Action::Wait)
}

pub(super) fn first_step_time() -> Option<Duration> {
    timed_steps().next().map(|step| step.at)
}

/// Starts the thread that executes the steps.
pub(super) fn start() {
    let spawned = std::thread::Builder::new()
        .name("harness-steps".to_string())
        .spawn(run_steps);
    if let Err(error) = spawned {
        watchdog::fail_with_spawn_error(&error);
    }
}

fn run_steps() {
    sim::mark_daemon();
    for step in timed_steps() {
        std::thread::sleep(step.at.saturating_sub(record::elapsed()));
        let handler = wait_for_step_handler();
        record::step_began(&step.act);
        if !handler(&step.act) {
            reject_step(&step.to_unsupported_error());
        }
    }
    // Sleep instead of exiting, as if there were another step. That way, appending a step does not
    // change anything that happens before it.
    std::thread::sleep(Duration::MAX);
}

/// Blocks until the test has called [`set_step_handler`].
fn wait_for_step_handler() -> Arc<StepHandler> {
    loop {
        if let Some(handler) = sim::unsimulated(|| lock_ignoring_poison(&STEP_HANDLER).clone()) {
            return handler;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
}
