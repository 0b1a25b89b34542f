//! A startup self-test that checks whether the simulator works in this program. It runs before the
//! simulation and takes a few milliseconds.

use super::address_space::{self, ARENA_RANGE, STACKS_RANGE};
use super::interpose::{INTERPOSED_FUNCTIONS, InterposedFunction};
use super::lock_owners::PROBE_LOCK_COUNT;
use super::scheduler::{inspection, lifecycle};
use super::{progress, thread};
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

/// Reports that the self-test failed, with any advice that the hooks have.
pub(crate) fn fail_self_test(hooks: Hooks, reason: &str) -> ! {
    match (hooks.self_test_note)() {
        Some(note) => (hooks.fail)(&format!("simulation: {reason}\n{note}")),
        None => (hooks.fail)(&format!("simulation: {reason}")),
    }
}

/// Checks that each interposed libc symbol resolves to the simulator's definition.
pub(crate) fn check_interposed_symbols(hooks: Hooks) {
    for function in INTERPOSED_FUNCTIONS {
        let name = CString::new(function.name).expect("function names contain no NUL bytes");
        // SAFETY: the name is a valid C string.
        let resolved = unsafe { libc::dlsym(libc::RTLD_DEFAULT, name.as_ptr()) };
        if resolved as usize != (function.address)() {
            let reason = format!(
                "the program does not use the simulator's version of {}.\n\
                 Do not link it statically or with -C prefer-dynamic.",
                function.name
            );
            fail_self_test(hooks, &reason);
        }
    }
}

/// Checks that memory can be mapped at the simulator's fixed addresses.
pub(crate) fn check_address_space(hooks: Hooks) {
    if !address_space::can_map_fixed_ranges() {
        let reason = format!(
            "cannot map memory at the fixed addresses {:#x} to {:#x}.\n\
             Either `ulimit -v` is too low, another mapping is in the way, or this kernel's \
             virtual\naddresses have fewer than {} bits.",
            STACKS_RANGE.start,
            ARENA_RANGE.end,
            usize::BITS - ARENA_RANGE.end.leading_zeros()
        );
        fail_self_test(hooks, &reason);
    }
}

/// Simulates a sample program twice. Checks that the simulator intercepts all of its calls, and
/// that the two runs are identical.
pub(crate) fn check_determinism(hooks: Hooks) {
    let call_counts =
        || INTERPOSED_FUNCTIONS.map(|function| function.call_count.load(Ordering::Relaxed));
    let counts_before = call_counts();
    let first_run = simulate_self_test_program(hooks);
    let counts_after = call_counts();
    let was_called = |i: usize| counts_after[i] > counts_before[i];

    // Depending on its version, std sleeps with either `nanosleep` or `clock_nanosleep`.
    let is_sleep = |function: &InterposedFunction| function.name.ends_with("nanosleep");
    let has_slept =
        (0..INTERPOSED_FUNCTIONS.len()).any(|i| was_called(i) && is_sleep(INTERPOSED_FUNCTIONS[i]));
    for (i, function) in INTERPOSED_FUNCTIONS.iter().enumerate() {
        let is_required = function.is_simulated && !(has_slept && is_sleep(function));
        if is_required && !was_called(i) {
            let reason = format!(
                "the self-test expected std to call {}, but it did not",
                function.name
            );
            fail_self_test(hooks, &reason);
        }
    }

    let second_run = simulate_self_test_program(hooks);
    if first_run != second_run {
        let reason = format!(
            "two runs of the self-test with the same seed diverged:\n{first_run:?}\n{second_run:?}"
        );
        fail_self_test(hooks, &reason);
    }
}

/// Simulates [`self_test_program`], and returns the simulation's outcome and the program's output.
fn simulate_self_test_program(hooks: Hooks) -> (Outcome, Vec<u64>) {
    let mut output = Vec::new();
    let outcome = lifecycle::simulate(1, Strategy::default(), None, hooks, || {
        output = self_test_program();
    });
    progress::clear_elapsed();
    (outcome, output)
}

/// Finds out where parking_lot stores each thread's lock state, by simulating a thread that holds
/// several locks while another thread waits for the first of them.
pub(crate) fn probe_parking_lot_tls(hooks: Hooks) {
    const PROBE_DELAY: Duration = Duration::from_millis(1);
    let hold_locks = || {
        let locks: [_; PROBE_LOCK_COUNT] =
            std::array::from_fn(|_| Arc::new(parking_lot::Mutex::new(())));
        let guards = locks.each_ref().map(|lock| lock.lock());
        let contended_lock = locks[0].clone();
        // The waiter must time out instead of being woken. Whenever parking_lot wakes a waiter, it
        // updates a random fairness timer, and that state would leak into the real simulation.
        let waiter = std::thread::spawn(move || drop(contended_lock.try_lock_for(2 * PROBE_DELAY)));
        std::thread::sleep(PROBE_DELAY);
        inspection::probe_parking_lot_tls(
            thread::current_if_intercepted().expect("this thread is simulated"),
            locks.each_ref().map(|lock| Arc::as_ptr(lock).addr()),
        );
        waiter.join().expect("the waiter does not panic");
        drop(guards);
    };
    lifecycle::simulate(1, Strategy::default(), None, hooks, || {
        std::thread::spawn(hold_locks)
            .join()
            .expect("the lock holder does not panic");
    });
    progress::clear_elapsed();
}

/// Sends a value when it is dropped. The sample program uses it to test thread-local destructors.
struct SendOnDrop {
    sender: Sender<u64>,
    value: u64,
}

impl Drop for SendOnDrop {
    fn drop(&mut self) {
        // Sending cannot fail, because the receiver outlives all senders.
        let _ = self.sender.send(self.value);
    }
}

thread_local! {
    static SEND_AT_THREAD_EXIT: Cell<Option<SendOnDrop>> = const { Cell::new(None) };
}

/// Exercises every simulated libc function. Returns values that depend on the schedule, the clocks
/// and the random numbers.
fn self_test_program() -> Vec<u64> {
    let started = Instant::now();
    let shared = Arc::new(Mutex::new(Vec::new()));
    let (tx, rx) = channel();
    let spawn_worker = |i: u64| {
        let shared = shared.clone();
        let tx = tx.clone();
        let builder = std::thread::Builder::new().name(format!("sample {i}"));
        let worker = builder.spawn(move || {
            for j in 0..10 {
                let mut values = shared.lock().expect("no sample thread panics");
                values.push(10 * i + j);
                // Sleep while holding the lock, so that other threads have to wait for it.
                std::thread::sleep(Duration::from_millis(i));
                drop(values);
                std::thread::yield_now();
            }
            SEND_AT_THREAD_EXIT.set(Some(SendOnDrop {
                sender: tx.clone(),
                value: i,
            }));
            // The first use of `RandomState` in each thread calls `getrandom`.
            let _ = tx.send(RandomState::new().hash_one(i));
        });
        worker.expect("failed to spawn a sample thread")
    };
    let workers: Vec<_> = (0..3).map(spawn_worker).collect();
    drop(tx);
    let detached = std::thread::spawn(|| {});
    drop(detached);
    let mut output: Vec<u64> = rx.iter().collect();
    for worker in workers {
        worker.join().expect("no sample thread panics");
    }
    std::thread::sleep(Duration::from_secs(3600));
    output.append(&mut shared.lock().expect("no sample thread panics"));
    output.push(started.elapsed().as_nanos() as u64);
    let unix_time = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default();
    output.push(unix_time.as_nanos() as u64);
    output
}
