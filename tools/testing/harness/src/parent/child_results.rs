//! Collects the messages that a child sends, and decides which of its results counts.

use crate::protocol::{self, ChildMessage};
use line_formats::PassedLine;
use record::actions::Steps;
use report::{Artifacts, Failure};
use std::time::Duration;

/// The maximum number of warnings to keep, because the code under test can send any number.
const MAX_WARNINGS: usize = 4;

/// The same for titles.
const MAX_TITLES: usize = 16;

/// A test result, as the child reported it.
pub(super) enum ReportedResult {
    Passed(Option<PassedLine>),
    Failed {
        failure: Box<Failure>,
        out_of_threads: bool,
    },
}

/// Everything that a child has reported so far.
#[derive(Default)]
pub(super) struct ChildResults {
    /// The secret token that a message must contain to report a pass.
    token: String,
    /// Whether the child has sent [`ChildMessage::Started`] or a pass.
    pub(super) has_started: bool,
    /// The first final result. Later ones are ignored.
    pub(super) final_result: Option<ReportedResult>,
    /// The result to use if the child dies before sending a final one. Once this is a failure,
    /// only a later failure, which has more details, replaces it.
    pub(super) provisional_result: Option<ReportedResult>,
    pub(super) is_simulator_limit: bool,
    pub(super) has_suspended_threads: bool,
    /// The limit that the work after the verdict exceeded, such as "5 s of CPU time".
    pub(super) exceeded_budget: Option<String>,
    /// Whether the child has warned that a call is stuck.
    pub(super) is_stuck: bool,
    pub(super) warnings: Vec<String>,
    /// The warning about the first thread that panicked after the test passed.
    pub(super) late_panic: Option<String>,
    /// The warning that the test could not check its rule, which is also in `warnings`.
    pub(super) unchecked_rule: Option<String>,
    pub(super) is_inconclusive: bool,
    pub(super) leak_warning: Option<String>,
    pub(super) cpu_time: Option<Duration>,
    pub(super) metrics: Option<String>,
    pub(super) title_lines: Vec<String>,
    pub(super) actions: Steps,
    pub(super) artifacts: Option<Artifacts>,
}

impl ChildResults {
    pub(super) fn new(token: String) -> ChildResults {
        ChildResults {
            token,
            ..ChildResults::default()
        }
    }

    pub(super) fn has_final_result(&self) -> bool {
        self.final_result.is_some()
    }

    pub(super) fn is_over_budget(&self) -> bool {
        self.exceeded_budget.is_some()
    }

    /// Returns the result that counts if the child sends no other.
    pub(super) fn latest_result(&self) -> Option<&ReportedResult> {
        let provisional = self.provisional_result.as_ref();
        self.final_result.as_ref().or(provisional)
    }

    pub(super) fn has_passed(&self) -> bool {
        matches!(self.latest_result(), Some(ReportedResult::Passed(_)))
    }

    pub(super) fn has_failed(&self) -> bool {
        matches!(self.latest_result(), Some(ReportedResult::Failed { .. }))
    }

    pub(super) fn has_provisional_failure(&self) -> bool {
        matches!(self.provisional_result, Some(ReportedResult::Failed { .. }))
    }

    /// Handles one line from the child's socket. The line may come from the code under test, so
    /// anything invalid is ignored.
    pub(super) fn handle_line(&mut self, line: &[u8]) {
        let Some(message) = protocol::decode_line(line) else {
            return;
        };
        match message {
            ChildMessage::Started => self.has_started = true,
            ChildMessage::Passed {
                token,
                line,
                is_final,
            } => {
                if token == self.token {
                    self.has_started = true;
                    self.store_result(ReportedResult::Passed(line), is_final);
                }
            }
            ChildMessage::Failed {
                failure,
                out_of_threads,
                is_final,
            } => {
                let result = ReportedResult::Failed {
                    failure,
                    out_of_threads,
                };
                self.store_result(result, is_final);
            }
            ChildMessage::Resumed if self.has_provisional_failure() => {}
            ChildMessage::Resumed => self.provisional_result = None,
            ChildMessage::SimulatorLimit => self.is_simulator_limit = true,
            ChildMessage::SuspendedThreads => self.has_suspended_threads = true,
            ChildMessage::OverBudget { limit } => {
                if self.provisional_result.is_some() {
                    self.exceeded_budget = Some(limit);
                }
            }
            ChildMessage::Stuck => self.is_stuck = true,
            ChildMessage::Warning { text } => self.store_warning(text),
            ChildMessage::UncheckedRule { text } => {
                self.unchecked_rule = Some(text.clone());
                self.store_warning(text);
            }
            ChildMessage::Inconclusive => self.is_inconclusive = true,
            ChildMessage::Leak { text } => self.leak_warning = Some(text),
            ChildMessage::CpuTime(time) => self.cpu_time = Some(time),
            ChildMessage::LatePanic { text } => {
                self.late_panic.get_or_insert(text);
            }
            ChildMessage::Metrics { metrics } => self.metrics = Some(metrics),
            ChildMessage::TitleLine(line) => {
                self.title_lines.push(line);
                self.title_lines.truncate(MAX_TITLES);
            }
            ChildMessage::Actions(actions) => self.actions = actions,
            ChildMessage::Artifacts(artifacts) => self.artifacts = Some(artifacts),
        }
    }

    fn store_warning(&mut self, text: String) {
        if self.warnings.len() < MAX_WARNINGS {
            self.warnings.push(text);
        }
    }

    fn store_result(&mut self, result: ReportedResult, is_final: bool) {
        if is_final {
            self.final_result.get_or_insert(result);
        } else if !self.has_provisional_failure() || matches!(result, ReportedResult::Failed { .. })
        {
            self.provisional_result = Some(result);
        }
    }
}
