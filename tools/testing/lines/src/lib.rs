//! The lines that tests print. Each format is defined once, here.
//!
//! | type | line |
//! | --- | --- |
//! | [`PassedLine`] | `  ... Passed --  15.5  5  4653  126` |
//! | [`LogLine`] | `  1234.567 S2  L5   AppendEntries  text` |
#![forbid(unsafe_code)]

mod log_line;
mod passed_line;

pub use log_line::{Level, LogLine, State, Who, continuation};
pub use passed_line::PassedLine;
