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
//! uses bincode only for primitives. It also reports everything that it reads to a [`Listener`],
//! which is how `describe.rs` works.

use crate::error::{Error, ErrorKind};
use bincode::DefaultOptions;
use serde::de::{
    Deserialize, DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _,
    IntoDeserializer, MapAccess, SeqAccess, VariantAccess, Visitor,
};
use std::{fmt, io};

/// The maximum nesting depth of a decoded value. Each level takes a few stack frames, and stacks
/// can be small.
const MAX_NESTING_DEPTH: usize = 128;

/// The limit on how many zero-byte elements the sequences and maps of one value may have in total.
/// Examples of such elements are `()` and a struct whose fields are all skipped.
///
/// Other elements need no limit, because the length of the input bounds their number.
const MAX_ZERO_BYTE_ELEMENTS: usize = 4096;

/// The largest unsigned integer that bincode encodes as a single byte.
const MAX_SINGLE_BYTE_INTEGER: u8 = 250;

pub(crate) type Result<T> = std::result::Result<T, bincode::Error>;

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
    fn on_text(&mut self, _fragment: fmt::Arguments<'_>) -> Result<()> {
        Ok(())
    }

    /// Receives a scalar, such as a number or a string. `depth` is the number of values that
    /// enclose it. The scalar is built lazily, so that ordinary decoding does not pay for it.
    fn on_scalar(&mut self, _depth: usize, _make_scalar: impl FnOnce() -> Scalar) {}

    /// Receives the name of an enum's variant, before the variant's fields.
    fn on_variant(&mut self, _name: &'static str) {}

    /// Called for an `Option` that is `None`.
    fn on_none(&mut self) {}

    /// Called before a field is read. `name` is `None` for an element of a list or tuple. Returns
    /// the name of the enclosing field, which is later passed to [`Listener::leave_field`].
    fn enter_field(&mut self, _name: Option<&'static str>) -> Option<&'static str> {
        None
    }

    /// Called after a field is read, with the name that [`Listener::enter_field`] returned.
    fn leave_field(&mut self, _outer: Option<&'static str>) {}
}

/// The listener for ordinary decoding, which ignores everything.
impl Listener for () {}

/// Decodes one value from `bytes`, which must hold exactly that value, without its length prefix.
pub(crate) fn decode_payload<T: DeserializeOwned>(bytes: &[u8]) -> std::result::Result<T, Error> {
    let borrow_policy = BorrowPolicy {
        lend_str: |text| text,
        lend_bytes: Some,
    };
    let (
        result,
        InputCursor {
            rest,
            failed_read_len,
        },
    ) = deserialize_with_listener::<T, _>(bytes, borrow_policy, &mut ());
    let (kind, reason) = match (result, failed_read_len) {
        (Ok(value), _) if rest.is_empty() => return Ok(value),
        (Ok(_), _) => (
            ErrorKind::Malformed,
            String::from("bytes are left over after the value"),
        ),
        (Err(_), Some(wanted)) => (
            ErrorKind::Truncated,
            format!("the input ended after {} of {wanted} bytes", rest.len()),
        ),
        (Err(error), None) => translate_bincode_error(*error),
    };
    let offset = bytes.len() - rest.len();
    let hint = if kind == ErrorKind::Unsupported {
        ""
    } else {
        "; were these bytes encoded from another type?"
    };
    let reason = format!("{reason}, at byte {offset} of {}{hint}", bytes.len());
    Err(Error::decode_failed::<T>(kind, reason))
}

/// The functions that supply borrowed data to a decoded type such as `&str` or `&[u8]`. The input
/// lives for `'de`, and the decoded value may live for `'v`.
pub(crate) struct BorrowPolicy<'de, 'v> {
    /// Turns a string from the input into one that the value can keep.
    pub(crate) lend_str: fn(&'de str) -> &'v str,
    /// Turns a byte slice from the input into one that the decoded value can keep. It returns
    /// `None` if the value must copy the bytes instead.
    pub(crate) lend_bytes: fn(&'de [u8]) -> Option<&'v [u8]>,
}

/// Deserializes one value and reports its contents to `listener`. Also returns the unread input.
pub(crate) fn deserialize_with_listener<'de, 'v, T: Deserialize<'v>, L: Listener>(
    bytes: &'de [u8],
    borrow_policy: BorrowPolicy<'de, 'v>,
    listener: &mut L,
) -> (Result<T>, InputCursor<'de>) {
    let input = InputCursor {
        rest: bytes,
        failed_read_len: None,
    };
    let mut deserializer = LimitedDeserializer {
        input,
        borrow_policy,
        listener,
        depth: 0,
        reserved: 0,
        empty_elements: 0,
    };
    let result = T::deserialize(&mut deserializer);
    (result, deserializer.input)
}

/// Converts a bincode error to a labgob error kind and a readable reason. Errors raised by this
/// module or by a `Deserialize` implementation keep their own text.
fn translate_bincode_error(error: bincode::ErrorKind) -> (ErrorKind, String) {
    use bincode::ErrorKind as Bincode;
    let reason = match error {
        Bincode::InvalidUtf8Encoding(error) => format!("a string is not UTF-8 ({error})"),
        Bincode::InvalidBoolEncoding(byte) => format!("a bool must be 0 or 1, but is {byte}"),
        Bincode::InvalidTagEncoding(tag) => {
            format!("the tag of an Option must be 0 or 1, but is {tag}")
        }
        Bincode::InvalidCharEncoding => String::from("a char is not UTF-8"),
        Bincode::DeserializeAnyNotSupported => {
            let reason = "the type needs a self-describing format (because of serde's untagged, \
                          tag or flatten)";
            return (ErrorKind::Unsupported, String::from(reason));
        }
        other => other.to_string(),
    };
    (ErrorKind::Malformed, reason)
}

/// A cursor over an encoded value, which holds the bytes that have not been read yet.
pub(crate) struct InputCursor<'de> {
    rest: &'de [u8],
    /// If a read ran past the end of the input, the number of bytes that it asked for.
    failed_read_len: Option<usize>,
}

impl<'de> InputCursor<'de> {
    pub(crate) fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    #[inline]
    fn take(&mut self, len: usize) -> io::Result<&'de [u8]> {
        let Some((taken, rest)) = self.rest.split_at_checked(len) else {
            self.failed_read_len = Some(len);
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        self.rest = rest;
        Ok(taken)
    }

    /// Takes the next integer if it is encoded as a single byte, as most are. Otherwise, returns
    /// `None` and leaves the integer for bincode to read.
    #[inline]
    fn take_single_byte_integer(&mut self) -> Option<u8> {
        let (&byte, rest) = self.rest.split_first()?;
        if byte > MAX_SINGLE_BYTE_INTEGER {
            return None;
        }
        self.rest = rest;
        Some(byte)
    }
}

impl io::Read for InputCursor<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.rest.read(out)
    }

    #[inline]
    fn read_exact(&mut self, out: &mut [u8]) -> io::Result<()> {
        out.copy_from_slice(self.take(out.len())?);
        Ok(())
    }
}

