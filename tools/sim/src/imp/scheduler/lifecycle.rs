//! Starts and ends simulated threads, and the simulation as a whole.

use super::simulation::{Simulation, install_simulation, with_simulation};
use super::switching::{apply_decision, handle_wakeup};
use super::{preemption, syscalls};
use crate::TOO_MANY_THREADS_MESSAGE;
use crate::imp::inbox::Wakeup;
use crate::imp::stacks::{Stack, StackError};
use crate::imp::thread::{self, Thread, is_simulated};
use crate::imp::thread_table::ThreadState;
use crate::imp::{progress, switcher};
use crate::options::{Hooks, Outcome};
use crate::strategy::Strategy;
use std::fs::File;
use std::time::Duration;

/// The odds that a thread is preempted right after it spawns another thread. A value of N means a
/// probability of 1/N.
const SPAWN_PREEMPTION_ODDS: u64 = 2;

/// Starts a simulation with the calling thread as its root thread, and runs `f` on that thread.
/// When `f` returns, the other threads stay suspended forever.
pub(crate) fn simulate(
    seed: u64,
    strategy: Strategy,
    trace: Option<File>,
    hooks: Hooks,
    f: impl FnOnce(),
) -> Outcome {
    assert!(!is_simulated(), "simulations cannot be nested");
    let mut simulation = Simulation::new(seed, strategy, trace, hooks);
    let me = simulation.add_thread(ThreadState::Running);
    preemption::reset(&mut simulation.scheduler_rng);
    // SAFETY: no simulated thread is running. Any earlier simulation has ended, and the threads
    // that it left behind are suspended forever.
    unsafe { install_simulation(simulation) };
    me.make_current();
    progress::set_running_kernel_id(me.kernel_id());
    f();
    let outcome = with_simulation(|sim| {
        let outcome = Outcome {
            elapsed: Duration::from_nanos(sim.clock.elapsed()),
            steps: sim.steps,
            fingerprint: sim.fingerprint,
            left: sim
                .live_program_threads()
                .map(|entry| entry.name.clone())
                .collect(),
        };
        sim.write_trace_line(me.id, format_args!("end: {outcome:?}"));
        sim.flush_trace();
        outcome
    });
    thread::clear_current();
    outcome
}

/// Registers a thread that `me` is about to spawn, and allocates a stack of at least `stack_size`
/// bytes for it. The caller must follow up with [`finish_spawn`] or [`cancel_spawn`].
pub(crate) fn begin_spawn(me: &Thread, stack_size: usize) -> (&'static Thread, Stack) {
    let registered = with_simulation(|sim| {
        let stack = sim.stacks.allocate(stack_size)?;
        let thread = sim.add_thread(ThreadState::Ready);
        thread.set_tag(me.tag());
        // As on Linux, a new thread inherits its parent's name.
        let name = sim.threads.get(me.id).name.clone();
        let entry = sim.threads.get_mut(thread.id);
        entry.name = name;
        entry.stack = Some(stack);
        Ok((thread, stack))
    });
    match registered {
        Ok(thread_and_stack) => thread_and_stack,
        Err(error) => fail_out_of_stacks(error, stack_size),
    }
}

fn fail_out_of_stacks(error: StackError, stack_size: usize) -> ! {
    let (live_count, hooks) =
        with_simulation(|sim| (sim.live_program_threads().count(), sim.hooks));
    let kib = stack_size >> 10;
    let message = match error {
        StackError::TooManyThreads => format!(
            "{TOO_MANY_THREADS_MESSAGE}\n  \
             note: {live_count} threads are still alive\n  \
             help: look for a loop that starts threads, and for threads that never end"
        ),
        StackError::NoRoom => format!(
            "the simulator has no room for another thread with a stack of {kib} KiB\n  \
             note: {live_count} threads are still alive\n  \
             note: this is the simulator's own limit, and no rule of the lab\n  \
             help: run the test in real time, or keep fewer threads alive at once"
        ),
        StackError::NoMemory => format!(
            "simulation: there is no memory for the stack of another thread, of {kib} KiB\n  \
             note: {live_count} threads are still alive\n  \
             help: look for threads that never end, and check `ulimit -v` and `ulimit -d`"
        ),
    };
    (hooks.fail)(&message)
}

/// Records that `thread` was spawned, and possibly preempts its parent, `me`.
pub(crate) fn finish_spawn(
    me: &'static Thread,
    thread: &'static Thread,
    kernel_thread: Option<libc::pthread_t>,
) {
    let decision = with_simulation(|sim| {
        sim.threads.get_mut(thread.id).kernel_thread = kernel_thread;
        sim.maybe_preempt(me.id, SPAWN_PREEMPTION_ODDS)
    });
    apply_decision(me, decision);
}

/// Unregisters a thread that could not be spawned, and frees its stack.
pub(crate) fn cancel_spawn(thread: &'static Thread) {
    with_simulation(|sim| {
        if let Some(stack) = sim.threads.discard(thread.id) {
            sim.stacks.free(stack);
        }
    });
}

/// Called first on a newly spawned thread. Waits until the scheduler chooses `thread`, and makes it
/// the current thread.
pub(crate) fn enter_thread(thread: &'static Thread) {
    let wakeup = switcher::wait_for_wakeup(thread);
    thread.make_current();
    handle_wakeup(thread, wakeup);
}

/// Ends the calling thread and switches to the next one. On a fiber, this function never returns.
/// If the thread has its own kernel thread, the function returns, and that kernel thread is no
/// longer simulated.
pub(crate) fn exit_thread(me: &'static Thread) {
    let (next, wakeup) = with_simulation(|sim| {
        sim.threads.mark_exited(me.id);
        sim.exited_thread = Some(me.id);
        match sim.choose_next_thread() {
            Some(next) => (next, Wakeup::Run),
            // This thread's thread-local values have been destroyed, so another thread has to
            // report the deadlock.
            None => {
                let reporter = sim
                    .live_program_threads()
                    .next()
                    .unwrap_or(sim.threads.get(0));
                (reporter.thread, Wakeup::ReportDeadlock)
            }
        }
    });
    thread::clear_current();
    switcher::transfer_control(me, next, wakeup);
}

/// Blocks until thread `id` has exited.
pub(crate) fn join_thread(me: &'static Thread, id: usize) {
    if with_simulation(|sim| sim.threads.get(id).is_alive()) {
        syscalls::block(me, ThreadState::Joining(id), None);
    }
}

pub(crate) fn set_thread_name(id: usize, name: &str) {
    with_simulation(|sim| sim.threads.get_mut(id).name = name.to_string());
}

/// Marks the calling thread as a daemon, which deadlock detection ignores.
///
/// Use this for threads that only monitor the others. If all other threads are blocked without a
/// timeout, the simulation is deadlocked even if a daemon is due to wake up.
pub fn mark_daemon() {
    if let Some(me) = thread::current_if_intercepted() {
        with_simulation(|sim| sim.threads.get_mut(me.id).is_daemon = true);
    }
}
