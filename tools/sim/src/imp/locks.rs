//! Which of parking_lot's locks a thread holds, and which one it waits for.
//!
//! For its detection of deadlocks, parking_lot notes both in the storage of each thread, and shows the notes to nobody. So the simulator
//! finds out where they are: it lets one thread hold some locks while another one waits, and looks for the addresses of these locks in the
//! storages of the two. In all threads, the notes have the same distance from the thread pointer. If it finds none, nothing is known about
//! locks. std keeps no such notes.

use super::locals::Locals;
use super::memory::ARENA;
use super::thread::Thread;
use std::ops::Range;
use std::sync::OnceLock;

/// Where the notes are: distances from the thread pointer.
#[derive(Clone, Copy, Debug)]
struct Notes {
    /// The futex at which the thread waits.
    futex: isize,
    /// The address of the lock for which it waits, or has waited last.
    wanted: isize,
    /// The address of the list of the locks that it holds.
    held: isize,
    /// How many there are.
    count: isize,
}

static NOTES: OnceLock<Notes> = OnceLock::new();

const WORD: usize = size_of::<usize>();

/// How many locks a thread must hold for [`find`]. The list then has room for one more.
pub(super) const HELD: usize = 7;

/// The word at this distance from the thread pointer of a thread.
///
/// # Safety
/// The word must lie in the storage of the program's thread-local values.
unsafe fn word(thread: &Thread, distance: isize) -> usize {
    let address = thread
        .context
        .thread_pointer()
        .wrapping_add_signed(distance);
    // SAFETY: the caller vouches for the place. The thread has begun, so its storage is there, and it does not run meanwhile: the calling
    // thread has the baton.
    unsafe { std::ptr::with_exposed_provenance::<usize>(address).read_volatile() }
}

/// Finds the notes, unless they are known. `holder` holds the locks at these addresses, and has taken them in this order. `waiter` waits
/// at this futex for the first one.
pub(super) fn find(holder: &Thread, locks: [usize; HELD], waiter: &Thread, futex: usize) {
    let places = Locals::of_program().places();
    // SAFETY: all these places lie in the program's part of the storage.
    let find = |thread, is_it: &dyn Fn(usize) -> bool, places: Range<isize>| {
        let mut found = places
            .step_by(WORD)
            .filter(|place| is_it(unsafe { word(thread, *place) }));
        found.next().filter(|_| found.next().is_none())
    };
    let is_list = |address: usize| {
        let is_block = ARENA.contains(&address) && address.is_multiple_of(WORD);
        // SAFETY: an address in the arena that a thread keeps is that of a block. The arena grows by more than the size of this list at a time.
        is_block
            && unsafe {
                std::ptr::with_exposed_provenance::<[usize; HELD]>(address).read_volatile()
            } == locks
    };
    let notes = || {
        let held = find(holder, &is_list, places.clone())?;
        let beside = [held - WORD as isize, held + WORD as isize];
        let count = match beside.map(|place| unsafe { word(holder, place) }) {
            [HELD, 8] => beside[0],
            [8, HELD] => beside[1],
            _ => return None,
        };
        let wanted = find(waiter, &|word| word == locks[0], places.clone())?;
        let futex = futex.wrapping_sub(waiter.context.thread_pointer()) as isize;
        places.contains(&futex).then_some(Notes {
            futex,
            wanted,
            held,
            count,
        })
    };
    if let Some(notes) = notes() {
        // Ignore the error: they are known.
        let _ = NOTES.set(notes);
    }
}

/// The lock for which a thread waits that waits at this futex. None: it waits for something else.
pub(super) fn wanted(thread: &Thread, futex: usize) -> Option<usize> {
    let notes = NOTES.get()?;
    let is_it = futex
        == thread
            .context
            .thread_pointer()
            .wrapping_add_signed(notes.futex);
    // SAFETY: the notes lie in the program's part of the storage.
    is_it.then(|| unsafe { word(thread, notes.wanted) })
}

/// Whether a thread, which has begun and has not ended, holds a lock.
pub(super) fn holds_any(thread: &Thread) -> bool {
    // SAFETY: the notes lie in the program's part of the storage.
    NOTES
        .get()
        .is_some_and(|notes| unsafe { word(thread, notes.count) } > 0)
}

/// Whether a thread, which has begun and has not ended, holds this lock.
pub(super) fn holds(thread: &Thread, lock: usize) -> bool {
    let Some(notes) = NOTES.get() else {
        return false;
    };
    // SAFETY: the notes lie in the program's part of the storage. The list has as many elements as they say, and does not change meanwhile:
    // the calling thread has the baton.
    unsafe {
        let (list, count) = (word(thread, notes.held), word(thread, notes.count));
        (0..count).any(|i| {
            std::ptr::with_exposed_provenance::<usize>(list + i * WORD).read_volatile() == lock
        })
    }
}
