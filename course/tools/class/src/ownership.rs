//! Decides which students own each upload, from the export's claims and the instructor's
//! assignments.

use crate::corrections::{Assignment, ClassData, Corrections, describe_line};
use crate::lms;
use crate::matching::Claim;

pub struct Ownership<'a> {
    data: &'a ClassData<'a>,
    corrections: &'a Corrections,
    /// For each upload, the correction line that names its owners, if there is one.
    assignments: Vec<Option<&'a Assignment>>,
}

impl<'a> Ownership<'a> {
    pub fn new(data: &'a ClassData<'a>, corrections: &'a Corrections) -> Ownership<'a> {
        let mut ownership = Ownership {
            data,
            corrections,
            assignments: Vec::new(),
        };
        let ids = 0..data.submissions.len();
        ownership.assignments = ids.map(|id| ownership.find_assignment(id)).collect();
        ownership
    }

    pub fn assignment(&self, id: usize) -> Option<&'a Assignment> {
        self.assignments[id]
    }

    /// Returns the last line that names an upload, or else the last one about its account.
    fn find_assignment(&self, id: usize) -> Option<&'a Assignment> {
        let lines = self.corrections.assignments.iter().rev();
        let own = lines.clone().find(|line| line.file.known.contains(&id));
        let mut covering = lines.filter(|line| self.covers(line, id));
        // For an upload that arrived after a line discarded its account, prefer any line that
        // assigns the account to a student.
        let first_run = self.data.submissions[id].identity.first_run;
        let is_meant =
            |line: &&Assignment| !line.students.is_empty() || first_run <= line.file.known_run;
        own.or(covering.clone().find(is_meant)).or(covering.next())
    }

    /// Returns whether an upload is from the same account as the file that `assignment` names.
    pub fn covers(&self, assignment: &Assignment, id: usize) -> bool {
        let upload = &self.data.submissions[id];
        let file = &assignment.file;
        let is_same_account = |&named: &usize| {
            let named = &self.data.submissions[named];
            if *upload.system != lms::BY_HAND {
                return upload.has_same_account(named);
            }
            // A file name is not an account, so the next file with it may be another student's.
            let was_known = upload.identity.first_run <= file.known_run;
            upload.entry() == named.entry() && (was_known || upload.has_same_clone(named))
        };
        file.known.iter().chain(&file.later).any(is_same_account)
    }

    /// Returns the students who made an upload, or may have made it.
    pub fn claims(&self, id: usize) -> Vec<Claim> {
        if let Some(assignment) = self.assignment(id) {
            let to_claim = |&student| Claim {
                student,
                account: self.data.submissions[id].account.clone(),
                source: describe_line(assignment.line),
                is_certain: true,
            };
            return assignment.students.iter().map(to_claim).collect();
        }
        // Drop an uncertain claim if a correction assigned another upload to its student.
        let is_plausible = |claim: &&Claim| claim.is_certain || !self.has_assignment(claim.student);
        let claims = self.data.claims[id].iter();
        claims.filter(is_plausible).cloned().collect()
    }

    fn has_assignment(&self, student: usize) -> bool {
        let mut assignments = self.assignments.iter().flatten();
        assignments.any(|assignment| assignment.students.contains(&student))
    }
}
