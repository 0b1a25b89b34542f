//! Tests of `Timer` and `Ticker`, on the virtual clock.

use crossbeam_channel::{Receiver, RecvTimeoutError, bounded, never};
use labrpc::{Ticker, Timer};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

const SECOND: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    const TESTS: &[harness::Test] = &harness::tests! {
        timer_fires_once reset_and_stop_discard_an_unread_tick ticker_keeps_its_schedule
        shutdown_and_drop_close_the_channel
    };
    harness::run_simulated(TESTS)
}

/// Waits for a tick, and returns the whole seconds since `start`. Returns `None` after 20 s.
fn next_tick(c: &Receiver<Instant>, start: Instant) -> Option<u64> {
    match c.recv_timeout(20 * SECOND) {
        Ok(_) => Some(start.elapsed().as_secs()),
        Err(RecvTimeoutError::Timeout) => None,
        Err(RecvTimeoutError::Disconnected) => panic!("the channel closed"),
    }
}

fn timer_fires_once() {
    let start = Instant::now();
    let timer = Timer::new(0, 10 * SECOND, never());
    assert_eq!(next_tick(&timer.c, start), Some(10));
    assert_eq!(next_tick(&timer.c, start), None);
    timer.reset(Duration::MAX);
    assert_eq!(next_tick(&timer.c, start), None);
}

fn reset_and_stop_discard_an_unread_tick() {
    let start = Instant::now();
    let timer = Timer::new(0, SECOND, never());
    sleep(5 * SECOND);
    timer.reset(10 * SECOND);
    assert_eq!(next_tick(&timer.c, start), Some(15));
    timer.reset(SECOND);
    sleep(5 * SECOND);
    timer.stop();
    assert_eq!(next_tick(&timer.c, start), None);
}

fn ticker_keeps_its_schedule() {
    let start = Instant::now();
    let ticker = Ticker::new(0, 10 * SECOND, never());
    sleep(35 * SECOND);
    assert!(ticker.c.try_recv().is_ok());
    assert_eq!(next_tick(&ticker.c, start), Some(40));
    assert_eq!(next_tick(&ticker.c, start), Some(50));
    sleep(15 * SECOND);
    ticker.reset(3 * SECOND);
    assert_eq!(next_tick(&ticker.c, start), Some(68));
    assert_eq!(next_tick(&ticker.c, start), Some(71));
    ticker.stop();
    assert_eq!(next_tick(&ticker.c, start), None);
}

fn shutdown_and_drop_close_the_channel() {
    // The first timer has an unread tick, and the second is still waiting.
    for delay in [SECOND, 1000 * SECOND] {
        let (alive, shutdown) = bounded(0);
        let timer = Timer::new(0, delay, shutdown);
        let ticker = Ticker::new(0, delay, never());
        let ticks = ticker.c.clone();
        sleep(5 * SECOND);
        drop((alive, ticker));
        sleep(SECOND);
        assert_eq!(
            timer.c.recv_timeout(SECOND),
            Err(RecvTimeoutError::Disconnected)
        );
        assert_eq!(
            ticks.recv_timeout(SECOND),
            Err(RecvTimeoutError::Disconnected)
        );
        timer.reset(SECOND); // This must not block.
        assert!(labrpc::running().is_empty());
    }
}
