//! Finds the real names of fields and variants that have a `#[serde(alias)]`.
//!
//! serde gives a deserializer one flat list of names, with each alias next to the name that it
//! stands for. The nth name is then not the name of the nth field or variant.

use crate::deserializer::LimitedDeserializer;
use serde::de::value::{Error as ValueError, StrDeserializer, U32Deserializer};
use serde::de::{Deserialize, DeserializeSeed, Error as _, MapAccess};
use std::mem::discriminant;

/// A list of names as serde provides it.
pub(crate) type Names = &'static [&'static str];

/// [`is_name_of_variant`], instantiated for one enum.
pub(crate) type IsNameOfVariant = fn(&str, u32) -> bool;

/// The input from which [`FieldProbe`] reads a field. Zeros are a valid encoding of nearly any
/// type.
static ZEROS: [u8; 1024] = [0; 1024];

/// Returns whether `name` and `index` stand for the same variant. `V` is the type with which serde
/// identifies the variants of one enum.
pub(crate) fn is_name_of_variant<'v, V: Deserialize<'v>>(name: &str, index: u32) -> bool {
    let by_name = V::deserialize(StrDeserializer::<ValueError>::new(name));
    let by_index = V::deserialize(U32Deserializer::<ValueError>::new(index));
    match (&by_name, &by_index) {
        (Ok(by_name), Ok(by_index)) => discriminant(by_name) == discriminant(by_index),
        _ => false,
    }
}

/// Offers a struct the same field twice, by its index. The struct then fails with an error that
/// has the field's real name.
pub(crate) struct FieldProbe {
    index: u32,
    keys_left: u8,
}

impl FieldProbe {
    pub(crate) fn new(index: u32) -> FieldProbe {
        FieldProbe {
            index,
            keys_left: 2,
        }
    }

    /// Returns the name in the error that a probe caused, if it is one of `names`.
    pub(crate) fn field_name(error: &bincode::Error, names: Names) -> Option<&'static str> {
        let text = error.to_string();
        let mut names = names.iter().copied();
        names.find(|name| bincode::Error::duplicate_field(name).to_string() == text)
    }
}

impl<'v> MapAccess<'v> for FieldProbe {
    type Error = bincode::Error;

    fn next_key_seed<S: DeserializeSeed<'v>>(
        &mut self,
        seed: S,
    ) -> bincode::Result<Option<S::Value>> {
        if self.keys_left == 0 {
            return Err(bincode::Error::custom("the struct accepts a field twice"));
        }
        self.keys_left -= 1;
        seed.deserialize(U32Deserializer::new(self.index)).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> bincode::Result<S::Value> {
        seed.deserialize(&mut LimitedDeserializer::over_static(&ZEROS))
    }
}
