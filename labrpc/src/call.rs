//! The state of a network (Go: the fields of `Network`) and of an RPC in flight (Go: `reqMsg`), and
//! the ways in which an RPC ends. `process_req.rs` decides which of them happens.

use crate::distributions;
use crate::hooks::faults::Latency;
use crate::hooks::message::{Arrival, HeldCall, Message};
use crate::hooks::observer::{Failure, Request, RpcReporter, Step};
use crate::hooks::rpc_hooks::{Callbacks, DepartureHook, RpcHooks};
use crate::reply_callback::{CompletingThread, ReplyCallback};
use crate::retirement::{CALL_ALLOWANCE_AFTER_CLEANUP, SHARED_CALL_ALLOWANCE};
use crate::runtime::{self, timer::Timer};
use crate::wiring::{Endpoint, EndpointInfo, TargetServer, Wiring};
use labgob::TypedBytes;
use parking_lot::Mutex;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::sleep;
use std::time::Duration;

/// The state that a network shares with its endpoints and with the RPCs in flight.
pub(crate) struct NetworkState {
    pub(crate) wiring: Mutex<Wiring>,
    pub(crate) timer: Timer<Call>,
    /// Whether random thread stalls are configured. This duplicates `latency.stalls.is_some()`, so
    /// that RPCs can check it without locking `wiring`.
    pub(crate) has_stalls: AtomicBool,
    /// How many calls have asked for a part of [`SHARED_CALL_ALLOWANCE`].
    shared_calls: AtomicUsize,
    /// The calls of crashed servers that are waiting to fail, after the network has shut down.
    throttled_calls: Mutex<Vec<(Arc<Endpoint>, ReplyCallback)>>,
    pub(crate) departure_hook: DepartureHook,
    pub(crate) callbacks: Callbacks,
}

impl NetworkState {
    pub(crate) fn new() -> NetworkState {
        NetworkState {
            wiring: Mutex::new(Wiring::new()),
            timer: Timer::new(),
            has_stalls: AtomicBool::new(false),
            shared_calls: AtomicUsize::new(0),
            throttled_calls: Mutex::default(),
            departure_hook: DepartureHook::default(),
            callbacks: Callbacks::default(),
        }
    }

    /// Stalls the calling thread at random, as configured by [`Latency::stalls`].
    pub(crate) fn maybe_stall(&self) {
        if self.has_stalls.load(Ordering::Relaxed) {
            let stall = self.wiring.lock().latency.sample_stall(&mut rand::rng());
            if let Some(stall) = stall {
                sleep(stall);
            }
        }
    }

    /// Fails a call after the network has shut down. If a crashed server has used up its allowances
    /// of calls, this is delayed, so that an endless loop of retries does not spin.
    pub(crate) fn fail_after_cleanup(
        self: &Arc<Self>,
        endpoint: Arc<Endpoint>,
        on_reply: ReplyCallback,
    ) {
        const MAX_DELAY: Duration = Duration::from_millis(100);
        let retirement = &endpoint.retirement;
        if !retirement.is_retired()
            || retirement.claim_early_failure(CALL_ALLOWANCE_AFTER_CLEANUP)
            || self.shared_calls.fetch_add(1, Ordering::Relaxed) < SHARED_CALL_ALLOWANCE
        {
            return complete(&endpoint, on_reply, None, CompletingThread::Unknown);
        }
        let mut throttled_calls = self.throttled_calls.lock();
        throttled_calls.push((endpoint, on_reply));
        // The network's timer has stopped, so the first call starts a task that waits for all.
        if throttled_calls.len() == 1 {
            let net = self.clone();
            runtime::spawn_own_task("labrpc delays the RPCs of killed servers", move || {
                sleep(MAX_DELAY);
                let calls = std::mem::take(&mut *net.throttled_calls.lock());
                for (endpoint, on_reply) in calls {
                    complete(&endpoint, on_reply, None, CompletingThread::Unknown);
                }
            });
        }
    }
}

/// Passes `reply` to the caller, unless the caller is a crashed server that has been suspended.
fn complete(
    endpoint: &Endpoint,
    on_reply: ReplyCallback,
    reply: Option<TypedBytes>,
    thread: CompletingThread<'_>,
) {
    if endpoint.retirement.is_suspended() {
        // Dropping the callback would wake the caller, by closing its channel.
        std::mem::forget(on_reply);
    } else {
        on_reply.run(reply, thread);
    }
}

