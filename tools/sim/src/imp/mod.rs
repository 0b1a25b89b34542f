//! The simulator.
//!
//! | task | modules |
//! | --- | --- |
//! | serve the program's calls | `interpose`: the C library's functions; `allocator` |
//! | decide which thread runs | `scheduler`; its `clock`, `threads`, `timers` and `stacks`; `locks`: who holds them; `sites` and `atomics`: of instrumented code |
//! | pause threads | `trap`; the strategies |
//! | switch threads | `baton`: passes the baton on; `inbox`, `context`, `slots`, `locals`; `thread`: knows the calling thread |
//! | copy the process | `copy` |
//! | begin and end threads | `heirs`; `destructors`; `overflow`: notices that a stack is full |
//! | place memory | `memory`: the addresses; `arena`: the allocations |
//! | save time | `spins`: shortens loops that wait for other threads |
//! | stop in a debugger | `stops` |
//! | report | `trace`; `meter`; `deadlock`; `watch`: finds a thread that hangs; `progress`: what the watch looks at; `places` |
//! | begin | `check`: tests the simulator |
//! | call the C library's own functions | `real` |
//!
//! No two modules use each other, directly or through others.
//!
//! | word | meaning |
//! | --- | --- |
//! | baton | what the running thread has. There is one, so one simulated thread runs at a time |
//! | slot | a stack and a thread-local storage, in which one simulated thread after the other runs |
//! | arena | the memory for the allocations of simulated threads |
//! | site | a place in instrumented code where a thread takes something, such as a lock, or gives it back |
//! | trap | holds a thread of a server that comes to a random site |
//! | outside | code of a simulated thread whose calls are real, and change nothing in the run |
//! | beside | the same, but the clock and waiting for locks are simulated |

mod allocator;
mod arena;
mod atomics;
mod baton;
mod check;
mod clock;
mod context;
mod copy;
mod deadlock;
mod destructors;
mod heirs;
mod inbox;
mod interpose;
mod locals;
mod locks;
mod memory;
mod meter;
mod overflow;
mod places;
mod progress;
mod real;
mod scheduler;
mod sites;
mod slots;
mod spins;
mod stacks;
mod stops;
mod thread;
mod threads;
mod timers;
mod trace;
mod trap;
mod watch;

use crate::options::{Frame, Hooks, LockWait, Options, Outcome, Switcher};
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;
use thread::current;
use watch::Watch;

pub use atomics::are_calls as is_instrumented;
pub use copy::copy;
pub use heirs::at_each_start;
pub use meter::set as set_meter;
pub use overflow::{catch_overflows, overflow};
pub use places::of_addresses as places;
pub use stops::{stop_at_failure, stop_if};
pub use thread::is_simulated;

/// True if [`run`] can simulate.
pub const SUPPORTED: bool = true;

/// Whether the simulator has been tried in this process, or in the one of which it is a copy.
static IS_TRIED: AtomicBool = AtomicBool::new(false);

/// Tries the simulator now, and makes what threads need: copies of this process (see [`copy`]) then need not. Call this on the only thread
/// of a process that does not simulate itself.
pub fn prepare_copies(hooks: Hooks) {
    begin(hooks);
    baton::choose_switcher(Switcher::Registers);
    // The thread must have ended when the process is copied.
    let _ = std::thread::spawn(move || try_once(hooks)).join();
    copy::prepare();
}

/// Does what must come before the first simulated thread.
fn begin(hooks: Hooks) {
    check::symbols(hooks);
    check::addresses(hooks);
    memory::economise();
    spins::shorten();
}

fn try_once(hooks: Hooks) {
    if IS_TRIED.swap(true, Ordering::Relaxed) {
        return;
    }
    check::learn_locks(hooks);
    check::replay(hooks);
}

/// Runs `f` on the first thread of a simulation, which gets the name `name`, and waits until `f` returns. The calling
/// thread is not simulated. When `f` returns, the other simulated threads stop where they are, for good. A process can
/// do this only once, because libraries keep state in their statics.
///
/// Calls `Options::hooks.fail` in three cases: when all threads wait and none of them has a deadline; when one thread
/// keeps the others from running for 10 seconds, because it computes or waits in the kernel; and when the simulator
/// cannot work in this program, because of how the program was linked. The simulator does not handle panics: the panic
/// hook does.
pub fn run(options: Options, name: &str, f: impl FnOnce() + Send + 'static) -> Outcome {
    let hooks = options.hooks;
    if !IS_TRIED.load(Ordering::Relaxed) {
        begin(hooks);
    }
    let (done, finished) = channel();
    let name = name.to_string();
    let first = std::thread::Builder::new()
        .name("simulation".to_string())
        .spawn(move || {
            baton::choose_switcher(options.switcher);
            try_once(hooks);
            let Options {
                seed,
                strategy,
                trace,
                sites,
                ..
            } = options;
            if let Some(file) = sites
                && let Err(e) = sites::keep(&file)
            {
                (hooks.fail)(&format!("cannot use the file of sites: {e}"));
            }
            let outcome = scheduler::simulate(seed, strategy, trace, hooks, || {
                // `f` does not run on this thread, whose stack is where the kernel put it.
                let thread = std::thread::Builder::new()
                    .name(name)
                    .spawn(f)
                    .expect("a thread can be started");
                if thread.join().is_err() {
                    (hooks.fail)("the simulation's first thread panicked");
                }
            });
            // Ignore the error: the receiver exists, because the thread that started this one waits for the message.
            let _ = done.send(outcome);
        });
    if let Err(e) = first {
        (hooks.fail)(&format!("cannot start a thread: {e}"));
    }
    let mut watch = Watch::default();
    loop {
        match finished.recv_timeout(watch::INTERVAL) {
            Ok(outcome) => return outcome,
            Err(RecvTimeoutError::Disconnected) => {
                (hooks.fail)("the simulation ended without a result")
            }
            Err(RecvTimeoutError::Timeout) => {}
        }
        if let Some(places) = overflow() {
            (hooks.overflown)(places);
        }
        if let Some(places) = watch.look(watch::INTERVAL, watch::PATIENCE) {
            (hooks.fail)(&format!(
                "a thread has kept all others from running for {} s: it waits in a loop without a call that lets \
                 them run, or computes for very long, at\n{}",
                watch::PATIENCE.as_secs(),
                (hooks.places)(&places)
            ));
        }
    }
}

