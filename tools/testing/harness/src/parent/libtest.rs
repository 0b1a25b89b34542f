//! Runs test cases and prints their results in the format of libtest, Rust's built-in test runner.
//!
//! Editors and cargo-nextest parse that format.

use super::outcome::TestOutcome;
use crate::environment::non_empty_var;
use crate::terminal::{format_for_terminal, write_stdout};
use std::io::IsTerminal;
use std::process::ExitCode;
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

/// libtest's exit code if any test failed.
const FAILURE_EXIT_CODE: u8 = 101;

const ANSI_RED: u8 = 31;
const ANSI_GREEN: u8 = 32;
const ANSI_YELLOW: u8 = 33;

/// The text that is shown for a failed test in the final list of failures.
type FailureMessage = String;

/// What running a [`TestCase`] showed.
pub(super) struct FinishedCase {
    /// `None` if the test passed.
    pub(super) failure: Option<FailureMessage>,
    pub(super) duration: Duration,
}

impl FinishedCase {
    pub(super) fn new(outcome: &TestOutcome, duration: Duration) -> FinishedCase {
        let failure = outcome.failure.as_ref();
        FinishedCase {
            failure: failure.map(|one| format_for_terminal(&one.message, std::io::stdout())),
            duration,
        }
    }
}

/// A named test that is ready to run.
pub(super) struct TestCase {
    pub(super) name: &'static str,
    /// Whether the test runs only with `--ignored` or `--include-ignored`.
    pub(super) is_ignored: bool,
    run: Box<dyn FnOnce() -> FinishedCase + Send>,
}

impl TestCase {
    pub(super) fn new(
        name: &'static str,
        run: impl FnOnce() -> FinishedCase + Send + 'static,
    ) -> TestCase {
        TestCase {
            name,
            is_ignored: false,
            run: Box::new(run),
        }
    }

    fn execute(self, runs_ignored: bool) -> TestCaseResult {
        if self.is_ignored && !runs_ignored {
            return TestCaseResult::Ignored;
        }
        let FinishedCase { failure, duration } = (self.run)();
        match failure {
            None => TestCaseResult::Passed(duration),
            Some(message) => TestCaseResult::Failed(duration, message),
        }
    }
}

/// The value of the `--format` option.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum OutputFormat {
    /// One line per test.
    #[default]
    Pretty,
    /// One character per test.
    Terse,
    /// One JSON object per event.
    Json,
}

/// The command-line options that the harness shares with libtest.
#[derive(Clone, Debug, Default)]
pub(super) struct LibtestOptions {
    pub(super) list: bool,
    pub(super) exact: bool,
    pub(super) skip: Vec<String>,
    pub(super) ignored: bool,
    pub(super) include_ignored: bool,
    pub(super) format: OutputFormat,
    /// Whether to use color, or `None` to use it only in a terminal.
    pub(super) color: Option<bool>,
    /// Whether a test's name precedes its output. Otherwise the name and the result share a line,
    /// which is what scripts look for.
    pub(super) prints_name_first: bool,
    /// Whether the names are padded to one width, which libtest does not do.
    pub(super) aligns_results: bool,
    pub(super) reports_time: bool,
    /// Whether to leave out the list of failures at the end of the run.
    pub(super) omits_failure_list: bool,
}

impl LibtestOptions {
    /// Returns whether [`run`] executes a case that the filters select.
    pub(super) fn executes(&self, is_ignored: bool) -> bool {
        let is_wanted = if is_ignored {
            self.ignored || self.include_ignored
        } else {
            !self.ignored
        };
        is_wanted && !self.list
    }
}

enum TestCaseResult {
    Passed(Duration),
    Ignored,
    Failed(Duration, FailureMessage),
}

