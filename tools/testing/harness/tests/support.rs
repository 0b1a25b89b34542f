//! Helpers that run the sample tests (`sample/main.rs`) as a user would, and check their output.

#![allow(dead_code, reason = "each test binary uses only some of the helpers")]

use harness::{LeakPolicy, SimulatedRun, TestRun, TrustLevel};
use std::ffi::OsStr;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Mutex;
use std::time::Duration;
use tempfile::TempDir;

/// The names and values of environment variables.
pub type EnvVars<'a> = [(&'a str, &'a str)];

/// The path of the binary that contains the sample tests.
pub const SAMPLE_BINARY: &str = env!("CARGO_BIN_EXE_sample-tests");

/// The seed of each simulation whose test does not set `LAB_SEED`.
pub const DEFAULT_SEED: u64 = 7;

/// The values of `LAB_SIM` that work on this system.
pub const LAB_SIM_VALUES: &[&str] = if harness::CAN_SIMULATE {
    &["0", "1"]
} else {
    &["0"]
};

const REAL_TIME_ENV: &EnvVars<'_> = &[];
const SIMULATED_ENV: &EnvVars<'_> = &[("LAB_SIM", "1")];
const KERNEL_THREADS_ENV: &EnvVars<'_> = &[("LAB_SIM", "1"), ("LAB_SIM_SWITCH", "kernel")];

const FAILURE_EXIT_CODE: i32 = 101;
const USAGE_EXIT_CODE: i32 = 2;

/// The keywords that start a case in a case file, with the exit codes that they expect.
const CASE_KEYWORDS: [(&str, i32); 4] = [
    ("passes", 0),
    ("fails", FAILURE_EXIT_CODE),
    ("rejects", USAGE_EXIT_CODE),
    ("no-match", 4),
];

/// The number of cases that run at the same time. They spend most of their time waiting.
const PARALLEL_CASES: usize = 4;

/// Runs all cases in a case file. The top of `cases/general.txt` describes the format.
pub fn run_case_file(contents: &str) {
    // An indented line continues the case above it.
    let contents = contents.replace("\n  ", " | ");
    let lines = contents
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'));
    let queue = Mutex::new(lines);
    let next_line = || queue.lock().unwrap().next();
    std::thread::scope(|scope| {
        for _ in 0..PARALLEL_CASES {
            scope.spawn(|| {
                // Cases with the same test and seed write files with the same names, so each
                // thread needs its own folder.
                let binary = SampleBinaryCopy::create();
                while let Some(line) = next_line() {
                    OutputCase::parse(line).check(&binary);
                }
            });
        }
    });
}

/// One case from a case file: a command line and the output that it must produce.
struct OutputCase<'a> {
    /// The case as it is written in the file, for error messages.
    source: &'a str,
    exit_code: i32,
    /// The suffix of the case's keyword, which selects how the case is run. `+` means in the
    /// simulator, `*` means both in real time and in the simulator, and an empty string adds no
    /// settings to those in the case.
    mode_suffix: &'a str,
    env: Vec<(&'a str, &'a str)>,
    args: Vec<&'a str>,
    /// Text that the output must contain, or must not contain if it starts with `!`.
    expectations: Vec<&'a str>,
}