/// A deserializer for one value that limits nesting, preallocation and empty elements.
struct LimitedDeserializer<'a, 'de, 'v, L> {
    input: InputCursor<'de>,
    borrow_policy: BorrowPolicy<'de, 'v>,
    listener: &'a mut L,
    /// The number of values that enclose the one being read. It never exceeds
    /// [`MAX_NESTING_DEPTH`].
    depth: usize,
    /// The total size hint of all collections that are being read, minus the elements that they
    /// have already read. This total never exceeds the input's length, so it bounds the memory
    /// that the collections preallocate.
    reserved: usize,
    /// How many zero-byte elements have been read so far. Decoding fails if this exceeds
    /// [`MAX_ZERO_BYTE_ELEMENTS`].
    empty_elements: usize,
}

impl<'a, 'de, 'v, L: Listener> LimitedDeserializer<'a, 'de, 'v, L> {
    /// Reads a number, `bool` or `char` with bincode.
    #[inline]
    fn read_primitive<T: Deserialize<'de>>(&mut self) -> Result<T> {
        T::deserialize(&mut bincode::Deserializer::with_reader(
            &mut self.input,
            DefaultOptions::new(),
        ))
    }

    /// Reads an unsigned integer that is wider than 8 bits, and so has a variable-length encoding.
    #[inline]
    fn read_varint<T: Deserialize<'de> + From<u8>>(&mut self) -> Result<T> {
        match self.input.take_single_byte_integer() {
            Some(byte) => Ok(byte.into()),
            None => self.read_primitive(),
        }
    }

    /// Reads a length followed by that many bytes.
    #[inline]
    fn read_length_prefixed_bytes(&mut self) -> Result<&'de [u8]> {
        let len: u64 = self.read_varint()?;
        let len = usize::try_from(len).unwrap_or(usize::MAX);
        Ok(self.input.take(len)?)
    }

    fn read_string<T: From<&'de str>>(&mut self) -> Result<T> {
        let text = std::str::from_utf8(self.read_length_prefixed_bytes()?)
            .map_err(bincode::ErrorKind::InvalidUtf8Encoding)?;
        Ok(text.into())
    }

    fn read_byte_string(&mut self) -> Result<&'de [u8]> {
        let bytes = self.read_length_prefixed_bytes()?;
        self.listener.on_text(format_args!(
            "{} bytes \"{}\"",
            bytes.len(),
            bytes.escape_ascii()
        ))?;
        self.listener
            .on_scalar(self.depth, || Scalar::Bytes(bytes.to_vec()));
        Ok(bytes)
    }

    /// Calls `read` to read the contents of a nested value, and fails if the nesting is too deep.
    /// The listener receives `opening` before the contents and `closing` after them, for example
    /// `[` and `]`.
    #[inline]
    fn read_nested<T>(
        &mut self,
        opening: fmt::Arguments<'_>,
        closing: &str,
        read: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        if self.depth == MAX_NESTING_DEPTH {
            return Err(bincode::Error::custom(format!(
                "values are nested deeper than {MAX_NESTING_DEPTH}"
            )));
        }
        self.listener.on_text(opening)?;
        self.depth += 1;
        let result = read(self);
        self.depth -= 1;
        let value = result?;
        self.listener.on_text(format_args!("{closing}"))?;
        Ok(value)
    }

    /// Returns a reader for the fields of a struct, tuple, array or enum variant. The number of
    /// fields comes from the Rust type and not from the input, so it can be trusted.
    fn field_reader(
        &mut self,
        names: &'static [&'static str],
        remaining: usize,
    ) -> ElementReader<'_, 'a, 'de, 'v, L> {
        ElementReader {
            deserializer: self,
            names,
            remaining,
            is_first: true,
            reserved: None,
        }
    }

    /// Reads the length of a sequence or map, and returns a reader for its elements. The length
    /// comes from the input, so the size hint is capped by the number of bytes that are left.
    fn read_collection_header(&mut self) -> Result<ElementReader<'_, 'a, 'de, 'v, L>> {
        let claimed_len: u64 = self.read_varint()?;
        let remaining = usize::try_from(claimed_len).unwrap_or(usize::MAX);
        let reserved = remaining.min(self.input.rest.len().saturating_sub(self.reserved));
        self.reserved += reserved;
        self.listener
            .on_scalar(self.depth - 1, || Scalar::Length(remaining));
        Ok(ElementReader {
            deserializer: self,
            names: &[],
            remaining,
            is_first: true,
            reserved: Some(reserved),
        })
    }
}

