//! Flattens a message's nested structs, tuples, enums and `Option`s into a list of numbered fields,
//! which are called slots.

use super::entries::positions_outside_lists;
use super::names::normalize_name;
use record::{Field, Outline, Scalar, Token};
use std::ops::Range;

/// Replaces any integer that is too large in magnitude to be a term or a log index.
pub(super) const TOO_LARGE: i64 = i64::MAX;

/// A field of a message type, at any depth of nesting but not inside a list. It is identified by
/// its position in the type's [`Schema`].
#[derive(Clone, Default)]
pub(super) struct Slot {
    parent: Option<usize>,
    label: Option<PathSegment>,
    /// The field's path as a student would write it, such as `prev.0`.
    pub(super) path: String,
    /// The normalized names of the fields in `path`, concatenated.
    pub(super) name: String,
    /// Whether the slot is an element of a tuple, and so shares its name with the others.
    pub(super) is_positional: bool,
    has_number: bool,
    has_none: bool,
    has_children: bool,
    /// Whether the field is the list of integers in a pair of [`ParallelLists`].
    is_parallel_list: bool,
}

/// The last segment of a field's path, which distinguishes the field from others with the same
/// parent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum PathSegment {
    Field(&'static str),
    Position(usize),
    Variant(&'static str),
}

/// The contents of one field ([`Slot`]) in one message.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cell {
    /// The field has no value of its own. It is a struct or a tuple, is not part of this message,
    /// or was not recorded.
    Absent,
    None,
    /// An integer. The maximum of an unsigned type is read as -1, and any other value outside the
    /// range of `i32` as [`TOO_LARGE`].
    Number(i64),
    /// An integer that a reply uses as a status code.
    Code(i64),
    Flag(bool),
    /// An enum. The number is the slot that represents its current variant.
    Variant(usize),
    /// A list of anything but integers, with its length.
    List(usize),
    /// A string, a byte string or a list of integers.
    Blob,
}

/// The value of an integer field, which may be optional.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum IntegerValue {
    /// The message has no such integer, because an enclosing `Option` is `None` or an enclosing
    /// enum has another variant.
    Nothing,
    Number(i64),
}

/// A flattened request or reply. It holds the contents of each field, indexed by the field's slot
/// number.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Message(Vec<Cell>);

impl Message {
    pub(super) fn cell(&self, slot: usize) -> Cell {
        self.0.get(slot).copied().unwrap_or(Cell::Absent)
    }

    /// Iterates over the slot number and contents of each field that is not [`Cell::Absent`].
    pub(super) fn cells(&self) -> impl Iterator<Item = (usize, Cell)> {
        let cells = self.0.iter().copied().enumerate();
        cells.filter(|(_, cell)| *cell != Cell::Absent)
    }

    pub(super) fn set(&mut self, slot: usize, cell: Cell) {
        if self.0.len() <= slot {
            self.0.resize(slot + 1, Cell::Absent);
        }
        self.0[slot] = cell;
    }

    /// Returns the slot numbers of the message's first enum and of that enum's current variant.
    pub(super) fn first_variant(&self) -> Option<(usize, usize)> {
        self.cells().find_map(|(slot, cell)| match cell {
            Cell::Variant(variant) => Some((slot, variant)),
            _ => None,
        })
    }

    /// Returns the length of the first list.
    pub(super) fn first_list_len(&self) -> Option<usize> {
        self.cells().find_map(|(_, cell)| match cell {
            Cell::List(length) => Some(length),
            _ => None,
        })
    }
}

/// The fields that have been seen so far in the messages of one type. A field's position in this
/// list is its slot number, and slot 0 is the whole message.
#[derive(Clone)]
pub(super) struct Schema(Vec<Slot>);

impl Schema {
    pub(super) fn new() -> Schema {
        Schema(vec![Slot::default()])
    }

    pub(super) fn slot(&self, slot: usize) -> &Slot {
        &self.0[slot]
    }

