//! Gives the rest of the crate access to the simulation's trace.

use super::simulation::{Simulation, with_simulation};
use crate::imp::thread::Thread;
use std::fmt;

pub(crate) fn write_line(me: &'static Thread, text: fmt::Arguments<'_>) {
    with_simulation(|sim| sim.write_trace_line(me.id, text));
}

pub(crate) fn flush() {
    with_simulation(Simulation::flush_trace);
}

pub(crate) fn is_enabled() -> bool {
    with_simulation(|sim| sim.trace.is_some())
}
