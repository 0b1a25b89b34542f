//! A record of what happened in a test: its operations, what the servers did, said and logged, and when. The tests'
//! `Config` writes the record, and reports read it; the record knows neither.
//!
//! The record is memory of bounded size behind locks that are held for a moment. When a test is graded, only operations
//! are recorded.
//!
//! A simulated run must not depend on whether it is recorded. Recording happens outside of the simulation: it takes no virtual time,
//! no thread loses the processor meanwhile, and no thread ever waits for one of these locks. The locks are std's, because
//! parking_lot notes each thread that takes a lock in a table that all threads share. Messages and the log are recorded only when a
//! failed run is simulated again.
//!
//! There is no lock order: a thread that holds one of these locks takes no other lock.
//!
//! Tests and their `Config` note what happens, with functions such as [`up`], [`applied`] and [`note`], and what a failure is
//! about, with functions such as [`about_server`]. These are for the harness alone:
//!
//! | item | purpose |
//! | --- | --- |
//! | [`start_clock`], [`start`], [`record_messages`], [`set_title`] | begin the record |
//! | [`ask`], [`latest`], [`silent`] | ask the servers for their state, and tell what they have answered |
//! | [`keep`], [`keep_within_budget`], [`entered`] | keep the lines of the log |
//! | [`suspect`], [`about`] | note what the harness has found out about a failure |
//! | [`messages`], [`operations`], [`with_servers`], [`kept`] | give access to what is recorded |
//! | [`test()`], [`focus`] | tell which test it is, and what its failure is about |
#![forbid(unsafe_code)]

pub mod acts;
mod excerpt;
mod log;
mod messages;
mod operations;
mod probe;
mod recorder;
mod ring;
mod servers;

pub use excerpt::excerpt;
pub use log::Log;
pub use messages::{Messages, Method, Rpc, Sender};
pub use operations::{Call, Deed, Operations, Seen};
pub use probe::{ask, observe};
pub use recorder::record_messages;
pub use ring::Ring;
pub use servers::{Finding, Groups, Life, Mark, Network, Pause, SeenState, Servers, Step};

use acts::{Act, Steps};
use lines::{LogLine, State};
use servers::MOST_SERVERS;
use std::cell::Cell;
use std::cmp::Reverse;
use std::fmt;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::{Duration, Instant};

static RECORD: Record = Record::new();

thread_local! {
    /// What this thread did last: a failure on this thread is probably about it.
    static TOUCHED: Cell<Option<Focus>> = const { Cell::new(None) };
    /// What this thread has said that its failure is about.
    static ABOUT: Cell<Option<Focus>> = const { Cell::new(None) };
    /// The server whose code a thread of the test is running, inside [`on_server`].
    static ENTERED: Cell<Option<usize>> = const { Cell::new(None) };
    /// The server that this thread has called last, and when the call began.
    static CALLED: Cell<Option<(usize, Duration)>> = const { Cell::new(None) };
}

/// A failure is about what its thread did last, if that was no longer ago than this.
const FRESH: Duration = Duration::from_millis(200);

struct Record {
    started: OnceLock<Instant>,
    /// Whether everything is recorded, or operations only.
    is_on: AtomicBool,
    test: Mutex<Test>,
    operations: Mutex<Operations>,
    servers: Mutex<Servers>,
    messages: Mutex<Messages>,
    log: Mutex<Log>,
    acts: Mutex<Steps>,
}

impl Record {
    const fn new() -> Record {
        Record {
            started: OnceLock::new(),
            is_on: AtomicBool::new(false),
            test: Mutex::new(Test {
                title: String::new(),
                sought: String::new(),
                is_repeated: false,
                violated: None,
            }),
            operations: Mutex::new(Operations::new()),
            servers: Mutex::new(Servers::new()),
            messages: Mutex::new(Messages::new()),
            log: Mutex::new(Log::new()),
            acts: Mutex::new(Steps::NONE),
        }
    }
}

