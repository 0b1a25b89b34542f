//! Keeps the solution of every upload that a run has seen.
//!
//! Many course systems export only a student's last upload. Without a copy, a later upload would
//! make the earlier one impossible to grade or to compare with.

use crate::model::submission::{Contents, LazyContents, Submission};
use crate::results::folder::{KEPT_UPLOADS_DIR, ResultsFolder};
use anyhow::Result;
use grade::lab::Lab;
use handin::{Solution, write_atomically};
use std::fs;
use std::path::PathBuf;

/// Gives each missing upload the contents that an earlier run saved, if any.
pub fn restore(results: &ResultsFolder, uploads: &mut [Submission], lab: Lab) {
    for upload in uploads.iter_mut().filter(|upload| upload.is_missing()) {
        upload.kept_contents = read(results, upload, lab).unwrap_or(Contents::Unknown);
    }
}

/// Saves the `contents` of each new upload. Reading a commit is slow, so only those that the ledger
/// needed are saved.
pub fn save(
    results: &ResultsFolder,
    uploads: &[Submission],
    contents: &[LazyContents],
    lab: Lab,
) -> Result<()> {
    for (upload, LazyContents { contents, .. }) in uploads.iter().zip(contents) {
        let path = kept_path(results, upload, lab);
        let is_cheap = upload.commit.is_none() || contents.get().is_some();
        // Another release or another `--solution-folder` may have read the upload differently.
        let may_differ = |path: &PathBuf| !path.exists() || contents.get().is_some();
        let Some(path) = path.filter(|path| is_cheap && may_differ(path)) else {
            continue;
        };
        let texts = match contents.get_or_init(|| upload.read_contents(lab)) {
            Contents::Solution { solution, .. } => {
                solution.files.iter().map(|(_, text)| text).collect()
            }
            Contents::Unknown => continue,
            rejected if path.exists() || !rejected.folders_in_doubt().is_empty() => continue,
            Contents::NoSolution | Contents::Unreadable(_) => Vec::new(),
        };
        let json = serde_json::to_string(&texts)?;
        if !fs::read_to_string(&path).is_ok_and(|kept| kept == json) {
            write_atomically(&path, json)?;
        }
    }
    Ok(())
}

fn read(results: &ResultsFolder, upload: &Submission, lab: Lab) -> Option<Contents> {
    let bytes = fs::read(kept_path(results, upload, lab)?).ok()?;
    let texts: Vec<String> = serde_json::from_slice(&bytes).ok()?;
    if texts.is_empty() {
        return Some(Contents::NoSolution);
    }
    let files = lab.files().iter().zip(texts).collect();
    Some(Contents::Solution {
        rival_folder: None,
        solution: Solution { lab, files },
        folder: None,
    })
}

/// Returns the file that lists the texts of the upload's source files, in the lab's order.
fn kept_path(results: &ResultsFolder, upload: &Submission, lab: Lab) -> Option<PathBuf> {
    let fingerprint = upload.identity.fingerprint?;
    let serial = upload.identity.serial;
    let name = format!("lab{}-{serial}-{fingerprint:016x}.json", lab.number());
    Some(results.path.join(KEPT_UPLOADS_DIR).join(name))
}
