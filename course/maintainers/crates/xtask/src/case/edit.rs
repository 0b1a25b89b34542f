//! The `Edit` directive, with which a check plants a bug.

use anyhow::{Context as _, Result, ensure};
use xshell::{Shell, cmd};

/// A change to a file that must have an effect. Otherwise, a check would go on to test the correct
/// code once the line that it looks for has been renamed.
pub struct Edit {
    path: String,
    sed_script: String,
}

impl Edit {
    pub fn parse(value: &str) -> Result<Edit> {
        let (path, sed_script) = value
            .split_once(' ')
            .context("expected Edit: FILE SED-SCRIPT")?;
        Ok(Edit {
            path: path.to_string(),
            sed_script: sed_script.to_string(),
        })
    }

    /// Edits the file, whose path is relative to the shell's folder. Fails if nothing changes.
    pub fn apply(&self, shell: &Shell) -> Result<()> {
        let Edit { path, sed_script } = self;
        let before = shell.read_binary_file(path)?;
        let sed = cmd!(shell, "sed -e {sed_script} {path}");
        let after = sed.quiet().output()?.stdout;
        ensure!(
            after != before,
            "this edit changes nothing in {path}: {sed_script}"
        );
        Ok(shell.write_file(path, after)?)
    }
}
