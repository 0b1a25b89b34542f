//! Finds out which parking_lot locks a thread holds, and which one it is waiting for.
//!
//! For its deadlock detection, parking_lot keeps this information in thread-local storage (TLS),
//! but it has no API to read it. The simulator therefore locates the fields by experiment. It makes
//! one thread hold several locks while another thread waits, and searches the TLS of both threads
//! for the addresses of those locks. The fields have the same offsets in every thread.
//!
//! If the search fails, lock owners are simply unknown. They are always unknown for std's locks,
//! which keep no such information.
//!
//! A thread has TLS only while it is *live*, which means that it has started and has not exited.

use super::address_space::ARENA_RANGE;
use super::thread::Thread;
use super::tls::TlsSegment;
use std::ptr::with_exposed_provenance;
use std::sync::OnceLock;

/// The locations of the fields in parking_lot's thread-local state. Each is a byte offset from the
/// thread pointer.
#[derive(Clone, Copy, Debug)]
struct ParkingLotTlsOffsets {
    /// The futex on which the thread parks.
    futex: isize,
    /// The address of the lock that the thread is waiting for, or waited for most recently.
    awaited_lock: isize,
    /// The data pointer of the `Vec` that lists the addresses of the locks that the thread holds.
    held_locks_pointer: isize,
    /// The length field of the `Vec` that lists the locks that the thread holds.
    held_locks_len: isize,
}

static PARKING_LOT_TLS_OFFSETS: OnceLock<ParkingLotTlsOffsets> = OnceLock::new();

const WORD_BYTES: usize = size_of::<usize>();

/// The number of locks that the probing thread must hold during
/// [`discover_parking_lot_tls_offsets`].
pub(super) const PROBE_LOCK_COUNT: usize = 7;

/// The capacity of parking_lot's `Vec` of held locks once it has [`PROBE_LOCK_COUNT`] elements. The
/// two numbers must differ, so that the length field can be distinguished from the capacity field.
const PROBE_VEC_CAPACITY: usize = 8;

/// Returns whether the simulator has found out how to tell which thread holds a parking_lot lock.
/// Otherwise [`lock_cycle`](crate::lock_cycle) is always empty.
pub fn knows_lock_holders() -> bool {
    PARKING_LOT_TLS_OFFSETS.get().is_some()
}

/// Reads the word at `offset` from the thread pointer of `thread`.
///
/// # Safety
/// The word must lie in the executable's TLS segment, and the thread must be live.
unsafe fn read_tls_word(thread: &Thread, offset: isize) -> usize {
    let address = thread.context.thread_pointer().wrapping_add_signed(offset);
    // SAFETY: the caller guarantees that the offset is valid. The thread is live, so its TLS
    // exists, and it cannot run concurrently, because the calling thread is the running thread.
    unsafe { with_exposed_provenance::<usize>(address).read_volatile() }
}

/// Returns the offset of the only word in the thread's TLS that satisfies `predicate`. Returns
/// `None` if no word or several words satisfy it.
///
/// # Safety
/// The thread must be live.
unsafe fn find_unique_tls_word(
    thread: &Thread,
    predicate: &dyn Fn(usize) -> bool,
) -> Option<isize> {
    let offsets = TlsSegment::for_executable()
        .offset_range()
        .step_by(WORD_BYTES);
    // SAFETY: all these offsets lie in the executable's TLS segment.
    let mut matches = offsets.filter(|offset| predicate(unsafe { read_tls_word(thread, *offset) }));
    let first = matches.next()?;
    matches.next().is_none().then_some(first)
}