/// Which test it is, and what its failure is about.
#[derive(Clone, Default)]
pub struct Test {
    /// The printed title: "Test: one client (3A)".
    pub title: String,
    /// The text that the failure is about, or the empty text.
    pub sought: String,
    /// Whether this text was read more often than written.
    pub is_repeated: bool,
    /// The property or rule that the failure breaks.
    pub violated: Option<&'static str>,
}

/// What a failure is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Focus {
    /// The operation with this [`id`](Operation::id).
    Operation(u64),
    /// The [`Mark`] with this number.
    Mark(u64),
    /// The server with this number.
    Server(usize),
}

/// The locks are held for a moment, by code that does not panic.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Calls `f` with the operations, outside of a simulation.
pub fn operations<T>(f: impl FnOnce(&mut Operations) -> T) -> T {
    sim::outside(|| f(&mut lock(&RECORD.operations)))
}

/// Calls `f` with what is known of the servers, outside of a simulation.
pub fn with_servers<T>(f: impl FnOnce(&mut Servers) -> T) -> T {
    sim::outside(|| f(&mut lock(&RECORD.servers)))
}

/// Calls `f` with the messages and the `moment`, outside of a simulation.
pub fn messages<T>(f: impl FnOnce(&mut Messages, Duration) -> T) -> T {
    sim::outside(|| {
        let mut messages = lock(&RECORD.messages);
        f(&mut messages, moment())
    })
}

// The clock.

/// Starts the clock.
pub fn start_clock() {
    RECORD.started.get_or_init(Instant::now);
}

/// The time since the test began. In a simulation this is virtual time, and the call does not count as a read of the
/// clock.
pub fn elapsed() -> Duration {
    if let Some(time) = sim::elapsed() {
        return time;
    }
    RECORD
        .started
        .get()
        .map_or(Duration::ZERO, Instant::elapsed)
}

/// The time since the test began, or a nanosecond more than the last call has returned if it would not be later: what is noted with these
/// times stands in the order in which it happened, although virtual time stands still while a thread computes.
fn moment() -> Duration {
    static LAST: AtomicU64 = AtomicU64::new(0);
    let now = elapsed().as_nanos() as u64;
    let last = LAST.fetch_max(now, Ordering::Relaxed);
    if now > last {
        return Duration::from_nanos(now);
    }
    Duration::from_nanos(LAST.fetch_add(1, Ordering::Relaxed) + 1)
}

// The test.

/// Turns the recording of everything on.
pub fn start() {
    RECORD.is_on.store(true, Ordering::Relaxed);
    operations(Operations::keep_many);
}

/// Whether what a picture shows is recorded.
pub fn is_on() -> bool {
    RECORD.is_on.load(Ordering::Relaxed)
}

/// Notes the test's printed title.
pub fn set_title(title: &str) {
    lock(&RECORD.test).title = title.to_string();
}

/// What was noted of the test as a whole.
pub fn test() -> Test {
    lock(&RECORD.test).clone()
}

// Operations.

/// An operation that is pending until this is dropped.
pub struct Operation {
    id: u64,
    result: String,
}

/// Notes that an operation begins. `who` is the client: "client 3".
#[must_use = "the operation ends when this is dropped"]
pub fn operation(who: impl Into<String>, what: impl Into<Deed>) -> Operation {
    let (who, what) = (who.into(), what.into());
    sim::trace(format_args!("begins: {who}: {what}"));
    let id = operations(|operations| {
        operations.begin(Call {
            who,
            what,
            at: moment(),
        })
    });
    touch(Focus::Operation(id));
    Operation {
        id,
        result: String::new(),
    }
}

impl Operation {
    /// Ends the operation with this result. The picture shows the beginning and the end of the result.
    pub fn returned(mut self, result: &str) {
        self.result = sim::outside(|| excerpt::behind("\u{2192} ", result));
    }

    /// The operation's number, which names it in a [`Finding`].
    pub fn id(&self) -> u64 {
        self.id
    }
}

impl Drop for Operation {
    fn drop(&mut self) {
        let result = std::mem::take(&mut self.result);
        let traced = operations(|operations| {
            let Call { who, what, .. } = operations.end(self.id, result, moment())?;
            sim::is_tracing().then(|| format!("has done: {who}: {what}"))
        });
        if let Some(text) = traced {
            sim::trace(format_args!("{text}"));
        }
    }
}

