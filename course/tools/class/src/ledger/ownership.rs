//! Decides which students own each upload. It starts from the authors that the course system names,
//! and applies the instructor's corrections.

use crate::import::matching::AuthorClaim;
use crate::ledger::corrections::{
    ClassData, Corrections, OwnerAssignment, describe_correction_line,
};
use crate::model::{Index, lms};
use std::collections::{BTreeSet, HashSet};

/// Which students own each upload, with the instructor's corrections applied.
pub struct Ownership<'a> {
    data: &'a ClassData<'a>,
    /// For each upload, the correction line that names its owners, if there is one.
    assignments: Vec<Option<&'a OwnerAssignment>>,
    /// The students to whom those lines give an upload.
    assigned_students: HashSet<usize>,
}

impl<'a> Ownership<'a> {
    pub fn new(data: &'a ClassData<'a>, corrections: &'a Corrections) -> Ownership<'a> {
        let mut ownership = Ownership {
            data,
            assignments: Vec::new(),
            assigned_students: HashSet::new(),
        };
        let list_named = |line: &'a OwnerAssignment| {
            let ids = line.file.existing_when_written.iter();
            let ids = ids.chain(&line.file.arrived_later);
            ids.map(|&id| &data.submissions[id])
        };
        let all = &corrections.assignments;
        let by_account = Index::new(all, |line| list_named(line).map(|one| one.account.as_str()));
        let by_entry = Index::new(all, |line| {
            list_named(line).map(|one| one.containing_entry())
        });
        for (id, upload) in data.submissions.iter().enumerate() {
            let mut related = BTreeSet::from_iter(by_account.get(upload.account.as_str()));
            related.extend(by_entry.get(upload.containing_entry()));
            let lines = Vec::from_iter(related.into_iter().map(|&line| &all[line]));
            let assignment = ownership.find_assignment(id, &lines);
            ownership.assignments.push(assignment);
        }
        for assignment in ownership.assignments.iter().flatten() {
            ownership.assigned_students.extend(&assignment.students);
        }
        ownership
    }

    pub fn assignment(&self, id: usize) -> Option<&'a OwnerAssignment> {
        self.assignments[id]
    }

    /// Returns which of the `lines` decides who owns upload `id`. A line that names the upload
    /// itself takes precedence over one that names another upload from the same account. Otherwise,
    /// the last line wins.
    fn find_assignment(
        &self,
        id: usize,
        lines: &[&'a OwnerAssignment],
    ) -> Option<&'a OwnerAssignment> {
        let lines = lines.iter().copied().rev();
        let own = lines
            .clone()
            .find(|line| line.file.existing_when_written.contains(&id));
        let mut covering = lines.filter(|line| self.assignment_applies_to(line, id));
        // For an upload that arrived after a line discarded its account, prefer any line that
        // assigns the account to a student.
        let first_run = self.data.submissions[id].identity.first_run;
        let is_meant = |line: &&OwnerAssignment| {
            !line.students.is_empty() || first_run <= line.file.written_after_run
        };
        own.or(covering.clone().find(is_meant)).or(covering.next())
    }

    /// Returns whether `assignment` applies to upload `id`. It does if that upload comes from the
    /// same account as the file that the assignment names.
    pub fn assignment_applies_to(&self, assignment: &OwnerAssignment, id: usize) -> bool {
        let upload = &self.data.submissions[id];
        let file = &assignment.file;
        let is_same_account = |&named: &usize| {
            let named = &self.data.submissions[named];
            if *upload.system != lms::COLLECTED_BY_HAND && !upload.is_from_default_group() {
                return upload.has_same_account(named);
            }
            // These files have no account of one student, so a later file with the same name may be
            // another student's.
            let was_known = upload.identity.first_run <= file.written_after_run;
            upload.containing_entry() == named.containing_entry()
                && (was_known || upload.has_same_repository(named))
        };
        file.existing_when_written
            .iter()
            .chain(&file.arrived_later)
            .any(is_same_account)
    }

    /// Returns the students who made an upload, or may have made it.
    pub fn claims(&self, id: usize) -> Vec<AuthorClaim> {
        if let Some(assignment) = self.assignment(id) {
            let to_claim = |&student| AuthorClaim {
                student,
                account: self.data.submissions[id].account.clone(),
                source: describe_correction_line(assignment.line),
                is_certain: true,
            };
            return assignment.students.iter().map(to_claim).collect();
        }
        if self.data.submissions[id].is_from_default_group() {
            return self.data.claims[id].clone();
        }
        // Drop an uncertain claim if a correction assigned another upload to its student.
        let is_plausible = |claim: &&AuthorClaim| {
            claim.is_certain || !self.assigned_students.contains(&claim.student)
        };
        let claims = self.data.claims[id].iter();
        claims.filter(is_plausible).cloned().collect()
    }
}
