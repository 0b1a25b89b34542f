//! Everything that the lab's tools add to an RPC: the test's callbacks, the added latency, the
//! reports to the observer, and the debug log.

use super::faults::{Departure, Fate, Latency};
use super::message::{Arrival, Message};
use super::observer::{Failure, RpcReporter, Step};
use crate::wiring::Endpoint;
use parking_lot::Mutex;
use std::fmt;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The name by which `RUST_LOG` selects the lines about messages.
const LOG_TARGET: &str = "labrpc::process_req";

/// The callbacks that a test can install once on a network. Most tests install none.
#[derive(Default)]
pub(crate) struct Callbacks {
    pub(crate) decide_fates: OnceLock<Box<FateCallback>>,
    pub(crate) decide_arrivals: OnceLock<Box<ArrivalCallback>>,
    pub(crate) tap: OnceLock<Box<TapCallback>>,
}

/// How a request travels.
pub(crate) enum Transit {
    /// It arrives at once.
    Immediate,
    /// It never arrives, and the call fails after this time.
    Lost(Duration),
    /// It arrives after `delay`. If `times_out` is set, the call fails before that.
    Delayed { delay: Duration, times_out: bool },
}

/// What happens to a message whose delay is over.
pub(crate) enum OnArrival {
    Deliver,
    Lose,
    Postpone(Duration),
}

/// The hooks of one RPC. Each method is told what Go's network would do with a message, and returns
/// what happens to it. The two are the same unless the test has added a latency or a callback.
pub(crate) struct RpcHooks<'a> {
    pub(crate) callbacks: &'a Callbacks,
    pub(crate) departure_hook: &'a DepartureHook,
    pub(crate) endpoint: &'a Endpoint,
    /// The name of the server, or "" if none is reachable.
    pub(crate) server: &'a str,
    pub(crate) latency: &'a Latency,
    pub(crate) reporter: RpcReporter,
}

impl RpcHooks<'_> {
    pub(crate) fn report(&self, step: Step<'_>) {
        self.reporter.report(step);
    }

    /// Records that a request reaches no server, and that its call fails after `timeout`.
    pub(crate) fn on_unreachable(&self, svc_meth: &str, args: &[u8], timeout: Duration) {
        let failure = if self.endpoint.enabled.load(Ordering::SeqCst) {
            Failure::NoServer
        } else {
            Failure::Disconnected
        };
        self.report(Step::Fails(failure));
        log::trace!(
            target: LOG_TARGET,
            "{svc_meth} to an unreachable server, for {timeout:?}: {}",
            MessageDigest(args)
        );
    }

    /// Records that a request is sent, and returns how it travels.
    pub(crate) fn on_request(
        &self,
        svc_meth: &str,
        args: &[u8],
        delay: Option<Duration>,
        is_lost: bool,
    ) -> Transit {
        let fate = if is_lost {
            Fate::Lost
        } else {
            self.choose_fate(false)
        };
        let is_lost = fate == Fate::Lost;
        if is_lost {
            self.report(Step::Fails(Failure::RequestLost));
        }
        // The departure hook must run before the handler starts. If the hook crashes the sender,
        // the request still arrives but no reply returns, however fast the handler is.
        let end = &self.endpoint.name;
        let delay = fate.extend_delay(self.depart(Departure::Request { end }, delay));
        log::trace!(
            target: LOG_TARGET,
            "{svc_meth} to server {}, for {:?}: {}{}",
            self.server,
            delay.unwrap_or_default(),
            MessageDigest(args),
            if is_lost { "; lost" } else { "" }
        );
        match delay {
            _ if is_lost => Transit::Lost(delay.unwrap_or_default()),
            None => Transit::Immediate,
            Some(delay) => Transit::Delayed {
                delay,
                times_out: matches!(fate, Fate::GivenUp(_)),
            },
        }
    }

    /// Returns the fate of a reply, or records its loss and returns `None`. `loss` is the reason
    /// for which the network loses it anyway, if there is one.
    pub(crate) fn choose_reply_fate(
        &self,
        svc_meth: &str,
        reply: &[u8],
        loss: Option<Failure>,
    ) -> Option<Fate> {
        let failure = match loss {
            Some(failure) => failure,
            None => match self.choose_fate(true) {
                Fate::Lost => Failure::ReplyLost,
                fate => return Some(fate),
            },
        };
        self.report(Step::Fails(failure));
        let outcome = match failure {
            Failure::CutOff => "disconnected",
            _ => "lost",
        };
        log::trace!(
            target: LOG_TARGET,
            "{svc_meth} from server {}: {}; {outcome}",
            self.server,
            MessageDigest(reply)
        );
        None
    }

    /// Records that a reply is sent, and returns its delay, or `None` if it arrives at once.
    pub(crate) fn on_reply(
        &self,
        svc_meth: &str,
        reply: &[u8],
        delay: Option<Duration>,
        fate: Fate,
    ) -> Option<Duration> {
        if delay.is_some() {
            self.report(Step::IsHeldBack);
        }
        let server = self.server;
        let delay = fate.extend_delay(self.depart(Departure::Reply { server }, delay));
        log::trace!(
            target: LOG_TARGET,
            "{svc_meth} from server {server}, for {:?}: {}",
            delay.unwrap_or_default(),
            MessageDigest(reply)
        );
        delay
    }

    /// Asks the test's callback, if there is one, what happens to a message whose delay is over.
    pub(crate) fn on_arrival(&self, arrival: &Arrival) -> OnArrival {
        let (is_reply, loss) = match arrival {
            Arrival::Request(_) => (false, Failure::RequestLost),
            Arrival::Reply(Some(_)) => (true, Failure::ReplyLost),
            Arrival::Reply(None) => return OnArrival::Deliver,
        };
        let Some((decide, id)) = self
            .callbacks
            .decide_arrivals
            .get()
            .zip(self.reporter.rpc_id)
        else {
            return OnArrival::Deliver;
        };
        match decide(&self.endpoint.name, is_reply, id) {
            Fate::Usual => OnArrival::Deliver,
            Fate::Late(delay) | Fate::GivenUp(delay) => OnArrival::Postpone(delay),
            Fate::Lost => {
                self.report(Step::Fails(loss));
                OnArrival::Lose
            }
        }
    }

    /// Asks the test's callback, if there is one, whether to deliver, drop or delay a message.
    fn choose_fate(&self, is_reply: bool) -> Fate {
        match self.callbacks.decide_fates.get() {
            Some(decide) => decide(&self.endpoint.name, is_reply),
            None => Fate::Usual,
        }
    }

    /// Tells the test's hook that a message is being sent, and returns the message's delay. Returns
    /// `None` if the message is delivered immediately.
    ///
    /// `base_delay` is the delay imposed by an unreliable or reordering network. If there is none,
    /// the configured latency applies. The endpoint's extra delay is added in either case.
    fn depart(&self, departure: Departure<'_>, base_delay: Option<Duration>) -> Option<Duration> {
        let rng = &mut rand::rng();
        let delay = base_delay.or_else(|| self.latency.sample_message_delay(rng));
        let extra_delay = self.endpoint.extra_delay.sample(rng);
        self.departure_hook.call(departure);
        if extra_delay.is_zero() {
            delay
        } else {
            Some(delay.unwrap_or_default() + extra_delay)
        }
    }
}

