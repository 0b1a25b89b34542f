//! The slots that hold one of Figure 2's values.

use super::message::{Message, Schema, Value};

/// The numbers that may turn a log index in a message into one that counts from 1.
pub(super) const OFFSETS: [i64; 3] = [0, 1, -1];

/// The slots that may hold a value. The value is known only in a message in which they all agree.
#[derive(Clone, Default)]
pub(super) struct Column(pub(super) Vec<Source>);

/// A slot, and how its numbers count.
#[derive(Clone, Copy)]
pub(super) struct Source {
    pub(super) slot: usize,
    /// One of [`OFFSETS`], or `None` if the run does not show it.
    pub(super) offset: Option<i64>,
}

impl Column {
    /// Creates a column whose slots all have the same offset.
    pub(super) fn new(slots: impl IntoIterator<Item = usize>, offset: Option<i64>) -> Column {
        let sources = slots.into_iter().map(|slot| Source { slot, offset });
        Column(sources.collect())
    }

    /// Creates a column for numbers that mean what they say, such as terms.
    pub(super) fn literal(slots: impl IntoIterator<Item = usize>) -> Column {
        Column::new(slots, Some(0))
    }

    /// Returns the column's slot if it has exactly one.
    pub(super) fn only_slot(&self) -> Option<usize> {
        match self.0[..] {
            [source] => Some(source.slot),
            _ => None,
        }
    }

    /// Returns the offset that all slots have.
    pub(super) fn offset(&self) -> Option<i64> {
        agreed(self.0.iter().map(|source| source.offset))
    }

    /// Reads the value. `None` and -1 stand for an empty log, so they are read as 0.
    pub(super) fn read(&self, schema: &Schema, message: &Message) -> Option<u64> {
        self.read_index(schema, message, None)
    }

    /// Reads a candidate's last index, whose entry has the term `index_term`. No entry has term 0,
    /// so index 0 with that term is an empty log, even if 0 stands for the first entry too.
    pub(super) fn read_index(
        &self,
        schema: &Schema,
        message: &Message,
        index_term: Option<u64>,
    ) -> Option<u64> {
        agreed(
            self.0
                .iter()
                .map(|source| match schema.value(message, source.slot)? {
                    Value::Nothing | Value::Number(..0) => Some(0),
                    Value::Number(0) if index_term == Some(0) => Some(0),
                    Value::Number(number) => Some((number + source.offset?).max(0) as u64),
                }),
        )
    }
}

/// Returns the value that all of `values` have, or `None` if they differ or there are none.
pub(super) fn agreed<T: PartialEq>(values: impl IntoIterator<Item = Option<T>>) -> Option<T> {
    let mut values = values.into_iter();
    let first = values.next()?;
    if values.all(|value| value == first) {
        first
    } else {
        None
    }
}
