//! One upload in one student's record, and the order in which a student's uploads arrived.

use crate::import::matching::AuthorClaim;
use crate::ledger::corrections::{Corrected, UploadVerdict};
use crate::ledger::corrections_table::FIRST_TRIAL_LINE;
use crate::ledger::upload_order;
use crate::model::lateness::{Lateness, LatenessFinding};
use crate::model::submission::{Contents, LazyContents, Submission};
use crate::model::uncollected::find_missing_submodule;
use grade::SolutionCopy;
use grade::lab::Lab;
use handin::Solution;
use std::path::Path;

/// An upload that a given student made, or may have made. Each attempt is one row of the ledger.
#[derive(Clone)]
pub struct Attempt {
    /// The upload's index among all uploads of the class. If a group made the upload, its members'
    /// attempts have the same index.
    pub upload_id: usize,
    pub submission: Submission,
    /// The lab whose solution is read from the upload.
    pub lab: Lab,
    pub lazy_contents: LazyContents,
    /// If a folder was selected, the attempt as it is with the copy that the grader's rules pick.
    pub without_selection: Option<Box<Attempt>>,
    /// The serial numbers under which earlier runs saw this upload without its history.
    pub snapshot_serials: Vec<u32>,
    /// The upload's name in the ledger.
    pub file: String,
    /// The evidence that this student made the upload.
    pub claim: AuthorClaim,
    /// The names of all students who may have made the upload.
    pub possible_author_names: Vec<String>,
    /// The line of `corrections.csv` that assigns this upload to the student, either directly or by
    /// assigning the account that uploaded it.
    pub assigned_on_line: Option<usize>,
    /// The instructor's latest decision on whether this upload is the one to grade.
    pub verdict: Option<UploadVerdict>,
    /// The number of days late, if the instructor set it in `corrections.csv`.
    pub corrected_days_late: Option<Corrected<u32>>,
    /// How late the upload is, after subtracting any extension.
    pub late_finding: LatenessFinding,
    /// The most days late that the upload can be before any extension, if the exports show a limit.
    pub max_days_late: Option<u32>,
    /// The length of the extension in `corrections.csv`, rounded up.
    pub extension_days: u32,
    /// How many days less late the course system counts the upload than `--due` does.
    pub granted_days: u32,
    /// The days late, if the extension cannot be subtracted from them because it is a date.
    pub days_before_unusable_extension: Option<u32>,
    /// Whether Moodle's worksheet shows only a draft, or no submission at all.
    pub is_unsubmitted: bool,
    pub decision: Decision,
}

/// Whether the student's grade is based on an attempt, and if not, why.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Decision {
    /// The student's grade is based on this attempt.
    Counts,
    /// Another attempt is graded instead, according to `--attempt`.
    Superseded,
    /// It repeats the solution of an earlier upload, which is graded instead.
    SameSolution,
    /// It has no solution, but another upload does or may.
    NoSolution,
    /// The grader cannot read its solution, but another upload has or may have one.
    Unreadable,
    /// The instructor assigned an upload from another account to the student, which rules out the
    /// uploads from this account.
    OtherAccountAssigned,
    /// The instructor chose another upload.
    NotChosen,
    /// The instructor said that this upload must not be graded.
    Discarded,
    /// The student canceled it, or selected an earlier version in the course system.
    Inactive,
    /// It is a commit that the repository's current branch lacks.
    OtherBranch,
    /// It is a commit by the course staff, or a late merge with one.
    StaffCommit,
    /// It is too many days late to be accepted.
    TooLate,
    /// It has not been decided yet, or it depends on the instructor's answer to a question.
    Undecided,
}

impl Attempt {
    /// Returns the upload's name, with its lateness if that is known.
    pub fn describe(&self) -> String {
        match self.lateness() {
            Lateness::Unknown => self.file.clone(),
            lateness => format!("{} ({lateness})", self.file),
        }
    }

    /// Describes a late upload. If unknown days cannot affect the grade, the fewest are assumed.
    pub fn describe_lateness(&self) -> String {
        let lateness = self.lateness();
        match &self.corrected_days_late {
            Some(days) if days.line >= FIRST_TRIAL_LINE => format!("at least {lateness}"),
            _ => lateness.to_string(),
        }
    }

    /// Returns how late the upload is, after subtracting any extension.
    pub fn lateness(&self) -> Lateness {
        self.late_finding.lateness
    }

    pub fn is_late(&self) -> bool {
        self.lateness().is_late()
    }

    pub fn serial(&self) -> u32 {
        self.submission.identity.serial
    }

    /// Returns whether a correction assigns this upload to the student.
    pub fn is_assigned_by_instructor(&self) -> bool {
        self.assigned_on_line.is_some()
    }

