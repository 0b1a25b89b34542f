//! Concentrates the holds on one server while the nemesis provokes a change on that server.
//!
//! Holds that are spread over the whole run rarely meet the change that they wait for. With a
//! target, one election or snapshot tests several places in the code at once.

use super::changes::Change;
use harness::PointVisit;
use rand::RngExt;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use std::collections::BTreeSet;

/// The probabilities of holding a thread at a point where it reacquires a lock. Each target gets
/// one of them.
const REACQUIRE_PROBABILITY_CHOICES: [f64; 3] = [0.3, 0.6, 0.9];

/// The same for the other points that are in use in the trial.
const OTHER_POINT_PROBABILITY_CHOICES: [f64; 3] = [0.0, 0.0, 0.08];

/// The same for each message that is sent to the server.
const MESSAGE_PROBABILITY_CHOICES: [f64; 4] = [0.0, 0.0, 0.0, 0.3];

/// No more messages are held for one target than this.
const MAX_HELD_MESSAGES: usize = 3;

/// A server, and the change that is about to happen to it.
pub(super) struct Target {
    pub(super) server: usize,
    pub(super) change: Change,
    reacquire_probability: f64,
    other_point_probability: f64,
    message_probability: f64,
    /// Each point gets one chance, so that a rarely reached one is as likely to be used as any.
    visited_points: BTreeSet<usize>,
    held_message_count: usize,
}

impl Target {
    pub(super) fn new(server: usize, change: Change, rng: &mut StdRng) -> Target {
        let mut pick = |choices: &[f64]| choices.choose(rng).copied().unwrap_or_default();
        Target {
            server,
            change,
            reacquire_probability: pick(&REACQUIRE_PROBABILITY_CHOICES),
            other_point_probability: pick(&OTHER_POINT_PROBABILITY_CHOICES),
            message_probability: pick(&MESSAGE_PROBABILITY_CHOICES),
            visited_points: BTreeSet::new(),
            held_message_count: 0,
        }
    }

    /// Decides whether to hold a thread of the server.
    pub(super) fn select_thread(&mut self, visit: PointVisit, rng: &mut StdRng) -> bool {
        let probability = if visit.is_reacquire {
            self.reacquire_probability
        } else {
            self.other_point_probability
        };
        self.visited_points.insert(visit.point) && rng.random_bool(probability)
    }

    /// Decides whether to hold a message that is sent to the server.
    pub(super) fn select_message(&mut self, rng: &mut StdRng) -> bool {
        let is_selected = self.held_message_count < MAX_HELD_MESSAGES
            && rng.random_bool(self.message_probability);
        self.held_message_count += usize::from(is_selected);
        is_selected
    }
}
