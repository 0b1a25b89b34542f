//! Runs test cases and prints their results in the format of libtest, Rust's built-in test runner.
//!
//! Editors and cargo-nextest parse that format.

use super::outcome::TestOutcome;
use crate::environment::non_empty_var;
use crate::terminal::{format_for_terminal, write_stdout};
use parking_lot::Mutex;
use std::io::IsTerminal;
use std::process::ExitCode;
use std::time::{Duration, Instant};

/// libtest's exit code if any test failed.
const FAILURE_EXIT_CODE: u8 = 101;

const ANSI_RED: u8 = 31;
const ANSI_GREEN: u8 = 32;
const ANSI_YELLOW: u8 = 33;

/// A test that the command line selects.
pub(super) struct TestCase {
    pub(super) name: &'static str,
    pub(super) is_simulated: bool,
    /// Whether the test runs only with `--ignored` or `--include-ignored`.
    pub(super) is_ignored: bool,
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
    /// Returns whether [`run`] executes `case`.
    pub(super) fn executes(&self, case: &TestCase) -> bool {
        let is_wanted = if case.is_ignored {
            self.ignored || self.include_ignored
        } else {
            !self.ignored
        };
        is_wanted && !self.list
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

/// Calls `run_case` for the `selected` cases on `workers` threads, or only prints their names if
/// `--list` was given. The binary has `total` tests. Returns the outcomes in the order in which the
/// tests finished.
pub(super) fn run(
    options: &LibtestOptions,
    selected: &[TestCase],
    total: usize,
    workers: usize,
    run_case: &(dyn Fn(&TestCase) -> TestOutcome + Sync),
) -> Vec<TestOutcome> {
    let started = Instant::now();
    let mut cases = Vec::from_iter(selected);
    cases.retain(|case| case.is_ignored || !options.ignored);
    if options.list {
        for case in cases {
            print_listed_test(case, options.format);
        }
        return Vec::new();
    }

    let color_by_default = std::io::stdout().is_terminal() && non_empty_var("NO_COLOR").is_none();
    let longest_name = cases.iter().map(|case| case.name.len()).max();
    let printer = ResultPrinter {
        format: options.format,
        reports_time: options.reports_time,
        uses_color: options.color.unwrap_or(color_by_default),
        name_width: longest_name.filter(|_| options.aligns_results).unwrap_or(0),
    };
    // With several workers, a name is printed with its result, so that no two tests share a line.
    let is_name_first =
        workers == 1 && (options.prints_name_first || options.format == OutputFormat::Json);
    let queue = Mutex::new(cases.iter());
    let take_case = || queue.lock().next();
    let outcomes = Mutex::new(Vec::new());
    let work = || {
        while let Some(case) = take_case() {
            if is_name_first {
                printer.print_test_name(case.name);
            }
            let outcome = options.executes(case).then(|| run_case(case));
            // The lock also keeps the other workers from printing their results.
            let mut outcomes = outcomes.lock();
            if !is_name_first {
                printer.print_test_name(case.name);
            }
            printer.print_result(case.name, outcome.as_ref());
            outcomes.extend(outcome);
        }
    };

    printer.print_header(cases.len());
    std::thread::scope(|scope| {
        for _ in 1..workers.min(cases.len()) {
            scope.spawn(work);
        }
        work();
    });
    let outcomes = outcomes.into_inner();
    if !options.omits_failure_list {
        printer.print_failures(&outcomes);
    }
    printer.print_totals(&outcomes, cases.len(), total, started.elapsed());
    outcomes
}

/// Returns the text that is shown for a failed test in the final list of failures.
fn failure_message(outcome: &TestOutcome) -> Option<String> {
    let failure = outcome.failure.as_ref()?;
    Some(format_for_terminal(&failure.message, std::io::stdout()))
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

    /// `outcome` is `None` if the test was ignored.
    fn print_result(&self, name: &str, outcome: Option<&TestOutcome>) {
        let (word, symbol, color) = match outcome {
            Some(outcome) if outcome.has_failed() => ("FAILED", "F", ANSI_RED),
            Some(_) => ("ok", ".", ANSI_GREEN),
            None => ("ignored", "i", ANSI_YELLOW),
        };
        let timed = outcome.filter(|_| self.reports_time);
        let seconds = timed.map(|outcome| outcome.duration.as_secs_f64());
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
                if let Some(message) = outcome.and_then(failure_message) {
                    let stdout = format!("Error: \"{message}\"\n");
                    // Serializing a string cannot fail.
                    let stdout = serde_json::to_string(&stdout).unwrap_or_default();
                    fields += &format!(r#", "stdout": {stdout}"#);
                }
                print_json_event(&fields);
            }
        }
    }

    fn print_failures(&self, outcomes: &[TestOutcome]) {
        let mut messages = String::new();
        let mut names = String::new();
        for outcome in outcomes {
            if let Some(message) = failure_message(outcome) {
                messages += &format!("---- {} ----\n{message}\n\n", outcome.test);
                names += &format!("    {}\n", outcome.test);
            }
        }
        if !names.is_empty() && self.format != OutputFormat::Json {
            print_text(&format!("\nfailures:\n\n{messages}\nfailures:\n{names}"));
        }
    }

    /// Prints the last line of a run that selected `count` of the binary's `total` tests.
    fn print_totals(
        &self,
        outcomes: &[TestOutcome],
        count: usize,
        total: usize,
        elapsed: Duration,
    ) {
        let failed = outcomes.iter().filter(|test| test.has_failed()).count();
        let passed = outcomes.len() - failed;
        let ignored = count - outcomes.len();
        let filtered_out = total - count;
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
