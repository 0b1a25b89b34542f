//! Hands the fields of a struct or an enum, or the elements of a collection, to serde one by one.

use crate::codec::reader::LimitedDeserializer;
use crate::type_check::aliases::{FieldProbe, IsNameOfVariant, Names, is_name_of_variant};
use bincode::Result;
use serde::de::{
    Deserialize, DeserializeSeed, EnumAccess, IntoDeserializer, MapAccess, SeqAccess,
    VariantAccess, Visitor,
};

impl<'a, 'de, 'v> LimitedDeserializer<'a, 'de, 'v> {
    /// Reads the fields of a struct, or of a variant with named fields.
    pub(super) fn read_named_fields<V: Visitor<'v>>(
        &mut self,
        names: Names,
        visitor: V,
    ) -> Result<V::Value> {
        // Only `inspect/` probes a struct, so plain decoding never takes this branch.
        if let Some(probe) = self.begin_named_fields(names) {
            return visitor.visit_map(probe);
        }
        let unread_before = self.input.rest.len();
        let result = visitor.visit_seq(self.field_reader(names, names.len()));
        self.end_named_fields(names, unread_before, result.is_ok());
        result
    }

    fn begin_named_fields(&mut self, names: Names) -> Option<FieldProbe> {
        self.elements_read = 0;
        self.narrator.probe_for(names)
    }

    fn end_named_fields(&mut self, names: Names, unread_before: usize, is_complete: bool) {
        let field_count = self.elements_read;
        let start = self.input.len - unread_before;
        self.type_checker
            .add_struct(names, field_count, start, self.input.offset());
        self.narrator.end_struct(names, field_count, is_complete);
    }

    /// Returns a reader for the fields of a struct, tuple, array or enum variant. The number of
    /// fields comes from the Rust type and not from the input, so it can be trusted.
    pub(super) fn field_reader(
        &mut self,
        names: &'static [&'static str],
        remaining: usize,
    ) -> ElementReader<'_, 'a, 'de, 'v> {
        ElementReader {
            deserializer: self,
            names,
            remaining,
            started: 0,
            reserved: None,
        }
    }

    /// Reads the length of a sequence or map, and returns a reader for its elements. The length
    /// comes from the input, so the size hint is capped by the number of bytes that are left.
    pub(super) fn read_collection_header(&mut self) -> Result<ElementReader<'_, 'a, 'de, 'v>> {
        let remaining = self.read_length()?;
        let reserved = remaining.min(self.input.rest.len().saturating_sub(self.reserved));
        self.reserved += reserved;
        self.narrator.collection_length(self.depth - 1, remaining);
        Ok(ElementReader {
            deserializer: self,
            names: &[],
            remaining,
            started: 0,
            reserved: Some(reserved),
        })
    }
}

/// Reads the fields of a struct or tuple, or the elements of a collection, one at a time.
pub(super) struct ElementReader<'p, 'a, 'de, 'v> {
    deserializer: &'p mut LimitedDeserializer<'a, 'de, 'v>,
    /// The names of the fields, or an empty slice if they are unnamed.
    names: &'static [&'static str],
    remaining: usize,
    /// The number of elements that [`ElementReader::begin_element`] has started.
    started: usize,
    /// How many of this collection's unread elements are counted in
    /// [`LimitedDeserializer::reserved`]. It never exceeds `remaining`. It is `None` when reading
    /// the fields of a struct or tuple, whose number comes from the type.
    reserved: Option<usize>,
}

/// The state that an [`ElementReader`] saves when it begins an element, and needs again when it
/// ends that element.
struct ElementInProgress {
    outer_field: Option<&'static str>,
    unread_before: usize,
}

