//! The methods that the types of `labrpc.go` do not have.

use super::{
    ClientEnd, EndingThread, Endpoint, Network, NetworkState, ReplyCh, Route, Server, Service,
    decode_reply, process_req, reject_reply,
};
use crate::faults::{Fate, Latency};
use crate::hooks::{Attachment, hooks};
use crate::runtime::pool::go;
use crate::transport::Transport;
use crossbeam_channel::{Receiver, Sender, bounded};
use labgob::TypedBytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::panic::{Location, catch_unwind};
use std::sync::Arc;
use std::sync::atomic::Ordering;

impl ClientEnd {
    /// Sends an RPC without waiting for the reply, like `Client.Go` in Go's `net/rpc`.
    ///
    /// The returned channel receives the reply, or `None` if the RPC failed. To wait for several
    /// such channels, use `crossbeam_channel::select!`.
    ///
    /// A reply of the wrong type is reported as a panic, which fails a test. Outside a test, the
    /// channel then receives `None`.
    #[track_caller]
    pub fn go<A: Serialize + ?Sized, R: DeserializeOwned + Send + 'static>(
        &self,
        svc_meth: &str,
        args: &A,
    ) -> Receiver<Option<R>> {
        let (sender, receiver) = bounded(1);
        let forward = self.forward_reply(svc_meth, sender, |reply| reply);
        self.send(svc_meth, args, Location::caller(), Box::new(forward));
        receiver
    }

    /// Sends an RPC without waiting, and delivers its result to the channel `done`. Many RPCs may
    /// share that channel. This is like `Client.Go` with a `done` channel in Go's `net/rpc`.
    ///
    /// When the RPC completes, the network calls `wrap` with the reply, or with `None` if the RPC
    /// failed, and sends the result to `done`. If the receiver has been dropped, the result is
    /// discarded.
    ///
    /// `wrap` runs on the network's timer thread or on a pool thread, and never inside `go_to`. The
    /// values that it captured are dropped there too, and so is a discarded result. None of this
    /// may block, because all delayed messages wait for the timer thread.
    ///
    /// # Panics
    ///
    /// Panics if `done` is a bounded channel, because the network cannot wait for room in it.
    #[track_caller]
    pub fn go_to<A: Serialize + ?Sized, R: DeserializeOwned + 'static, T: Send + 'static>(
        &self,
        svc_meth: &str,
        args: &A,
        done: &Sender<T>,
        wrap: impl FnOnce(Option<R>) -> T + Send + 'static,
    ) {
        let is_unbounded = done.capacity().is_none();
        assert!(is_unbounded, "labrpc: go_to: the channel must be unbounded");
        let forward = self.forward_reply(svc_meth, done.clone(), wrap);
        let reply_ch = run_on_own_thread(Box::new(forward));
        self.send(svc_meth, args, Location::caller(), reply_ch);
    }

    /// Returns a closure that decodes a reply, passes it to `wrap`, and sends the result to `done`.
    #[track_caller]
    fn forward_reply<R: DeserializeOwned, T: Send, F: FnOnce(Option<R>) -> T + Send>(
        &self,
        svc_meth: &str,
        done: Sender<T>,
        wrap: F,
    ) -> impl FnOnce(Option<TypedBytes>, EndingThread) + Send + use<R, T, F> {
        let caller = Location::caller();
        let svc_meth = svc_meth.to_string();
        let is_remote = self.is_remote();
        move |reply, thread| {
            let reply = reply.map(|reply| decode_reply(&svc_meth, &reply, caller));
            if let Some(Err(mismatch)) = &reply {
                // Other RPCs depend on this thread. The panic hook still runs, so a test fails.
                let _ = catch_unwind(|| reject_reply(mismatch, is_remote));
            }
            let result = wrap(reply.and_then(Result::ok));
            thread.release();
            // Sending fails only if the caller has dropped the receiver.
            let _ = done.send(result);
        }
    }

    /// Sends a request without waiting for the reply.
    fn send<A: Serialize + ?Sized>(
        &self,
        svc_meth: &str,
        args: &A,
        caller: &'static Location<'static>,
        reply_ch: ReplyCh,
    ) {
        let args = self.encode_args(svc_meth, args);
        match &self.0 {
            Route::Simulated(end) => process_req(end.clone(), svc_meth, args, caller, reply_ch),
            Route::Remote(transport) => {
                let wait_for_reply = transport.clone().send(svc_meth, args.into_bytes());
                go(format!("waits for the reply of {svc_meth}"), move || {
                    let reply = wait_for_reply().map(TypedBytes::from);
                    reply_ch(reply, EndingThread::HoldsNoLock);
                });
            }
        }
    }

    /// Creates an endpoint that sends its RPCs over `transport` instead of a [`Network`].
    pub fn over(transport: Arc<dyn Transport>) -> ClientEnd {
        ClientEnd(Route::Remote(transport))
    }

    pub(super) fn is_remote(&self) -> bool {
        matches!(self.0, Route::Remote(_))
    }
}

