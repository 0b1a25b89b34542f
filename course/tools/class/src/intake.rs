//! Collects the uploads for one run: those in the folder, those that earlier runs saw, and those
//! that only the export's metadata or the roster mentions.

use crate::discover::{Discovery, find_submissions};
use crate::journal::Journal;
use crate::legacy_folder::LegacyLedger;
use crate::matching::Class;
use crate::roster::Roster;
use crate::roster_uploads;
use anyhow::{Result, ensure};
use grade::lab::Lab;
use jiff::tz::TimeZone;
use std::path::{Path, PathBuf};

/// Where the uploads are, and how to read them.
pub struct IntakeOptions<'a> {
    pub folder: &'a Path,
    /// The paths in `folder` that are not submissions.
    pub excluded: Vec<PathBuf>,
    pub roster: Option<&'a Roster>,
    pub zone: &'a TimeZone,
    pub lab: Lab,
    pub legacy_ledger: Option<LegacyLedger<'a>>,
}

/// The students and their uploads.
pub struct CollectedUploads<'a> {
    pub class: Class<'a>,
    pub found: Discovery,
    /// For each student, the last run whose uploads are reflected in the student's row of the
    /// roster.
    pub roster_as_of_runs: Vec<u32>,
}

impl<'a> IntakeOptions<'a> {
    /// Starts a run in the `journal`, and records the uploads there.
    pub fn collect(&self, journal: &mut Journal) -> Result<CollectedUploads<'a>> {
        let folder = self.folder;
        let mut found = find_submissions(folder, &self.excluded, self.roster, self.zone, self.lab)?;
        let uploads = &mut found.submissions;
        ensure!(
            !uploads.is_empty(),
            "{} contains no submissions. Each one must be an archive or a folder.",
            folder.display()
        );
        // An earlier release did not number its runs, so reserve one number for all of them.
        journal.run += 1 + u32::from(self.legacy_ledger.is_some());
        journal.identify(uploads, folder);
        if let Some(ledger) = &self.legacy_ledger {
            ledger.backdate(uploads, folder, self.lab, journal.run);
            let times = self.roster.map(roster_uploads::list_times);
            ledger.backdate_roster_times(journal, times.unwrap_or_default());
        }
        roster_uploads::add_skipped_versions(uploads, journal, folder);
        let class = Class::new(self.roster, uploads);
        let roster_as_of_runs = roster_uploads::reconcile(&class, uploads, journal, folder);
        journal.remember(uploads, folder);
        Ok(CollectedUploads {
            class,
            found,
            roster_as_of_runs,
        })
    }
}
