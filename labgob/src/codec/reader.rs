//! The state of the deserializer, and the steps that read one piece of a value within the limits.

use crate::inspect::listener::{Listener, Narrator, Scalar};
use crate::type_check::aliases::{IsNameOfVariant, Names};
use crate::type_check::checker::TypeChecker;
use crate::type_check::fingerprint::{MAX_SINGLE_BYTE_INTEGER, Meaning, Writer};
use bincode::{DefaultOptions, Result};
use serde::de::{Deserialize, Error as _};
use std::io;

/// The maximum nesting depth of a decoded value. Each level takes a few stack frames, and stacks
/// can be small.
const MAX_NESTING_DEPTH: usize = 128;

/// The limit on how many zero-byte elements the sequences and maps of one value may have in total.
/// Examples of such elements are `()` and a struct whose fields are all skipped.
///
/// Other elements need no limit, because the length of the input bounds their number.
const MAX_ZERO_BYTE_ELEMENTS: usize = 4096;

/// The functions that supply borrowed data to a decoded type such as `&str` or `&[u8]`. The input
/// lives for `'de`, and the decoded value may live for `'v`. The two differ only in
/// `inspect/describe.rs`.
pub(crate) struct BorrowPolicy<'de, 'v> {
    /// Turns a string from the input into one that the value can keep.
    pub(crate) lend_str: fn(&'de str) -> &'v str,
    /// Turns a byte slice from the input into one that the decoded value can keep. It returns
    /// `None` if the value must copy the bytes instead.
    pub(crate) lend_bytes: fn(&'de [u8]) -> Option<&'v [u8]>,
}

/// A cursor over an encoded value, which holds the bytes that have not been read yet.
pub(super) struct InputCursor<'de> {
    pub(super) rest: &'de [u8],
    /// The length of the whole value.
    pub(super) len: usize,
    /// If a read ran past the end of the input, the number of bytes that it asked for.
    pub(super) failed_read_len: Option<usize>,
}

impl<'de> InputCursor<'de> {
    #[inline]
    pub(super) fn offset(&self) -> usize {
        self.len - self.rest.len()
    }

    #[inline]
    fn take(&mut self, len: usize) -> io::Result<&'de [u8]> {
        let Some((taken, rest)) = self.rest.split_at_checked(len) else {
            self.failed_read_len = Some(len);
            return Err(io::ErrorKind::UnexpectedEof.into());
        };
        self.rest = rest;
        Ok(taken)
    }

    /// Takes the next integer if it is encoded as a single byte, as most are. Otherwise, returns
    /// `None` and leaves the integer for bincode to read.
    #[inline]
    fn take_single_byte_integer(&mut self) -> Option<u8> {
        let (&byte, rest) = self.rest.split_first()?;
        if byte > MAX_SINGLE_BYTE_INTEGER {
            return None;
        }
        self.rest = rest;
        Some(byte)
    }
}

impl io::Read for InputCursor<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        self.rest.read(out)
    }

    #[inline]
    fn read_exact(&mut self, out: &mut [u8]) -> io::Result<()> {
        out.copy_from_slice(self.take(out.len())?);
        Ok(())
    }
}

/// A deserializer for one value that limits nesting, preallocation and empty elements.
pub(crate) struct LimitedDeserializer<'a, 'de, 'v> {
    pub(super) input: InputCursor<'de>,
    pub(super) borrow_policy: BorrowPolicy<'de, 'v>,
    /// The number of values that enclose the one being read. It never exceeds
    /// [`MAX_NESTING_DEPTH`].
    pub(super) depth: usize,
    /// The total size hint of all collections that are being read, minus the elements that they
    /// have already read. This total never exceeds the input's length, so it bounds the memory
    /// that the collections preallocate.
    pub(super) reserved: usize,
    /// How many zero-byte elements have been read so far. Decoding fails if this exceeds
    /// [`MAX_ZERO_BYTE_ELEMENTS`].
    empty_elements: usize,
    /// How many elements had been read from the struct or collection whose element ended last.
    pub(super) elements_read: usize,
    pub(super) narrator: Narrator<'a>,
    pub(super) type_checker: TypeChecker<'a>,
}

impl<'a, 'de> LimitedDeserializer<'a, 'de, 'de> {
    /// Creates a deserializer for ordinary decoding.
    pub(crate) fn borrowing_from(
        bytes: &'de [u8],
        writer: Option<Writer<'a>>,
        type_name: &str,
    ) -> Self {
        let borrow_policy = BorrowPolicy {
            lend_str: |text| text,
            lend_bytes: Some,
        };
        LimitedDeserializer {
            type_checker: TypeChecker::new(writer, type_name),
            ..LimitedDeserializer::new(bytes, borrow_policy, None)
        }
    }
}

impl<'a, 'de, 'v> LimitedDeserializer<'a, 'de, 'v> {
    pub(crate) fn new(
        bytes: &'de [u8],
        borrow_policy: BorrowPolicy<'de, 'v>,
        listener: Option<&'a mut dyn Listener>,
    ) -> Self {
        LimitedDeserializer {
            input: InputCursor {
                rest: bytes,
                len: bytes.len(),
                failed_read_len: None,
            },
            borrow_policy,
            depth: 0,
            reserved: 0,
            empty_elements: 0,
            elements_read: 0,
            narrator: Narrator { listener },
            type_checker: TypeChecker::new(None, ""),
        }
    }

