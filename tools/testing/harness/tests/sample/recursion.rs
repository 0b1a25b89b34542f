//! Samples that need much stack or memory.

use super::recurse;
use harness::record;
use std::hint::black_box;

fn use_stack(kib: usize) {
    let frame = [0_u8; 1024];
    if kib > 0 {
        use_stack(kib - 1);
    }
    black_box(&frame);
}

/// Every thread uses twice std's default stack, and those that may run a clerk use far more.
/// On Arm, a simulated thread has only 2 MiB (see docs/differences.md).
pub fn recurses_deeply() {
    let is_scarce = cfg!(target_arch = "aarch64") && sim::is_simulated();
    let clerk_kib = if is_scarce { 1 << 10 } else { 16 << 10 };
    let other_kib = if is_scarce { 1 << 10 } else { 4 << 10 };
    use_stack(clerk_kib);
    harness::spawn_client("client", move || use_stack(clerk_kib)).wait();
    let thread = std::thread::spawn(move || use_stack(other_kib));
    thread.join().expect("it does not panic");
    harness::spawn("pool thread", move || use_stack(other_kib)).wait();
}

/// A server's thread must not inherit the deep stack of a client that has finished.
pub fn recurses_deeply_outside_a_client() {
    harness::spawn_client("client", || ()).wait();
    harness::spawn("pool thread", || use_stack(16 << 10)).wait();
}

pub fn reserves_much_memory() {
    let _reserved = black_box(Vec::<u8>::with_capacity(400 << 20));
    std::thread::sleep(std::time::Duration::from_millis(200));
}

pub fn uses_much_memory() {
    let _used = black_box(vec![1_u8; 400 << 20]);
    // Only real time lets the parent measure the memory.
    sim::unsimulated(|| std::thread::sleep(std::time::Duration::from_secs(20)));
}

/// A recursive handler does this, because the leader calls it on all followers at once.
pub fn overflows_on_many_threads() {
    for _ in 0..4 {
        std::thread::spawn(|| recurse(u64::MAX));
    }
    std::thread::sleep(std::time::Duration::from_secs(60));
}

/// Fails as a result of an overflow. Backtraces are blocked until then, so the report of the
/// overflow is as slow as on an overloaded machine.
pub fn fails_after_an_overflow() {
    backtrace::trace(|_| {
        std::thread::spawn(|| recurse(u64::MAX));
        std::thread::sleep(std::time::Duration::from_secs(5));
        false
    });
    harness::fail("the thread did not answer");
}

pub fn overflows_while_recording() {
    record::with_rpcs(|_, _| record::with_cluster_events(|_| recurse(u64::MAX)));
}

/// Stands in for the harness when it reports a stack overflow. It pauses twelve times, like a
/// thread that has to wait for a core or a lock.
pub fn report_overflow(pause_seconds: u64) -> ! {
    sim::catch_stack_overflows(|| ());
    std::thread::spawn(|| recurse(u64::MAX));
    while sim::stack_overflow_backtrace().is_none() {
        std::thread::yield_now();
    }
    for _ in 0..12 {
        std::thread::sleep(std::time::Duration::from_secs(pause_seconds));
    }
    println!("the report is complete");
    // An ordinary exit would wait for a lock of std's that the other thread holds.
    sim::os::exit_at_once(0)
}
