//! Collects all known uploads at the start of a run. These are the files in the submissions folder,
//! the uploads that earlier runs saw, and those that only the export's metadata or the roster
//! mentions.

use crate::import::discover::{DiscoveredFiles, SearchOptions, find_submissions};
use crate::import::matching::Class;
use crate::ledger::journal::Journal;
use crate::ledger::roster_uploads;
use crate::results::legacy_folder::LegacyLedger;
use anyhow::{Result, ensure};

/// The students and their uploads.
pub struct CollectedUploads<'a> {
    pub class: Class<'a>,
    pub found: DiscoveredFiles,
    /// For each student, the number of the last grading run for which the student's row in the
    /// roster was up to date.
    pub roster_current_until_runs: Vec<u32>,
}

/// Finds the class's students and uploads. It also increments the `journal`'s run number, and
/// records the uploads in the journal.
pub fn collect_uploads<'a>(
    search: &SearchOptions<'a>,
    legacy_ledger: Option<LegacyLedger<'_>>,
    journal: &mut Journal,
) -> Result<CollectedUploads<'a>> {
    let folder = search.folder;
    let mut found = find_submissions(search)?;
    let uploads = &mut found.submissions;
    ensure!(
        !uploads.is_empty(),
        "{} contains no submissions. Each one must be an archive or a folder.",
        folder.display()
    );
    // An earlier release did not number its runs, so reserve one number for all of them.
    journal.run += 1 + u32::from(legacy_ledger.is_some());
    journal.identify_uploads(uploads, folder);
    if let Some(ledger) = &legacy_ledger {
        ledger.mark_uploads_as_seen_before(uploads, folder, search.lab, journal.run);
        if let Some(roster) = search.roster {
            ledger.mark_roster_times_as_seen_before(journal, roster);
        }
    }
    roster_uploads::add_placeholders_for_skipped_versions(uploads, journal, folder);
    if let Some(roster) = search.roster {
        journal.record_students(roster);
    }
    let class = Class::new(search.roster, uploads);
    let roster_current_until_runs =
        roster_uploads::reconcile_with_roster(&class, uploads, journal, folder);
    journal.record_uploads(uploads, folder);
    Ok(CollectedUploads {
        class,
        found,
        roster_current_until_runs,
    })
}
