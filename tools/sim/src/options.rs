//! The settings of a simulation, and its result.

use crate::strategy::Strategy;
use std::fs::File;
use std::path::PathBuf;
use std::time::Duration;

/// The settings of a simulation.
pub struct Options {
    /// Determines every choice of the scheduler and every random number that the program draws.
    pub seed: u64,
    /// How the scheduler chooses.
    pub strategy: Strategy,
    /// The file that the trace is written to.
    pub trace: Option<File>,
    /// The file with the sites that the run reaches, for programs that were compiled in different ways from one source: the first run writes
    /// them into the empty file, and the next ones read them and go the same way. None: each program goes its own way.
    pub sites: Option<File>,
    /// How the simulation switches threads. This changes nothing in the run.
    pub switcher: Switcher,
    /// The functions that the simulator calls.
    pub hooks: Hooks,
}

/// How a simulation switches from one thread to another. The same seed gives the same run with both.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default)]
pub enum Switcher {
    /// All simulated threads run on one kernel thread. A switch exchanges registers. This is the default. Where it does
    /// not work, the simulation uses [`Switcher::Kernel`].
    #[default]
    Registers,
    /// Each simulated thread runs on a kernel thread of its own, so that debuggers see all of them. A switch wakes one
    /// kernel thread and puts another to sleep, which takes much longer.
    Kernel,
}

/// Functions that the simulator calls.
#[derive(Clone, Copy)]
pub struct Hooks {
    /// Describes what the calling thread does. None: the thread's name is used.
    pub describe: fn() -> Option<String>,
    /// Whether the calling thread runs the code of this server, or of any if none is named.
    pub runs_server: fn(Option<usize>) -> bool,
    /// Ends the process with this message, because the simulation cannot go on.
    pub fail: fn(&str) -> !,
    /// Ends the process, because a thread has overflowed its stack there (see [`catch_overflows`](crate::catch_overflows)).
    pub overflown: fn(Vec<Frame>) -> !,
    /// Writes a backtrace: a line of text for each place that the reader should see.
    pub places: fn(&[Frame]) -> String,
}

/// What a new thread calls before anything else (see [`at_each_start`](crate::at_each_start)).
pub type ThreadInit = Box<dyn FnOnce(usize) + Send>;

/// Hears what simulated threads do, each time on the thread that does it. Its functions are called outside of the simulation: they
/// change nothing in the run, and must not wait for another thread.
pub trait Profiler: Sync {
    /// The thread waits, yields, wakes others or looks at the clock. Returns a number if it wants to know how long a wait takes.
    fn step(&self) -> Option<usize>;

    /// The wait that began with a step has taken so long.
    fn waited(&self, step: usize, time: Duration);

    /// The thread has got a block of memory.
    fn allocated(&self, block: usize, size: usize);

    /// The thread gives a block back.
    fn freed(&self, block: usize, size: usize);
}

/// One line of a backtrace.
#[derive(Clone)]
pub struct Frame {
    /// The file, by the path that the compiler was given.
    pub file: PathBuf,
    /// The line in the file.
    pub line: u32,
    /// The function.
    pub function: String,
}

/// How many waits for locks are noted at most: each takes some microseconds.
pub const MAX_LOCK_WAITS: usize = 10_000;

/// A wait for a lock that goes on because the thread that holds the lock waits for something else, or sleeps.
pub struct LockWait {
    /// When it began: the time since the simulation began.
    pub since: Duration,
    /// When it was over.
    pub until: Duration,
    /// The thread that waits, as [`Hooks::describe`] names it, and where it is.
    pub waiter: (String, Vec<Frame>),
    /// The same of the thread that holds the lock, or a lock for which the holder waits.
    pub holder: (String, Vec<Frame>),
}

/// How a simulation ended.
#[derive(Debug, PartialEq, Eq)]
pub struct Outcome {
    /// How long it took on the virtual clock.
    pub elapsed: Duration,
    /// How many times the scheduler chose a thread.
    pub steps: u64,
    /// A hash of which thread ran when. Two different runs almost certainly have different fingerprints.
    pub fingerprint: u64,
    /// The threads that had not ended.
    pub left: Vec<String>,
}