/// Implements `Deserializer` methods that read one scalar. Each row gives the method, its type, the
/// method that reads the type, the `Visitor` method, and a conversion to [`Scalar`].
macro_rules! deserialize_scalars {
    ($($method:ident, $type:ty, $read:ident, $visit:ident, $scalar:expr;)*) => {
        $(fn $method<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
            let value: $type = self.$read()?;
            self.listener.on_text(format_args!("{value:?}"))?;
            let scalar: fn(&$type) -> Scalar = $scalar;
            self.listener.on_scalar(self.depth, || scalar(&value));
            visitor.$visit(value)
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

impl<'de, 'v, L: Listener> Deserializer<'v> for &mut LimitedDeserializer<'_, 'de, 'v, L> {
    type Error = bincode::Error;

    deserialize_scalars! {
        deserialize_bool, bool, read_primitive, visit_bool, |value| Scalar::Bool(*value);
        deserialize_char, char, read_primitive, visit_char, |x| Scalar::Text(format!("{x:?}"));
        deserialize_f32, f32, read_primitive, visit_f32, |x| Scalar::Text(format!("{x:?}"));
        deserialize_f64, f64, read_primitive, visit_f64, |x| Scalar::Text(format!("{x:?}"));
        deserialize_u8, u8, read_primitive, visit_u8, |n| Scalar::Number(*n as u128);
        deserialize_u16, u16, read_varint, visit_u16, |n| Scalar::Number(*n as u128);
        deserialize_u32, u32, read_varint, visit_u32, |n| Scalar::Number(*n as u128);
        deserialize_u64, u64, read_varint, visit_u64, |n| Scalar::Number(*n as u128);
        deserialize_u128, u128, read_varint, visit_u128, |n| Scalar::Number(*n);
        deserialize_i8, i8, read_primitive, visit_i8, |n| Scalar::Number(*n as u128);
        deserialize_i16, i16, read_primitive, visit_i16, |n| Scalar::Number(*n as u128);
        deserialize_i32, i32, read_primitive, visit_i32, |n| Scalar::Number(*n as u128);
        deserialize_i64, i64, read_primitive, visit_i64, |n| Scalar::Number(*n as u128);
        deserialize_i128, i128, read_primitive, visit_i128, |n| Scalar::Number(*n as u128);
        deserialize_string, String, read_string, visit_string, |text| Scalar::Text(text.clone());
    }

    deserialize_unsupported! { deserialize_any deserialize_identifier deserialize_ignored_any }

    fn deserialize_str<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        let text: &'de str = self.read_string()?;
        self.listener.on_text(format_args!("{text:?}"))?;
        self.listener
            .on_scalar(self.depth, || Scalar::Text(text.to_string()));
        visitor.visit_borrowed_str((self.borrow_policy.lend_str)(text))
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
        self.listener.on_text(format_args!("{name}"))?;
        visitor.visit_unit()
    }

    fn deserialize_option<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        match self.read_primitive::<u8>()? {
            0 => {
                self.listener.on_text(format_args!("None"))?;
                self.listener.on_none();
                visitor.visit_none()
            }
            1 => self.read_nested(format_args!("Some("), ")", |deserializer| {
                visitor.visit_some(deserializer)
            }),
            tag => Err(bincode::ErrorKind::InvalidTagEncoding(tag.into()).into()),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        self.read_nested(format_args!("{name}("), ")", |deserializer| {
            visitor.visit_newtype_struct(deserializer)
        })
    }

    fn deserialize_seq<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        self.read_nested(format_args!("["), "]", |deserializer| {
            visitor.visit_seq(deserializer.read_collection_header()?)
        })
    }

    fn deserialize_map<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        self.read_nested(format_args!("{{"), "}", |deserializer| {
            visitor.visit_map(deserializer.read_collection_header()?)
        })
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
        self.read_nested(format_args!("{name}("), ")", |deserializer| {
            visitor.visit_seq(deserializer.field_reader(&[], len))
        })
    }

    fn deserialize_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.read_nested(format_args!("{name} {{ "), " }", |deserializer| {
            visitor.visit_seq(deserializer.field_reader(fields, fields.len()))
        })
    }

    fn deserialize_enum<V: Visitor<'v>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.read_nested(format_args!(""), "", |deserializer| {
            visitor.visit_enum(EnumReader {
                deserializer,
                variants,
            })
        })
    }

    /// Returns `false`, as bincode's serializer does. If it returned `true`, types such as IP
    /// addresses would expect to be decoded from text.
    fn is_human_readable(&self) -> bool {
        false
    }
}

