//! Lists the students whose total in Autolab may be wrong after the import.
//!
//! The import has only the tests' points, and Autolab's export does not say how a total came about.
//! So this module states what it sees, and staff decide in Autolab.

use super::{AutolabImport, find_email};
use crate::grading::grades::{Grade, Status};
use crate::import::autolab_export::find_latest_autolab_submission;
use crate::ledger::attempt_rule::is_more;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::model::lateness::Lateness;
use crate::model::score::is_same_score;
use crate::tables::reader::Row;

/// Something that staff have to check or enter in Autolab.
pub struct AutolabCheck {
    pub student: String,
    pub advice: String,
}

impl AutolabImport<'_> {
    /// Returns what staff have to check. `max_points` are the points for all tests.
    pub fn list_checks(
        &self,
        ledger: &Ledger,
        grades: &[Grade],
        max_points: f64,
    ) -> Vec<AutolabCheck> {
        let mut checks = Vec::new();
        if self.lacks_problems() {
            return checks;
        }
        for (record, grade) in ledger.records.iter().zip(grades) {
            let mut remarks = Vec::new();
            match self.build_row(record, grade) {
                Some(row) if grade.status == Status::Graded => {
                    remarks.extend(self.check_total(record, &row, max_points));
                    if grade.overridden_points.is_none() {
                        remarks.extend(self.check_adjustment(record));
                        remarks.extend(self.check_lateness(record));
                    } else if remarks.is_empty() && record.adjustment().is_some() {
                        // Both the scores that stay and a tweak may include the adjustment.
                        let export = self.export;
                        remarks.extend(export.and_then(|e| e.describe_other_total(record.student)));
                    }
                }
                None if needs_row(record, grade) => {
                    remarks.push("the file cannot give this grade, so enter it by hand".into());
                }
                _ => {}
            }
            checks.extend(remarks.into_iter().map(|advice| AutolabCheck {
                student: record.name.clone(),
                advice,
            }));
        }
        checks
    }

    /// Returns whether Autolab lacks a grade or an adjustment that no file can give it.
    pub fn needs_entry_by_hand(&self, ledger: &Ledger, grades: &[Grade]) -> bool {
        let rows = self.rows(ledger, grades);
        ledger.records.iter().zip(grades).any(|(record, grade)| {
            let student = record.student;
            let Some(points) = grade.points.filter(|_| grade.overridden_points.is_none()) else {
                return false;
            };
            if rows[student].is_none() {
                let total = self.export.and_then(|export| export.total(student));
                return total.is_none_or(|total| !is_same_score(total, points));
            }
            let other_total = self.export.and_then(|one| one.find_other_total(student));
            points != grade.test_points() && other_total.is_none()
        })
    }

    /// Checks a total that is not the sum of the scores. A tweak may have made up for the scores
    /// that the `row` changes. Even if none changes, the total may be a wrong 0, or too high.
    fn check_total(&self, record: &StudentRecord, row: &Row, max_points: f64) -> Option<String> {
        let export = self.export?;
        let student = record.student;
        let remark = export.describe_other_total(student)?;
        if !self.is_in_export(student, record, row) {
            return Some(format!("the import changes the scores, and {remark}"));
        }
        let total = export.total(student)?;
        let highest = export.sum_of_scores(student).max(max_points);
        (total <= 0.0 || is_more(total, highest)).then_some(remark)
    }

    fn check_adjustment(&self, record: &StudentRecord) -> Option<String> {
        let points = record.adjustment().filter(|&points| points != 0.0)?;
        Some(format!(
            "the import omits the adjustment of {points:+}, so make sure that it is the tweak"
        ))
    }

    /// Checks that Autolab's late penalty is for the upload that counts, with its corrections.
    fn check_lateness(&self, record: &StudentRecord) -> Option<String> {
        let graded = record.graded_attempt()?;
        let latest_id = find_latest_autolab_submission(self.data.submissions, &find_email(record)?);
        let counted = graded.describe();
        if latest_id == Some(graded.upload_id) {
            let is_corrected =
                graded.corrected_days_late.is_some() || record.corrections.extension.is_some();
            return is_corrected.then(|| {
                format!(
                    "the import omits the correction of the lateness of {counted}, so make sure \
                     that Autolab has an extension or a tweak for it"
                )
            });
        }
        let is_on_time = |id| {
            let mut attempts = record.attempts.iter();
            attempts.any(|one| one.upload_id == id && one.lateness() == Lateness::ON_TIME)
        };
        let cause = match latest_id {
            Some(id) if !is_on_time(id) => "applies the late penalty of its latest submission",
            _ if !is_on_time(graded.upload_id) => "has no late submission",
            _ => return None,
        };
        Some(format!(
            "{counted} counts, but Autolab {cause}, so make sure that a tweak covers any difference"
        ))
    }
}

/// Returns whether the student has a grade or a grade type that Autolab should get from us.
fn needs_row(record: &StudentRecord, grade: &Grade) -> bool {
    let excused = record.corrections.excused.as_ref();
    let is_graded = grade.status == Status::Graded && grade.overridden_points.is_none();
    is_graded || excused.is_some_and(|one| one.value)
}