/// Runs `f` as if there were no simulation: its calls are real, and they change nothing in the run. `f` must not wait
/// for another simulated thread, and must not take a lock that other threads also take without `outside`.
pub fn outside<T>(f: impl FnOnce() -> T) -> T {
    scheduler::unseen(|| thread::outside(f))
}

/// As [`outside`], for code that is not the caller's own, such as that which formats a value for a log: `f` reads the virtual
/// clock. If it has to wait for a lock, it waits in the simulation, and only then it changes the run.
pub fn aside<T>(f: impl FnOnce() -> T) -> T {
    scheduler::unseen(|| thread::aside(f))
}

/// The time since the simulation began, on the virtual clock. The clock stops when the simulation ends. None: no
/// simulation has begun. Every thread may call this function; the call takes no virtual time.
pub fn elapsed() -> Option<Duration> {
    progress::elapsed().map(Duration::from_nanos)
}

/// Adds a line to the trace if the calling thread is simulated and a trace is written. This changes nothing in the run.
pub fn trace(text: fmt::Arguments<'_>) {
    if let Some(me) = current() {
        scheduler::trace(me, text);
    }
}

/// Writes the buffered lines of the trace to its file. A simulated thread calls this before it ends the process.
pub fn flush_trace() {
    // Inside `outside` the calling thread may be in the scheduler, which may be writing the trace.
    if current().is_some() {
        scheduler::flush_trace();
    }
}

/// True if the calling thread is simulated and a trace is written.
pub fn is_tracing() -> bool {
    is_simulated() && scheduler::is_tracing()
}

/// Marks the calling thread as one that only watches the others. If all other threads wait without a deadline, the
/// simulation is deadlocked, even if this thread has a deadline.
pub fn stand_by() {
    if let Some(me) = current() {
        scheduler::stand_by(me);
    }
}

/// Keeps some simulated threads from running for `duration`, as if the machine had no processor for them. `is_chosen` gets
/// each thread's number and name; the calling thread is never paused. A thread that waits for a lock or a time goes on
/// waiting, and is paused if the wait ends too early. Does nothing on a thread that is not simulated.
pub fn pause(duration: Duration, is_chosen: impl FnMut(usize, &str) -> bool) {
    if let Some(me) = current() {
        scheduler::pause(me, duration.as_nanos() as u64, is_chosen);
    }
}

/// From now on, the strategy `slow-places` pauses one thread at a time, and none for three quarters of the time. Raft elects a
/// leader only if messages are much faster than election timeouts (section 5.6 of the Raft paper). Does nothing on a thread
/// that is not simulated.
pub fn calm() {
    if is_simulated() {
        scheduler::calm();
    }
}

/// Waits until a thread that runs the code of this server is about to take a lock, or to do another atomic operation, at a random place, and holds the thread there, until
/// [`let_go`], but not for longer than `longest`. Returns the thread's number. None: no thread has come within 50 ms, or the calling thread is not simulated.
pub fn catch(server: usize, longest: Duration) -> Option<usize> {
    scheduler::catch(current()?, server, longest.as_nanos() as u64)
}

/// Lets a thread go on that [`catch`] holds.
pub fn let_go(thread: usize) {
    if is_simulated() {
        scheduler::let_go(thread);
    }
}

/// The numbers and names of the simulated threads that have not ended. None: the calling thread is not simulated.
pub fn threads() -> Option<Vec<(usize, String)>> {
    is_simulated().then(scheduler::alive)
}

/// The largest number of simulated threads that had not ended at any one time; 0 if nothing has been simulated. Every thread
/// of the process can ask, also after the simulation.
pub fn peak() -> usize {
    threads::peak()
}

/// The simulated thread that holds the lock for which this one waits: both are numbers that [`threads`] gives. None: it waits for no lock, or
/// for one of std, of which nobody knows who holds it. On a thread that is not simulated, nothing is known.
pub fn lock_holder(thread: usize) -> Option<usize> {
    current().and_then(|_| scheduler::lock_holder(thread))
}

/// From now on, notes each wait for a lock that lasts because the thread that holds the lock sleeps, or waits for something else. Forgets those
/// that were noted before. This changes nothing in the run. Does nothing on a thread that is not simulated.
pub fn watch_locks() {
    if current().is_some() {
        scheduler::watch_locks();
    }
}

/// The waits that were noted since [`watch_locks`], in the order in which they began; the first [`MAX_LOCK_WAITS`](crate::MAX_LOCK_WAITS). Nothing more is noted.
pub fn lock_waits() -> Vec<LockWait> {
    if current().is_some() {
        scheduler::lock_waits()
    } else {
        Vec::new()
    }
}

/// The places where other threads are, the innermost first. On a simulated thread, `ids` are numbers that [`threads`] gives;
/// otherwise they are the kernel's ids of threads of this process, which a signal (SIGUSR2) asks. Empty for a thread that has
/// not begun, has ended or does not answer, and where there is no simulator.
pub fn whereabouts(ids: &[usize]) -> Vec<Vec<Frame>> {
    match current() {
        Some(me) => scheduler::locate(me, ids),
        None => watch::places_of_threads(ids),
    }
}
