//! The command line.

use crate::confine::{self, Allowance};
use crate::grading::Grading;
use crate::options::{Options, WORKSPACE};
use crate::strays;
use anyhow::{Context, Result, ensure};
use clap::{Parser, Subcommand};
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::Arc;
use std::time::Instant;

/// Grades hand-ins of Lab 2 and of Lab 3.
#[derive(Parser)]
#[command(name = "grade")]
struct Cli {
    #[command(subcommand)]
    what: What,
}

#[derive(Subcommand)]
enum What {
    /// Grades one hand-in; if the output goes to a file or a pipe, its last line has the scores.
    Handin {
        /// The archive: lab3-handin.tar, or lab2-handin.tar with a part of Lab 2. Also a folder with it, or with the files.
        archive: PathBuf,
        /// The file to which the scores are also written as Gradescope reads them (results.json).
        #[arg(long, value_name = "FILE")]
        gradescope: Option<PathBuf>,
        #[command(flatten)]
        options: Options,
    },
    /// Grades the hand-ins of a class. If it was stopped, it goes on where it was.
    #[command(disable_help_flag = true)]
    Folder {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
    /// Fills the cache (--cache) with a build of everything that is not handed in.
    Prepare {
        #[command(flatten)]
        options: Options,
    },
    /// Runs a program that can do only what these arguments allow: for the grader's own use.
    #[command(hide = true)]
    Confine(Allowance),
    /// Writes what Autolab imports: another name for the program `assessment`, which has these arguments.
    #[command(hide = true, disable_help_flag = true)]
    Assessment {
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        arguments: Vec<OsString>,
    },
}

/// This variable tells a grader that a run of a class has started it.
pub const CLASS_RUN_ENV_VAR: &str = "GRADE_CLASS";

/// The `main` of `grade`.
pub fn main() -> ExitCode {
    let began = Instant::now();
    if std::env::var_os(CLASS_RUN_ENV_VAR).is_some() {
        strays::end_with_parent();
    }
    let done = match Cli::parse().what {
        What::Handin {
            archive,
            gradescope,
            options,
        } => grade(&archive, gradescope, options, began),
        What::Folder { arguments } => instructors(
            "class",
            "class",
            &[&["folder".into()], &arguments[..]].concat(),
        ),
        What::Prepare { options } => prepare(options, began),
        What::Confine(allowance) => return confine::main(&allowance),
        What::Assessment { arguments } => instructors("autolab", "assessment", &arguments),
    };
    match done {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("{why:#}");
            ExitCode::FAILURE
        }
    }
}

fn grade(
    archive: &Path,
    gradescope: Option<PathBuf>,
    options: Options,
    began: Instant,
) -> Result<()> {
    close_memory();
    strays::adopt();
    Arc::new(Grading::new(checked(options), gradescope, began)?).grade(archive)
}

fn prepare(options: Options, began: Instant) -> Result<()> {
    Arc::new(Grading::new(checked(options), None, began)?).prepare()
}

/// If the options contradict each other, ends this process as for an option that does not exist.
fn checked(options: Options) -> Options {
    if let Err(why) = options
        .validate()
        .and_then(|()| options.validate_platform())
    {
        eprintln!("{why:#}");
        std::process::exit(2)
    }
    options
}

/// Becomes a program that builds on this one, and that only instructors have. Returns if it cannot.
fn instructors(package: &str, program: &str, arguments: &[OsString]) -> Result<()> {
    let place = Path::new(WORKSPACE)
        .join("course/tools")
        .join(package)
        .join("Cargo.toml");
    ensure!(
        place.exists(),
        "only the instructors' copy of the lab has this program: {} is missing",
        place.display()
    );
    let mut command = Command::new(std::env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.args(["run", "--bin", program, "--manifest-path"]);
    Err(command.arg(place).arg("--").args(arguments).exec()).context("cannot start cargo")
}

/// Keeps other processes from reading this one's memory, which holds the word that makes a test pass.
fn close_memory() {
    #[cfg(target_os = "linux")]
    {
        use rustix::process::{DumpableBehavior, set_dumpable_behavior};
        // Ignore errors: the call fails for an unknown value only.
        let _ = set_dumpable_behavior(DumpableBehavior::NotDumpable);
    }
}
