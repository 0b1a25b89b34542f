//! Tests of the persister, and of what the tests of kvraft share. They are here because `cargo test -p kvraft 3a` names each test program
//! of kvraft, even if no test in it matches.

#[path = "../../../../../kvraft/tests/appends.rs"]
mod appends;
mod appends_test;
mod persister_test;
#[path = "../../../../../kvraft/tests/traffic.rs"]
mod traffic;
mod traffic_test;
