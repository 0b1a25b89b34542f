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

pub use client::{Clerk, make_clerk};
pub use server::{KVServer, start_kv_server};
