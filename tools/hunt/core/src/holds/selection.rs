//! Selects the messages and threads to hold. The rarer a kind of message or a preemption point is,
//! the more likely each occurrence is to be selected.

use crate::random::pick;
use harness::PointVisit;
use labrpc::{Message, TaskName};
use rand::RngExt;
use rand::rngs::StdRng;
use std::collections::BTreeMap;

// Each trial picks one value from each list. A "point" is a preemption point, which is a place in
// the code at which the simulator can stall a thread.

/// Roughly the fraction of messages that are held.
const MESSAGE_RATE_CHOICES: [f64; 4] = [0.0, 0.02, 0.04, 0.08];

/// Roughly the number of long thread holds per second.
const LONG_HOLD_RATE_CHOICES: [f64; 4] = [0.0, 0.0, 2.0, 3.0];

/// Roughly the number of short thread holds per second.
const SHORT_HOLD_RATE_CHOICES: [f64; 4] = [5.0, 20.0, 20.0, 60.0];

/// Of the points at which a thread may have stale data, one in this many can hold threads.
const STALE_POINT_ODDS_CHOICES: [u32; 3] = [1, 2, 2];

/// Of the other points, one in this many can hold threads.
const OTHER_POINT_ODDS_CHOICES: [u32; 2] = [5, 20];

/// Each kind of message gets one of these weights.
const MESSAGE_WEIGHT_CHOICES: [f64; 4] = [0.0, 1.0, 1.0, 3.0];

/// A point at which a thread may have stale data gets this many times the usual share of the holds.
const STALE_POINT_WEIGHT: f64 = 3.0;

#[derive(Clone, Copy)]
pub(super) enum HoldLength {
    /// Until the server has handled a request.
    Short,
    /// Until the server has changed.
    Long,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct MessageKind {
    method: String,
    is_reply: bool,
    /// Whether the message revealed a [`Change`](super::Change) other than a plain reply.
    reveals_change: bool,
    /// A rough summary of the payload.
    shape: u32,
}

/// How often something has occurred, and its weight in this trial. Weight 0 means never to hold it.
struct Tally {
    count: f64,
    weight: f64,
}

/// The kind of a message, and how common that kind has been so far.
#[derive(Clone, Copy)]
pub(super) struct MessageFrequency {
    /// A number that is the same for all messages of the kind.
    pub(super) kind_id: usize,
    /// This is 1 for a kind that makes up a quarter of all messages, and higher for rarer ones.
    pub(super) rarity: f64,
    /// The kind's weight in this trial. See [`MESSAGE_WEIGHT_CHOICES`].
    pub(super) weight: f64,
}

pub(super) struct Selector {
    message_rate: f64,
    long_hold_rate: f64,
    short_hold_rate: f64,
    stale_point_odds: u32,
    other_point_odds: u32,
    /// The ID and the tally of each kind of message.
    message_kinds: BTreeMap<MessageKind, (usize, Tally)>,
    message_count: f64,
    points: BTreeMap<usize, Tally>,
    total_point_weight: f64,
}

impl Selector {
    pub(super) fn new(rng: &mut StdRng) -> Selector {
        Selector {
            message_rate: pick(&MESSAGE_RATE_CHOICES, rng),
            long_hold_rate: pick(&LONG_HOLD_RATE_CHOICES, rng),
            short_hold_rate: pick(&SHORT_HOLD_RATE_CHOICES, rng),
            stale_point_odds: pick(&STALE_POINT_ODDS_CHOICES, rng),
            other_point_odds: pick(&OTHER_POINT_ODDS_CHOICES, rng),
            message_kinds: BTreeMap::new(),
            message_count: 0.0,
            points: BTreeMap::new(),
            total_point_weight: 0.0,
        }
    }

    /// Counts a message, and returns its kind and how rare that is.
    pub(super) fn count_message(
        &mut self,
        rng: &mut StdRng,
        message: &Message,
        method: &str,
        reveals_change: bool,
    ) -> MessageFrequency {
        let kind = MessageKind {
            method: method.to_string(),
            is_reply: message.is_reply(),
            reveals_change,
            shape: payload_shape(message),
        };
        let next_id = self.message_kinds.len();
        let (kind_id, tally) = self.message_kinds.entry(kind).or_insert_with(|| {
            let weight = pick(&MESSAGE_WEIGHT_CHOICES, rng);
            (next_id, Tally { count: 0.0, weight })
        });
        tally.count += 1.0;
        self.message_count += 1.0;
        MessageFrequency {
            kind_id: *kind_id,
            // The constants keep the first few messages from all counting as rare.
            rarity: ((self.message_count + 50.0) / (tally.count + 5.0) / 4.0).sqrt(),
            weight: tally.weight,
        }
    }

    pub(super) fn selects_message(&self, rng: &mut StdRng, frequency: MessageFrequency) -> bool {
        rng.random_bool((self.message_rate * frequency.weight * frequency.rarity).min(0.5))
    }

    /// Whether a thread may ever be held at this point in this trial.
    pub(super) fn uses_point(&mut self, rng: &mut StdRng, visit: PointVisit) -> bool {
        // Holding a thread that has a lock usually just pauses the whole server. But a service may
        // hold its own lock while it releases and reacquires Raft's.
        if visit.holds_lock && !visit.is_reacquire {
            return false;
        }
        let tally = self.points.entry(visit.point).or_insert_with(|| {
            let (odds, weight) = if may_have_stale_data(visit) {
                (self.stale_point_odds, STALE_POINT_WEIGHT)
            } else {
                (self.other_point_odds, 1.0)
            };
            let weight = if rng.random_ratio(1, odds) {
                weight
            } else {
                0.0
            };
            self.total_point_weight += weight;
            Tally { count: 0.0, weight }
        });
        tally.weight > 0.0 || visit.is_reacquire
    }

    /// Decides whether to hold a thread at a point that is in use, and for how long.
    pub(super) fn select_thread(
        &mut self,
        rng: &mut StdRng,
        visit: PointVisit,
    ) -> Option<HoldLength> {
        let tally = self.points.get_mut(&visit.point)?;
        tally.count += 1.0;
        let share = tally.weight / self.total_point_weight.max(12.0);
        let visits_per_second = (tally.count + 2.0) / (harness::elapsed().as_secs_f64() + 1.0);
        let long_probability = (self.long_hold_rate * share / visits_per_second).min(0.4);
        let short_probability = self.short_hold_rate * share / visits_per_second;
        let any_probability = (long_probability + short_probability).min(0.7);
        let draw: f64 = rng.random();
        if draw < long_probability {
            Some(HoldLength::Long)
        } else if draw < any_probability {
            Some(HoldLength::Short)
        } else {
            None
        }
    }
}

/// Summarizes a reply by which of its first bytes are zero, which separates acceptances from
/// rejections. Summarizes a request by the magnitude of its length.
fn payload_shape(message: &Message) -> u32 {
    let payload = message.payload();
    if !message.is_reply() {
        return payload.len().max(1).ilog2() / 2;
    }
    let first_bytes = payload.iter().take(7);
    first_bytes.fold(0, |bits, byte| bits << 1 | u32::from(*byte == 0))
}

/// Whether the thread may be about to act on something that it read under an earlier lock. That is
/// likely if it reacquires a lock, or takes its first one since it was spawned or woke up.
///
/// An RPC handler's first lock does not count, because holding its request has the same effect.
fn may_have_stale_data(visit: PointVisit) -> bool {
    let is_handler = || matches!(labrpc::current_task(), Some(TaskName::Handler { .. }));
    visit.is_reacquire || (visit.is_first_acquire && !is_handler())
}
