//! Finds signs of work by a student who has no points for a reason other than the tests.

use super::Case;
use crate::grading::grades::{Status, round};
use crate::ledger::attempt::Attempt;
use crate::ledger::corrections::describe_correction_line;
use crate::ledger::records::Ledger;

impl Case<'_> {
    pub(super) fn find_unexplained_zero(&self, ledger: &Ledger) -> Vec<String> {
        if self.grade.status == Status::Excused || self.unadjusted_points() > 0.0 {
            return Vec::new();
        }
        match self.record.graded_attempt() {
            Some(graded) => Vec::from_iter(self.find_reason_for_zero(graded)),
            None => self.find_signs_of_work(ledger),
        }
    }

    fn find_reason_for_zero(&self, graded: &Attempt) -> Option<String> {
        let file = &graded.file;
        let rejection = self.grade.test_results.as_ref()?.build.as_ref();
        let cause = if self.tests.points > 0.0 {
            let lateness = graded.late_finding.lateness;
            let points = round(self.tests.points);
            let phrase = format!("the upload would earn {points} if it were not {lateness}");
            return graded.corrected_days_late.is_none().then_some(phrase);
        } else if !graded.has_solution(self.lab) {
            format!("no solution was found in {file}")
        } else if rejection.is_some_and(grade::is_handed_out_code) {
            format!("{file} has only code from the handout")
        } else {
            return None;
        };
        Some(format!("no test ran, because {cause}"))
    }

    /// Finds signs that a student without a submission has one after all.
    fn find_signs_of_work(&self, ledger: &Ledger) -> Vec<String> {
        let Some(book) = self.reviewer.given.grade_book else {
            return Vec::new();
        };
        let student = &book.roster.students[self.student];
        let attempts = &self.record.attempts;
        let mut signs = Vec::new();
        let shows_attempt = book.needs_grading(self.student) || self.stated_lateness().is_some();
        if attempts.is_empty() && shows_attempt {
            signs.push("the grade book shows an attempt, which the download lacks".to_string());
        }
        if let Some(line) = self.record.owner_line.filter(|_| attempts.is_empty()) {
            signs.push(format!(
                "{} gave the student an upload",
                describe_correction_line(line)
            ));
        }
        for partner in self.group() {
            if let Some(graded) = ledger.records[partner].graded_attempt() {
                signs.push(format!("the student's group is graded on {}", graded.file));
                break;
            }
        }
        for file in self.reviewer.mentions.find_files(student) {
            if !attempts.iter().any(|own| own.file.starts_with(file)) {
                signs.push(format!("{file} names the student"));
            }
        }
        signs
    }
}
