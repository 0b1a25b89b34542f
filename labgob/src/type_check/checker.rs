//! Follows the deserializer, and then says whether it read the type that was written.

use crate::error::{Error, ErrorKind};
use crate::type_check::aliases::{IsNameOfVariant, Names};
use crate::type_check::fingerprint::{Comparison, Fingerprint, Meaning, ReadStruct, Span, Writer};

/// What the reader of one value took its bytes to mean.
pub(crate) struct TypeChecker<'a> {
    fingerprint: Fingerprint,
    /// It is `None` if the value's writer is not known.
    comparison: Option<Comparison<'a>>,
}

impl<'a> TypeChecker<'a> {
    pub(crate) fn new(writer: Option<Writer<'a>>, type_name: &str) -> Self {
        TypeChecker {
            fingerprint: Fingerprint::default(),
            comparison: writer.map(|writer| Comparison::new(writer, type_name)),
        }
    }

    /// Notes the meaning of the bytes at `offset`.
    #[inline]
    pub(crate) fn mark(&mut self, meaning: Meaning, offset: usize) {
        self.fingerprint.add(meaning, offset);
    }

    /// Notes that the bytes at `offset` selected the variant with this `index`.
    #[inline]
    pub(crate) fn add_variant(
        &mut self,
        offset: usize,
        index: u32,
        names: Names,
        is_name: Option<IsNameOfVariant>,
    ) {
        if let (Some(comparison), Some(is_name)) = (&mut self.comparison, is_name) {
            comparison.add_variant(offset as u32, index, names, is_name);
        }
    }

    /// Notes that the bytes from `start` to `end` were read as a struct.
    #[inline]
    pub(crate) fn add_struct(
        &mut self,
        names: Names,
        field_count: usize,
        start: usize,
        end: usize,
    ) {
        if let Some(comparison) = &mut self.comparison {
            let span = Span {
                start: start as u32,
                end: end as u32,
            };
            comparison.add_struct(ReadStruct {
                names,
                field_count,
                span,
            });
        }
    }

    /// Returns an error if the decoded value is not the one that was encoded.
    pub(crate) fn find_mismatch(&self, type_name: &'static str) -> Option<Error> {
        let comparison = self.comparison.as_ref()?;
        let difference = comparison.find_difference(self.fingerprint)?;
        Some(mismatch_error(type_name, comparison, &difference))
    }

    /// Returns an error if decoding failed because an enum's variants are in another order.
    pub(crate) fn find_moved_variant(&self, type_name: &'static str) -> Option<Error> {
        let comparison = self.comparison.as_ref()?;
        let difference = comparison.explain_moved_variant()?;
        Some(mismatch_error(type_name, comparison, &difference))
    }

    /// Returns the end of the message about bytes that could not be decoded as `type_name`.
    pub(crate) fn describe_writer(&self, type_name: &str) -> String {
        match self.comparison.as_ref().map(Comparison::writer_type) {
            None => String::from("; were these bytes encoded from another type?"),
            Some(writer_type) if writer_type == type_name => String::from(
                "\n  help: the bytes were encoded from this very type, so check it for a serde \
             attribute that affects only one side, such as skip_serializing_if",
            ),
            Some(writer_type) => format!(
                "\n  the bytes were encoded from {writer_type}\n  \
             help: encode and decode the same type"
            ),
        }
    }
}

fn mismatch_error(type_name: &'static str, comparison: &Comparison<'_>, difference: &str) -> Error {
    let writer_type = comparison.writer_type();
    let reason = format!("the bytes were encoded from {writer_type}\n  {difference}");
    Error::decode_failed(type_name, ErrorKind::Mismatch, reason)
}
