//! A property test over random types. A [`Type`] describes a Rust type, and is encoded and decoded
//! with the calls that serde's derives would make for it.

use labgob::{ErrorKind, TypedBytes};
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use serde::de::{DeserializeSeed, EnumAccess, Error as _, SeqAccess, VariantAccess, Visitor};
use serde::ser::SerializeStruct;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use std::cell::{Cell, RefCell};
use std::fmt;

type Names = &'static [&'static str];

/// The names of a struct's fields or an enum's variants. Each level of nesting has its own, as the
/// types of a real program do.
const NAMES_BY_DEPTH: [[&str; 3]; 3] = [["a", "b", "c"], ["d", "e", "f"], ["g", "h", "i"]];

#[derive(Clone, Debug)]
enum Type {
    Bool,
    U8,
    U64,
    I8,
    I32,
    I64,
    Text,
    Option(Box<Type>),
    List(Box<Type>),
    Struct(Names, Vec<Type>),
    Enum(Names, Vec<Type>),
}

/// A value as a program sees it, so without the width of integers or the order of fields.
#[derive(Clone, Debug, PartialEq)]
enum Value {
    Bool(bool),
    Integer(i128),
    Option(Option<Box<Value>>),
    /// A list, or the bytes of a text.
    List(Vec<Value>),
    /// The fields, sorted by name.
    Struct(Vec<(&'static str, Value)>),
    Variant(&'static str, Box<Value>),
}

fn random_leaf_type(rng: &mut StdRng) -> Type {
    use Type::*;
    [Bool, U8, U64, I8, I32, I64, Text]
        .choose(rng)
        .unwrap()
        .clone()
}

/// Returns a type with at most one struct or enum at each depth.
fn random_type(rng: &mut StdRng, depth: usize) -> Type {
    let Some(names) = NAMES_BY_DEPTH.get(depth) else {
        return random_leaf_type(rng);
    };
    let inner = random_type(rng, depth + 1);
    let mut parts = vec![random_leaf_type(rng), random_leaf_type(rng), inner.clone()];
    parts.shuffle(rng);
    match rng.random_range(0..6) {
        0 => random_leaf_type(rng),
        1 => Type::Option(Box::new(inner)),
        2 => Type::List(Box::new(inner)),
        3 => Type::Enum(names, parts),
        _ => Type::Struct(names, parts),
    }
}

/// Returns a similar type, in which a primitive may differ, and fields and variants may have moved.
fn mutate(rng: &mut StdRng, original: &Type) -> Type {
    let mut mutate_parts = |names: Names, parts: &[Type]| -> (Names, Vec<Type>) {
        let parts = parts.iter().map(|part| mutate(rng, part));
        let mut pairs: Vec<(&str, Type)> = names.iter().copied().zip(parts).collect();
        if rng.random_ratio(1, 4) {
            pairs.shuffle(rng);
        }
        let (names, parts): (Vec<&str>, Vec<Type>) = pairs.into_iter().unzip();
        (names.leak(), parts)
    };
    match original {
        Type::Struct(names, parts) => {
            let (names, parts) = mutate_parts(names, parts);
            Type::Struct(names, parts)
        }
        Type::Enum(names, parts) => {
            let (names, parts) = mutate_parts(names, parts);
            Type::Enum(names, parts)
        }
        Type::Option(_) | Type::List(_) if rng.random_ratio(1, 8) => random_leaf_type(rng),
        Type::Option(inner) => Type::Option(Box::new(mutate(rng, inner))),
        Type::List(inner) => Type::List(Box::new(mutate(rng, inner))),
        _ if rng.random_ratio(1, 3) => random_leaf_type(rng),
        leaf => leaf.clone(),
    }
}

/// Returns a value of the type. Small numbers are the likeliest to be valid for another type too.
fn random_value(rng: &mut StdRng, of: &Type) -> Value {
    let mut integer = |choices: &[i128]| Value::Integer(*choices.choose(rng).unwrap());
    match of {
        Type::U8 => integer(&[0, 1, 2, 200, 251]),
        Type::U64 => integer(&[0, 1, 2, 200, 251, 1 << 40]),
        Type::I8 => integer(&[0, 1, 2, -1]),
        Type::I32 | Type::I64 => integer(&[0, 1, -1, 200, -70_000]),
        Type::Bool => Value::Bool(rng.random()),
        Type::Text => Value::List(vec![Value::Integer(1); rng.random_range(0..3)]),
        Type::Option(inner) => {
            let is_some: bool = rng.random();
            Value::Option(is_some.then(|| Box::new(random_value(rng, inner))))
        }
        Type::List(inner) => {
            let len = rng.random_range(0..3);
            Value::List((0..len).map(|_| random_value(rng, inner)).collect())
        }
        Type::Struct(names, parts) => {
            let values = parts.iter().map(|part| random_value(rng, part));
            Value::Struct(names.iter().copied().zip(values).collect())
        }
        Type::Enum(names, parts) => {
            let index = rng.random_range(0..names.len());
            Value::Variant(names[index], Box::new(random_value(rng, &parts[index])))
        }
    }
}

/// A value of a given type, which can be encoded.
struct Written<'a>(&'a Type, &'a Value);

impl Serialize for Written<'_> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match (self.0, self.1) {
            (Type::Bool, Value::Bool(value)) => to.serialize_bool(*value),
            (Type::U8, Value::Integer(n)) => to.serialize_u8(*n as u8),
            (Type::U64, Value::Integer(n)) => to.serialize_u64(*n as u64),
            (Type::I8, Value::Integer(n)) => to.serialize_i8(*n as i8),
            (Type::I32, Value::Integer(n)) => to.serialize_i32(*n as i32),
            (Type::I64, Value::Integer(n)) => to.serialize_i64(*n as i64),
            (Type::Text, Value::List(bytes)) => to.serialize_str(&"\x01".repeat(bytes.len())),
            (Type::Option(inner), Value::Option(value)) => value
                .as_ref()
                .map(|value| Written(inner, value))
                .serialize(to),
            (Type::List(inner), Value::List(values)) => {
                to.collect_seq(values.iter().map(|value| Written(inner, value)))
            }
            (Type::Struct(names, parts), Value::Struct(fields)) => {
                let mut output = to.serialize_struct(names[0], parts.len())?;
                for (part, (name, value)) in parts.iter().zip(fields) {
                    output.serialize_field(name, &Written(part, value))?;
                }
                output.end()
            }
            (Type::Enum(names, parts), Value::Variant(name, value)) => {
                let index = names.iter().position(|own| own == name).unwrap();
                to.serialize_newtype_variant("", index as u32, name, &Written(&parts[index], value))
            }
            (of, value) => unreachable!("{value:?} is not a {of:?}"),
        }
    }
}

