//! Detects a value that is decoded as a different one than was encoded. Go's `gob` sends types
//! along with values, but labgob's bytes contain none.
//!
//! The serializer notes what each value's bytes mean, in a [`Shape`]. The deserializer then runs a
//! [`TypeCheck`] against that shape, which has two parts.
//!
//! - Each side computes a [`Fingerprint`] of what it took the bytes for. It leaves out whatever
//!   does not change a value, such as the width of an integer, or whether fields are grouped in a
//!   struct or a tuple.
//! - The names of fields and variants may differ, but must not move. Two names are compared only if
//!   both sides use them for the very same bytes.
//!
//! An RPC carries its shape along. Commands, snapshots and persisted state travel as plain bytes,
//! so a test looks their shapes up in a [`Table`].

use serde::de::{Deserialize, IntoDeserializer};
use std::borrow::Cow;
use std::collections::HashMap;
use std::hash::{BuildHasherDefault, Hasher};
use std::mem::discriminant;
use std::ptr;
use std::sync::{Mutex, PoisonError};

/// The largest unsigned integer that bincode encodes as a single byte.
pub(crate) const MAX_SINGLE_BYTE_INTEGER: u8 = 250;

/// The initial capacity of [`Shape::names`], which is enough for most RPCs.
const PREALLOCATED_NAMES: usize = 12;

/// The number of shapes at which the table is given up, which bounds the memory that it uses.
const MAX_TABLE_SHAPES: usize = 100_000;

/// A value that was encoded with more shapes than this is not checked.
const MAX_SHAPES_PER_VALUE: usize = 8;

/// How many bytes at each end of a value identify it, together with its length. Hashing a whole log
/// would slow down every persist.
const SAMPLED_BYTES: usize = 64;

/// The names of a struct's fields or an enum's variants, as serde lists them. Each
/// `#[serde(alias)]` is listed too, so the nth name need not belong to the nth field or variant.
pub(crate) type Names = &'static [&'static str];

/// [`is_name_of_variant`], instantiated for one enum.
pub(crate) type IsNameOfVariant = fn(&str, u32) -> bool;

/// Returns whether `name` and `index` stand for the same variant. `V` is the type with which serde
/// identifies the variants of one enum.
pub(crate) fn is_name_of_variant<'v, V: Deserialize<'v>>(name: &str, index: u32) -> bool {
    let by_name: bincode::Result<V> = V::deserialize(name.into_deserializer());
    let by_index: bincode::Result<V> = V::deserialize(index.into_deserializer());
    matches!((&by_name, &by_index), (Ok(a), Ok(b)) if discriminant(a) == discriminant(b))
}

/// The meaning of some bytes, if they are not simply a byte or an unsigned integer below 251.
#[derive(Clone, Copy)]
pub(crate) enum Meaning {
    /// A signed integer whose bytes differ from those of the same unsigned integer.
    Signed = 1,
    /// An unsigned integer that takes several bytes.
    Wide,
    NegativeByte,
    Bool,
    Char,
    F32,
    F64,
    Length,
    OptionTag,
    Variant,
}

/// A number, `bool` or `char`.
pub(crate) trait Primitive {
    fn meaning(self) -> Option<Meaning>;
}

/// Implements [`Primitive`]. Each row gives some types, their meaning, and the values that have it.
macro_rules! impl_primitive {
    ($($($type:ty)* => $meaning:ident, $applies:expr;)*) => {
        $($(impl Primitive for $type {
            fn meaning(self) -> Option<Meaning> {
                let applies: fn($type) -> bool = $applies;
                applies(self).then_some(Meaning::$meaning)
            }
        })*)*
    };
}

impl_primitive! {
    u16 u32 u64 u128 => Wide, |n| n > MAX_SINGLE_BYTE_INTEGER.into();
    i16 i32 i64 i128 => Signed, |n| n != 0;
    i8 => NegativeByte, |n| n < 0;
    bool => Bool, |_| true;
    char => Char, |_| true;
    f32 => F32, |_| true;
    f64 => F64, |_| true;
}

