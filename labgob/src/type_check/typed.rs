//! [`TypedBytes`], an encoded value that remembers its type.

use crate::codec::decoder::checked_payload;
use crate::codec::encoder::{begin_value, finish_value};
use crate::codec::payload::decode_payload;
use crate::error::Error;
use crate::inspect::describe::Describer;
use crate::type_check::fingerprint::{Fingerprint, Layout, Writer};
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::type_name;
use std::ops::Deref;

/// An encoded value together with what is needed to [check its type](crate#type-mismatches) when it
/// is decoded. labrpc carries arguments and replies in this form.
///
/// It dereferences to the bytes that [`encode`](crate::encode) would return.
///
/// ```
/// use labgob::{ErrorKind, TypedBytes};
///
/// let seven = TypedBytes::encode(&7_i32)?;
/// assert_eq!(seven.decode::<i64>()?, 7);
/// assert_eq!(seven.decode::<u64>().unwrap_err().kind(), ErrorKind::Mismatch);
/// # Ok::<(), labgob::Error>(())
/// ```
#[derive(Clone, Debug)]
pub struct TypedBytes {
    bytes: Vec<u8>,
    /// `None` if the bytes were encoded elsewhere.
    layout: Option<Layout>,
    fingerprint: Fingerprint,
}

impl TypedBytes {
    /// Encodes a value.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`encode`](crate::encode).
    #[track_caller]
    pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<TypedBytes, Error> {
        let mut output = begin_value(type_name::<T>(), true);
        let result = value.serialize(&mut output);
        match finish_value(&mut output, result) {
            Ok(()) => Ok(TypedBytes {
                bytes: output.bytes,
                layout: Some(output.layout),
                fingerprint: output.fingerprint,
            }),
            Err(error) => Err(error),
        }
    }

    /// Decodes the value.
    ///
    /// # Errors
    ///
    /// Fails in the same cases as [`decode`](crate::decode), and with
    /// [`Mismatch`](crate::ErrorKind::Mismatch) if the result would not be the encoded value.
    #[track_caller]
    pub fn decode<T: DeserializeOwned>(&self) -> Result<T, Error> {
        let payload = checked_payload(&self.bytes, type_name::<T>(), Describer::for_type::<T>())?;
        decode_payload(payload, self.writer())
    }

    /// Returns the name of the type that was encoded, without any `&`, or "" if it is not known.
    pub fn type_name(&self) -> &'static str {
        let name = self.layout.as_ref().map_or("", |layout| layout.type_name);
        name.trim_start_matches('&').trim_start_matches("mut ")
    }

    /// Returns the encoded bytes.
    pub fn into_bytes(self) -> Vec<u8> {
        self.bytes
    }

    fn writer(&self) -> Option<Writer<'_>> {
        Some(Writer {
            layout: self.layout.as_ref()?,
            fingerprint: self.fingerprint,
        })
    }
}

/// Wraps bytes whose type is not known, such as those from another process.
impl From<Vec<u8>> for TypedBytes {
    fn from(bytes: Vec<u8>) -> TypedBytes {
        TypedBytes {
            bytes,
            layout: None,
            fingerprint: Fingerprint::default(),
        }
    }
}

impl Deref for TypedBytes {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.bytes
    }
}
