//! Decides which thread runs, and when.
//!
//! Exactly one of the simulated threads runs at a time: the one that has the baton. Only that thread may access the
//! `Simulation`. A thread passes the baton on when it has to wait, and sometimes when it need not; the simulation's
//! seed and strategy decide which thread gets the baton. When no thread can run, the clock jumps to the earliest
//! deadline of a waiting thread. When no waiting thread has a deadline, the threads are deadlocked.

use super::clock::{ALLOCATION, BYTES_FILLED, CLOCK_READ, Clock, OPERATIONS, SECOND, STEP, YIELD};
use super::deadlock::{self, Waiting};
use super::inbox::Message;
use super::meter;
use super::sites::{self, Asked, TAKEN};
use super::stacks::{self, NoStack, Stack, Stacks};
use super::thread::{self, Statement, Thread, current, is_simulated, outside};
use super::threads::{Record, State, Threads};
use super::trace::Trace;
use super::trap::Trap;
use super::{baton, locks, places, progress, real};
use crate::options::{Frame, Hooks, LockWait, MAX_LOCK_WAITS, Outcome};
use crate::rng::Rng;
use crate::strategy::Strategy;
use crate::strategy::chooser::{AtSite, Chooser, Site};
use std::cell::UnsafeCell;
use std::collections::HashMap;
use std::fmt;
use std::fs::File;
use std::iter::once;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A thread that reads the clock this many times, without any other call to the scheduler, waits for a time to pass. It
/// passes the baton on.
const READS_IN_A_ROW: u32 = 32;

/// A thread that yields this many times without waiting passes the baton on at each further yield. Libraries yield a
/// few times before they wait; passing the baton on at those yields would cost time for nothing.
const YIELDS_IN_A_ROW: u32 = 16;

/// A thread that comes this many times to an atomic operation before which another could run, without waiting, gets the lowest priority:
/// it may wait in a loop for a thread that was interrupted. So does crossbeam's receiver, which makes no call meanwhile, for a sender in the
/// middle of its send.
const OPERATIONS_IN_A_ROW: u32 = 64;

// At other calls the baton is passed on with a probability of 1 in:
const YIELD_ODDS: u64 = 64;
const WAKE_ODDS: u64 = 4;
const START_ODDS: u64 = 2;

/// The baton may be passed on at some allocations. Between two of these there is a random number of other allocations,
/// below this limit.
const ALLOCATIONS_BETWEEN: u64 = 200;
/// An allocation with so many bytes is a large one: it costs time to fill it.
const LARGE: usize = 4096;
/// The same for the sites of instrumented code.
const SITES_BETWEEN: u64 = 20;
/// A thread that does so many other atomic operations between two sites probably waits in a loop.
const OPERATIONS_IN_A_LOOP: u64 = 50;

/// The scheduler adds a line to the trace each time it has made this many steps.
const STEPS_PER_TRACE_LINE: u64 = 1_000;

/// The state of a simulation.
struct Simulation {
    clock: Clock,
    threads: Threads,
    chooser: Box<dyn Chooser>,
    trap: Trap,
    /// The random numbers of the scheduler and the strategy.
    choices: Rng,
    /// The random numbers that the program draws.
    entropy: Rng,
    /// How many times the running thread has read the clock since it made another call.
    reads: u32,
    steps: u64,
    fingerprint: u64,
    /// The thread that ended last, until the next thread has the baton: the last instructions of the one that ended
    /// still use its stack.
    dying: Option<usize>,
    stacks: Stacks,
    /// The thread that asks the others where they are.
    reporter: Option<&'static Thread>,
    /// The waits for locks since `watch_locks`. None: nobody wants to know them.
    lock_waits: Option<Vec<Noted>>,
    trace: Option<Trace>,
    hooks: Hooks,
}

/// A wait for a lock that another thread holds while it waits too.
struct Noted {
    /// The thread that waits, the number of its wait, and the thread that keeps it waiting.
    who: (usize, u64, usize),
    since: u64,
    until: u64,
    /// Where the two threads are.
    statements: [Option<Statement>; 2],
}

/// None: the running thread goes on. Otherwise as [`Simulation::next`].
type Offer = Option<Option<&'static Thread>>;

/// Holds the simulation.
struct Shared(UnsafeCell<Option<Simulation>>);

// SAFETY: only `with` and `simulate` access the content; they say why no other thread does so at that time.
unsafe impl Sync for Shared {}

static SIMULATION: Shared = Shared(UnsafeCell::new(None));

