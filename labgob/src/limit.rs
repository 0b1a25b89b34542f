//! A decoder with limits: no input can make it panic, overflow the stack, run for ever, or take much memory.
//!
//! bincode reads numbers and strings safely, but it trusts the input where values contain values. It recurses as deep as
//! the input says. It announces as many elements as the input says, and collections allocate memory for them in advance.
//! It reads that many elements even if an element takes no bytes. For this reason [`Limited`] reads structs, sequences,
//! maps, enums and strings itself, in bincode's format, and leaves only numbers to bincode. A [`Listener`] can hear of all that is read.

use crate::error::{Error, ErrorKind};
use bincode::DefaultOptions;
use serde::de::{
    Deserialize, DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _,
    IntoDeserializer, MapAccess, SeqAccess, VariantAccess, Visitor,
};
use std::{fmt, io};

/// The most levels of values within values. Each level takes a few stack frames, and a thread may have a small stack.
const MAX_DEPTH: usize = 128;

/// The most elements of sequences and maps in a value that take no bytes, such as `()` or a struct whose fields are all
/// skipped. The input's length bounds the number of all other elements.
const MAX_EMPTY: usize = 4096;

pub(crate) type Result<T> = std::result::Result<T, bincode::Error>;

/// A value that consists of no others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Scalar {
    /// A truth value.
    Bool(bool),
    /// A whole number; a negative one as its two's complement.
    Number(u128),
    /// A text, or any other value as [`describe`](crate::describe) writes it.
    Text(String),
    /// A byte string, such as [`Bytes`](crate::Bytes).
    Bytes(Vec<u8>),
    /// How many elements a list has. The elements follow.
    Length(usize),
}

/// Hears of all that is read, in the order of the bytes. An error ends the reading.
pub(crate) trait Listener {
    /// A piece of the value's description.
    fn write(&mut self, _: fmt::Arguments<'_>) -> Result<()> {
        Ok(())
    }

    /// A value that consists of no others, or a list's length. `depth`: how many values enclose it.
    fn note(&mut self, _depth: usize, _value: impl FnOnce() -> Scalar) {}

