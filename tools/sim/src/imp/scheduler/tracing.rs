//! Lets the program write to the simulation's trace.

use super::simulation::{Simulation, if_simulated, with_simulation};
use crate::imp::thread::current_if_intercepted;
use std::fmt;

/// Adds a line to the trace if the calling thread is simulated and tracing is on. This does not
/// affect the run.
pub fn trace(text: fmt::Arguments<'_>) {
    if let Some(me) = current_if_intercepted() {
        with_simulation(|sim| sim.write_trace_line(me.id, text));
    }
}

/// Writes any buffered trace lines to the trace file. A simulated thread should call this before it
/// exits the process.
pub fn flush_trace() {
    // In unsimulated mode, the calling thread may be inside the scheduler, writing the trace.
    if current_if_intercepted().is_some() {
        with_simulation(Simulation::flush_trace);
    }
}

/// Returns whether the calling thread is simulated and tracing is on.
pub fn is_tracing() -> bool {
    if_simulated(|sim| sim.trace.is_some())
}
