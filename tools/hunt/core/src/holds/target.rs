//! Concentrates the holds on one server while the nemesis provokes a change on that server.
//!
//! Holds that are spread over the whole run rarely meet the change that they wait for. With a
//! target, one election or snapshot tests several places in the code at once.

use super::changes::Change;
use super::selection::MessageFrequency;
use crate::random::pick;
use cluster::{Endpoint, Route};
use harness::PointVisit;
use rand::RngExt;
use rand::rngs::StdRng;
use std::collections::BTreeSet;

/// The probabilities of holding a thread at a point where it reacquires a lock. Each target gets
/// one of them.
const REACQUIRE_PROBABILITY_CHOICES: [f64; 3] = [0.3, 0.5, 0.8];

/// The same for the other points that are in use in the trial.
const OTHER_POINT_PROBABILITY_CHOICES: [f64; 3] = [0.0, 0.0, 0.1];

/// The same for a message of a common kind. Rare kinds are held more often.
const MESSAGE_PROBABILITY_CHOICES: [f64; 4] = [0.0, 0.0, 0.05, 0.15];

/// No more messages are held for one target than this.
const MAX_HELD_MESSAGES: usize = 3;

/// A server, and the change that is about to happen to it.
pub(super) struct Target {
    pub(super) server: usize,
    pub(super) change: Change,
    reacquire_probability: f64,
    other_point_probability: f64,
    message_probability: f64,
    /// The points that a thread has already reached. Only the first visit to each can be held, so
    /// that a rare point is as likely to be used as a common one.
    visited_points: BTreeSet<usize>,
    /// The kinds of messages that have already been seen. Only the first of each kind can be held.
    seen_message_kinds: BTreeSet<usize>,
    held_message_count: usize,
}

impl Target {
    pub(super) fn new(server: usize, change: Change, rng: &mut StdRng) -> Target {
        Target {
            server,
            change,
            reacquire_probability: pick(&REACQUIRE_PROBABILITY_CHOICES, rng),
            other_point_probability: pick(&OTHER_POINT_PROBABILITY_CHOICES, rng),
            message_probability: pick(&MESSAGE_PROBABILITY_CHOICES, rng),
            visited_points: BTreeSet::new(),
            seen_message_kinds: BTreeSet::new(),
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

    /// Decides whether to hold a message. Only those between the server and its peers, and clients'
    /// requests to it, are considered.
    pub(super) fn select_message(
        &mut self,
        route: Route,
        frequency: MessageFrequency,
        rng: &mut StdRng,
    ) -> bool {
        let server = Endpoint::Server(self.server);
        let is_relevant =
            route.to == server || (route.from == server && route.to != Endpoint::Client);
        if !is_relevant || self.held_message_count == MAX_HELD_MESSAGES {
            return false;
        }
        let probability = (self.message_probability * frequency.rarity).min(0.7);
        let is_selected =
            self.seen_message_kinds.insert(frequency.kind_id) && rng.random_bool(probability);
        self.held_message_count += usize::from(is_selected);
        is_selected
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rand::SeedableRng;

    /// Returns how often each of the messages is held by 100 targets for server 0. A message is
    /// given by its sender, its receiver and its kind.
    fn count_holds<const N: usize>(messages: [(Endpoint, Endpoint, usize); N]) -> [usize; N] {
        let rng = &mut StdRng::seed_from_u64(1);
        let mut counts = [0; N];
        for _ in 0..100 {
            let mut target = Target::new(0, Change::Progresses, rng);
            for ((from, to, kind_id), count) in messages.into_iter().zip(&mut counts) {
                let frequency = MessageFrequency {
                    kind_id,
                    rarity: 10.0,
                    weight: 1.0,
                };
                *count += usize::from(target.select_message(Route { from, to }, frequency, rng));
            }
        }
        counts
    }

    #[test]
    fn the_first_message_of_each_kind_to_or_from_the_server_may_be_held() {
        let server = Endpoint::Server;
        let counts = count_holds([
            (server(1), server(2), 0),
            (server(0), Endpoint::Client, 0),
            (server(1), server(0), 0),
            (server(1), server(0), 0),
            (server(0), server(1), 1),
        ]);
        assert_eq!(
            counts.map(|count| count > 0),
            [false, false, true, false, true]
        );
    }
}