    /// Flattens a message, and adds to the schema any fields that have not been seen before.
    pub(super) fn flatten(&mut self, outline: &Outline) -> Message {
        let mut message = Message(vec![Cell::Absent; self.0.len()]);
        let mut slot = 0;
        let mut position = 0;
        let mut previous_child = 0;
        let mut enclosing = Vec::new();
        let parallel_integers = ParallelLists::find(outline).map(|lists| lists.integers.start);
        for token in &outline.tokens {
            match *token {
                Token::Enter(name) => {
                    enclosing.push((slot, position + 1));
                    let label = name.map_or(PathSegment::Position(position), PathSegment::Field);
                    slot = self.find_or_add_child(slot, label, previous_child + 1);
                    previous_child = slot;
                    position = 0;
                }
                Token::Leave => (slot, position) = enclosing.pop().unwrap_or_default(),
                Token::Variant(name) => {
                    let variant = self.find_or_add_child(slot, PathSegment::Variant(name), 0);
                    message.set(slot, Cell::Variant(variant));
                    slot = variant;
                }
                Token::None => {
                    self.0[slot].has_none = true;
                    message.set(slot, Cell::None);
                }
                Token::Scalar(field) => {
                    // A truncated request may lack the other list.
                    self.0[slot].is_parallel_list |= parallel_integers == Some(field);
                    let cell = match outline.fields[field].value {
                        Scalar::Length(length) if self.0[slot].is_parallel_list => {
                            Cell::List(length)
                        }
                        _ => to_cell(&outline.fields[field..]),
                    };
                    self.0[slot].has_number |= matches!(cell, Cell::Number(_));
                    message.set(slot, cell);
                }
            }
        }
        message
    }

    /// Returns the slot number of the field `label` inside `parent`, and adds that field if it is
    /// new. The slot `likely` is checked first, to avoid a search.
    fn find_or_add_child(&mut self, parent: usize, label: PathSegment, likely: usize) -> usize {
        let is_match = |slot: &Slot| slot.parent == Some(parent) && slot.label == Some(label);
        if self.0.get(likely).is_some_and(is_match) {
            return likely;
        }
        if let Some(existing) = self.0.iter().position(is_match) {
            return existing;
        }
        let outer = &mut self.0[parent];
        outer.has_children = true;
        let (step, name) = match label {
            PathSegment::Field(name) => (name.to_string(), normalize_name(name)),
            PathSegment::Position(position) => (position.to_string(), String::new()),
            PathSegment::Variant(name) => (name.to_string(), String::new()),
        };
        let separator = if parent == 0 { "" } else { "." };
        let slot = Slot {
            parent: Some(parent),
            label: Some(label),
            path: format!("{}{separator}{step}", outer.path),
            name: format!("{}{name}", outer.name),
            is_positional: matches!(label, PathSegment::Position(_)),
            ..Slot::default()
        };
        self.0.push(slot);
        self.0.len() - 1
    }

    /// Returns the value of the integer field `slot` in `message`, or `None` if it is unknown or
    /// out of range. If the message has `prev: None`, the value of `prev.0` is `Nothing`.
    pub(super) fn value(&self, message: &Message, slot: usize) -> Option<IntegerValue> {
        match message.cell(slot) {
            Cell::Number(TOO_LARGE | ..-1) => return None,
            Cell::Number(number) => return Some(IntegerValue::Number(number)),
            Cell::None => return Some(IntegerValue::Nothing),
            _ => {}
        }
        let mut child = slot;
        loop {
            let parent = self.0[child].parent?;
            match message.cell(parent) {
                Cell::None => return Some(IntegerValue::Nothing),
                Cell::Variant(variant) if variant != child => return Some(IntegerValue::Nothing),
                _ => child = parent,
            }
        }
    }

    /// Iterates over the fields that may be integers. Those have held an integer in some message,
    /// or have only ever been `None`.
    pub(super) fn integer_slots(&self) -> impl Iterator<Item = usize> {
        (0..self.0.len()).filter(|slot| {
            let slot = &self.0[*slot];
            slot.has_number || (slot.has_none && !slot.has_children)
        })
    }

    /// Returns the first integer field whose name satisfies `is_match`. The elements of tuples are
    /// skipped, because they have no names of their own.
    pub(super) fn find_named(&self, is_match: impl Fn(&str) -> bool) -> Option<usize> {
        self.integer_slots()
            .find(|slot| !self.0[*slot].is_positional && is_match(&self.0[*slot].name))
    }

