//! The scheduler's table of threads, which tracks their states, deadlines and futex queues.

use super::lock_owners;
use super::stacks::Stack;
use super::thread::Thread;
use super::timers::{Timer, TimerQueue};
use crate::options::BlockedThread;
use std::fmt;
use std::iter::successors;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

/// The scheduling state of a thread.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ThreadState {
    /// Runnable, and waiting for the scheduler to choose it.
    Ready,
    Running,
    /// Blocked on the futex at this address.
    WaitingOnFutex(usize),
    Sleeping,
    /// Put to sleep by the scheduling policy, by a stall or by `crate::pause_threads`.
    Paused,
    /// Waiting for the thread with this ID to exit.
    Joining(usize),
    Exited,
}

/// Formats the state as a phrase that follows the thread's name in a deadlock report.
impl fmt::Display for ThreadState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            ThreadState::Ready => f.write_str("is runnable"),
            ThreadState::Running => f.write_str("is running"),
            ThreadState::WaitingOnFutex(_) => {
                f.write_str("waits for a lock, a channel or a condition")
            }
            ThreadState::Sleeping | ThreadState::Paused => f.write_str("sleeps"),
            ThreadState::Joining(id) => write!(f, "waits for thread {id} to exit"),
            ThreadState::Exited => f.write_str("has exited"),
        }
    }
}

/// The scheduler's data for one thread.
pub(crate) struct ThreadEntry {
    pub(crate) thread: &'static Thread,
    pub(crate) name: String,
    pub(crate) state: ThreadState,
    /// The time at which the current wait times out.
    deadline: Option<u64>,
    /// The number of times that the thread has blocked. It distinguishes the current wait's timer
    /// from the stale timers of earlier waits.
    wait_number: u64,
    /// The time at which the thread last blocked of its own accord.
    blocked_since: u64,
    /// Whether the thread is in a cycle of threads that wait for each other's locks.
    pub(crate) is_deadlocked: bool,
    /// Whether the most recent wait timed out.
    pub(crate) timed_out: bool,
    /// The end time of a pause that was requested while the thread was blocked. The pause takes
    /// effect when the current wait ends.
    pending_pause_end: Option<u64>,
    /// Whether the wait that preceded the current pause timed out. It is copied back to
    /// `timed_out` when the pause ends, and is `None` if no such result is being kept.
    timed_out_before_pause: Option<bool>,
    /// The number of yields since the thread last blocked.
    pub(crate) yields: u32,
    /// The batches of atomic operations since the thread last blocked or was seen spinning.
    pub(crate) atomic_batches: u64,
    /// The ID of the thread that waits for this one to exit. POSIX allows only one.
    joiner: Option<usize>,
    /// Whether deadlock detection ignores the thread (see `crate::mark_daemon`).
    pub(crate) is_daemon: bool,
    /// The thread's own kernel thread, if it has one. It is joined after the thread exits.
    pub(crate) kernel_thread: Option<libc::pthread_t>,
    /// The thread's stack, or `None` for the root thread, whose stack was allocated by libc.
    pub(crate) stack: Option<Stack>,
    /// The backtraces that the `wakeups` module has collected for this thread, if it wants them.
    pub(crate) wakeup_backtraces: Option<Vec<Vec<usize>>>,
}

impl ThreadEntry {
    /// Returns whether this thread, if it is blocked with a timeout, keeps the simulation from
    /// counting as deadlocked.
    ///
    /// This is always true for an ordinary thread. For a daemon thread, it is true only during a
    /// pause, because a paused daemon may hold a lock that other threads need.
    fn deadline_rules_out_deadlock(&self) -> bool {
        !self.is_daemon || self.state == ThreadState::Paused
    }

    /// Returns whether the thread is waiting of its own accord, as opposed to being paused.
    fn is_blocked(&self) -> bool {
        matches!(
            self.state,
            ThreadState::Sleeping | ThreadState::WaitingOnFutex(_) | ThreadState::Joining(_)
        )
    }

