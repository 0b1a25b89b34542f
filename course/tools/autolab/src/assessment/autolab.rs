//! Writes the assessment tar that an instructor imports into Autolab.

use crate::options::{Options, SCORE_REPORTING_MARGIN_SECS};
use crate::{cargo_job, job, settings, writeup};
use anyhow::{Context, Result, ensure};
use handin::tar_writer::TarWriter;
use jiff::Timestamp;
use std::fs;
use std::path::Path;

/// Writes the assessment to `options.out`. It consists of the settings, the assignment page, the
/// files for grading jobs and, optionally, the handout.
pub fn write_assessment_tar(options: &Options) -> Result<()> {
    let name = options.assessment_name();
    let now = Timestamp::now().to_zoned_datetime(options.time_zone()?);
    let handout = options.handout.as_deref().map(read_handout).transpose()?;
    let handout_name = handout.as_ref().map(|(name, _)| *name);

    let yaml = settings::render_yaml(options, &now, handout_name)?;
    let ruby_module = settings::render_ruby_module(&name);
    let (makefile, autograde_tar) = match &handout {
        Some((_, handout)) if options.uses_cargo_script() => (
            cargo_job::render_makefile(options)?,
            cargo_job::build_autograde_tar(options, handout)?,
        ),
        _ => {
            let deadline_secs = options.job_timeout_secs() - SCORE_REPORTING_MARGIN_SECS;
            (
                job::render_makefile(options, deadline_secs)?,
                job::build_autograde_tar(&options.grading, &[])?,
            )
        }
    };
    let page = writeup::render_page(options)?;

    let write_error = || format!("cannot write {}", options.out.display());
    let mtime = now.timestamp().as_second().unsigned_abs();
    let mut tar = TarWriter::new();
    tar.add_directory(&name, mtime).with_context(write_error)?;
    let mut add_file = |file_name: &str, contents: &[u8]| {
        tar.add_file(&Path::new(&name).join(file_name), contents, mtime)
            .with_context(write_error)
    };
    add_file(&format!("{name}.yml"), yaml.as_bytes())?;
    add_file(&format!("{name}.rb"), ruby_module.as_bytes())?;
    add_file(&options.writeup_file_name(), page.as_bytes())?;
    add_file("autograde-Makefile", makefile.as_bytes())?;
    add_file("autograde.tar", &autograde_tar)?;
    if let Some((file_name, contents)) = &handout {
        add_file(file_name, contents)?;
    }
    fs::write(&options.out, tar.finish()?).with_context(write_error)
}

/// Returns the handout's file name and contents. The name must need no quoting in the settings.
fn read_handout(path: &Path) -> Result<(&str, Vec<u8>)> {
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default();
    let is_safe_char = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    ensure!(
        name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(is_safe_char),
        "--handout {}: the file name must start with a letter and contain only letters, digits \
         and \"._-\"",
        path.display()
    );
    let contents = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok((name, contents))
}
