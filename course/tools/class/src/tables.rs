//! Reads and writes tables as people and course systems save them.

pub mod reader;
pub mod spreadsheet_date;
pub mod writer;
