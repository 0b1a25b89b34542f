//! Fork server: a process that starts up and runs the simulator's self-test once, and then forks
//! for each trial. This saves about 10% of a hunt's time.
//!
//! Requests and outcomes are exchanged as lines of JSON on the server's stdin and stdout.

use crate::trial::{FinishedTrial, Trial};
use serde::{Deserialize, Serialize};
use std::fs::File;
use std::io::{self, BufRead, BufReader, Write};
use std::os::fd::AsFd;
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

/// The long option that makes a hunt binary act as a fork server, without its leading dashes.
pub(crate) const FORK_SERVER_OPTION: &str = "nest";

/// A request to the fork server to run one trial.
#[derive(Serialize, Deserialize)]
struct TrialRequest {
    seed: u64,
    scenario: String,
    options: TrialOptions,
}

/// Switches for the slow parts of a trial, which are not always needed.
#[derive(Clone, Copy, Serialize, Deserialize)]
pub(crate) struct TrialOptions {
    /// Whether leaked threads cause a warning.
    pub(crate) checks_leaks: bool,
    /// Whether a failure comes with a backtrace, a diagnosis and an event history.
    pub(crate) explains_failure: bool,
}

/// A handle to a fork server process. Dropping it stops the process.
pub(crate) struct ForkServer {
    process: Child,
    stdout: BufReader<ChildStdout>,
}

impl ForkServer {
    /// Starts a hunt binary as a fork server.
    pub(crate) fn spawn(binary: &Path) -> io::Result<ForkServer> {
        let mut process = Command::new(binary)
            .arg(format!("--{FORK_SERVER_OPTION}"))
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            // Ctrl-C must not end a trial halfway. The server exits when its stdin is closed.
            .process_group(0)
            .spawn()?;
        let stdout = BufReader::new(process.stdout.take().expect("stdout is piped"));
        Ok(ForkServer { process, stdout })
    }

    /// Runs one trial and waits for its outcome.
    pub(crate) fn run_trial(
        &mut self,
        trial: &Trial,
        options: TrialOptions,
    ) -> io::Result<FinishedTrial> {
        let request = TrialRequest {
            seed: trial.seed,
            scenario: trial.scenario.to_string(),
            options,
        };
        let mut stdin = self.process.stdin.as_ref().expect("stdin is piped");
        writeln!(stdin, "{}", serde_json::to_string(&request)?)?;
        let mut line = String::new();
        self.stdout.read_line(&mut line)?;
        Ok(serde_json::from_str(&line)?)
    }
}

impl Drop for ForkServer {
    fn drop(&mut self) {
        // `wait` closes the server's stdin, which makes it exit. An error means that it is gone.
        let _ = self.process.wait();
    }
}

/// The fork server's main loop, which handles requests until stdin is closed.
pub(crate) fn serve_requests(
    run_trial: impl Fn(&Trial, TrialOptions) -> FinishedTrial,
) -> io::Result<()> {
    harness::prepare_to_fork();
    // Bypass the standard library's shared stdin reader, because the forked children use it.
    let stdin = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    for line in BufReader::new(stdin).lines() {
        let request: TrialRequest = serde_json::from_str(&line?)?;
        let trial = Trial {
            seed: request.seed,
            scenario: request.scenario.parse().map_err(io::Error::other)?,
        };
        let outcome = run_trial(&trial, request.options);
        writeln!(io::stdout(), "{}", serde_json::to_string(&outcome)?)?;
    }
    Ok(())
}
