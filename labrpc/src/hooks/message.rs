//! A message on its way, which waits in the timer's queue or in the hands of a test.

use labgob::TypedBytes;
use std::sync::Arc;
use std::time::Duration;

/// What arrives when a delay is over.
pub(crate) enum Arrival {
    /// The request reaches its server. It is boxed to keep the entries of the timer's heap small.
    Request(Box<DelayedRequest>),
    /// The call completes with this reply, or fails if there is none.
    Reply(Option<TypedBytes>),
}

pub(crate) struct DelayedRequest {
    pub(crate) svc_meth: Arc<str>,
    pub(crate) args: TypedBytes,
}

/// The RPC to which a [`Message`] belongs.
pub(crate) trait HeldCall: Send + Sync {
    fn endpoint_name(&self) -> &str;

    fn time_out(self: Arc<Self>);

    /// Lets the message arrive after `delay`.
    fn release(self: Arc<Self>, delay: Duration, arrival: Arrival);
}

/// A request or a reply in flight. See [`Network::tap`](crate::Network::tap).
///
/// It arrives only after [`Message::deliver`] is called. Dropping it loses it.
pub struct Message {
    call: Arc<dyn HeldCall>,
    arrival: Arrival,
    /// The message's latency on the network.
    delay: Duration,
}

impl Message {
    pub(crate) fn new(call: Arc<dyn HeldCall>, arrival: Arrival, delay: Duration) -> Message {
        Message {
            call,
            arrival,
            delay,
        }
    }

    /// Returns the name of the caller's endpoint.
    pub fn endpoint_name(&self) -> &str {
        self.call.endpoint_name()
    }

    /// Whether this is the reply rather than the request.
    pub fn is_reply(&self) -> bool {
        matches!(self.arrival, Arrival::Reply(_))
    }

    /// Returns the encoded arguments or reply.
    pub fn payload(&self) -> &[u8] {
        match &self.arrival {
            Arrival::Request(request) => &request.args,
            Arrival::Reply(reply) => reply.as_deref().unwrap_or_default(),
        }
    }

    /// Makes the call time out. A request can still be delivered afterward.
    pub fn fail_call(&self) {
        self.call.clone().time_out();
    }

    /// Sends the message on its way, with its normal latency.
    pub fn deliver(self) {
        self.call.release(self.delay, self.arrival);
    }
}
