//! Writes the assessment tar that an instructor imports into Autolab.

use crate::options::{Options, SCORE_REPORTING_MARGIN_SECS};
use crate::{cargo_job, job, settings, writeup};
use anyhow::{Context, Result, ensure};
use handin::tar_writer::TarWriter;
use jiff::Timestamp;
use std::fs;
use std::io;
use std::path::Path;

/// A file in the assessment's directory.
struct AssessmentFile {
    name: String,
    contents: Vec<u8>,
}

impl AssessmentFile {
    fn new(name: &str, contents: impl Into<Vec<u8>>) -> AssessmentFile {
        AssessmentFile {
            name: name.to_string(),
            contents: contents.into(),
        }
    }
}

/// Writes the assessment to `options.out`. It consists of the settings, the assignment page, the
/// files for grading jobs and, optionally, the handout.
pub fn write_assessment_tar(options: &Options) -> Result<()> {
    let name = options.assessment_name();
    let now = Timestamp::now().to_zoned_datetime(options.time_zone()?);
    let handout = options.handout.as_deref().map(read_handout).transpose()?;
    let handout_name = handout.as_ref().map(|file| file.name.as_str());

    let yaml = settings::render_yaml(options, &now, handout_name)?;
    let ruby_module = settings::render_ruby_module(&name);
    let (makefile, autograde_tar) = match &handout {
        Some(handout) if options.uses_cargo_script() => (
            cargo_job::render_makefile(options)?,
            cargo_job::build_autograde_tar(options, &handout.contents)?,
        ),
        _ => {
            let deadline_secs = options.job_timeout_secs() - SCORE_REPORTING_MARGIN_SECS;
            (
                job::render_makefile(options, deadline_secs)?,
                job::build_autograde_tar(&options.grading, &[])?,
            )
        }
    };
    let mut files = vec![
        AssessmentFile::new(&format!("{name}.yml"), yaml),
        AssessmentFile::new(&format!("{name}.rb"), ruby_module),
        AssessmentFile::new(&options.writeup_file_name(), writeup::render_page(options)?),
        AssessmentFile::new("autograde-Makefile", makefile),
        AssessmentFile::new("autograde.tar", autograde_tar),
    ];
    files.extend(handout);

    let mtime = now.timestamp().as_second().unsigned_abs();
    write_tar(&options.out, &name, &files, mtime)
        .with_context(|| format!("cannot write {}", options.out.display()))
}

/// Writes a tar archive to `path`, with all `files` in one top-level `directory`.
fn write_tar(path: &Path, directory: &str, files: &[AssessmentFile], mtime: u64) -> io::Result<()> {
    let mut tar = TarWriter::new();
    tar.add_directory(directory, mtime)?;
    for file in files {
        tar.add_file(
            &Path::new(directory).join(&file.name),
            &file.contents,
            mtime,
        )?;
    }
    fs::write(path, tar.finish()?)
}

/// Reads the handout, after checking that its file name needs no quoting in the YAML settings.
fn read_handout(path: &Path) -> Result<AssessmentFile> {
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
    Ok(AssessmentFile::new(name, contents))
}
