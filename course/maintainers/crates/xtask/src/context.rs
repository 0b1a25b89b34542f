//! The repository under test, and the folder and variables in which one check runs its commands.

use crate::case::{self, Solution, Solutions};
use crate::output::Output;
use crate::process::Process;
use crate::settings::Settings;
use anyhow::{Context as _, Result, bail, ensure};
use rustix::fs::{FlockOperation, flock};
use std::cell::{Cell, RefCell};
use std::env;
use std::fmt;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;
use xshell::{Cmd, Shell};

/// No command of any check needs this long, so one that does has hung.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(2 * 60 * 60);

/// The caller's variables that would change what a check observes, besides the `LAB_` variables.
const HIDDEN_VARIABLES: [&str; 8] = [
    "CARGO_TARGET_DIR",
    "CARGO_BUILD_TARGET_DIR",
    "MAKEFLAGS",
    "MAKELEVEL",
    "MFLAGS",
    "RUST_BACKTRACE",
    "RUST_LOG",
    "WIRE_FORMAT",
];

pub struct Repository {
    pub root: PathBuf,
    pub settings: Settings,
    pub solutions: Solutions,
}

impl Repository {
    pub fn open(root: &Path, settings: Settings) -> Result<Repository> {
        ensure!(
            root.join("course").is_dir(),
            "{} is not the root of the repository. Run course/check instead.",
            root.display()
        );
        let root = root.canonicalize()?;
        Ok(Repository {
            solutions: case::load_solutions(&root)?,
            root,
            settings,
        })
    }

    pub fn solution(&self, name: &str) -> Result<&Solution> {
        self.solutions.get(name)
    }

    /// Reserves the scratch folder until the returned file is dropped.
    pub fn lock_scratch_folder(&self) -> Result<File> {
        let target = self.root.join("target");
        fs::create_dir_all(&target)?;
        let lock = File::create(target.join("scratch.lock"))?;
        if flock(&lock, FlockOperation::NonBlockingLockExclusive).is_err() {
            bail!(
                "another course/check or course/maintainers/survey is using target/scratch. \
                 Wait for it to finish."
            );
        }
        Ok(lock)
    }
}

/// The error of a check that cannot run on this machine. It holds the reason.
#[derive(Debug)]
pub struct NotRun(String);

impl fmt::Display for NotRun {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

type Cleanup = Box<dyn FnOnce() -> Result<()>>;

/// The state of one check. It starts in the repository's root, with an empty scratch folder.
pub struct Context<'a> {
    pub repository: &'a Repository,
    pub root: &'a Path,
    pub settings: &'a Settings,
    pub scratch: PathBuf,
    /// Holds the current folder and the variables for the check's commands.
    pub shell: Shell,
    command_count: Cell<usize>,
    cleanups: RefCell<Vec<Cleanup>>,
}

impl<'a> Context<'a> {
    /// The caller must hold the lock on the scratch folder.
    pub fn new(repository: &'a Repository) -> Result<Context<'a>> {
        let shell = Shell::new()?;
        shell.change_dir(&repository.root);
        let scratch = repository.root.join("target/scratch");
        shell.remove_path(&scratch)?;
        shell.create_dir(scratch.join("logs"))?;
        Ok(Context {
            repository,
            root: &repository.root,
            settings: &repository.settings,
            scratch,
            shell,
            command_count: Cell::new(0),
            cleanups: RefCell::default(),
        })
    }

    /// Registers work for the end of the check, whether it passes or not.
    pub fn on_exit(&self, cleanup: impl FnOnce() -> Result<()> + 'static) {
        self.cleanups.borrow_mut().push(Box::new(cleanup));
    }

    pub fn clean_up(self) -> Result<()> {
        let mut result = Ok(());
        for cleanup in self.cleanups.into_inner() {
            result = result.and(cleanup());
        }
        result
    }

    /// Starts a command whose input stays open.
    pub fn start_interactive(&self, command: Cmd<'_>) -> Result<Process> {
        Process::start(isolate(command), Stdio::piped(), self.next_log_path())
    }

    pub fn start(&self, command: Cmd<'_>) -> Result<Process> {
        Process::start(isolate(command), Stdio::null(), self.next_log_path())
    }

    /// Runs a command, which may succeed or fail.
    pub fn capture(&self, command: Cmd<'_>) -> Result<Output> {
        let text = command.to_string();
        let mut process = self.start(command)?;
        let has_exited = process.wait(COMMAND_TIMEOUT)?;
        let output = process.output()?;
        output.ensure(has_exited, format!("this command hangs: {text}"))?;
        Ok(output)
    }

    /// Runs a command that must succeed.
    pub fn run(&self, command: Cmd<'_>) -> Result<Output> {
        let message = format!("this command failed: {command}");
        let output = self.capture(command)?;
        output.ensure(output.is_success(), message)?;
        Ok(output)
    }

    /// Runs a command that must fail. A command that cannot start or is killed does not count.
    pub fn run_failing(&self, command: Cmd<'_>) -> Result<Output> {
        let text = command.to_string();
        let output = self.capture(command)?;
        match output.code {
            Some(0) => Err(output.error(format!("expected this command to fail: {text}"))),
            // These are the shell's codes for a program that is not executable or is missing.
            Some(126 | 127) => Err(output.error(format!("this command cannot run: {text}"))),
            None => Err(output.error(format!("this command was killed: {text}"))),
            Some(_) => Ok(output),
        }
    }

    /// Runs a command that must succeed, and returns its standard output alone.
    pub fn read(&self, command: Cmd<'_>) -> Result<String> {
        let text = command.to_string();
        let result = isolate(command).stdin(Stdio::null()).output();
        let output = result.with_context(|| format!("cannot run {text}"))?;
        let errors = Output::from_text(String::from_utf8_lossy(&output.stderr));
        errors.ensure(
            output.status.success(),
            format!("this command failed: {text}"),
        )?;
        Ok(String::from_utf8(output.stdout)?)
    }

    /// Returns a command that runs a line of Bash, and fails if any part of the line fails.
    pub fn bash(&self, line: &str) -> Cmd<'_> {
        self.shell.cmd("bash").args(["-eo", "pipefail", "-c", line])
    }

    /// Ends the check as not run, unless this line of Bash succeeds.
    pub fn require(&self, line: &str) -> Result<()> {
        if !self.capture(self.bash(line))?.is_success() {
            bail!(NotRun(format!(
                "the check needs a machine on which this succeeds: {line}"
            )));
        }
        Ok(())
    }

    pub fn is_installed(&self, program: &str) -> bool {
        let path = self.shell.var_os("PATH").unwrap_or_default();
        env::split_paths(&path).any(|folder| folder.join(program).is_file())
    }

    fn next_log_path(&self) -> PathBuf {
        let number = self.command_count.get() + 1;
        self.command_count.set(number);
        self.scratch.join(format!("logs/{number}.log"))
    }
}

/// Hides the caller's settings from a command, except those that the check itself has set.
fn isolate(command: Cmd<'_>) -> Command {
    let mut command = Command::from(command);
    // Checks share build folders, so one must not start with the failure of another.
    if !command.get_envs().any(|(own, _)| own == "LAB_MEMORY") {
        command.env("LAB_MEMORY", "0");
    }
    for (name, _) in env::vars_os() {
        let text = name.to_string_lossy();
        let is_hidden = text.starts_with("LAB_") || HIDDEN_VARIABLES.contains(&&*text);
        if is_hidden && !command.get_envs().any(|(own, _)| own == name) {
            command.env_remove(&name);
        }
    }
    command
}