/// An RPC in flight.
pub(crate) struct Call {
    pub(crate) net: Arc<NetworkState>,
    pub(crate) endpoint: Arc<Endpoint>,
    /// The server that will handle the request, or `None` if no server is reachable.
    pub(crate) target: Option<TargetServer>,
    pub(crate) reliable: bool,
    pub(crate) long_reordering: bool,
    latency: Latency,
    reporter: RpcReporter,
    /// Whether the reply has been sent. From then on, it arrives even if the endpoint is disabled
    /// or the server is deleted.
    pub(crate) is_reply_sent: AtomicBool,
    /// The callback that passes the result to the caller. It becomes `None` when the call
    /// completes.
    pub(crate) on_reply: Mutex<Option<ReplyCallback>>,
}

impl Call {
    /// Counts a new RPC, and tells the observer about it.
    pub(crate) fn start(
        net: &Arc<NetworkState>,
        endpoint: Arc<Endpoint>,
        info: EndpointInfo,
        svc_meth: &str,
        args: &TypedBytes,
        on_reply: ReplyCallback,
    ) -> Arc<Call> {
        endpoint.sent_count.fetch_add(1, Ordering::Relaxed);
        endpoint.sent_bytes.fetch_add(args.len(), Ordering::Relaxed);
        let reporter = RpcReporter::start(Request {
            end: &endpoint.name,
            server: info.server_name.as_deref(),
            svc_meth,
            args,
        });
        Arc::new(Call {
            net: net.clone(),
            endpoint,
            target: info.target,
            reliable: info.reliable,
            long_reordering: info.long_reordering,
            latency: info.latency,
            reporter,
            is_reply_sent: AtomicBool::new(false),
            on_reply: Mutex::new(Some(on_reply)),
        })
    }

    pub(crate) fn hooks(&self) -> RpcHooks<'_> {
        RpcHooks {
            callbacks: &self.net.callbacks,
            departure_hook: &self.net.departure_hook,
            endpoint: &self.endpoint,
            server: self.target.as_ref().map_or("", |target| &target.name),
            latency: &self.latency,
            reporter: self.reporter,
        }
    }

    pub(crate) fn target(&self) -> &TargetServer {
        self.target
            .as_ref()
            .expect("a request without a target is never delivered")
    }

    /// Makes the timer handle `arrival` after `delay` (Go: `time.Sleep` and `time.AfterFunc`).
    pub(crate) fn schedule(self: Arc<Call>, delay: Duration, arrival: Arrival) {
        let net = self.net.clone();
        net.timer.schedule(delay, self, arrival);
    }

    /// Like [`Call::schedule`], but passes the message to the test's tap if there is one.
    pub(crate) fn transmit(self: Arc<Call>, svc_meth: &str, delay: Duration, arrival: Arrival) {
        let net = self.net.clone();
        match net.callbacks.tap.get() {
            Some(tap) => tap(Message::new(self, arrival, delay), svc_meth),
            None => net.timer.schedule(delay, self, arrival),
        }
    }

    pub(crate) fn fail_after(self: Arc<Call>, delay: Duration) {
        self.schedule(delay, Arrival::Reply(None));
    }

    /// Makes the call time out within `max_timeout`, although its request may still arrive.
    pub(crate) fn time_out_within(self: Arc<Call>, max_timeout: Duration) {
        self.reporter.report(Step::Fails(Failure::CutOff));
        let timeout =
            distributions::sample_unreachable_timeout(&mut rand::rng(), false).min(max_timeout);
        self.fail_after(timeout);
    }

    /// Fails the call at once, because its server or the network is gone.
    pub(crate) fn cut_off(&self, thread: CompletingThread<'_>) {
        self.reporter.report(Step::Fails(Failure::CutOff));
        self.finish(None, thread);
    }

    /// Passes `reply` to the caller, unless the call has ended (Go: `req.replyCh <-`).
    pub(crate) fn finish(&self, reply: Option<TypedBytes>, thread: CompletingThread<'_>) {
        let on_reply = self.on_reply.lock().take();
        if let Some(on_reply) = on_reply {
            self.reporter.report(Step::Ends(reply.is_some()));
            complete(&self.endpoint, on_reply, reply, thread);
        }
    }
}

/// Fails the call if it is dropped before it completes, so that the caller does not wait forever.
impl Drop for Call {
    fn drop(&mut self) {
        self.finish(None, CompletingThread::Unknown);
    }
}

impl HeldCall for Call {
    fn endpoint_name(&self) -> &str {
        &self.endpoint.name
    }

    fn time_out(self: Arc<Call>) {
        self.time_out_within(Duration::MAX);
    }

    fn release(self: Arc<Call>, delay: Duration, arrival: Arrival) {
        self.schedule(delay, arrival);
    }
}
