//! The functions that tests and the harness call to add events to the global recording.

pub(crate) mod cluster;
pub(crate) mod debug_log;
pub(crate) mod event_history;
pub(crate) mod operation;
pub(crate) mod server_table;
pub(crate) mod service;
