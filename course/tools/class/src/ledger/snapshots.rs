//! Recognizes work that an earlier run saw without its history.
//!
//! A ZIP download of a repository is a *snapshot*: it shows a solution, but not when that was first
//! submitted. So is a shallow clone, or a folder of versions without the file that lists them. Once
//! a later download has the history, the snapshot is no upload of its own. The version with the
//! same solution takes its place, and inherits the corrections about it.

use crate::import::matching::AuthorClaim;
use crate::model::Index;
use crate::model::indexes_where;
use crate::model::lms;
use crate::model::submission::{LazyContents, Submission, is_same_without_crlf};
use grade::lab::Lab;
use handin::Solution;
use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Path, PathBuf};

/// The version that each snapshot turned out to be. Both are indexes among the class's uploads.
#[derive(Default)]
pub struct Snapshots {
    versions: BTreeMap<usize, usize>,
    /// The snapshots, by the entry of the export that contains their version.
    by_entry: HashMap<PathBuf, Vec<usize>>,
}

impl Snapshots {
    /// Looks for each missing upload in the history that the download has now. `contents` and
    /// `claims` have an element for each of the `uploads`.
    pub fn find(
        uploads: &[Submission],
        contents: &[LazyContents],
        claims: &[Vec<AuthorClaim>],
        lab: Lab,
    ) -> Snapshots {
        let search = HistorySearch {
            uploads,
            contents,
            claims,
            lab,
            by_path: Index::new(uploads, |upload| {
                let folders = upload.main_path().ancestors();
                folders.chain([upload.containing_entry()])
            }),
            by_student: Index::new(claims, |all| all.iter().map(|claim| claim.student)),
        };
        let missing = indexes_where(uploads, Submission::is_missing).into_iter();
        let found = missing.filter_map(|id| Some((id, search.find_version(id)?)));
        let mut snapshots = Snapshots::default();
        for (id, version_id) in found {
            snapshots.versions.insert(id, version_id);
            let entry = uploads[version_id].containing_entry().to_path_buf();
            snapshots.by_entry.entry(entry).or_default().push(id);
        }
        snapshots
    }

    /// Returns each snapshot whose version is in the same entry as `upload`, with that version.
    fn list_beside(&self, upload: &Submission) -> impl Iterator<Item = (usize, usize)> {
        let ids = self.by_entry.get(upload.containing_entry());
        ids.into_iter().flatten().map(|id| (*id, self.versions[id]))
    }

    pub fn contains(&self, id: usize) -> bool {
        self.versions.contains_key(&id)
    }

    /// Returns the uploads with these `ids`, with each snapshot replaced by its version.
    pub fn replace_with_versions(&self, ids: &[usize]) -> Vec<usize> {
        let mut replaced =
            Vec::from_iter(ids.iter().map(|id| *self.versions.get(id).unwrap_or(id)));
        replaced.sort();
        replaced.dedup();
        replaced
    }

    /// Returns the serial numbers of the snapshots that turned out to be upload `id`.
    pub fn list_serials(&self, id: usize, uploads: &[Submission]) -> Vec<u32> {
        let matches = self
            .list_beside(&uploads[id])
            .filter(|&(_, version_id)| version_id == id);
        let snapshots = matches.map(|(snapshot_id, _)| &uploads[snapshot_id]);
        snapshots.map(|snapshot| snapshot.identity.serial).collect()
    }

    /// Returns the first run by which upload `id` is known to have existed. A commit existed as
    /// soon as a snapshot showed it or one of its descendants.
    pub fn first_run(&self, id: usize, uploads: &[Submission]) -> u32 {
        let upload = &uploads[id];
        let mut first_run = upload.identity.first_run;
        for (snapshot_id, version_id) in self.list_beside(upload) {
            let shown = &uploads[version_id];
            let commits = shown.commit.as_ref().zip(upload.commit.as_ref());
            let is_ancestor = shown.has_same_repository(upload)
                && commits.is_some_and(|(shown, commit)| shown.descends_from(commit));
            if version_id == id || is_ancestor {
                first_run = first_run.min(uploads[snapshot_id].identity.first_run);
            }
        }
        first_run
    }
}

struct HistorySearch<'a> {
    uploads: &'a [Submission],
    contents: &'a [LazyContents],
    claims: &'a [Vec<AuthorClaim>],
    lab: Lab,
    /// The uploads at or below each path.
    by_path: Index<&'a Path>,
    by_student: Index<usize>,
}

impl HistorySearch<'_> {
    /// Returns the version that has the solution of a missing upload. Returns `None` unless the
    /// history also has every other copy of the lab that was in that upload.
    fn find_version(&self, snapshot_id: usize) -> Option<usize> {
        let snapshot = &self.uploads[snapshot_id];
        let solution = snapshot.kept_contents.solution()?;
        let mut related = BTreeSet::<usize>::new();
        for path in [snapshot.main_path(), snapshot.containing_entry()] {
            related.extend(self.by_path.get(path));
        }
        for student in self.list_authors(snapshot_id) {
            related.extend(self.by_student.get(&student));
        }
        // A history is listed oldest first.
        let mut history = Vec::from_iter(related.into_iter().rev());
        history.retain(|&id| {
            self.is_in_history_of(id, snapshot_id) && has_every_fact_of(&self.uploads[id], snapshot)
        });
        let mut copies = snapshot.kept_copies.iter();
        if !copies.all(|copy| history.iter().any(|&id| self.has_copy(id, &copy.solution))) {
            return None;
        }
        history.into_iter().find(|&id| {
            let read = || self.uploads[id].read_contents(self.lab);
            let contents = self.contents[id].contents.get_or_init(read);
            is_same_without_crlf(contents.solution(), Some(solution))
        })
    }

    /// Returns whether upload `id` is a commit by the snapshot's authors, or a version in the
    /// folder where the snapshot was.
    fn is_in_history_of(&self, id: usize, snapshot_id: usize) -> bool {
        let upload = &self.uploads[id];
        let snapshot = &self.uploads[snapshot_id];
        if upload.commit.is_some() {
            let authors = self.list_authors(id);
            upload.has_same_repository(snapshot)
                || !authors.is_empty() && authors == self.list_authors(snapshot_id)
        } else {
            !upload.is_missing()
                && upload.time.is_some()
                && upload.main_path().starts_with(snapshot.main_path())
        }
    }

    fn list_authors(&self, id: usize) -> Vec<usize> {
        let certain = self.claims[id].iter().filter(|claim| claim.is_certain);
        certain.map(|claim| claim.student).collect()
    }

    fn has_copy(&self, id: usize, solution: &Solution) -> bool {
        let read = || self.uploads[id].read_copies(self.lab);
        let mut copies = self.contents[id].copies.get_or_init(read).iter();
        copies.any(|copy| is_same_without_crlf(Some(&copy.solution), Some(solution)))
    }
}

/// Returns whether `version` tells everything about its lateness that `snapshot` does. If not, the
/// snapshot remains as evidence, as does a punctual commit that was rebased later.
fn has_every_fact_of(version: &Submission, snapshot: &Submission) -> bool {
    // A course system has its own record of each upload.
    let is_plain_folder = lms::SYSTEMS_WITH_CLONES.contains(&snapshot.system);
    let is_not_later = snapshot.time.is_none() || version.timestamp() <= snapshot.timestamp();
    // A commit's time outweighs the absence of a late mark, but not the mark itself.
    is_plain_folder && is_not_later && !snapshot.is_marked_late()
}
