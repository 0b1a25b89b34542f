//! Answers "what was the highest value by this time?" without a scan of the recording.
//!
//! A checker that scanned all RPCs for each RPC would take minutes on a runaway run.

use std::time::Duration;

/// The times at which a value reached a new maximum.
#[derive(Default)]
pub(crate) struct RunningMax<T>(Vec<(Duration, T)>);

impl<T: Copy + Ord> RunningMax<T> {
    /// Takes values with their times, in any order.
    pub(crate) fn new(mut values: Vec<(Duration, T)>) -> RunningMax<T> {
        values.sort_unstable_by_key(|(at, _)| *at);
        values.dedup_by(|(_, later), (_, highest)| later <= highest);
        RunningMax(values)
    }

    /// Returns the highest value up to and including `time`.
    pub(crate) fn by(&self, time: Duration) -> Option<T> {
        let count = self.0.partition_point(|(at, _)| *at <= time);
        self.0[..count].last().map(|(_, value)| *value)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lower_values_do_not_hide_an_earlier_maximum() {
        let values = [(4, 6), (1, 7), (5, 9), (5, 8), (2, 3)];
        let max = RunningMax::new(values.map(|(at, n)| (Duration::from_secs(at), n)).to_vec());
        let results = [0, 1, 4, 5].map(|at| max.by(Duration::from_secs(at)));
        assert_eq!(results, [None, Some(7), Some(7), Some(9)]);
    }
}
