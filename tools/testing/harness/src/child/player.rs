//! Carries out the steps that a person adds to a run (`LAB_STEPS`, `make play`), on a thread of its own.

use super::{session, watch};
use record::actions::{Action, Steps};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

type Perform = dyn Fn(&'static Action) -> bool + Send + Sync;

/// What carries out a step. The lock is std's, for the same reason as the record's locks.
static PERFORM: Mutex<Option<Arc<Perform>>> = Mutex::new(None);

/// The steps of this run.
pub fn steps() -> &'static Steps {
    static NONE: Steps = Steps::NONE;
    let run = session::start().and_then(|start| start.simulation.as_ref());
    run.map_or(&NONE, |run| &run.steps)
}

/// Sets the function that carries out this run's steps, in a run with `servers` servers. Each is carried out at its time, one after the
/// other. If the function returns false, then the run has nobody who could do that, and fails.
///
/// # Panics
/// When a step names a server that the run does not have.
pub fn set_step_handler(
    servers: usize,
    perform: impl Fn(&'static Action) -> bool + Send + Sync + 'static,
) {
    if let Err(e) = sim::outside(|| steps().check(servers)) {
        watch::fail(&e.to_string());
    }
    let perform: Arc<Perform> = Arc::new(perform);
    let old = sim::outside(|| {
        PERFORM
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .replace(perform)
    });
    // Inside the simulation, because dropping it may wake other threads.
    drop(old);
}

/// The time of the first step.
pub(super) fn first_step() -> Option<Duration> {
    steps().list().first().map(|step| step.at)
}

/// Starts the thread. It sleeps after the last step, as it does before a later one: what happens until then is the same.
pub(super) fn start() {
    let run = || {
        sim::stand_by();
        for step in steps().list() {
            std::thread::sleep(step.at.saturating_sub(record::elapsed()));
            let perform = loop {
                match sim::outside(|| {
                    PERFORM
                        .lock()
                        .unwrap_or_else(PoisonError::into_inner)
                        .clone()
                }) {
                    Some(perform) => break perform,
                    // The test has not begun.
                    None => std::thread::sleep(Duration::from_millis(1)),
                }
            };
            if !perform(&step.act) {
                watch::fail(&format!("the step \"{step}\" is not possible in this run"));
            }
        }
        std::thread::sleep(Duration::MAX);
    };
    let thread = std::thread::Builder::new()
        .name("harness-steps".to_string())
        .spawn(run);
    thread
        .map(drop)
        .unwrap_or_else(|e| watch::fail_to_start(&e));
}
