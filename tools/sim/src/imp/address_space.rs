//! The fixed address ranges that hold the stacks and the heap of simulated threads.
//!
//! Addresses must be the same in every replay of a run. parking_lot keeps its wait queues in a hash
//! table keyed by lock address, and each bucket has a timer that decides when an unlock is fair. If
//! the kernel randomized these addresses, as it normally does, a replay would sometimes diverge.
//!
//! On x86-64, a process has 47-bit addresses, and the kernel puts executables, libraries and its
//! own stacks far above both ranges. On aarch64, a process may have only 39-bit addresses, as on
//! Raspberry Pi OS, so the ranges are smaller: they hold 8,192 stacks of the default size and 128
//! GiB of heap. Such a kernel loads executables above 0x55_5555_5555. It loads libraries above that
//! too, or above 0x20_0000_0000 if the stack size is unlimited.

use std::ffi::{c_int, c_void};
use std::{fs, io, ops::Range, ptr::null_mut, sync::LazyLock};

/// The addresses reserved for the stacks of simulated threads.
pub(crate) const STACKS_RANGE: Range<usize> = if cfg!(target_arch = "aarch64") {
    0x4_0000_0000..0x1e_0000_0000
} else {
    0x2000_0000_0000..0x2d00_0000_0000
};
/// The addresses reserved for the heap of simulated threads.
pub(crate) const ARENA_RANGE: Range<usize> = if cfg!(target_arch = "aarch64") {
    0x30_0000_0000..0x50_0000_0000
} else {
    0x3000_0000_0000..0x3800_0000_0000
};

/// The largest base page size of any supported kernel. The size of every mapping is a multiple of
/// it.
pub(crate) const MAX_PAGE_BYTES: usize = 64 << 10;

/// Whether even an unused mapping counts toward a limit: `ulimit -v`, `ulimit -d`, or strict
/// overcommit.
pub(crate) static IS_ADDRESS_SPACE_LIMITED: LazyLock<bool> = LazyLock::new(|| {
    let overcommit_mode = fs::read("/proc/sys/vm/overcommit_memory").unwrap_or_default();
    has_limit(libc::RLIMIT_AS) || has_limit(libc::RLIMIT_DATA) || overcommit_mode == b"2\n"
});

/// Returns whether the last page of each fixed range can be mapped. The fixed ranges hold the
/// simulated stacks and heap. Their last pages are safe to probe, because the simulator uses those
/// pages only when a range is full.
pub(crate) fn can_map_fixed_ranges() -> bool {
    can_map_last_page(&STACKS_RANGE) && can_map_last_page(&ARENA_RANGE)
}

fn can_map_last_page(range: &Range<usize>) -> bool {
    let page = range.end - MAX_PAGE_BYTES;
    if !map_fixed(page, MAX_PAGE_BYTES) {
        return false;
    }
    // SAFETY: this function has just mapped the page, and no other code knows about it.
    unsafe { libc::munmap(page as *mut c_void, MAX_PAGE_BYTES) == 0 }
}

/// Configures libc's `malloc`, which serves unsimulated code, to use one heap for all threads and
/// to grow it in large steps. By default, it creates several heaps and grows them by only a few
/// pages at a time.
pub(crate) fn tune_malloc() {
    const HEAP_GROWTH_BYTES: c_int = 4 << 20;
    // SAFETY: the calls take only integers.
    unsafe {
        libc::mallopt(libc::M_ARENA_MAX, 1);
        libc::mallopt(libc::M_TOP_PAD, HEAP_GROWTH_BYTES);
    }
}

/// Maps anonymous memory at a fixed address. Returns false if there is no memory or if the range
/// overlaps an existing mapping.
pub(crate) fn map_fixed(address: usize, size: usize) -> bool {
    let protection = libc::PROT_READ | libc::PROT_WRITE;
    let flags =
        libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_NORESERVE | libc::MAP_FIXED_NOREPLACE;
    let address = address as *mut c_void;
    // SAFETY: MAP_FIXED_NOREPLACE prevents the kernel from replacing an existing mapping.
    let mapped = unsafe { libc::mmap(address, size, protection, flags, -1, 0) };
    mapped == address
}

/// Maps readable and writable memory at an address that the kernel chooses. `flags` and `fd` are
/// those of `mmap`.
pub(crate) fn map_anywhere(size: usize, flags: c_int, fd: c_int) -> io::Result<*mut c_void> {
    let protection = libc::PROT_READ | libc::PROT_WRITE;
    // SAFETY: the kernel chooses an unused address.
    match unsafe { libc::mmap(null_mut(), size, protection, flags, fd, 0) } {
        libc::MAP_FAILED => Err(io::Error::last_os_error()),
        address => Ok(address),
    }
}

/// Like [`map_fixed`], but for a thread's stack. A thread touches only a few pages of its stack, so
/// a huge page would multiply the memory that it uses.
pub(crate) fn map_stack(address: usize, size: usize) -> bool {
    if !map_fixed(address, size) {
        return false;
    }
    // SAFETY: the advice concerns only the new mapping, and does not change its contents.
    unsafe { libc::madvise(address as *mut c_void, size, libc::MADV_NOHUGEPAGE) };
    true
}

fn has_limit(resource: libc::__rlimit_resource_t) -> bool {
    let mut limit = libc::rlimit {
        rlim_cur: libc::RLIM_INFINITY,
        rlim_max: libc::RLIM_INFINITY,
    };
    // SAFETY: the call only writes to `limit`.
    unsafe { libc::getrlimit(resource, &mut limit) };
    limit.rlim_cur != libc::RLIM_INFINITY
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probing_a_range_fails_only_if_its_last_page_is_mapped() {
        // The simulator does not use the addresses between its two ranges.
        let range = STACKS_RANGE.end..STACKS_RANGE.end + 16 * MAX_PAGE_BYTES;
        assert!(can_map_last_page(&range));
        assert!(
            can_map_last_page(&range),
            "the first probe left its page mapped"
        );
        assert!(map_fixed(range.end - MAX_PAGE_BYTES, MAX_PAGE_BYTES));
        assert!(!can_map_last_page(&range));
    }
}
