//! Checks a submission for forbidden code that the compiler would accept: unsafe code that escapes
//! `forbid(unsafe_code)`, ways for servers to communicate other than by RPC, and reads of other
//! files at compile time. `make handin`, `make check` and the grader use this crate.
//!
//! Only code is checked. Comments, strings and the submission's own identifiers may contain any
//! word.
//!
//! [`check_source`] searches a file as the student wrote it, before anything is compiled. That is
//! not enough, because a macro can assemble forbidden code from harmless pieces, and serde's
//! attributes turn strings into code. The grader therefore also searches the macro-expanded code
//! ([`check_expanded`]) and the list of files that the compiler read ([`check_dep_info`]).
#![forbid(unsafe_code)]

mod checks;
mod encoding;
mod paths;
mod resolve;
#[cfg(test)]
mod tests;
mod tokens;
mod violation;

pub use checks::{UnsearchableExpansion, check_dep_info, check_expanded, check_source};
pub use encoding::{EncodingError, decode_source};
pub use tokens::{is_same_code, tokens_without_docs_and_formatting};
pub use violation::{Violation, is_rule};
