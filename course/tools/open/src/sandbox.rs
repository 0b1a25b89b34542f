//! Makes `make` and `cargo` run in the sandbox whenever they are started in a workspace.
//!
//! The submission can write in `target`, where cargo keeps build scripts and other programs that it
//! runs later. So all of cargo must be in the sandbox, and not only the tests. To that end, the
//! workspace names `.sandbox` as its toolchain for rustup, and the `cargo` there is our script.

use crate::run;
use anyhow::{Context, Result, ensure};
use std::fs;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

const TEMPLATES_DIR: &str = "course/tools/open/sandboxed";

/// The script in a workspace that runs a command in the sandbox.
pub const RUN_SCRIPT: &str = ".sandbox/run";

/// Stops a cargo that rustup did not send through our script, and names the fix in its error.
const CARGO_CONFIG: &str = r#"
# The sandbox overrides this setting. A cargo outside it fails before it runs anything in target.
[build]
rustc = "/dev/null/ This cargo is outside the sandbox. Use .sandbox/bin/cargo instead. "
"#;

/// The part of the minimal handout's cargo settings that runs a test.
const MINIMAL_RUNNER: &str = r#"'. "$LAB_RUN_TESTS""#;

/// Its replacement, which runs the test where it can write a log file.
const MINIMAL_RUNNER_IN_TARGET: &str = "'program=$(realpath \"$1\") && shift && \
    set -- \"$program\" \"$@\" && cd \"$CARGO_BUILD_TARGET_DIR\" && . \"$LAB_RUN_TESTS\"";

/// Builds the launcher and returns its path. Fails unless the sandbox works on this machine.
pub fn build_launcher() -> Result<PathBuf> {
    let root = std::env::current_dir()?;
    let built = lab::quiet_cargo(&root)
        .args(["build", "--package=launcher"])
        .status()?;
    ensure!(built.success(), "cannot build the sandbox (see above)");
    let launcher = lab::build_dir(&root).join("debug/launcher");
    let checked = Command::new(&launcher).arg("check").status();
    let checked = checked.with_context(|| format!("cannot start {}", launcher.display()))?;
    ensure!(
        checked.success(),
        "the sandbox cannot start (see above), so nothing was opened\n  \
         help: to accept that the submission can read and change your files, add NO_SANDBOX=1 \
         (--no-sandbox)"
    );
    Ok(launcher)
}

/// Gives `workspace` its own copy of the `launcher`, and the files that lead make and cargo to it.
pub fn install(launcher: &Path, workspace: &Path) -> Result<()> {
    let folder = workspace.canonicalize()?.join(".sandbox");
    fs::create_dir_all(folder.join("bin"))?;
    fs::copy(launcher, folder.join("launcher"))?;
    let toolchain = run(Command::new("rustc").args(["--print", "sysroot"]))?;
    symlink(toolchain.trim_end(), folder.join("rust"))?;

    let templates = Path::new(TEMPLATES_DIR);
    fs::copy(templates.join("run"), workspace.join(RUN_SCRIPT))?;
    fs::copy(templates.join("cargo"), folder.join("bin/cargo"))?;
    fs::copy(templates.join("GNUmakefile"), workspace.join("GNUmakefile"))?;
    let toolchain_choice = format!("[toolchain]\npath = {:?}\n", folder.to_string_lossy());
    fs::write(workspace.join("rust-toolchain.toml"), toolchain_choice)?;

    fs::create_dir_all(workspace.join(".cargo"))?;
    let config_file = workspace.join(".cargo/config.toml");
    let config = fs::read_to_string(&config_file).unwrap_or_default();
    let config = config.replace(MINIMAL_RUNNER, MINIMAL_RUNNER_IN_TARGET);
    Ok(fs::write(config_file, config + CARGO_CONFIG)?)
}
