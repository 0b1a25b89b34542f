//! The files that students get and do not hand in, as they got them. The grader has these, whatever a student has changed in his own copy.
//!
//! `make lab3.tar` puts them into an archive. A maintainer's workspace has none: there, git knows what was changed.

use anyhow::{Context, Result};
use flate2::read::GzDecoder;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use tar::Archive;

const ARCHIVE: &str = "tools/grading/handin/given.tar.gz";

/// Cargo itself may change this file.
const LOCK: &str = "Cargo.lock";

/// The archive of a workspace; None: it has none.
fn open(workspace: &Path) -> Result<Option<Archive<GzDecoder<File>>>> {
    let path = workspace.join(ARCHIVE);
    if !path.exists() {
        return Ok(None);
    }
    let file = File::open(&path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(Some(Archive::new(GzDecoder::new(file))))
}

/// Unpacks the given files into the folder `to`. Returns false if the workspace has no archive of them.
pub fn unpack(workspace: &Path, to: &Path) -> Result<bool> {
    let Some(mut archive) = open(workspace)? else {
        return Ok(false);
    };
    archive
        .unpack(to)
        .with_context(|| format!("cannot unpack {ARCHIVE}"))?;
    Ok(true)
}

/// The files of a workspace that are not as they were given. Ends of lines do not count: git changes them on some systems.
pub fn changed(workspace: &Path) -> Result<Vec<String>> {
    let Some(mut archive) = open(workspace)? else {
        return Ok(Vec::new());
    };
    let mut changed = Vec::new();
    for entry in archive.entries()? {
        let mut entry = entry.with_context(|| format!("{ARCHIVE} is damaged"))?;
        let path = entry.path()?.into_owned();
        if path == Path::new(LOCK) {
            continue;
        }
        let mut given = Vec::new();
        entry.read_to_end(&mut given)?;
        let is_same = fs::read(workspace.join(&path)).is_ok_and(|own| {
            own.iter()
                .filter(|byte| **byte != b'\r')
                .eq(given.iter().filter(|byte| **byte != b'\r'))
        });
        if !is_same {
            changed.push(path.display().to_string());
        }
    }
    Ok(changed)
}
