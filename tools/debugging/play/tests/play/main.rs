//! Tests `make play` the way students use it: over HTTP and in a browser.

#![allow(
    clippy::unwrap_used,
    reason = "clippy.toml allows `unwrap` in test functions, but not in their helpers"
)]

mod browser;
mod chromium;
mod http;
mod play_process;
mod workspace;
