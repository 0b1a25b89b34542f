//! Numbers the locations of preemption points in the order of their first visits.

use std::sync::atomic::{AtomicU16, AtomicU64, Ordering::Relaxed};

/// All numbers are below this limit. A typical program has a few hundred points.
pub(super) const POINT_NUMBER_COUNT: usize = 1 << 12;

const SLOT_COUNT: usize = 2 * POINT_NUMBER_COUNT;

/// A hash table with linear probing. It is used at every lock operation, so it neither locks nor
/// allocates. Only the running thread may use it.
pub(super) struct PointNumbers {
    /// Each slot is either 0, or a location followed by its 16-bit number.
    slots: [AtomicU64; SLOT_COUNT],
    last_number: AtomicU16,
}

impl PointNumbers {
    pub(super) const fn new() -> PointNumbers {
        PointNumbers {
            slots: [const { AtomicU64::new(0) }; SLOT_COUNT],
            last_number: AtomicU16::new(0),
        }
    }

    /// Returns the number of a 48-bit `location`. Numbers start at 1. Once they are used up, all
    /// new locations share the number 0.
    #[inline]
    pub(super) fn get_or_assign(&self, location: u64) -> u16 {
        let hash = location.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut index = (hash >> (u64::BITS - SLOT_COUNT.ilog2())) as usize;
        loop {
            match self.slots[index].load(Relaxed) {
                0 => break,
                slot if slot >> u16::BITS == location => return slot as u16,
                _ => index = (index + 1) % SLOT_COUNT,
            }
        }
        let number = self.last_number.load(Relaxed) + 1;
        if usize::from(number) == POINT_NUMBER_COUNT {
            return 0;
        }
        self.last_number.store(number, Relaxed);
        self.slots[index].store(location << u16::BITS | u64::from(number), Relaxed);
        number
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_follow_the_first_visits_until_they_are_used_up() {
        let numbers = PointNumbers::new();
        for _ in 0..2 {
            for visit in 1..2 * SLOT_COUNT {
                let expected = if visit < POINT_NUMBER_COUNT { visit } else { 0 };
                let location = (1 << 40) - (visit * visit) as u64;
                assert_eq!(usize::from(numbers.get_or_assign(location)), expected);
            }
        }
    }
}
