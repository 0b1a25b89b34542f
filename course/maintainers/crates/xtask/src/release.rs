//! Finds and unpacks earlier releases.

use crate::context::Context;
use anyhow::{Context as _, Result};
use std::path::PathBuf;
use std::{fs, process};
use xshell::cmd;

/// Returns the commit of the newest release.
pub fn read_newest(context: &Context<'_>) -> Result<String> {
    let path = context.root.join("course/promises/newest-release");
    Ok(context.shell.read_file(path)?.trim().to_string())
}

/// Returns a folder with the files of `release`. It is kept, with its builds, for later runs.
pub fn check_out(context: &Context<'_>, release: &str) -> Result<PathBuf> {
    let shell = &context.shell;
    let folder = context.root.join("target/releases");
    let checkout = folder.join(release);
    if !checkout.exists() {
        let archive = context.scratch.join("release.tar");
        context
            .run(cmd!(shell, "git archive --output {archive} {release}"))
            .context("this clone lacks the release. Run git fetch --unshallow")?;
        // An interrupted run must not leave an incomplete checkout behind.
        let staging = shell.create_dir(folder.join(format!("staging-{}", process::id())))?;
        context.run(cmd!(shell, "tar -xf {archive} -C {staging}"))?;
        fs::rename(staging, &checkout)?;
    }
    Ok(checkout)
}