/// A hash of the [`Meaning`]s in a value and their offsets.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Fingerprint {
    /// Covers only [`Meaning::Signed`], so that an error can name this common mistake.
    signs: u64,
    structure: u64,
}

impl Fingerprint {
    pub(crate) fn add(&mut self, meaning: Option<Meaning>, offset: usize) {
        let Some(meaning) = meaning else { return };
        let hash = match meaning {
            Meaning::Signed => &mut self.signs,
            _ => &mut self.structure,
        };
        *hash = mix(*hash, (offset as u64) << 4 | meaning as u64);
    }
}

/// Identifies a struct or a variant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Owner(u32);

impl Owner {
    /// `variant` is empty for a struct.
    pub(crate) fn new(type_name: &'static str, variant: &'static str) -> Owner {
        Owner((mix_name(mix_name(0, type_name), variant) >> 32) as u32)
    }
}

/// A field or a variant, at the place where its owner first occurs in an encoded value.
#[derive(Clone, Copy, Debug)]
struct Name {
    text: &'static str,
    is_variant: bool,
    owner: Owner,
    /// The offset of a variant's index, or of the first field of a field's owner.
    start: u32,
    /// The offset after the last field of a field's owner.
    end: u32,
}

/// What the writer of a value meant by its bytes.
#[derive(Clone, Debug, Default)]
pub(crate) struct Shape {
    pub(crate) type_name: &'static str,
    pub(crate) fingerprint: Fingerprint,
    names: Cow<'static, [Name]>,
}

impl Shape {
    /// Prepares for the next value, and keeps the allocation.
    pub(crate) fn reset(&mut self, type_name: &'static str) {
        self.type_name = type_name;
        self.fingerprint = Fingerprint::default();
        self.names.to_mut().clear();
    }

    pub(crate) fn has_names_of(&self, owner: Owner) -> bool {
        // The elements of a collection repeat the most recent names.
        self.names.iter().rev().any(|name| name.owner == owner)
    }

    pub(crate) fn add_name(&mut self, text: &'static str, is_variant: bool, owner: Owner, at: u32) {
        let names = self.names.to_mut();
        if names.capacity() == 0 {
            *names = Vec::with_capacity(PREALLOCATED_NAMES);
        }
        names.push(Name {
            text,
            is_variant,
            owner,
            start: at,
            end: at,
        });
    }

    pub(crate) fn end_fields(&mut self, owner: Owner, end: u32) {
        for name in self.names.to_mut() {
            if name.owner == owner {
                name.end = end;
            }
        }
    }

    fn fields_of(&self, owner: Owner) -> impl Iterator<Item = &'static str> {
        let is_field = move |name: &&Name| name.owner == owner && !name.is_variant;
        self.names.iter().filter(is_field).map(|name| name.text)
    }

    /// If the fields of `owner` are exactly the reader's, returns whether their order is the same.
    fn has_same_order(&self, owner: Owner, read: Names, read_count: usize) -> Option<bool> {
        let position = |field| read.iter().position(|name| *name == field);
        let positions = || self.fields_of(owner).map(position);
        let is_same_set = positions().all(|at| at.is_some()) && positions().count() == read_count;
        is_same_set.then(|| positions().is_sorted())
    }
}

/// Compares a value with its writer's [`Shape`] while it is being decoded.
#[derive(Default)]
pub(crate) struct TypeCheck<'a> {
    /// `None` if the value's writer is not known.
    writer: Option<&'a Shape>,
    /// Whether both sides have the same type, and therefore the same fields.
    is_same_type: bool,
    /// What the reader took the bytes for.
    pub(crate) fingerprint: Fingerprint,
    /// A struct of the writer whose bytes were read as the same fields in a different order.
    reordered_struct: Option<Owner>,
    /// A variant that was written at a position where the reader has a different one.
    moved_variant: Option<&'static str>,
}