    /// Returns whether the decision to grade or to skip this attempt has yet to be made.
    pub fn is_undecided(&self) -> bool {
        self.decision == Decision::Undecided
    }

    /// Makes the attempt stand for the copy of the lab in `folder`, if the upload has several.
    pub fn select_folder(&mut self, folder: &str) {
        if self.without_selection.is_none() {
            self.without_selection = Some(Box::new(self.clone()));
        }
        self.submission.workspace_rule.folder = Some(folder.to_string());
        self.lazy_contents = self.lazy_contents.in_folder(folder);
        // The working tree may have uncommitted changes in this folder.
        if let Some(commit) = &mut self.submission.commit {
            commit.is_checked_out = false;
        }
    }

    pub fn contents(&self) -> &Contents {
        let contents = &self.lazy_contents.contents;
        contents.get_or_init(|| {
            let by_rule = self.submission.read_contents(self.lab);
            // The rules know only workspaces, but the selected copy may be in an archive.
            match self.find_selected_copy() {
                Some(copy) if by_rule.solution() != Some(&copy.solution) => Contents::Solution {
                    solution: copy.solution.clone(),
                    folder: Some(copy.location.clone()),
                },
                _ => by_rule,
            }
        })
    }

    /// Returns the argument of the last call to [`Attempt::select_folder`].
    pub fn selected_folder(&self) -> Option<&str> {
        self.without_selection.as_ref()?;
        self.submission.workspace_rule.folder.as_deref()
    }

    fn find_selected_copy(&self) -> Option<&SolutionCopy> {
        let folder = self.selected_folder()?;
        let mut copies = self.copies().iter();
        copies.find(|copy| copy.location == folder)
    }

    /// Returns every complete copy of the lab in the upload.
    pub fn copies(&self) -> &[SolutionCopy] {
        let copies = &self.lazy_contents.copies;
        copies.get_or_init(|| self.submission.read_copies(self.lab))
    }

    /// Returns the copies that could earn other points than the attempt's solution.
    pub fn other_copies(&self) -> &[SolutionCopy] {
        let rule = &self.submission.workspace_rule;
        let select = || rule.select_other_copies(self.copies(), self.solution());
        self.lazy_contents.other_copies.get_or_init(select)
    }

    /// Returns where in the upload the attempt's solution is.
    pub fn solution_location(&self) -> Option<&str> {
        let solution = self.solution()?;
        let copies = self.copies().iter();
        let mut locations = copies
            .filter(|copy| copy.solution == *solution)
            .map(|copy| copy.location.as_str());
        let folder = self.contents().graded_folder();
        let in_graded_folder = locations.clone().find(|&one| Some(one) == folder);
        in_graded_folder.or(locations.next())
    }

    /// Returns whether both attempts have the same solution, and the same other copies.
    pub fn has_same_copies(&self, other: &Attempt) -> bool {
        let others = other.other_copies().iter().map(|copy| &copy.solution);
        let own = self.other_copies().iter().map(|copy| &copy.solution);
        self.solution() == other.solution() && own.eq(others)
    }

    /// Returns the names of the files that may have a solution, but that the grader does not use.
    pub fn unused_code(&self) -> &[String] {
        let find = || self.submission.find_unused_code(self.contents(), self.lab);
        self.lazy_contents.unused_code.get_or_init(find)
    }

    /// Returns the folder of a submodule whose files the upload lacks.
    pub fn missing_submodule(&self) -> Option<&Path> {
        let find = || find_missing_submodule(&self.submission);
        self.lazy_contents
            .missing_submodule
            .get_or_init(find)
            .as_deref()
    }

    pub fn solution(&self) -> Option<&Solution> {
        self.contents().solution()
    }

    pub fn has_solution(&self) -> bool {
        self.solution().is_some()
    }

    pub fn has_same_code(&self, other: &Attempt) -> bool {
        self.has_solution() && self.solution() == other.solution()
    }

    /// Returns whether this upload is known to have come after `other`. If this is false in both
    /// directions, their order is unknown.
    pub fn is_newer_than(&self, other: &Attempt) -> bool {
        let has_same_author = self.claim.account == other.claim.account;
        upload_order::is_newer(&self.submission, &other.submission, has_same_author)
    }
}

/// Returns the newest of the `candidates`, which are indexes into `attempts`. Returns several if
/// their order is unknown.
pub fn find_newest(attempts: &[Attempt], candidates: &[usize]) -> Vec<usize> {
    let is_newest = |&index: &usize| {
        let is_newer = |&other: &usize| attempts[other].is_newer_than(&attempts[index]);
        !candidates.iter().any(is_newer)
    };
    let newest: Vec<usize> = candidates.iter().copied().filter(is_newest).collect();
    // If each candidate seems older than another, the evidence is contradictory, so all are tied.
    if newest.is_empty() {
        candidates.to_vec()
    } else {
        newest
    }
}
