//! A channel with room for one value. It is used to pass a task to a pool thread, and to pass an
//! RPC's reply to the caller.
//!
//! A crossbeam channel would work, but it calls `yield_now` a few times before it parks a thread.
//! On a busy machine, each yield lets every other runnable process go first, whereas a thread that
//! is woken from parking runs ahead of them. Yielding makes RPCs several times slower there.

use parking_lot::{Condvar, Mutex};
use std::cell::Cell;
use std::hint::spin_loop;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How long a receiver busy-waits for a value before it parks its thread. With a limit of only 5
/// µs, back-to-back RPCs are often several times slower.
const MAX_SPIN_TIME: Duration = Duration::from_micros(20);

/// The number of consecutive times that a receiver may spin without getting a value. After that, it
/// parks right away, because either its RPCs are rare or the sender is waiting for the same core.
const MAX_FAILED_SPINS: u32 = 2;

/// How often a receiver that has given up on spinning tries it again. The receiver retries each
/// time it has parked this many times in a row.
const PARKS_BETWEEN_SPIN_RETRIES: u32 = 1024;

thread_local! {
    /// How many times in a row this thread has had to park to receive a value.
    static CONSECUTIVE_PARKS: Cell<u32> = const { Cell::new(0) };
}

/// A channel that holds at most one value. It can be reused once that value has been received.
pub(crate) struct Oneshot<T> {
    /// A hint that `slot` has a value, on which the receiver spins without taking the lock. The
    /// sender sets it after unlocking, so it can be stale, which only ends the next spin early.
    is_full: AtomicBool,
    slot: Mutex<Option<T>>,
    filled: Condvar,
}

impl<T> Oneshot<T> {
    pub(crate) fn new() -> Oneshot<T> {
        Oneshot {
            is_full: AtomicBool::new(false),
            slot: Mutex::new(None),
            filled: Condvar::new(),
        }
    }

    /// Stores a value and wakes the receiver. The channel must be empty.
    pub(crate) fn send(&self, value: T) {
        let previous = self.slot.lock().replace(value);
        debug_assert!(previous.is_none(), "the previous value was not received");
        self.is_full.store(true, Ordering::Release);
        self.filled.notify_one();
    }

    /// Waits for a value and takes it out of the channel.
    pub(crate) fn recv(&self) -> T {
        self.spin_until_full();
        let mut slot = self.slot.lock();
        loop {
            if let Some(value) = slot.take() {
                self.is_full.store(false, Ordering::Release);
                return value;
            }
            self.filled.wait(&mut slot);
        }
    }

    /// Busy-waits until a value arrives, for at most [`MAX_SPIN_TIME`]. It returns immediately if
    /// this thread's recent spins ended without a value.
    fn spin_until_full(&self) {
        let parks = CONSECUTIVE_PARKS.get();
        if parks % PARKS_BETWEEN_SPIN_RETRIES < MAX_FAILED_SPINS {
            let started = Instant::now();
            while !self.is_full.load(Ordering::Acquire) && started.elapsed() < MAX_SPIN_TIME {
                spin_loop();
            }
        }
        if self.is_full.load(Ordering::Acquire) {
            CONSECUTIVE_PARKS.set(0);
        } else {
            CONSECUTIVE_PARKS.set(parks.wrapping_add(1));
        }
    }
}
