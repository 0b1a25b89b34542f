//! Go's `time.Timer` and `time.Ticker`.
//!
//! Each has a thread that waits until a tick is due, and then offers it on an unbuffered channel.
//! The same thread receives each new schedule, so no old tick can arrive after a reset or a stop.

use crate::runtime::pool::go;
use crossbeam_channel::{Receiver, Sender, at, bounded, never, select};
use std::time::{Duration, Instant};

/// Fires once, like Go's `time.Timer`. Any thread can stop or reset it.
#[derive(Debug)]
pub struct Timer {
    /// Delivers the time at which the timer fired. It closes when the timer is dropped or shut
    /// down, so an error is not a tick.
    pub c: Receiver<Instant>,
    schedules: Sender<Schedule>,
}

impl Timer {
    /// Starts a timer for server `me` that fires after `delay`. Its thread ends when the timer is
    /// dropped, or when `shutdown` closes.
    #[track_caller]
    pub fn new(me: usize, delay: Duration, shutdown: Receiver<()>) -> Timer {
        let name = format!("server {me}: timer");
        let (schedules, c) = start_thread(name, Schedule::once(delay), shutdown);
        Timer { c, schedules }
    }

    /// Discards an unread tick, and makes the timer fire after `delay`.
    pub fn reset(&self, delay: Duration) {
        let _ = self.schedules.send(Schedule::once(delay));
    }

    /// Discards an unread tick, and keeps the timer from firing until it is reset.
    pub fn stop(&self) {
        let _ = self.schedules.send(Schedule::default());
    }
}

/// Fires repeatedly, like Go's `time.Ticker`.
///
/// A slow receiver misses ticks, but does not shift the later ones. With a period of 100 ms, a
/// receiver that comes at 250 ms gets one tick at once, and the next at 300 ms.
#[derive(Debug)]
pub struct Ticker {
    /// Delivers the time of each tick. It closes when the ticker is dropped or shut down, so an
    /// error is not a tick.
    pub c: Receiver<Instant>,
    schedules: Sender<Schedule>,
}

impl Ticker {
    /// Starts a ticker for server `me` that fires every `period`. Its thread ends when the ticker
    /// is dropped, or when `shutdown` closes.
    ///
    /// # Panics
    ///
    /// Panics if `period` is zero, as Go does.
    #[track_caller]
    pub fn new(me: usize, period: Duration, shutdown: Receiver<()>) -> Ticker {
        let name = format!("server {me}: periodic timer");
        let (schedules, c) = start_thread(name, Schedule::every(period), shutdown);
        Ticker { c, schedules }
    }

    /// Discards an unread tick, and makes the ticker fire every `period` from now on.
    ///
    /// # Panics
    ///
    /// Panics if `period` is zero, as Go does.
    #[track_caller]
    pub fn reset(&self, period: Duration) {
        let _ = self.schedules.send(Schedule::every(period));
    }

    /// Discards an unread tick, and keeps the ticker from firing until it is reset.
    pub fn stop(&self) {
        let _ = self.schedules.send(Schedule::default());
    }
}

/// When to fire. The default is never.
#[derive(Default)]
struct Schedule {
    due: Option<Instant>,
    period: Option<Duration>,
}

impl Schedule {
    fn once(delay: Duration) -> Schedule {
        let due = Instant::now().checked_add(delay);
        Schedule { due, period: None }
    }

    #[track_caller]
    fn every(period: Duration) -> Schedule {
        assert!(!period.is_zero(), "a ticker's period must not be zero");
        Schedule {
            due: Instant::now().checked_add(period),
            period: Some(period),
        }
    }

    /// Moves on from the tick at `fired` to the next one that is still in the future, if any.
    fn advance(&mut self, fired: Instant) {
        self.due = self.period.and_then(|period| {
            let now = Instant::now();
            let nanos_into_period = (now - fired).as_nanos() % period.as_nanos();
            now.checked_add(period - Duration::from_nanos(nanos_into_period as u64))
        });
    }
}

/// Starts a timer's thread, and returns its channels for new schedules and for ticks.
#[track_caller]
fn start_thread(
    name: String,
    mut schedule: Schedule,
    shutdown: Receiver<()>,
) -> (Sender<Schedule>, Receiver<Instant>) {
    let (fire, c) = bounded(0);
    let (schedules, new_schedules) = bounded(0);
    go(name, move || {
        loop {
            let alarm = schedule.due.map_or_else(never, at);
            let new_schedule = select! {
                recv(shutdown) -> _ => return,
                recv(new_schedules) -> new_schedule => new_schedule,
                recv(alarm) -> fired => {
                    let fired = fired.expect("an alarm never closes");
                    select! {
                        recv(shutdown) -> _ => return,
                        recv(new_schedules) -> new_schedule => new_schedule,
                        send(fire, fired) -> _ => {
                            schedule.advance(fired);
                            continue;
                        }
                    }
                }
            };
            match new_schedule {
                Ok(new_schedule) => schedule = new_schedule,
                Err(_) => return, // The timer was dropped.
            }
        }
    });
    (schedules, c)
}
