//! The inputs that a [`LabDecoder`](crate::LabDecoder) accepts.

use crate::bytes::Bytes;
use std::io::{self, Read};

/// An input of a [`LabDecoder`](crate::LabDecoder): [`Bytes`], a reference to it, or anything that
/// implements [`Read`], such as `&[u8]`.
#[diagnostic::on_unimplemented(
    message = "a LabDecoder cannot read from `{Self}`",
    note = "to read from a `Vec<u8>`, pass a slice, as in `LabDecoder::new(&data[..])`"
)]
pub trait Source {
    /// Like [`Read::read`]. `position` is the number of bytes that earlier calls returned.
    #[doc(hidden)]
    fn read_next(&mut self, position: usize, out: &mut [u8]) -> io::Result<usize>;
}

impl<R: Read> Source for R {
    fn read_next(&mut self, _: usize, out: &mut [u8]) -> io::Result<usize> {
        self.read(out)
    }
}

impl Source for &Bytes {
    fn read_next(&mut self, position: usize, out: &mut [u8]) -> io::Result<usize> {
        self.get(position..).unwrap_or_default().read(out)
    }
}

impl Source for Bytes {
    fn read_next(&mut self, position: usize, out: &mut [u8]) -> io::Result<usize> {
        (&*self).read_next(position, out)
    }
}

/// Reads from a [`Source`], and keeps track of the position.
pub(crate) struct SourceReader<'a> {
    pub(crate) source: &'a mut dyn Source,
    pub(crate) position: &'a mut usize,
}

impl Read for SourceReader<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.source.read_next(*self.position, out)?;
        *self.position = self.position.saturating_add(count);
        Ok(count)
    }
}
