//! Sets up cargo to run in the sandbox, with an environment that the grader controls.

use super::cargo_home;
use super::toolchain::Toolchain;
use crate::procfs;
use crate::work_dir::WorkDir;
use anyhow::{Context, Result, ensure};
use sandbox::{ProcessKind, SandboxPolicy, TcpAccess};
use std::path::{Path, PathBuf};
use std::process::Command;

/// The memory limit for each process of a build.
pub const COMPILER_MEMORY_BYTES: u64 = 4 << 30;

/// How many processes and threads a build may start. This is far more than a compiler needs, and
/// far too few to freeze the machine.
const MAX_BUILD_THREADS: u64 = 2000;

/// If the system allows fewer processes and threads than this, cargo runs at most two compilers at
/// a time. Each compiler starts several threads, so more compilers could exceed the limit.
const LOW_PROCESS_LIMIT_THRESHOLD: u64 = 400;

/// The C source of a library that builds load with `LD_PRELOAD`.
///
/// Early versions of Landlock, the Linux sandbox, forbid renaming a file into another directory,
/// which the compiler needs to do. This library works around that. A C compiler is always
/// available, because rustc needs one to link.
const LANDLOCK_RENAME_SHIM_C_SOURCE: &str = include_str!("rename_exdev_shim.c");

/// The settings for running cargo on the workspace copy in the work directory.
pub struct SandboxedCargo<'a> {
    pub work_dir: &'a WorkDir,
    pub toolchain: Toolchain,
    /// The directory to use as `CARGO_HOME`.
    pub cargo_home: PathBuf,
    /// The directory with the sources of all dependencies, if the workspace ships with them.
    pub vendor_dir: Option<PathBuf>,
}

impl SandboxedCargo<'_> {
    /// Returns a command that runs cargo in the sandbox. The caller adds cargo's arguments.
    ///
    /// Cargo can write only to the work directory. It can also read the toolchain, the sources of
    /// the dependencies, and `extra_readable_dir`.
    pub fn command(&self, extra_readable_dir: Option<&Path>) -> Result<Command> {
        let work_dir = self.work_dir;
        let cargo = self.toolchain.binary_path("cargo");
        let mut readable = vec![self.toolchain.sysroot.clone(), work_dir.root().into()];
        readable.extend(extra_readable_dir.map(Path::to_path_buf));
        match &self.vendor_dir {
            Some(vendor_dir) => readable.push(vendor_dir.clone()),
            None => {
                readable.extend(cargo_home::create_or_update(&self.cargo_home, &cargo)?);
                readable.push(self.cargo_home.clone());
            }
        }

        // The process limit also counts the user's existing threads. The machine's total is an
        // upper bound for those.
        let existing_threads = procfs::machine_thread_count().unwrap_or_default();
        let mut command = sandbox::sandboxed_command(&SandboxPolicy {
            kind: ProcessKind::Compiler,
            max_data_bytes: Some(COMPILER_MEMORY_BYTES),
            max_processes: existing_threads + MAX_BUILD_THREADS,
            readable,
            writable: vec![work_dir.root().into()],
            tcp: TcpAccess::None,
            user: None,
            command_line: vec![cargo.into()],
        });
        command.current_dir(work_dir.workspace_dir()).env_clear();
        if self.rename_shim_path().exists() {
            command.env("LD_PRELOAD", self.rename_shim_path());
        }
        command
            // This internal variable stops cargo from reading the config files of parent
            // directories.
            .env("__CARGO_TEST_ROOT", work_dir.workspace_dir())
            .envs(cargo_home::registry_env_vars())
            .env("PATH", std::env::var_os("PATH").unwrap_or_default())
            .env("HOME", work_dir.home_dir())
            .env("TMPDIR", work_dir.home_dir())
            .env("CARGO_HOME", &self.cargo_home)
            .env("CARGO_TARGET_DIR", work_dir.target_dir())
            .env("CARGO_BUILD_JOBS", parallel_job_count().to_string())
            .env("CARGO_INCREMENTAL", "0")
            .env("CARGO_TERM_COLOR", "never")
            .env("RUSTC", self.toolchain.binary_path("rustc"));
        Ok(command)
    }

    /// Compiles the library that works around early Landlock's restriction on `rename` (see
    /// [`LANDLOCK_RENAME_SHIM_C_SOURCE`]). All later cargo commands preload it.
    pub fn compile_rename_shim(&self) -> Result<()> {
        let source = self.rename_shim_path().with_extension("c");
        handin::write_atomically(&source, LANDLOCK_RENAME_SHIM_C_SOURCE)?;
        let output = Command::new("cc")
            .args(["-shared", "-fPIC", "-O1", "-o"])
            .arg(self.rename_shim_path())
            .arg(source)
            .output()
            .context("cannot start cc (install a C compiler)")?;
        ensure!(
            output.status.success(),
            "cc failed:\n{}",
            String::from_utf8_lossy(&output.stderr)
        );
        Ok(())
    }

    fn rename_shim_path(&self) -> PathBuf {
        self.work_dir.root().join("rename_exdev_shim.so")
    }
}

/// Returns how many compilers cargo may run at a time.
fn parallel_job_count() -> usize {
    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    match procfs::process_limit() {
        Some(limit) if limit < LOW_PROCESS_LIMIT_THRESHOLD => cores.min(2),
        _ => cores,
    }
}