impl<'a> OutputCase<'a> {
    fn parse(source: &'a str) -> OutputCase<'a> {
        let (keyword, exit_code) = CASE_KEYWORDS
            .into_iter()
            .find(|(keyword, _)| source.starts_with(keyword))
            .unwrap();
        let mut fields = source[keyword.len()..].split(" | ");
        let (mode_suffix, command_line) = fields.next().unwrap().split_once(' ').unwrap();
        let mut env = Vec::new();
        let mut args = Vec::new();
        for word in command_line.split(' ') {
            match word.split_once('=') {
                Some(variable) if !word.starts_with('-') => env.push(variable),
                _ => args.push(word),
            }
        }
        OutputCase {
            source,
            exit_code,
            mode_suffix,
            env,
            args,
            expectations: fields.collect(),
        }
    }

    /// Returns whether the only argument is a test's name, in which case `--exact` is added.
    fn runs_single_test(&self) -> bool {
        self.args.len() == 1
    }

    fn check(&self, binary: &SampleBinaryCopy) {
        let modes: &[&EnvVars<'_>] = match self.mode_suffix {
            "*" if harness::CAN_SIMULATE => &[REAL_TIME_ENV, SIMULATED_ENV, KERNEL_THREADS_ENV],
            "+" => &[SIMULATED_ENV, KERNEL_THREADS_ENV],
            _ => &[REAL_TIME_ENV],
        };
        let mut failure_messages = Vec::new();
        for mode_env in modes {
            let mut command = binary.command();
            if self.runs_single_test() {
                command.arg("--exact");
            }
            command
                .args(&self.args)
                .envs([mode_env, &self.env[..]].concat());
            let output = capture_output(&mut command);
            self.check_output(&output);
            if self.exit_code == FAILURE_EXIT_CODE && !self.mode_suffix.is_empty() {
                let is_simulated = !mode_env.is_empty();
                failure_messages.push(output.check_failure_report(self.args[0], is_simulated));
            }
        }
        if let [.., simulated, on_kernel_threads] = &failure_messages[..] {
            assert_eq!(
                simulated, on_kernel_threads,
                "{}: the runs differ",
                self.source
            );
        }
    }

    fn check_output(&self, output: &RunOutput) {
        let text = &output.text;
        let context = format!("{}: {text}", self.source);
        assert_eq!(output.exit_code, Some(self.exit_code), "{context}");
        for expectation in &self.expectations {
            let expectation = expectation.replace("\\n", "\n");
            match expectation.strip_prefix('!') {
                Some(forbidden) => {
                    assert!(
                        !text.contains(forbidden),
                        "{forbidden:?} appears in {context}"
                    );
                }
                None => assert!(
                    text.contains(&expectation)
                        || join_lines(text).contains(expectation.trim_start_matches(' ')),
                    "no {expectation:?} in {context}"
                ),
            }
        }
        if self.exit_code == USAGE_EXIT_CODE {
            assert_eq!(text.lines().count(), 1, "{context}");
        }
        if self.exit_code == FAILURE_EXIT_CODE && self.runs_single_test() {
            assert!(!text.contains("... Passed"), "{context}");
            let expects_timeout = self.env.iter().any(|(name, _)| *name == "SAMPLE_LIMIT");
            assert_eq!(
                text.contains("took longer than"),
                expects_timeout,
                "{context}"
            );
        }
    }
}

/// Replaces each line break and the indentation after it with a space, which undoes wrapping.
fn join_lines(text: &str) -> String {
    text.lines().map(str::trim).collect::<Vec<_>>().join(" ")
}

/// Returns a command that runs the sample binary with these arguments.
pub fn sample_command(args: &[&str]) -> Command {
    let mut command = isolated_command(SAMPLE_BINARY);
    command.args(args);
    command
}

/// Returns a command that does not inherit the user's `LAB_*` or `RUST_*` variables.
pub fn isolated_command(program: impl AsRef<Path>) -> Command {
    let mut command = Command::new(program.as_ref());
    command.env_remove("RUST_LOG");
    command.env_remove("RUST_BACKTRACE");
    for variable in harness::VARIABLES {
        command.env_remove(variable.name);
    }
    command
}

/// Far more time than a slow machine needs, but less than the ten minutes for which the hanging
/// samples sleep. The slowest sample spins for two CPU seconds, which can take a minute.
pub const HANG_TIME: Duration = Duration::from_secs(500);

/// Returns the settings with which the grader would run a sample test.
pub fn graded_run_of_sample(test: &str) -> TestRun<'_> {
    graded_run_of_command(sample_command(&[]), test)
}

/// Returns the settings with which the grader would run a test in the binary that `command` starts.
pub fn graded_run_of_command(command: Command, test: &str) -> TestRun<'_> {
    TestRun {
        launch: command.into(),
        test,
        limit: HANG_TIME,
        trust: TrustLevel::Foreign,
        workspace: None,
        simulation: None,
        left_threads: LeakPolicy::for_test(test, false),
        grading: None,
    }
}

pub fn simulation_with_seed(seed: u64) -> SimulatedRun {
    SimulatedRun {
        seed,
        ..SimulatedRun::default()
    }
}

/// Returns the number of the last line of the samples' source that is `statement`.
pub fn line_of(statement: &str) -> usize {
    let lines = (1..).zip(include_str!("sample/main.rs").lines());
    let matches = lines.filter(|(_, line)| line.trim() == statement);
    matches.last().unwrap().0
}

/// Runs one sample test with these environment variables.
pub fn run_sample(test: &str, env: &EnvVars<'_>) -> RunOutput {
    capture_output(sample_command(&["--exact", test]).envs(env.iter().copied()))
}

/// Runs a command to completion. If it sets `LAB_SIM` but no seed, it gets [`DEFAULT_SEED`].
pub fn capture_output(command: &mut Command) -> RunOutput {
    // The harness rejects a seed in real time, so `isolated_command` is too early to set one.
    let is_simulated = env_value(command, "LAB_SIM").is_some_and(|value| value != "0");
    if is_simulated && env_value(command, "LAB_SEED").is_none() {
        command.env("LAB_SEED", DEFAULT_SEED.to_string());
    }
    let output = command.output().unwrap();
    RunOutput {
        exit_code: output.status.code(),
        text: String::from_utf8([output.stdout, output.stderr].concat()).unwrap(),
    }
}

fn env_value<'a>(command: &'a Command, name: &str) -> Option<&'a OsStr> {
    let (_, value) = command.get_envs().find(|(key, _)| *key == name)?;
    value
}

