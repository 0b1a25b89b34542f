//! Keeps the solution of every upload that a run has seen.
//!
//! Many course systems export only a student's last upload. Without a copy, a later upload would
//! make the earlier one impossible to grade or to compare with.

use crate::model::submission::{Contents, LazyContents, Submission};
use crate::results::folder::{KEPT_UPLOADS_DIR, ResultsFolder};
use anyhow::Result;
use grade::SolutionCopy;
use grade::lab::Lab;
use handin::{Solution, write_atomically};
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::{Path, PathBuf};

/// The extension of the file with an upload's copies of the lab.
const COPIES_EXTENSION: &str = "copies.json";

/// The stored form of a [`SolutionCopy`].
#[derive(Serialize, Deserialize)]
struct KeptCopy {
    location: String,
    /// The texts of the source files, in the lab's order.
    texts: Vec<String>,
}

/// Gives each missing upload the contents that an earlier run saved, if any.
pub fn restore(results: &ResultsFolder, uploads: &mut [Submission], lab: Lab) {
    for upload in uploads.iter_mut().filter(|upload| upload.is_missing()) {
        upload.kept_contents = read(results, upload, lab).unwrap_or(Contents::Unknown);
        upload.kept_copies = read_copies(results, upload, lab).unwrap_or_default();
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
    for (upload, lazy) in uploads.iter().zip(contents) {
        let contents = &lazy.contents;
        let path = kept_path(results, upload, lab);
        let is_cheap = upload.commit.is_none() || contents.get().is_some();
        // Another release or another `--solution-folder` may have read the upload differently.
        let may_differ = |path: &PathBuf| !path.exists() || contents.get().is_some();
        let Some(path) = path.filter(|path| is_cheap && may_differ(path)) else {
            continue;
        };
        let contents = contents.get_or_init(|| upload.read_contents(lab));
        let copies_path = path.with_extension(COPIES_EXTENSION);
        if !upload.is_missing() && *contents != Contents::Unknown && !copies_path.exists() {
            let copies = lazy.copies.get_or_init(|| upload.read_copies(lab));
            save_copies(&copies_path, copies, contents.solution())?;
        }
        let texts = match contents {
            Contents::Solution { solution, .. } => to_texts(solution),
            Contents::Unknown => continue,
            _ if path.exists() => continue,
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
    Some(Contents::Solution {
        solution: to_solution(texts, lab),
        folder: None,
    })
}

/// Saves an upload's `copies`, or an empty list if it has nothing but its `solution`.
fn save_copies(path: &Path, copies: &[SolutionCopy], solution: Option<&Solution>) -> Result<()> {
    let mut kept = Vec::new();
    if copies.iter().any(|copy| Some(&copy.solution) != solution) {
        kept.extend(copies.iter().map(|copy| KeptCopy {
            location: copy.location.clone(),
            texts: to_texts(&copy.solution),
        }));
    }
    write_atomically(path, serde_json::to_string(&kept)?)
}

fn read_copies(
    results: &ResultsFolder,
    upload: &Submission,
    lab: Lab,
) -> Option<Vec<SolutionCopy>> {
    let path = kept_path(results, upload, lab)?.with_extension(COPIES_EXTENSION);
    let kept: Vec<KeptCopy> = serde_json::from_slice(&fs::read(path).ok()?).ok()?;
    let to_copy = |copy: KeptCopy| SolutionCopy::new(copy.location, to_solution(copy.texts, lab));
    Some(kept.into_iter().map(to_copy).collect())
}

fn to_texts(solution: &Solution) -> Vec<String> {
    solution
        .files
        .iter()
        .map(|(_, text)| text.clone())
        .collect()
}

fn to_solution(texts: Vec<String>, lab: Lab) -> Solution {
    let files = lab.files().iter().zip(texts).collect();
    Solution { lab, files }
}

/// Returns the file that lists the texts of the upload's source files, in the lab's order.
fn kept_path(results: &ResultsFolder, upload: &Submission, lab: Lab) -> Option<PathBuf> {
    let fingerprint = upload.identity.fingerprint?;
    let serial = upload.identity.serial;
    let name = format!("lab{}-{serial}-{fingerprint:016x}.json", lab.number());
    Some(results.path.join(KEPT_UPLOADS_DIR).join(name))
}
