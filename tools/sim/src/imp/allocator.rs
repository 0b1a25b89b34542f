//! The global allocator. It uses the arena for simulated threads and the system allocator for all
//! other threads.
//!
//! Large blocks from the system allocator are rounded up to the arena's size classes, so that a
//! freed block fits the next request. In Lab 3, each Get copies a value that is slightly longer
//! than the last one. With exact sizes, glibc leaves each copy behind as a hole between long-lived
//! log entries, and memory grows with the square of the number of operations.

use super::arena::round_up_if_large;
use super::scheduler::preemption;
use super::{allocations, arena, thread};
use std::alloc::{GlobalAlloc, Layout, System};
use std::ptr::copy_nonoverlapping;

struct SimAllocator;

#[global_allocator]
static GLOBAL_ALLOCATOR: SimAllocator = SimAllocator;

// SAFETY: `arena::allocate` returns a block that satisfies the layout's size and alignment, and
// that is not handed out again until it is freed. All other blocks come from the system allocator,
// which is always given the same rounded layout for a block.
unsafe impl GlobalAlloc for SimAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if !thread::is_intercepted() {
            // SAFETY: the caller guarantees that the layout is valid.
            return unsafe { System.alloc(round_up_if_large(layout)) };
        }
        if allocations::count(layout.size()) {
            return allocate_slow(layout);
        }
        arena::allocate(layout)
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        if !arena::contains(block) {
            // SAFETY: a block outside the arena came from the system allocator.
            return unsafe { System.dealloc(block, round_up_if_large(layout)) };
        }
        if thread::is_intercepted() {
            // SAFETY: the block is in the arena, and the caller guarantees that it was allocated
            // with this layout and is no longer used.
            unsafe { arena::free(block, layout) };
        } else {
            // SAFETY: as above.
            unsafe { free_unsimulated(block, layout) };
        }
    }

    unsafe fn realloc(&self, block: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees that the new size is valid for this alignment.
        let new_layout = unsafe { Layout::from_size_align_unchecked(new_size, layout.align()) };
        if !arena::contains(block) {
            let rounded_size = round_up_if_large(new_layout).size();
            // SAFETY: a block outside the arena came from the system allocator.
            return unsafe { System.realloc(block, round_up_if_large(layout), rounded_size) };
        }
        if arena::have_same_block_size(layout, new_layout) {
            return block;
        }
        // SAFETY: both layouts are valid. The blocks are distinct, and each is at least as long as
        // the copied part.
        unsafe {
            let new_block = self.alloc(new_layout);
            if !new_block.is_null() {
                copy_nonoverlapping(block, new_block, layout.size().min(new_size));
                self.dealloc(block, layout);
            }
            new_block
        }
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        if !thread::is_intercepted() {
            // SAFETY: the caller guarantees that the layout is valid.
            return unsafe { System.alloc_zeroed(round_up_if_large(layout)) };
        }
        // SAFETY: the caller guarantees that the layout is valid, and the block is at least
        // `layout.size()` bytes long.
        unsafe {
            let block = self.alloc(layout);
            if !block.is_null() {
                block.write_bytes(0, layout.size());
            }
            block
        }
    }
}

/// The slow path of `alloc`, which may advance the clock or preempt the calling thread.
#[cold]
#[inline(never)]
fn allocate_slow(layout: Layout) -> *mut u8 {
    preemption::charge_for_allocations();
    arena::allocate(layout)
}

/// Frees an arena block on a thread that is not in simulated mode.
///
/// # Safety
/// See [`arena::free`].
#[cold]
#[inline(never)]
unsafe fn free_unsimulated(block: *mut u8, layout: Layout) {
    // A thread that does not belong to the simulation frees blocks at unpredictable times. Reusing
    // such a block would make later addresses nondeterministic, so the block is leaked.
    if thread::is_simulated() {
        // SAFETY: the caller upholds the contract of `arena::free`.
        unsafe { arena::free(block, layout) };
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    #[test]
    fn copies_of_a_growing_value_reuse_their_memory() {
        const COPY_COUNT: usize = 2000;
        let mut log = Vec::new();
        let mut addresses = BTreeSet::new();
        for i in 0..COPY_COUNT {
            // This is how labgob allocates a reply.
            let len = 20_000 + 16 * i;
            let mut copy = Vec::with_capacity(len + 64);
            copy.resize(len, 1_u8);
            copy.shrink_to_fit();
            addresses.insert(copy.as_ptr().addr());
            log.extend([24, 40, 56].map(|entry_bytes| vec![1_u8; entry_bytes]));
        }
        let block_count = addresses.len();
        assert!(block_count < COPY_COUNT / 4, "{block_count} blocks");
    }
}