/// Reads the fields of a struct or tuple, or the elements of a collection, one at a time.
struct ElementReader<'p, 'a, 'de, 'v, L> {
    deserializer: &'p mut LimitedDeserializer<'a, 'de, 'v, L>,
    /// The names of the fields, or an empty slice if they are unnamed.
    names: &'static [&'static str],
    remaining: usize,
    is_first: bool,
    /// How many of this collection's unread elements are counted in
    /// [`LimitedDeserializer::reserved`]. It never exceeds `remaining`. It is `None` when reading
    /// the fields of a struct or tuple, whose number comes from the type.
    reserved: Option<usize>,
}

impl<'v, L: Listener> ElementReader<'_, '_, '_, 'v, L> {
    fn read_element<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if self.remaining == 0 {
            return Ok(None);
        }
        let field_index = self.names.len().checked_sub(self.remaining);
        let name = field_index.and_then(|index| self.names.get(index)).copied();
        self.remaining -= 1;
        if let Some(reserved) = &mut self.reserved
            && *reserved > 0
        {
            *reserved -= 1;
            self.deserializer.reserved -= 1;
        }
        if self.is_first {
            self.is_first = false;
        } else {
            self.deserializer.listener.on_text(format_args!(", "))?;
        }
        if let Some(name) = name {
            self.deserializer
                .listener
                .on_text(format_args!("{name}: "))?;
        }
        let outer = self.deserializer.listener.enter_field(name);
        let unread_before = self.deserializer.input.rest.len();
        let element = seed.deserialize(&mut *self.deserializer)?;
        self.deserializer.listener.leave_field(outer);
        if self.reserved.is_some() && self.deserializer.input.rest.len() == unread_before {
            self.deserializer.empty_elements += 1;
            if self.deserializer.empty_elements > MAX_ZERO_BYTE_ELEMENTS {
                return Err(bincode::Error::custom(format!(
                    "more than {MAX_ZERO_BYTE_ELEMENTS} elements take no bytes"
                )));
            }
        }
        Ok(Some(element))
    }
}

