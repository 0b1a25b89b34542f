//! Converts between values and bytes, which Go leaves to `encoding/gob`.
//!
//! To follow decoding, start at `decode` in `labgob.rs`, and go on to `decoder.rs`, `payload.rs`
//! and `deserializer.rs`. Skip the calls of `narrator` and `type_checker`, which serve `inspect/`
//! and `type_check/`, and do not change how a value is decoded.

pub(crate) mod decoder;
mod deserializer;
mod elements;
pub(crate) mod encoder;
pub(crate) mod length_prefix;
pub(crate) mod payload;
pub(crate) mod reader;
pub(crate) mod serializer;
pub(crate) mod source;
