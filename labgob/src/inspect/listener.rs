//! Tells a [`Listener`] what the deserializer reads, which is how `describe.rs` works.

use crate::type_check::aliases::{FieldProbe, IsNameOfVariant, Names};
use bincode::Result;
use std::fmt;

/// A primitive value, such as a number or a string, that was found inside an encoded value. The
/// length of a collection also counts as a scalar. See [`fields`](crate::fields).
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scalar {
    /// A boolean.
    Bool(bool),
    /// An integer. Negative integers are stored in two's complement.
    Number(u128),
    /// A string, or the `Debug` text of a `char` or a floating-point number.
    Text(String),
    /// A byte string, such as [`Bytes`](crate::Bytes).
    Bytes(Vec<u8>),
    /// The number of elements in a sequence or map. The elements come next.
    Length(usize),
}

/// Receives everything that the deserializer reads, in input order.
pub(crate) trait Listener {
    /// Receives the next piece of the value's text description, such as a field name, a number or a
    /// bracket. Returning an error stops decoding.
    fn on_text(&mut self, fragment: fmt::Arguments<'_>) -> Result<()>;

    /// Receives a scalar, such as a number or a string. `depth` is the number of values that
    /// enclose it. The scalar is built only if the listener needs it.
    fn on_scalar(&mut self, depth: usize, make_scalar: &dyn Fn() -> Scalar);

    /// Receives the name of an enum's variant, before the variant's fields.
    fn on_variant(&mut self, name: &'static str);

    /// Called for an `Option` that is `None`.
    fn on_none(&mut self);

    /// Returns the name of a struct's field. `names` is serde's list, which includes aliases.
    fn field_name(&self, names: Names, index: usize) -> Option<&'static str>;

    /// Called after a struct of which fewer fields were read than `names` has names. Either it has
    /// aliases, or the input ended.
    fn on_unused_names(&mut self, names: Names);

    /// Returns the probe to run instead of reading a struct with these names, if any.
    fn probe_for(&self, names: Names) -> Option<FieldProbe>;

    /// Called before a field is read. `name` is `None` for an element of a list or tuple. Returns
    /// the name of the enclosing field, which is later passed to [`Listener::leave_field`].
    fn enter_field(&mut self, name: Option<&'static str>) -> Option<&'static str>;

    /// Called after a field is read, with the name that [`Listener::enter_field`] returned.
    fn leave_field(&mut self, outer: Option<&'static str>);
}

/// Turns each step of decoding into calls of a [`Listener`]. Without one, it does nothing.
pub(crate) struct Narrator<'a> {
    /// It is `None` in ordinary decoding.
    pub(crate) listener: Option<&'a mut dyn Listener>,
}

impl Narrator<'_> {
    /// Describes a name or punctuation.
    pub(crate) fn text(&mut self, text: &str) -> Result<()> {
        match &mut self.listener {
            Some(listener) => listener.on_text(format_args!("{text}")),
            None => Ok(()),
        }
    }

    /// Describes a value that `depth` other values enclose.
    #[inline]
    pub(crate) fn scalar(
        &mut self,
        depth: usize,
        text: fmt::Arguments<'_>,
        make_scalar: &dyn Fn() -> Scalar,
    ) -> Result<()> {
        if let Some(listener) = &mut self.listener {
            listener.on_text(text)?;
            listener.on_scalar(depth, make_scalar);
        }
        Ok(())
    }

    /// Describes the start of a nested value, for example with `Some` and `(`.
    #[inline]
    pub(crate) fn opening(&mut self, name: &str, bracket: &str) -> Result<()> {
        match &mut self.listener {
            Some(listener) => listener.on_text(format_args!("{name}{bracket}")),
            None => Ok(()),
        }
    }

    #[inline]
    pub(crate) fn collection_length(&mut self, depth: usize, len: usize) {
        if let Some(listener) = &mut self.listener {
            listener.on_scalar(depth, &|| Scalar::Length(len));
        }
    }

    #[inline]
    pub(crate) fn none(&mut self) -> Result<()> {
        if let Some(listener) = &mut self.listener {
            listener.on_text(format_args!("None"))?;
            listener.on_none();
        }
        Ok(())
    }

    #[inline]
    pub(crate) fn variant(
        &mut self,
        index: u32,
        names: Names,
        is_name: Option<IsNameOfVariant>,
    ) -> Result<()> {
        if let Some(listener) = &mut self.listener {
            // Aliases can only move a variant's name further back.
            let mut candidates = names.iter().copied().skip(index as usize);
            let name = candidates.find(|name| is_name.is_none_or(|is_name| is_name(name, index)));
            let name = name.unwrap_or("?");
            listener.on_text(format_args!("{name}"))?;
            listener.on_variant(name);
        }
        Ok(())
    }

    /// Returns the probe to run instead of reading a struct with these field names, if any.
    #[inline]
    pub(crate) fn probe_for(&self, names: Names) -> Option<FieldProbe> {
        self.listener.as_ref()?.probe_for(names)
    }

    /// Notes that a struct has ended after `field_count` fields.
    #[inline]
    pub(crate) fn end_struct(&mut self, names: Names, field_count: usize, is_complete: bool) {
        if let Some(listener) = &mut self.listener
            && (!is_complete || field_count < names.len())
        {
            listener.on_unused_names(names);
        }
    }

    /// Describes the start of a field or an element, and returns the name of the enclosing field.
    #[inline]
    pub(crate) fn begin_element(
        &mut self,
        names: Names,
        index: usize,
    ) -> Result<Option<&'static str>> {
        match &mut self.listener {
            Some(listener) => describe_element(*listener, names, index),
            None => Ok(None),
        }
    }

    /// Ends an element. `outer_field` is the result of [`Narrator::begin_element`].
    #[inline]
    pub(crate) fn end_element(&mut self, outer_field: Option<&'static str>) {
        if let Some(listener) = &mut self.listener {
            listener.leave_field(outer_field);
        }
    }
}

#[cold]
fn describe_element(
    listener: &mut dyn Listener,
    names: Names,
    index: usize,
) -> Result<Option<&'static str>> {
    let name = listener.field_name(names, index);
    if index > 0 {
        listener.on_text(format_args!(", "))?;
    }
    if let Some(name) = name {
        listener.on_text(format_args!("{name}: "))?;
    }
    Ok(listener.enter_field(name))
}
