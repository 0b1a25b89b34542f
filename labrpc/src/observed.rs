//! What the [hooks](crate::hooks) are told about handlers and RPCs.

use labgob::{Describer, TypedBytes};
use serde::Deserialize;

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

/// A request that is being sent.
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
