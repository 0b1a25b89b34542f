//! Checks that an adjustment still applies. It was written for one upload, and for the points that
//! this upload earned at the time.

use super::GradeReview;
use crate::grading::applied_corrections::Column;
use crate::ledger::corrections::Corrected;
use crate::ledger::doubt::Doubt;

impl GradeReview<'_> {
    pub(super) fn check_adjustment(&self) -> Result<(), Doubt> {
        match &self.record.corrections.adjustment {
            Some(adjustment) if adjustment.value != 0.0 => {
                self.check_adjusted_upload(adjustment)?;
                self.check_adjusted_points(adjustment)
            }
            _ => Ok(()),
        }
    }

    fn check_adjusted_upload(&self, adjustment: &Corrected<f64>) -> Result<(), Doubt> {
        let graded = self.record.graded_attempt();
        let Some(graded) = graded.filter(|one| self.is_unseen(one, adjustment)) else {
            return Ok(());
        };
        let points = adjustment.value;
        let fact = format!(
            "the adjustment of {points:+} points was written before {} arrived",
            graded.file
        );
        let readings = [
            self.reading("the adjustment also applies to the new upload")
                .with_cell("adjustment", points),
            self.reading("the adjustment no longer applies")
                .with_cell("adjustment", 0),
        ];
        Err(Doubt::new(fact, readings))
    }

    fn check_adjusted_points(&self, adjustment: &Corrected<f64>) -> Result<(), Doubt> {
        let given = self.given;
        let record = self.record;
        let is_for_new_solution = given.has_new_solution(record)
            && !given.has_chosen_workspace_in_old_upload(record)
            && given.new_corrections(record).contains(&Column::Adjustment);
        if is_for_new_solution {
            return Ok(());
        }
        let unadjusted = self.unadjusted_points();
        let earlier = given
            .find_other_unadjusted_points(record, unadjusted)
            .filter(|&earlier| earlier != self.points);
        if earlier.is_none()
            && !given.may_have_kept_outdated_adjustment(record, adjustment.first_run, unadjusted)
        {
            return Ok(());
        }
        let fact = format!(
            "the adjustment of {:+} points may have been written for another result than the \
             current {unadjusted} points",
            adjustment.value
        );
        let mut readings = vec![
            self.confirming("the adjustment still applies"),
            self.adjusting_to("the adjustment no longer applies", unadjusted),
        ];
        if let Some(earlier) = earlier.filter(|&earlier| earlier != unadjusted)
            && !given.is_autolab_total(&record.name)
        {
            readings.push(self.adjusting_to("the student keeps the earlier grade", earlier));
        }
        Err(Doubt::new(fact, readings))
    }
}
