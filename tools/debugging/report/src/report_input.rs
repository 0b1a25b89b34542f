//! A test, and how it ended.

use super::event_history::EventHistory;
use super::simulated_run::SimulatedRun;

/// A test, and how it ended.
pub struct ReportInput<'a> {
    /// The name of the test's function.
    pub test: &'a str,
    /// None: the test ran in real time.
    pub run: Option<&'a SimulatedRun>,
    /// Whether it has failed.
    pub has_failed: bool,
    /// The failure's message, or the last line of a test that passed.
    pub message: &'a str,
    /// What led to the failure.
    pub story: &'a EventHistory,
}

impl<'a> ReportInput<'a> {
    /// A test that has failed in real time, and of whose page nobody has asked anything.
    pub fn failed(test: &'a str, message: &'a str, story: &'a EventHistory) -> ReportInput<'a> {
        ReportInput {
            test,
            run: None,
            has_failed: true,
            message,
            story,
        }
    }
}