/// Makes `reply_ch`, which contains the caller's code, run only on a thread of labrpc that holds no
/// lock. Meanwhile, that thread has the caller's tag.
fn run_on_own_thread(reply_ch: ReplyCh) -> ReplyCh {
    let callers_tag = hooks().thread_tag();
    Box::new(move |reply, thread| {
        let run = move || {
            let own_tag = hooks().thread_tag();
            hooks().set_thread_tag(callers_tag);
            reply_ch(reply, thread);
            hooks().set_thread_tag(own_tag);
        };
        match thread {
            EndingThread::MayHoldLock => go("closure of a failed go_to", run),
            EndingThread::Handler | EndingThread::HoldsNoLock => run(),
        }
    })
}

impl Network {
    /// Sets the message latency and the random thread stalls. A new network has neither.
    pub fn latency(&self, latency: Latency) {
        let has_stalls = &self.state.faults.has_stalls;
        has_stalls.store(latency.stalls.is_some(), Ordering::Relaxed);
        self.state.mu.lock().settings.latency = latency;
    }

    /// Installs a callback that decides whether to deliver, drop or delay each message. Only the
    /// first call has an effect.
    ///
    /// `decide` is called just before a message is sent, unless the network is going to lose the
    /// message anyway. Its arguments are the name of the caller's endpoint and whether the message
    /// is a reply. It must not block.
    pub fn decide_fates(&self, decide: impl Fn(&str, bool) -> Fate + Send + Sync + 'static) {
        let _ = self.state.faults.decide_fates.set(Box::new(decide));
    }

    /// Like [`Network::decide_fates`], but `decide` is called when a delayed message would arrive,
    /// so the run is unchanged until then. If it delays the message further, it is called again.
    ///
    /// Its third argument is the RPC's ID, so it sees only RPCs that the hooks follow. Here,
    /// [`Fate::GivenUp`] delays a message but does not fail the call.
    pub fn decide_arrivals(
        &self,
        decide: impl Fn(&str, bool, u64) -> Fate + Send + Sync + 'static,
    ) {
        let _ = self.state.faults.decide_arrivals.set(Box::new(decide));
    }

    /// Declares that the owner of an endpoint has crashed or was killed. Its calls that cannot
    /// succeed then usually fail sooner, which frees their threads.
    pub fn retire(&self, end: &str) {
        self.end(end).retirement.retire();
    }

    /// Returns the number of RPCs sent through this endpoint, including lost ones.
    pub fn get_sent_count(&self, end: impl ToString) -> usize {
        self.end(&end.to_string()).count
    }

    /// Returns the total size of the encoded arguments of all RPCs sent, including lost ones.
    pub fn get_request_bytes(&self) -> usize {
        self.state.mu.lock().request_bytes
    }

    /// Stores a value for the [hooks](crate::hooks). Only the first call has an effect.
    pub fn attach(&self, attachment: Attachment) {
        let _ = self.state.attachment.set(attachment);
    }
}

impl NetworkState {
    /// Stalls the calling thread at random, as configured by [`Latency::stalls`].
    pub(super) fn maybe_stall(&self) {
        if self.faults.has_stalls.load(Ordering::Relaxed) {
            let stall = self.mu.lock().settings.latency.sample_stall();
            if let Some(stall) = stall {
                std::thread::sleep(stall);
            }
        }
    }
}

impl Endpoint {
    /// Stalls the caller, if a test has asked for that.
    pub(super) fn before_call(&self) {
        hooks().before_call(&self.name, self.net.attachment.get());
        self.net.maybe_stall();
    }
}

impl Server {
    /// Runs the handler `svc_meth` on the encoded `args`, and returns the encoded reply.
    ///
    /// # Errors
    ///
    /// Returns a message if there is no such handler, or if the arguments have the wrong type.
    pub fn answer(&self, svc_meth: &str, args: &[u8]) -> Result<Vec<u8>, String> {
        let reply = self.dispatch(svc_meth, &args.to_vec().into())?;
        Ok(reply.into_bytes())
    }
}

impl Service {
    /// Like [`Service::handler`], but the handler always takes `&self`. This lets the compiler
    /// infer the type of a closure's first parameter.
    pub fn method<R, A, Reply>(
        self,
        name: &str,
        receiver: &Arc<R>,
        handler: impl Fn(&R, &A, &mut Reply) + Send + Sync + 'static,
    ) -> Service
    where
        R: Send + Sync + 'static,
        A: DeserializeOwned,
        Reply: Serialize + Deserialize<'static> + Default,
    {
        self.handler::<R, R, A, Reply>(name, receiver, handler)
    }
}
