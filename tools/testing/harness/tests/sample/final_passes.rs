//! Samples in which something goes wrong after the test has passed its checks.

use super::{LONG_WAIT, PASSED_LINE, recurse};
use harness::ServerThreads;
use parking_lot::Mutex;
use std::thread::sleep;
use std::time::Duration;

/// Passes, and then waits while a thread of a killed server runs `f`.
fn pass_and_run(wait: Duration, f: fn()) {
    harness::mark_passed(PASSED_LINE);
    labrpc::go("server 0: leftover", f);
    sleep(wait);
}

pub fn overflows_after_its_pass() {
    pass_and_run(LONG_WAIT, || _ = recurse(u64::MAX));
}

pub fn exits_after_its_pass() {
    pass_and_run(LONG_WAIT, || std::process::exit(1));
}

pub fn deadlocks_after_its_pass() {
    pass_and_run(Duration::from_secs(2), || {
        let state = Mutex::new(());
        let _guards = [state.lock(), state.lock()];
    });
}

fn begin_second_phase() {
    harness::mark_passed(PASSED_LINE);
    harness::begin_test("Test: second phase");
}

pub fn exits_in_its_second_phase() {
    begin_second_phase();
    std::process::exit(0);
}

pub fn panics_in_its_second_phase() {
    begin_second_phase();
    for number in 0..2000 {
        eprintln!("line {number} of the second phase");
    }
    labrpc::go("server 0: applier", || panic!("apply error"));
    sleep(LONG_WAIT);
}

pub fn has_a_leftover_in_its_second_phase() {
    let killed = ServerThreads::register();
    killed.mark_killed();
    begin_second_phase();
    let (sender, has_started) = crossbeam_channel::bounded(0);
    killed.enter(|| {
        labrpc::go("server 0: applier", move || {
            let _ = sender.send(());
            panic!("the channel is closed");
        });
    });
    let _ = has_started.recv();
    sleep(Duration::from_secs(1));
}
