//! The sandbox in which student code is compiled and run.
//!
//! The grader, or the instructors' launcher, starts a second copy of itself with the hidden
//! `confine` subcommand. That process drops its privileges and then calls `exec` on the real
//! program. On Linux 5.13 or later, Landlock ensures that the program and all its descendants:
//!
//! - read and execute only system files and the files that the [`SandboxPolicy`] allows;
//! - write only to `/dev/null` and the policy's writable directories;
//! - cannot read the memory or the environment of other processes;
//! - cannot use TCP, unless the policy allows it (Linux 6.7);
//! - cannot use `ioctl` on devices (Linux 6.10);
//! - cannot signal other processes or connect to their abstract Unix sockets (Linux 6.12).
//!
//! A seccomp filter, available on x86-64 and aarch64, covers the rest. The program cannot open
//! other sockets or type into the terminal. A test cannot change a file's mode, owner or times, and
//! can signal only its own process, on any kernel.
//!
//! The program inherits only stdin, stdout and stderr. Resource limits cap its threads, the size
//! of the files that it writes, and a compiler's memory.
//!
//! If the grader runs as root, the program either runs as another user or loses all capabilities.
//! In the second case, it can read only files that are owned by root or world-readable, and only if
//! Landlock allows it.
//!
//! Without Landlock, nothing protects the user's files, so the grader needs `--no-sandbox`. If the
//! kernel lacks only some features, [`missing_protections`] reports that.

#[cfg(all(target_os = "linux", not(as_macos)))]
mod linux;
pub mod reaper;
#[cfg(all(
    target_os = "linux",
    not(as_macos),
    any(target_arch = "x86_64", target_arch = "aarch64")
))]
mod seccomp;

use clap::{Args, ValueEnum};
use rustix::process::{Resource, getrlimit};
use std::ffi::OsString;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// The hidden subcommand that runs [`enter_and_exec`].
const SANDBOX_SUBCOMMAND: &str = "confine";

/// The size limit for each file that a program writes. It is many times more than a build needs.
pub const MAX_WRITTEN_FILE_BYTES: u64 = 256 << 20;

/// Whether the C library signals its own threads with `tkill`, which can reach any process.
#[cfg(all(target_os = "linux", not(as_macos)))]
const NEEDS_TKILL: bool = cfg!(target_env = "musl");

/// The system paths that every sandboxed program may read.
///
/// From `/etc` and `/dev`, this lists only the entries that compilers and the C library need. Some
/// other entries in those directories are secret, and a compiler that runs as root could otherwise
/// read them.
const READABLE_SYSTEM_PATHS: &[&str] = &[
    "/usr",
    "/bin",
    "/lib",
    "/lib32",
    "/lib64",
    "/nix/store",
    "/proc",
    "/sys/fs/cgroup",
    "/etc/alternatives",
    "/etc/clang",
    "/etc/group",
    "/etc/ld.so.cache",
    "/etc/ld.so.conf",
    "/etc/ld.so.conf.d",
    "/etc/ld.so.preload",
    "/etc/ld-nix.so.preload",
    "/etc/localtime",
    "/etc/lsb-release",
    "/etc/nsswitch.conf",
    "/etc/os-release",
    "/etc/passwd",
    "/etc/timezone",
    "/dev/full",
    "/dev/null",
    "/dev/random",
    "/dev/urandom",
    "/dev/zero",
];

/// The kind of program in the sandbox. Tests are restricted more than compilers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum ProcessKind {
    /// Cargo and the processes that it starts. They may set the modes and times of files.
    Compiler,
    /// A test binary.
    Test,
    /// A command such as `make`, which builds, runs and debugs tests. Its processes may trace each
    /// other and set the times of files. The only mode that they can give a file is 0700.
    Workspace,
}

/// What a program may do with TCP.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum TcpAccess {
    /// Nothing.
    None,
    /// Accept connections.
    Listen,
    /// Accept and open connections.
    Connect,
}

/// A program to run in the sandbox, with its resource limits and the paths that it may access.
#[derive(Args)]
pub struct SandboxPolicy {
    /// The kind of program.
    pub kind: ProcessKind,
    /// The limit on the memory that each process may reserve for data.
    #[arg(long)]
    pub max_data_bytes: Option<u64>,
    /// The limit on all processes and threads of the program's user, including existing ones.
    pub max_processes: u64,
    /// Files and directories that the program may read, in addition to system files.
    #[arg(long = "read")]
    pub readable: Vec<PathBuf>,
    /// Directories that the program may read and modify.
    #[arg(long = "write")]
    pub writable: Vec<PathBuf>,
    /// What the program may do with TCP.
    #[arg(long, default_value = "none")]
    pub tcp: TcpAccess,
    /// The user and group ID to run as. By default, the program runs as the grader's user.
    #[arg(long)]
    pub user: Option<u32>,
    /// The program, followed by its arguments.
    #[arg(last = true, required = true)]
    pub command_line: Vec<OsString>,
}