/// The exit code and output of a finished command.
pub struct RunOutput {
    pub exit_code: Option<i32>,
    /// Standard output, followed by standard error.
    pub text: String,
}

impl RunOutput {
    #[track_caller]
    pub fn assert_passed_with(&self, expected: &[&str]) {
        self.assert_exited_with(0, expected);
    }

    #[track_caller]
    pub fn assert_failed_with(&self, expected: &[&str]) {
        self.assert_exited_with(FAILURE_EXIT_CODE, expected);
    }

    #[track_caller]
    fn assert_exited_with(&self, exit_code: i32, expected: &[&str]) {
        let text = &self.text;
        assert_eq!(self.exit_code, Some(exit_code), "{text}");
        for part in expected {
            assert!(text.contains(part), "{part:?} is missing in: {text}");
        }
    }

    /// Checks a failed test's replay command, HTML report and log file, and returns its failure
    /// message. The message is empty if the process exited without reporting a failure.
    #[track_caller]
    fn check_failure_report(&self, test: &str, is_simulated: bool) -> String {
        let replay_prefix = format!("LAB_SIM=1 LAB_SEED={DEFAULT_SEED} ");
        let text = &self.text;
        if is_simulated {
            // The replay command must appear exactly once, after the summary.
            let marker = format!("To replay it, run:\n  {replay_prefix}");
            let (before, after) = text.split_once(&marker).unwrap();
            assert!(before.contains("test result: FAILED"), "{text}");
            assert!(after.contains(&format!(" --exact {test}\n")), "{text}");
            assert!(!after.contains("To replay it"), "{text}");
        }
        let Some((_, failure)) = text.split_once("  ... FAILED after ") else {
            return String::new();
        };
        let report = self.read_html_report();
        assert!(report.contains(&format!("\"name\":\"{test}\"")) && report.contains("</html>"));
        let log = self.read_log_file();
        assert!(log.contains("failed: "), "{log}");
        assert_eq!(log.contains(&replay_prefix), is_simulated, "{log}");
        let message = failure.split("\n  log: ").next().unwrap();
        for line in format!("  ... FAILED after {message}").lines() {
            let is_command = line.starts_with("  make ");
            assert!(
                is_command || line.chars().count() <= 100,
                "too long: {line}"
            );
        }
        message.to_string()
    }

    /// Reads the HTML report whose path the test printed.
    #[track_caller]
    pub fn read_html_report(&self) -> String {
        self.read_file_at_printed_path("  picture: ")
    }

    /// Reads the log file whose path the test printed.
    #[track_caller]
    pub fn read_log_file(&self) -> String {
        self.read_file_at_printed_path("  log: ")
    }

    #[track_caller]
    fn read_file_at_printed_path(&self, prefix: &str) -> String {
        let Some(path) = self.text.lines().find_map(|line| line.strip_prefix(prefix)) else {
            panic!("no line starts with {prefix:?} in: {}", self.text);
        };
        std::fs::read_to_string(path).unwrap()
    }
}

/// A copy of the sample binary in a temporary folder, which is also where it writes its reports.
pub struct SampleBinaryCopy {
    dir: TempDir,
}

impl SampleBinaryCopy {
    pub fn create() -> SampleBinaryCopy {
        let copy = SampleBinaryCopy {
            dir: tempfile::tempdir().unwrap(),
        };
        // Use `cp` instead of `fs::copy`. A process that another test forks in the meantime would
        // inherit our open file, and a binary that is open for writing cannot be executed.
        let status = Command::new("cp")
            .arg(SAMPLE_BINARY)
            .arg(copy.binary())
            .status()
            .unwrap();
        assert!(status.success());
        copy
    }

    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    fn binary(&self) -> PathBuf {
        self.dir().join("sample-tests")
    }

    pub fn command(&self) -> Command {
        let mut command = isolated_command(self.binary());
        command.env("CARGO_TARGET_DIR", self.dir());
        command
    }

    /// Like [`run_sample`], with this copy.
    pub fn run(&self, test: &str, env: &EnvVars<'_>) -> RunOutput {
        let mut command = self.command();
        capture_output(command.args(["--exact", test]).envs(env.iter().copied()))
    }

    /// Returns the sorted file names of the HTML reports that this copy has written.
    pub fn html_report_names(&self) -> Vec<String> {
        let mut names = sorted_file_names(&self.dir().join("pictures"));
        names.retain(|name| name.ends_with(".html"));
        names
    }
}

/// Lists the files in `dir`. The list is empty if the folder does not exist.
pub fn sorted_file_names(dir: &Path) -> Vec<String> {
    let entries = std::fs::read_dir(dir).into_iter().flatten();
    let mut names: Vec<String> = entries
        .map(|entry| entry.unwrap().file_name().into_string().unwrap())
        .collect();
    names.sort();
    names
}
