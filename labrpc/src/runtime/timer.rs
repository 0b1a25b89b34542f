//! A timer thread that runs delayed events, and polls long-running operations to see whether they
//! should be aborted.
//!
//! The timer knows nothing about RPCs. It works through the [`PendingOperation`] trait.
//!
//! Lock order: the timer's queue comes before any lock that [`PendingOperation::needs_polling`] or
//! [`PendingOperation::should_abort`] takes. The queue is unlocked while an event is handled or an
//! operation is aborted. An operation may be dropped while the queue is locked.

use parking_lot::{Condvar, Mutex, MutexGuard};
use std::cmp::{Ordering, Reverse};
use std::collections::{BinaryHeap, VecDeque};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// An operation, such as an RPC, that a [`Timer`] can deliver events to and poll.
pub(crate) trait PendingOperation {
    /// The type of event that can be scheduled for the operation.
    type Event;

    /// The time between two polls of the same operation.
    const POLL_INTERVAL: Duration;

    /// Handles an event that is due. It runs on the timer thread and must not block.
    fn handle_event(self: Arc<Self>, event: Self::Event);

    /// Returns whether the timer should keep polling the operation.
    fn needs_polling(&self) -> bool;

    /// Returns whether the operation can no longer succeed. The timer calls this on each poll.
    fn should_abort(&self) -> bool;

    /// Fails the operation. It runs on the timer thread and must not block.
    fn abort(&self);

    /// Fails an operation that came after the timer had stopped. It runs on the thread that
    /// submitted the operation.
    fn reject(&self);
}

/// A queue of delayed events and periodic polls, served by the thread that calls [`Timer::run`].
pub(crate) struct Timer<P: PendingOperation> {
    queue: Mutex<TimerQueue<P>>,
    wakeup: Condvar,
}

struct TimerQueue<P: PendingOperation> {
    events: BinaryHeap<Reverse<ScheduledEvent<P>>>,
    /// The operations to poll, ordered by the time of their next poll. All operations have the
    /// same poll interval, so new entries go to the back. An operation that no longer needs
    /// polling is dropped when it reaches the front.
    polls: VecDeque<ScheduledPoll<P>>,
    next_sequence_number: u64,
    is_stopped: bool,
    /// When the timer thread will wake up by itself, or `None` if it sleeps until it is notified.
    asleep_until: Option<Instant>,
}

struct ScheduledEvent<P: PendingOperation> {
    due: Instant,
    /// Breaks ties, so that events that are due at the same time run in the order of scheduling.
    sequence_number: u64,
    operation: Arc<P>,
    event: P::Event,
}

struct ScheduledPoll<P> {
    due: Instant,
    operation: Arc<P>,
}

enum PollOutcome<P> {
    /// This operation must be aborted.
    Abort(Arc<P>),
    /// An operation was polled and can still succeed, so its next poll has been scheduled.
    Rescheduled,
    NothingDue,
}

impl<P: PendingOperation> Timer<P> {
    pub(crate) fn new() -> Timer<P> {
        let queue = TimerQueue {
            events: BinaryHeap::new(),
            polls: VecDeque::new(),
            next_sequence_number: 0,
            is_stopped: false,
            asleep_until: None,
        };
        Timer {
            queue: Mutex::new(queue),
            wakeup: Condvar::new(),
        }
    }

    /// Delivers `event` to `operation` after `delay`. If the timer has stopped, rejects the
    /// operation instead.
    pub(crate) fn schedule(&self, delay: Duration, operation: Arc<P>, event: P::Event) {
        let mut queue = self.queue.lock();
        if queue.is_stopped {
            drop(queue);
            operation.reject();
            return;
        }
        let due = Instant::now() + delay;
        let sequence_number = queue.next_sequence_number;
        queue.next_sequence_number += 1;
        queue.events.push(Reverse(ScheduledEvent {
            due,
            sequence_number,
            operation,
            event,
        }));
        self.ensure_awake_by(&queue, due);
    }

