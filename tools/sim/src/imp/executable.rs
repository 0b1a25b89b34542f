//! Finds the machine code of the running executable, and changes the protection of its pages.

use std::ffi::{c_int, c_void};
use std::ops::Range;

/// Returns the addresses of the executable's machine code.
pub(super) fn locate_code() -> Range<usize> {
    let mut code: Range<usize> = 0..0;
    // SAFETY: `read_first_object` expects a pointer to a `Range<usize>`.
    unsafe { libc::dl_iterate_phdr(Some(read_first_object), (&raw mut code).cast()) };
    code
}

/// A `dl_iterate_phdr` callback that stores the addresses of the code at `result`. It stops the
/// iteration after the first object, which is the executable.
unsafe extern "C" fn read_first_object(
    object: *mut libc::dl_phdr_info,
    _size: libc::size_t,
    result: *mut c_void,
) -> c_int {
    // SAFETY: libc passes a valid object.
    let object = unsafe { &*object };
    // SAFETY: libc passes on the pointer from `locate_code`, which waits for this call.
    let code = unsafe { &mut *result.cast::<Range<usize>>() };
    // SAFETY: the object's program headers are in memory.
    let headers =
        unsafe { std::slice::from_raw_parts(object.dlpi_phdr, usize::from(object.dlpi_phnum)) };
    let is_code = |header: &&libc::Elf64_Phdr| {
        header.p_type == libc::PT_LOAD && header.p_flags & libc::PF_X != 0
    };
    if let Some(header) = headers.iter().find(is_code) {
        let start = (object.dlpi_addr + header.p_vaddr) as usize;
        *code = start..start + header.p_memsz as usize;
    }
    1
}

/// Allows or forbids writes to the pages that hold `code`. Returns false if the kernel refuses.
pub(super) fn set_code_writable(code: Range<usize>, is_writable: bool) -> bool {
    // SAFETY: the call takes no pointers.
    let page_bytes = unsafe { libc::sysconf(libc::_SC_PAGESIZE) } as usize;
    let first_page = code.start / page_bytes * page_bytes;
    let mut protection = libc::PROT_READ | libc::PROT_EXEC;
    if is_writable {
        protection |= libc::PROT_WRITE;
    }
    // SAFETY: the pages stay readable and executable throughout, for other threads too.
    unsafe { libc::mprotect(first_page as *mut c_void, code.end - first_page, protection) == 0 }
}