/// Locates parking_lot's thread-local fields and stores their offsets, unless they are already
/// known.
///
/// `holder` must hold the locks at the addresses `locks`, and must have taken them in that order.
/// `waiter` must be parked on `futex`, waiting for the first lock.
///
/// # Safety
/// Both threads must be live.
pub(super) unsafe fn discover_parking_lot_tls_offsets(
    holder: &Thread,
    locks: [usize; PROBE_LOCK_COUNT],
    waiter: &Thread,
    futex: usize,
) {
    let points_to_lock_list = |address: usize| {
        if !ARENA_RANGE.contains(&address) || !address.is_multiple_of(WORD_BYTES) {
            return false;
        }
        let list = with_exposed_provenance::<[usize; PROBE_LOCK_COUNT]>(address);
        // SAFETY: an arena address in a thread's TLS points to an allocated block. The arena is
        // mapped in chunks that are much larger than this list.
        unsafe { list.read_volatile() == locks }
    };
    // SAFETY: the caller guarantees that the holder is live.
    let Some(held_locks_pointer) = (unsafe { find_unique_tls_word(holder, &points_to_lock_list) })
    else {
        return;
    };

    // The length and the capacity are on either side of the data pointer, in an unspecified order.
    let before = held_locks_pointer - WORD_BYTES as isize;
    let after = held_locks_pointer + WORD_BYTES as isize;
    // SAFETY: the neighbors of a field of parking_lot's state lie in the executable's TLS segment.
    let neighbors = unsafe { [read_tls_word(holder, before), read_tls_word(holder, after)] };
    let held_locks_len = match neighbors {
        [PROBE_LOCK_COUNT, PROBE_VEC_CAPACITY] => before,
        [PROBE_VEC_CAPACITY, PROBE_LOCK_COUNT] => after,
        _ => return,
    };

    // SAFETY: the caller guarantees that the waiter is live.
    let awaited_lock = unsafe { find_unique_tls_word(waiter, &|word| word == locks[0]) };
    let futex = futex.wrapping_sub(waiter.context.thread_pointer()) as isize;
    let is_futex_in_tls = TlsSegment::for_executable().offset_range().contains(&futex);
    if is_futex_in_tls && let Some(awaited_lock) = awaited_lock {
        PARKING_LOT_TLS_OFFSETS.get_or_init(|| ParkingLotTlsOffsets {
            futex,
            awaited_lock,
            held_locks_pointer,
            held_locks_len,
        });
    }
}

/// Given a thread that is blocked on `futex`, returns the address of the lock that it is waiting
/// for. Returns `None` if the futex does not belong to parking_lot.
///
/// # Safety
/// The thread must be live.
pub(super) unsafe fn awaited_lock(thread: &Thread, futex: usize) -> Option<usize> {
    let layout = PARKING_LOT_TLS_OFFSETS.get()?;
    let parking_lot_futex = thread
        .context
        .thread_pointer()
        .wrapping_add_signed(layout.futex);
    if futex != parking_lot_futex {
        return None;
    }
    // SAFETY: the layout's offsets lie in the executable's TLS segment.
    Some(unsafe { read_tls_word(thread, layout.awaited_lock) })
}

/// Returns whether `thread` holds any parking_lot lock.
///
/// # Safety
/// The thread must be live.
pub(super) unsafe fn holds_any_lock(thread: &Thread) -> bool {
    let Some(layout) = PARKING_LOT_TLS_OFFSETS.get() else {
        return false;
    };
    // SAFETY: the layout's offsets lie in the executable's TLS segment.
    unsafe { read_tls_word(thread, layout.held_locks_len) > 0 }
}

/// Returns whether `thread` holds the lock at the address `lock`.
///
/// # Safety
/// The thread must be live.
pub(super) unsafe fn holds_lock(thread: &Thread, lock: usize) -> bool {
    let Some(layout) = PARKING_LOT_TLS_OFFSETS.get() else {
        return false;
    };
    // SAFETY: the layout's offsets lie in the executable's TLS segment. The list has `len`
    // elements, and cannot change concurrently, because the calling thread is the running
    // thread.
    unsafe {
        let list = read_tls_word(thread, layout.held_locks_pointer);
        let len = read_tls_word(thread, layout.held_locks_len);
        (0..len).any(|i| {
            with_exposed_provenance::<usize>(list + i * WORD_BYTES).read_volatile() == lock
        })
    }
}
