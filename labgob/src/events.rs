//! What the deserializer reports while a [`Describer`](crate::Describer) inspects a value.

use crate::type_check::Names;
use std::fmt::Debug;
use std::ptr;

/// One step of decoding a value.
#[derive(Clone, Copy, Debug)]
pub enum Event<'a> {
    /// A `bool`.
    Bool(bool),
    /// An unsigned integer.
    Unsigned(u128),
    /// A signed integer.
    Signed(i128),
    /// A floating-point number or a `char`.
    OtherPrimitive(&'a dyn Debug),
    /// A string.
    Text(&'a str),
    /// A byte string, such as [`Bytes`](crate::Bytes).
    Bytes(&'a [u8]),
    /// A unit struct with this name, or `()`.
    Unit(&'static str),
    /// An `Option` that is `None`.
    None,
    /// An enum's variant. If it has fields, they follow in a container without a name.
    Variant(&'static str),
    /// A container with this name begins.
    Open(&'static str, Container),
    /// The number of elements in the list or map that has just begun.
    Length(usize),
    /// The innermost container's element with this index and name begins. In a map, it is a key.
    Element(usize, Option<&'static str>),
    /// The value of a map's key begins.
    MapValue,
    /// The innermost container ends.
    Close(Container),
    /// The rest of the bytes is missing or invalid.
    Invalid,
}

/// A kind of value that contains others.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Container {
    /// A struct or a variant with named fields.
    Struct,
    /// A tuple or an array. A newtype or a `Some` is a tuple without an [`Event::Element`].
    Tuple,
    /// A sequence, such as a `Vec`.
    List,
    /// A map.
    Map,
}

/// Receives the events of a value, in the order of its bytes.
pub trait Listener {
    /// Receives the next event.
    fn on_event(&mut self, event: Event<'_>);
}

/// The names of the fields of a struct that has aliases.
pub(crate) struct RealNames {
    pub(crate) listed: Names,
    pub(crate) real: Vec<Option<&'static str>>,
}

/// The state of one inspection of a value.
pub(crate) struct Inspection<'a> {
    pub(crate) listener: &'a mut dyn Listener,
    pub(crate) real_names: &'a [RealNames],
    /// The structs whose last name has not been reached. They have aliases, or the input ended.
    pub(crate) unfinished: Vec<Names>,
    /// A struct, and the index of a field that is offered to it twice instead of its contents. The
    /// struct then fails with an error that has the field's real name.
    pub(crate) probe: Option<(Names, u64)>,
}

impl<'a> Inspection<'a> {
    pub(crate) fn new(listener: &'a mut dyn Listener, real_names: &'a [RealNames]) -> Self {
        Inspection {
            listener,
            real_names,
            unfinished: Vec::new(),
            probe: None,
        }
    }

    /// Reports an element of a container whose fields have `names`, if they have any.
    pub(crate) fn begin_element(&mut self, names: Names, index: usize) {
        if index + 1 == names.len() {
            self.unfinished.retain(|other| !ptr::eq(*other, names));
        } else if index == 0 && !names.is_empty() && !self.unfinished.contains(&names) {
            self.unfinished.push(names);
        }
        let name = match self.real_names.iter().find(|known| known.listed == names) {
            Some(known) => known.real.get(index).copied().flatten(),
            None => names.get(index).copied(),
        };
        self.listener.on_event(Event::Element(index, name));
    }
}
