//! Go's `time.Timer` and `time.Ticker`.
//!
//! A server may start thousands of timers each second, so those that have the same `shutdown` share
//! one thread, their clock. It puts each tick into a channel with room for one, as Go does.

use crate::hooks::hooks;
use crate::runtime::pool::go;
use crossbeam_channel::{Receiver, Select, Sender, TrySendError, at, bounded, never};
use parking_lot::Mutex;
use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::{Arc, LazyLock};
use std::time::{Duration, Instant};

/// How many channels a clock keeps open after their timers were dropped and can fire no more. Go
/// never closes one, but here only sending a tick would show whether anything still holds it.
const MAX_SILENT_CHANNELS: usize = 1000;

/// The running clocks. This is a static because a new timer has no other way to find its clock. It
/// is boxed for the same reason as the thread pool, and is locked before a clock's alarms.
static CLOCKS: LazyLock<Box<Mutex<Vec<Arc<Clock>>>>> = LazyLock::new(Box::default);

/// Fires once, like Go's `time.Timer`. Any thread can stop or reset it. Dropping does not stop it.
#[derive(Debug)]
pub struct Timer {
    /// Delivers the time at which the timer fired. An error is not a tick, but the timer's end.
    pub c: Receiver<Instant>,
    handle: Handle,
}

impl Timer {
    /// Starts a timer for server `me` that fires after `delay`. It ends when `shutdown` closes or
    /// has a message, and never takes that message.
    #[track_caller]
    pub fn new(me: usize, delay: Duration, shutdown: Receiver<()>) -> Timer {
        let (handle, c) = Handle::new(me, shutdown);
        handle.reset(&c, Some(delay), None);
        Timer { c, handle }
    }

    /// Discards an unread tick, and makes the timer fire after `delay`.
    pub fn reset(&self, delay: Duration) {
        self.handle.reset(&self.c, Some(delay), None);
    }

    /// Discards an unread tick, and keeps the timer from firing until it is reset.
    pub fn stop(&self) {
        self.handle.reset(&self.c, None, None);
    }
}

/// Fires repeatedly, like Go's `time.Ticker`, for as long as its `c` is held.
///
/// A slow receiver misses ticks, but does not shift the later ones. With a period of 100 ms, a
/// receiver that comes at 250 ms gets one tick at once, and the next at 300 ms.
#[derive(Debug)]
pub struct Ticker {
    /// Delivers the time of each tick. An error is not a tick, but the ticker's end.
    pub c: Receiver<Instant>,
    handle: Handle,
}

impl Ticker {
    /// Starts a ticker for server `me` that fires every `period`, and ends as a [`Timer`] does.
    /// Panics if `period` is zero, as Go does.
    #[track_caller]
    pub fn new(me: usize, period: Duration, shutdown: Receiver<()>) -> Ticker {
        let (handle, c) = Handle::new(me, shutdown);
        let ticker = Ticker { c, handle };
        ticker.reset(period);
        ticker
    }

    /// Discards an unread tick, and makes the ticker fire every `period` from now on. Panics if
    /// `period` is zero, as Go does.
    #[track_caller]
    pub fn reset(&self, period: Duration) {
        assert!(!period.is_zero(), "a ticker's period must not be zero");
        self.handle.reset(&self.c, Some(period), Some(period));
    }

    /// Discards an unread tick, and keeps the ticker from firing until it is reset.
    pub fn stop(&self) {
        self.handle.reset(&self.c, None, None);
    }
}

/// Connects a timer or a ticker to its alarm, which may outlive it.
#[derive(Debug)]
struct Handle {
    clock: Arc<Clock>,
    id: u64,
}

impl Handle {
    /// Adds an alarm that is not set, and starts its clock if necessary.
    #[track_caller]
    fn new(me: usize, shutdown: Receiver<()>) -> (Handle, Receiver<Instant>) {
        let (fire, c) = bounded(1);
        let thread_tag = hooks().thread_tag();
        let mut clocks = CLOCKS.lock();
        for clock in clocks.iter() {
            if clock.thread_tag == thread_tag && clock.shutdown.same_channel(&shutdown) {
                return (clock.add_alarm(fire), c);
            }
        }
        let (wake, wakeups) = bounded(1);
        let clock = Arc::new(Clock {
            shutdown,
            thread_tag,
            wake,
            alarms: Mutex::default(),
        });
        let handle = clock.add_alarm(fire);
        clocks.push(clock.clone());
        drop(clocks);
        go(format!("server {me}: timers"), move || clock.run(&wakeups));
        (handle, c)
    }

