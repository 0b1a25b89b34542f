//! [`TypedBytes`], an encoded value that remembers its type.

use crate::error::Error;
use crate::type_check::Shape;
use crate::value::{Decoding, Encoding};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::type_name;
use std::fmt;
use std::hash::{DefaultHasher, Hasher};
use std::ops::Deref;

/// An encoded value together with what is needed to [check its type](crate#type-mismatches) when it
/// is decoded. labrpc carries arguments and replies in this form.
///
/// It dereferences to the bytes that [`encode`](crate::encode) would return.
#[derive(Clone, Debug)]
pub struct TypedBytes {
    bytes: Vec<u8>,
    /// `None` if the bytes were encoded elsewhere.
    shape: Option<Shape>,
}

impl TypedBytes {
    /// Like [`encode`](crate::encode).
    #[track_caller]
    pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<TypedBytes, Error> {
        let mut encoding = Encoding::for_single_value(true);
        let result = value.serialize(encoding.begin(type_name::<T>()));
        encoding.finish(result)?;
        let (bytes, shape) = encoding.into_parts();
        let shape = Some(shape);
        Ok(TypedBytes { bytes, shape })
    }

    /// Like [`decode`](crate::decode), but it checks the type even outside a test.
    #[track_caller]
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let decoding = Decoding::new::<T>(None);
        decoding.run(decoding.strip_prefix(&self.bytes)?, self.shape.as_slice())
    }

    /// Returns the name of the type that was encoded, without any `&`, or "an unknown type".
    pub fn type_name(&self) -> &'static str {
        let name = self
            .shape
            .as_ref()
            .map_or("an unknown type", |shape| shape.type_name);
        name.trim_start_matches('&').trim_start_matches("mut ")
    }

    /// Returns the encoded bytes.
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }
}

/// Wraps bytes whose type is not known, such as those from another process.
impl From<Vec<u8>> for TypedBytes {
    fn from(bytes: Vec<u8>) -> TypedBytes {
        TypedBytes { bytes, shape: None }
    }
}

impl Deref for TypedBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Shows the size and a checksum, by which a log tells messages apart.
impl fmt::Display for TypedBytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut hasher = DefaultHasher::new();
        hasher.write(&self.bytes);
        let checksum = hasher.finish() as u32;
        write!(f, "{} bytes, {checksum:08x}", self.bytes.len())
    }
}
