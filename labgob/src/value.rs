//! The steps of encoding or decoding one value, which Go leaves to `encoding/gob`.

use crate::describe::Describer;
use crate::deserializer::Deserializer;
use crate::error::{Error, ErrorKind};
use crate::serializer::Serializer;
use crate::stream::{self, MAX_PREFIX_BYTES};
use crate::tracking::{self, Conversion};
use crate::type_check::{self, Shape, TypeCheck};
use serde::de::DeserializeOwned;
use std::any::type_name;
use std::io::Write;
use std::panic::Location;

/// The initial size of the buffer for a single value, which is enough for most RPCs.
const INITIAL_BUFFER_BYTES: usize = 64;

/// Encodes one value at a time: call `begin`, serialize the value, and then call `finish`.
#[derive(Default)]
pub(crate) struct Encoding {
    serializer: Serializer,
    /// Whether the value's shape travels with it, and so is not needed in the test's table.
    carries_shape: bool,
}

impl Encoding {
    pub(crate) fn for_single_value(carries_shape: bool) -> Encoding {
        let serializer = Serializer {
            payload: Vec::with_capacity(INITIAL_BUFFER_BYTES),
            ..Serializer::default()
        };
        Encoding {
            serializer,
            carries_shape,
        }
    }

    pub(crate) fn begin(&mut self, type_name: &'static str) -> &mut Serializer {
        self.serializer.payload.clear();
        self.serializer.shape.reset(type_name);
        self.serializer.records_names = self.carries_shape || tracking::options().is_some();
        &mut self.serializer
    }

    /// Tells the test about the value. `result` is the outcome of serializing it.
    #[track_caller]
    pub(crate) fn finish(&self, result: bincode::Result<()>) -> Result<(), Error> {
        let Serializer { payload, shape, .. } = &self.serializer;
        result.map_err(|error| {
            self.add_context(Error::new(ErrorKind::Unsupported, error.to_string()))
        })?;
        if let Some(options) = tracking::options() {
            (options.observe)(&Conversion {
                is_encoding: true,
                type_name: shape.type_name,
                payload,
                caller: Location::caller(),
                describer: None,
            });
            if !self.carries_shape {
                (options.run)(&mut || type_check::record_shape(payload, shape));
            }
        }
        Ok(())
    }

    /// Writes the finished value with its length prefix.
    pub(crate) fn write_to(&self, writer: &mut dyn Write) -> Result<(), Error> {
        let payload = &self.serializer.payload;
        let mut buffer = [0; MAX_PREFIX_BYTES];
        let fail = |error| self.add_context(Error::from_io("writer", error));
        let prefix = stream::encode_prefix(payload.len(), &mut buffer);
        writer.write_all(prefix).map_err(fail)?;
        writer.write_all(payload).map_err(fail)
    }

    /// Returns the finished value with its length prefix, and its shape.
    pub(crate) fn into_parts(self) -> (Vec<u8>, Shape) {
        let mut bytes = self.serializer.payload;
        let len = bytes.len();
        let mut buffer = [0; MAX_PREFIX_BYTES];
        let prefix = stream::encode_prefix(len, &mut buffer);
        // Make room in place, because the value may be a large snapshot.
        bytes.reserve_exact(prefix.len());
        bytes.extend_from_slice(prefix);
        bytes.copy_within(..len, prefix.len());
        bytes[..prefix.len()].copy_from_slice(prefix);
        // The caller may keep the bytes for a long time, as in a log entry.
        bytes.shrink_to_fit();
        (bytes, self.serializer.shape)
    }

    fn add_context(&self, error: Error) -> Error {
        error.with_action(&format!("encode {}", self.serializer.shape.type_name))
    }
}

/// Deserializes a value, and stores it where the caller finds it.
type ReadValue<'f> = dyn for<'a> FnMut(&mut Deserializer<'a, 'a>) -> bincode::Result<()> + 'f;

/// One call that decodes a value.
pub(crate) struct Decoding {
    type_name: &'static str,
    describer: Describer,
    caller: &'static Location<'static>,
    /// The position of the value in its stream, counting from 1.
    value_number: Option<u64>,
}

impl Decoding {
    #[track_caller]
    pub(crate) fn new<T: DeserializeOwned>(value_number: Option<u64>) -> Decoding {
        Decoding {
            type_name: type_name::<T>(),
            describer: Describer::for_type::<T>(),
            caller: Location::caller(),
            value_number,
        }
    }

    /// Returns the payload of the only value in `bytes`.
    pub(crate) fn strip_prefix<'a>(&self, bytes: &'a [u8]) -> Result<&'a [u8], Error> {
        match stream::strip_prefix(bytes) {
            Ok(payload) => Ok(payload),
            // A server's first state is empty, so that is no mistake.
            Err(error) if bytes.is_empty() => Err(self.add_context(error)),
            Err(error) => Err(self.record_error(error)),
        }
    }

    /// Returns the shapes with which the test has seen `payload` encoded.
    pub(crate) fn find_shapes(&self, payload: &[u8]) -> &'static [Shape] {
        let mut shapes: &[Shape] = &[];
        tracking::run_if_checked(self.caller, &mut || {
            shapes = type_check::find_shapes(payload)
        });
        shapes
    }

    /// Decodes `payload`, which must agree with one of `shapes` if there are any.
    pub(crate) fn run<T>(&self, payload: &[u8], shapes: &[Shape]) -> Result<T, Error>
    where
        T: DeserializeOwned,
    {
        let mut value = None;
        self.run_erased(payload, shapes, &mut |deserializer| {
            value = Some(T::deserialize(deserializer)?);
            Ok(())
        })?;
        Ok(value.expect("a value was read"))
    }

    /// The part of [`Self::run`] that is not generic, and so is compiled only once.
    fn run_erased(
        &self,
        payload: &[u8],
        shapes: &[Shape],
        read_value: &mut ReadValue<'_>,
    ) -> Result<(), Error> {
        let mut read_as = |shape| {
            let type_check = TypeCheck::new(shape, self.type_name);
            let mut deserializer = Deserializer::new(payload, Some, type_check);
            let result = read_value(&mut deserializer);
            deserializer.finish(result)
        };
        let mut result = read_as(shapes.first());
        for shape in shapes.iter().skip(1) {
            result = result.or_else(|_| read_as(Some(shape)));
        }
        if let Some(options) = tracking::options() {
            (options.observe)(&Conversion {
                is_encoding: false,
                type_name: self.type_name,
                payload,
                caller: self.caller,
                describer: result.is_ok().then_some(self.describer),
            });
        }
        result.map_err(|error| self.record_error(note_other_writers(error, shapes)))
    }

    /// Adds the type and the position of the value to an error.
    pub(crate) fn add_context(&self, error: Error) -> Error {
        let mut action = format!("decode {}", self.type_name);
        if let Some(number) = self.value_number {
            action += &format!(" (value {number} of the stream)");
        }
        error.with_action(&action)
    }

    /// Like [`Self::add_context`], but a test also shows the error if it fails later.
    pub(crate) fn record_error(&self, error: Error) -> Error {
        let error = self.add_context(error);
        tracking::record_refusal(self.caller, &error);
        error
    }
}

/// Adds the types of the other shapes to an error that names the last one.
fn note_other_writers(error: Error, shapes: &[Shape]) -> Error {
    let mut names = Vec::from_iter(shapes.iter().map(|shape| shape.type_name));
    let named = names.pop();
    names.retain(|name| Some(*name) != named);
    names.dedup();
    if names.is_empty() {
        return error;
    }
    let names = names.join(" and from ");
    error.with_note(&format!("the same bytes were also encoded from {names}"))
}
