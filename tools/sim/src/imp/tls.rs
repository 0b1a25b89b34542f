//! The layout of thread-local storage (TLS), as described by the ELF program headers.
//!
//! Each thread's TLS contains one segment for each loaded object, meaning the executable or a
//! shared library.

use super::context;
use std::ffi::{c_int, c_void};
use std::ops::Range;
use std::ptr::{copy_nonoverlapping, write_bytes};
use std::sync::OnceLock;

/// The position and initial contents of one object's thread-local variables.
pub(crate) struct TlsSegment {
    /// The segment's offset from the thread pointer.
    offset: isize,
    size: usize,
    align: usize,
    /// The initial contents of the start of the segment. The remaining bytes are initially zero.
    initial_image: &'static [u8],
}

impl TlsSegment {
    /// Returns the segments of all loaded objects, starting with the executable's.
    fn all() -> &'static [TlsSegment] {
        static TLS_SEGMENTS: OnceLock<Vec<TlsSegment>> = OnceLock::new();
        TLS_SEGMENTS.get_or_init(|| {
            let mut segments = Vec::new();
            // SAFETY: `push_tls_segment` expects a pointer to a `Vec<TlsSegment>`.
            unsafe { libc::dl_iterate_phdr(Some(push_tls_segment), (&raw mut segments).cast()) };
            segments
        })
    }

    /// Returns the executable's segment, which includes the variables of all Rust crates.
    pub(crate) fn for_executable() -> &'static TlsSegment {
        &TlsSegment::all()[0]
    }

    /// Returns an upper bound on the total size of all segments, including alignment padding.
    pub(crate) fn max_total_size() -> usize {
        TlsSegment::all()
            .iter()
            .map(|segment| segment.size + segment.align)
            .sum()
    }

    /// Returns the range of offsets from the thread pointer that this segment covers, with its
    /// length rounded down to whole words.
    pub(crate) fn offset_range(&self) -> Range<isize> {
        let len = self.size / size_of::<usize>() * size_of::<usize>();
        self.offset..self.offset + len as isize
    }

    /// Resets this segment to its initial contents in the TLS that `thread_pointer` points to.
    ///
    /// # Safety
    /// The TLS must have been created by libc, and no thread may be using it. The segment must
    /// belong to the executable or to a library that was loaded at startup, because only those have
    /// the same offset in every thread.
    pub(crate) unsafe fn reset(&self, thread_pointer: usize) {
        let start = thread_pointer.wrapping_add_signed(self.offset) as *mut u8;
        let image_len = self.initial_image.len();
        // SAFETY: the caller guarantees that the TLS is valid and unused, and the segment is
        // `self.size` bytes long.
        unsafe {
            copy_nonoverlapping(self.initial_image.as_ptr(), start, image_len);
            write_bytes(start.add(image_len), 0, self.size - image_len);
        }
    }
}

/// A `dl_iterate_phdr` callback that appends the object's segment to the `Vec<TlsSegment>` at
/// `segments`. The segment is empty if the object has no thread-local variables.
unsafe extern "C" fn push_tls_segment(
    object: *mut libc::dl_phdr_info,
    _size: libc::size_t,
    segments: *mut c_void,
) -> c_int {
    // SAFETY: libc passes a valid object.
    let object = unsafe { &*object };
    // SAFETY: libc passes on the pointer from `TlsSegment::all`, which waits for this call.
    let segments = unsafe { &mut *segments.cast::<Vec<TlsSegment>>() };
    // SAFETY: the object's program headers are in memory and never change.
    let headers =
        unsafe { std::slice::from_raw_parts(object.dlpi_phdr, usize::from(object.dlpi_phnum)) };
    let segment = match headers.iter().find(|header| header.p_type == libc::PT_TLS) {
        Some(header) if !object.dlpi_tls_data.is_null() => {
            let image = object.dlpi_addr.wrapping_add(header.p_vaddr) as *const u8;
            TlsSegment {
                offset: (object.dlpi_tls_data as isize)
                    .wrapping_sub_unsigned(context::thread_pointer()),
                size: header.p_memsz as usize,
                align: header.p_align as usize,
                // SAFETY: the header says that the image is at this address, and it never changes.
                initial_image: unsafe {
                    std::slice::from_raw_parts(image, header.p_filesz as usize)
                },
            }
        }
        _ => TlsSegment {
            offset: 0,
            size: 0,
            align: 0,
            initial_image: &[],
        },
    };
    segments.push(segment);
    0
}