/// How many allocations, how many sites and how many other atomic operations remain until the next one at which the baton may be passed on.
static ALLOCATIONS_LEFT: AtomicU64 = AtomicU64::new(0);
static SITES_LEFT: AtomicU64 = AtomicU64::new(0);
static OPERATIONS_LEFT: AtomicU64 = AtomicU64::new(0);

/// Runs `f` with the simulation. The calling thread has the baton.
fn with<T>(f: impl FnOnce(&mut Simulation) -> T) -> T {
    outside(|| glance(f))
}

/// As `with`, for an `f` that only reads and writes numbers. It is not `outside`, which would take longer than all that it does: it must not
/// allocate, and must make no call that is simulated.
#[inline]
fn glance<T>(f: impl FnOnce(&mut Simulation) -> T) -> T {
    debug_assert!(is_simulated());
    progress::advance();
    // SAFETY: no other thread is here: a simulated thread runs only while it has the baton, or while it makes its
    // statement about a deadlock, for which the thread with the baton waits outside of `with`. This thread is not
    // here twice either: `f` does not call `with` directly, and calls inside `outside` are real, so no call of `f`
    // enters the scheduler.
    let simulation = unsafe { &mut *SIMULATION.0.get() };
    let simulation = simulation
        .as_mut()
        .expect("a simulated thread runs in a simulation");
    let result = f(simulation);
    progress::set_elapsed(simulation.clock.elapsed());
    result
}

impl Simulation {
    fn new(seed: u64, strategy: Strategy, trace: Option<File>, hooks: Hooks) -> Simulation {
        Simulation {
            clock: Clock::new(),
            threads: Threads::default(),
            chooser: strategy.chooser(),
            trap: Trap::default(),
            choices: Rng::new(seed, 1),
            entropy: Rng::new(seed, 2),
            reads: 0,
            steps: 0,
            fingerprint: seed,
            dying: None,
            stacks: Stacks::default(),
            reporter: None,
            lock_waits: None,
            trace: trace.map(Trace::new),
            hooks,
        }
    }

    fn add_thread(&mut self, state: State) -> &'static Thread {
        self.chooser.add_thread(self.choices.next());
        self.threads.add(state)
    }

    /// Chooses the thread that gets the baton. None: no thread can ever run again.
    fn next(&mut self) -> Option<&'static Thread> {
        self.clock.charge(STEP);
        self.reads = 0;
        TAKEN
            .iter()
            .for_each(|taken| taken.store(0, Ordering::Relaxed));
        self.threads.ring_timers(self.clock.now());
        while self.threads.ready().is_empty() {
            let deadline = self.threads.next_deadline()?;
            self.clock.advance_to(deadline);
            self.threads.ring_timers(self.clock.now());
        }
        let index = self.chooser.choose(self.threads.ready(), &mut self.choices);
        let id = self.threads.set_running(index);
        self.steps += 1;
        self.fingerprint = (self.fingerprint ^ self.clock.now() ^ ((id as u64) << 48))
            .wrapping_mul(0x0000_0100_0000_01b3)
            .rotate_left(23);
        if self.steps.is_multiple_of(STEPS_PER_TRACE_LINE) {
            let (steps, fingerprint) = (self.steps, self.fingerprint);
            self.trace(
                id,
                format_args!("{steps} steps, fingerprint {fingerprint:016x}"),
            );
        }
        Some(self.threads.get(id).thread)
    }

    /// With a probability of 1 in `odds`, makes the running thread ready, or pauses it, if another one can run.
    fn offer(&mut self, id: usize, odds: u64) -> Offer {
        self.threads.ring_timers(self.clock.now());
        if self.threads.ready().is_empty() || !self.choices.one_in(odds) {
            return None;
        }
        match self.chooser.pause(self.clock.now(), &mut self.choices) {
            Some(until) => self.threads.park(id, State::Pause, Some(until)),
            None => self.threads.set_ready(id),
        }
        Some(self.next())
    }

    fn trace(&mut self, id: usize, text: fmt::Arguments<'_>) {
        if let Some(trace) = &mut self.trace {
            let seconds = self.clock.elapsed() as f64 / SECOND as f64;
            let name = &self.threads.get(id).name;
            trace.add_line(format_args!("{seconds:13.9} {id} {name}: {text}"));
        }
    }

    fn flush_trace(&mut self) {
        self.trace.iter_mut().for_each(Trace::flush);
    }

    /// The threads that have not ended, except the first one. The program does not know of that thread: it only waits
    /// for the second one, which is the program's first.
    fn others(&self) -> impl Iterator<Item = &Record> {
        self.threads
            .iter()
            .skip(1)
            .filter(|record| record.is_alive())
    }

    /// Takes back the stack of the thread that has ended.
    fn bury(&mut self) {
        if let Some(id) = self.dying.take() {
            let record = self.threads.get(id);
            if let Some(kernel_thread) = record.kernel_thread {
                // SAFETY: the thread has not been joined yet: the program knows only the simulator's handle of the
                // thread, and `dying` names each thread once. The join does not wait for long, because the thread is
                // about to end.
                unsafe { real::pthread_join()(kernel_thread, std::ptr::null_mut()) };
            }
            if let Some(stack) = record.stack {
                self.stacks.give(stack);
            }
        }
    }
}

