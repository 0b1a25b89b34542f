//! The formats of the lines that tests print.
//!
//! | type | example |
//! | --- | --- |
//! | [`PassedLine`] | `  ... Passed --  15.5  5  4653  126` |
//! | [`LogLine`] | `  1234.567 S2  L5   AppendEntries  text` |
#![forbid(unsafe_code)]

mod log_line;
mod passed_line;

// These crates are dependencies only to select their features. See Cargo.toml.
use {memchr as _, serde_core as _};

pub use log_line::{Level, LogLine, LogSource, ServerState, strip_continuation_prefix};
pub use passed_line::PassedLine;
