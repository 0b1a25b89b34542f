//! Recognizes a repository that an earlier run saw without its full history.
//!
//! A ZIP download or a shallow clone is a *snapshot*: it shows a solution, but not when that was
//! first committed. Once a later download has the history, the snapshot is no upload of its own.
//! The commit with the same solution takes its place, and inherits the corrections about it.

use crate::import::matching::AuthorClaim;
use crate::model::lms;
use crate::model::submission::{LazyContents, Submission, is_same_without_crlf};
use grade::lab::Lab;
use std::collections::BTreeMap;

/// The commit that each snapshot turned out to be. Both are indexes among the class's uploads.
#[derive(Default)]
pub struct Snapshots(BTreeMap<usize, usize>);

impl Snapshots {
    /// Looks for each missing upload in the history of its author's repository. `contents` and
    /// `claims` have an element for each of the `uploads`.
    pub fn find(
        uploads: &[Submission],
        contents: &[LazyContents],
        claims: &[Vec<AuthorClaim>],
        lab: Lab,
    ) -> Snapshots {
        let authors = |id: usize| {
            let certain = claims[id].iter().filter(|claim| claim.is_certain);
            Vec::from_iter(certain.map(|claim| claim.student))
        };
        let mut commits = BTreeMap::new();
        for (snapshot_id, snapshot) in uploads.iter().enumerate() {
            if snapshot.kept_contents.solution().is_none() {
                continue;
            }
            let is_match = |&id: &usize| {
                let upload = &uploads[id];
                let has_same_authors =
                    !authors(id).is_empty() && authors(id) == authors(snapshot_id);
                upload.commit.is_some()
                    && (upload.has_same_repository(snapshot) || has_same_authors)
                    && has_every_fact_of(upload, snapshot)
                    && has_code_of(upload, &contents[id], snapshot, lab)
            };
            // Each repository's commits are listed oldest first.
            if let Some(commit_id) = (0..uploads.len()).rfind(is_match) {
                commits.insert(snapshot_id, commit_id);
            }
        }
        Snapshots(commits)
    }

    pub fn contains(&self, id: usize) -> bool {
        self.0.contains_key(&id)
    }

    /// Returns the uploads with these `ids`, with each snapshot replaced by its commit.
    pub fn replace_with_commits(&self, ids: &[usize]) -> Vec<usize> {
        let mut replaced = Vec::from_iter(ids.iter().map(|id| *self.0.get(id).unwrap_or(id)));
        replaced.sort();
        replaced.dedup();
        replaced
    }

    /// Returns the first run by which upload `id` is known to have existed. A commit existed as soon
    /// as a snapshot showed it or one of its descendants.
    pub fn first_run(&self, id: usize, uploads: &[Submission]) -> u32 {
        let upload = &uploads[id];
        let mut first_run = upload.identity.first_run;
        for (&snapshot_id, &commit_id) in &self.0 {
            let shown = &uploads[commit_id];
            let commits = shown.commit.as_ref().zip(upload.commit.as_ref());
            let is_ancestor = shown.has_same_repository(upload)
                && commits.is_some_and(|(shown, commit)| shown.descends_from(commit));
            if commit_id == id || is_ancestor {
                first_run = first_run.min(uploads[snapshot_id].identity.first_run);
            }
        }
        first_run
    }
}

/// Returns whether `commit` tells everything about its lateness that `snapshot` does. If not, the
/// snapshot remains as evidence, as does a punctual commit that was rebased later.
fn has_every_fact_of(commit: &Submission, snapshot: &Submission) -> bool {
    let is_not_later = snapshot.time.is_none() || commit.timestamp() <= snapshot.timestamp();
    let has_same_mark = snapshot.late_mark.is_none()
        || snapshot.late_mark == commit.late_mark && commit.has_same_repository(snapshot);
    lms::SYSTEMS_WITH_CLONES.contains(&snapshot.system) && is_not_later && has_same_mark
}

/// Returns whether `commit`, which has these `contents`, has all the solutions of `snapshot`.
fn has_code_of(
    commit: &Submission,
    contents: &LazyContents,
    snapshot: &Submission,
    lab: Lab,
) -> bool {
    let solution = contents.contents.get_or_init(|| commit.read_contents(lab));
    is_same_without_crlf(solution.solution(), snapshot.kept_contents.solution())
        && snapshot.kept_copies.iter().all(|kept| {
            let copies = contents.copies.get_or_init(|| commit.read_copies(lab));
            let mut solutions = copies.iter().map(|copy| Some(&copy.solution));
            solutions.any(|solution| is_same_without_crlf(solution, Some(&kept.solution)))
        })
}
