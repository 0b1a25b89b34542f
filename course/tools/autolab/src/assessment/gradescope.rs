//! The zip that an instructor uploads to Gradescope: its two scripts, the options of the grader, autograde.tar, and the Makefile that builds
//! the grader.

use crate::{Options, job, read};
use anyhow::{Context, Result};
use std::fs::File;
use std::io::Write;
use zip::write::{SimpleFileOptions, ZipWriter};

/// The folder of the scripts in the workspace.
const SCRIPTS: &str = "course/tools/autolab/gradescope";

pub fn write(options: &Options) -> Result<()> {
    let Options {
        out,
        grading,
        as_given,
        ..
    } = options;
    let workspace = &grading.workspace;
    let scripts = workspace.join(SCRIPTS);
    let cannot_write = || format!("cannot write {}", out.display());
    let mut zip = ZipWriter::new(File::create(out).with_context(cannot_write)?);
    for (name, content, mode) in [
        ("setup.sh", read(&scripts.join("setup.sh"))?, 0o755),
        (
            "run_autograder",
            read(&scripts.join("run_autograder"))?,
            0o755,
        ),
        ("options", as_given.clone().into_bytes(), 0o644),
        (
            "autograde-Makefile",
            job::makefile(options, options.job())?.into_bytes(),
            0o644,
        ),
        ("autograde.tar", job::autograde_tar(workspace)?, 0o644),
    ] {
        zip.start_file(name, SimpleFileOptions::default().unix_permissions(mode))
            .with_context(cannot_write)?;
        zip.write_all(&content).with_context(cannot_write)?;
    }
    zip.finish().with_context(cannot_write)?;
    Ok(())
}
