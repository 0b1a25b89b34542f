//! Samples with a deadlock, for each moment at which a test in real time looks for one.

use super::LONG_WAIT;
use harness::record::{self, OpKind};
use parking_lot::Mutex;
use std::thread::sleep;
use std::time::Duration;

static LOCK: Mutex<()> = Mutex::new(());

/// Starts a thread that takes [`LOCK`] twice, and waits until it has had time to block.
fn lock_twice() {
    labrpc::go("server 0: locker", || {
        let _first = LOCK.lock();
        let _second = LOCK.lock();
    });
    while !LOCK.is_locked() {
        sleep(Duration::from_millis(1));
    }
    sleep(Duration::from_secs(1));
}

pub fn blocks_get_state() {
    lock_twice();
    record::set_server_count(1);
    harness::set_state_probe(|_| {
        drop(LOCK.lock());
        None
    });
    sleep(LONG_WAIT);
}

pub fn blocks_a_clerk() {
    let _operation = harness::begin_operation("client 1", OpKind::Get("x".to_string()));
    lock_twice();
    sleep(LONG_WAIT);
}

pub fn survives_a_lock_cycle() {
    lock_twice();
}
