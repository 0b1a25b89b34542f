//! Makes Ctrl-C print what is known about a failed or stuck test before it ends the process.
//!
//! Ctrl-C is deferred only while some child has such news. It does not reach the children, because
//! each has its own process group. A graded test in real time always has news, because
//! `grade-with-cargo` stops a slow one with the same signal.
//!
//! If the test has already passed, Ctrl-C ends only its child, which may be in the grader's final
//! check. The process reports the pass as usual, and ends before it would run another test.

use super::child_process::ChildProcess;
use super::child_results::{ChildResults, ReportedResult};
use crate::protocol::{RESULT_SEPARATOR, RunRequest};
use crate::terminal::{format_failure, wrap_message};
use parking_lot::Mutex;
use std::io::Write;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// How long a stuck child may take to report its failure. A second Ctrl-C ends the wait.
const FAILURE_TIMEOUT: Duration = Duration::from_secs(30);

/// The number of watches that are deferring Ctrl-C. The last one lets it end the process.
static DEFERRAL_COUNT: Mutex<usize> = Mutex::new(0);

/// Whether Ctrl-C stays deferred until a pass has been reported.
static IS_POSTPONED: AtomicBool = AtomicBool::new(false);

/// Ends the process if Ctrl-C was postponed in order to report a pass.
pub(super) fn exit_if_interrupted() {
    if IS_POSTPONED.load(Ordering::SeqCst) {
        sim::os::resume_interrupts();
    }
}

/// Watches for Ctrl-C during one run.
pub(super) struct InterruptWatch<'a> {
    request: &'a RunRequest,
    is_deferring: bool,
}

impl InterruptWatch<'_> {
    pub(super) fn new(request: &RunRequest) -> InterruptWatch<'_> {
        InterruptWatch {
            request,
            is_deferring: false,
        }
    }

    /// Starts to defer Ctrl-C if `child` has news. After Ctrl-C, returns true if the test has
    /// passed. If it has not, prints the news and never returns.
    pub(super) fn poll(&mut self, child: &mut ChildProcess) -> bool {
        if !self.is_deferring && self.has_news(child) {
            let mut count = DEFERRAL_COUNT.lock();
            self.is_deferring = *count > 0 || sim::os::defer_interrupt();
            *count += usize::from(self.is_deferring);
        }
        if !self.is_interrupted() {
            return false;
        }
        if child.results.has_passed() {
            return true;
        }
        let text = self
            .describe_failure(child)
            .unwrap_or_else(|| self.fail_stuck_test(child));
        // The test may have passed before it noticed the request to fail.
        if child.results.has_passed() {
            return true;
        }
        let _ = std::io::stderr().write_all(text.as_bytes());
        self.stop_deferring();
        loop {
            std::thread::park();
        }
    }

    /// Ends the watch. After Ctrl-C, this ends the process too, unless there is a pass to report.
    pub(super) fn finish(mut self, results: &ChildResults) {
        if self.is_interrupted() && results.has_passed() {
            self.is_deferring = false;
            IS_POSTPONED.store(true, Ordering::SeqCst);
        }
    }

    fn is_interrupted(&self) -> bool {
        self.is_deferring && sim::os::was_interrupted()
    }

    fn has_news(&self, child: &ChildProcess) -> bool {
        let request = self.request;
        let is_shown = request.simulation.as_ref().is_none_or(|run| run.is_shown);
        let has_failed =
            request.first_run_output.is_some() || child.results.has_provisional_failure();
        let is_graded_alone =
            request.options.is_graded && request.simulation.is_none() && !request.is_side_by_side;
        let is_stuck = child.results.is_stuck;
        is_shown && !request.is_untrusted() && (has_failed || is_stuck || is_graded_alone)
    }

    fn describe_failure(&self, child: &ChildProcess) -> Option<String> {
        let results = &child.results;
        let message = match results.latest_result() {
            Some(ReportedResult::Failed { failure, .. }) => {
                let mut failure = failure.clone();
                failure.appendix.clear();
                format_failure(&failure, "")
            }
            _ => self.request.first_run_output.clone()?,
        };
        let test = &self.request.test;
        let note = format_missing_analysis(results.has_final_result(), "was interrupted");
        let mut text = format!("\n{test}:\n{message}{}\n", wrap_message(&note));
        if let Some(run) = &self.request.simulation {
            let command = self.request.replay_command.clone();
            let command = command.unwrap_or_else(|| run.replay_command(test));
            let seed = run.seed;
            text += &format!("{test} failed with seed {seed}. To replay it, run:\n  {command}\n");
        }
        Some(text)
    }

    /// Makes a stuck child fail its test, and returns what remains to be printed.
    fn fail_stuck_test(&self, child: &mut ChildProcess) -> String {
        child.request_failure();
        let mut result: Option<String> = None;
        let on_output = &mut |line: &[u8]| match &mut result {
            Some(text) => *text += &String::from_utf8_lossy(line),
            None => {
                result = line
                    .ends_with(RESULT_SEPARATOR.as_bytes())
                    .then(String::new)
            }
        };
        let deadline = Instant::now() + FAILURE_TIMEOUT;
        let should_stop = |results: &ChildResults| results.is_over_budget() || results.has_passed();
        child.supervise_until(deadline, should_stop, on_output);
        if child.results.has_passed() {
            return String::new();
        }
        child.kill_and_drain(on_output);
        let test = &self.request.test;
        match (
            child.results.has_final_result(),
            self.request.inherits_stderr(),
        ) {
            (true, true) => String::new(),
            (true, false) => format!("\n{test}:\n{}", result.unwrap_or_default()),
            (false, _) => (self.describe_failure(child))
                .unwrap_or_else(|| format!("\n{test} was interrupted.\n")),
        }
    }

    fn stop_deferring(&mut self) {
        if std::mem::take(&mut self.is_deferring) {
            let mut count = DEFERRAL_COUNT.lock();
            *count -= 1;
            if *count == 0 {
                sim::os::resume_interrupts();
            }
        }
    }
}

impl Drop for InterruptWatch<'_> {
    fn drop(&mut self) {
        self.stop_deferring();
    }
}

/// Returns the line that says what a failure lacks. `fate` completes "the analysis ...".
pub(super) fn format_missing_analysis(has_message: bool, fate: &str) -> String {
    let missing = if has_message {
        "failure report"
    } else {
        "diagnosis, trace or failure report"
    };
    format!("  note: no {missing}, because the analysis {fate}")
}