// Passing the baton on.

/// Passes the baton to `next` and waits until it comes back.
fn switch(me: &'static Thread, next: Option<&'static Thread>) {
    let Some(next) = next else {
        report_deadlock(me)
    };
    if next.id != me.id {
        obey(me, baton::pass(me, next, Message::Run));
    } else {
        bury();
    }
}

/// Takes back the stack of the thread that has ended before the calling one got the baton, if one has.
fn bury() {
    if glance(|s| s.dying.is_some()) {
        with(Simulation::bury);
    }
}

/// Does what the calling thread was told when it got the baton, and returns when it may run.
fn obey(me: &'static Thread, mut message: Message) {
    loop {
        match message {
            Message::Run => break,
            Message::Locate => {
                let (describe, reporter) = with(|s| (s.hooks.describe, s.reporter));
                outside(|| deadlock::make_statement(me, describe));
                message = match reporter {
                    Some(reporter) => baton::pass(me, reporter, Message::Run),
                    None => baton::receive(me),
                };
            }
            Message::ReportDeadlock => report_deadlock(me),
        }
    }
    progress::set_holder(me.kernel_id());
    bury();
}

/// Fails, because no thread can ever run again. `me` has the baton.
fn report_deadlock(me: &'static Thread) -> ! {
    flush_trace();
    let (waiting, hooks) = with(|s| {
        s.reporter = Some(me);
        let records = s
            .threads
            .iter()
            .filter(|r| r.thread.id == me.id || (r.thread.id > 0 && r.is_alive()));
        let waiting = records.map(|record| Waiting {
            thread: record.thread,
            name: record.name.clone(),
            state: record.state.to_string(),
            is_shown: !record.stands_by,
        });
        (waiting.collect::<Vec<_>>(), s.hooks)
    });
    outside(|| deadlock::fail(me, &waiting, hooks))
}

/// Makes the calling thread wait in virtual time. Returns true if the deadline has come.
pub(crate) fn block(me: &'static Thread, state: State, deadline: Option<u64>) -> bool {
    let step = meter::step();
    let next = with(|s| {
        s.threads.park(me.id, state, deadline);
        // If every thread waits, time will pass. If it passes because of a lock, that is noted first.
        let is_noted = s.lock_waits.is_some() && s.threads.ready().is_empty();
        if is_noted { None } else { Some(s.next()) }
    });
    let next = next.unwrap_or_else(|| {
        note_lock_waits(me);
        with(Simulation::next)
    });
    switch(me, next);
    meter::end(step);
    glance(|s| s.threads.get(me.id).timed_out)
}

/// Passes the baton on if `offer` has made the calling thread offer it.
fn accept(me: &'static Thread, offer: Offer) {
    if let Some(next) = offer {
        switch(me, next);
    }
}

// Locks.

/// How many of the last noted waits can go on. There are not more threads, mostly.
const RECENT: usize = 200;

/// Notes who waits for a lock while time passes, until the next thread can run. Every thread waits, the calling one too.
fn note_lock_waits(me: &'static Thread) {
    let (new, since, until, describe) = with(|s| {
        s.reporter = Some(me);
        let (since, until) = (s.clock.now(), s.threads.next_deadline().unwrap_or(0));
        let noted = s.lock_waits.get_or_insert_default();
        let (mut new, mut room) = (Vec::new(), MAX_LOCK_WAITS.saturating_sub(noted.len()));
        for (id, keeper) in s.threads.kept_waiting() {
            let who = (id, s.threads.get(id).waits, keeper);
            match noted
                .iter_mut()
                .rev()
                .take(RECENT)
                .find(|noted| noted.who == who)
            {
                Some(noted) => noted.until = until.max(since),
                None if room > 0 => {
                    room -= 1;
                    new.push(who);
                }
                None => {}
            }
        }
        (new, since, until.max(since), s.hooks.describe)
    });
    for who in new {
        let threads = [who.0, who.2].map(|id| with(|s| s.threads.get(id).thread));
        let statements = outside(|| threads.map(|thread| deadlock::ask(me, thread, describe)));
        with(|s| {
            s.lock_waits.get_or_insert_default().push(Noted {
                who,
                since,
                until,
                statements,
            })
        });
    }
    with(|s| s.reporter = None);
    progress::set_holder(me.kernel_id());
}