/// A test's callback that receives each [`Message`] along with the name of its RPC's method.
type TapCallback = dyn Fn(Message, &str) + Send + Sync;

/// A test's callback that chooses each message's [`Fate`]. Its arguments are the name of the
/// caller's endpoint and whether the message is a reply.
type FateCallback = dyn Fn(&str, bool) -> Fate + Send + Sync;

/// A test's callback that chooses the [`Fate`] of a message as it arrives. Its arguments are the
/// name of the caller's endpoint, whether the message is a reply, and the observer's ID of the RPC.
type ArrivalCallback = dyn Fn(&str, bool, u64) -> Fate + Send + Sync;

type DepartureCallback = dyn Fn(Departure<'_>) + Send + Sync;

/// Holds a test's optional callback, which is called each time a request or a reply is sent.
#[derive(Default)]
pub(crate) struct DepartureHook {
    /// Whether a callback was ever set. While this is `false`, sending a message does not have to
    /// lock `callback`.
    is_set: AtomicBool,
    callback: Mutex<Option<Arc<DepartureCallback>>>,
}

impl DepartureHook {
    pub(crate) fn set(&self, callback: impl Fn(Departure<'_>) + Send + Sync + 'static) {
        *self.callback.lock() = Some(Arc::new(callback));
        self.is_set.store(true, Ordering::SeqCst);
    }

    pub(crate) fn call(&self, departure: Departure<'_>) {
        if self.is_set.load(Ordering::Relaxed) {
            let callback = self.callback.lock().clone();
            if let Some(callback) = callback {
                callback(departure);
            }
        }
    }

    pub(crate) fn clear(&self) {
        // Dropping the callback can run arbitrary code, so release the lock first.
        let callback = self.callback.lock().take();
        drop(callback);
    }
}

/// Displays a message in the debug log as its length and a hash of its bytes.
struct MessageDigest<'a>(&'a [u8]);

impl fmt::Display for MessageDigest<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // This is the FNV-1a hash.
        let mut hash: u64 = 0xcbf2_9ce4_8422_2325;
        for &byte in self.0 {
            hash = (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3);
        }
        write!(f, "{} bytes, {:08x}", self.0.len(), hash as u32)
    }
}
