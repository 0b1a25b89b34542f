//! Checks that the simulator works in this program. It runs before each simulation and takes a few milliseconds.

use super::interpose::{CALLS, Call};
use super::locks::HELD;
use super::memory::{self, ARENA, STACKS};
use super::{arena, progress, scheduler, thread};
use crate::options::{Hooks, Outcome};
use crate::strategy::Strategy;
use std::cell::Cell;
use std::collections::hash_map::RandomState;
use std::ffi::CString;
use std::hash::BuildHasher;
use std::sync::atomic::Ordering;
use std::sync::mpsc::{Sender, channel};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant, SystemTime};

/// Fails, because the simulator does not work.
fn fail(hooks: Hooks, why: &str) -> ! {
    (hooks.fail)(&format!("simulation: {why}"))
}

/// Checks that the linker gives each interposed function to all code.
pub(crate) fn symbols(hooks: Hooks) {
    for call in CALLS {
        let name = CString::new(call.name).expect("it is the name of a function");
        // SAFETY: the name is a C string.
        let found = unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) };
        if found as usize != (call.address)() {
            let how = "Was it linked in an unusual way (statically, or with -C prefer-dynamic)?";
            fail(
                hooks,
                &format!(
                    "the program does not use the simulator's {}. {how}",
                    call.name
                ),
            );
        }
    }
}

/// Checks that memory can be mapped at the simulator's addresses.
pub(crate) fn addresses(hooks: Hooks) {
    if !memory::can_map() {
        let text = format!(
            "the simulator puts memory at fixed addresses from {:#x} to {:#x}, and cannot map it there: either this kernel gives a \
             program fewer than {} bits of addresses, or something else lies there, or ulimit -v is too low",
            STACKS.start,
            ARENA.end,
            usize::BITS - ARENA.end.leading_zeros()
        );
        fail(hooks, &text);
    }
}

/// Simulates a sample program twice. Checks that all its calls are simulated and that both runs are the same.
pub(crate) fn replay(hooks: Hooks) {
    let counts = || CALLS.map(|call| call.count.load(Ordering::Relaxed));
    let before = counts();
    let first = sample(hooks);
    let after = counts();
    let is_called = |i: usize| after[i] > before[i];
    // Depending on its version, std sleeps with `nanosleep` or with `clock_nanosleep`.
    let sleeps = |call: &Call| call.name.ends_with("nanosleep");
    let has_slept = (0..CALLS.len()).any(|i| is_called(i) && sleeps(CALLS[i]));
    for (i, call) in CALLS.iter().enumerate() {
        let is_needed = call.is_simulated && !(has_slept && sleeps(call));
        if is_needed && !is_called(i) {
            fail(
                hooks,
                &format!("std does not call {} as it is expected to", call.name),
            );
        }
    }
    let second = sample(hooks);
    if first != second {
        fail(
            hooks,
            &format!("a sample program does not replay: {first:?}, and then {second:?}"),
        );
    }
    arena::turn_page();
}

/// Runs the sample program. Returns how the simulation ended, and the program's numbers.
fn sample(hooks: Hooks) -> (Outcome, Vec<u64>) {
    let mut seen = Vec::new();
    let outcome = scheduler::simulate(1, Strategy::default(), None, hooks, || seen = program());
    progress::clear_elapsed();
    (outcome, seen)
}

/// Lets a thread hold some locks while another one waits for the first, and finds out how parking_lot notes it.
pub(crate) fn learn_locks(hooks: Hooks) {
    const PAUSE: Duration = Duration::from_millis(1);
    let hold = || {
        let locks: [_; HELD] = std::array::from_fn(|_| Arc::new(parking_lot::Mutex::new(())));
        let held = locks.each_ref().map(|lock| lock.lock());
        let wanted = locks[0].clone();
        // It gives up, and is never woken: for each lock that is handed over, parking_lot draws how fair it will be, and the draw would last into
        // the simulation.
        let waiter = std::thread::spawn(move || drop(wanted.try_lock_for(2 * PAUSE)));
        std::thread::sleep(PAUSE);
        scheduler::learn_locks(
            thread::current().expect("it is simulated"),
            locks.each_ref().map(|lock| Arc::as_ptr(lock).addr()),
        );
        waiter.join().expect("nobody panics");
        drop(held);
    };
    let run = || std::thread::spawn(hold).join().expect("nobody panics");
    scheduler::simulate(1, Strategy::default(), None, hooks, run);
    progress::clear_elapsed();
}

/// Sends a number when its thread ends.
struct Farewell(Sender<u64>, u64);

impl Drop for Farewell {
    fn drop(&mut self) {
        // Ignore the error: the receiver exists until all senders are gone.
        let _ = self.0.send(self.1);
    }
}

thread_local! {
    static FAREWELL: Cell<Option<Farewell>> = const { Cell::new(None) };
}

/// Makes every call that is simulated. Its numbers depend on the schedule, the clock and the random numbers.
fn program() -> Vec<u64> {
    let begun = Instant::now();
    let shared = Arc::new(Mutex::new(Vec::new()));
    let (tx, rx) = channel();
    let threads: Vec<_> = (0..3u64)
        .map(|i| {
            let (shared, tx) = (shared.clone(), tx.clone());
            let thread = std::thread::Builder::new().name(format!("sample {i}"));
            let thread = thread.spawn(move || {
                for j in 0..10 {
                    let mut shared = shared.lock().expect("nobody panics");
                    shared.push(10 * i + j);
                    // Sleep with the lock held, so that other threads find it taken.
                    std::thread::sleep(Duration::from_millis(i));
                    drop(shared);
                    std::thread::yield_now();
                }
                FAREWELL.set(Some(Farewell(tx.clone(), i)));
                // std draws a random number in each thread at the first use of `RandomState`.
                let _ = tx.send(RandomState::new().hash_one(i));
            });
            thread.expect("a thread can be started")
        })
        .collect();
    drop(tx);
    let detached = std::thread::spawn(|| {});
    drop(detached);
    let mut seen: Vec<u64> = rx.iter().collect();
    threads
        .into_iter()
        .for_each(|thread| thread.join().expect("nobody panics"));
    std::thread::sleep(Duration::from_secs(3600));
    seen.append(&mut shared.lock().expect("nobody panics"));
    seen.push(begun.elapsed().as_nanos() as u64);
    seen.push(
        SystemTime::UNIX_EPOCH
            .elapsed()
            .map_or(0, |time| time.as_nanos() as u64),
    );
    seen
}
