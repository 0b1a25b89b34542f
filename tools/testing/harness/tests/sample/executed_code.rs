//! Samples for the list of the functions that ran before a failure.

use crate::{LONG_WAIT, PASSED_LINE, forgets_its_vote};
use crossbeam_channel::{Receiver, Sender, bounded};
use harness::record;
use parking_lot::Mutex;
use std::fs::File;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

const TICK: Duration = Duration::from_millis(10);

static COMMIT_INDEX: Mutex<u64> = Mutex::new(0);

/// A ticker wakes an applier, which panics. Other code runs before, after and in between.
pub fn panics_after_a_wakeup() {
    record::set_server_count(1);
    record::server_started(0);
    let (committed_tx, committed_rx) = bounded(1);
    labrpc::go("server 0: applier", move || run_applier(&committed_rx));
    labrpc::go("server 0: ticker", move || run_ticker(&committed_tx));
    labrpc::go("server 0: bystander", run_bystander);
    sleep(LONG_WAIT);
}

/// Fails a little later in each process that runs it.
pub fn panics_later_in_each_run() {
    let marker = |number: &u32| std::env::temp_dir().join(format!("run-{number}"));
    let number = (1..100).find(|number| File::create_new(marker(number)).is_ok());
    sleep(number.unwrap_or_default() * TICK);
    panics_after_a_wakeup();
}

/// Fails in a check that follows the "Passed" line. Its traced replay takes longer than the
/// simulator lets one thread block the others.
pub fn fails_late_and_replays_slowly() {
    let stdout = std::fs::read_link("/proc/self/fd/1").unwrap_or_default();
    if stdout == Path::new("/dev/null") {
        for _ in 0..13 {
            harness::unsimulated(|| sleep(Duration::from_secs(1)));
            sleep(TICK);
        }
    }
    harness::mark_passed(PASSED_LINE);
    forgets_its_vote();
}

fn run_ticker(committed: &Sender<u64>) {
    run_before_the_wait();
    sleep(TICK);
    commit(committed);
    run_after_the_wakeup();
    sleep(LONG_WAIT);
}

fn run_before_the_wait() {
    let mut index = COMMIT_INDEX.lock();
    *index += 1;
    *index *= 2;
}

fn commit(committed: &Sender<u64>) {
    let mut index = COMMIT_INDEX.lock();
    *index += 1;
    if *index > 100 {
        never_run(&mut index);
    }
    let _ = committed.send(*index);
}

fn never_run(index: &mut u64) {
    *index -= 1;
    *index /= 2;
}

fn run_after_the_wakeup() {
    let mut index = COMMIT_INDEX.lock();
    *index += 1;
    *index *= 2;
}

fn run_bystander() {
    sleep(TICK);
    let mut index = COMMIT_INDEX.lock();
    *index += 1;
    *index *= 2;
}

fn run_applier(committed: &Receiver<u64>) {
    let index = committed.recv().unwrap_or_default();
    // The other threads finish their work during this time, without a wait of this thread.
    for _ in 0..100 {
        std::thread::yield_now();
    }
    apply(index);
}

fn apply(index: u64) {
    let next_index = index + 1;
    panic!("entry {next_index} is missing");
}