    /// Returns how long the thread has been waiting at the time `now`, if its wait has a timeout.
    pub(crate) fn time_in_timed_wait(&self, now: u64) -> Option<Duration> {
        let is_in_timed_wait = self.is_blocked() && self.deadline.is_some();
        is_in_timed_wait.then(|| Duration::from_nanos(now - self.blocked_since))
    }

    /// Returns true until the thread has exited.
    pub(crate) fn is_alive(&self) -> bool {
        self.state != ThreadState::Exited
    }

    /// Returns whether the thread has started and has not exited.
    pub(crate) fn has_tls(&self) -> bool {
        self.is_alive() && self.thread.has_started()
    }

    /// Returns whether the thread holds any parking_lot lock.
    pub(crate) fn holds_any_lock(&self) -> bool {
        // SAFETY: the thread has started and has not exited.
        self.has_tls() && unsafe { lock_owners::holds_any_lock(self.thread) }
    }

    /// Returns whether the thread holds the parking_lot lock at the address `lock`.
    fn holds_lock(&self, lock: usize) -> bool {
        // SAFETY: the thread has started and has not exited.
        self.has_tls() && unsafe { lock_owners::holds_lock(self.thread, lock) }
    }
}

/// Identifies one wait for a lock, and the thread that is responsible for it.
#[derive(Clone, Copy, PartialEq)]
pub(crate) struct LockWaitKey {
    /// The ID of the waiting thread.
    pub(crate) waiter: usize,
    /// Distinguishes this wait from the same thread's other waits.
    wait_number: u64,
    /// The ID of the lock's holder. If the holder is waiting for another lock, this is the thread
    /// at the end of that chain.
    pub(crate) blocker: usize,
}

/// All threads of a simulation, indexed by ID.
#[derive(Default)]
pub(crate) struct ThreadTable {
    entries: Vec<ThreadEntry>,
    /// The IDs of the runnable threads.
    ready: Vec<usize>,
    futex_queues: FutexQueues,
    timers: TimerQueue,
    /// The number of blocked threads with a deadline that rules out a deadlock.
    deadline_count: usize,
    /// The number of threads that have not exited.
    live_count: usize,
    /// The threads of the first deadlock on locks. Each waits for the next.
    pub(crate) first_lock_cycle: Vec<usize>,
}

/// The largest number of threads that were alive at the same time. It is a static so that it can be
/// read after the simulation has ended.
static PEAK_THREAD_COUNT: AtomicUsize = AtomicUsize::new(0);

/// Returns the largest number of simulated threads that were alive at the same time, or 0 if no
/// simulation has run. Any thread may call this, even after the simulation has ended.
pub fn peak_thread_count() -> usize {
    PEAK_THREAD_COUNT.load(Ordering::Relaxed)
}

