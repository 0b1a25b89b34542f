//! Writes the autograder zip that an instructor uploads to Gradescope.

use crate::job;
use crate::options::Options;
use anyhow::{Context, Result};
use std::fs::{self, File};
use std::io::Write;
use zip::write::{SimpleFileOptions, ZipWriter};

/// The directory of the scripts that Gradescope runs, relative to the workspace.
const GRADESCOPE_SCRIPTS_DIR: &str = "course/tools/autolab/gradescope";

const EXECUTABLE_FILE_MODE: u32 = 0o755;
const REGULAR_FILE_MODE: u32 = 0o644;

/// Writes the Gradescope autograder zip to `options.out`. The zip contains the scripts `setup.sh`
/// and `run_autograder`, the grader's options, and the Makefile and `autograde.tar` that an Autolab
/// job also gets.
pub fn write_autograder_zip(options: &Options) -> Result<()> {
    let autograde_tar = job::build_autograde_tar(&options.grading, &[])?;
    let write_error = || format!("cannot write {}", options.out.display());
    let mut zip = ZipWriter::new(File::create(&options.out).with_context(write_error)?);
    let mut add_file = |name: &str, contents: &[u8], mode: u32| {
        let file_options = SimpleFileOptions::default().unix_permissions(mode);
        zip.start_file(name, file_options)
            .with_context(write_error)?;
        zip.write_all(contents).with_context(write_error)
    };

    let workspace = &options.grading.workspace;
    for script in ["setup.sh", "run_autograder"] {
        let path = workspace.join(GRADESCOPE_SCRIPTS_DIR).join(script);
        let contents =
            fs::read(&path).with_context(|| format!("cannot read {}", path.display()))?;
        add_file(script, &contents, EXECUTABLE_FILE_MODE)?;
    }
    add_file(
        "options",
        options.gradescope_job_args().as_bytes(),
        REGULAR_FILE_MODE,
    )?;
    // `run_autograder` reads the timeout from the Makefile and subtracts its own margin.
    let makefile = job::render_makefile(options, options.job_timeout_secs())?;
    add_file("autograde-Makefile", makefile.as_bytes(), REGULAR_FILE_MODE)?;
    add_file("autograde.tar", &autograde_tar, REGULAR_FILE_MODE)?;

    zip.finish().with_context(write_error)?;
    Ok(())
}
