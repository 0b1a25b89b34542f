//! Records which fields of a message may hold one of Figure 2's values, and reads that value.

use super::message::{Cell, IntegerValue, Message, Schema, TOO_LARGE};

/// The offsets that a solution's log indexes may have. Adding the offset to an index in a message
/// gives an index that counts from 1.
pub(super) const POSSIBLE_INDEX_OFFSETS: [i64; 3] = [0, 1, -1];

/// The fields of a message type that may hold one of Figure 2's values, such as `prevLogIndex`. If
/// both `a` and `b` may, the value is 4 in `{ a: 4, b: 4 }`, and unknown in `{ a: 4, b: 3 }`.
#[derive(Clone, Default)]
pub(super) struct FieldCandidates(pub(super) Vec<CandidateField>);

/// An integer field of a message type, and the offset to add to its values.
#[derive(Clone, Copy)]
pub(super) struct CandidateField {
    pub(super) slot: usize,
    /// The number to add to the field's value. It is one of [`POSSIBLE_INDEX_OFFSETS`], or `None`
    /// if the run does not show which.
    pub(super) offset: Option<i64>,
}

impl FieldCandidates {
    /// Creates a set of candidates that all have the same `offset`.
    pub(super) fn new(
        slots: impl IntoIterator<Item = usize>,
        offset: Option<i64>,
    ) -> FieldCandidates {
        let sources = slots
            .into_iter()
            .map(|slot| CandidateField { slot, offset });
        FieldCandidates(sources.collect())
    }

    /// Creates a set of candidates whose values need no offset, such as terms.
    pub(super) fn without_offset(slots: impl IntoIterator<Item = usize>) -> FieldCandidates {
        FieldCandidates::new(slots, Some(0))
    }

    pub(super) fn slots(&self) -> Vec<usize> {
        self.0.iter().map(|source| source.slot).collect()
    }

    /// Returns the slot of the only candidate, or `None` unless there is exactly one.
    pub(super) fn only_slot(&self) -> Option<usize> {
        only_item(self.0.iter().map(|source| source.slot))
    }

    /// Returns the candidates' offset, or `None` if it is unknown or they disagree.
    pub(super) fn offset(&self) -> Option<i64> {
        unanimous_value(self.0.iter().map(|source| source.offset))
    }

    /// Reads the value from `message`, and adds the offset. A field that is `None` or -1 stands for
    /// an empty log, so it is read as 0.
    pub(super) fn read(&self, schema: &Schema, message: &Message) -> Option<u64> {
        self.read_index(schema, message, None)
    }

    /// Whether `value` is not literally in `message`, as when -1 or `None` was read as 0.
    pub(super) fn is_converted(&self, message: &Message, value: Option<u64>) -> bool {
        self.0.iter().any(|source| match message.cell(source.slot) {
            Cell::Number(TOO_LARGE | ..0) => true,
            Cell::Number(number) => value.is_some_and(|value| value != number as u64),
            _ => value.is_some(),
        })
    }

    /// Like [`read`](Self::read), but for a log index whose entry has the term `index_term`.
    ///
    /// If a solution counts from 0, index 0 with term 1 is its first entry, and is read as 1. Index
    /// 0 with term 0 is an empty log, because no entry has term 0, and is read as 0.
    pub(super) fn read_index(
        &self,
        schema: &Schema,
        message: &Message,
        index_term: Option<u64>,
    ) -> Option<u64> {
        unanimous_value(
            self.0
                .iter()
                .map(|source| match schema.value(message, source.slot)? {
                    IntegerValue::Nothing | IntegerValue::Number(..0) => Some(0),
                    IntegerValue::Number(0) if index_term == Some(0) => Some(0),
                    IntegerValue::Number(number) => Some((number + source.offset?).max(0) as u64),
                }),
        )
    }
}

/// Returns the only one of `items`, or `None` unless there is exactly one.
pub(super) fn only_item<T>(items: impl IntoIterator<Item = T>) -> Option<T> {
    let mut items = items.into_iter();
    let first = items.next()?;
    items.next().is_none().then_some(first)
}

/// Returns the value that all of `values` have, or `None` if they differ or there are none.
pub(super) fn unanimous_value<T: PartialEq>(
    values: impl IntoIterator<Item = Option<T>>,
) -> Option<T> {
    let mut values = values.into_iter();
    let first = values.next()?;
    if values.all(|value| value == first) {
        first
    } else {
        None
    }
}
