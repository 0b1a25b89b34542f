//! Makes `make` and `cargo test` in a workspace run the submission in `course/sandbox`.

use anyhow::{Result, ensure};
use std::fs;
use std::path::Path;
use std::process::Command;

const TEMPLATES_DIR: &str = "course/tools/open/sandboxed";

/// Makes cargo start every test and every program through the sandbox.
const CARGO_CONFIG: &str = "\n[target.'cfg(all())']\nrunner = \".cargo/run\"\n";

/// Fails unless the sandbox works on this machine.
pub fn ensure_available() -> Result<()> {
    let status = Command::new("course/sandbox")
        .args([".", "--unshare-net", "--", "true"])
        .status()?;
    ensure!(
        status.success(),
        "the sandbox cannot start, so nothing was opened\n  \
         help: on Linux, install bubblewrap, and let it create user namespaces\n  \
         help: to accept that the submission can change your files, add NO_SANDBOX=1 \
         (--no-sandbox)"
    );
    Ok(())
}

pub fn install(workspace: &Path) -> Result<()> {
    let templates = Path::new(TEMPLATES_DIR);
    fs::create_dir_all(workspace.join(".cargo"))?;
    fs::copy(templates.join("run"), workspace.join(".cargo/run"))?;
    fs::copy(templates.join("GNUmakefile"), workspace.join("GNUmakefile"))?;
    let config_file = workspace.join(".cargo/config.toml");
    let mut config = fs::read_to_string(&config_file).unwrap_or_default();
    // Cargo allows only one runner, and the minimal handout's file ends with its own.
    config.truncate(config.find("[target.").unwrap_or(config.len()));
    Ok(fs::write(config_file, config + CARGO_CONFIG)?)
}