    /// The field of this name is read now. None: an element of a list. Returns the field that was read before, which is read again when
    /// this one has ended.
    fn enter(&mut self, _: Option<&'static str>) -> Option<&'static str> {
        None
    }

    /// The field that [`enter`](Listener::enter) has returned is read again.
    fn leave(&mut self, _: Option<&'static str>) {}
}

/// Hears of nothing.
impl Listener for () {}

/// Decodes one value from exactly these bytes.
pub(crate) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> std::result::Result<T, Error> {
    let lending = Lending {
        text: |text| text,
        bytes: Some,
    };
    let (result, Input { rest, missing }) = read::<T, _>(bytes, lending, &mut ());
    let (total, at) = (bytes.len(), bytes.len() - rest.len());
    let (kind, reason) = match (result, missing) {
        (Ok(value), _) if rest.is_empty() => return Ok(value),
        (Ok(_), _) => (
            ErrorKind::Malformed,
            String::from("bytes are left over after the value"),
        ),
        (Err(_), Some(wanted)) => (
            ErrorKind::Truncated,
            format!("the input ended after {} of {wanted} bytes", rest.len()),
        ),
        (Err(error), None) => explain(*error),
    };
    let reason = format!("{reason}, at byte {at} of {total}");
    let hint = if kind == ErrorKind::Unsupported {
        ""
    } else {
        "; were these bytes encoded from another type?"
    };
    Err(Error::decoding::<T>(kind, reason + hint))
}

/// How a value that borrows gets what it refers to. `'de`: the time for which the bytes exist; `'v`: that for which the value may exist.
pub(crate) struct Lending<'de, 'v> {
    pub(crate) text: fn(&'de str) -> &'v str,
    /// None: the value must copy the bytes.
    pub(crate) bytes: fn(&'de [u8]) -> Option<&'v [u8]>,
}

/// Reads one value, and returns what is left of the bytes too.
pub(crate) fn read<'de, 'v, T: Deserialize<'v>, L: Listener>(
    bytes: &'de [u8],
    lending: Lending<'de, 'v>,
    listener: &mut L,
) -> (Result<T>, Input<'de>) {
    let input = Input {
        rest: bytes,
        missing: None,
    };
    let mut limited = Limited {
        input,
        lending,
        listener,
        depth: 0,
        promised: 0,
        empty: 0,
    };
    let result = T::deserialize(&mut limited);
    (result, limited.input)
}

/// Puts bincode's errors into words. The errors of this module and of `Deserialize` implementations have their own text.
fn explain(error: bincode::ErrorKind) -> (ErrorKind, String) {
    use bincode::ErrorKind as B;
    let reason = match error {
        B::InvalidUtf8Encoding(error) => format!("a string is not UTF-8 ({error})"),
        B::InvalidBoolEncoding(byte) => format!("a bool must be 0 or 1 and is {byte}"),
        B::InvalidTagEncoding(tag) => {
            format!("an Option must begin with 0 or 1 and begins with {tag}")
        }
        B::InvalidCharEncoding => String::from("a char is not UTF-8"),
        B::DeserializeAnyNotSupported => {
            let reason = "the type asks what the bytes hold (serde's untagged, tag, flatten), which they do not say";
            return (ErrorKind::Unsupported, String::from(reason));
        }
        other => other.to_string(),
    };
    (ErrorKind::Malformed, reason)
}

/// The bytes of a value that are not read yet.
pub(crate) struct Input<'de> {
    rest: &'de [u8],
    /// The number of bytes that were wanted when fewer were left. None: there were always enough.
    missing: Option<usize>,
}

impl<'de> Input<'de> {
    pub(crate) fn is_empty(&self) -> bool {
        self.rest.is_empty()
    }

    #[inline]
    fn take(&mut self, len: usize) -> io::Result<&'de [u8]> {
        let Some((taken, rest)) = self.rest.split_at_checked(len) else {
            self.missing = Some(len);
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        self.rest = rest;
        Ok(taken)
    }

    /// The next number, if it is one byte, as most are. None: bincode must read it.
    #[inline]
    fn small(&mut self) -> Option<u8> {
        let (&byte, rest) = self.rest.split_first().filter(|(byte, _)| **byte < 251)?;
        self.rest = rest;
        Some(byte)
    }
}

impl io::Read for Input<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.rest.read(out)
    }

    #[inline]
    fn read_exact(&mut self, out: &mut [u8]) -> io::Result<()> {
        out.copy_from_slice(self.take(out.len())?);
        Ok(())
    }
}

/// A deserializer for the bytes of one value. It enforces the limits.
struct Limited<'a, 'de, 'v, L> {
    input: Input<'de>,
    lending: Lending<'de, 'v>,
    listener: &'a mut L,
    /// The number of values that enclose the one being read; at most [`MAX_DEPTH`].
    depth: usize,
    /// The number of elements that have been announced to collections on all levels, and are not read yet. At most the
    /// length of the input; this also bounds the memory that the collections allocate in advance.
    promised: usize,
    /// The number of elements that took no bytes; at most [`MAX_EMPTY`].
    empty: usize,
}

