//! Lets a struct read a [`FieldProbe`] as if it were a map of its fields.

use crate::codec::reader::LimitedDeserializer;
use crate::type_check::aliases::FieldProbe;
use bincode::Result;
use serde::de::{DeserializeSeed, IntoDeserializer, MapAccess};

/// Zeros are a valid encoding of nearly any type.
static ZEROS: [u8; 1024] = [0; 1024];

impl<'v> MapAccess<'v> for FieldProbe {
    type Error = bincode::Error;

    fn next_key_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<Option<S::Value>> {
        let index = self.next_index()?;
        seed.deserialize(index.into_deserializer()).map(Some)
    }

    fn next_value_seed<S: DeserializeSeed<'v>>(&mut self, seed: S) -> Result<S::Value> {
        seed.deserialize(&mut LimitedDeserializer::borrowing_from(&ZEROS, None, ""))
    }
}
