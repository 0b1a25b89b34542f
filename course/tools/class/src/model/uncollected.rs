//! Finds signs that some of a student's work never reached the submissions folder.

use crate::model::git::Repository;
use crate::model::submission::{Submission, find_clone, list_folder};
use std::path::PathBuf;

/// The file that `course/collect-tag` leaves in a copy that it could not update.
const FAILURE_MARKER: &str = ".not-collected";

pub fn has_collection_failed(upload: &Submission) -> bool {
    upload.containing_entry().join(FAILURE_MARKER).exists()
}

/// Returns the folder of a submodule whose files the `upload` lacks.
pub fn find_missing_submodule(upload: &Submission) -> Option<PathBuf> {
    let opened = upload.commit.as_ref().map(|one| one.repository.clone());
    if let Some(clone) = find_clone(upload.containing_entry())
        && let Some(repository) = opened.or_else(|| Repository::open(&clone).ok())
        && let Ok(mut folders) = repository.list_submodules("HEAD")
    {
        if let Some(commit) = upload.commit_to_extract() {
            let earlier = repository.list_submodules(&commit.hash).unwrap_or_default();
            if let Some(removed) = earlier.into_iter().find(|one| !folders.contains(one)) {
                return Some(removed);
            }
        }
        // The tree is more reliable than `.gitmodules`, which may still name a removed submodule.
        if folders.is_empty() {
            return None;
        }
        folders.retain(|one| list_folder(&clone.join(one)).unwrap_or_default().is_empty());
        if !folders.is_empty() {
            return folders.pop();
        }
    }
    // If the disk fails, the contents are unknown too, which the grader reports.
    grade::Submission::find_empty_submodule(&upload.paths).unwrap_or_default()
}