pub(crate) fn watch_locks() {
    with(|s| s.lock_waits = Some(Vec::new()));
}

/// The waits that were noted. None are noted any more.
pub(crate) fn lock_waits() -> Vec<LockWait> {
    let noted = with(|s| s.lock_waits.take()).unwrap_or_default();
    // It takes long to find the places of an address, and most waits are at the same ones.
    let mut found: HashMap<usize, Vec<Frame>> = HashMap::new();
    let mut stand = |Statement { task, backtrace }: Statement| {
        let addresses = backtrace.frames().iter().map(|frame| frame.ip() as usize);
        let places = |address| {
            found
                .entry(address)
                .or_insert_with(|| places::of_addresses(once(address)))
                .clone()
        };
        (
            task.unwrap_or_default(),
            addresses.flat_map(places).collect(),
        )
    };
    let wait = |Noted {
                    since,
                    until,
                    statements: [waiter, holder],
                    ..
                }| {
        let [since, until] =
            [since, until].map(|time| Duration::from_nanos(Clock::elapsed_at(time)));
        Some(LockWait {
            since,
            until,
            waiter: stand(waiter?),
            holder: stand(holder?),
        })
    };
    outside(|| noted.into_iter().filter_map(wait).collect())
}

/// The thread that holds the lock for which this one waits.
pub(crate) fn lock_holder(id: usize) -> Option<usize> {
    with(|s| s.threads.lock_holder(id))
}

/// Learns how parking_lot notes locks: the calling thread, `me`, holds these, and another thread waits for the first.
pub(crate) fn learn_locks(me: &Thread, held: [usize; locks::HELD]) {
    with(|s| {
        for record in s.threads.iter() {
            if let State::Futex(futex) = record.state {
                locks::find(me, held, record.thread, futex);
            }
        }
    });
}

// What the program's calls do.

pub(crate) fn yield_now(me: &'static Thread) {
    meter::step();
    let offer = with(|s| {
        s.clock.charge(YIELD);
        let record = s.threads.get_mut(me.id);
        record.yields += 1;
        if record.yields < YIELDS_IN_A_ROW {
            return s.offer(me.id, YIELD_ODDS);
        }
        s.chooser.defer(me.id);
        s.offer(me.id, 1)
    });
    accept(me, offer);
}

/// Counts an allocation. False if nothing is counted: the allocator must call [`at_rare_allocation`].
#[inline]
pub(crate) fn is_usual_allocation(size: usize) -> bool {
    let left = ALLOCATIONS_LEFT.load(Ordering::Relaxed);
    let is_usual = left > 0 && size < LARGE;
    if is_usual {
        ALLOCATIONS_LEFT.store(left - 1, Ordering::Relaxed);
    }
    is_usual
}

pub(crate) fn at_rare_allocation(size: usize) {
    if size >= LARGE && current().is_some() {
        glance(|s| s.clock.charge(size as u64 / BYTES_FILLED));
    }
    let left = ALLOCATIONS_LEFT.load(Ordering::Relaxed);
    if left > 0 {
        return ALLOCATIONS_LEFT.store(left - 1, Ordering::Relaxed);
    }
    if let Some(me) = current() {
        let offer = with(|s| {
            s.clock.charge(ALLOCATION * ALLOCATIONS_BETWEEN / 2);
            ALLOCATIONS_LEFT.store(s.choices.below(ALLOCATIONS_BETWEEN), Ordering::Relaxed);
            s.offer(me.id, 1)
        });
        accept(me, offer);
    }
}

/// Instrumented code calls this before a thread takes something, and after it has given something back. It does so very often, and mostly nothing happens: what is rare is kept out
/// of line, so that the rest does not ask for the calling thread.
#[inline]
pub(super) fn at_site(site: Site) {
    let left = SITES_LEFT.load(Ordering::Relaxed);
    if left == 0 || sites::matters(site) {
        return at_rare_site(site);
    }
    SITES_LEFT.store(left - 1, Ordering::Relaxed);
    OPERATIONS_LEFT.store(OPERATIONS_IN_A_LOOP, Ordering::Relaxed);
}