/// The test counts and failures that are printed at the end of a run.
#[derive(Default)]
struct RunSummary {
    passed: usize,
    ignored: usize,
    filtered_out: usize,
    /// The name and message of each failed test.
    failures: Vec<(&'static str, FailureMessage)>,
}

impl RunSummary {
    fn add(&mut self, name: &'static str, result: TestCaseResult) {
        match result {
            TestCaseResult::Passed(_) => self.passed += 1,
            TestCaseResult::Ignored => self.ignored += 1,
            TestCaseResult::Failed(_, message) => self.failures.push((name, message)),
        }
    }
}

/// Returns the exit code that libtest would use.
pub(super) fn exit_code(has_failed: bool) -> ExitCode {
    if has_failed {
        ExitCode::from(FAILURE_EXIT_CODE)
    } else {
        ExitCode::SUCCESS
    }
}

/// Runs the `selected` cases on `workers` threads, or only prints their names if `--list` was
/// given. Returns whether any of them failed.
pub(super) fn run(
    options: &LibtestOptions,
    mut cases: Vec<TestCase>,
    selected: &[&str],
    workers: usize,
) -> bool {
    let started = Instant::now();
    let total = cases.len();
    cases.retain(|case| selected.contains(&case.name) && (case.is_ignored || !options.ignored));
    if options.list {
        for case in &cases {
            print_listed_test(case, options.format);
        }
        return false;
    }

    let color_by_default = std::io::stdout().is_terminal() && non_empty_var("NO_COLOR").is_none();
    let longest_name = cases.iter().map(|case| case.name.len()).max();
    let printer = ResultPrinter {
        format: options.format,
        reports_time: options.reports_time,
        uses_color: options.color.unwrap_or(color_by_default),
        name_width: longest_name.filter(|_| options.aligns_results).unwrap_or(0),
    };
    let mut summary = RunSummary {
        filtered_out: total - cases.len(),
        ..RunSummary::default()
    };
    let runs_ignored = options.executes(true);

    printer.print_header(cases.len());
    if workers == 1 {
        let is_name_first = options.prints_name_first || options.format == OutputFormat::Json;
        for case in cases {
            let name = case.name;
            if is_name_first {
                printer.print_test_name(name);
            }
            let result = case.execute(runs_ignored);
            if !is_name_first {
                printer.print_test_name(name);
            }
            printer.print_result(name, &result);
            summary.add(name, result);
        }
    } else {
        run_in_parallel(cases, workers, runs_ignored, &mut |name, result| {
            // The name is printed with the result, so that the lines of different tests do not mix.
            printer.print_test_name(name);
            printer.print_result(name, &result);
            summary.add(name, result);
        });
    }
    if !options.omits_failure_list {
        printer.print_failures(&summary);
    }
    printer.print_totals(&summary, started.elapsed());
    !summary.failures.is_empty()
}

/// Runs the cases on `workers` threads, and calls `on_result` on the current thread for each one.
fn run_in_parallel(
    cases: Vec<TestCase>,
    workers: usize,
    runs_ignored: bool,
    on_result: &mut dyn FnMut(&'static str, TestCaseResult),
) {
    let workers = workers.min(cases.len());
    // None of the sends can fail, because the receivers outlive the senders.
    let (case_sender, queue) = crossbeam_channel::unbounded();
    for case in cases {
        let _ = case_sender.send(case);
    }
    drop(case_sender);

    let (result_sender, results) = channel();
    std::thread::scope(|scope| {
        for _ in 0..workers {
            let queue = queue.clone();
            let result_sender = result_sender.clone();
            scope.spawn(move || {
                for case in queue {
                    let _ = result_sender.send((case.name, case.execute(runs_ignored)));
                }
            });
        }
        drop(result_sender);
        for (name, result) in results {
            on_result(name, result);
        }
    });
}

/// Prints the progress and results of a run in one of libtest's formats.
struct ResultPrinter {
    format: OutputFormat,
    uses_color: bool,
    reports_time: bool,
    /// The width to which names are padded, or 0 to print them exactly as libtest does.
    name_width: usize,
}

impl ResultPrinter {
    fn print_header(&self, count: usize) {
        if self.format == OutputFormat::Json {
            print_json_event(&format!(
                r#""type": "suite", "event": "started", "test_count": {count}"#
            ));
        } else {
            let noun = if count == 1 { "test" } else { "tests" };
            print_text(&format!("\nrunning {count} {noun}\n"));
        }
    }

    fn print_test_name(&self, name: &str) {
        let width = self.name_width;
        match self.format {
            OutputFormat::Pretty => print_text(&format!("test {name:width$} ... ")),
            OutputFormat::Terse => {}
            OutputFormat::Json => print_json_event(&format!(
                r#""type": "test", "event": "started", "name": "{name}""#
            )),
        }
    }

    fn print_result(&self, name: &str, result: &TestCaseResult) {
        let (word, symbol, color) = match result {
            TestCaseResult::Passed(_) => ("ok", ".", ANSI_GREEN),
            TestCaseResult::Failed(..) => ("FAILED", "F", ANSI_RED),
            TestCaseResult::Ignored => ("ignored", "i", ANSI_YELLOW),
        };
        let seconds = match result {
            TestCaseResult::Passed(duration) | TestCaseResult::Failed(duration, _) => {
                self.reports_time.then_some(duration.as_secs_f64())
            }
            TestCaseResult::Ignored => None,
        };
        match self.format {
            OutputFormat::Pretty => {
                let time = seconds.map_or(String::new(), |seconds| format!(" <{seconds:.3}s>"));
                print_text(&format!("{}{time}\n", self.colorize(word, color)));
            }
            OutputFormat::Terse => print_text(&self.colorize(symbol, color)),
            OutputFormat::Json => {
                let event = word.to_lowercase();
                let mut fields = format!(r#""type": "test", "name": "{name}", "event": "{event}""#);
                if let Some(seconds) = seconds {
                    fields += &format!(r#", "exec_time": {seconds}"#);
                }
                if let TestCaseResult::Failed(_, message) = result {
                    let stdout = format!("Error: \"{message}\"\n");
                    // Serializing a string cannot fail.
                    let stdout = serde_json::to_string(&stdout).unwrap_or_default();
                    fields += &format!(r#", "stdout": {stdout}"#);
                }
                print_json_event(&fields);
            }
        }
    }

    fn print_failures(&self, summary: &RunSummary) {
        if summary.failures.is_empty() || self.format == OutputFormat::Json {
            return;
        }
        let mut text = "\nfailures:\n\n".to_string();
        for (name, message) in &summary.failures {
            text += &format!("---- {name} ----\n{message}\n\n");
        }
        text += "\nfailures:\n";
        for (name, _) in &summary.failures {
            text += &format!("    {name}\n");
        }
        print_text(&text);
    }

    fn print_totals(&self, summary: &RunSummary, elapsed: Duration) {
        let RunSummary {
            passed,
            ignored,
            filtered_out,
            ..
        } = summary;
        let failed = summary.failures.len();
        let seconds = elapsed.as_secs_f64();
        let (word, color) = if failed == 0 {
            ("ok", ANSI_GREEN)
        } else {
            ("FAILED", ANSI_RED)
        };
        if self.format == OutputFormat::Json {
            let event = word.to_lowercase();
            print_json_event(&format!(
                "\"type\": \"suite\", \"event\": \"{event}\", \"passed\": {passed}, \
                 \"failed\": {failed}, \"ignored\": {ignored}, \"measured\": 0, \
                 \"filtered_out\": {filtered_out}, \"exec_time\": {seconds}"
            ));
        } else {
            let word = self.colorize(word, color);
            print_text(&format!(
                "\ntest result: {word}. {passed} passed; {failed} failed; {ignored} ignored; \
                 0 measured; {filtered_out} filtered out; finished in {seconds:.2}s\n\n"
            ));
        }
    }

    fn colorize(&self, text: &str, ansi_color: u8) -> String {
        if self.uses_color {
            format!("\x1b[{ansi_color}m{text}\x1b[0m")
        } else {
            text.to_string()
        }
    }
}

fn print_listed_test(case: &TestCase, format: OutputFormat) {
    let TestCase {
        name, is_ignored, ..
    } = case;
    if format == OutputFormat::Json {
        print_json_event(&format!(
            r#""type": "test", "event": "discovered", "name": "{name}", "ignore": {is_ignored}"#
        ));
    } else {
        print_text(&format!("{name}: test\n"));
    }
}

/// Prints a line with a JSON object that has these comma-separated fields.
fn print_json_event(fields: &str) {
    print_text(&format!("{{ {fields} }}\n"));
}

fn print_text(text: &str) {
    write_stdout(text.as_bytes());
}
