//! Runs one test of either lab, with a time limit, and measures it.

use crate::test_output::{self, Figures};
use anyhow::{Context, Result, bail};
use rustix::process::{Pid, Signal, kill_process_group};
use signal_hook::consts::{SIGHUP, SIGINT, SIGTERM};
use std::fs::{self, File};
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

/// GNU time, which reports the CPU time and the peak memory of a command.
const TIME_PROGRAM: &str = "/usr/bin/time";

/// Makes GNU time print the user time, the system time, and the peak memory in kB.
const TIME_FORMAT_OPTION: &str = "--format=%U %S %M";

const EXIT_POLL_INTERVAL: Duration = Duration::from_millis(20);

/// The command that runs a test.
pub struct TestCommand<'a> {
    pub program: &'a Path,
    pub arguments: Vec<String>,
    pub folder: &'a Path,
}

/// How a test ended.
pub enum Verdict {
    Passed(Figures),
    /// Holds the first line of the reason.
    Failed(String),
    /// It was stopped at the time limit.
    Hung,
    /// The lab has no test of this name.
    Missing,
}

impl Verdict {
    pub fn word(&self) -> &'static str {
        match self {
            Verdict::Passed(_) => "passed",
            Verdict::Failed(_) => "FAILED",
            Verdict::Hung => "HUNG",
            Verdict::Missing => "missing",
        }
    }
}

/// What a test's processes used.
#[derive(Clone, Copy)]
pub struct Resources {
    pub cpu_seconds: f64,
    pub peak_megabytes: f64,
}

/// The result of one test on one side.
pub struct Outcome {
    pub verdict: Verdict,
    pub elapsed: Duration,
    pub resources: Option<Resources>,
    /// The file with the test's output.
    pub log: PathBuf,
}

impl Outcome {
    /// The time that the test reported if it passed, or else the time until it ended.
    pub fn seconds(&self) -> f64 {
        match &self.verdict {
            Verdict::Passed(figures) => figures.seconds,
            _ => self.elapsed.as_secs_f64(),
        }
    }
}

/// Runs tests, and keeps their output in a folder.
pub struct Runner {
    log_dir: PathBuf,
    timeout: Duration,
    pub has_gnu_time: bool,
    /// Set by Ctrl-C, which does not reach the test's own process group.
    is_interrupted: Arc<AtomicBool>,
}

impl Runner {
    pub fn new(log_dir: PathBuf, timeout: Duration) -> Result<Runner> {
        let is_interrupted = Arc::new(AtomicBool::new(false));
        for signal in [SIGINT, SIGTERM, SIGHUP] {
            signal_hook::flag::register(signal, is_interrupted.clone())?;
        }
        let probe = Command::new(TIME_PROGRAM)
            .args([TIME_FORMAT_OPTION, "true"])
            .output();
        Ok(Runner {
            log_dir,
            timeout,
            has_gnu_time: probe.is_ok_and(|output| output.status.success()),
            is_interrupted,
        })
    }

    /// Runs a command that covers `test_count` tests, each of which gets the time limit.
    pub fn run(
        &self,
        test: &TestCommand<'_>,
        log_name: &str,
        test_count: usize,
    ) -> Result<Outcome> {
        let log = self.log_dir.join(format!("{log_name}.log"));
        let log_file =
            File::create(&log).with_context(|| format!("cannot write {}", log.display()))?;
        let usage_file = tempfile::NamedTempFile::new_in(&self.log_dir)?;
        let mut command = Command::new(test.program);
        if self.has_gnu_time {
            command = Command::new(TIME_PROGRAM);
            command.args([TIME_FORMAT_OPTION, "--output"]);
            command.arg(usage_file.path()).arg(test.program);
        }
        // Variables such as LAB_SIM would make the two sides run different tests.
        for (name, _) in std::env::vars_os() {
            if name.to_string_lossy().starts_with("LAB_") {
                command.env_remove(name);
            }
        }
        // A Rust test's failure quotes source lines from the workspace that this variable names.
        command.env("CARGO_MANIFEST_DIR", test.folder);
        let started = Instant::now();
        let mut child = command
            .args(&test.arguments)
            .current_dir(test.folder)
            .stdin(Stdio::null())
            .stdout(log_file.try_clone()?)
            .stderr(log_file)
            .process_group(0)
            .spawn()
            .with_context(|| format!("cannot run {}", test.program.display()))?;
        let status = self.wait(&mut child, started + self.timeout * test_count as u32)?;
        let elapsed = started.elapsed();

        let output = test_output::read_log(&log)?;
        let verdict =
            match (status, output.figures) {
                (None, _) => Verdict::Hung,
                (Some(status), Some(figures)) if status.success() => Verdict::Passed(figures),
                (Some(status), None) if status.success() && output.has_no_tests => Verdict::Missing,
                (Some(status), _) => Verdict::Failed(output.failure.unwrap_or_else(|| {
                    format!("it ended without a result or a reason ({status})")
                })),
            };
        Ok(Outcome {
            verdict,
            elapsed,
            resources: parse_resources(&fs::read_to_string(usage_file.path())?),
            log,
        })
    }

    /// Waits for a process to exit. At the deadline, kills its group and returns `None`.
    fn wait(&self, child: &mut Child, deadline: Instant) -> Result<Option<ExitStatus>> {
        let is_interrupted = || self.is_interrupted.load(Ordering::SeqCst);
        while Instant::now() < deadline && !is_interrupted() {
            if let Some(status) = child.try_wait()? {
                return Ok(Some(status));
            }
            std::thread::sleep(EXIT_POLL_INTERVAL);
        }
        // An error only means that the processes have just exited.
        let _ = kill_process_group(Pid::from_child(child), Signal::KILL);
        child.wait()?;
        if is_interrupted() {
            bail!("interrupted");
        }
        Ok(None)
    }
}

fn parse_resources(text: &str) -> Option<Resources> {
    let mut numbers = text.lines().last()?.split(' ').map(str::parse::<f64>);
    let mut next = || numbers.next()?.ok();
    Some(Resources {
        cpu_seconds: next()? + next()?,
        peak_megabytes: next()? / 1000.0,
    })
}
