//! The unit tests of `report` that need a model of Raft. The models implement Figure 2, so they
//! must stay out of the handout. `cargo test -p report` runs these tests.

mod decoder;
mod log_replay;
mod raft_model;
mod renamed;
mod soundness;
mod wire_formats;
