//! The network's delay ranges and loss rates, which match those of `ProcessReq` in `labrpc.go`.

use rand::{Rng, RngExt};
use std::time::Duration;

/// Samples the delay of a request on an unreliable network, from 0 to 26 ms.
pub(crate) fn sample_request_delay(rng: &mut impl Rng) -> Duration {
    Duration::from_millis(rng.random_range(0..27))
}

/// Samples whether an unreliable network loses a message. It loses 10% of requests and 10% of
/// replies.
pub(crate) fn sample_message_loss(rng: &mut impl Rng) -> bool {
    rng.random_range(0..1000) < 100
}

/// Samples the delay of a reply under long reordering. Two replies in three are delayed by 200 to
/// 2199 ms, with short delays more likely than long ones. Returns `None` if the reply is not
/// delayed.
pub(crate) fn sample_reordering_delay(rng: &mut impl Rng) -> Option<Duration> {
    let is_reordered = rng.random_range(0..900) < 600;
    if !is_reordered {
        return None;
    }
    let max_extra_ms = 1 + rng.random_range(0..2000);
    let extra_ms = rng.random_range(0..max_extra_ms);
    Some(Duration::from_millis(200 + extra_ms))
}

/// Samples how long a call to an unreachable server takes to fail. The range is 0 to 99 ms, or 0 to
/// 6999 ms with `long_delays`.
pub(crate) fn sample_unreachable_timeout(rng: &mut impl Rng, long_delays: bool) -> Duration {
    let limit_ms = if long_delays { 7000 } else { 100 };
    Duration::from_millis(rng.random_range(0..limit_ms))
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use rand::SeedableRng;
    use rand::rngs::StdRng;

    pub(crate) const SAMPLE_COUNT: usize = 100_000;

    /// Asserts that the delays have exactly this minimum and maximum, and a mean within 2% of
    /// `mean_ms`.
    pub(crate) fn assert_delay_distribution(
        delays: impl Iterator<Item = Duration>,
        min_ms: u128,
        max_ms: u128,
        mean_ms: f64,
    ) {
        let delays_ms: Vec<u128> = delays.map(|delay| delay.as_millis()).collect();
        assert_eq!(delays_ms.iter().min(), Some(&min_ms));
        assert_eq!(delays_ms.iter().max(), Some(&max_ms));
        let measured = delays_ms.iter().sum::<u128>() as f64 / delays_ms.len() as f64;
        assert!(
            (measured / mean_ms - 1.0).abs() < 0.02,
            "mean {measured} ms, expected {mean_ms} ms"
        );
    }

    /// Asserts that the fraction `hits / SAMPLE_COUNT` differs from the expected `rate` by less
    /// than half a percentage point.
    pub(crate) fn assert_hit_rate(hits: usize, rate: f64) {
        let measured = hits as f64 / SAMPLE_COUNT as f64;
        assert!(
            (measured - rate).abs() < 0.005,
            "rate {measured}, expected {rate}"
        );
    }

    #[test]
    fn requests_are_delayed_by_0_to_26_ms() {
        let rng = &mut StdRng::seed_from_u64(1);
        let delays = (0..SAMPLE_COUNT).map(|_| sample_request_delay(rng));
        assert_delay_distribution(delays, 0, 26, 13.0);
    }

    #[test]
    fn one_message_in_ten_is_lost() {
        let rng = &mut StdRng::seed_from_u64(2);
        let losses = (0..SAMPLE_COUNT).filter(|_| sample_message_loss(rng));
        assert_hit_rate(losses.count(), 0.1);
    }

    #[test]
    fn reordering_delays_two_replies_in_three_by_at_least_200_ms() {
        let rng = &mut StdRng::seed_from_u64(3);
        let delays: Vec<Duration> = (0..SAMPLE_COUNT)
            .filter_map(|_| sample_reordering_delay(rng))
            .collect();
        assert_hit_rate(delays.len(), 2.0 / 3.0);
        // The delay is 200 + rand(1 + rand(2000)). The second term is uniform below a uniform
        // bound, so it averages a quarter of 2000.
        let total_ms = delays.iter().map(Duration::as_secs_f64).sum::<f64>() * 1e3;
        let mean_ms = total_ms / delays.len() as f64;
        assert!((mean_ms - 699.75).abs() < 10.0, "mean {mean_ms} ms");
        assert_eq!(delays.iter().min(), Some(&Duration::from_millis(200)));
        let longest = *delays.iter().max().unwrap();
        assert!(
            longest > Duration::from_millis(2100) && longest < Duration::from_millis(2200),
            "{longest:?}"
        );
    }

    #[test]
    fn timeouts_are_up_to_99_ms_or_6999_ms_with_long_delays() {
        let rng = &mut StdRng::seed_from_u64(4);
        let short = (0..SAMPLE_COUNT).map(|_| sample_unreachable_timeout(rng, false));
        assert_delay_distribution(short, 0, 99, 49.5);
        let long = (0..SAMPLE_COUNT).map(|_| sample_unreachable_timeout(rng, true));
        assert_delay_distribution(long, 0, 6999, 3499.5);
    }
}