impl<'a> TypeCheck<'a> {
    pub(crate) fn new(writer: Option<&'a Shape>, reader_type: &str) -> TypeCheck<'a> {
        let is_same = |name: &str| {
            ptr::eq(name, reader_type) || name.strip_prefix('&').unwrap_or(name) == reader_type
        };
        TypeCheck {
            writer,
            is_same_type: writer.is_some_and(|writer| is_same(writer.type_name)),
            ..TypeCheck::default()
        }
    }

    /// Notes that the bytes from `start` to `end` were read as a struct with `count` fields.
    pub(crate) fn add_struct(&mut self, names: Names, count: usize, start: u32, end: u32) {
        let Some(writer) = self.writer.filter(|_| !self.is_same_type) else {
            return;
        };
        // Several structs share their bytes if one is the only field of another. It is enough that
        // one of them has the reader's order.
        let mut reordered = None;
        for name in &*writer.names {
            if !name.is_variant && (name.start, name.end) == (start, end) {
                match writer.has_same_order(name.owner, names, count) {
                    Some(true) => return,
                    Some(false) => reordered = reordered.or(Some(name.owner)),
                    None => {}
                }
            }
        }
        self.reordered_struct = self.reordered_struct.or(reordered);
    }

    /// Notes that the bytes at `offset` were read as the variant `index` of an enum with `names`.
    pub(crate) fn add_variant(
        &mut self,
        offset: u32,
        index: u32,
        names: Names,
        is_name: IsNameOfVariant,
    ) {
        let is_here = |name: &&Name| name.is_variant && name.start == offset;
        if let Some(writer) = self.writer
            && let Some(written) = writer.names.iter().find(is_here)
            && names.contains(&written.text)
            && !is_name(written.text, index)
        {
            self.moved_variant.get_or_insert(written.text);
        }
    }

    /// Explains how the decoded value differs from the encoded one, if it does. Only variants are
    /// compared unless the whole value was read.
    pub(crate) fn find_mismatch(&self, is_complete: bool) -> Option<String> {
        let writer = self.writer?;
        let difference = if let Some(variant) = self.moved_variant {
            &format!(
                "labgob matches variants by their position, and {variant} would become another \
                 one\n  help: declare the variants in the same order on both sides, and put any \
                 with #[serde(skip)] last"
            )
        } else if !is_complete {
            return None;
        } else if let Some(owner) = self.reordered_struct {
            &format!(
                "labgob matches fields by their order, and the fields {} would change places\n  \
                 help: declare them in the same order in both types",
                Vec::from_iter(writer.fields_of(owner)).join(", ")
            )
        } else if self.fingerprint.structure != writer.fingerprint.structure {
            "they would be read as a different kind of value\n  \
             help: encode and decode the same type"
        } else if self.fingerprint.signs != writer.fingerprint.signs {
            "an integer would change, because it is signed on only one side\n  \
             help: use the same integer type on both sides; a literal such as 7 is an i32 unless \
             you write 7u64"
        } else {
            return None;
        };
        let writer_type = writer.type_name;
        Some(format!(
            "the bytes were encoded from {writer_type}\n  {difference}"
        ))
    }

    /// Returns the end of the message about bytes that could not be decoded.
    pub(crate) fn describe_writer(&self) -> String {
        match self.writer {
            None => String::from("; were these bytes encoded from another type?"),
            Some(_) if self.is_same_type => String::from(
                "\n  help: the bytes were encoded from this very type, so check it for a serde \
                 attribute that affects only one side, such as skip_serializing_if",
            ),
            Some(Shape { type_name, .. }) => format!(
                "\n  the bytes were encoded from {type_name}\n  \
                 help: encode and decode the same type"
            ),
        }
    }
}

/// The shapes of all values that this process has encoded. It is a static, because a value may be
/// decoded anywhere. It is `None` once it is full, because forgetting only some shapes could leave
/// a wrong one as a value's only shape.
static TABLE: Mutex<Option<Table>> = Mutex::new(Some(Table {
    shapes: HashMap::with_hasher(BuildHasherDefault::new()),
    name_lists: HashMap::with_hasher(BuildHasherDefault::new()),
    shape_count: 0,
}));

/// Recognizes values by their contents. Several types may have produced the same bytes, and a value
/// is rejected only if none of them agrees with the reader. So confusing two values can hide a
/// mismatch, but cannot invent one.
///
/// Nothing in the table is ever freed, so a decoder can use it without a copy or a lock.
struct Table {
    /// The shapes of each value, by its [`hash_payload`].
    shapes: HashMap<u64, &'static [Shape], BuildHasherDefault<KeyHasher>>,
    /// Many shapes have the same names, so each list is stored once, by its [`hash_names`].
    name_lists: HashMap<u64, &'static [Name], BuildHasherDefault<KeyHasher>>,
    shape_count: usize,
}

/// Records that `payload` was encoded with `shape`.
pub(crate) fn record_shape(payload: &[u8], shape: &Shape) {
    let mut guard = TABLE.lock().unwrap_or_else(PoisonError::into_inner);
    let Some(table) = &mut *guard else { return };
    let shapes = table.shapes.entry(hash_payload(payload)).or_default();
    let names = table.name_lists.entry(hash_names(shape));
    let names = *names.or_insert_with(|| shape.names.to_vec().leak());
    let is_same = |known: &Shape| {
        ptr::eq(known.type_name, shape.type_name)
            && ptr::eq(&*known.names, names)
            && known.fingerprint == shape.fingerprint
    };
    if shapes.len() > MAX_SHAPES_PER_VALUE || shapes.iter().any(is_same) {
        return;
    }
    let names = Cow::Borrowed(names);
    *shapes = [*shapes, &[Shape { names, ..*shape }]].concat().leak();
    table.shape_count += 1;
    if table.shape_count > MAX_TABLE_SHAPES {
        *guard = None;
    }
}

/// Returns the shapes with which `payload` may have been encoded, or none if they are not known.
pub(crate) fn find_shapes(payload: &[u8]) -> &'static [Shape] {
    let guard = TABLE.lock().unwrap_or_else(PoisonError::into_inner);
    match guard
        .as_ref()
        .and_then(|table| table.shapes.get(&hash_payload(payload)))
    {
        Some(shapes) if shapes.len() <= MAX_SHAPES_PER_VALUE => shapes,
        _ => &[],
    }
}

