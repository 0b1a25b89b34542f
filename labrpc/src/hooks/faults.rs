//! Faults that the Go lab's network does not have: latency, thread stalls, and hooks that let a
//! test intercept individual messages.
//!
//! Simulated tests turn these on. This file defines them, and `rpc_hooks.rs` applies them.

use rand::{Rng, RngExt};
use std::ops::RangeInclusive;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// Settings for message latency, and for random thread stalls during an RPC.
///
/// They apply alongside the delays of an unreliable or reordering network. The default is no
/// latency and no stalls, as in Go.
#[derive(Clone, Debug, Default)]
pub struct Latency {
    /// The range from which a message's latency is normally drawn. It applies to every message
    /// that the network does not already delay. An unreliable network already delays requests,
    /// and long reordering delays some replies.
    pub usual: Option<RangeInclusive<Duration>>,
    /// Makes some messages unusually slow. With `Some((n, max))`, one message in `n` has a random
    /// latency of up to `max` instead of the usual latency.
    pub stragglers: Option<(u32, Duration)>,
    /// Makes threads stall at random during an RPC, as if they had been preempted. With
    /// `Some((n, max))`, a stall lasts up to `max`. A stall occurs with probability `1/n` at each
    /// of three points: before the caller encodes the arguments, before the handler runs, and
    /// before the handler's reply is sent.
    pub stalls: Option<(u32, Duration)>,
}

impl Latency {
    /// Samples the latency of one message. Returns `None` if it is delivered immediately.
    pub(crate) fn sample_message_delay(&self, rng: &mut impl Rng) -> Option<Duration> {
        if let Some((one_in, max)) = self.stragglers
            && let Some(delay) = sample_rare_delay(rng, one_in, max)
        {
            return Some(delay);
        }
        let usual = self.usual.clone()?;
        Some(rng.random_range(usual))
    }

    /// Samples how long a thread stalls. Returns `None` if it does not stall this time.
    pub(crate) fn sample_stall(&self, rng: &mut impl Rng) -> Option<Duration> {
        let (one_in, max) = self.stalls?;
        sample_rare_delay(rng, one_in, max)
    }
}

/// Returns a random delay of up to `max` with probability `1/one_in`, and otherwise `None`.
fn sample_rare_delay(rng: &mut impl Rng, one_in: u32, max: Duration) -> Option<Duration> {
    if rng.random_ratio(1, one_in) {
        Some(rng.random_range(Duration::ZERO..=max))
    } else {
        None
    }
}

/// A message that has just been sent, as reported to the hook of
/// [`Network::on_departure`](crate::Network::on_departure).
///
/// Unless the network loses the message, it will arrive even if its sender crashes now.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Departure<'a> {
    /// A client sent a request.
    Request {
        /// The name of the client's endpoint.
        end: &'a str,
    },
    /// A server sent a reply.
    Reply {
        /// The name of the server.
        server: &'a str,
    },
}

/// A test's decision to deliver, drop or delay one message. See
/// [`Network::decide_fates`](crate::Network::decide_fates).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Fate {
    /// Deliver the message as usual.
    Usual,
    /// Drop the message.
    Lost,
    /// Add this much delay to the message.
    Late(Duration),
    /// Fail the call with a timeout, but still deliver its request to the server after this much
    /// extra delay. If the message is a reply, the call does not fail and the reply is only
    /// delayed, as with [`Late`](Fate::Late).
    GivenUp(Duration),
}

impl Fate {
    /// Returns `delay` plus the extra delay of a `Late` or `GivenUp` message. In both the argument
    /// and the result, `None` means that the message is delivered immediately.
    pub(crate) fn extend_delay(self, delay: Option<Duration>) -> Option<Duration> {
        match self {
            Fate::Late(extra) | Fate::GivenUp(extra) => Some(delay.unwrap_or_default() + extra),
            Fate::Usual | Fate::Lost => delay,
        }
    }
}

/// A delay that a test can change while RPCs are reading it. It is stored in whole microseconds,
/// and zero means no delay.
#[derive(Default)]
pub(crate) struct AtomicDelay(AtomicU64);

impl AtomicDelay {
    pub(crate) fn set(&self, delay: Duration) {
        self.0.store(delay.as_micros() as u64, Ordering::Relaxed);
    }

    /// Returns a random duration between 50% and 100% of the stored delay.
    pub(crate) fn sample(&self, rng: &mut impl Rng) -> Duration {
        match self.0.load(Ordering::Relaxed) {
            0 => Duration::ZERO,
            max_micros => Duration::from_micros(rng.random_range(max_micros / 2..=max_micros)),
        }
    }

    /// Returns the delay, if one is set, and resets it to zero.
    pub(crate) fn take(&self) -> Option<Duration> {
        // Load first, so that the common case needs no atomic write.
        if self.0.load(Ordering::Relaxed) == 0 {
            return None;
        }
        Some(Duration::from_micros(self.0.swap(0, Ordering::Relaxed)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::distributions::tests::{SAMPLE_COUNT, assert_delay_distribution, assert_hit_rate};
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    #[test]
    fn the_default_latency_has_no_delays_or_stalls() {
        let rng = &mut StdRng::seed_from_u64(5);
        let latency = Latency::default();
        assert_eq!(latency.sample_message_delay(rng), None);
        assert_eq!(latency.sample_stall(rng), None);
    }

    #[test]
    fn message_delays_cover_the_usual_range() {
        let rng = &mut StdRng::seed_from_u64(5);
        let ms = Duration::from_millis;
        let latency = Latency {
            usual: Some(ms(1)..=ms(3)),
            ..Latency::default()
        };
        // Scale by ten and round. At nanosecond resolution, the bounds are almost never sampled.
        let scale = |delay: Duration| ms((delay.as_micros() as f64 / 100.0).round() as u64);
        let delays = (0..SAMPLE_COUNT).filter_map(|_| latency.sample_message_delay(rng));
        assert_delay_distribution(delays.map(scale), 10, 30, 20.0);
        assert_eq!(latency.sample_stall(rng), None);
    }

    #[test]
    fn stragglers_and_stalls_occur_at_the_configured_rate() {
        let rng = &mut StdRng::seed_from_u64(5);
        let one_in_four = Some((4, Duration::from_millis(500)));
        let with_stragglers = Latency {
            stragglers: one_in_four,
            ..Latency::default()
        };
        let with_stalls = Latency {
            stalls: one_in_four,
            ..Latency::default()
        };
        let delays: Vec<Duration> = (0..SAMPLE_COUNT)
            .filter_map(|_| with_stragglers.sample_message_delay(rng))
            .collect();
        let stalls: Vec<Duration> = (0..SAMPLE_COUNT)
            .filter_map(|_| with_stalls.sample_stall(rng))
            .collect();
        for samples in [delays, stalls] {
            assert_hit_rate(samples.len(), 0.25);
            assert!(samples.iter().max().unwrap() > &Duration::from_millis(490));
        }
        assert_eq!(with_stragglers.sample_stall(rng), None);
        assert_eq!(with_stalls.sample_message_delay(rng), None);
    }

    #[test]
    fn taking_a_delay_resets_it() {
        let delay = AtomicDelay::default();
        assert_eq!(delay.take(), None);
        delay.set(Duration::from_millis(7));
        assert_eq!(delay.take(), Some(Duration::from_millis(7)));
        assert_eq!(delay.take(), None);
    }
}