impl<'a, 'de, 'v, L: Listener> Limited<'a, 'de, 'v, L> {
    /// Reads a number or the like.
    #[inline]
    fn plain<T: Deserialize<'de>>(&mut self) -> Result<T> {
        T::deserialize(&mut bincode::Deserializer::with_reader(
            &mut self.input,
            DefaultOptions::new(),
        ))
    }

    /// Reads an unsigned number of more than 8 bits.
    #[inline]
    fn number<T: Deserialize<'de> + From<u8>>(&mut self) -> Result<T> {
        self.input
            .small()
            .map_or_else(|| self.plain(), |byte| Ok(byte.into()))
    }

    /// Reads a length, and so many bytes.
    #[inline]
    fn counted(&mut self) -> Result<&'de [u8]> {
        let len: u64 = self.number()?;
        Ok(self
            .input
            .take(usize::try_from(len).unwrap_or(usize::MAX))?)
    }

    fn text<T: From<&'de str>>(&mut self) -> Result<T> {
        let text = std::str::from_utf8(self.counted()?)
            .map_err(bincode::ErrorKind::InvalidUtf8Encoding)?;
        Ok(text.into())
    }

    fn bytes(&mut self) -> Result<&'de [u8]> {
        let bytes = self.counted()?;
        self.listener.write(format_args!(
            "{} bytes \"{}\"",
            bytes.len(),
            bytes.escape_ascii()
        ))?;
        self.listener
            .note(self.depth, || Scalar::Bytes(bytes.to_vec()));
        Ok(bytes)
    }

    /// Reads the content of a value, which is one level down. Its description is `begin`, that of the content, and `end`.
    #[inline]
    fn nested<T>(
        &mut self,
        begin: fmt::Arguments<'_>,
        end: &str,
        read: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        if self.depth == MAX_DEPTH {
            return Err(bincode::Error::custom(format!(
                "values are nested deeper than {MAX_DEPTH}"
            )));
        }
        self.listener.write(begin)?;
        self.depth += 1;
        let result = read(self);
        self.depth -= 1;
        let value = result?;
        self.listener.write(format_args!("{end}"))?;
        Ok(value)
    }

    /// The fields of a struct, tuple, array or variant. The type says how many there are, not the input.
    fn fields(&mut self, names: &'static [&'static str], left: usize) -> Parts<'_, 'a, 'de, 'v, L> {
        Parts {
            limited: self,
            names,
            left,
            is_first: true,
            promised: None,
        }
    }

    /// The elements of a sequence or the entries of a map. The input claims how many there are.
    fn claimed(&mut self) -> Result<Parts<'_, 'a, 'de, 'v, L>> {
        let claim: u64 = self.number()?;
        let left = usize::try_from(claim).unwrap_or(usize::MAX);
        let promised = left.min(self.input.rest.len().saturating_sub(self.promised));
        self.promised += promised;
        self.listener.note(self.depth - 1, || Scalar::Length(left));
        Ok(Parts {
            limited: self,
            names: &[],
            left,
            is_first: true,
            promised: Some(promised),
        })
    }
}

macro_rules! plain {
    ($($method:ident, $type:ty, $read:ident, $visit:ident, $scalar:expr;)*) => {
        $(fn $method<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
            let value: $type = self.$read()?;
            self.listener.write(format_args!("{value:?}"))?;
            let scalar: fn(&$type) -> Scalar = $scalar;
            self.listener.note(self.depth, || scalar(&value));
            visitor.$visit(value)
        })*
    };
}

macro_rules! refuse {
    ($($method:ident)*) => {
        $(fn $method<V: Visitor<'v>>(self, _: V) -> Result<V::Value> {
            Err(bincode::ErrorKind::DeserializeAnyNotSupported.into())
        })*
    };
}

impl<'de, 'v, L: Listener> Deserializer<'v> for &mut Limited<'_, 'de, 'v, L> {
    type Error = bincode::Error;

