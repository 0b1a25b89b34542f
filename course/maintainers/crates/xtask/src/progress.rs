//! Remembers which checks have passed, so that the full check can resume.

use crate::context::Repository;
use anyhow::Result;
use sha2::{Digest, Sha256};
use std::fs;
use std::path::PathBuf;
use xshell::{Shell, cmd};

/// A folder with one empty file for each check that has passed. It belongs to one state of the
/// working tree and one choice of settings.
pub struct SavedProgress {
    folder: PathBuf,
}

impl SavedProgress {
    pub fn open(repository: &Repository) -> Result<SavedProgress> {
        let shell = Shell::new()?;
        shell.change_dir(&repository.root);
        let commit = cmd!(shell, "git rev-parse HEAD").read()?;

        let mut hasher = Sha256::new();
        hasher.update(format!("{:?}", repository.settings));
        hasher.update(cmd!(shell, "git diff --binary HEAD").output()?.stdout);
        let untracked = cmd!(shell, "git ls-files -z --others --exclude-standard").read()?;
        for path in untracked.split_terminator('\0') {
            hasher.update(path);
            // An entry that is not a readable file, such as a nested clone, counts by its name.
            hasher.update(shell.read_binary_file(path).unwrap_or_default());
        }
        let digest = hasher.finalize();
        let variant: String = digest[..8].iter().map(|b| format!("{b:02x}")).collect();

        let folder = format!("target/full-check/{commit}-{variant}");
        Ok(SavedProgress {
            folder: shell.create_dir(folder)?,
        })
    }

    pub fn has_passed(&self, check: &str) -> bool {
        self.marker_path(check).exists()
    }

    pub fn record_pass(&self, check: &str) -> Result<()> {
        Ok(fs::write(self.marker_path(check), "")?)
    }

    fn marker_path(&self, check: &str) -> PathBuf {
        self.folder.join(check.replace('/', "."))
    }
}
