//! Gets the backtrace of a suspended simulated thread, by briefly resuming the thread so that it
//! can capture the backtrace itself.

use super::simulation::{CapturedBacktrace, with_simulation};
use crate::imp::inbox::Wakeup;
use crate::imp::thread::{Thread, unsimulated};
use crate::imp::{progress, switcher};
use backtrace::Backtrace;

/// Returns the description and backtrace of thread `id`, unless it has not started or has exited.
pub(super) fn request(me: &'static Thread, id: usize) -> Option<CapturedBacktrace> {
    let thread = with_simulation(|sim| {
        let entry = sim.threads.get(id);
        entry.has_tls().then_some(entry.thread)
    })?;
    if id == me.id {
        return Some(capture());
    }
    with_simulation(|sim| sim.backtrace_requester = Some(me));
    unsimulated(|| switcher::switch_to(me, thread, Wakeup::CaptureBacktrace));
    progress::set_running_kernel_id(me.kernel_id());
    with_simulation(|sim| sim.captured_backtrace.take())
}

/// Answers a [`request`] for the calling thread's backtrace, and suspends that thread again.
/// Returns the message with which it is next resumed.
#[cold]
pub(super) fn answer_request(me: &Thread) -> Wakeup {
    let captured = capture();
    let requester = with_simulation(|sim| {
        sim.captured_backtrace = Some(captured);
        sim.backtrace_requester.take()
    });
    let requester = requester.expect("a thread has requested the backtrace");
    switcher::switch_to(me, requester, Wakeup::Run)
}

fn capture() -> CapturedBacktrace {
    let describe = with_simulation(|sim| sim.hooks.describe);
    unsimulated(|| {
        let description = describe();
        let backtrace = Backtrace::new_unresolved();
        let frames = backtrace.frames().iter();
        CapturedBacktrace {
            description,
            addresses: frames.map(|frame| frame.ip() as usize).collect(),
        }
    })
}

/// Returns the code addresses of up to `max_frames` of the calling thread's frames, with the
/// innermost one first. In a simulation, call this inside [`unsimulated`](crate::unsimulated).
pub fn current_backtrace(max_frames: usize) -> Vec<usize> {
    let mut addresses = Vec::new();
    backtrace::trace(|frame| {
        addresses.push(frame.ip() as usize);
        addresses.len() < max_frames
    });
    addresses
}