thread_local! {
    /// The type that [`Read`] has at the moment.
    static READER_TYPE: RefCell<Type> = const { RefCell::new(Type::Bool) };
    /// The variants of the enum that is being read.
    static VARIANT_NAMES: Cell<Names> = const { Cell::new(&[]) };
}

/// A decoded value of the type in [`READER_TYPE`].
struct Read(Value);

impl<'de> Deserialize<'de> for Read {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Read, D::Error> {
        READER_TYPE.with_borrow(|of| of.deserialize(from)).map(Read)
    }
}

impl<'de> DeserializeSeed<'de> for &Type {
    type Value = Value;

    fn deserialize<D: Deserializer<'de>>(self, from: D) -> Result<Value, D::Error> {
        fn integer(n: impl Into<i128>) -> Value {
            Value::Integer(n.into())
        }
        match self {
            Type::Bool => bool::deserialize(from).map(Value::Bool),
            Type::U8 => u8::deserialize(from).map(integer),
            Type::U64 => u64::deserialize(from).map(integer),
            Type::I8 => i8::deserialize(from).map(integer),
            Type::I32 => i32::deserialize(from).map(integer),
            Type::I64 => i64::deserialize(from).map(integer),
            Type::Text => Ok(Value::List(
                String::deserialize(from)?.bytes().map(integer).collect(),
            )),
            Type::Option(_) => from.deserialize_option(self),
            Type::List(_) => from.deserialize_seq(self),
            Type::Struct(names, _) => from.deserialize_struct("", names, self),
            Type::Enum(names, _) => from.deserialize_enum("", names, self),
        }
    }
}