    pub(crate) fn is_at_end(&self) -> bool {
        self.input.rest.is_empty()
    }

    /// Reads a number, `bool` or `char` with bincode.
    #[inline]
    pub(super) fn read_primitive<T: Deserialize<'de>>(&mut self) -> Result<T> {
        T::deserialize(&mut bincode::Deserializer::with_reader(
            &mut self.input,
            DefaultOptions::new(),
        ))
    }

    /// Reads an unsigned integer that is wider than 8 bits, and so has a variable-length encoding.
    #[inline]
    pub(super) fn read_varint<T: Deserialize<'de> + From<u8>>(&mut self) -> Result<T> {
        match self.input.take_single_byte_integer() {
            Some(byte) => Ok(byte.into()),
            None => self.read_primitive(),
        }
    }

    /// Reads the length of a string or a collection.
    #[inline]
    pub(super) fn read_length(&mut self) -> Result<usize> {
        self.type_checker.mark(Meaning::Length, self.input.offset());
        let len: u64 = self.read_varint()?;
        Ok(usize::try_from(len).unwrap_or(usize::MAX))
    }

    pub(super) fn read_u8(&mut self) -> Result<u8> {
        let value: u8 = self.read_primitive()?;
        let scalar = || Scalar::Number(value.into());
        self.narrator
            .scalar(self.depth, format_args!("{value}"), &scalar)?;
        Ok(value)
    }

    fn read_text(&mut self) -> Result<&'de str> {
        let len = self.read_length()?;
        let text = std::str::from_utf8(self.input.take(len)?)
            .map_err(bincode::ErrorKind::InvalidUtf8Encoding)?;
        let scalar = || Scalar::Text(text.to_string());
        self.narrator
            .scalar(self.depth, format_args!("{text:?}"), &scalar)?;
        Ok(text)
    }

    pub(super) fn read_string(&mut self) -> Result<String> {
        self.read_text().map(String::from)
    }

    pub(super) fn read_str(&mut self) -> Result<&'v str> {
        let text = self.read_text()?;
        Ok((self.borrow_policy.lend_str)(text))
    }

    pub(super) fn read_byte_string(&mut self) -> Result<&'de [u8]> {
        let len = self.read_length()?;
        let bytes = self.input.take(len)?;
        self.narrator.scalar(
            self.depth,
            format_args!("{len} bytes \"{}\"", bytes.escape_ascii()),
            &|| Scalar::Bytes(bytes.to_vec()),
        )?;
        Ok(bytes)
    }

    /// Reads the tag of an `Option`. If it is `Some`, enters it and returns `true`.
    pub(super) fn enter_option(&mut self) -> Result<bool> {
        self.type_checker
            .mark(Meaning::OptionTag, self.input.offset());
        match self.read_primitive::<u8>()? {
            0 => self.narrator.none().map(|()| false),
            1 => self.enter("Some", "(").map(|()| true),
            tag => Err(bincode::ErrorKind::InvalidTagEncoding(tag.into()).into()),
        }
    }

    /// Reads the index of an enum's variant.
    pub(super) fn read_variant(
        &mut self,
        names: Names,
        is_name: Option<IsNameOfVariant>,
    ) -> Result<u32> {
        let offset = self.input.offset();
        self.type_checker.mark(Meaning::Variant, offset);
        let index: u32 = self.read_varint()?;
        self.type_checker.add_variant(offset, index, names, is_name);
        self.narrator.variant(index, names, is_name)?;
        Ok(index)
    }

    /// Counts an element of a collection that took no bytes, and fails if there are too many.
    pub(super) fn count_empty_element(&mut self) -> Result<()> {
        self.empty_elements += 1;
        if self.empty_elements > MAX_ZERO_BYTE_ELEMENTS {
            return Err(bincode::Error::custom(format!(
                "more than {MAX_ZERO_BYTE_ELEMENTS} elements take no bytes"
            )));
        }
        Ok(())
    }

    /// Starts to read the contents of a nested value, and fails if the nesting is too deep. The
    /// description gets `name` and `opening`, for example `Some` and `(`.
    pub(super) fn enter(&mut self, name: &str, opening: &str) -> Result<()> {
        if self.depth == MAX_NESTING_DEPTH {
            return Err(bincode::Error::custom(format!(
                "values are nested deeper than {MAX_NESTING_DEPTH}"
            )));
        }
        self.narrator.opening(name, opening)?;
        self.depth += 1;
        Ok(())
    }

    /// Finishes reading a nested value, and returns `result`, which is the outcome of reading its
    /// contents. The description gets `closing`, such as `)`.
    pub(super) fn leave<T>(&mut self, closing: &str, result: Result<T>) -> Result<T> {
        self.depth -= 1;
        if self.narrator.listener.is_some()
            && let Ok(_) = result
            && let Err(error) = self.narrator.text(closing)
        {
            return Err(error);
        }
        result
    }
}