#[cold]
#[inline(never)]
fn at_rare_site(site: Site) {
    let Some(me) = current() else { return };
    if sites::matters(site) {
        arrive(me, site);
    }
    match SITES_LEFT.load(Ordering::Relaxed) {
        0 => let_another_run(me),
        left => SITES_LEFT.store(left - 1, Ordering::Relaxed),
    }
}

/// Instrumented code calls this before all other atomic operations.
#[inline]
pub(super) fn at_operation() {
    match OPERATIONS_LEFT.load(Ordering::Relaxed) {
        0 => current().into_iter().for_each(let_another_run),
        left => OPERATIONS_LEFT.store(left - 1, Ordering::Relaxed),
    }
}

static COUNTS: [&AtomicU64; 4] = [&SITES_LEFT, &OPERATIONS_LEFT, &TAKEN[0], &TAKEN[1]];

/// Runs `f`, which the simulation does not see. Its atomic operations do not count. Callers may be compiled without optimisation, so this
/// generic function only calls others.
pub(super) fn unseen<T>(f: impl FnOnce() -> T) -> T {
    let counts = counts();
    let result = f();
    reset(counts);
    result
}

/// What atomic operations change. None: the calling thread is not simulated.
fn counts() -> Option<[u64; 4]> {
    current().map(|_| COUNTS.map(|part| part.load(Ordering::Relaxed)))
}

fn reset(counts: Option<[u64; 4]>) {
    if let Some(counts) = counts {
        COUNTS
            .iter()
            .zip(counts)
            .for_each(|(part, value)| part.store(value, Ordering::Relaxed));
    }
}

/// There were so many sites, or other atomic operations, that another thread may run.
fn let_another_run(me: &'static Thread) {
    let offer = with(|s| {
        SITES_LEFT.store(s.choices.below(SITES_BETWEEN), Ordering::Relaxed);
        OPERATIONS_LEFT.store(OPERATIONS_IN_A_LOOP, Ordering::Relaxed);
        s.clock.charge(OPERATIONS);
        let record = s.threads.get_mut(me.id);
        record.operations += 1;
        if record.operations.is_multiple_of(OPERATIONS_IN_A_ROW) {
            s.chooser.defer(me.id);
        }
        s.offer(me.id, 1)
    });
    accept(me, offer);
}

/// Pauses the calling thread if a trap or the strategy wants that at this site.
fn arrive(me: &'static Thread, site: Site) {
    let offer = with(|s| {
        let (now, runs_server) = (s.clock.now(), s.hooks.runs_server);
        let mut until = None;
        for whom in [Asked::Trap, Asked::Strategy] {
            if until.is_some() || !sites::asks(site, whom) {
                continue;
            }
            let answer = match whom {
                Asked::Trap => s.trap.at_site(site, me.id, now, runs_server),
                Asked::Strategy => s.chooser.at_site(site, now, &mut s.choices),
            };
            match answer {
                AtSite::Never => sites::forget(site, whom),
                AtSite::GoOnUntil(time) => sites::rest(site, Clock::elapsed_at(time)),
                // Tests that call generic functions of a solution are instrumented too. They need not be fast, but they must not wait.
                AtSite::PauseUntil(time) => until = Some(time).filter(|_| runs_server(None)),
            }
        }
        s.threads.park(me.id, State::Pause, Some(until?));
        Some(s.next())
    });
    accept(me, offer);
}

/// The time on the monotonic clock, in nanoseconds.
pub(crate) fn read_clock() -> u64 {
    meter::step();
    let (now, reads) = glance(|s| {
        s.clock.charge(CLOCK_READ);
        s.reads += 1;
        (s.clock.now(), s.reads)
    });
    if reads < READS_IN_A_ROW {
        now
    } else {
        defer_reader(now)
    }
}

/// Lets others run, and returns `now`.
#[cold]
#[inline(never)]
fn defer_reader(now: u64) -> u64 {
    let Some(me) = current() else { return now };
    let offer = with(|s| {
        s.reads = 0;
        s.clock.charge(STEP);
        s.chooser.defer(me.id);
        s.offer(me.id, 1)
    });
    accept(me, offer);
    now
}

/// The time that the monotonic clock will show after `wait` nanoseconds.
pub(crate) fn after(wait: u64) -> u64 {
    glance(|s| s.clock.now().saturating_add(wait))
}