// Servers. The tests' `Config` calls each of these functions to note what it has just done or seen.

/// Notes that there are `n` servers. None of them runs yet, and all are disconnected.
///
/// # Panics
/// When there are more than any test has.
pub fn servers(n: usize) {
    assert!(
        n <= MOST_SERVERS,
        "a picture has room for {MOST_SERVERS} servers, not for {n}"
    );
    if is_on() {
        with_servers(|servers| servers.count = n);
    }
}

/// Notes that the servers take no snapshots: each keeps all entries of its log.
pub fn without_snapshots() {
    with_servers(|servers| servers.has_snapshots = false);
}

/// Notes that server `i` sends its RPCs through this end.
pub fn end_of_server(end: &str, i: usize) {
    if is_on() {
        messages(|messages, _| messages.end(end, Sender::Server(i)));
    }
}

/// Notes that a client sends its RPCs through this end. `name` is its name on threads that have none.
pub fn end_of_client(end: &str, name: &str) {
    if is_on() {
        messages(|messages, _| messages.end(end, Sender::client(name)));
    }
}

/// Notes that server `i` has been started.
pub fn up(i: usize) {
    live(i, true);
}

/// Notes that server `i` has crashed, or is about to.
pub fn down(i: usize) {
    live(i, false);
}

fn live(i: usize, is_up: bool) {
    if is_on() {
        with_servers(|servers| servers.live(moment(), i, is_up));
        if !is_up {
            messages(|messages, _| messages.crash(i));
        }
    }
}

/// Notes that all threads of server `i` stand still for so long, or until [`end_pause`].
pub fn pause(i: usize, time: Duration) {
    if is_on() {
        with_servers(|servers| servers.pause(moment(), i, time));
    }
}

/// Notes that server `i` goes on, if it stands still.
pub fn end_pause(i: usize) {
    if is_on() {
        with_servers(|servers| servers.end_pause(moment(), i));
    }
}

/// Notes that servers `i` and `j` have been connected, or disconnected.
pub fn link(i: usize, j: usize, connected: bool) {
    if is_on() && i != j {
        with_servers(|servers| servers.link(moment(), i, j, connected));
    }
}

/// Notes whether the network loses and delays messages.
pub fn unreliable(yes: bool) {
    if is_on() {
        with_servers(|servers| servers.network(moment(), |network| network.is_unreliable = yes));
    }
}

/// Notes whether the network holds replies back.
pub fn long_reordering(yes: bool) {
    if is_on() {
        with_servers(|servers| servers.network(moment(), |network| network.reorders = yes));
    }
}

/// Notes that server `i`, which is or believes to be the leader of `term`, has accepted a command (`start`), in the last call that the
/// calling thread has made within [`on_server`].
pub fn started(i: usize, index: usize, term: u64, command: impl fmt::Display) {
    mark(i, Step::Started(term), index, &command);
}

/// Notes that server `i` has applied a command.
pub fn applied(i: usize, index: usize, command: impl fmt::Display) {
    mark(i, Step::Applied, index, &command);
}

fn mark(server: usize, step: Step, index: usize, command: &dyn fmt::Display) {
    if !is_on() {
        return;
    }
    let command = command.to_string();
    let called = CALLED
        .take()
        .filter(|called| called.0 == server && matches!(step, Step::Started(_)));
    let id = with_servers(|servers| {
        let id = servers.mark(moment(), server, step, index as u64, command);
        if let Some((mark, (_, since))) = servers.marks.last_mut().zip(called) {
            mark.since = since;
        }
        id
    });
    // While this thread's operation is pending, a failure is about the operation, not about this mark.
    let is_within = |operation| operations(|operations| operations.is_pending(operation));
    if !matches!(TOUCHED.get(), Some(Focus::Operation(operation)) if is_within(operation)) {
        touch(Focus::Mark(id));
    }
}

