//! Decoding. This file reads each value's length prefix, and `payload.rs` reads the value.

use crate::codec::length_prefix::{self, ParsedPrefix};
use crate::codec::payload::decode_payload;
use crate::error::{Error, ErrorKind};
use crate::inspect::describe::Describer;
use crate::inspect::observer::notify_observer;
use crate::type_check::fingerprint::Writer;
use crate::type_check::tracking::{Writers, find_writers};
use serde::de::DeserializeOwned;
use std::io::{self, Read};

/// The maximum number of bytes that a decoder reserves before it reads a value. The value's
/// length prefix may be corrupt, so the buffer grows beyond this size only as bytes arrive.
const MAX_PREALLOCATED_BYTES: u64 = 4096;

const EMPTY_INPUT_MESSAGE: &str = "the input is empty";

/// Decodes a value that must agree with one of `writers`, which describe the types from which a
/// test has seen these bytes encoded. If there are none, this is one call of [`decode_payload`].
pub(crate) fn decode_as_written<T: DeserializeOwned>(
    payload: &[u8],
    writers: &[Writer<'_>],
) -> Result<T, Error> {
    let mut tried = 0;
    loop {
        let result = decode_payload(payload, writers.get(tried).copied());
        tried += 1;
        match result {
            Ok(value) => return Ok(value),
            Err(error) if tried >= writers.len() => return Err(note_other_writers(error, writers)),
            Err(_) => {}
        }
    }
}

/// Adds the other possible writers to an error that names the last one.
fn note_other_writers(error: Error, writers: &[Writer<'_>]) -> Error {
    let mut names: Vec<&str> = writers
        .iter()
        .map(|writer| writer.layout.type_name)
        .collect();
    let named = names.pop();
    names.retain(|name| Some(*name) != named);
    names.dedup();
    if names.is_empty() {
        return error;
    }
    let names = names.join(" and from ");
    error.with_note(&format!("the same bytes were also encoded from {names}"))
}

/// Returns the bytes after the length prefix, or an error if the prefix does not match them.
#[track_caller]
pub(crate) fn checked_payload<'a>(
    bytes: &'a [u8],
    type_name: &'static str,
    describer: Describer,
) -> Result<&'a [u8], Error> {
    let (prefix, payload) = length_prefix::split(bytes);
    let Some(expected_len) = validate_length_prefix(type_name, prefix)? else {
        let reason = EMPTY_INPUT_MESSAGE.to_string();
        return Err(Error::decode_failed(
            type_name,
            ErrorKind::Truncated,
            reason,
        ));
    };
    let actual_len = payload.len() as u64;
    if actual_len < expected_len {
        return Err(truncated_value_error(type_name, actual_len, expected_len));
    }
    if actual_len > expected_len {
        let reason = format!(
            "{} bytes are left over after the value; to read several values, use a LabDecoder",
            actual_len - expected_len
        );
        return Err(Error::decode_failed(
            type_name,
            ErrorKind::Malformed,
            reason,
        ));
    }
    notify_observer(Some(describer), type_name, payload);
    Ok(payload)
}

/// The part of a `LabDecoder` that is not generic, and so is compiled only once.
#[derive(Default)]
pub(crate) struct DecoderState {
    /// Holds the value being decoded. It is kept between calls to reuse its allocation.
    pub(crate) buffer: Vec<u8>,
    /// The number of values that the decoder has started to read, for error messages.
    pub(crate) values_started: u64,
    /// The writers that may have encoded the value in `buffer`.
    pub(crate) writers: Writers,
}

impl DecoderState {
    pub(crate) fn end_of_input_error(&self, type_name: &'static str) -> Error {
        let reason = match self.values_started {
            0 => EMPTY_INPUT_MESSAGE,
            _ => "the input has no more values",
        };
        Error::decode_failed(type_name, ErrorKind::Truncated, reason.to_string())
            .with_value_number(self.values_started + 1)
    }

    /// Reads the next value into `buffer`, or returns `false` at the end of the stream.
    #[track_caller]
    pub(crate) fn read_payload(
        &mut self,
        reader: &mut dyn Read,
        type_name: &'static str,
        describer: Describer,
    ) -> Result<bool, Error> {
        let Some(len) = self.read_length_prefix(reader, type_name)? else {
            return Ok(false);
        };
        self.buffer.clear();
        // The length may be corrupt, so reserve little and let the buffer grow as bytes arrive.
        self.buffer
            .reserve(len.min(MAX_PREALLOCATED_BYTES) as usize);
        let bytes_read = reader
            .take(len)
            .read_to_end(&mut self.buffer)
            .map_err(|error| Error::read_failed(type_name, error))?;
        if (bytes_read as u64) < len {
            return Err(truncated_value_error(type_name, bytes_read as u64, len));
        }
        notify_observer(Some(describer), type_name, &self.buffer);
        self.writers = find_writers(&self.buffer);
        Ok(true)
    }

    /// Reads the length of the next value, or returns `None` at the end of the stream.
    fn read_length_prefix(
        &mut self,
        reader: &mut dyn Read,
        type_name: &'static str,
    ) -> Result<Option<u64>, Error> {
        let mut has_started = false;
        let prefix = length_prefix::read(|| {
            let byte = read_byte(reader)?;
            has_started |= byte.is_some();
            Ok(byte)
        });
        if has_started {
            self.values_started += 1;
        }
        let prefix = prefix.map_err(|error| Error::read_failed(type_name, error))?;
        validate_length_prefix(type_name, prefix)
    }
}

fn read_byte(reader: &mut dyn Read) -> io::Result<Option<u8>> {
    let mut byte = [0];
    loop {
        match reader.read(&mut byte) {
            Ok(0) => return Ok(None),
            Ok(_) => return Ok(Some(byte[0])),
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
}

/// Returns the value length that a parsed prefix holds, or `None` if the input ended before the
/// prefix began. Fails if the prefix is truncated or malformed.
fn validate_length_prefix(
    type_name: &'static str,
    prefix: ParsedPrefix,
) -> Result<Option<u64>, Error> {
    match prefix {
        ParsedPrefix::Length(len) => Ok(Some(len)),
        ParsedPrefix::EndOfInput => Ok(None),
        ParsedPrefix::Truncated => {
            let reason = String::from("the input ended inside the value's length prefix");
            Err(Error::decode_failed(
                type_name,
                ErrorKind::Truncated,
                reason,
            ))
        }
        ParsedPrefix::Malformed => {
            let reason = String::from("the length prefix is invalid, so this is not labgob data");
            Err(Error::decode_failed(
                type_name,
                ErrorKind::Malformed,
                reason,
            ))
        }
    }
}

fn truncated_value_error(type_name: &'static str, actual_len: u64, expected_len: u64) -> Error {
    let reason = format!("the input ended after {actual_len} of the value's {expected_len} bytes");
    Error::decode_failed(type_name, ErrorKind::Truncated, reason)
}
