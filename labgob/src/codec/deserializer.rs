//! A serde deserializer for bincode's format that is safe on corrupt input. No input can make it
//! panic, overflow the stack, loop forever or allocate too much memory.
//!
//! bincode reads numbers and strings safely, but it trusts the input about nested values:
//!
//! - It recurses as deeply as the input says.
//! - It passes on the input's element count as a size hint, and collections preallocate that much.
//! - It reads that many elements even if each one takes no bytes.
//!
//! [`LimitedDeserializer`] therefore reads structs, sequences, maps, enums and strings itself, and
//! uses bincode only for primitives. This file maps each of serde's types to the steps in
//! `reader.rs` and `elements.rs`.
//!
//! Generic code is recompiled with the student's crates after every edit, so the generic functions
//! here do little more than call ones that are not generic.

use crate::codec::elements::EnumReader;
use crate::codec::reader::LimitedDeserializer;
use crate::inspect::listener::Scalar;
use crate::type_check::fingerprint::Primitive;
use bincode::Result;
use serde::de::{Deserializer, Visitor};

/// Implements `Deserializer` methods that read one scalar. Each row gives the method, its type, the
/// method that reads the type, the `Visitor` method, and a conversion to [`Scalar`].
macro_rules! deserialize_scalars {
    ($($method:ident, $type:ty, $read:ident, $visit:ident, $scalar:expr;)*) => {
        $(fn $method<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
            fn read(deserializer: &mut LimitedDeserializer<'_, '_, '_>) -> Result<$type> {
                let offset = deserializer.input.offset();
                let value: $type = deserializer.$read()?;
                if let Some(meaning) = value.meaning() {
                    deserializer.type_checker.mark(meaning, offset);
                }
                let scalar: fn(&$type) -> Scalar = $scalar;
                let LimitedDeserializer { narrator, depth, .. } = deserializer;
                narrator.scalar(*depth, format_args!("{value:?}"), &|| scalar(&value))?;
                Ok(value)
            }
            match read(self) {
                Ok(value) => visitor.$visit(value),
                Err(error) => Err(error),
            }
        })*
    };
}

/// Implements `Deserializer` methods that always fail, because they need a self-describing format.
macro_rules! deserialize_unsupported {
    ($($method:ident)*) => {
        $(fn $method<V: Visitor<'v>>(self, _: V) -> Result<V::Value> {
            Err(bincode::ErrorKind::DeserializeAnyNotSupported.into())
        })*
    };
}

impl<'v> Deserializer<'v> for &mut LimitedDeserializer<'_, '_, 'v> {
    type Error = bincode::Error;

    deserialize_scalars! {
        deserialize_bool, bool, read_primitive, visit_bool, |value| Scalar::Bool(*value);
        deserialize_char, char, read_primitive, visit_char, |x| Scalar::Text(format!("{x:?}"));
        deserialize_f32, f32, read_primitive, visit_f32, |x| Scalar::Text(format!("{x:?}"));
        deserialize_f64, f64, read_primitive, visit_f64, |x| Scalar::Text(format!("{x:?}"));
        deserialize_u16, u16, read_varint, visit_u16, |n| Scalar::Number(*n as u128);
        deserialize_u32, u32, read_varint, visit_u32, |n| Scalar::Number(*n as u128);
        deserialize_u64, u64, read_varint, visit_u64, |n| Scalar::Number(*n as u128);
        deserialize_u128, u128, read_varint, visit_u128, |n| Scalar::Number(*n);
        deserialize_i8, i8, read_primitive, visit_i8, |n| Scalar::Number(*n as u128);
        deserialize_i16, i16, read_primitive, visit_i16, |n| Scalar::Number(*n as u128);
        deserialize_i32, i32, read_primitive, visit_i32, |n| Scalar::Number(*n as u128);
        deserialize_i64, i64, read_primitive, visit_i64, |n| Scalar::Number(*n as u128);
        deserialize_i128, i128, read_primitive, visit_i128, |n| Scalar::Number(*n as u128);
    }

    deserialize_unsupported! { deserialize_any deserialize_identifier deserialize_ignored_any }

    fn deserialize_u8<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        // A `Vec<u8>` comes here for each byte, so avoid a call if possible.
        if let (None, [byte, rest @ ..]) = (&self.narrator.listener, self.input.rest) {
            self.input.rest = rest;
            return visitor.visit_u8(*byte);
        }
        visitor.visit_u8(self.read_u8()?)
    }

    fn deserialize_string<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_string(self.read_string()?)
    }

    fn deserialize_str<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_borrowed_str(self.read_str()?)
    }

    fn deserialize_bytes<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        let bytes = self.read_byte_string()?;
        match (self.borrow_policy.lend_bytes)(bytes) {
            Some(bytes) => visitor.visit_borrowed_bytes(bytes),
            None => visitor.visit_bytes(bytes),
        }
    }

    fn deserialize_byte_buf<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_byte_buf(self.read_byte_string()?.to_vec())
    }

    fn deserialize_unit<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        self.deserialize_unit_struct("()", visitor)
    }

    fn deserialize_unit_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        self.narrator.text(name)?;
        visitor.visit_unit()
    }

    fn deserialize_option<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        if !self.enter_option()? {
            return visitor.visit_none();
        }
        let result = visitor.visit_some(&mut *self);
        self.leave(")", result)
    }

    fn deserialize_newtype_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        self.enter(name, "(")?;
        let result = visitor.visit_newtype_struct(&mut *self);
        self.leave(")", result)
    }

    fn deserialize_seq<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        self.enter("", "[")?;
        let result = match self.read_collection_header() {
            Ok(elements) => visitor.visit_seq(elements),
            Err(error) => Err(error),
        };
        self.leave("]", result)
    }

    fn deserialize_map<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        self.enter("", "{")?;
        let result = match self.read_collection_header() {
            Ok(entries) => visitor.visit_map(entries),
            Err(error) => Err(error),
        };
        self.leave("}", result)
    }

    fn deserialize_tuple<V: Visitor<'v>>(self, len: usize, visitor: V) -> Result<V::Value> {
        self.deserialize_tuple_struct("", len, visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        len: usize,
        visitor: V,
    ) -> Result<V::Value> {
        self.enter(name, "(")?;
        let result = visitor.visit_seq(self.field_reader(&[], len));
        self.leave(")", result)
    }

    fn deserialize_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.enter(name, " { ")?;
        let result = self.read_named_fields(fields, visitor);
        self.leave(" }", result)
    }

    fn deserialize_enum<V: Visitor<'v>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.enter("", "")?;
        let result = visitor.visit_enum(EnumReader {
            deserializer: &mut *self,
            variants,
        });
        self.leave("", result)
    }

    /// Returns `false`, as bincode's serializer does. If it returned `true`, types such as IP
    /// addresses would expect to be decoded from text.
    fn is_human_readable(&self) -> bool {
        false
    }
}