impl<'v, L: Listener> SeqAccess<'v> for ElementReader<'_, '_, '_, 'v, L> {
    type Error = bincode::Error;

    fn next_element_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.read_element(seed)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.reserved.unwrap_or(self.remaining))
    }
}

/// Reads the entries of a map. An entry counts toward [`MAX_ZERO_BYTE_ELEMENTS`] if its key encodes
/// to zero bytes.
impl<'v, L: Listener> MapAccess<'v> for ElementReader<'_, '_, '_, 'v, L> {
    type Error = bincode::Error;

    fn next_key_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.read_element(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<S::Value> {
        self.deserializer.listener.on_text(format_args!(": "))?;
        seed.deserialize(&mut *self.deserializer)
    }

    fn size_hint(&self) -> Option<usize> {
        self.reserved
    }
}

/// Reads an enum's variant and its fields. [`Deserializer::deserialize_enum`] has already counted
/// the nesting level of the fields.
struct EnumReader<'p, 'a, 'de, 'v, L> {
    deserializer: &'p mut LimitedDeserializer<'a, 'de, 'v, L>,
    variants: &'static [&'static str],
}

impl<'v, L: Listener> EnumAccess<'v> for EnumReader<'_, '_, '_, 'v, L> {
    type Error = bincode::Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'v>>(self, seed: S) -> Result<(S::Value, Self)> {
        let index: u32 = self.deserializer.read_varint()?;
        let name = self.variants.get(index as usize).copied().unwrap_or("?");
        self.deserializer.listener.on_text(format_args!("{name}"))?;
        self.deserializer.listener.on_variant(name);
        let variant: Result<S::Value> = seed.deserialize(index.into_deserializer());
        Ok((variant?, self))
    }
}

impl<'v, L: Listener> VariantAccess<'v> for EnumReader<'_, '_, '_, 'v, L> {
    type Error = bincode::Error;

    fn unit_variant(self) -> Result<()> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'v>>(self, seed: S) -> Result<S::Value> {
        self.deserializer.listener.on_text(format_args!("("))?;
        let value = seed.deserialize(&mut *self.deserializer)?;
        self.deserializer.listener.on_text(format_args!(")"))?;
        Ok(value)
    }

    fn tuple_variant<V: Visitor<'v>>(self, len: usize, visitor: V) -> Result<V::Value> {
        self.deserializer.listener.on_text(format_args!("("))?;
        let value = visitor.visit_seq(self.deserializer.field_reader(&[], len))?;
        self.deserializer.listener.on_text(format_args!(")"))?;
        Ok(value)
    }

    fn struct_variant<V: Visitor<'v>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.deserializer.listener.on_text(format_args!(" {{ "))?;
        let value = visitor.visit_seq(self.deserializer.field_reader(fields, fields.len()))?;
        self.deserializer.listener.on_text(format_args!(" }}"))?;
        Ok(value)
    }
}
