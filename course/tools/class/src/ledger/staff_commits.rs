//! Recognizes the commits that bring the course staff's code into students' repositories.

use crate::ledger::attempt::{Attempt, Decision};
use crate::model::submission::Submission;
use std::collections::{HashMap, HashSet};
use std::path::Path;

/// The commit authors who are taken for course staff.
pub struct Staff<'a>(HashSet<&'a str>);

impl<'a> Staff<'a> {
    /// Finds the authors who committed to several clones that each have an author of their own.
    /// Partners who both submit their shared history are therefore not staff.
    pub fn find(submissions: &'a [Submission]) -> Staff<'a> {
        let mut clones_by_author: HashMap<&str, HashSet<&Path>> = HashMap::new();
        for submission in submissions {
            if let Some(commit) = &submission.commit {
                let clones = clones_by_author.entry(&commit.author).or_default();
                clones.insert(submission.containing_entry());
            }
        }
        let single_clones = clones_by_author.values().filter(|clones| clones.len() == 1);
        let with_own_author: HashSet<&Path> = single_clones.flatten().copied().collect();
        clones_by_author.retain(|_, clones| clones.intersection(&with_own_author).count() > 1);
        Staff(clones_by_author.into_keys().collect())
    }

    pub fn has_authored(&self, submission: &Submission) -> bool {
        let commit = submission.commit.as_ref();
        commit.is_some_and(|commit| self.0.contains(&*commit.author))
    }

    /// Rules out each late merge with a commit of the staff, unless the instructor chose it.
    pub fn rule_out_late_merges(&self, attempts: &mut [Attempt]) {
        for attempt in attempts {
            if let Some(commit) = &attempt.submission.commit
                && commit.is_merge()
                && commit
                    .parent_authors
                    .iter()
                    .any(|author| self.0.contains(&**author))
                && attempt.is_late()
                && attempt.verdict.is_none()
            {
                attempt.decision = Decision::StaffCommit;
            }
        }
    }
}
