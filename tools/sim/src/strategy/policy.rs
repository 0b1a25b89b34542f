//! The trait that every scheduling strategy implements.

use crate::rng::Rng;

/// One millisecond on the virtual clock, in nanoseconds.
pub(crate) const NANOS_PER_MILLI: u64 = 1_000_000;

/// Decides which thread runs next and which threads are paused.
///
/// To keep runs reproducible, a policy must take all its random numbers from `rng`. Thread IDs
/// count up from 0 in the order in which threads are added. Times are in virtual nanoseconds.
pub(crate) trait SchedulingPolicy: Send {
    /// Registers a new thread. The scheduler passes a fresh random number for each thread.
    fn add_thread(&mut self, _random: u64) {}

    /// Chooses the next thread to run and returns its index in `ready`, the non-empty list of
    /// runnable thread IDs.
    fn choose_thread(&mut self, ready: &[usize], rng: &mut Rng) -> usize;

    /// Hints that a thread is probably busy-waiting, because it has yielded, read the clock or done
    /// atomic operations many times without blocking.
    fn deprioritize(&mut self, _thread: usize) {}

    /// Called when the scheduler preempts the running thread. Returns the time until which to pause
    /// that thread, or `None` to leave it runnable.
    fn choose_pause(&mut self, _now: u64, _rng: &mut Rng) -> Option<u64> {
        None
    }

    /// Tells the policy to keep the total length of its pauses well below an election timeout for
    /// the rest of the run.
    fn limit_pauses(&mut self) {}

    /// Decides whether to pause the running thread at a preemption point. The scheduler calls this
    /// whenever a thread reaches the point, until the result is [`PauseDecision::Never`].
    fn at_preemption_point(
        &mut self,
        _point: PreemptionPoint,
        _now: u64,
        _rng: &mut Rng,
    ) -> PauseDecision {
        PauseDecision::Never
    }
}

/// A location in instrumented code where a thread acquires or releases a resource, such as a lock
/// or a slot in a channel.
#[derive(Clone, Copy, Debug)]
pub(crate) struct PreemptionPoint {
    /// Identifies the point. IDs are valid for one run.
    pub(crate) id: usize,
    /// Whether the thread is reacquiring a resource that it recently released. This is a likely
    /// spot for a race, because the state that it read the first time may be stale by now. One
    /// location has different IDs for a first acquisition and a reacquisition.
    pub(crate) is_reacquire: bool,
    /// Whether the thread is acquiring its first resource since it started, woke up or was
    /// preempted.
    pub(crate) is_first_acquire: bool,
}

/// Whether to pause a thread that has reached a preemption point.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum PauseDecision {
    /// Do not pause this thread or any thread that reaches the point later.
    Never,
    /// Do not pause this thread. Until the given time, do not pause any other thread at this point
    /// either.
    NotBefore(u64),
    /// Pause this thread until the given time.
    PauseUntil(u64),
}
