//! The simulator's seeded random number generator.

/// A SplitMix64 generator. It is small and fast, and the simulator does not need its output to be
/// unpredictable.
#[derive(Clone)]
pub(crate) struct Rng(u64);

impl Rng {
    /// Creates a generator. Different values of `stream` give independent sequences for one seed.
    pub(crate) fn new(seed: u64, stream: u64) -> Rng {
        let mut rng = Rng(seed ^ stream.wrapping_mul(0xd1b5_4a32_d192_ed03));
        rng.next_u64();
        rng
    }

    pub(crate) fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let z = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    /// Returns a random number in `0..bound`. `bound` must not be 0.
    pub(crate) fn next_below(&mut self, bound: u64) -> u64 {
        ((u128::from(self.next_u64()) * u128::from(bound)) >> 64) as u64
    }

    /// Returns true with probability 1/`n`.
    pub(crate) fn one_in(&mut self, n: u64) -> bool {
        self.next_below(n) == 0
    }

    /// Returns a random element of `values`, which must not be empty.
    pub(crate) fn pick(&mut self, values: &[u64]) -> u64 {
        values[self.next_below(values.len() as u64) as usize]
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_are_uniform_below_the_bound_and_streams_differ() {
        let mut stream_1 = Rng::new(7, 1);
        let mut stream_2 = Rng::new(7, 2);
        let mut counts = [0; 5];
        for _ in 0..5000 {
            counts[stream_1.next_below(5) as usize] += 1;
        }
        assert!(
            counts.iter().all(|count| (900..1100).contains(count)),
            "{counts:?}"
        );
        assert_ne!(stream_1.next_u64(), stream_2.next_u64());
        assert_eq!(Rng::new(7, 1).next_u64(), Rng::new(7, 1).next_u64());
    }
}
