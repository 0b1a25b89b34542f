//! Runs tests, and prints about them what Rust's own test programs print: people, editors and cargo-nextest know it.

use super::process::print;
use std::fmt::Write;
use std::io::IsTerminal;
use std::process::ExitCode;
use std::sync::mpsc::channel;
use std::time::Instant;

/// The exit code if a test has failed.
const FAILED: u8 = 101;

/// Why a test has failed.
pub(super) type Failed = String;

/// A test.
pub(super) struct Trial {
    name: &'static str,
    is_ignored: bool,
    run: Box<dyn FnOnce() -> Result<(), Failed> + Send>,
}

impl Trial {
    pub(super) fn test(
        name: &'static str,
        run: impl FnOnce() -> Result<(), Failed> + Send + 'static,
    ) -> Trial {
        Trial {
            name,
            is_ignored: false,
            run: Box::new(run),
        }
    }

    /// Whether the test runs only if ignored tests are asked for.
    pub(super) fn with_ignored_flag(self, is_ignored: bool) -> Trial {
        Trial { is_ignored, ..self }
    }
}

/// What is printed.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum Format {
    #[default]
    Pretty,
    /// One character for each test.
    Terse,
    Json,
}

/// The options of the command line that libtest has too.
#[derive(Clone, Debug, Default)]
pub(super) struct Arguments {
    pub(super) list: bool,
    pub(super) exact: bool,
    pub(super) skip: Vec<String>,
    pub(super) ignored: bool,
    pub(super) include_ignored: bool,
    pub(super) format: Format,
    /// Whether to print colours. None: if somebody sees them.
    pub(super) color: Option<bool>,
}

/// How a test has ended.
enum Outcome {
    Passed,
    Ignored,
    Failed(Failed),
}

/// The exit code of libtest.
pub(super) fn exit_code(has_failed: bool) -> ExitCode {
    if has_failed {
        ExitCode::from(FAILED)
    } else {
        ExitCode::SUCCESS
    }
}

/// Lists those of the tests that are `wanted`, or runs them, `threads` at a time. Returns whether one has failed.
pub(super) fn run(
    arguments: &Arguments,
    tests: Vec<Trial>,
    wanted: &[&str],
    threads: usize,
) -> bool {
    let (begun, all) = (Instant::now(), tests.len());
    let is_wanted =
        |test: &Trial| wanted.contains(&test.name) && (test.is_ignored || !arguments.ignored);
    let tests: Vec<Trial> = tests.into_iter().filter(is_wanted).collect();
    if arguments.list {
        tests
            .iter()
            .for_each(|test| print(format!("{}: test\n", test.name).as_bytes()));
        return false;
    }
    let left_out = all - tests.len();
    let is_seen = || {
        std::io::stdout().is_terminal()
            && std::env::var_os("NO_COLOR").is_none_or(|no| no.is_empty())
    };
    let printer = Printer {
        format: arguments.format,
        has_colors: arguments.color.unwrap_or_else(is_seen),
    };
    let width = tests.iter().map(|test| test.name.len()).max().unwrap_or(0);
    printer.begin(tests.len());
    let runs_ignored = arguments.ignored || arguments.include_ignored;
    let run = |test: Trial| match test.is_ignored && !runs_ignored {
        true => Outcome::Ignored,
        false => (test.run)().map_or_else(Outcome::Failed, |()| Outcome::Passed),
    };
    let (mut passed, mut ignored, mut failures) = (0, 0, Vec::new());
    let mut end = |name: &'static str, outcome: Outcome| {
        printer.outcome(name, &outcome);
        match outcome {
            Outcome::Passed => passed += 1,
            Outcome::Ignored => ignored += 1,
            Outcome::Failed(why) => failures.push((name, why)),
        }
    };
    if threads == 1 {
        for test in tests {
            let name = test.name;
            printer.name(name, width);
            end(name, run(test));
        }
    } else {
        let (wait, next) = crossbeam_channel::unbounded();
        tests.into_iter().for_each(|test| _ = wait.send(test));
        drop(wait);
        let (ended, outcomes) = channel();
        std::thread::scope(|scope| {
            for _ in 0..threads {
                let (next, ended, run) = (next.clone(), ended.clone(), &run);
                scope.spawn(move || {
                    next.iter()
                        .for_each(|test| _ = ended.send((test.name, run(test))))
                });
            }
            drop(ended);
            // Tests that run at once would mix their lines.
            for (name, outcome) in outcomes {
                printer.name(name, width);
                end(name, outcome);
            }
        });
    }
    printer.failures(&failures);
    printer.end(
        [passed, failures.len(), ignored, left_out],
        begun.elapsed().as_secs_f64(),
    );
    !failures.is_empty()
}

