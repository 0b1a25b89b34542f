//! Unit tests for the persister and for the helpers in kvraft/tests.
//!
//! They live here because `cargo test -p kvraft 3a` lists every test binary in kvraft, even one in
//! which no test matches, and that would clutter the output for students.

#[path = "../../../../../../kvraft/tests/support/appends.rs"]
mod appends;
mod appends_test;
mod persister_test;
#[path = "../../../../../../kvraft/tests/support/traffic.rs"]
mod traffic;
mod traffic_test;