    plain! {
        deserialize_bool, bool, plain, visit_bool, |value| Scalar::Bool(*value);
        deserialize_char, char, plain, visit_char, |value| Scalar::Text(format!("{value:?}"));
        deserialize_f32, f32, plain, visit_f32, |value| Scalar::Text(format!("{value:?}"));
        deserialize_f64, f64, plain, visit_f64, |value| Scalar::Text(format!("{value:?}"));
        deserialize_u8, u8, plain, visit_u8, |value| Scalar::Number(*value as u128);
        deserialize_u16, u16, number, visit_u16, |value| Scalar::Number(*value as u128);
        deserialize_u32, u32, number, visit_u32, |value| Scalar::Number(*value as u128);
        deserialize_u64, u64, number, visit_u64, |value| Scalar::Number(*value as u128);
        deserialize_u128, u128, number, visit_u128, |value| Scalar::Number(*value);
        deserialize_i8, i8, plain, visit_i8, |value| Scalar::Number(*value as u128);
        deserialize_i16, i16, plain, visit_i16, |value| Scalar::Number(*value as u128);
        deserialize_i32, i32, plain, visit_i32, |value| Scalar::Number(*value as u128);
        deserialize_i64, i64, plain, visit_i64, |value| Scalar::Number(*value as u128);
        deserialize_i128, i128, plain, visit_i128, |value| Scalar::Number(*value as u128);
        deserialize_string, String, text, visit_string, |value| Scalar::Text(value.clone());
    }

    refuse! { deserialize_any deserialize_identifier deserialize_ignored_any }

    fn deserialize_str<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        let text: &'de str = self.text()?;
        self.listener.write(format_args!("{text:?}"))?;
        self.listener
            .note(self.depth, || Scalar::Text(text.to_string()));
        visitor.visit_borrowed_str((self.lending.text)(text))
    }

    fn deserialize_bytes<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        let bytes = self.bytes()?;
        match (self.lending.bytes)(bytes) {
            Some(bytes) => visitor.visit_borrowed_bytes(bytes),
            None => visitor.visit_bytes(bytes),
        }
    }

    fn deserialize_byte_buf<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        visitor.visit_byte_buf(self.bytes()?.to_vec())
    }

    fn deserialize_unit<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        self.deserialize_unit_struct("()", visitor)
    }

    fn deserialize_unit_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        self.listener.write(format_args!("{name}"))?;
        visitor.visit_unit()
    }

    fn deserialize_option<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        match self.plain::<u8>()? {
            0 => {
                self.listener.write(format_args!("None"))?;
                visitor.visit_none()
            }
            1 => self.nested(format_args!("Some("), ")", |limited| {
                visitor.visit_some(limited)
            }),
            tag => Err(bincode::ErrorKind::InvalidTagEncoding(tag.into()).into()),
        }
    }

    fn deserialize_newtype_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        visitor: V,
    ) -> Result<V::Value> {
        self.nested(format_args!("{name}("), ")", |limited| {
            visitor.visit_newtype_struct(limited)
        })
    }

    fn deserialize_seq<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        self.nested(format_args!("["), "]", |limited| {
            visitor.visit_seq(limited.claimed()?)
        })
    }

    fn deserialize_map<V: Visitor<'v>>(self, visitor: V) -> Result<V::Value> {
        self.nested(format_args!("{{"), "}", |limited| {
            visitor.visit_map(limited.claimed()?)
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
        self.nested(format_args!("{name}("), ")", |limited| {
            visitor.visit_seq(limited.fields(&[], len))
        })
    }

    fn deserialize_struct<V: Visitor<'v>>(
        self,
        name: &'static str,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.nested(format_args!("{name} {{ "), " }", |limited| {
            visitor.visit_seq(limited.fields(fields, fields.len()))
        })
    }

    fn deserialize_enum<V: Visitor<'v>>(
        self,
        _: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.nested(format_args!(""), "", |limited| {
            visitor.visit_enum(Variant { limited, variants })
        })
    }

    /// bincode's serializer says the same. If this were true, some types would expect text.
    fn is_human_readable(&self) -> bool {
        false
    }
}

/// The fields of a value, or its elements.
struct Parts<'p, 'a, 'de, 'v, L> {
    limited: &'p mut Limited<'a, 'de, 'v, L>,
    /// The fields' names; empty if they have none.
    names: &'static [&'static str],
    left: usize,
    is_first: bool,
    /// The share of these elements in [`Limited::promised`]; at most `left`. None: the type says how many there are.
    promised: Option<usize>,
}

