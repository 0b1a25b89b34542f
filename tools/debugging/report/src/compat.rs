//! Deprecated aliases for public items that were renamed.

use crate::event_history::executed_code::FunctionLister;
use crate::{
    Analysis, Artifacts, DebuggerStop, EventHistory, Failure, FailureKind, Recording, ReportInput,
    SimulatedRun,
};
use labgob::Field;
use record::Focus;
use std::time::Duration;

#[doc(hidden)]
#[deprecated(note = "renamed to `Analysis`")]
pub type Case<'a> = Analysis<'a>;

// This is a re-export because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::Artifacts as Drawing;

#[doc(hidden)]
#[deprecated(note = "renamed to `ReportInput`")]
pub type Outcome<'a> = ReportInput<'a>;

#[doc(hidden)]
#[deprecated(note = "renamed to `DebuggerStop`")]
pub type Stop = DebuggerStop;

#[doc(hidden)]
#[deprecated(note = "renamed to `EventHistory`")]
pub type Story = EventHistory;

#[doc(hidden)]
#[deprecated(note = "renamed to `Recording`")]
pub type Trace = Recording;

#[doc(hidden)]
#[deprecated(note = "renamed to `TIMEOUT_MESSAGE_PREFIX`")]
pub const TOO_LONG: &str = crate::TIMEOUT_MESSAGE_PREFIX;

#[doc(hidden)]
#[deprecated(note = "renamed to `DIAGNOSIS_PREFIX`")]
pub const WHY: &str = crate::DIAGNOSIS_PREFIX;

#[doc(hidden)]
#[deprecated(note = "renamed to `appended_entries`")]
pub fn appended(method: &str, args: Vec<Field>) -> (usize, usize) {
    crate::appended_entries(method, args)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `has_safety_violation`")]
pub fn breaks_rule() -> bool {
    crate::has_safety_violation()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `write_artifacts`")]
pub fn draw(analysis: &Analysis<'_>, input: &ReportInput<'_>) -> Artifacts {
    crate::write_artifacts(analysis, input)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `failure_summary`")]
pub fn head(message: &str) -> String {
    failure_summary(message)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `format_event_history`")]
pub fn list(
    analysis: &Analysis<'_>,
    history: &EventHistory,
    debug_command: Option<&str>,
) -> String {
    crate::format_event_history(analysis, history, debug_command)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `format_operations`")]
pub fn operations() -> String {
    crate::format_operations()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `package_name`")]
pub fn package() -> Option<String> {
    crate::package_name()
}

#[doc(hidden)]
#[deprecated(note = "renamed to `replay_command`")]
pub fn replay(package: &str, test_binary: &str, test: &str, seed: u64) -> String {
    crate::replay_command(package, test_binary, test, seed)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `event_history`")]
pub fn story(analysis: &Analysis<'_>, server_thread_failed: bool) -> EventHistory {
    crate::event_history(analysis, server_thread_failed)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `with_diagnosis`")]
pub fn with_reason(message: &str, history: &EventHistory) -> String {
    with_diagnosis(message, history)
}

impl<'a> Analysis<'a> {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `new`")]
    pub fn of(recording: &'a Recording) -> Analysis<'a> {
        Analysis::new(recording)
    }
}

impl Recording {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `capture`")]
    pub fn read(end: Duration, focus: Option<Focus>) -> Recording {
        Recording::capture(end, focus)
    }
}

impl SimulatedRun {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `hunt_make_command`")]
    pub fn by_make(&self, target: &str) -> Option<String> {
        self.hunt_make_command(target)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `debug_command`")]
    pub fn debug(&self, test: &str) -> Option<String> {
        self.debug_command(test)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `play_command`")]
    pub fn play(&self, test: &str) -> Option<String> {
        self.play_command(test)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `replay_command`")]
    pub fn replay(&self, test: &str) -> String {
        self.replay_command(test)
    }
}

// These three take a failure as text. The lab itself passes a `Failure`.

#[doc(hidden)]
pub fn with_diagnosis(message: &str, history: &EventHistory) -> String {
    let mut failure = Failure::from_message(message);
    failure.add_findings(history);
    failure.to_string()
}

#[doc(hidden)]
pub fn failure_summary(message: &str) -> String {
    let mut failure = Failure::from_message(message);
    if message.starts_with(crate::TIMEOUT_MESSAGE_PREFIX) {
        failure.kind = FailureKind::Timeout;
    }
    failure.summary()
}

impl EventHistory {
    #[doc(hidden)]
    pub fn add_executed_code(
        &mut self,
        message: &str,
        failed_segment: usize,
        list_functions: FunctionLister<'_>,
    ) {
        let is_diagnosed = Failure::from_message(message).diagnosis.is_some();
        self.list_executed_code(is_diagnosed, failed_segment, list_functions);
    }
}

impl Failure {
    #[doc(hidden)]
    #[deprecated(note = "use `shorten_for_terminal`")]
    pub fn shorten_details(&mut self) {
        while self.details.lines().count() > 2 && self.remove_last_detail() {}
    }
}

impl EventHistory {
    #[doc(hidden)]
    #[deprecated(note = "use `shorten_for_terminal`")]
    pub fn trim_events(&mut self, max_lines: usize) {
        crate::line_limit::cut_events(self, |_| true, max_lines);
    }

    #[doc(hidden)]
    #[deprecated(note = "use `shorten_for_terminal`")]
    pub fn limit_event_lines(&mut self, max_lines: usize) {
        crate::line_limit::cut_events(self, |_| true, max_lines);
    }
}
