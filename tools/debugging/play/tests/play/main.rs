//! Tests `make play`'s web server and its builds.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows `unwrap` in test functions, but not in their helpers"
)]

mod http;
mod play_process;
mod workspace;