impl ThreadTable {
    /// Adds an unnamed thread in the given state.
    pub(crate) fn add(&mut self, state: ThreadState) -> &'static Thread {
        let thread = Thread::new(self.entries.len());
        self.entries.push(ThreadEntry {
            thread,
            name: String::new(),
            state,
            deadline: None,
            wait_number: 0,
            blocked_since: 0,
            is_deadlocked: false,
            timed_out: false,
            pending_pause_end: None,
            timed_out_before_pause: None,
            yields: 0,
            atomic_batches: 0,
            joiner: None,
            is_daemon: false,
            kernel_thread: None,
            stack: None,
            wakeup_backtraces: None,
        });
        if state == ThreadState::Ready {
            self.ready.push(thread.id);
        }
        self.live_count += 1;
        PEAK_THREAD_COUNT.fetch_max(self.live_count, Ordering::Relaxed);
        thread
    }

    pub(crate) fn get(&self, id: usize) -> &ThreadEntry {
        &self.entries[id]
    }

    pub(crate) fn get_mut(&mut self, id: usize) -> &mut ThreadEntry {
        &mut self.entries[id]
    }

    pub(crate) fn iter(&self) -> impl Iterator<Item = &ThreadEntry> {
        self.entries.iter()
    }

    /// Returns the IDs of the runnable threads.
    pub(crate) fn ready(&self) -> &[usize] {
        &self.ready
    }

    /// Returns the ID of the thread that holds the lock that thread `id` is waiting for. Returns
    /// `None` if the thread is not waiting for a lock, or if the holder is unknown.
    pub(crate) fn lock_holder(&self, id: usize) -> Option<usize> {
        self.awaited_lock(id)?;
        self.lock_holder_among(&self.threads_holding_locks(), id)
    }

    /// Lists the threads that are sleeping or blocked at the time `now`.
    pub(crate) fn blocked_threads(&self, now: u64) -> Vec<BlockedThread> {
        let holders = self.threads_holding_locks();
        let describe = |entry: &ThreadEntry| BlockedThread {
            id: entry.thread.id,
            waited: Duration::from_nanos(now - entry.blocked_since),
            lock_holder: self.lock_holder_among(&holders, entry.thread.id),
        };
        let blocked = self.iter().filter(|entry| entry.is_blocked());
        blocked.map(describe).collect()
    }

    /// Blocks thread `id` at time `now`, and marks the threads of any deadlock that this causes.
    pub(crate) fn block(&mut self, id: usize, state: ThreadState, now: u64, deadline: Option<u64>) {
        self.park(id, state, deadline);
        self.entries[id].blocked_since = now;
        if let ThreadState::Joining(target) = state {
            self.entries[target].joiner = Some(id);
        }
        // These conditions are cheap, and rarely both hold.
        if self.awaited_lock(id).is_some() && self.get(id).holds_any_lock() {
            self.mark_lock_cycle(id);
        }
    }

    /// If thread `id` is in a cycle of waits for locks, none of which has a timeout, marks the
    /// threads in that cycle as deadlocked.
    #[cold]
    fn mark_lock_cycle(&mut self, id: usize) {
        let holders = self.threads_holding_locks();
        let next_holder = |waiter: &usize| {
            let holder = self.lock_holder_among(&holders, *waiter)?;
            self.get(*waiter).deadline.is_none().then_some(holder)
        };
        let chain: Vec<usize> = successors(next_holder(&id), next_holder)
            .take(holders.len())
            .collect();
        if let Some(position) = chain.iter().position(|member| *member == id) {
            if self.first_lock_cycle.is_empty() {
                self.first_lock_cycle = chain[..=position].to_vec();
            }
            for member in chain {
                self.entries[member].is_deadlocked = true;
            }
        }
    }

    /// Returns the threads that hold at least one lock. The list is short, even if the simulation
    /// has thousands of threads.
    pub(crate) fn threads_holding_locks(&self) -> Vec<usize> {
        self.iter()
            .filter(|entry| entry.holds_any_lock())
            .map(|entry| entry.thread.id)
            .collect()
    }

    /// Returns the address of the parking_lot lock or condition variable that thread `id` awaits.
    fn awaited_lock(&self, id: usize) -> Option<usize> {
        let ThreadState::WaitingOnFutex(futex) = self.get(id).state else {
            return None;
        };
        // SAFETY: a blocked thread has started and has not exited.
        unsafe { lock_owners::awaited_lock(self.get(id).thread, futex) }
    }

    fn lock_holder_among(&self, candidates: &[usize], id: usize) -> Option<usize> {
        let lock = self.awaited_lock(id)?;
        let holds_lock = |candidate: &usize| self.get(*candidate).holds_lock(lock);
        candidates.iter().copied().find(holds_lock)
    }

    /// Returns the waits for locks whose holders are sleeping or are blocked on something other
    /// than a lock.
    ///
    /// If a holder is itself waiting for a lock, the chain of holders is followed to its end. A
    /// wait is omitted if the chain ends at a thread that the simulator has paused.
    pub(crate) fn waits_on_blocked_holders(&self) -> Vec<LockWaitKey> {
        let holders = self.threads_holding_locks();
        if holders.is_empty() {
            return Vec::new();
        }
        self.iter()
            .filter_map(|entry| self.find_wait_on_blocked_holder(&holders, entry))
            .collect()
    }

    fn find_wait_on_blocked_holder(
        &self,
        holders: &[usize],
        waiter: &ThreadEntry,
    ) -> Option<LockWaitKey> {
        let next_holder = |id: &usize| self.lock_holder_among(holders, *id);
        // Limit the length of the chain, because it is a cycle if the threads are deadlocked.
        let blocker = successors(next_holder(&waiter.thread.id), next_holder)
            .take(self.live_count)
            .last()?;
        let is_cycle = next_holder(&blocker).is_some();
        (self.get(blocker).is_blocked() && !is_cycle).then_some(LockWaitKey {
            waiter: waiter.thread.id,
            wait_number: waiter.wait_number,
            blocker,
        })
    }

    /// Removes the thread at `index` from the ready list, marks it as running, and returns its ID.
    pub(crate) fn set_running(&mut self, index: usize) -> usize {
        let id = self.ready.swap_remove(index);
        self.entries[id].state = ThreadState::Running;
        id
    }

    /// Marks a thread as runnable and adds it to the ready list.
    pub(crate) fn set_ready(&mut self, id: usize) {
        self.entries[id].state = ThreadState::Ready;
        self.ready.push(id);
    }

    /// Puts a thread into the blocked state `state`, with an optional deadline.
    pub(crate) fn park(&mut self, id: usize, state: ThreadState, deadline: Option<u64>) {
        let entry = &mut self.entries[id];
        entry.state = state;
        entry.deadline = deadline;
        entry.timed_out = false;
        entry.yields = 0;
        entry.atomic_batches = 0;
        entry.wait_number += 1;
        if let ThreadState::WaitingOnFutex(address) = state {
            self.futex_queues.add(address, id);
        }
        if let Some(deadline) = deadline {
            self.deadline_count += usize::from(entry.deadline_rules_out_deadlock());
            self.timers.add(deadline, id, entry.wait_number);
        }
    }

    /// Ends a thread's wait. The thread becomes runnable unless it has a pending pause.
    fn unpark(&mut self, id: usize, timed_out: bool) {
        let entry = &mut self.entries[id];
        if entry.deadline.take().is_some() {
            self.deadline_count -= usize::from(entry.deadline_rules_out_deadlock());
        }
        if let ThreadState::WaitingOnFutex(address) = entry.state {
            self.futex_queues.remove(address, id);
        }
        // After a pause, the thread must still see the result of the wait that preceded it.
        entry.timed_out = entry.timed_out_before_pause.take().unwrap_or(timed_out);
        match entry.pending_pause_end.take() {
            // If `until` is in the past, the pause ends immediately.
            Some(until) => {
                entry.timed_out_before_pause = Some(entry.timed_out);
                self.park(id, ThreadState::Paused, Some(until));
            }
            None => self.set_ready(id),
        }
    }

    /// Prevents a thread from running before the time `until`. It must not be the running thread.
    pub(crate) fn pause(&mut self, id: usize, until: u64) {
        let entry = &mut self.entries[id];
        if entry.state == ThreadState::Ready {
            entry.timed_out_before_pause = Some(entry.timed_out);
            self.ready.retain(|ready| *ready != id);
            self.park(id, ThreadState::Paused, Some(until));
        } else {
            entry.pending_pause_end = Some(until);
        }
    }

    /// Ends a thread's pause early. Does nothing if the thread is not paused.
    pub(crate) fn end_pause(&mut self, id: usize) {
        if self.entries[id].state == ThreadState::Paused {
            self.unpark(id, true);
        }
    }

    /// Wakes up to `max_count` threads that are waiting on the futex at `address`, in FIFO order.
    /// Returns their number.
    pub(crate) fn wake_futex(&mut self, address: usize, max_count: usize) -> usize {
        let mut woken = 0;
        while woken < max_count
            && let Some(id) = self.futex_queues.first_waiter(address)
        {
            self.unpark(id, false);
            woken += 1;
        }
        woken
    }

    /// Returns the thread that [`wake_futex`](Self::wake_futex) would wake first.
    pub(crate) fn first_futex_waiter(&mut self, address: usize) -> Option<usize> {
        self.futex_queues.first_waiter(address)
    }

    /// Marks a thread as exited, and wakes the thread that is joining it.
    pub(crate) fn mark_exited(&mut self, id: usize) {
        self.entries[id].state = ThreadState::Exited;
        self.live_count -= 1;
        if let Some(joiner) = self.entries[id].joiner {
            self.unpark(joiner, false);
        }
    }

    /// Marks a ready thread that has never run as exited, and returns its stack.
    pub(crate) fn discard(&mut self, id: usize) -> Option<Stack> {
        self.ready.retain(|ready| *ready != id);
        self.entries[id].state = ThreadState::Exited;
        self.live_count -= 1;
        self.entries[id].stack
    }

    /// Returns the earliest deadline of any blocked thread. Returns `None` if the only threads with
    /// deadlines, if any, are daemons that are not paused. In that case, the simulation is
    /// deadlocked unless a thread is runnable.
    pub(crate) fn next_deadline(&mut self) -> Option<u64> {
        if self.deadline_count == 0 {
            return None;
        }
        self.earliest_timer().map(|timer| timer.deadline)
    }

    /// Wakes every thread whose deadline is at or before `now`.
    pub(crate) fn fire_timers(&mut self, now: u64) {
        while self.timers.has_expired_timer(now)
            && let Some(timer) = self.earliest_timer()
            && timer.deadline <= now
        {
            self.timers.remove_earliest();
            self.unpark(timer.thread, true);
        }
    }

    /// Returns the earliest timer that a thread is still waiting for, even if it is a daemon's.
    fn earliest_timer(&mut self) -> Option<Timer> {
        self.timers.earliest_active(|timer| {
            let entry = &self.entries[timer.thread];
            entry.deadline.is_some() && entry.wait_number == timer.wait_number
        })
    }
}

