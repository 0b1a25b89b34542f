//! Parses the command line and runs the chosen subcommand.

use crate::console::print_error;
use crate::job::{GradingJob, print_sandbox_warnings};
use crate::options::Options;
use crate::report::gradescope::GradescopeOptions;
use anyhow::{Context, Result, ensure};
use clap::{Parser, Subcommand};
use sandbox::SandboxPolicy;
use sandbox::reaper;
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::time::Instant;

/// The environment variable that `grade folder` sets for each grader that it starts. A grader that
/// sees it exits when its parent does.
pub const CLASS_RUN_ENV_VAR: &str = "GRADE_CLASS";

/// The exit code for invalid options. Clap uses the same code.
const USAGE_EXIT_CODE: i32 = 2;

/// Grades submissions for Lab 2 and Lab 3.
#[derive(Parser)]
#[command(name = "grade")]
struct Cli {
    #[command(subcommand)]
    command: GradeCommand,
}

#[derive(Subcommand)]
enum GradeCommand {
    /// Grades one submission. If the output goes to a file or a pipe, the last line holds the
    /// scores as JSON.
    Handin {
        /// The submission: an archive such as lab3-handin.tar, or a folder that contains the
        /// archive or the source files.
        archive: PathBuf,
        #[command(flatten)]
        gradescope: GradescopeOptions,
        #[command(flatten)]
        options: Options,
    },
    /// Grades the submissions of a whole class. An interrupted run resumes where it stopped.
    #[command(disable_help_flag = true)]
    Folder {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Builds the lab's own crates and stores the build in the cache (--cache).
    Prepare {
        #[command(flatten)]
        options: Options,
    },
    /// Warns about each protection that this machine's sandbox lacks. Autolab's `job` uses this.
    #[command(hide = true)]
    CheckSandbox,
    /// Runs a program in the sandbox. The grader uses this internally.
    #[command(hide = true)]
    Confine(SandboxPolicy),
}

/// Runs the grader with this process's command-line arguments.
pub fn main() -> ExitCode {
    let started = Instant::now();
    if std::env::var_os(CLASS_RUN_ENV_VAR).is_some() {
        reaper::terminate_with_parent();
    }
    let result = match Cli::parse().command {
        GradeCommand::Handin {
            archive,
            gradescope,
            options,
        } => grade_submission(&archive, gradescope, options, started),
        GradeCommand::Folder { arguments } => exec_class_grader(&arguments),
        GradeCommand::Prepare { options } => prepare_cache(options, started),
        GradeCommand::CheckSandbox => {
            print_sandbox_warnings();
            Ok(())
        }
        GradeCommand::Confine(policy) => return sandbox::enter_and_exec(&policy),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            print_error(&format!("{error:#}"));
            ExitCode::FAILURE
        }
    }
}

fn grade_submission(
    submission: &Path,
    gradescope: GradescopeOptions,
    options: Options,
    started: Instant,
) -> Result<()> {
    forbid_memory_inspection();
    reaper::become_subreaper();
    exit_if_options_invalid(&options);
    options.validate_sandbox()?;
    let job = GradingJob::new(options, gradescope, started)?;
    Arc::new(job).grade_and_exit(submission)
}

fn prepare_cache(options: Options, started: Instant) -> Result<()> {
    exit_if_options_invalid(&options);
    let job = GradingJob::new(options, GradescopeOptions::default(), started)?;
    Arc::new(job).prepare_cache()
}

/// Exits with a usage error if the options contradict each other, or if they need the simulator and
/// this platform does not support it.
fn exit_if_options_invalid(options: &Options) {
    let result = options
        .validate()
        .and_then(|()| options.validate_platform());
    if let Err(error) = result {
        print_error(&format!("{error:#}"));
        std::process::exit(USAGE_EXIT_CODE)
    }
}

/// Replaces this process with a `cargo run` of the tool that grades a class, which only instructors
/// have. This function returns only if the tool cannot be started.
fn exec_class_grader(arguments: &[OsString]) -> Result<()> {
    let manifest = lab::workspace_root()?.join("course/tools/class/Cargo.toml");
    ensure!(
        manifest.exists(),
        "this command needs the instructors' copy of the lab: {} is missing",
        manifest.display()
    );
    let cargo = std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into());
    let error = Command::new(cargo)
        .args(["run", "--bin", "class", "--manifest-path"])
        .arg(manifest)
        .args(["--", "folder"])
        .args(arguments)
        .exec();
    Err(error).context("cannot start cargo")
}

/// Prevents other processes from reading the grader's memory. The grader keeps a secret token
/// there, which a test process must send back to prove that it passed. Student code could otherwise
/// steal the token and fake a pass.
fn forbid_memory_inspection() {
    #[cfg(all(target_os = "linux", not(as_macos)))]
    {
        use rustix::process::{DumpableBehavior, set_dumpable_behavior};
        // This call can fail only if its argument is invalid.
        let _ = set_dumpable_behavior(DumpableBehavior::NotDumpable);
    }
}