/// Notes why the history is not linearizable.
pub fn found(findings: Vec<Finding>) {
    with_servers(|servers| servers.findings = findings);
}

/// Notes that the test has seen server `i` lead in `term`.
pub fn leads(i: usize, term: u64) {
    if is_on() {
        with_servers(|servers| {
            servers.see(
                Duration::ZERO,
                moment(),
                i,
                State {
                    term,
                    is_leader: true,
                },
            )
        });
    }
}

/// The term and the role in which a server was last seen.
pub fn latest(server: usize) -> Option<State> {
    with_servers(|servers| servers.latest.get(server).copied().flatten())
}

/// The server that has not answered the harness for at least a second, and since when.
pub fn silent() -> Option<(usize, Duration)> {
    let asked = with_servers(|servers| servers.asked);
    asked.filter(|(_, since)| elapsed().saturating_sub(*since) > Duration::from_secs(1))
}

// The log.

/// Keeps a line. In a simulation, call this within [`sim::outside`].
pub fn keep(line: LogLine) {
    lock(&RECORD.log).push(line);
}

/// Keeps the line that `make` returns, unless the time budget for keeping lines is spent.
pub fn keep_within_budget(make: impl FnOnce(Duration) -> LogLine) {
    let began = elapsed();
    // `make` may log too: it runs without the lock.
    if lock(&RECORD.log).has_time(began) {
        let line = make(began);
        let mut log = lock(&RECORD.log);
        log.push(line);
        log.spend(elapsed() - began);
    }
}

/// The kept lines of the log. In a simulation, call this within [`sim::outside`].
pub fn kept() -> Log {
    lock(&RECORD.log).clone()
}

/// Runs `f`, which calls into server `i` on a thread of the test. Lines that `f` logs are shown as the server's.
pub fn on_server<T>(i: usize, f: impl FnOnce() -> T) -> T {
    let (outer, since) = (ENTERED.replace(Some(i)), elapsed());
    let result = f();
    ENTERED.set(outer);
    CALLED.set(Some((i, since)));
    result
}

/// The server whose code the calling thread is running, inside [`on_server`].
pub fn entered() -> Option<usize> {
    ENTERED.get()
}

// What led to a failure.

/// Keeps what is done to the servers as a step, with which the run can be made again. Returns the step's place in the list.
pub fn did(act: Act) -> usize {
    sim::trace(format_args!("{act}"));
    sim::outside(|| lock(&RECORD.acts).add(elapsed(), act))
}

/// Notes how long a server or its thread has stood still, which was not known when it began. `place`: what [`did`] has returned.
pub fn lasted(place: usize, time: Duration) {
    sim::outside(|| lock(&RECORD.acts).set_time(place, time));
}

/// What was done to the servers. In a simulation, call this within [`sim::outside`].
pub fn acts() -> Steps {
    lock(&RECORD.acts).clone()
}

/// Notes something that neither the servers nor the [`acts`](acts()) show, for the story that is printed under a failure's message: "the faults
/// are over".
pub fn note(what: &'static str) {
    sim::trace(format_args!("{what}"));
    with_servers(|servers| servers.notes.push((elapsed(), what)));
}

/// Notes what probably made the test hang, for the story.
pub fn suspect(at: Duration, server: usize, what: String) {
    with_servers(|servers| servers.suspects.push((at, server, what)));
}

/// The end of a message that there is no leader: how often servers have asked for votes from this time on. Empty where
/// messages are not recorded.
pub fn votes_asked_since(at: Duration) -> String {
    match messages(|messages, _| messages.requests_since("Raft.RequestVote", at)) {
        None => String::new(),
        Some(0) => ", and no server has asked another for its vote (Raft.RequestVote)".to_string(),
        Some(n) => format!(", although servers have sent Raft.RequestVote {n} times"),
    }
}

// What a failure is about.

/// Notes that the failure that the calling thread is about to report concerns server `i`.
pub fn about_server(i: usize) {
    about(Focus::Server(i));
}