/// Wakes up to `count` threads that wait for the futex at `address`. Returns the number of threads that it has woken.
pub(crate) fn wake(me: &'static Thread, address: usize, count: usize) -> usize {
    let (woken, offer) = with(|s| match s.threads.wake(address, count) {
        0 => (0, None),
        woken => (woken, s.offer(me.id, WAKE_ODDS)),
    });
    if woken > 0 {
        meter::step();
    }
    accept(me, offer);
    woken
}

pub(crate) fn fill_random(bytes: &mut [u8]) {
    with(|s| {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&s.entropy.next().to_le_bytes()[..chunk.len()]);
        }
    });
}

// How threads start and end.

/// Adds a thread, which the caller is about to start, and returns it with its stack of at least `stack_size` bytes.
pub(crate) fn new_thread(me: &Thread, stack_size: usize) -> (&'static Thread, Stack) {
    let new = with(|s| {
        let stack = s
            .stacks
            .take(stack_size)
            .map_err(|e| (e, s.others().count(), s.hooks))?;
        let thread = s.add_thread(State::Ready);
        // As in Linux, a new thread has its parent's name until it gets a name of its own.
        let name = s.threads.get(me.id).name.clone();
        let record = s.threads.get_mut(thread.id);
        (record.name, record.stack) = (name, Some(stack));
        Ok((thread, stack))
    });
    new.unwrap_or_else(|(NoStack { size }, others, hooks): (NoStack, usize, Hooks)| {
        (hooks.fail)(&format!(
            "simulation: there is no memory for the stack of another thread, of {} KiB, beside those of {others} \
             threads that have not ended (a simulation has room for {} stacks of the usual size; ulimit -v and \
             vm.max_map_count may allow fewer)",
            size >> 10,
            stacks::MOST
        ))
    })
}

/// Notes that a new thread has been started.
pub(crate) fn started(
    me: &'static Thread,
    thread: &'static Thread,
    kernel_thread: Option<libc::pthread_t>,
) {
    let offer = with(|s| {
        s.threads.get_mut(thread.id).kernel_thread = kernel_thread;
        s.offer(me.id, START_ODDS)
    });
    accept(me, offer);
}

/// Removes a new thread, because it could not be started.
pub(crate) fn not_started(thread: &'static Thread) {
    with(|s| {
        if let Some(stack) = s.threads.discard(thread.id) {
            s.stacks.give(stack);
        }
    });
}

/// Makes the calling thread `thread`, and waits until it may run.
pub(crate) fn enter(thread: &'static Thread) {
    let message = baton::receive(thread);
    thread.enter();
    obey(thread, message);
}

/// Ends the calling thread, `me`. Returns only if it has a kernel thread of its own, whose later calls are real.
pub(crate) fn exit(me: &'static Thread) {
    let (next, message) = with(|s| {
        s.threads.exit(me.id);
        s.dying = Some(me.id);
        match s.next() {
            Some(next) => (next, Message::Run),
            // This thread cannot report the deadlock that it leaves behind: its thread-local values are gone.
            None => {
                let witness = s.others().next().unwrap_or(s.threads.get(0));
                (witness.thread, Message::ReportDeadlock)
            }
        }
    });
    thread::leave();
    baton::pass_for_good(me, next, message);
}

/// Waits for the end of a thread.
pub(crate) fn join(me: &'static Thread, id: usize) {
    if with(|s| s.threads.get(id).is_alive()) {
        block(me, State::Join(id), None);
    }
}

/// The stack of a thread. None: a real one.
pub(crate) fn stack(id: usize) -> Option<Stack> {
    with(|s| s.threads.get(id).stack)
}

pub(crate) fn set_name(id: usize, name: &str) {
    with(|s| s.threads.get_mut(id).name = name.to_string());
}

/// The numbers and names of the threads that have not ended.
pub(crate) fn alive() -> Vec<(usize, String)> {
    with(|s| {
        let alive = s.threads.iter().filter(|record| record.is_alive());
        alive
            .map(|record| (record.thread.id, record.name.clone()))
            .collect()
    })
}