    /// If any of `slots` has a name that satisfies `is_match`, removes those that do not.
    pub(super) fn prefer_named(&self, slots: &mut Vec<usize>, is_match: impl Fn(&str) -> bool) {
        if slots.iter().any(|slot| is_match(&self.0[*slot].name)) {
            slots.retain(|slot| is_match(&self.0[*slot].name));
        }
    }
}

/// For a solution that sends its requests as an enum, returns the name of the request's variant.
///
/// That is "Append" for `Message::Append { .. }`. If `may_have_body` is set, the first nested enum
/// counts too, as in `{ term: 3, body: Append { .. } }`. But in `{ entries: [..], mode: Probe }`, a
/// list or a string is outside the enum, so `mode` is only an argument and the result is `None`.
pub(super) fn request_variant(outline: &Outline, may_have_body: bool) -> Option<&'static str> {
    if let Some(Token::Variant(name)) = outline.tokens.first() {
        return Some(name);
    }
    if !may_have_body {
        return None;
    }
    let mut depth = 0;
    let mut variant = None;
    let mut body_depth = None;
    for token in &outline.tokens {
        match *token {
            Token::Enter(_) => depth += 1,
            Token::Leave => {
                depth -= 1;
                body_depth = body_depth.filter(|body_depth| *body_depth <= depth);
            }
            Token::Variant(name) if variant.is_none() => {
                variant = Some(name);
                body_depth = Some(depth);
            }
            Token::Scalar(field) if body_depth.is_none() => {
                if matches!(
                    to_cell(&outline.fields[field..]),
                    Cell::List(_) | Cell::Blob
                ) {
                    return None;
                }
            }
            Token::Variant(_) | Token::Scalar(_) | Token::None => {}
        }
    }
    variant
}

/// A list of integers and another list of the same length, such as the terms and the commands of
/// some entries. Each is a range of [`Outline::fields`] that begins with the list's length.
pub(super) struct ParallelLists {
    pub(super) integers: Range<usize>,
    pub(super) others: Range<usize>,
}

impl ParallelLists {
    pub(super) fn find(outline: &Outline) -> Option<ParallelLists> {
        let fields = &outline.fields;
        let starts = positions_outside_lists(outline);
        let ends = starts.clone().skip(1).chain([fields.len()]);
        let mut lists = starts
            .zip(ends)
            .filter(|(start, _)| matches!(fields[*start].value, Scalar::Length(1..)))
            .map(|(start, end)| start..end);
        let first = lists.next()?;
        let second = lists.next()?;
        let (integers, others) = match (
            is_byte_list(&fields[first.start..]),
            is_byte_list(&fields[second.start..]),
        ) {
            (true, false) => (first, second),
            (false, true) => (second, first),
            _ => return None,
        };
        (fields[integers.start].value == fields[others.start].value)
            .then_some(ParallelLists { integers, others })
    }
}

/// Converts `fields[0]` to a [`Cell`]. If it is a list, the fields after it show what the list
/// contains.
fn to_cell(fields: &[Field]) -> Cell {
    match fields[0].value {
        Scalar::Number(number) => {
            let minus_one = [u32::MAX.into(), u64::MAX.into(), u128::MAX];
            if minus_one.contains(&number) {
                Cell::Number(-1)
            } else {
                // A negative integer was sign-extended.
                Cell::Number(i32::try_from(number as i128).map_or(TOO_LARGE, i64::from))
            }
        }
        Scalar::Bool(flag) => Cell::Flag(flag),
        Scalar::Length(length) if !is_byte_list(fields) => Cell::List(length),
        Scalar::Length(_) | Scalar::Text(_) | Scalar::Bytes(_) => Cell::Blob,
    }
}

/// Whether `fields` begins with a list of plain integers, such as entries that the solution has
/// encoded itself.
pub(super) fn is_byte_list(fields: &[Field]) -> bool {
    let [list, first, ..] = fields else {
        return false;
    };
    matches!(list.value, Scalar::Length(1..))
        && first.depth == list.depth + 1
        && matches!(first.value, Scalar::Number(_))
}