fn hash_payload(payload: &[u8]) -> u64 {
    let (head, rest) = payload.split_at(payload.len().min(SAMPLED_BYTES));
    let mut hasher = KeyHasher(mix(1, payload.len() as u64));
    hasher.write(head);
    hasher.write(&rest[rest.len().saturating_sub(SAMPLED_BYTES)..]);
    hasher.finish()
}

fn hash_names(shape: &Shape) -> u64 {
    let mut hash = mix_name(1, shape.type_name);
    for name in &*shape.names {
        hash = mix_name(hash, name.text);
        hash = mix(hash, u64::from(name.start) << 32 | u64::from(name.end));
        hash = mix(
            hash,
            u64::from(name.owner.0) << 1 | u64::from(name.is_variant),
        );
    }
    hash
}

/// Adds a word to a hash.
fn mix(hash: u64, word: u64) -> u64 {
    (hash.rotate_left(29) ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15)
}

/// Adds a name to a hash. It uses the name's address, which is faster than reading its text.
fn mix_name(hash: u64, name: &'static str) -> u64 {
    mix(
        hash,
        name.as_ptr().addr() as u64 ^ (name.len() as u64) << 48,
    )
}

/// A fast hasher. The default one would also draw from the thread's random keys, and so change the
/// iteration order of a simulated server's own maps.
#[derive(Default)]
struct KeyHasher(u64);

impl Hasher for KeyHasher {
    fn write(&mut self, mut bytes: &[u8]) {
        while let Some((word, rest)) = bytes.split_first_chunk() {
            self.0 = mix(self.0, u64::from_le_bytes(*word));
            bytes = rest;
        }
        let last_word = bytes
            .iter()
            .fold(0, |word, byte| word << 8 | u64::from(*byte));
        self.0 = mix(self.0, last_word);
    }

    fn finish(&self) -> u64 {
        self.0 ^ self.0 >> 32
    }
}
