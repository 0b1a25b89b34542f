//! Decodes the bytes after a value's length prefix, and explains why that failed.

use crate::codec::reader::LimitedDeserializer;
use crate::error::{Error, ErrorKind};
use crate::type_check::fingerprint::Writer;
use serde::de::DeserializeOwned;
use std::any::type_name;

/// Decodes one value from `bytes`, which must hold exactly that value, without its length prefix.
/// If `writer` is known, the result must be the value that it encoded.
pub(crate) fn decode_payload<T: DeserializeOwned>(
    bytes: &[u8],
    writer: Option<Writer<'_>>,
) -> Result<T, Error> {
    let mut deserializer = LimitedDeserializer::borrowing_from(bytes, writer, type_name::<T>());
    match T::deserialize(&mut deserializer) {
        Ok(value) => match check_decoded_value(type_name::<T>(), &deserializer) {
            None => Ok(value),
            Some(error) => Err(error),
        },
        Err(error) => Err(explain_failure(
            type_name::<T>(),
            &deserializer,
            Some(error),
        )),
    }
}

/// Returns an error if bytes are left over, or if the value is not the one that was encoded.
fn check_decoded_value(
    type_name: &'static str,
    deserializer: &LimitedDeserializer<'_, '_, '_>,
) -> Option<Error> {
    if !deserializer.is_at_end() {
        return Some(explain_failure(type_name, deserializer, None));
    }
    deserializer.type_checker.find_mismatch(type_name)
}

/// Explains why a value could not be decoded. `error` is `None` if bytes were left over.
fn explain_failure(
    type_name: &'static str,
    deserializer: &LimitedDeserializer<'_, '_, '_>,
    error: Option<bincode::Error>,
) -> Error {
    if let Some(error) = deserializer.type_checker.find_moved_variant(type_name) {
        return error;
    }
    let input = &deserializer.input;
    let rest = input.rest;
    let (kind, reason) = match (error, input.failed_read_len) {
        (None, _) => (
            ErrorKind::Malformed,
            String::from("bytes are left over after the value"),
        ),
        (Some(_), Some(wanted)) => (
            ErrorKind::Truncated,
            format!("the input ended after {} of {wanted} bytes", rest.len()),
        ),
        (Some(error), None) => translate_bincode_error(*error),
    };
    let hint = match kind {
        ErrorKind::Unsupported => String::new(),
        _ => deserializer.type_checker.describe_writer(type_name),
    };
    let reason = format!(
        "{reason}, at byte {} of {}{hint}",
        input.offset(),
        input.len
    );
    Error::decode_failed(type_name, kind, reason)
}

/// Converts a bincode error to a labgob error kind and a readable reason. Errors raised by the
/// deserializer or by a `Deserialize` implementation keep their own text.
fn translate_bincode_error(error: bincode::ErrorKind) -> (ErrorKind, String) {
    use bincode::ErrorKind as Bincode;
    let reason = match error {
        Bincode::InvalidUtf8Encoding(error) => format!("a string is not UTF-8 ({error})"),
        Bincode::InvalidBoolEncoding(byte) => format!("a bool must be 0 or 1, but is {byte}"),
        Bincode::InvalidTagEncoding(tag) => {
            format!("the tag of an Option must be 0 or 1, but is {tag}")
        }
        Bincode::InvalidCharEncoding => String::from("a char is not UTF-8"),
        Bincode::DeserializeAnyNotSupported => {
            let reason = "the type needs a self-describing format (because of serde's untagged, \
                          tag or flatten)";
            return (ErrorKind::Unsupported, String::from(reason));
        }
        other => other.to_string(),
    };
    (ErrorKind::Malformed, reason)
}