impl<'v> ElementReader<'_, '_, '_, 'v> {
    #[allow(
        clippy::question_mark,
        reason = "each `?` would add code for each type"
    )]
    fn read_element<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        let open = match self.begin_element() {
            Ok(Some(open)) => open,
            Ok(None) => return Ok(None),
            Err(error) => return Err(error),
        };
        match seed.deserialize(&mut *self.deserializer) {
            Ok(element) => match self.end_element(open) {
                Ok(()) => Ok(Some(element)),
                Err(error) => Err(error),
            },
            Err(error) => Err(error),
        }
    }

    /// Starts the next element, or returns `None` if there is none.
    fn begin_element(&mut self) -> Result<Option<ElementInProgress>> {
        if self.remaining == 0 {
            return Ok(None);
        }
        let index = self.started;
        self.started += 1;
        self.remaining -= 1;
        if let Some(reserved) = &mut self.reserved
            && *reserved > 0
        {
            *reserved -= 1;
            self.deserializer.reserved -= 1;
        }
        let outer_field = self
            .deserializer
            .narrator
            .begin_element(self.names, index)?;
        Ok(Some(ElementInProgress {
            outer_field,
            unread_before: self.deserializer.input.rest.len(),
        }))
    }

    fn end_element(&mut self, open: ElementInProgress) -> Result<()> {
        self.deserializer.elements_read = self.started;
        self.deserializer.narrator.end_element(open.outer_field);
        if self.reserved.is_some() && self.deserializer.input.rest.len() == open.unread_before {
            self.deserializer.count_empty_element()?;
        }
        Ok(())
    }
}

impl<'v> SeqAccess<'v> for ElementReader<'_, '_, '_, 'v> {
    type Error = bincode::Error;

    fn next_element_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        // A `Vec<u8>` comes here for each byte, so avoid the calls of `read_element` if possible.
        // The compiler omits this block for larger types, even without optimization.
        if const { size_of::<S::Value>() == 1 }
            && let (None, Some(reserved @ 1..)) =
                (&self.deserializer.narrator.listener, &mut self.reserved)
        {
            *reserved -= 1;
            self.deserializer.reserved -= 1;
            self.remaining -= 1;
            let unread_before = self.deserializer.input.rest.len();
            let element = seed.deserialize(&mut *self.deserializer)?;
            if self.deserializer.input.rest.len() == unread_before {
                self.deserializer.count_empty_element()?;
            }
            return Ok(Some(element));
        }
        self.read_element(seed)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.reserved.unwrap_or(self.remaining))
    }
}

/// Reads the entries of a map. An entry counts toward the limit on empty elements if its key
/// encodes to zero bytes.
impl<'v> MapAccess<'v> for ElementReader<'_, '_, '_, 'v> {
    type Error = bincode::Error;

    fn next_key_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.read_element(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<S::Value> {
        self.deserializer.narrator.text(": ")?;
        seed.deserialize(&mut *self.deserializer)
    }

    fn size_hint(&self) -> Option<usize> {
        self.reserved
    }
}

/// Reads an enum's variant and its fields. `deserialize_enum` has already counted
/// the nesting level of the fields.
pub(super) struct EnumReader<'p, 'a, 'de, 'v> {
    pub(super) deserializer: &'p mut LimitedDeserializer<'a, 'de, 'v>,
    pub(super) variants: &'static [&'static str],
}

impl<'v> EnumAccess<'v> for EnumReader<'_, '_, '_, 'v> {
    type Error = bincode::Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'v>>(self, seed: S) -> Result<(S::Value, Self)> {
        let index = self.deserializer.read_variant(self.variants, None)?;
        let variant: Result<S::Value> = seed.deserialize(index.into_deserializer());
        Ok((variant?, self))
    }

    /// Reads the variant of a derived enum. Unlike a seed, `V` can also be asked about names.
    fn variant<V: Deserialize<'v>>(self) -> Result<(V, Self)> {
        let is_name: IsNameOfVariant = is_name_of_variant::<V>;
        let index = self
            .deserializer
            .read_variant(self.variants, Some(is_name))?;
        let variant: Result<V> = V::deserialize(index.into_deserializer());
        Ok((variant?, self))
    }
}

impl<'v> VariantAccess<'v> for EnumReader<'_, '_, '_, 'v> {
    type Error = bincode::Error;

    fn unit_variant(self) -> Result<()> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'v>>(self, seed: S) -> Result<S::Value> {
        self.deserializer.narrator.text("(")?;
        let value = seed.deserialize(&mut *self.deserializer)?;
        self.deserializer.narrator.text(")")?;
        Ok(value)
    }

    fn tuple_variant<V: Visitor<'v>>(self, len: usize, visitor: V) -> Result<V::Value> {
        self.deserializer.narrator.text("(")?;
        let value = visitor.visit_seq(self.deserializer.field_reader(&[], len))?;
        self.deserializer.narrator.text(")")?;
        Ok(value)
    }

    fn struct_variant<V: Visitor<'v>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.deserializer.narrator.text(" { ")?;
        let value = self.deserializer.read_named_fields(fields, visitor)?;
        self.deserializer.narrator.text(" }")?;
        Ok(value)
    }
}