#[derive(Clone, Copy)]
struct Printer {
    format: Format,
    has_colors: bool,
}

impl Printer {
    fn begin(self, count: usize) {
        self.say(match self.format {
            Format::Json => {
                format!(r#"{{ "type": "suite", "event": "started", "test_count": {count} }}"#)
                    + "\n"
            }
            _ => format!(
                "\nrunning {count} test{}\n",
                if count == 1 { "" } else { "s" }
            ),
        });
    }

    /// Announces a test.
    fn name(self, name: &str, width: usize) {
        match self.format {
            Format::Pretty => self.say(format!("test {name:width$} ... ")),
            Format::Terse => {}
            Format::Json => {
                self.say(
                    format!(r#"{{ "type": "test", "event": "started", "name": "{name}" }}"#) + "\n",
                );
            }
        }
    }

    fn outcome(self, name: &str, outcome: &Outcome) {
        let (word, color) = match outcome {
            Outcome::Passed => ("ok", 32),
            Outcome::Failed(_) => ("FAILED", 31),
            Outcome::Ignored => ("ignored", 33),
        };
        self.say(match self.format {
            Format::Pretty => self.colored(word, color) + "\n",
            Format::Terse => self.colored(if word == "ok" { "." } else { &word[..1] }, color),
            Format::Json => {
                let why = match outcome {
                    Outcome::Failed(why) => {
                        // A text can be written as JSON.
                        let why = serde_json::to_string(&format!("Error: \"{why}\"\n"))
                            .unwrap_or_default();
                        format!(r#", "stdout": {why}"#)
                    }
                    _ => String::new(),
                };
                let event = word.to_lowercase();
                format!(r#"{{ "type": "test", "name": "{name}", "event": "{event}"{why} }}"#) + "\n"
            }
        });
    }

    fn failures(self, failures: &[(&str, Failed)]) {
        if failures.is_empty() || self.format == Format::Json {
            return;
        }
        let mut text = "\nfailures:\n\n".to_string();
        // Writing to a String does not fail.
        failures
            .iter()
            .for_each(|(name, why)| _ = write!(text, "---- {name} ----\n{why}\n\n"));
        text += "\nfailures:\n";
        failures
            .iter()
            .for_each(|(name, _)| _ = writeln!(text, "    {name}"));
        self.say(text);
    }

    fn end(self, [passed, failed, ignored, left_out]: [usize; 4], seconds: f64) {
        let (word, color) = if failed == 0 {
            ("ok", 32)
        } else {
            ("FAILED", 31)
        };
        self.say(match self.format {
            Format::Json => format!(
                "{{ \"type\": \"suite\", \"event\": \"{}\", \"passed\": {passed}, \"failed\": {failed}, \"ignored\": {ignored}, \
                 \"measured\": 0, \"filtered_out\": {left_out}, \"exec_time\": {seconds} }}\n",
                word.to_lowercase()
            ),
            _ => format!(
                "\ntest result: {}. {passed} passed; {failed} failed; {ignored} ignored; 0 measured; {left_out} filtered out; \
                 finished in {seconds:.2}s\n\n",
                self.colored(word, color)
            ),
        });
    }

    fn colored(self, word: &str, color: u8) -> String {
        if self.has_colors {
            format!("\x1b[{color}m{word}\x1b[0m")
        } else {
            word.to_string()
        }
    }

    fn say(self, text: String) {
        print(text.as_bytes());
    }
}
