//! A number from a message, converted to the conventions of the Raft paper.

use std::cmp::Ordering;

/// The decoder's reading of one field of a message.
///
/// A solution may write "no entry" as -1, `None` or `usize::MAX`, all of which are read as 0, and
/// it may count its log from 0. So the reading can differ from what was sent. This type does not
/// implement `Display` for that reason, and text about a field has to use [`Normalized::as_sent`].
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Normalized {
    rank: Option<u64>,
    /// Whether the message has something other than `rank` in this field.
    is_converted: bool,
}

impl Normalized {
    /// The reading of a field that was not recognized.
    pub(crate) const UNKNOWN: Normalized = Normalized::new(None, false);

    pub(super) const fn new(rank: Option<u64>, is_converted: bool) -> Normalized {
        Normalized { rank, is_converted }
    }

    /// Creates the reading of a field that had exactly this number.
    #[cfg(test)]
    pub(crate) fn verbatim(number: Option<u64>) -> Normalized {
        Normalized::new(number, false)
    }

    /// Returns the number to compare with other terms or indexes. It may never have been sent.
    pub(crate) fn rank(self) -> Option<u64> {
        self.rank
    }

    /// Returns the number if the message had exactly that number.
    pub(crate) fn as_sent(self) -> Option<u64> {
        self.rank.filter(|_| !self.is_converted)
    }

    pub(crate) fn is_converted(self) -> bool {
        self.is_converted
    }

    pub(crate) fn is_some(self) -> bool {
        self.rank.is_some()
    }

    pub(crate) fn is_none(self) -> bool {
        self.rank.is_none()
    }
}

impl PartialEq for Normalized {
    fn eq(&self, other: &Normalized) -> bool {
        self.rank == other.rank
    }
}

impl PartialEq<Option<u64>> for Normalized {
    fn eq(&self, other: &Option<u64>) -> bool {
        self.rank == *other
    }
}

impl PartialOrd<Option<u64>> for Normalized {
    fn partial_cmp(&self, other: &Option<u64>) -> Option<Ordering> {
        self.rank.partial_cmp(other)
    }
}
