//! Decides what to hold and when to release it. All of this code runs while the simulation is off.

use super::changes::{Change, ChangeDetector};
use super::hold::{Held, Hold};
use super::selection::{HoldLength, MessageFrequency, Selector};
use super::target::Target;
use super::throttle::ClientThrottle;
use crate::random::log_uniform;
use cluster::{Action, Endpoint, Route};
use harness::{PointVisit, StallDecision, record};
use labrpc::{Fate, Message};
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::time::Duration;

const MAX_MESSAGE_HOLD: Duration = Duration::from_millis(2500);

/// The longest hold of a thread. It must stay below the checkers' `MAX_REACTION_TIME`, or they
/// would blame the solution for a stall that the hunt caused.
const MAX_THREAD_HOLD: Duration = Duration::from_millis(1000);

const MAX_HELD_THREADS: usize = 5;

/// Provoking a change takes about this long, so it is pointless for a hold that ends sooner.
const MIN_TIME_TO_PROVOKE: Duration = Duration::from_millis(250);

/// The changes that a long hold may wait for, with their weights.
const AWAITED_CHANGES: [(Change, u32); 5] = [
    (Change::BecomesLeader, 2),
    (Change::OtherBecomesLeader, 2),
    (Change::FollowsNewLeader, 4),
    (Change::Votes, 1),
    (Change::InstallsSnapshot, 10),
];

/// What to do after a message has been sent. It is decided while the simulation is off, and carried
/// out while it is on.
#[derive(Default)]
pub(super) struct Reaction {
    pub(super) has_moved_deadline: bool,
    pub(super) to_deliver: Vec<Message>,
    pub(super) to_drop: Option<Message>,
    pub(super) selected: Option<SelectedMessage>,
}

/// A message that is about to be held.
pub(super) struct SelectedMessage {
    pub(super) message: Message,
    pub(super) route: Route,
    /// Whether the sender's call fails at once, as if it had timed out.
    pub(super) fails_call: bool,
    /// The server and its change to wait for. If this is `None`, the wait is chosen at random.
    pub(super) awaited: Option<(usize, Change)>,
}

/// The nemesis's request to hold the next message on a route.
pub(super) struct HoldOrder {
    pub(super) route: Route,
    /// See [`SelectedMessage::awaited`].
    pub(super) awaited: Option<(usize, Change)>,
}

/// The holds of a trial, and everything that decides about further ones.
pub(super) struct Holds {
    rng: StdRng,
    detector: ChangeDetector,
    selector: Selector,
    pub(super) throttle: ClientThrottle,
    has_snapshots: bool,
    pub(super) is_enabled: bool,
    pub(super) active: Vec<Hold>,
    pub(super) orders: Vec<HoldOrder>,
    pub(super) target: Option<Target>,
}

impl Holds {
    pub(super) fn new(server_count: usize, has_snapshots: bool) -> Holds {
        let mut rng = StdRng::seed_from_u64(rand::random());
        Holds {
            detector: ChangeDetector::new(server_count),
            selector: Selector::new(&mut rng),
            throttle: ClientThrottle::new(server_count),
            rng,
            has_snapshots,
            is_enabled: false,
            active: Vec::new(),
            orders: Vec::new(),
            target: None,
        }
    }

    pub(super) fn set_target(&mut self, server: usize, change: Change) {
        self.target = Some(Target::new(server, change, &mut self.rng));
    }

    pub(super) fn end_target(&mut self) {
        if let Some(target) = self.target.take() {
            self.notify(target.server, Change::Progresses);
        }
    }

    pub(super) fn pick_awaited_change(&mut self) -> Option<(usize, Change)> {
        let earliest_deadline = harness::elapsed() + MIN_TIME_TO_PROVOKE;
        let weight = |hold: &Hold| match hold.awaited {
            None | Some(Change::Replies | Change::Progresses) => 0,
            _ if hold.deadline < earliest_deadline => 0,
            _ if hold.is_thread() => 8,
            _ => 1,
        };
        let hold = self.active.choose_weighted(&mut self.rng, weight).ok()?;
        Some((hold.server, hold.awaited?))
    }

    pub(super) fn react_to_message(
        &mut self,
        message: Message,
        route: Route,
        method: &str,
    ) -> Reaction {
        let mut reaction = Reaction::default();
        let is_reply = message.is_reply();
        let changes = self.detector.observe(route, method, is_reply);
        for (server, change) in &changes {
            reaction.has_moved_deadline |= self.notify(*server, *change);
        }
        if !changes.is_empty() {
            reaction.to_deliver = self.throttle.reset();
        }
        if !self.is_enabled {
            reaction.to_deliver.push(message);
            return reaction;
        }
        let Some(message) = self.throttle.admit(message, route) else {
            return reaction;
        };

        let reveals_change = changes.iter().any(|(_, change)| *change != Change::Replies);
        let frequency =
            self.selector
                .count_message(&mut self.rng, &message, method, reveals_change);
        let order = self.take_order(route, frequency);
        let rng = &mut self.rng;
        if order.is_none() && !self.selector.selects_message(rng, frequency) {
            reaction.to_deliver.push(message);
            return reaction;
        }
        // A client has no changes to wait for, so a reply to it is always lost instead.
        if route.to == Endpoint::Client || (is_reply && order.is_none() && rng.random_ratio(1, 4)) {
            record::record_action(Action::Decide(route.from, route.to, Fate::Lost));
            reaction.to_drop = Some(message);
            return reaction;
        }
        reaction.selected = Some(SelectedMessage {
            message,
            route,
            // A client retries only after its call has failed.
            fails_call: !is_reply && (route.from == Endpoint::Client || rng.random()),
            awaited: order.and_then(|order| order.awaited),
        });
        reaction
    }

