//! A process-wide hook that is notified of each stage of each RPC. The tests use it to record
//! RPCs, which they show after a failure.

use labgob::{Describer, TypedBytes};
use serde::Deserialize;
use std::sync::OnceLock;

/// Receives notifications about every RPC on every network in this process.
///
/// The methods are called on the thread where the event occurs, and must not block.
pub trait Observer: Send + Sync {
    /// Called when a service registers the handler `svc_meth`, such as `"Raft.AppendEntries"`.
    fn offers(&self, svc_meth: &str, describers: Describers);

    /// Called right after [`Observer::offers`], with the path of the function that handles
    /// `svc_meth`, as [`std::any::type_name`] reports it.
    fn offers_handler(&self, _svc_meth: &str, _path: &'static str) {}

    /// Called when a request is sent. Returns an ID for the RPC, which later calls of
    /// [`Observer::happens`] pass back.
    fn sends(&self, request: Request<'_>) -> u64;

    /// Called when the RPC with the ID `rpc` reaches a new stage.
    fn happens(&self, rpc: u64, step: Step<'_>);
}

/// The describers of a handler's encoded messages.
#[derive(Clone, Copy, Debug)]
pub struct Describers {
    /// The name of the type that the handler takes.
    pub args_type: &'static str,
    /// Describes the arguments.
    pub args: Describer,
    /// Describes the reply.
    pub reply: Describer,
}

impl Describers {
    /// Creates the describers of a handler that takes an `Args` and fills in a `Reply`.
    pub fn for_types<Args: Deserialize<'static>, Reply: Deserialize<'static>>() -> Describers {
        Describers {
            args_type: std::any::type_name::<Args>(),
            args: Describer::for_type::<Args>(),
            reply: Describer::for_type::<Reply>(),
        }
    }
}

/// A request that is being sent, as reported to an [`Observer`].
#[derive(Clone, Copy, Debug)]
pub struct Request<'a> {
    /// The name of the caller's endpoint.
    pub end: &'a str,
    /// The name of the server that the endpoint is connected to, or `None` if it was never
    /// connected.
    pub server: Option<&'a str>,
    /// The service and method being called, such as `"Raft.AppendEntries"`.
    pub svc_meth: &'a str,
    /// The arguments, encoded with labgob.
    pub args: &'a TypedBytes,
}

/// A stage that an RPC reaches after its request is sent.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Step<'a> {
    /// The RPC is going to fail for this reason.
    Fails(Failure),
    /// The request reached the server, and the handler is about to run.
    Arrives,
    /// The handler returned this reply, encoded with labgob.
    Answers(&'a [u8]),
    /// The network is holding the reply back for 200 ms or more, because
    /// [`long_reordering`](crate::Network::long_reordering) is on.
    IsHeldBack,
    /// The call completed. The flag is `true` if the caller received the reply.
    Ends(bool),
}

/// The reason why an RPC failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Failure {
    /// The endpoint was disabled when the request was sent.
    Disconnected,
    /// The endpoint was not connected to an existing server when the request was sent.
    NoServer,
    /// The network lost the request.
    RequestLost,
    /// The network lost the reply.
    ReplyLost,
    /// The RPC was interrupted before its reply was sent. For example, the endpoint was disabled,
    /// or the server was deleted or replaced.
    CutOff,
}

static RPC_OBSERVER: OnceLock<&'static dyn Observer> = OnceLock::new();

/// Installs the observer for this process. It is not notified about RPCs that were sent earlier.
///
/// The observer cannot be replaced. Later calls have no effect.
pub fn set_observer(observer: &'static dyn Observer) {
    // This fails only if an observer is already installed.
    let _ = RPC_OBSERVER.set(observer);
}

/// Notifies the observer, if there is one, of a newly registered handler.
pub(crate) fn report_registered_handler(
    svc_meth: &str,
    describers: Describers,
    path: &'static str,
) {
    if let Some(observer) = RPC_OBSERVER.get() {
        observer.offers(svc_meth, describers);
        observer.offers_handler(svc_meth, path);
    }
}

/// Reports the progress of one RPC to the observer, if there is one.
#[derive(Clone, Copy)]
pub(crate) struct RpcReporter {
    /// The ID that the observer assigned, or `None` if the RPC was sent without an observer.
    pub(crate) rpc_id: Option<u64>,
}

impl RpcReporter {
    /// Reports that `request` is being sent, and returns a reporter for the rest of its RPC.
    pub(crate) fn start(request: Request<'_>) -> RpcReporter {
        let rpc_id = RPC_OBSERVER.get().map(|observer| observer.sends(request));
        RpcReporter { rpc_id }
    }

    /// Reports that the RPC has reached a new stage.
    pub(crate) fn report(self, step: Step<'_>) {
        if let (Some(rpc_id), Some(observer)) = (self.rpc_id, RPC_OBSERVER.get()) {
            observer.happens(rpc_id, step);
        }
    }
}
