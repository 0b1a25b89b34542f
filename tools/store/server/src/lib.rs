//! Everything that the key/value service needs to run as a real process.
//!
//! The `store-server` binary links this library with the student's four files, and the `store`
//! binary supervises those processes. Redis clients and other servers connect to the same port:
//!
//! ```text
//! listener -+- a Redis client: resp -> command -> session -> clerk_pool -> the student's Clerk
//!           +- another server: auth -> peers -> the student's RPC handlers
//! ```
//!
//! Outgoing RPCs travel over a [`link`], and the persister writes to a [`wal`] in the [`data_dir`].
//! Saves reach the disk in batches ([`group_commit`]), and messages wait for them
//! ([`durable_link`]). A server talks only to servers of its own cluster ([`membership`]), and
//! a leader provides a [`backup`]. A [`fingerprint`] says which code wrote the data. The supervisor
//! and a server exchange the messages in [`control`].
#![forbid(unsafe_code)]

mod auth;
pub mod backup;
pub mod clerk_pool;
pub mod clerk_process;
mod command;
pub mod control;
pub mod data_dir;
mod durable_file;
pub mod durable_link;
pub mod fingerprint;
pub mod group_commit;
mod host;
mod info;
pub mod leader_watch;
pub mod link;
pub mod listener;
pub mod membership;
pub mod peers;
pub mod pinned;
mod rate_limit;
mod reply_queue;
mod resp;
pub mod retry_gate;
pub mod save_monitor;
mod session;
pub mod wal;
mod witness;

/// Exits the process. If `result` is an error, prints it and exits with code 1.
pub fn exit_with(result: anyhow::Result<()>) -> ! {
    if let Err(error) = result {
        eprintln!("{error:#}");
        std::process::exit(1);
    }
    std::process::exit(0)
}
