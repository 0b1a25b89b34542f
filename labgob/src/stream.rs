//! Separates the values in a stream. Each is a length prefix followed by a payload of that length.
//!
//! The prefix is an LEB128 varint. Each byte holds seven bits of the length, least significant
//! first, and has its high bit set if more bytes follow.

use crate::bytes::Bytes;
use crate::error::Error;
use crate::error::ErrorKind::{Malformed, Truncated};
use std::io::{self, Cursor, Read};

/// The size of the prefix of the largest 64-bit length.
pub(crate) const MAX_PREFIX_BYTES: usize = 10;

/// A prefix may be corrupt, so a buffer grows beyond this size only as bytes arrive.
const MAX_PREALLOCATED_BYTES: u64 = 4096;

/// An input of a [`LabDecoder`](crate::LabDecoder): [`Bytes`], a `Vec<u8>`, a reference to either,
/// or anything that implements [`Read`], such as `&[u8]`.
///
/// The compiler infers `Kind`. Without it, Rust would reject the implementations for vectors,
/// because a later version of std could implement [`Read`] for them.
#[diagnostic::on_unimplemented(
    message = "a LabDecoder cannot read from `{Self}`",
    note = "pass a slice of bytes, as in `LabDecoder::new(&data[..])`"
)]
pub trait Source<Kind = ()> {
    /// The type that reads this input.
    type Reader: Read;

    /// Starts to read this input.
    fn into_reader(self) -> Self::Reader;
}

impl<R: Read> Source for R {
    type Reader = R;

    fn into_reader(self) -> R {
        self
    }
}

macro_rules! impl_source_in_memory {
    ($($kind:ty: $type:ty),*) => {
        $(impl Source<$kind> for $type {
            type Reader = Cursor<Self>;

            fn into_reader(self) -> Cursor<Self> {
                Cursor::new(self)
            }
        })*
    };
}

impl_source_in_memory!((): Bytes, (): &Bytes, Vec<u8>: Vec<u8>, Vec<u8>: &Vec<u8>);

/// Encodes a length prefix into `buffer`, and returns the part of the buffer that it used.
pub(crate) fn encode_prefix(mut len: usize, buffer: &mut [u8; MAX_PREFIX_BYTES]) -> &[u8] {
    let mut last = 0;
    while len >= 0x80 {
        buffer[last] = len as u8 | 0x80;
        len >>= 7;
        last += 1;
    }
    buffer[last] = len as u8;
    &buffer[..=last]
}

/// Reads a length prefix, or returns `None` if the input has ended. Accepts only the shortest form,
/// so that each length has one encoding.
pub(crate) fn read_prefix(mut reader: impl Read) -> Result<Option<u64>, Error> {
    let mut len = 0;
    for shift in (0..u64::BITS).step_by(7) {
        let mut byte = [0];
        match reader.read_exact(&mut byte) {
            Ok(()) => {}
            Err(error) if error.kind() != io::ErrorKind::UnexpectedEof => {
                return Err(Error::from_io("reader", error));
            }
            Err(_) if shift == 0 => return Ok(None),
            Err(_) => {
                let reason = "the input ended inside the value's length prefix";
                return Err(Error::new(Truncated, reason));
            }
        }
        let [byte] = byte;
        let bits = u64::from(byte & 0x7f);
        len |= bits << shift;
        let overflows = len >> shift != bits;
        let is_overlong = byte == 0 && shift > 0;
        if overflows || is_overlong {
            break;
        }
        if byte < 0x80 {
            return Ok(Some(len));
        }
    }
    let reason = "the length prefix is invalid, so this is not labgob data";
    Err(Error::new(Malformed, reason))
}

/// Reads the next value's payload into `payload`, or returns `false` if the input has ended.
pub(crate) fn read_payload(reader: &mut dyn Read, payload: &mut Vec<u8>) -> Result<bool, Error> {
    let Some(len) = read_prefix(&mut *reader)? else {
        return Ok(false);
    };
    payload.clear();
    payload.reserve(len.min(MAX_PREALLOCATED_BYTES) as usize);
    let result = reader.take(len).read_to_end(payload);
    result.map_err(|error| Error::from_io("reader", error))?;
    check_length(payload, len)?;
    Ok(true)
}

/// Returns the payload of the only value in `bytes`.
pub(crate) fn strip_prefix(mut bytes: &[u8]) -> Result<&[u8], Error> {
    let len = read_prefix(&mut bytes)?.ok_or_else(|| end_of_input(0))?;
    check_length(bytes, len)?;
    Ok(bytes)
}

/// Returns the error for an input that has no further value after `value_count` values.
pub(crate) fn end_of_input(value_count: u64) -> Error {
    match value_count {
        0 => Error::new(Truncated, "the input is empty"),
        _ => Error::new(Truncated, "the input has no more values"),
    }
}

fn check_length(payload: &[u8], expected: u64) -> Result<(), Error> {
    let actual = payload.len() as u64;
    if actual < expected {
        let reason = format!("the input ended after {actual} of the value's {expected} bytes");
        return Err(Error::new(Truncated, reason));
    }
    if actual > expected {
        let reason = format!(
            "{} bytes are left over after the value; to read several values, use a LabDecoder",
            actual - expected
        );
        return Err(Error::new(Malformed, reason));
    }
    Ok(())
}
