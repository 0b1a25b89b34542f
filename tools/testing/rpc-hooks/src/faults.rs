//! The faults that only the tools inject: stalled callers, slow endpoints and held messages.

use labrpc::hooks::{Attachment, Body, Rpc};
use labrpc::{Failure, Network};
use parking_lot::Mutex;
use std::collections::BTreeMap;
use std::ops::Deref;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// A [`Network`] with further faults.
pub struct FaultyNetwork {
    net: Network,
    faults: Arc<Faults>,
}

/// The attachment of a [`FaultyNetwork`].
#[derive(Default)]
pub(crate) struct Faults {
    /// How long the next caller through each endpoint stalls.
    stalls: Mutex<BTreeMap<String, Duration>>,
    /// The maximum extra delay of each slow endpoint, in microseconds.
    max_extra_micros: Mutex<BTreeMap<String, u64>>,
    on_departure: OnceLock<Box<DepartureHook>>,
    tap: OnceLock<Box<Tap>>,
}

type DepartureHook = dyn Fn(Departure<'_>) + Send + Sync;
type Tap = dyn Fn(Message, &str) + Send + Sync;

/// A message that has just been sent. See [`FaultyNetwork::on_departure`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Departure<'a> {
    /// A client sent a request.
    Request {
        /// The name of the client's endpoint.
        end: &'a str,
    },
    /// A server sent a reply.
    Reply {
        /// The name of the server.
        server: &'a str,
    },
}

impl Deref for FaultyNetwork {
    type Target = Network;

    fn deref(&self) -> &Network {
        &self.net
    }
}

impl FaultyNetwork {
    pub(crate) fn attach_to(net: Network) -> FaultyNetwork {
        let faults = Arc::new(Faults::default());
        net.attach(faults.clone());
        FaultyNetwork { net, faults }
    }

    /// Stalls the next thread that sends an RPC through this endpoint, as if it had been preempted
    /// just before encoding the arguments.
    pub fn stall(&self, end: impl ToString, duration: Duration) {
        let end = self.check_endpoint(end.to_string());
        self.faults.stalls.lock().insert(end, duration);
    }

    /// Adds a random delay, between `max_delay / 2` and `max_delay`, to every request and reply of
    /// this endpoint. Zero removes the delay.
    pub fn slow(&self, end: impl ToString, max_delay: Duration) {
        let end = self.check_endpoint(end.to_string());
        let mut slow_ends = self.faults.max_extra_micros.lock();
        match max_delay.as_micros() as u64 {
            0 => slow_ends.remove(&end),
            micros => slow_ends.insert(end, micros),
        };
    }

    /// Registers a hook that is called on the sender's thread just after each message is sent.
    /// Only the first call has an effect.
    ///
    /// The hook must not block. It may disable endpoints and delete servers. Doing so does not stop
    /// the message, which is already in flight.
    pub fn on_departure(&self, hook: impl Fn(Departure<'_>) + Send + Sync + 'static) {
        let _ = self.faults.on_departure.set(Box::new(hook));
    }

    /// Passes each message to `tap`, along with the name of its RPC's method, instead of delivering
    /// it. This applies only to messages that have a latency and that the network does not lose.
    ///
    /// `tap` runs on the sender's thread and must not block. Only the first call has an effect.
    pub fn tap(&self, tap: impl Fn(Message, &str) + Send + Sync + 'static) {
        let _ = self.faults.tap.set(Box::new(tap));
    }

    /// Returns `name`, or panics if there is no such endpoint.
    fn check_endpoint(&self, name: String) -> String {
        self.get_sent_count(&name);
        name
    }
}

impl Faults {
    pub(crate) fn from_attachment(attachment: Option<&Attachment>) -> Option<&Faults> {
        attachment?.downcast_ref()
    }

    pub(crate) fn stall_caller(&self, end: &str) {
        let stall = self.stalls.lock().remove(end);
        if let Some(stall) = stall {
            std::thread::sleep(stall);
        }
    }
}

/// Applies the faults of a message's network, if it has any, and sends the message on its way.
pub(crate) fn carry(rpc: Arc<dyn Rpc>, body: Body, mut delay: Option<Duration>) {
    let Some(faults) = Faults::from_attachment(rpc.attachment()) else {
        return rpc.deliver(body, delay);
    };
    let end = rpc.end_name();
    let server = rpc.server_name();
    let departure = match body {
        Body::Request(_) | Body::Failure(Failure::RequestLost) => Departure::Request { end },
        Body::Reply(_) => Departure::Reply { server },
        Body::Failure(_) => return rpc.deliver(body, delay),
    };
    let max_extra_micros = faults.max_extra_micros.lock().get(end).copied();
    if let Some(max) = max_extra_micros {
        let extra = Duration::from_micros(rand::random_range(max / 2..=max));
        delay = Some(delay.unwrap_or_default() + extra);
    }
    // The hook must run before the handler starts. If the hook crashes the sender, the request
    // still arrives but no reply returns, however fast the handler is.
    if let Some(hook) = faults.on_departure.get() {
        hook(departure);
    }
    match (faults.tap.get(), delay) {
        (Some(tap), Some(delay)) if !matches!(body, Body::Failure(_)) => {
            let message = Message {
                rpc: rpc.clone(),
                body,
                delay,
            };
            tap(message, rpc.svc_meth());
        }
        _ => rpc.deliver(body, delay),
    }
}

/// A request or a reply in flight. See [`FaultyNetwork::tap`].
///
/// It arrives only after [`Message::deliver`] is called. Dropping it loses it.
pub struct Message {
    rpc: Arc<dyn Rpc>,
    body: Body,
    /// The message's latency on the network.
    delay: Duration,
}

impl Message {
    /// Returns the name of the caller's endpoint.
    pub fn endpoint_name(&self) -> &str {
        self.rpc.end_name()
    }

    /// Whether this is the reply rather than the request.
    pub fn is_reply(&self) -> bool {
        matches!(self.body, Body::Reply(_))
    }

    /// Returns the encoded arguments or reply.
    pub fn payload(&self) -> &[u8] {
        match &self.body {
            Body::Request(payload) | Body::Reply(payload) => payload,
            Body::Failure(_) => &[],
        }
    }

    /// Makes the call time out. A request can still be delivered afterward.
    pub fn fail_call(&self) {
        self.rpc.clone().time_out_within(Duration::MAX);
    }

    /// Sends the message on its way, with its normal latency.
    pub fn deliver(self) {
        self.rpc.deliver(self.body, Some(self.delay));
    }
}
