//! Collects all known uploads at the start of a run. These are the files in the submissions folder,
//! the uploads that earlier runs saw, and those that only the export's metadata or the roster
//! mentions.

use crate::import::discover::{DiscoveredFiles, find_submissions};
use crate::import::matching::Class;
use crate::import::roster::Roster;
use crate::ledger::journal::Journal;
use crate::ledger::roster_uploads;
use crate::results::legacy_folder::LegacyLedger;
use anyhow::{Result, ensure};
use grade::WorkspaceRule;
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
    pub workspace_rule: WorkspaceRule,
    pub legacy_ledger: Option<LegacyLedger<'a>>,
}

/// The students and their uploads.
pub struct CollectedUploads<'a> {
    pub class: Class<'a>,
    pub found: DiscoveredFiles,
    /// For each student, the number of the last grading run for which the student's row in the
    /// roster was up to date.
    pub roster_current_until_runs: Vec<u32>,
}

impl<'a> IntakeOptions<'a> {
    /// Finds the class's students and uploads. It also increments the `journal`'s run number, and
    /// records the uploads in the journal.
    pub fn collect(&self, journal: &mut Journal) -> Result<CollectedUploads<'a>> {
        let folder = self.folder;
        let known_systems = journal.system_names();
        let mut found = find_submissions(
            folder,
            &self.excluded,
            self.roster,
            self.zone,
            &known_systems,
            self.lab,
            &self.workspace_rule,
        )?;
        let uploads = &mut found.submissions;
        ensure!(
            !uploads.is_empty(),
            "{} contains no submissions. Each one must be an archive or a folder.",
            folder.display()
        );
        // An earlier release did not number its runs, so reserve one number for all of them.
        journal.run += 1 + u32::from(self.legacy_ledger.is_some());
        journal.identify_uploads(uploads, folder);
        if let Some(ledger) = &self.legacy_ledger {
            ledger.mark_uploads_as_seen_before(uploads, folder, self.lab, journal.run);
            if let Some(roster) = self.roster {
                ledger.mark_roster_times_as_seen_before(journal, roster);
            }
        }
        roster_uploads::add_placeholders_for_skipped_versions(uploads, journal, folder);
        if let Some(roster) = self.roster {
            journal.record_students(roster);
        }
        let class = Class::new(self.roster, uploads);
        let roster_current_until_runs =
            roster_uploads::reconcile_with_roster(&class, uploads, journal, folder);
        journal.record_uploads(uploads, folder);
        Ok(CollectedUploads {
            class,
            found,
            roster_current_until_runs,
        })
    }
}
