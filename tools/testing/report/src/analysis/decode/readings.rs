//! Decides which readings remain possible. A *reading* is a guess, such as "`era` is the term".
//!
//! A wrong reading can fit a run more often than the true one does, so the best fit never wins. All
//! plausible readings are kept, and a value is known only where they agree.

/// How many messages confirm and refute one reading.
#[derive(Clone, Copy, Default)]
pub(super) struct Evidence {
    pub(super) confirmations: usize,
    /// The messages that no correct solution could have sent, if the reading is true.
    pub(super) refutations: usize,
}

impl Evidence {
    /// Counts the messages that confirm a reading, and takes all others to refute it.
    pub(super) fn count(fits: impl IntoIterator<Item = bool>) -> Evidence {
        let mut evidence = Evidence::default();
        for fits in fits {
            evidence.confirmations += usize::from(fits);
            evidence.refutations += usize::from(!fits);
        }
        evidence
    }
}

/// Returns the readings that may be true.
///
/// Suppose that reading A fits 10 messages and contradicts none. It stays, and so does any other
/// that fits some and contradicts none. B fits 12 and contradicts 1. It stays too, because a bug
/// may have sent that message. C fits 9 and contradicts 1, so it is dropped for fitting less often
/// than A. A reading that contradicts as many messages as it fits is always dropped.
pub(super) fn plausible_readings<T>(readings: impl IntoIterator<Item = (T, Evidence)>) -> Vec<T> {
    let readings = Vec::from_iter(readings);
    let unrefuted = readings.iter().filter(|(_, one)| one.refutations == 0);
    let best_unrefuted = unrefuted.map(|(_, one)| one.confirmations).max();
    let is_plausible = |one: &Evidence| {
        one.confirmations > one.refutations
            && (one.refutations == 0 || Some(one.confirmations) >= best_unrefuted)
    };
    let plausible = readings.into_iter().filter(|(_, one)| is_plausible(one));
    plausible.map(|(reading, _)| reading).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_count_rules_out_an_unrefuted_reading() {
        // Each pair has the confirmations and the refutations of a reading.
        for (case, first, second, expected) in [
            ("a far better fit", (1, 0), (99, 0), "ab"),
            ("a rival without support", (9, 0), (0, 0), "a"),
            ("a refuted rival", (9, 0), (8, 1), "a"),
            ("perhaps a bug", (9, 0), (9, 1), "ab"),
            ("certainly a bug", (9, 1), (3, 7), "a"),
        ] {
            let to_evidence = |(confirmations, refutations)| Evidence {
                confirmations,
                refutations,
            };
            let readings = [('a', to_evidence(first)), ('b', to_evidence(second))];
            let plausible = String::from_iter(plausible_readings(readings));
            assert_eq!(plausible, expected, "{case}");
        }
    }
}
