//! Samples that recurse deeply, or without end.

use super::recurse;
use harness::record;
use std::hint::black_box;

/// Uses at least 16 MiB of stack, which is eight times std's default.
fn use_much_stack() {
    fn descend(kib: usize) {
        let frame = [0_u8; 1024];
        if kib > 0 {
            descend(kib - 1);
        }
        black_box(&frame);
    }
    descend(16 << 10);
}

pub fn recurses_deeply() {
    use_much_stack();
    let thread = std::thread::spawn(use_much_stack);
    thread.join().expect("it does not panic");
    harness::spawn("pool thread", use_much_stack).wait();
}

pub fn overflows_while_recording() {
    record::with_rpcs(|_, _| record::with_cluster_events(|_| recurse(u64::MAX)));
}
