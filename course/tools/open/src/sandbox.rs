//! Puts make, cargo and the lab's scripts in the sandbox whenever they are started in a workspace.
//!
//! The submission can write in `target`, where cargo keeps build scripts and other programs that it
//! runs later. So all of cargo must be in the sandbox, and not only the tests. To that end, the
//! workspace names `.sandbox` as its toolchain for rustup, and the `cargo` there is our script.
//! The Makefile and the scripts also run programs in `target`, so each restarts itself in the
//! sandbox before it does anything else. An editor cannot do that, and is told to build nothing.

use crate::run;
use anyhow::{Context, Result, ensure};
use std::fs::{self, File};
use std::io::Write;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

const TEMPLATES_DIR: &str = "course/tools/open/sandboxed";

/// The script in a workspace that runs a command in the sandbox.
pub const RUN_SCRIPT: &str = ".sandbox/run";

/// The environment variable that [`RUN_SCRIPT`] sets in the sandbox.
const INSIDE_ENV_VAR: &str = "HARNESS_SANDBOX_SCRIPT";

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

/// Gives `workspace` its own copy of the `launcher`, and leads each of its commands to it.
pub fn install(launcher: &Path, workspace: &Path) -> Result<()> {
    guard_scripts(workspace, Path::new(""))?;
    guard_makefile(workspace)?;

    let folder = workspace.canonicalize()?.join(".sandbox");
    fs::create_dir_all(folder.join("bin"))?;
    fs::copy(launcher, folder.join("launcher"))?;
    let toolchain = run(Command::new("rustc").args(["--print", "sysroot"]))?;
    symlink(toolchain.trim_end(), folder.join("rust"))?;

    let templates = Path::new(TEMPLATES_DIR);
    fs::copy(templates.join("run"), workspace.join(RUN_SCRIPT))?;
    fs::copy(templates.join("cargo"), folder.join("bin/cargo"))?;
    fs::copy(templates.join("forward.mk"), folder.join("forward.mk"))?;
    let editor_folder = workspace.join(".vscode");
    // A course's own settings may include tasks that start programs.
    grade::force_remove_dir(&editor_folder);
    fs::create_dir(&editor_folder)?;
    let editor_settings = editor_folder.join("settings.json");
    fs::copy(templates.join("vscode-settings.json"), editor_settings)?;
    let toolchain_choice = format!("[toolchain]\npath = {:?}\n", folder.to_string_lossy());
    fs::write(workspace.join("rust-toolchain.toml"), toolchain_choice)?;

    fs::create_dir_all(workspace.join(".cargo"))?;
    let config_file = workspace.join(".cargo/config.toml");
    let config = fs::read_to_string(&config_file).unwrap_or_default();
    let config = config.replace(MINIMAL_RUNNER, MINIMAL_RUNNER_IN_TARGET);
    Ok(fs::write(config_file, config + CARGO_CONFIG)?)
}

/// Hides the rules of the workspace's Makefile from a make that is outside the sandbox.
fn guard_makefile(workspace: &Path) -> Result<()> {
    let path = workspace.join("Makefile");
    let rules = fs::read_to_string(&path)?;
    let text =
        format!("ifndef {INSIDE_ENV_VAR}\ninclude .sandbox/forward.mk\nelse\n{rules}\nendif\n");
    Ok(fs::write(path, text)?)
}

/// Makes each executable shell script under `folder`, which is relative to `workspace`, restart
/// itself in the sandbox.
fn guard_scripts(workspace: &Path, folder: &Path) -> Result<()> {
    for entry in fs::read_dir(workspace.join(folder))? {
        let entry = entry?;
        let relative_path = folder.join(entry.file_name());
        let metadata = entry.metadata()?;
        if metadata.is_dir() && relative_path != Path::new("target") {
            guard_scripts(workspace, &relative_path)?;
        } else if metadata.is_file()
            && metadata.permissions().mode() & 0o100 != 0
            && let Ok(script) = fs::read_to_string(entry.path())
            && let Some(guarded) = add_guard(&script, folder)
        {
            let mut file = File::create(entry.path())?;
            file.write_all(guarded.as_bytes())?;
            // A new date would make cargo rebuild a crate that has the script among its files.
            file.set_modified(metadata.modified()?)?;
        }
    }
    Ok(())
}

/// Returns a `script` in `folder` with a new second line, or `None` if it is not a shell script.
fn add_guard(script: &str, folder: &Path) -> Option<String> {
    let (first_line, body) = script.split_once('\n')?;
    let shell = first_line.strip_prefix("#!")?;
    let mut words = shell.split([' ', '/']);
    if !words.any(|word| word == "sh" || word == "bash") {
        return None;
    }
    let to_root = "../".repeat(folder.components().count());
    let restart = format!(r#"exec "$(dirname "$0")/{to_root}{RUN_SCRIPT}" {shell} "$0" "$@""#);
    let guard = format!(r#"[ -n "${{{INSIDE_ENV_VAR}:-}}" ] || {restart}"#);
    Some(format!("{first_line}\n{guard}\n{body}"))
}