/// The places where these threads are, by their numbers. Empty for a thread that has not begun or has ended, and for `me`.
pub(crate) fn locate(me: &'static Thread, ids: &[usize]) -> Vec<Vec<Frame>> {
    let alive: Vec<(usize, &'static Thread)> = with(|s| {
        s.reporter = Some(me);
        let records = ids
            .iter()
            .enumerate()
            .map(|(i, id)| (i, s.threads.get(*id)));
        let threads = records
            .filter(|(_, r)| r.is_alive())
            .map(|(i, r)| (i, r.thread));
        threads
            .filter(|(_, thread)| thread.has_begun() && thread.id != me.id)
            .collect()
    });
    let mut places: Vec<Vec<Frame>> = ids.iter().map(|_| Vec::new()).collect();
    let threads: Vec<&Thread> = alive.iter().map(|(_, thread)| *thread).collect();
    let describe = with(|s| s.hooks.describe);
    let located = outside(|| {
        let statements = threads
            .iter()
            .map(|thread| deadlock::ask(me, thread, describe));
        let place = |statement: Option<Statement>| {
            statement.map(|found| places::of_backtrace(&found.backtrace))
        };
        statements
            .map(|statement| place(statement).unwrap_or_default())
            .collect::<Vec<_>>()
    });
    for ((i, _), found) in alive.into_iter().zip(located) {
        places[i] = found;
    }
    with(|s| s.reporter = None);
    progress::set_holder(me.kernel_id());
    places
}

/// Pauses the threads that `is_chosen` chooses by number and name, except `me`.
pub(crate) fn pause(
    me: &'static Thread,
    duration: u64,
    mut is_chosen: impl FnMut(usize, &str) -> bool,
) {
    with(|s| {
        let alive = s
            .threads
            .iter()
            .filter(|record| record.is_alive() && record.thread.id != me.id);
        let chosen: Vec<usize> = alive
            .filter(|r| is_chosen(r.thread.id, &r.name))
            .map(|r| r.thread.id)
            .collect();
        let until = s.clock.now() + duration;
        chosen.into_iter().for_each(|id| s.threads.pause(id, until));
    });
}

pub(crate) fn calm() {
    with(|s| s.chooser.calm());
    sites::end_rests();
}

/// Sets a trap for a thread of a server, and waits until it has caught one. None: none has come in time.
pub(crate) fn catch(me: &'static Thread, server: usize, longest: u64) -> Option<usize> {
    with(|s| s.trap = Trap::new(server, longest, s.clock.now(), &mut s.choices));
    sites::ask_everywhere(Asked::Trap);
    loop {
        block(me, State::Sleep, Some(after(SECOND / 1000)));
        if let Some(result) = with(|s| s.trap.result(s.clock.now())) {
            return result;
        }
    }
}

pub(crate) fn let_go(id: usize) {
    with(|s| s.threads.end_pause(id));
}

pub(crate) fn stand_by(me: &'static Thread) {
    with(|s| s.threads.get_mut(me.id).stands_by = true);
}

// The trace.

pub(crate) fn trace(me: &'static Thread, text: fmt::Arguments<'_>) {
    with(|s| s.trace(me.id, text));
}

pub(crate) fn flush_trace() {
    with(Simulation::flush_trace);
}

pub(crate) fn is_tracing() -> bool {
    with(|s| s.trace.is_some())
}

// A simulation from its beginning to its end.

/// Makes the calling thread the first one of a simulation, and runs `f` on it. When `f` returns, the other threads stop
/// where they are, for good.
pub(crate) fn simulate(
    seed: u64,
    strategy: Strategy,
    trace: Option<File>,
    hooks: Hooks,
    f: impl FnOnce(),
) -> Outcome {
    assert!(!is_simulated(), "a simulation is begun in another");
    let mut simulation = Simulation::new(seed, strategy, trace, hooks);
    let me = simulation.add_thread(State::Running);
    ALLOCATIONS_LEFT.store(
        simulation.choices.below(ALLOCATIONS_BETWEEN),
        Ordering::Relaxed,
    );
    SITES_LEFT.store(simulation.choices.below(SITES_BETWEEN), Ordering::Relaxed);
    OPERATIONS_LEFT.store(OPERATIONS_IN_A_LOOP, Ordering::Relaxed);
    sites::ask_everywhere(Asked::Strategy);
    sites::end_rests();
    // SAFETY: no thread has the baton, so no thread is in `with`. An earlier simulation has ended, and the threads that
    // it left have stopped for good.
    unsafe { *SIMULATION.0.get() = Some(simulation) };
    me.enter();
    progress::set_holder(me.kernel_id());
    f();
    let end = with(|s| {
        let outcome = Outcome {
            elapsed: Duration::from_nanos(s.clock.elapsed()),
            steps: s.steps,
            fingerprint: s.fingerprint,
            left: s.others().map(|record| record.name.clone()).collect(),
        };
        s.trace(me.id, format_args!("end: {outcome:?}"));
        s.flush_trace();
        outcome
    });
    thread::leave();
    end
}

#[cfg(test)]
mod tests {
    use super::super::run;
    use super::*;
    use crate::options::{Options, Switcher};
    use std::sync::Arc;
    use std::sync::atomic::AtomicBool;
    use std::time::{Duration, Instant};

