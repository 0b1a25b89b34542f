//! What tests can do here but not in the Go lab: inject further faults, and observe each RPC.

pub(crate) mod faults;
pub(crate) mod message;
pub(crate) mod observer;
pub(crate) mod rpc_hooks;
