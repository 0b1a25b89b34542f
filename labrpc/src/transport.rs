//! Carries RPCs to a server in another process, for the full handout's `make serve`. The Go lab has
//! nothing like it.

use crate::reply_callback::{CompletingThread, ReplyCallback};
use crate::runtime::go;
use labgob::TypedBytes;
use std::sync::Arc;

/// A connection that carries RPCs to a server in another process.
pub trait Transport: Send + Sync {
    /// Sends a request without blocking, and returns a closure that waits for the reply.
    ///
    /// `svc_meth` names the handler, such as `"Raft.AppendEntries"`, and `args` holds the encoded
    /// arguments.
    fn send(self: Arc<Self>, svc_meth: &str, args: Vec<u8>) -> Answer;
}

/// A closure that waits for the encoded reply to a request. It returns `None` if the request or the
/// reply was lost.
pub type Answer = Box<dyn FnOnce() -> Option<Vec<u8>> + Send>;

/// Sends a request, and waits for the reply.
pub(crate) fn call(
    transport: &Arc<dyn Transport>,
    svc_meth: &str,
    args: TypedBytes,
) -> Option<TypedBytes> {
    let wait_for_reply = transport.clone().send(svc_meth, args.into_bytes());
    wait_for_reply().map(TypedBytes::from)
}

/// Sends a request, and runs `on_reply` on another thread when the RPC completes.
pub(crate) fn send_request(
    transport: &Arc<dyn Transport>,
    svc_meth: &str,
    args: TypedBytes,
    on_reply: ReplyCallback,
) {
    let wait_for_reply = transport.clone().send(svc_meth, args.into_bytes());
    go(format!("waits for the reply of {svc_meth}"), move || {
        let reply = wait_for_reply().map(TypedBytes::from);
        on_reply.run(reply, CompletingThread::Dedicated);
    });
}
