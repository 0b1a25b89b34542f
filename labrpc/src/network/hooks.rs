//! The methods of [`Network`] with which a test watches and intercepts messages. The Go lab has
//! none of them.

use super::Network;
use crate::hooks::faults::{Departure, Fate};
use crate::hooks::message::Message;
use std::sync::atomic::Ordering;

impl Network {
    /// Returns the total size of the encoded arguments of all RPCs sent on this network, including
    /// lost ones. Replies are not counted.
    pub fn get_request_bytes(&self) -> usize {
        self.wiring()
            .endpoints
            .values()
            .map(|endpoint| endpoint.sent_bytes.load(Ordering::Relaxed))
            .sum()
    }

    /// Returns the number of RPCs sent through this endpoint, including lost ones.
    ///
    /// # Panics
    ///
    /// Panics if there is no such endpoint.
    pub fn get_sent_count(&self, end: impl ToString) -> usize {
        self.endpoint(&end.to_string())
            .sent_count
            .load(Ordering::Relaxed)
    }

    /// Registers a hook that is called on the sender's thread just after each message is sent.
    ///
    /// The hook must not block. It may disable endpoints and delete servers. Doing so does not stop
    /// the message, which is already in flight.
    pub fn on_departure(&self, hook: impl Fn(Departure<'_>) + Send + Sync + 'static) {
        self.state.departure_hook.set(hook);
    }

    /// Installs a callback that decides whether to deliver, drop or delay each message.
    ///
    /// `decide` is called just before a message is sent, unless the network is going to lose the
    /// message anyway. Its arguments are the name of the caller's endpoint and whether the message
    /// is a reply. It must not block.
    ///
    /// The callback cannot be replaced. Later calls of this method have no effect.
    pub fn decide_fates(&self, decide: impl Fn(&str, bool) -> Fate + Send + Sync + 'static) {
        // This fails only if a callback is already installed.
        let _ = self.state.callbacks.decide_fates.set(Box::new(decide));
    }

    /// Installs a callback that decides whether to deliver, drop or delay each message at the
    /// moment when it would arrive. Unlike with [`Network::decide_fates`], the run is unchanged
    /// until that moment. If `decide` delays a message, it is called again when the delay is over.
    ///
    /// The third argument of `decide` is the RPC's ID, which
    /// [`Observer::sends`](crate::Observer::sends) returned. Messages without such an ID, or
    /// without any latency, are not passed to it. Here, [`Fate::GivenUp`] delays a message but does
    /// not fail the call.
    pub fn decide_arrivals(
        &self,
        decide: impl Fn(&str, bool, u64) -> Fate + Send + Sync + 'static,
    ) {
        // This fails only if a callback is already installed.
        let _ = self.state.callbacks.decide_arrivals.set(Box::new(decide));
    }

    /// Passes each message to `tap`, along with the name of its RPC's method, instead of delivering
    /// it. This applies only to messages that have a latency and that the network does not lose.
    ///
    /// `tap` runs on the sender's thread and must not block. Later calls of this method have no
    /// effect.
    pub fn tap(&self, tap: impl Fn(Message, &str) + Send + Sync + 'static) {
        // This fails only if a callback is already installed.
        let _ = self.state.callbacks.tap.set(Box::new(tap));
    }
}
