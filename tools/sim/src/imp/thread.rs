//! Simulated threads, and whether the calling thread is one of them.

use super::context::{self, Context};
use super::inbox::Inbox;
use backtrace::Backtrace;
use std::cell::Cell;
use std::sync::Mutex;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};

/// A simulated thread. It is never freed.
pub(crate) struct Thread {
    /// The thread's number: threads are numbered from 0 in the order in which they are started.
    pub(crate) id: usize,
    /// The inbox at which the thread waits while it does not run.
    pub(crate) inbox: Inbox,
    /// Where the thread goes on, if it shares its kernel thread with others.
    pub(crate) context: Context,
    /// The thread's statement for the report of a deadlock. The thread writes it when it is asked.
    pub(crate) statement: Mutex<Option<Statement>>,
    kernel_id: AtomicI32,
}

/// What a thread says about itself in the report of a deadlock.
pub(crate) struct Statement {
    /// What the thread does, if `Hooks::describe` knows more than its name.
    pub(crate) task: Option<String>,
    pub(crate) backtrace: Backtrace,
}

thread_local! {
    /// The calling thread, if it is simulated.
    static SELF: Cell<Option<&'static Thread>> = const { Cell::new(None) };
}

/// The thread pointer of the thread that has the baton, if its calls are simulated; otherwise 0. The program asks at each allocation and at
/// each look at the clock. To compare numbers takes less time than to read a thread-local value, for which the compiler saves registers.
static SIMULATED: AtomicUsize = AtomicUsize::new(0);

/// The thread pointer of that thread, if it is in `aside`, and not in a call of `outside` in there; otherwise 0.
static BESIDE: AtomicUsize = AtomicUsize::new(0);

/// What `SIMULATED` and `BESIDE` hold. When a thread gets the baton back, they must hold what they did when it passed the baton on.
pub(crate) struct Mode {
    simulated: usize,
    beside: usize,
}

impl Mode {
    #[inline]
    pub(crate) fn now() -> Mode {
        Mode {
            simulated: SIMULATED.load(Ordering::Relaxed),
            beside: BESIDE.load(Ordering::Relaxed),
        }
    }

    #[inline]
    pub(crate) fn set(&self) {
        SIMULATED.store(self.simulated, Ordering::Relaxed);
        BESIDE.store(self.beside, Ordering::Relaxed);
    }
}

impl Thread {
    pub(crate) fn new(id: usize) -> &'static Thread {
        Box::leak(Box::new(Thread {
            id,
            inbox: Inbox::new(),
            context: Context::new(),
            statement: Mutex::new(None),
            kernel_id: AtomicI32::new(0),
        }))
    }

    /// Makes the calling thread this simulated thread.
    pub(crate) fn enter(&'static self) {
        self.context.note_thread_pointer();
        // SAFETY: gettid takes no argument and always succeeds.
        self.kernel_id
            .store(unsafe { libc::gettid() }, Ordering::Relaxed);
        SELF.set(Some(self));
        Mode {
            simulated: context::thread_pointer(),
            beside: 0,
        }
        .set();
    }

    /// Whether the thread has run. Before that, nothing may be called on it: std refuses to start a thread on which
    /// `std::thread::current` was called already.
    pub(crate) fn has_begun(&self) -> bool {
        self.kernel_id() != 0
    }

    /// The kernel's id of the kernel thread on which this thread runs.
    pub(crate) fn kernel_id(&self) -> libc::pid_t {
        self.kernel_id.load(Ordering::Relaxed)
    }
}

/// The calling thread, if it is simulated and in `aside`, and not in a call of `outside` in there.
#[inline]
pub(crate) fn beside() -> Option<&'static Thread> {
    if BESIDE.load(Ordering::Relaxed) == context::thread_pointer() {
        SELF.get()
    } else {
        None
    }
}

/// Makes the calling thread, which has the baton, one that is not simulated.
pub(crate) fn leave() {
    SELF.set(None);
    Mode {
        simulated: 0,
        beside: 0,
    }
    .set();
}

/// The calling thread, if it is simulated, even inside `outside`.
#[inline]
pub(crate) fn this() -> Option<&'static Thread> {
    SELF.get()
}

/// Whether the calling thread's calls are simulated.
#[inline]
pub(crate) fn are_calls_simulated() -> bool {
    SIMULATED.load(Ordering::Relaxed) == context::thread_pointer()
}

/// The calling thread, if its calls are simulated.
#[inline]
pub(crate) fn current() -> Option<&'static Thread> {
    if are_calls_simulated() {
        SELF.get()
    } else {
        None
    }
}

/// True if the calling thread belongs to a simulation.
#[inline]
pub fn is_simulated() -> bool {
    this().is_some()
}

/// Runs `f` with the calls and allocations of the calling thread real. The simulator's own code runs in this way.
#[inline]
pub(crate) fn outside<T>(f: impl FnOnce() -> T) -> T {
    leave_for(f, 0)
}

/// As `outside`, but the clock and waiting for locks are the simulation's (`beside`).
pub(crate) fn aside<T>(f: impl FnOnce() -> T) -> T {
    leave_for(f, SIMULATED.load(Ordering::Relaxed))
}

#[inline]
fn leave_for<T>(f: impl FnOnce() -> T, beside: usize) -> T {
    struct Back(Mode);
    impl Drop for Back {
        fn drop(&mut self) {
            self.0.set();
        }
    }
    let (before, me) = (Mode::now(), context::thread_pointer());
    // All other threads are outside already, and must not touch what belongs to the thread with the baton.
    let _back = (before.simulated == me || before.beside == me).then(|| {
        Mode {
            simulated: 0,
            beside,
        }
        .set();
        Back(before)
    });
    f()
}
