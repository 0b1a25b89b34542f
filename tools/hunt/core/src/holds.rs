//! Holds messages and threads until their server changes, for the `adaptive` fault.
//!
//! Most subtle bugs need something old to meet something new, such as a reply from an earlier term
//! and a newly elected leader. Each hold therefore waits for a [`Change`]. It is recorded as a
//! `hold` or `stall` step, whose duration is filled in when it is released.

mod changes;
mod selection;

pub(crate) use changes::Change;

use changes::ChangeDetector;
use cluster::{Action, AnyCluster, Endpoint, Route};
use harness::{PointVisit, StallDecision, record};
use labrpc::{Fate, Message};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use selection::{HoldLength, Selector};
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

const MAX_MESSAGE_HOLD: Duration = Duration::from_millis(2500);

/// This must stay below the checkers' threshold for a slow server, or they would blame the solution
/// for our stall.
const MAX_THREAD_HOLD: Duration = Duration::from_millis(1000);

const MAX_HELD_THREADS: usize = 5;

/// Provoking a change takes about this long, so it is pointless for a hold that ends sooner.
const MIN_TIME_TO_PROVOKE: Duration = Duration::from_millis(250);

/// The changes that a long hold may wait for. Repeating one makes it more likely.
const AWAITED_CHANGES: [Change; 9] = [
    Change::BecomesLeader,
    Change::OtherBecomesLeader,
    Change::FollowsNewLeader,
    Change::FollowsNewLeader,
    Change::Votes,
    Change::InstallsSnapshot,
    Change::InstallsSnapshot,
    Change::InstallsSnapshot,
    Change::InstallsSnapshot,
];

/// A process runs one trial, and the simulator's hook cannot capture anything, so this is global.
/// It is locked only while the simulation is off.
static HOLDS: Mutex<Option<Holds>> = Mutex::new(None);

/// Starts watching the cluster's messages. Nothing is held until [`begin_holding`] is called.
pub(crate) fn install(cluster: &AnyCluster, has_snapshots: bool) {
    let mut rng = StdRng::seed_from_u64(rand::random());
    let holds = Holds {
        detector: ChangeDetector::new(cluster.n),
        selector: Selector::new(&mut rng),
        rng,
        has_snapshots,
        is_enabled: false,
        active: Vec::new(),
    };
    harness::unsimulated(|| *HOLDS.lock().unwrap_or_else(PoisonError::into_inner) = Some(holds));
    cluster.tap_messages(on_message);
}

/// Starts holding messages and threads.
pub(crate) fn begin_holding() {
    with_holds(|holds| holds.is_enabled = true);
    harness::set_stall_hook(Some(on_preemption_point));
}

/// Releases everything, and holds nothing more.
pub(crate) fn end_holding() {
    harness::set_stall_hook(None);
    with_holds(|holds| holds.is_enabled = false);
    release_where(|_| true);
}

/// Releases the holds whose time is up.
pub(crate) fn release_due() {
    let now = harness::elapsed();
    release_where(|hold| hold.deadline <= now);
}

/// Releases the threads of a server, because killing it may have to wait for them.
pub(crate) fn release_threads_of(server: usize) {
    release_where(|hold| hold.server == server && hold.is_thread());
}

/// Returns a server and a change that one of the holds is waiting for. Threads are preferred.
pub(crate) fn pick_awaited_change() -> Option<(usize, Change)> {
    let earliest_deadline = harness::elapsed() + MIN_TIME_TO_PROVOKE;
    let weight = |hold: &Hold| match hold.awaited {
        None | Some(Change::Replies) => 0,
        _ if hold.deadline < earliest_deadline => 0,
        _ if hold.is_thread() => 8,
        _ => 1,
    };
    with_holds(|holds| {
        let hold = holds.active.choose_weighted(&mut holds.rng, weight).ok()?;
        Some((hold.server, hold.awaited?))
    })
}

fn with_holds<T>(f: impl FnOnce(&mut Holds) -> T) -> T {
    harness::unsimulated(|| {
        let mut holds = HOLDS.lock().unwrap_or_else(PoisonError::into_inner);
        f(holds.as_mut().expect("`install` was called"))
    })
}

fn release_where(is_due: impl Fn(&Hold) -> bool) {
    let due: Vec<Hold> =
        with_holds(|holds| holds.active.extract_if(.., |hold| is_due(hold)).collect());
    for hold in due {
        hold.release();
    }
}

fn on_message(message: Message, route: Route, method: &str) {
    let is_reply = message.is_reply();
    let (is_held, fails_call) = with_holds(|holds| {
        let changes = holds.detector.observe(route, method, is_reply);
        for (server, change) in &changes {
            holds.notify(*server, *change);
        }
        let is_news = changes.iter().any(|(_, change)| *change != Change::Replies);
        let is_held = holds.is_enabled
            && route.to != Endpoint::Client
            && holds
                .selector
                .selects_message(&mut holds.rng, &message, method, is_news);
        // A client retries only after its call has failed.
        let fails_call = !is_reply && (route.from == Endpoint::Client || holds.rng.random());
        (is_held, fails_call)
    });
    release_due();
    if !is_held {
        return message.deliver();
    }
    if fails_call {
        message.fail_call();
    }
    // The holding may have ended while this thread was preempted.
    if let Some(message) = with_holds(|holds| holds.hold_message(message, route, fails_call)) {
        message.deliver();
    }
}

