//! A network's timer, which runs delayed events, and polls long-running operations to see whether
//! they should be aborted.

use crate::hooks::DueTime;
use parking_lot::{Condvar, Mutex, MutexGuard};
use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time between two polls of the same operation.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// An operation, such as an RPC, that a [`Timer`] can deliver events to and poll. No method may
/// block. The timer's queue is locked during the two predicates, and maybe during a drop.
pub(crate) trait Operation {
    type Event;

    fn handle_event(self: Arc<Self>, event: Self::Event);
    fn needs_polling(&self) -> bool;
    fn should_abort(&self) -> bool;
    fn abort(&self);
}

/// A queue of delayed events and periodic polls, served by the thread that calls [`Timer::run`].
pub(crate) struct Timer<P: Operation> {
    queue: Mutex<Queue<P>>,
    wakeup: Condvar,
}

struct Queue<P: Operation> {
    /// The events, by when they are due. The sequence number breaks ties.
    events: BTreeMap<(Instant, u64), (Arc<P>, P::Event)>,
    next_sequence_number: u64,
    /// The operations to poll, by when they are due. All have the same interval, so new entries go
    /// to the back.
    polls: VecDeque<(Instant, Arc<P>)>,
    is_stopped: bool,
    /// When the timer thread will wake up by itself, or `None` if it sleeps until it is notified.
    asleep_until: Option<Instant>,
}

impl<P: Operation> Default for Timer<P> {
    fn default() -> Timer<P> {
        let queue = Mutex::new(Queue {
            events: BTreeMap::new(),
            next_sequence_number: 0,
            polls: VecDeque::new(),
            is_stopped: false,
            asleep_until: None,
        });
        let wakeup = Condvar::new();
        Timer { queue, wakeup }
    }
}

impl<P: Operation> Timer<P> {
    /// Delivers `event` to `operation` after `delay`. Returns `false` if the timer has stopped.
    pub(crate) fn schedule(&self, delay: Duration, operation: &Arc<P>, event: P::Event) -> bool {
        self.enqueue(delay, |queue, due| {
            let key = (due, queue.next_sequence_number);
            queue.next_sequence_number += 1;
            queue.events.insert(key, (operation.clone(), event));
        })
    }

    /// Polls `operation` for as long as it needs polling. Returns `false` if the timer has stopped.
    pub(crate) fn start_polling(&self, operation: &Arc<P>) -> bool {
        self.enqueue(POLL_INTERVAL, |queue, due| {
            queue.polls.push_back((due, operation.clone()));
        })
    }

    fn enqueue(&self, delay: Duration, insert: impl FnOnce(&mut Queue<P>, Instant)) -> bool {
        let mut queue = self.queue.lock();
        if queue.is_stopped {
            return false;
        }
        let due = Instant::now() + delay;
        insert(&mut queue, due);
        if queue.asleep_until.is_none_or(|until| due < until) {
            self.wakeup.notify_one();
        }
        true
    }

    /// Makes [`Timer::run`] abort all pending operations and return.
    pub(crate) fn stop(&self) {
        self.queue.lock().is_stopped = true;
        self.wakeup.notify_one();
    }

    /// Runs events and polls as they become due, until the timer is stopped.
    pub(crate) fn run(&self) {
        let mut queue = self.queue.lock();
        while !queue.is_stopped {
            let now = Instant::now();
            if let Some((operation, event)) = queue.pop_due_event(now) {
                MutexGuard::unlocked(&mut queue, || operation.handle_event(event));
            } else if let Some((due, operation)) = queue.pop_due_poll(now) {
                if operation.should_abort() {
                    MutexGuard::unlocked(&mut queue, || operation.abort());
                } else {
                    queue.polls.push_back((due + POLL_INTERVAL, operation));
                }
            } else {
                self.sleep_until_due(&mut queue);
            }
        }

        let events = std::mem::take(&mut queue.events);
        let polls = std::mem::take(&mut queue.polls);
        drop(queue);
        for (operation, _) in events.into_values() {
            operation.abort();
        }
        for (_, operation) in polls {
            operation.abort();
        }
    }

    fn sleep_until_due(&self, queue: &mut MutexGuard<'_, Queue<P>>) {
        let next_event = queue.events.first_key_value().map(|((due, _), _)| *due);
        let next_poll = queue.polls.front().map(|(due, _)| *due);
        queue.asleep_until = next_event.into_iter().chain(next_poll).min();
        match queue.asleep_until {
            Some(deadline) => {
                self.wakeup.wait_until(queue, deadline);
                DueTime::at(deadline).report_delay();
            }
            None => self.wakeup.wait(queue),
        }
        // New work is never due in the past, so this suppresses notifications while the thread is
        // awake. It checks the queue again before it sleeps.
        queue.asleep_until = Some(Instant::now());
    }
}

impl<P: Operation> Queue<P> {
    fn pop_due_event(&mut self, now: Instant) -> Option<(Arc<P>, P::Event)> {
        let first = self.events.first_entry()?;
        let (due, _) = *first.key();
        (due <= now).then(|| first.remove())
    }

    /// Skips the operations that no longer need polling, and removes the next one if it is due.
    fn pop_due_poll(&mut self, now: Instant) -> Option<(Instant, Arc<P>)> {
        loop {
            let (due, operation) = self.polls.front()?;
            if operation.needs_polling() {
                return if *due <= now {
                    self.polls.pop_front()
                } else {
                    None
                };
            }
            self.polls.pop_front();
        }
    }
}