/// Notes that the failure that the calling thread is about to report concerns what was done at an index, at last by server `i`.
pub fn about_index(i: usize, index: usize) {
    let id = with_servers(|servers| {
        // A server that has passed over the index has done something at the next one.
        let marks = servers
            .marks
            .iter()
            .filter(|mark| mark.index >= index as u64);
        marks
            .max_by_key(|mark| (mark.server == i, Reverse(mark.index), mark.id))
            .map(|mark| mark.id)
    });
    about(id.map_or(Focus::Server(i), Focus::Mark));
}

/// Notes that the failure that the calling thread is about to report concerns the last operation of a client.
pub fn about_client(name: &str) {
    if let Some(id) = operations(|operations| operations.last_of(name)) {
        about(Focus::Operation(id));
    }
}

/// Notes what the failure that the calling thread is about to report concerns.
pub fn about(focus: Focus) {
    ABOUT.set(Some(focus));
}

/// Notes that the failure that the calling thread is about to report concerns this text. The picture searches for it.
pub fn about_text(text: &str) {
    lock(&RECORD.test).sought = text.to_string();
}

/// As [`about_text`], for a text that was written once, and read more than once.
pub fn about_repeated(text: &str) {
    about_text(text);
    lock(&RECORD.test).is_repeated = true;
}

/// Notes that the failure that the calling thread is about to report breaks a property or a rule of the paper, with its place:
/// "State Machine Safety (Figure 3 of the Raft paper)".
pub fn about_property(name: &'static str) {
    lock(&RECORD.test).violated = Some(name);
}

/// Notes what the calling thread did last.
fn touch(focus: Focus) {
    TOUCHED.set(Some(focus));
}

/// What a failure on the calling thread is about. `server`: the server that the thread works for, if any.
pub fn focus(server: Option<usize>) -> Option<Focus> {
    let touched = TOUCHED.get();
    let now = elapsed();
    let (is_pending, ended) = match touched {
        Some(Focus::Operation(id)) => {
            operations(|operations| (operations.is_pending(id), operations.ended_at(id)))
        }
        _ => (false, None),
    };
    with_servers(|servers| {
        let broken = servers
            .findings
            .first()
            .and_then(|finding| finding.refused.first());
        // Threads are reused. If a server's thread has touched an operation, that was in an earlier task; a mark may be
        // from an earlier task too.
        let is_own = |focus: &Focus| match (server, focus) {
            (None, _) => true,
            (Some(_), Focus::Operation(_) | Focus::Server(_)) => false,
            (Some(server), Focus::Mark(id)) => servers
                .marks
                .iter()
                .rev()
                .any(|mark| mark.id == *id && mark.server == server),
        };
        let broken = broken.map(|id| Focus::Operation(*id));
        let is_fresh = |focus: &Focus| match focus {
            Focus::Operation(_) => is_pending || ended.is_some_and(|ended| now <= ended + FRESH),
            Focus::Mark(id) => servers
                .marks
                .iter()
                .rev()
                .any(|mark| mark.id == *id && now <= mark.at + FRESH),
            Focus::Server(_) => true,
        };
        broken
            .or(ABOUT.get())
            .or_else(|| touched.filter(is_own).filter(is_fresh))
            .or(server.or(entered()).map(Focus::Server))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn marks_tell_how_long_a_start_took_and_who_has_passed_over_an_index() {
        start_clock();
        start();
        on_server(1, || std::thread::sleep(Duration::from_millis(3)));
        started(1, 1, 1, "x");
        // Of this one, the call is not known.
        started(1, 2, 1, "y");
        let times = with_servers(|servers| {
            servers
                .marks
                .iter()
                .map(|mark| mark.at - mark.since)
                .collect::<Vec<Duration>>()
        });
        assert!(
            times[0] >= Duration::from_millis(3) && times[1].is_zero(),
            "{times:?}"
        );
        for (server, index) in [(0, 3), (0, 4), (1, 4)] {
            applied(server, index, "x");
        }
        about_index(1, 3);
        let of_last =
            with_servers(|servers| servers.marks.iter().last().map(|mark| Focus::Mark(mark.id)));
        assert_eq!(focus(None), of_last);
    }
}
