//! Converts between a student's source files and a submission. `make handin` uses this library to
//! pack submissions, and the grader uses it to unpack them.
#![forbid(unsafe_code)]

mod atomic_write;
pub mod handout;
pub mod inline_modules;
mod mod_declarations;
pub mod provided_raft;
mod solution;
pub mod tar_writer;

// These crates are dependencies only to select their features. See Cargo.toml.
use {libc as _, rustix as _};

pub use atomic_write::write_atomically;
pub use inline_modules::MAX_FILE_BYTES;
pub use solution::Solution;
