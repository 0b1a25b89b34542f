//! Converts between values and bytes, which Go leaves to `encoding/gob`.
//!
//! To follow decoding, read `decoder.rs`, `payload.rs` and `deserializer.rs`, in that order.

pub(crate) mod decoder;
mod deserializer;
mod elements;
pub(crate) mod encoder;
pub(crate) mod length_prefix;
pub(crate) mod payload;
pub(crate) mod reader;
pub(crate) mod serializer;
pub(crate) mod source;
