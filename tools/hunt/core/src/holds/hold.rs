//! A message or a thread that is being delayed.

use super::changes::ServerChange;
use harness::record;
use rpc_hooks::Message;
use std::time::Duration;

/// The delay of one message or thread, with the conditions that end it.
pub(super) struct Hold {
    pub(super) held: HeldItem,
    /// The server that receives or sent the message, or whose code the thread is running.
    pub(super) server: usize,
    /// The event on `server` that ends the delay early, if any.
    pub(super) awaited_change: Option<ServerChange>,
    pub(super) started_at: Duration,
    /// The longest time that the delay may last.
    pub(super) max_duration: Duration,
    /// When to release the message or thread. This moves earlier once the awaited change happens.
    pub(super) deadline: Duration,
    /// The position of this delay in the run's list of recorded actions. It is used to fill in the
    /// actual duration on release.
    pub(super) step_index: usize,
}

pub(super) enum HeldItem {
    Message(Message),
    /// The simulated thread with this ID.
    Thread(usize),
}

impl Hold {
    pub(super) fn is_thread(&self) -> bool {
        matches!(self.held, HeldItem::Thread(_))
    }

    pub(super) fn release(self) {
        // The simulator releases a thread at its deadline, even if this is called later.
        let released_at = match self.held {
            HeldItem::Message(_) => harness::elapsed(),
            HeldItem::Thread(_) => harness::elapsed().min(self.started_at + self.max_duration),
        };
        let duration = released_at - self.started_at;
        record::set_action_duration(self.step_index, duration);
        match self.held {
            HeldItem::Message(message) => message.deliver(),
            HeldItem::Thread(thread) => harness::release_thread(thread),
        }
    }
}
