//! Lets the full handout's `make serve` replace the simulated network with real connections.

use std::sync::Arc;

/// A connection that carries RPCs to a server, which passes them to
/// [`Server::answer`](crate::Server::answer).
pub trait Transport: Send + Sync {
    /// Sends a request with the encoded `args` without blocking.
    fn send(self: Arc<Self>, svc_meth: &str, args: Vec<u8>) -> Answer;
}

/// A closure that waits for the encoded reply. It returns `None` if a message was lost.
pub type Answer = Box<dyn FnOnce() -> Option<Vec<u8>> + Send>;