/// Returns a command that runs the policy's program in the sandbox. Any arguments that the caller
/// adds are passed on to that program.
pub fn sandboxed_command(policy: &SandboxPolicy) -> Command {
    let this_program = if cfg!(all(target_os = "linux", not(as_macos))) {
        // This path refers to the running binary even if its file has been replaced.
        PathBuf::from("/proc/self/exe")
    } else {
        std::env::current_exe().unwrap_or_default()
    };
    let kind = match policy.kind {
        ProcessKind::Compiler => "compiler",
        ProcessKind::Test => "test",
        ProcessKind::Workspace => "workspace",
    };
    let tcp = match policy.tcp {
        TcpAccess::None => "none",
        TcpAccess::Listen => "listen",
        TcpAccess::Connect => "connect",
    };
    let mut command = Command::new(this_program);
    command
        .args([SANDBOX_SUBCOMMAND, kind, "--tcp", tcp])
        .arg(policy.max_processes.to_string());
    if let Some(bytes) = policy.max_data_bytes {
        command.arg("--max-data-bytes").arg(bytes.to_string());
    }
    if let Some(user) = policy.user {
        command.arg("--user").arg(user.to_string());
    }
    for path in &policy.readable {
        command.arg("--read").arg(path);
    }
    for path in &policy.writable {
        command.arg("--write").arg(path);
    }
    command.arg("--").args(&policy.command_line);
    command
}

/// Applies `policy` to this process and replaces it with the policy's program. Returns only if that
/// fails.
pub fn enter_and_exec(policy: &SandboxPolicy) -> ExitCode {
    let program = &policy.command_line[0];
    #[cfg(all(target_os = "linux", not(as_macos)))]
    if let Err(error) = linux::apply_policy(policy) {
        eprintln!("cannot sandbox {}: {error:#}", program.display());
        return ExitCode::FAILURE;
    }
    let mut command = Command::new(program);
    if let Some(user) = policy.user {
        command.uid(user).gid(user);
    }
    let error = command.args(&policy.command_line[1..]).exec();
    eprintln!("cannot start {}: {error}", program.display());
    ExitCode::FAILURE
}

/// Describes a memory limit that the grader inherited, if a sandboxed program may reach it before
/// it has `memory_bytes` of data.
pub fn describe_lower_memory_limit(memory_bytes: u64) -> Option<String> {
    // This limit also counts reserved addresses, so no value is known to be enough.
    if let Some(limit) = getrlimit(Resource::As).current {
        let mib = limit >> 20;
        return Some(format!(
            "the system limited the address space to {mib} MiB (ulimit -v)"
        ));
    }
    // Without overcommit, an allocation can fail because other processes have reserved the memory.
    let overcommit_mode = std::fs::read_to_string("/proc/sys/vm/overcommit_memory");
    if overcommit_mode.is_ok_and(|mode| mode.trim() == "2") {
        return Some("the system rationed memory (vm.overcommit_memory=2)".to_string());
    }
    let limit = getrlimit(Resource::Data).current?;
    let mib = limit >> 20;
    (limit < memory_bytes).then(|| format!("the system limited memory to {mib} MiB (ulimit -d)"))
}

/// Describes the limit on file sizes that the grader inherited, if it is below `file_bytes`.
pub fn describe_lower_file_limit(file_bytes: u64) -> Option<String> {
    let limit = getrlimit(Resource::Fsize).current?;
    let kib = limit >> 10;
    (limit < file_bytes).then(|| format!("the system limited files to {kib} KiB (ulimit -f)"))
}

/// Returns whether the sandbox cannot read `path` even if its policy allows the enclosing `dir`.
///
/// Landlock's rules can be without effect on a folder that a virtual machine shares with its host.
pub fn is_denied_despite_rule(dir: &Path, path: &Path) -> bool {
    #[cfg(all(target_os = "linux", not(as_macos)))]
    return linux::is_denied_despite_rule(dir, path);
    #[cfg(any(as_macos, not(target_os = "linux")))]
    {
        let _ = (dir, path);
        false
    }
}

/// Returns whether this machine can keep a sandboxed program from writing to other files.
pub fn can_protect_files() -> bool {
    #[cfg(all(target_os = "linux", not(as_macos)))]
    return linux::landlock_status() != landlock::RulesetStatus::NotEnforced;
    #[cfg(any(as_macos, not(target_os = "linux")))]
    false
}

/// Returns whether a sandboxed program can rename a file into another directory, which Landlock
/// forbids before Linux 5.19. This tries it in the temporary directory `scratch`.
pub fn can_rename_between_dirs(scratch: &Path) -> bool {
    #[cfg(all(target_os = "linux", not(as_macos)))]
    return linux::can_rename_between_dirs(scratch);
    #[cfg(any(as_macos, not(target_os = "linux")))]
    {
        let _ = scratch;
        true
    }
}

/// Returns whether every sandboxed program may read `path`.
pub fn is_system_path(path: &Path) -> bool {
    let Ok(path) = path.canonicalize() else {
        return false;
    };
    READABLE_SYSTEM_PATHS
        .iter()
        .any(|dir| path.starts_with(dir))
}

/// Returns one warning for each protection that this machine lacks for a program of this `kind`.
///
/// The warnings say what a submission could get away with, so only staff may see them.
pub fn missing_protections(kind: ProcessKind) -> Vec<&'static str> {
    #[cfg(all(target_os = "linux", not(as_macos)))]
    return linux::missing_protections(kind);
    #[cfg(any(as_macos, not(target_os = "linux")))]
    {
        let _ = kind;
        vec!["no sandbox on this system. Student code will run with your full permissions."]
    }
}
