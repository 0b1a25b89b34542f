//! Identifies the corrections that apply to a student, so that runs can tell which ones are new.

use crate::ledger::corrections::Corrected;
use crate::ledger::records::StudentRecord;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// A correction that affects a student, in a form that can be compared between runs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Correction {
    pub column: Column,
    /// The serial number of the upload that the correction is about, if any.
    pub upload: Option<u32>,
    /// A run's number, which tells the correction from a later line that repeats it.
    pub run: u32,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Column {
    Owner,
    Counts,
    DaysLate,
    Extension,
    Excused,
    Adjustment,
    Confirmed,
}

impl Correction {
    /// Lists the corrections that apply to a student.
    pub fn list(record: &StudentRecord) -> BTreeSet<Correction> {
        let mut all = BTreeSet::new();
        let mut add = |column, upload, run: Option<u32>| {
            all.extend(run.map(|run| Correction {
                column,
                upload,
                run,
            }));
        };
        for attempt in &record.attempts {
            let upload = Some(attempt.serial());
            let verdict = attempt.verdict.as_ref();
            add(Column::Owner, upload, attempt.assigned_on_line.map(|_| 0));
            add(
                Column::Counts,
                upload,
                verdict.map(|one| one.file.written_after_run),
            );
            add(
                Column::DaysLate,
                upload,
                first_run(&attempt.corrected_days_late),
            );
        }
        let own = &record.corrections;
        add(Column::Extension, None, first_run(&own.extension));
        add(Column::Excused, None, first_run(&own.excused));
        add(Column::Adjustment, None, first_run(&own.adjustment));
        add(Column::Confirmed, None, first_run(&own.confirmed));
        all
    }
}

fn first_run<T>(cell: &Option<Corrected<T>>) -> Option<u32> {
    cell.as_ref().map(|cell| cell.first_run)
}
