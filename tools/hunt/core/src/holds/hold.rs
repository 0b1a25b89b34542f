//! A message or a thread that is being held.

use super::changes::Change;
use harness::record;
use labrpc::Message;
use std::time::Duration;

pub(super) struct Hold {
    pub(super) held: Held,
    /// The server that receives or sent the message, or whose code the thread is running.
    pub(super) server: usize,
    /// The change that ends the hold early.
    pub(super) awaited: Option<Change>,
    pub(super) since: Duration,
    /// The longest time that the hold may last.
    pub(super) limit: Duration,
    /// When to release it. The awaited change makes this earlier.
    pub(super) deadline: Duration,
    /// The index of the hold's step in the recording.
    pub(super) step_index: usize,
}

pub(super) enum Held {
    Message(Message),
    /// The simulated thread with this ID.
    Thread(usize),
}

impl Hold {
    pub(super) fn is_thread(&self) -> bool {
        matches!(self.held, Held::Thread(_))
    }

    pub(super) fn release(self) {
        // The simulator releases a thread at its deadline, even if this is called later.
        let released_at = match self.held {
            Held::Message(_) => harness::elapsed(),
            Held::Thread(_) => harness::elapsed().min(self.since + self.limit),
        };
        let duration = released_at - self.since;
        record::set_action_duration(self.step_index, duration);
        match self.held {
            Held::Message(message) => message.deliver(),
            Held::Thread(thread) => harness::release_thread(thread),
        }
    }
}
