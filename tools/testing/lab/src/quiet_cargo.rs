//! Runs cargo through the script `quiet-cargo`, as the Makefile does.

use std::io::{IsTerminal, stderr};
use std::path::Path;
use std::process::{Command, Stdio};

/// The script's path, relative to the workspace root.
const SCRIPT_PATH: &str = "tools/testing/lab/quiet-cargo";

/// Returns a command that works like `cargo --quiet`, for use with [`Command::output`]. Its first
/// argument must be a subcommand.
///
/// The user sees when it waits for another cargo, and the progress of a long build. Cargo's errors
/// and warnings are captured at the end of its standard output.
///
/// Windows has no shell for the script, so there this is plain cargo, which is quiet unless it runs
/// in a terminal.
pub fn quiet_cargo(workspace: &Path) -> Command {
    if cfg!(windows) {
        let mut cargo = Command::new(std::env::var_os("CARGO").unwrap_or("cargo".into()));
        if stderr().is_terminal() {
            cargo.stderr(Stdio::inherit());
        } else {
            cargo.arg("--quiet");
        }
        return cargo;
    }
    let mut script = Command::new("sh");
    script
        .arg(workspace.join(SCRIPT_PATH))
        .arg("--messages-to-stdout")
        .stderr(Stdio::inherit());
    script
}
