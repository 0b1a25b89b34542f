//! The result of a test, as input for the log file and the failure report.

use crate::event_history::EventHistory;
use crate::simulated_run::SimulatedRun;

/// The name and result of the test that a log file and a failure report describe.
pub struct ReportInput<'a> {
    /// The name of the test function.
    pub test: &'a str,
    /// The simulation's settings, or `None` if the test ran in real time.
    pub run: Option<&'a SimulatedRun>,
    /// Whether the test failed.
    pub has_failed: bool,
    /// The failure message, or the last line of output if the test passed.
    pub message: &'a str,
    /// The events that led to the failure.
    pub story: &'a EventHistory,
}

impl<'a> ReportInput<'a> {
    /// Describes a test that ran in real time and failed.
    pub fn failed(test: &'a str, message: &'a str, history: &'a EventHistory) -> ReportInput<'a> {
        ReportInput {
            test,
            run: None,
            has_failed: true,
            message,
            story: history,
        }
    }

    /// Whether `make play` asked for the report.
    pub(crate) fn is_for_play(&self) -> bool {
        self.run.is_some_and(|run| run.folder.is_some())
    }
}
