//! Explains why a test failed.
//!
//! The data flows in one direction:
//!
//! 1. A [`Recording`] is a snapshot of the `record` crate's data, with the RPCs decoded.
//! 2. An [`Analysis`] adds the facts that follow from it, such as each server's term and role.
//! 3. [`event_history()`] runs the checkers, each of which recognizes one kind of bug. The
//!    resulting [`EventHistory`] holds their diagnosis and the events that led to the failure.
//! 4. A [`Failure`] combines these with the test's own message, and displays them in the terminal.
//!    [`write_artifacts`] writes the log file and the failure report, which is an HTML page.
//!
//! The crate also defines [`SimulatedRun`], the settings of a simulation, because failure messages
//! include the commands that replay it.
#![forbid(unsafe_code)]

mod analysis;
mod artifacts;
#[cfg(test)]
mod course_tests;
mod event_history;
mod explain;
mod failure;
mod failure_tables;
mod line_limit;
mod log_file;
mod log_replay;
mod page;
mod partitions;
mod report_input;
mod simulated_run;
mod terminal;

pub use analysis::decode::appended_entries;
pub use analysis::diagnosis::Diagnosis;
pub use analysis::inference::Analysis;
pub use analysis::recording::Recording;
pub use analysis::safety::has_safety_violation;
pub use analysis::text::{GRADED_WIDTH_COLUMNS, message_width, use_graded_width, wrap_options};
pub use artifacts::{write_artifacts, write_artifacts_of_run};
pub use event_history::wording::message::{format_message, format_reply, format_request};
pub use event_history::{EventHistory, Mistake, event_history, event_history_of_diagnosed};
pub use failure::{Artifacts, Explanation, Failure, FailureKind, TIMEOUT_MESSAGE_PREFIX};
pub use failure_tables::FailureTables;
pub use line_limit::shorten_for_terminal;
pub use page::escape_html;
pub use report_input::ReportInput;
pub use simulated_run::{
    DebuggerStop, QUICK_CONFIG_ENV_VAR, SimulatedRun, cargo_test_command, package_name,
    real_time_command, replay_command, shell_quote,
};
pub use terminal::{
    EVENTS_HEADING, format_event_history, format_main_operation, format_operations, format_progress,
};
