//! A linearizable key/value service that keeps working while a majority of its servers are up and
//! connected (Lab 3).
//!
//! | function | purpose |
//! | --- | --- |
//! | [`make_clerk`] | creates a [`Clerk`], the service's client |
//! | [`Clerk::get`] | returns a key's value, or an empty string if the key does not exist |
//! | [`Clerk::put`] | replaces a key's value |
//! | [`Clerk::append`] | appends to a key's value, or acts like `put` if the key does not exist |
//! | [`start_kv_server`] | starts a [`KVServer`], which contains a Raft server |
//! | [`KVServer::raft`] | returns that Raft server |
//! | [`KVServer::kill`] | stops the server and its threads |
//!
//! Students write `client.rs`, `server.rs` and `common.rs`.
//!
//! # Example
//!
//! A clerk uses a cluster of three servers. This needs a finished part 3A.
//!
//! ```no_run
//! use kvraft::{make_clerk, start_kv_server};
//! use labrpc::{Network, Server, make_service};
//! use raft::Persister;
//! use std::sync::Arc;
//!
//! let net = Network::new();
//! let connect = |from: &str, to: usize| {
//!     let name = format!("{from} to {to}");
//!     let end = net.make_end(&name);
//!     net.connect(&name, to);
//!     net.enable(&name, true);
//!     end
//! };
//!
//! let mut servers = Vec::new();
//! for me in 0..3 {
//!     let peers = (0..3).map(|to| connect(&format!("server {me}"), to)).collect();
//!     let kv = start_kv_server(peers, me, Arc::new(Persister::new()), None);
//!     // Each server answers the RPCs of both clerks and Raft peers.
//!     let mut server = Server::new();
//!     server.add_service(make_service(kv.clone()));
//!     server.add_service(make_service(kv.raft()));
//!     net.add_server(me, server);
//!     servers.push(kv);
//! }
//!
//! // The clerk finds the leader, and retries each operation until it succeeds.
//! let mut clerk = make_clerk((0..3).map(|to| connect("clerk", to)).collect());
//! clerk.put("greeting", "hello");
//! clerk.append("greeting", ", Raft");
//! assert_eq!(clerk.get("greeting"), "hello, Raft");
//!
//! for kv in &servers {
//!     kv.kill();
//! }
//! ```
#![forbid(unsafe_code)]
#![allow(
    missing_docs,
    unused_qualifications,
    elided_lifetimes_in_paths,
    clippy::style,
    clippy::complexity,
    clippy::perf,
    clippy::unwrap_used,
    reason = "students write these files, so warn only about likely mistakes"
)]

mod client;
mod common;
mod server;

// Without this, cargo would warn about each provided crate that the solution does not use yet.
use {crossbeam_channel as _, labgob as _, log as _, parking_lot as _, rand as _, serde as _};

pub use client::{Clerk, make_clerk};
pub use server::{KVServer, start_kv_server};

/// Gives one clear error if [`Clerk`] is not `Send`, instead of one for each test that needs it.
#[diagnostic::on_unimplemented(
    message = "`Clerk` must be `Send`, because the tests move clerks to other threads",
    label = "a field of `Clerk` in kvraft/src/client.rs is not `Send`",
    note = "use `Arc` instead of `Rc`, and call `rand::rng()` each time instead of storing it"
)]
#[allow(dead_code, reason = "Rust 1.88 overlooks the use in `const _`")]
trait MovesBetweenThreads {}

#[diagnostic::do_not_recommend]
impl<T: Send> MovesBetweenThreads for T {}

#[allow(dead_code, reason = "Rust 1.88 overlooks the use in `const _`")]
const fn require_send<T: MovesBetweenThreads>() {}

const _: () = require_send::<Clerk>();
