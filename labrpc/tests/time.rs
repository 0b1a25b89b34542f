//! Tests of `Timer` and `Ticker`, on the virtual clock.

use crossbeam_channel::{Receiver, RecvTimeoutError, TryRecvError, bounded, never};
use labrpc::{Ticker, Timer};
use std::process::ExitCode;
use std::thread::sleep;
use std::time::{Duration, Instant};

const SECOND: Duration = Duration::from_secs(1);

fn main() -> ExitCode {
    const TESTS: &[harness::Test] = &harness::tests! {
        timer_fires_once reset_and_stop_discard_an_unread_tick ticker_keeps_its_schedule
        shutdown_closes_the_channel channel_alone_keeps_a_timer_running
        silent_channel_stays_open_until_shutdown shutdown_message_ends_a_timer_and_stays
        replaced_timers_need_one_thread_and_bounded_memory timer_without_shutdown_leaves_no_thread
        reset_does_not_wait_for_the_timers_thread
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

fn is_closed(c: &Receiver<Instant>) -> bool {
    c.try_recv() == Err(TryRecvError::Disconnected)
}

fn shutdown_closes_the_channel() {
    let (alive, shutdown) = bounded(0);
    let fired = Timer::new(0, SECOND, shutdown.clone());
    let waiting = Timer::new(0, 1000 * SECOND, shutdown.clone());
    let ticker = Ticker::new(0, 1000 * SECOND, shutdown.clone());
    let other = Timer::new(0, 1000 * SECOND, never());
    sleep(5 * SECOND);
    drop(alive);
    let late = Timer::new(0, Duration::ZERO, shutdown);
    sleep(SECOND);
    waiting.reset(Duration::ZERO);
    assert!(fired.c.try_recv().is_ok(), "the unread tick was lost");
    for c in [&fired.c, &waiting.c, &ticker.c, &late.c] {
        assert!(is_closed(c));
    }
    assert!(!is_closed(&other.c));
    assert_eq!(labrpc::running().len(), 1);
    other.stop();
}

// A closure that uses only `ticker.c` captures only that field, and the rest is dropped.
fn channel_alone_keeps_a_timer_running() {
    let (_alive, shutdown) = bounded(0);
    let start = Instant::now();
    let once = Timer::new(0, 15 * SECOND, shutdown.clone()).c;
    let ticks = Ticker::new(0, 10 * SECOND, shutdown).c;
    assert_eq!(next_tick(&ticks, start), Some(10));
    assert_eq!(next_tick(&once, start), Some(15));
    assert_eq!(next_tick(&ticks, start), Some(20));
}

fn silent_channel_stays_open_until_shutdown() {
    let (alive, shutdown) = bounded(0);
    let start = Instant::now();
    let spent = Timer::new(0, SECOND, shutdown.clone()).c;
    let timer = Timer::new(0, SECOND, shutdown);
    let stopped = timer.c.clone();
    timer.stop();
    drop(timer);
    assert_eq!(next_tick(&spent, start), Some(1));
    assert_eq!(next_tick(&spent, start), None);
    assert_eq!(next_tick(&stopped, start), None);
    drop(alive);
    sleep(SECOND);
    assert!(is_closed(&spent) && is_closed(&stopped));
    assert!(labrpc::running().is_empty());
}

fn shutdown_message_ends_a_timer_and_stays() {
    for capacity in [0, 1] {
        let (kill, shutdown) = bounded(capacity);
        let timer = Timer::new(0, 1000 * SECOND, shutdown.clone());
        let sender = kill.clone();
        labrpc::go("kill", move || assert_eq!(sender.send(()), Ok(())));
        sleep(SECOND);
        assert!(is_closed(&timer.c));
        assert_eq!(shutdown.try_recv(), Ok(()));
    }
}

fn replaced_timers_need_one_thread_and_bounded_memory() {
    let (_alive, shutdown) = bounded(0);
    let mut channels = Vec::new();
    for _ in 0..3000 {
        channels.push(Timer::new(0, SECOND, shutdown.clone()).c);
    }
    assert_eq!(labrpc::running().len(), 1);
    sleep(5 * SECOND);
    assert!(channels.iter().all(|c| c.try_recv().is_ok()));
    assert_eq!(channels.iter().filter(|c| !is_closed(c)).count(), 1000);
}

fn timer_without_shutdown_leaves_no_thread() {
    let ticks = Ticker::new(0, SECOND, never()).c;
    let timer = Timer::new(0, SECOND, never());
    sleep(5 * SECOND);
    drop((ticks, timer));
    sleep(5 * SECOND);
    assert!(labrpc::running().is_empty());
}

fn reset_does_not_wait_for_the_timers_thread() {
    let start = Instant::now();
    let timer = Timer::new(0, SECOND, never());
    sleep(5 * SECOND);
    harness::pause_server(0, 10 * SECOND);
    timer.stop();
    timer.reset(15 * SECOND);
    assert_eq!(start.elapsed().as_secs(), 5);
    assert_eq!(next_tick(&timer.c, start), Some(20));
}