/// A prime, because the futexes in thread-local storage have addresses with the same low bits.
const FUTEX_BUCKET_COUNT: usize = 127;

/// The threads that are waiting on futexes, in a hash table keyed by the futex's address.
struct FutexQueues([Vec<FutexWaiter>; FUTEX_BUCKET_COUNT]);

#[derive(PartialEq)]
struct FutexWaiter {
    address: usize,
    thread: usize,
}

impl Default for FutexQueues {
    fn default() -> FutexQueues {
        FutexQueues([const { Vec::new() }; FUTEX_BUCKET_COUNT])
    }
}

impl FutexQueues {
    /// Returns the hash bucket for `address`. Its waiters are in FIFO order.
    fn bucket(&mut self, address: usize) -> &mut Vec<FutexWaiter> {
        &mut self.0[address % FUTEX_BUCKET_COUNT]
    }

    fn add(&mut self, address: usize, thread: usize) {
        self.bucket(address).push(FutexWaiter { address, thread });
    }

    fn remove(&mut self, address: usize, thread: usize) {
        let removed = FutexWaiter { address, thread };
        self.bucket(address).retain(|waiter| *waiter != removed);
    }

    /// Returns the ID of the thread that has waited longest on the futex at `address`.
    fn first_waiter(&mut self, address: usize) -> Option<usize> {
        self.bucket(address)
            .iter()
            .find(|waiter| waiter.address == address)
            .map(|waiter| waiter.thread)
    }
}