    /// Polls `operation` periodically for as long as it needs polling. If the timer has stopped,
    /// rejects the operation instead and returns `false`.
    pub(crate) fn start_polling(&self, operation: &Arc<P>) -> bool {
        let mut queue = self.queue.lock();
        if queue.is_stopped {
            drop(queue);
            operation.reject();
            return false;
        }
        let due = Instant::now() + P::POLL_INTERVAL;
        queue.polls.push_back(ScheduledPoll {
            due,
            operation: operation.clone(),
        });
        self.ensure_awake_by(&queue, due);
        true
    }

    /// Wakes the timer thread if it would otherwise sleep past `due`.
    fn ensure_awake_by(&self, queue: &TimerQueue<P>, due: Instant) {
        if queue.asleep_until.is_none_or(|until| due < until) {
            self.wakeup.notify_one();
        }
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
            if let Some(ScheduledEvent {
                operation, event, ..
            }) = queue.pop_due_event(now)
            {
                MutexGuard::unlocked(&mut queue, || operation.handle_event(event));
                continue;
            }
            match queue.poll_next_operation(now) {
                PollOutcome::Abort(operation) => {
                    MutexGuard::unlocked(&mut queue, || operation.abort());
                }
                PollOutcome::Rescheduled => {}
                PollOutcome::NothingDue => self.sleep_until_due(&mut queue),
            }
        }

        let events = std::mem::take(&mut queue.events);
        let polls = std::mem::take(&mut queue.polls);
        drop(queue);
        for Reverse(scheduled) in events {
            scheduled.operation.abort();
        }
        for poll in polls {
            poll.operation.abort();
        }
    }

    fn sleep_until_due(&self, queue: &mut MutexGuard<'_, TimerQueue<P>>) {
        queue.asleep_until = queue.next_deadline();
        match queue.asleep_until {
            Some(deadline) => {
                self.wakeup.wait_until(queue, deadline);
            }
            None => self.wakeup.wait(queue),
        }
        // New work is never due in the past, so this suppresses notifications while the thread is
        // awake. It checks the queue again before it sleeps.
        queue.asleep_until = Some(Instant::now());
    }
}

impl<P: PendingOperation> TimerQueue<P> {
    /// Returns the time at which the next event or poll is due.
    fn next_deadline(&self) -> Option<Instant> {
        let next_event = self.events.peek().map(|Reverse(event)| event.due);
        let next_poll = self.polls.front().map(|poll| poll.due);
        [next_event, next_poll].into_iter().flatten().min()
    }

    fn pop_due_event(&mut self, now: Instant) -> Option<ScheduledEvent<P>> {
        let Reverse(next) = self.events.peek()?;
        if next.due > now {
            return None;
        }
        self.events.pop().map(|Reverse(event)| event)
    }

    /// Drops operations that no longer need polling from the front of the queue, and then polls the
    /// first remaining one if it is due.
    fn poll_next_operation(&mut self, now: Instant) -> PollOutcome<P> {
        while let Some(mut poll) = self.polls.pop_front() {
            if !poll.operation.needs_polling() {
                continue;
            }
            if poll.due > now {
                self.polls.push_front(poll);
                return PollOutcome::NothingDue;
            }
            if poll.operation.should_abort() {
                return PollOutcome::Abort(poll.operation);
            }
            poll.due += P::POLL_INTERVAL;
            self.polls.push_back(poll);
            return PollOutcome::Rescheduled;
        }
        PollOutcome::NothingDue
    }
}

impl<P: PendingOperation> ScheduledEvent<P> {
    fn due_time_and_sequence_number(&self) -> (Instant, u64) {
        (self.due, self.sequence_number)
    }
}

impl<P: PendingOperation> PartialEq for ScheduledEvent<P> {
    fn eq(&self, other: &Self) -> bool {
        self.due_time_and_sequence_number() == other.due_time_and_sequence_number()
    }
}

impl<P: PendingOperation> Eq for ScheduledEvent<P> {}

impl<P: PendingOperation> PartialOrd for ScheduledEvent<P> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl<P: PendingOperation> Ord for ScheduledEvent<P> {
    fn cmp(&self, other: &Self) -> Ordering {
        self.due_time_and_sequence_number()
            .cmp(&other.due_time_and_sequence_number())
    }
}