    fn simulate_priorities(seed: u64, f: impl FnOnce() + Send + 'static) -> Duration {
        /// Held by the only simulation of the process.
        static ALONE: std::sync::Mutex<()> = std::sync::Mutex::new(());
        let _alone = ALONE
            .lock()
            .unwrap_or_else(std::sync::PoisonError::into_inner);
        let hooks = Hooks {
            describe: || None,
            fail: |why| panic!("{why}"),
            places: |_| String::new(),
            runs_server: |_| true,
            overflown: |_| unreachable!(),
        };
        let strategy = Strategy::Priorities;
        let options = Options {
            seed,
            strategy,
            trace: None,
            sites: None,
            switcher: Switcher::Registers,
            hooks,
        };
        run(options, "test", f).elapsed
    }

    /// One thread takes a lock and sleeps, a second one takes another lock and waits for the first, and a third one waits for the second.
    #[test]
    fn it_is_known_who_keeps_threads_waiting_for_a_lock() {
        simulate_priorities(1, || {
            let locks = [(), ()].map(|()| Arc::new(parking_lot::Mutex::new(())));
            crate::record_lock_waits();
            let begun = Instant::now();
            let ms = Duration::from_millis;
            let start = |name: &str, take: &[usize], first: Duration, last: Duration| {
                let taken: Vec<_> = take.iter().map(|i| locks[*i].clone()).collect();
                let work = move || {
                    std::thread::sleep(first);
                    let guards: Vec<_> = taken.iter().map(|lock| lock.lock()).collect();
                    std::thread::sleep(last);
                    drop(guards);
                };
                std::thread::Builder::new()
                    .name(name.to_string())
                    .spawn(work)
                    .expect("a thread can be started")
            };
            let threads = [
                start("a", &[0], ms(0), ms(50)),
                start("b", &[1, 0], ms(10), ms(0)),
                start("c", &[1], ms(20), ms(0)),
            ];
            std::thread::sleep(ms(30));
            let names: Vec<String> = crate::live_threads()
                .into_iter()
                .flatten()
                .map(|(_, name)| name)
                .collect();
            let id = |name: &str| names.iter().position(|other| other == name);
            let numbers: Vec<usize> = crate::live_threads()
                .into_iter()
                .flatten()
                .map(|(id, _)| id)
                .collect();
            let holder = |name| crate::lock_holder(numbers[id(name)?]);
            assert_eq!(
                [holder("a"), holder("b"), holder("c")],
                [
                    None,
                    id("a").map(|i| numbers[i]),
                    id("b").map(|i| numbers[i])
                ]
            );
            threads
                .into_iter()
                .for_each(|thread| thread.join().expect("nobody panics"));
            assert!(begun.elapsed() < ms(52));
            let waits = crate::take_lock_waits();
            let times = waits
                .iter()
                .map(|wait| ((wait.until - wait.since).as_secs_f64() * 1e3).round());
            assert_eq!(times.collect::<Vec<_>>(), [40.0, 30.0]);
            let is_asleep = |wait: &LockWait| {
                wait.holder
                    .1
                    .iter()
                    .any(|place| place.function.contains("sleep"))
            };
            assert!(waits.iter().all(is_asleep));
        });
    }

    /// Many threads wait in a loop for one, which may have the lowest priority. However they wait, that one must get on.
    #[test]
    fn a_thread_that_waits_in_a_loop_gets_a_low_priority() {
        fn operate() {
            at_operation();
        }
        fn look_at_the_clock() {
            let _ = Instant::now();
        }
        for wait in [operate, look_at_the_clock, std::thread::yield_now] {
            for seed in 1..=10 {
                let elapsed = simulate_priorities(seed, move || {
                    let is_done = Arc::new(AtomicBool::new(false));
                    let work = |i: usize| {
                        let is_done = is_done.clone();
                        std::thread::spawn(move || match i {
                            30 => {
                                (0..1000).for_each(|_| at_operation());
                                is_done.store(true, Ordering::Relaxed);
                            }
                            _ => {
                                while !is_done.load(Ordering::Relaxed) {
                                    wait();
                                }
                            }
                        })
                    };
                    let threads: Vec<_> = (0..60).map(work).collect();
                    threads
                        .into_iter()
                        .for_each(|thread| thread.join().expect("nobody panics"));
                });
                assert!(
                    elapsed < Duration::from_millis(100),
                    "seed {seed}: {elapsed:?}"
                );
            }
        }
    }
}