impl<'v, L: Listener> Parts<'_, '_, '_, 'v, L> {
    fn next<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        if self.left == 0 {
            return Ok(None);
        }
        let name = self
            .names
            .len()
            .checked_sub(self.left)
            .and_then(|i| self.names.get(i))
            .copied();
        self.left -= 1;
        if let Some(promised @ 1..) = &mut self.promised {
            *promised -= 1;
            self.limited.promised -= 1;
        }
        if !std::mem::take(&mut self.is_first) {
            self.limited.listener.write(format_args!(", "))?;
        }
        if let Some(name) = name {
            self.limited.listener.write(format_args!("{name}: "))?;
        }
        let outer = self.limited.listener.enter(name);
        let before = self.limited.input.rest.len();
        let part = seed.deserialize(&mut *self.limited)?;
        self.limited.listener.leave(outer);
        if self.promised.is_some() && self.limited.input.rest.len() == before {
            self.limited.empty += 1;
            if self.limited.empty > MAX_EMPTY {
                return Err(bincode::Error::custom(format!(
                    "more than {MAX_EMPTY} elements take no bytes"
                )));
            }
        }
        Ok(Some(part))
    }
}

impl<'v, L: Listener> SeqAccess<'v> for Parts<'_, '_, '_, 'v, L> {
    type Error = bincode::Error;

    fn next_element_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.next(seed)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.promised.unwrap_or(self.left))
    }
}

/// An entry takes no bytes if its key takes none.
impl<'v, L: Listener> MapAccess<'v> for Parts<'_, '_, '_, 'v, L> {
    type Error = bincode::Error;

    fn next_key_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        self.next(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<S::Value> {
        self.limited.listener.write(format_args!(": "))?;
        seed.deserialize(&mut *self.limited)
    }

    fn size_hint(&self) -> Option<usize> {
        self.promised
    }
}

/// A value of an enum. Its fields are on the level that [`Deserializer::deserialize_enum`] has counted.
struct Variant<'p, 'a, 'de, 'v, L> {
    limited: &'p mut Limited<'a, 'de, 'v, L>,
    variants: &'static [&'static str],
}

impl<'v, L: Listener> EnumAccess<'v> for Variant<'_, '_, '_, 'v, L> {
    type Error = bincode::Error;
    type Variant = Self;

    fn variant_seed<S: DeserializeSeed<'v>>(self, seed: S) -> Result<(S::Value, Self)> {
        let index: u32 = self.limited.number()?;
        let name = self.variants.get(index as usize).copied().unwrap_or("?");
        self.limited.listener.write(format_args!("{name}"))?;
        let variant: Result<S::Value> = seed.deserialize(index.into_deserializer());
        Ok((variant?, self))
    }
}

impl<'v, L: Listener> VariantAccess<'v> for Variant<'_, '_, '_, 'v, L> {
    type Error = bincode::Error;

    fn unit_variant(self) -> Result<()> {
        Ok(())
    }

    fn newtype_variant_seed<S: DeserializeSeed<'v>>(self, seed: S) -> Result<S::Value> {
        self.limited.listener.write(format_args!("("))?;
        let value = seed.deserialize(&mut *self.limited)?;
        self.limited.listener.write(format_args!(")"))?;
        Ok(value)
    }

    fn tuple_variant<V: Visitor<'v>>(self, len: usize, visitor: V) -> Result<V::Value> {
        self.limited.listener.write(format_args!("("))?;
        let value = visitor.visit_seq(self.limited.fields(&[], len))?;
        self.limited.listener.write(format_args!(")"))?;
        Ok(value)
    }

    fn struct_variant<V: Visitor<'v>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value> {
        self.limited.listener.write(format_args!(" {{ "))?;
        let value = visitor.visit_seq(self.limited.fields(fields, fields.len()))?;
        self.limited.listener.write(format_args!(" }}"))?;
        Ok(value)
    }
}