impl<'de> Visitor<'de> for &Type {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self:?}")
    }

    fn visit_none<E>(self) -> Result<Value, E> {
        Ok(Value::Option(None))
    }

    fn visit_some<D: Deserializer<'de>>(self, from: D) -> Result<Value, D::Error> {
        let Type::Option(inner) = self else {
            unreachable!()
        };
        Ok(Value::Option(Some(Box::new(inner.deserialize(from)?))))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut elements: A) -> Result<Value, A::Error> {
        if let Type::Struct(names, parts) = self {
            let mut fields = Vec::new();
            for (name, part) in names.iter().zip(parts) {
                fields.push((*name, elements.next_element_seed(part)?.unwrap()));
            }
            fields.sort_by_key(|(name, _)| *name);
            return Ok(Value::Struct(fields));
        }
        let Type::List(inner) = self else {
            unreachable!()
        };
        let mut values = Vec::new();
        while let Some(value) = elements.next_element_seed(&**inner)? {
            values.push(value);
        }
        Ok(Value::List(values))
    }

    fn visit_enum<A: EnumAccess<'de>>(self, access: A) -> Result<Value, A::Error> {
        let Type::Enum(names, parts) = self else {
            unreachable!()
        };
        VARIANT_NAMES.set(names);
        let (variant, contents) = access.variant::<VariantId>()?;
        let value = contents.newtype_variant_seed(&parts[variant as usize])?;
        Ok(Value::Variant(names[variant as usize], Box::new(value)))
    }
}

/// Identifies a variant by its index or its name, like the enum that serde's derive generates.
#[derive(Clone, Copy)]
enum VariantId {
    First,
    Second,
    Third,
}

impl<'de> Deserialize<'de> for VariantId {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<VariantId, D::Error> {
        #[derive(Deserialize)]
        #[serde(untagged)]
        enum Key {
            Index(usize),
            Name(String),
        }
        let index = match Key::deserialize(from)? {
            Key::Index(index) => Some(index),
            Key::Name(name) => VARIANT_NAMES.get().iter().position(|own| *own == name),
        };
        let ids = [VariantId::First, VariantId::Second, VariantId::Third];
        let id = index.and_then(|index| ids.get(index).copied());
        id.ok_or_else(|| D::Error::custom("no such variant"))
    }
}

/// Returns whether a type declares the fields of some struct in a different order than they have
/// in [`NAMES_BY_DEPTH`].
fn has_moved_fields(of: &Type) -> bool {
    match of {
        Type::Option(inner) | Type::List(inner) => has_moved_fields(inner),
        Type::Struct(names, _) if !names.is_sorted() => true,
        Type::Struct(_, parts) | Type::Enum(_, parts) => parts.iter().any(has_moved_fields),
        _ => false,
    }
}

#[test]
fn a_value_comes_back_equal_or_causes_an_error() {
    const SEED_COUNT: u64 = 20_000;
    let mut equal_count = 0;
    let mut prevented_count = 0;
    for seed in 0..SEED_COUNT {
        let rng = &mut StdRng::seed_from_u64(seed);
        let writer = random_type(rng, 0);
        let reader = mutate(rng, &writer);
        let value = random_value(rng, &writer);
        let context = || format!("seed {seed}: {value:?}, from {writer:?} to {reader:?}");
        let bytes = TypedBytes::encode(&Written(&writer, &value)).unwrap();

        READER_TYPE.set(writer.clone());
        assert_eq!(bytes.decode::<Read>().unwrap().0, value, "{}", context());

        READER_TYPE.set(reader.clone());
        let unchecked = TypedBytes::from(bytes.to_vec()).decode::<Read>();
        match (bytes.decode::<Read>(), unchecked) {
            (Ok(Read(read)), _) => {
                assert_eq!(read, value, "{}", context());
                equal_count += 1;
            }
            (Err(error), Ok(Read(misread))) => {
                assert_eq!(error.kind(), ErrorKind::Mismatch, "{}", context());
                // A value can survive by accident, if moved fields are equal or if the reader
                // splits the bytes differently. Any other value that survives must be accepted.
                let is_compatible = misread == value
                    && !has_moved_fields(&reader)
                    && labgob::encode(&Written(&reader, &value)).unwrap() == *bytes;
                assert!(!is_compatible, "{}", context());
                prevented_count += 1;
            }
            (Err(_), Err(_)) => {}
        }
    }
    assert!(equal_count > SEED_COUNT / 10 && prevented_count > SEED_COUNT / 10);
}
