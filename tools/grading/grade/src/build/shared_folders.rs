//! Detects the folders that the sandbox cannot read although its policy allows them.

use super::cargo_home;
use super::sandboxed_cargo::SandboxedCargo;
use super::toolchain::Toolchain;
use anyhow::{Result, ensure};
use sandbox::is_denied_despite_rule;
use std::path::Path;

const USUAL_CAUSE: &str =
    "This happens in a folder that is shared with the host, as in Docker Desktop or WSL's /mnt/c.";

/// Sets up cargo's `home` in the cache, and returns a note if the sandbox cannot read it there.
pub fn describe_unreadable_cache(home: &Path, toolchain: &Toolchain) -> Result<Option<String>> {
    let home = &std::path::absolute(home)?;
    cargo_home::create_or_update(home, &toolchain.binary_path("cargo"))?;
    let config_file = home.join(cargo_home::CONFIG_FILE_NAME);
    Ok(is_denied_despite_rule(home, &config_file).then(|| {
        format!(
            "note: building without the cache, because the sandbox cannot read {}\n  \
             {USUAL_CAUSE}\n  \
             To grade faster, move the lab or --cache to a Linux disk, such as your home folder.",
            home.display()
        )
    }))
}

/// Fails if the sandbox cannot read a folder that every build needs.
pub fn ensure_readable(cargo: &SandboxedCargo<'_>) -> Result<()> {
    let sources = match &cargo.vendor_dir {
        Some(dir) => (dir.clone(), "--workspace"),
        None => (cargo_home::user_cargo_home(), "CARGO_HOME"),
    };
    for (dir, setting) in [
        (cargo.work_dir.root().to_path_buf(), "TMPDIR or --work"),
        (cargo.toolchain.sysroot.clone(), "RUSTUP_HOME"),
        sources,
    ] {
        ensure!(
            !is_denied_despite_rule(&dir, &dir),
            "the sandbox cannot read {}. {USUAL_CAUSE} Use {setting} to move it to a Linux disk.",
            dir.display()
        );
    }
    Ok(())
}
