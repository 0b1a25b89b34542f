//! Encoding. Each value is written as a length prefix followed by its bytes in bincode's format.

use crate::codec::length_prefix::{self, MAX_PREFIX_BYTES};
use crate::codec::serializer::OutputBuffer;
use crate::error::Error;
use crate::inspect::observer::notify_observer;
use crate::type_check::fingerprint::Fingerprint;
use crate::type_check::tracking::{is_tracking, record_writer};
use std::io::Write;

/// The initial size of the buffer in [`encode`](crate::encode), which is enough for most RPCs.
const INITIAL_BUFFER_BYTES: usize = 64;

/// Returns a buffer that starts with room for a length prefix of one byte.
pub(crate) fn begin_value(type_name: &'static str, records_names: bool) -> OutputBuffer {
    let mut output = OutputBuffer {
        bytes: Vec::with_capacity(INITIAL_BUFFER_BYTES),
        start: 1,
        records_names,
        ..OutputBuffer::default()
    };
    output.bytes.push(0);
    output.layout.type_name = type_name;
    output
}

/// Like [`finish_value`], but also records the value's type for later checks.
#[track_caller]
pub(crate) fn finish_tracked_value(
    mut output: OutputBuffer,
    result: bincode::Result<()>,
) -> Result<Vec<u8>, Error> {
    finish_value(&mut output, result)?;
    record_writer(output.payload(), output.writer());
    Ok(output.bytes)
}

/// Fills in the length prefix of a buffer from [`begin_value`].
#[track_caller]
pub(crate) fn finish_value(
    output: &mut OutputBuffer,
    result: bincode::Result<()>,
) -> Result<(), Error> {
    let type_name = output.layout.type_name;
    result.map_err(|error| unsupported_type_error(type_name, *error))?;
    notify_observer(None, type_name, output.payload());
    let bytes = &mut output.bytes;
    let mut prefix_buffer = [0; MAX_PREFIX_BYTES];
    match length_prefix::encode(bytes.len() as u64 - 1, &mut prefix_buffer) {
        [byte] => bytes[0] = *byte,
        prefix => {
            // Make room in place, because the value may be a large snapshot.
            let old_len = bytes.len();
            bytes.reserve_exact(prefix.len() - 1);
            bytes.extend_from_slice(&prefix[1..]);
            bytes.copy_within(1..old_len, prefix.len());
            bytes[..prefix.len()].copy_from_slice(prefix);
            output.start = prefix.len();
        }
    }
    // The caller may keep the bytes for a long time, as in a log entry.
    bytes.shrink_to_fit();
    Ok(())
}

/// Prepares an encoder's buffer for the next value.
pub(crate) fn reset_buffer(buffer: &mut OutputBuffer, type_name: &'static str) {
    buffer.bytes.clear();
    buffer.fingerprint = Fingerprint::default();
    buffer.layout.type_name = type_name;
    buffer.layout.names.clear();
    buffer.records_names = is_tracking();
}

/// Writes an encoded value with its length prefix.
#[track_caller]
pub(crate) fn write_value(
    writer: &mut dyn Write,
    buffer: &OutputBuffer,
    result: bincode::Result<()>,
) -> Result<(), Error> {
    let type_name = buffer.layout.type_name;
    let payload = buffer.payload();
    result.map_err(|error| unsupported_type_error(type_name, *error))?;
    notify_observer(None, type_name, payload);
    record_writer(payload, buffer.writer());
    let mut prefix_buffer = [0; MAX_PREFIX_BYTES];
    let prefix = length_prefix::encode(payload.len() as u64, &mut prefix_buffer);
    let write_error = |error| Error::write_failed(type_name, payload.len(), error);
    writer.write_all(prefix).map_err(write_error)?;
    writer.write_all(payload).map_err(write_error)
}

fn unsupported_type_error(type_name: &'static str, error: bincode::ErrorKind) -> Error {
    let reason = match error {
        bincode::ErrorKind::SequenceMustHaveLength => String::from(
            "it contains a sequence or map of unknown length (an iterator, or serde's flatten); \
             collect the elements first",
        ),
        other => other.to_string(),
    };
    Error::encode_failed(type_name, reason)
}
