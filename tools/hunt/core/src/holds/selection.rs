//! Selects the messages and threads to hold. The rarer a kind of message or a preemption point is,
//! the more likely each occurrence is to be selected.

use harness::PointVisit;
use labrpc::Message;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::collections::BTreeMap;

// Each trial picks one value from each list.

/// Roughly the fraction of messages that are held.
const MESSAGE_RATE_CHOICES: [f64; 4] = [0.0, 0.01, 0.02, 0.05];

/// Roughly the number of long thread holds per second.
const THREAD_RATE_CHOICES: [f64; 5] = [0.0, 1.0, 2.0, 2.0, 4.0];

/// One in this many of the points at which a thread reacquires a lock is used.
const REACQUIRE_POINT_ODDS_CHOICES: [u32; 3] = [1, 2, 2];

/// One in this many of the other points is used.
const OTHER_POINT_ODDS_CHOICES: [u32; 2] = [5, 20];

/// Each kind of message gets one of these weights.
const MESSAGE_WEIGHT_CHOICES: [f64; 4] = [0.0, 1.0, 1.0, 3.0];

/// What a thread learned under a lock may be stale when it reacquires the lock, so such points get
/// this many times the usual share of the holds.
const REACQUIRE_WEIGHT: f64 = 3.0;

const SHORT_HOLDS_PER_LONG_HOLD: f64 = 6.0;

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
    /// Whether the message revealed a change of its sender.
    is_news: bool,
    /// A rough summary of the payload.
    shape: u32,
}

/// How often something has occurred, and its weight in this trial. Weight 0 means never to hold it.
struct Tally {
    count: f64,
    weight: f64,
}

pub(super) struct Selector {
    message_rate: f64,
    thread_rate: f64,
    reacquire_point_odds: u32,
    other_point_odds: u32,
    message_kinds: BTreeMap<MessageKind, Tally>,
    message_count: f64,
    points: BTreeMap<usize, Tally>,
    total_point_weight: f64,
}

impl Selector {
    pub(super) fn new(rng: &mut StdRng) -> Selector {
        Selector {
            message_rate: pick(&MESSAGE_RATE_CHOICES, rng),
            thread_rate: pick(&THREAD_RATE_CHOICES, rng),
            reacquire_point_odds: pick(&REACQUIRE_POINT_ODDS_CHOICES, rng),
            other_point_odds: pick(&OTHER_POINT_ODDS_CHOICES, rng),
            message_kinds: BTreeMap::new(),
            message_count: 0.0,
            points: BTreeMap::new(),
            total_point_weight: 0.0,
        }
    }

    pub(super) fn selects_message(
        &mut self,
        rng: &mut StdRng,
        message: &Message,
        method: &str,
        is_news: bool,
    ) -> bool {
        let kind = MessageKind {
            method: method.to_string(),
            is_reply: message.is_reply(),
            is_news,
            shape: payload_shape(message),
        };
        let tally = self.message_kinds.entry(kind).or_insert_with(|| Tally {
            count: 0.0,
            weight: pick(&MESSAGE_WEIGHT_CHOICES, rng),
        });
        tally.count += 1.0;
        self.message_count += 1.0;
        // The constants keep the first few messages from all counting as rare.
        let rarity = ((self.message_count + 50.0) / (tally.count + 5.0) / 4.0).sqrt();
        rng.random_bool((self.message_rate * tally.weight * rarity).min(0.5))
    }

    /// Whether a thread may ever be held at this point in this trial.
    pub(super) fn uses_point(&mut self, rng: &mut StdRng, visit: PointVisit) -> bool {
        // Holding a thread that has a lock usually just pauses the whole server. But a service may
        // hold its own lock while it releases and reacquires Raft's.
        if visit.holds_lock && !visit.is_reacquire {
            return false;
        }
        let tally = self.points.entry(visit.point).or_insert_with(|| {
            let (odds, weight) = if visit.is_reacquire {
                (self.reacquire_point_odds, REACQUIRE_WEIGHT)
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
        let holds_per_second = self.thread_rate * tally.weight / self.total_point_weight.max(12.0);
        let visits_per_second = (tally.count + 2.0) / (harness::elapsed().as_secs_f64() + 1.0);
        let long_probability = (holds_per_second / visits_per_second).min(0.4);
        let any_probability = (long_probability * (1.0 + SHORT_HOLDS_PER_LONG_HOLD)).min(0.7);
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

fn pick<T: Copy>(choices: &[T], rng: &mut StdRng) -> T {
    *choices.choose(rng).expect("the list is not empty")
}
