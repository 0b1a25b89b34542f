//! Runs a command such as `cargo test` or `make` in the grader's sandbox, for `grade-with-cargo`
//! and `make open`.
//!
//! The command can read the system's files, the toolchain, the downloaded crates and one workspace.
//! Its home is an empty temporary folder, and it gets only those environment variables that the
//! lab uses. The launcher itself stays outside, so that it can kill whatever the command leaves
//! behind. It reads nothing that the command can write.
#![forbid(unsafe_code)]

mod environment;

use anyhow::{Context, Result, ensure};
use clap::{Args, Parser};
use rustix::process::{WaitOptions, wait};
use sandbox::{ProcessKind, SandboxPolicy, TcpAccess, reaper};
use signal_hook::consts::{SIGHUP, SIGINT, SIGQUIT, SIGTERM};
use signal_hook::iterator::Signals;
use std::ffi::OsString;
use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

/// What gdb and `make serve` read, in addition to the sandbox's own list.
const TOOL_PATHS: [&str; 5] = [
    "/dev/tty",
    "/etc/gdb",
    "/etc/hosts",
    "/etc/inputrc",
    "/etc/terminfo",
];

/// The grader's library that lets rustc rename files under the first version of Landlock.
const RENAME_SHIM_SOURCE: &str =
    include_str!("../../../../tools/grading/grade/src/build/rename_exdev_shim.c");

/// How long a test may take to print its failure after a signal has ended cargo.
const REPORT_TIMEOUT: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(10);

/// The exit code of `timeout` for a command that it stopped. Those for signals are higher.
const STOPPED_EXIT_CODE: i32 = 124;
/// The exit code if the command could not be started.
const NOT_STARTED_EXIT_CODE: u8 = 125;

#[derive(Parser)]
enum Cli {
    /// Fails if this machine has no sandbox, and warns about any part that it lacks
    Check,
    /// Runs a command in the sandbox
    Run(RunOptions),
    #[command(hide = true)]
    Confine(SandboxPolicy),
}

#[derive(Args)]
struct RunOptions {
    /// The output of `rustc --print sysroot`
    #[arg(long)]
    toolchain: PathBuf,
    /// The workspace, in which the command may change only `target`
    #[arg(long)]
    workspace: PathBuf,
    /// Let the command change the whole workspace
    #[arg(long)]
    disposable: bool,
    /// What the command may do with TCP
    #[arg(long, default_value = "none")]
    tcp: TcpAccess,
    #[arg(last = true, required = true)]
    command_line: Vec<OsString>,
}

fn main() -> ExitCode {
    let result = match Cli::parse() {
        Cli::Check => check(),
        Cli::Run(options) => run(options),
        Cli::Confine(policy) => return sandbox::enter_and_exec(&policy),
    };
    result.unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::from(NOT_STARTED_EXIT_CODE)
    })
}

fn ensure_sandbox() -> Result<()> {
    ensure!(
        sandbox::can_protect_files(),
        "this machine has no sandbox, which needs Linux 5.13 or newer with Landlock enabled"
    );
    Ok(())
}

fn check() -> Result<ExitCode> {
    ensure_sandbox()?;
    environment::list_cargo_paths()?;
    for warning in sandbox::missing_protections(ProcessKind::Workspace) {
        eprintln!("warning: {warning}");
    }
    Ok(ExitCode::SUCCESS)
}

fn run(options: RunOptions) -> Result<ExitCode> {
    ensure_sandbox()?;
    let workspace = options.workspace.canonicalize();
    let workspace = workspace.context("cannot find the workspace")?;
    let toolchain = options.toolchain.canonicalize();
    let toolchain = toolchain.context("cannot find the Rust toolchain")?;
    let home = tempfile::tempdir().context("cannot create a temporary folder")?;

    let mut readable = environment::list_cargo_paths()?;
    readable.extend(TOOL_PATHS.map(PathBuf::from));
    readable.extend([toolchain.clone(), workspace.clone()]);
    let mut writable = vec![home.path().to_path_buf()];
    if options.disposable {
        writable.push(workspace.clone());
    } else {
        fs::create_dir_all(workspace.join("target")).context("cannot create target")?;
        writable.push(workspace.join("target"));
    }
    let mut command = sandbox::sandboxed_command(&SandboxPolicy {
        kind: ProcessKind::Workspace,
        max_data_bytes: None,
        max_processes: u64::MAX,
        readable,
        writable,
        tcp: options.tcp,
        user: None,
        command_line: options.command_line,
    });
    environment::replace(&mut command, &toolchain, &workspace, home.path())?;
    if !sandbox::can_rename_between_dirs(home.path()) {
        command.env("LD_PRELOAD", compile_rename_shim(home.path())?);
    }
    supervise(command)
}

/// Returns the path of the compiled library, which is in `folder`.
fn compile_rename_shim(folder: &Path) -> Result<PathBuf> {
    fs::write(folder.join("rename.c"), RENAME_SHIM_SOURCE)?;
    let status = Command::new("cc")
        .args(["-shared", "-fPIC", "-o", "rename.so", "rename.c"])
        .current_dir(folder)
        .status()
        .context("cannot start cc (install a C compiler)")?;
    ensure!(status.success(), "cc failed (see above)");
    Ok(folder.join("rename.so"))
}

/// Runs `command`, and then kills its remaining processes, which could otherwise go on reading the
/// terminal. Returns its exit code as a shell would.
fn supervise(mut command: Command) -> Result<ExitCode> {
    reaper::become_subreaper();
    let mut signals = Signals::new([SIGHUP, SIGINT, SIGQUIT, SIGTERM])?;
    // Ctrl-C reaches the command directly, and does not end a debugger.
    let mut find_stop_signal = || signals.pending().find(|signal| *signal != SIGINT);
    let mut child = command.spawn().context("cannot start the sandbox")?;
    let code = loop {
        if let Some(signal) = find_stop_signal() {
            reaper::kill_descendants();
            break 128 + signal;
        }
        if let Some(status) = child.try_wait()? {
            break status.code().unwrap_or(128 + status.signal().unwrap_or(0));
        }
        std::thread::sleep(POLL_INTERVAL);
    };
    if code >= STOPPED_EXIT_CODE {
        let deadline = Instant::now() + REPORT_TIMEOUT;
        // `wait` fails once no process is left.
        while wait(WaitOptions::NOHANG).is_ok()
            && Instant::now() < deadline
            && find_stop_signal().is_none()
        {
            std::thread::sleep(POLL_INTERVAL);
        }
    }
    reaper::kill_descendants();
    Ok(ExitCode::from(code as u8))
}
