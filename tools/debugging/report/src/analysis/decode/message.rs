//! Flattens a message's structs, tuples, enums and `Option`s into numbered slots.

use super::names::normalize_name;
use labgob::{Field, Outline, Scalar, Token};
use std::ops::Range;

/// Stands for an integer that cannot be a term or a log index.
pub(super) const TOO_LARGE: i64 = i64::MAX;

/// A place in a message type, outside any list.
#[derive(Clone)]
pub(super) struct Slot {
    parent: Option<usize>,
    label: Label,
    /// The way to the slot as a student would write it, such as `prev.0`.
    pub(super) path: String,
    /// The normalized names of the fields on that way, joined.
    pub(super) name: String,
    /// Whether the slot is an element of a tuple, and so shares its name with the others.
    pub(super) is_positional: bool,
    has_number: bool,
    has_none: bool,
    has_children: bool,
    /// Whether the slot holds the integers of a pair of [`ParallelLists`].
    is_parallel_list: bool,
}

/// How a slot is reached from its parent.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Label {
    Field(&'static str),
    Position(usize),
    Variant(&'static str),
}

/// What one message has in one slot.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Cell {
    /// The slot has further slots in it, is not part of this message, or was not recorded.
    Absent,
    None,
    /// An integer. A wrapped -1 is -1, and any other integer that no test reaches is [`TOO_LARGE`].
    Number(i64),
    /// An integer in a reply that serves as an enum.
    Code(i64),
    Flag(bool),
    /// An enum, with the slot of its variant.
    Variant(usize),
    /// A list of anything but integers, with its length.
    List(usize),
    /// A string, a byte string or a list of integers.
    Blob,
}

/// The value of a slot that can hold an integer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Value {
    /// The slot is inside an `Option` that is `None`, or inside another variant.
    Nothing,
    Number(i64),
}

/// The cells of one message, indexed by slot.
#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Message(Vec<Cell>);

impl Message {
    pub(super) fn cell(&self, slot: usize) -> Cell {
        self.0.get(slot).copied().unwrap_or(Cell::Absent)
    }

    /// Iterates over the slots that have a cell of their own.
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

    /// Returns the slot of the first enum, and the slot of its variant.
    pub(super) fn first_variant(&self) -> Option<(usize, usize)> {
        self.cells().find_map(|(slot, cell)| match cell {
            Cell::Variant(variant) => Some((slot, variant)),
            _ => None,
        })
    }

    /// Returns the length of the first list.
    pub(super) fn list_len(&self) -> Option<usize> {
        self.cells().find_map(|(_, cell)| match cell {
            Cell::List(length) => Some(length),
            _ => None,
        })
    }
}

/// The slots that the messages of one type have shown so far. Slot 0 is the whole message.
#[derive(Clone)]
pub(super) struct Schema(Vec<Slot>);

impl Schema {
    pub(super) fn new() -> Schema {
        Schema(vec![Slot {
            parent: None,
            label: Label::Field(""),
            path: String::new(),
            name: String::new(),
            is_positional: false,
            has_number: false,
            has_none: false,
            has_children: false,
            is_parallel_list: false,
        }])
    }

    pub(super) fn slot(&self, slot: usize) -> &Slot {
        &self.0[slot]
    }

    /// Flattens a message, and adds any new slots.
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
                    let label = name.map_or(Label::Position(position), Label::Field);
                    slot = self.child(slot, label, previous_child + 1);
                    previous_child = slot;
                    position = 0;
                }
                Token::Leave => (slot, position) = enclosing.pop().unwrap_or_default(),
                Token::Variant(name) => {
                    let variant = self.child(slot, Label::Variant(name), 0);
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

    /// Returns a child of `parent`, and adds it if it is new. The slot `likely` is tried first.
    fn child(&mut self, parent: usize, label: Label, likely: usize) -> usize {
        let is_match = |slot: &Slot| slot.parent == Some(parent) && slot.label == label;
        if self.0.get(likely).is_some_and(is_match) {
            return likely;
        }
        if let Some(existing) = self.0.iter().position(is_match) {
            return existing;
        }
        let outer = &mut self.0[parent];
        outer.has_children = true;
        let (step, name) = match label {
            Label::Field(name) => (name.to_string(), normalize_name(name)),
            Label::Position(position) => (position.to_string(), String::new()),
            Label::Variant(name) => (name.to_string(), String::new()),
        };
        let separator = if parent == 0 { "" } else { "." };
        let slot = Slot {
            parent: Some(parent),
            label,
            path: format!("{}{separator}{step}", outer.path),
            name: format!("{}{name}", outer.name),
            is_positional: matches!(label, Label::Position(_)),
            has_number: false,
            has_none: false,
            has_children: false,
            is_parallel_list: false,
        };
        self.0.push(slot);
        self.0.len() - 1
    }

    /// Returns the value of a slot, or `None` if it is unknown.
    pub(super) fn value(&self, message: &Message, slot: usize) -> Option<Value> {
        match message.cell(slot) {
            Cell::Number(TOO_LARGE | ..-1) => return None,
            Cell::Number(number) => return Some(Value::Number(number)),
            Cell::None => return Some(Value::Nothing),
            _ => {}
        }
        let mut child = slot;
        loop {
            let parent = self.0[child].parent?;
            match message.cell(parent) {
                Cell::None => return Some(Value::Nothing),
                Cell::Variant(variant) if variant != child => return Some(Value::Nothing),
                _ => child = parent,
            }
        }
    }

    /// Iterates over the slots that have held an integer, or nothing but `None`.
    pub(super) fn integer_slots(&self) -> impl Iterator<Item = usize> {
        (0..self.0.len()).filter(|slot| {
            let slot = &self.0[*slot];
            slot.has_number || (slot.has_none && !slot.has_children)
        })
    }

    /// Returns the first integer slot whose own name satisfies `is_match`.
    pub(super) fn find_named(&self, is_match: impl Fn(&str) -> bool) -> Option<usize> {
        self.integer_slots()
            .find(|slot| !self.0[*slot].is_positional && is_match(&self.0[*slot].name))
    }

    /// Keeps only the `slots` whose names satisfy `is_match`, unless there are none.
    pub(super) fn prefer_named(&self, slots: &mut Vec<usize>, is_match: impl Fn(&str) -> bool) {
        if slots.iter().any(|slot| is_match(&self.0[*slot].name)) {
            slots.retain(|slot| is_match(&self.0[*slot].name));
        }
    }
}

/// Returns the variant that says which request a message is, if it has one.
///
/// That is the variant of the whole message. In a method that may carry several kinds of request,
/// it is also that of an enum that is the body of the message, and so holds any list or bytes.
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
        let starts = outline.tokens.iter().filter_map(|token| match token {
            Token::Scalar(position) => Some(*position),
            _ => None,
        });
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

/// Converts the first of `fields`.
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