fn on_preemption_point(visit: PointVisit) -> StallDecision {
    with_holds(|holds| {
        let length = match holds.selector.select_thread(&mut holds.rng, visit) {
            Ok(length) => length,
            Err(decision) => return decision,
        };
        let held_threads = holds.active.iter().filter(|hold| hold.is_thread());
        match harness::running_server() {
            Some(server) if held_threads.count() < MAX_HELD_THREADS => {
                StallDecision::StallFor(holds.hold_thread(visit.thread, server, length))
            }
            _ => StallDecision::NotNow,
        }
    })
}

struct Holds {
    rng: StdRng,
    detector: ChangeDetector,
    selector: Selector,
    has_snapshots: bool,
    is_enabled: bool,
    active: Vec<Hold>,
}

impl Holds {
    /// Holds a message, or gives it back if nothing may be held.
    fn hold_message(
        &mut self,
        message: Message,
        route: Route,
        has_failed: bool,
    ) -> Option<Message> {
        let (Endpoint::Server(server), true) = (route.to, self.is_enabled) else {
            return Some(message);
        };
        let (awaited, limit) = self.choose_long_wait(MAX_MESSAGE_HOLD);
        let fate = if has_failed {
            Fate::GivenUp(limit)
        } else {
            Fate::Late(limit)
        };
        let step = Action::Decide(route.from, route.to, fate);
        self.add(Held::Message(message), server, awaited, limit, step);
        None
    }

    /// Registers a thread that is about to be stalled, and returns the longest time for the stall.
    fn hold_thread(&mut self, thread: usize, server: usize, length: HoldLength) -> Duration {
        let (awaited, limit) = match length {
            HoldLength::Long => self.choose_long_wait(MAX_THREAD_HOLD),
            HoldLength::Short => (Some(Change::Replies), log_uniform(&mut self.rng, 3, 150)),
        };
        let step = Action::Stall(server, limit);
        self.add(Held::Thread(thread), server, awaited, limit, step);
        limit
    }

    /// Chooses the change to wait for, if any, and the time after which to stop waiting.
    fn choose_long_wait(&mut self, max_hold: Duration) -> (Option<Change>, Duration) {
        let change = AWAITED_CHANGES.choose(&mut self.rng).copied();
        let is_possible = self.has_snapshots || change != Some(Change::InstallsSnapshot);
        if is_possible && self.rng.random_ratio(4, 5) {
            return (change, max_hold);
        }
        (None, log_uniform(&mut self.rng, 2, 700))
    }

    fn add(
        &mut self,
        held: Held,
        server: usize,
        awaited: Option<Change>,
        limit: Duration,
        step: Action,
    ) {
        let since = harness::elapsed();
        self.active.push(Hold {
            held,
            server,
            awaited,
            since,
            deadline: since + limit,
            step_index: record::record_action(step),
        });
    }

    /// Schedules the release of the holds that were waiting for this change of `server`.
    fn notify(&mut self, server: usize, change: Change) {
        let now = harness::elapsed();
        for hold in &mut self.active {
            let is_awaited = hold.server == server && hold.awaited == Some(change);
            // Sometimes a hold waits for the next such change instead.
            if !is_awaited || self.rng.random_ratio(1, 5) {
                continue;
            }
            let delay = if change == Change::Replies || self.rng.random_ratio(1, 3) {
                Duration::ZERO
            } else {
                log_uniform(&mut self.rng, 1, 150)
            };
            hold.awaited = None;
            hold.deadline = hold.deadline.min(now + delay);
        }
    }
}

struct Hold {
    held: Held,
    /// The server that receives the message, or whose code the thread is running.
    server: usize,
    awaited: Option<Change>,
    since: Duration,
    deadline: Duration,
    /// The index of the hold's step in the recording.
    step_index: usize,
}

enum Held {
    Message(Message),
    /// The simulated thread with this ID.
    Thread(usize),
}

impl Hold {
    fn is_thread(&self) -> bool {
        matches!(self.held, Held::Thread(_))
    }

    fn release(self) {
        let duration = harness::elapsed() - self.since;
        record::set_action_duration(self.step_index, duration);
        match self.held {
            Held::Message(message) => message.deliver(),
            Held::Thread(thread) => harness::release_thread(thread),
        }
    }
}

/// Returns a random time in a range of milliseconds. Short times are as common as long ones.
pub(crate) fn log_uniform(rng: &mut impl RngExt, min_millis: u32, max_millis: u32) -> Duration {
    let ratio = f64::from(max_millis) / f64::from(min_millis);
    Duration::from_secs_f64(f64::from(min_millis) * ratio.powf(rng.random()) / 1000.0)
}