    /// Returns an order to hold the current message on `route`, if the nemesis has left one, or if
    /// the target selects the message.
    fn take_order(&mut self, route: Route, frequency: MessageFrequency) -> Option<HoldOrder> {
        if let Some(position) = self.orders.iter().position(|order| order.route == route) {
            return Some(self.orders.remove(position));
        }
        let target = self.target.as_mut()?;
        let is_selected = target.select_message(route, frequency, &mut self.rng);
        is_selected.then_some(HoldOrder {
            route,
            awaited: Some((target.server, target.change)),
        })
    }

    /// Holds a message, or gives it back if nothing may be held.
    pub(super) fn hold_message(&mut self, selected: SelectedMessage) -> Option<Message> {
        let SelectedMessage { message, route, .. } = selected;
        let (Endpoint::Server(receiver), true) = (route.to, self.is_enabled) else {
            return Some(message);
        };
        let server = selected.awaited.map_or(receiver, |(server, _)| server);
        let (awaited, limit) = match selected.awaited {
            Some((_, change)) => (Some(change), MAX_MESSAGE_HOLD),
            None => self.choose_long_wait(MAX_MESSAGE_HOLD),
        };
        let fate = if selected.fails_call {
            Fate::GivenUp(limit)
        } else {
            Fate::Late(limit)
        };
        let step = Action::Decide(route.from, route.to, fate);
        self.add(Held::Message(message), server, awaited, limit, step);
        None
    }

    pub(super) fn react_to_visit(&mut self, visit: PointVisit) -> StallDecision {
        if !self.selector.uses_point(&mut self.rng, visit) {
            return StallDecision::Never;
        }
        let length = self.selector.select_thread(&mut self.rng, visit);
        if length.is_none() && self.target.is_none() {
            return StallDecision::NotNow;
        }
        let held_threads = self.active.iter().filter(|hold| hold.is_thread());
        let has_room = held_threads.count() < MAX_HELD_THREADS;
        let Some(server) = harness::running_server().filter(|_| has_room) else {
            return StallDecision::NotNow;
        };
        let mut targeted_change = None;
        if let Some(target) = &mut self.target
            && target.server == server
            && target.select_thread(visit, &mut self.rng)
        {
            targeted_change = Some(target.change);
        }
        let (awaited, limit) = match (targeted_change, length) {
            (Some(change), _) => (Some(change), MAX_THREAD_HOLD),
            // Other holds would get in the way of the change that the target is waiting for.
            (None, _) if self.target.is_some() => return StallDecision::NotNow,
            (None, Some(HoldLength::Long)) => self.choose_long_wait(MAX_THREAD_HOLD),
            (None, Some(HoldLength::Short)) => {
                (Some(Change::Replies), log_uniform(&mut self.rng, 3, 50))
            }
            (None, None) => return StallDecision::NotNow,
        };
        let step = Action::Stall(server, limit);
        self.add(Held::Thread(visit.thread), server, awaited, limit, step);
        StallDecision::StallFor(limit)
    }

    /// Chooses a change that can happen in this trial.
    pub(super) fn choose_change(&mut self) -> Change {
        let weight = |(change, weight): &(Change, u32)| match change {
            Change::InstallsSnapshot if !self.has_snapshots => 0,
            _ => *weight,
        };
        let (change, _) = AWAITED_CHANGES
            .choose_weighted(&mut self.rng, weight)
            .expect("some changes are always possible");
        *change
    }

    /// Chooses the change to wait for, if any, and the time after which to stop waiting.
    fn choose_long_wait(&mut self, max_hold: Duration) -> (Option<Change>, Duration) {
        if self.rng.random_ratio(7, 10) {
            return (Some(self.choose_change()), max_hold);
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
        let step_index = record::record_action(step);
        // This rounds the duration, which is shown if the run fails before the hold ends.
        record::set_action_duration(step_index, limit);
        self.active.push(Hold {
            held,
            server,
            awaited,
            since,
            limit,
            deadline: since + limit,
            step_index,
        });
    }

    /// Schedules the release of the holds that were waiting for this change of `server`.
    /// Returns whether there were any.
    fn notify(&mut self, server: usize, change: Change) -> bool {
        let now = harness::elapsed();
        let mut has_moved_deadline = false;
        for hold in &mut self.active {
            let is_awaited = hold.server == server && hold.awaited == Some(change);
            // Sometimes a hold waits for the next such change instead.
            if !is_awaited || self.rng.random_ratio(1, 5) {
                continue;
            }
            let delay = if change == Change::Replies || self.rng.random() {
                Duration::ZERO
            } else {
                log_uniform(&mut self.rng, 1, 150)
            };
            hold.awaited = None;
            hold.deadline = hold.deadline.min(now + delay);
            has_moved_deadline = true;
        }
        has_moved_deadline
    }
}