    fn reset(&self, c: &Receiver<Instant>, delay: Option<Duration>, period: Option<Duration>) {
        self.update(|alarm| {
            let _ = c.try_recv();
            alarm.due = delay.and_then(|delay| Instant::now().checked_add(delay));
            alarm.period = period;
        });
    }

    fn update(&self, change: impl FnOnce(&mut Alarm)) {
        self.clock.alarms.lock().update(self.id, change);
        let _ = self.clock.wake.try_send(());
    }
}

impl Drop for Handle {
    fn drop(&mut self) {
        self.update(|alarm| alarm.has_handle = false);
    }
}

#[derive(Debug)]
struct Clock {
    shutdown: Receiver<()>,
    /// Tells servers apart even if they all pass `never()`, because a test may pause one of them.
    thread_tag: usize,
    wake: Sender<()>,
    alarms: Mutex<Alarms>,
}

impl Clock {
    fn add_alarm(self: &Arc<Clock>, fire: Sender<Instant>) -> Handle {
        let mut alarms = self.alarms.lock();
        alarms.last_id += 1;
        let id = alarms.last_id;
        let alarm = Alarm {
            fire,
            due: None,
            period: None,
            has_handle: true,
        };
        alarms.by_id.insert(id, alarm);
        let clock = self.clone();
        Handle { clock, id }
    }

    /// Fires alarms until the shutdown. If that cannot come, returns once no alarm is left.
    fn run(self: &Arc<Clock>, wakeups: &Receiver<()>) {
        let mut next_alarm = never();
        loop {
            let mut select = Select::new_biased();
            let shutdown = select.recv(&self.shutdown);
            select.recv(wakeups);
            select.recv(&next_alarm);
            // Unlike `select!`, this takes no message.
            let is_shut_down = select.ready() == shutdown;
            let _ = wakeups.try_recv();
            if !is_shut_down {
                next_alarm = self.alarms.lock().fire_due().map_or_else(never, at);
            }
            let mut clocks = CLOCKS.lock();
            let mut alarms = self.alarms.lock();
            if is_shut_down || (alarms.by_id.is_empty() && self.shutdown.same_channel(&never())) {
                clocks.retain(|clock| !Arc::ptr_eq(clock, self));
                *alarms = Alarms::default();
                return;
            }
        }
    }
}

#[derive(Debug, Default)]
struct Alarms {
    last_id: u64,
    by_id: BTreeMap<u64, Alarm>,
    by_due: BTreeSet<(Instant, u64)>,
    silent: VecDeque<Sender<Instant>>,
}

#[derive(Debug)]
struct Alarm {
    fire: Sender<Instant>,
    due: Option<Instant>,
    period: Option<Duration>,
    has_handle: bool,
}

impl Alarms {
    /// Changes an alarm, unless its clock has ended. Removes it if it can never fire again.
    fn update(&mut self, id: u64, change: impl FnOnce(&mut Alarm)) {
        let Some(mut alarm) = self.by_id.remove(&id) else {
            return;
        };
        if let Some(due) = alarm.due {
            self.by_due.remove(&(due, id));
        }
        change(&mut alarm);
        self.by_due.extend(alarm.due.map(|due| (due, id)));
        if alarm.due.is_some() || alarm.has_handle {
            self.by_id.insert(id, alarm);
        } else {
            self.silent.push_front(alarm.fire);
            self.silent.truncate(MAX_SILENT_CHANNELS);
        }
    }

    /// Fires the alarms that are due, and returns when the next one will be.
    fn fire_due(&mut self) -> Option<Instant> {
        let now = Instant::now();
        loop {
            let &(due, id) = self.by_due.first()?;
            if due > now {
                return Some(due);
            }
            self.update(id, |alarm| {
                let is_held = alarm.fire.try_send(due) != Err(TrySendError::Disconnected(due));
                alarm.due = alarm.period.filter(|_| is_held).and_then(|period| {
                    let nanos_into_period = (now - due).as_nanos() % period.as_nanos();
                    now.checked_add(period - Duration::from_nanos(nanos_into_period as u64))
                });
            });
        }
    }
}
