//! Supports results folders from earlier releases, which did not store their settings or a journal.
//! This module infers the missing information from the tables in such a folder.

use crate::cli::Arguments;
use crate::import::roster::Roster;
use crate::ledger::journal::{Journal, RosterTimeRecord};
use crate::ledger::roster_uploads::read_upload_time;
use crate::model::indexes_where;
use crate::model::score::is_same_score;
use crate::model::submission::{Submission, read_solution, relative_path};
use crate::results::folder::{GRADE_BOOK_FILE, LEDGER_FILE, ResultsFolder, SCORES_FILE};
use crate::settings::Settings;
use crate::tables::reader::{Row, cell, parse_number};
use crate::tables::writer::unescape_formula;
use anyhow::{Result, ensure};
use grade::lab::Lab;
use std::path::Path;

/// The text that marks a late penalty in `scores.csv`, as releases up to 5a1d6b8 wrote it.
const LATE_PENALTY_PHRASE: &str = ", which costs ";

/// The index of the "student" column in the ledger of releases up to 1b70bc3c.
const STUDENT_COLUMN: usize = 0;
const FILE_COLUMN: usize = 1;
const COUNTS_COLUMN: usize = 4;

/// Fails if this run lacks an option, such as `--late-rule`, with which the results folder was
/// evidently graded before. Early releases did not store their options, so the instructor has to
/// repeat them once.
pub fn check_legacy_options_are_repeated(
    results: &ResultsFolder,
    settings: &Settings,
    arguments: &Arguments,
) -> Result<()> {
    if !results.has_grades_without_settings() {
        return Ok(());
    }
    let scores = results.read_rows(SCORES_FILE);
    let grade_book = results.read_rows(GRADE_BOOK_FILE);
    let mut needs = Vec::new();
    let mut reasons = scores.iter().filter_map(|row| row.last());
    if reasons.any(|reason| reason.contains(LATE_PENALTY_PHRASE))
        && settings.late_rule == Some(false)
        && !arguments.no_late_rule
    {
        needs.push("--late-rule and any --due (or --no-late-rule)");
    }
    let uses_grade_book = !grade_book.is_empty() && !arguments.forgets("roster");
    if uses_grade_book && settings.roster.is_none() {
        needs.push("--roster and any --column (or --forget roster)");
    }
    let is_in_grade_book = |points: f64| {
        let mut numbers = grade_book.iter().flatten().filter_map(|c| parse_number(c));
        numbers.any(|number| is_same_score(number, points))
    };
    let mut points = scores.iter().filter_map(|row| parse_number(cell(row, 1)));
    if uses_grade_book
        && !points.all(is_in_grade_book)
        && settings.out_of.or(settings.full_marks).is_none()
        && !arguments.forgets("out-of")
    {
        needs.push("--out-of (or --forget out-of)");
    }
    ensure!(
        needs.is_empty(),
        "An earlier release graded {} and did not store its options. To keep the grades, pass \
         these once more: {}.",
        results.path.display(),
        needs.join("; ")
    );
    Ok(())
}

/// The `ledger.csv` that an earlier release left in a results folder without a journal. It is the
/// only record of which uploads existed when the instructor wrote the corrections.
pub struct LegacyLedger<'a> {
    results: &'a ResultsFolder,
    rows: Vec<Row>,
}

impl<'a> LegacyLedger<'a> {
    pub fn read(results: &'a ResultsFolder) -> Option<LegacyLedger<'a>> {
        if !results.is_legacy_without_journal() {
            return None;
        }
        let rows = results.read_rows(LEDGER_FILE);
        (!rows.is_empty()).then_some(LegacyLedger { results, rows })
    }

    /// Marks each of the `uploads` that this ledger lists as first seen in the previous run. `run`
    /// is the number of the current run.
    pub fn mark_uploads_as_seen_before(
        &self,
        uploads: &mut [Submission],
        folder: &Path,
        lab: Lab,
        run: u32,
    ) {
        let mut listed = vec![false; uploads.len()];
        for row in &self.rows {
            let file = unescape_formula(cell(row, FILE_COLUMN));
            let is_named = |upload: &Submission| {
                let mut paths = upload.paths.iter().chain(&upload.export_entry);
                paths.any(|path| relative_path(path, folder) == file)
            };
            let named = indexes_where(uploads, is_named);
            // A new download may have replaced the file. The sources show what was graded.
            let student = unescape_formula(cell(row, STUDENT_COLUMN));
            let graded = read_solution(&[self.results.sources_dir(student)], lab);
            let graded = graded.filter(|_| cell(row, COUNTS_COLUMN) == "yes");
            let is_graded = |&id: &usize| {
                uploads[id].commit_to_extract().is_none()
                    && uploads[id].read_solution(lab) == graded
            };
            if graded.is_some() && !named.iter().any(is_graded) {
                continue;
            }
            for id in named {
                // Such a ledger has one row for all files of an attempt.
                for (other, upload) in uploads.iter().enumerate() {
                    let is_same_attempt = upload.has_same_account(&uploads[id])
                        && upload.time.is_some()
                        && upload.timestamp() == uploads[id].timestamp();
                    listed[other] |= other == id || is_same_attempt;
                }
            }
        }
        for (upload, is_listed) in uploads.iter_mut().zip(listed) {
            if is_listed {
                upload.identity.first_run = run - 1;
            }
        }
    }

    /// Records in the `journal` that the roster's upload times were already seen in the previous
    /// run, because the instructor may still be using the same roster file. This applies only to
    /// students who have an upload in this ledger.
    pub fn mark_roster_times_as_seen_before(&self, journal: &mut Journal, roster: &Roster) {
        for (index, student) in roster.students.iter().enumerate() {
            let has_upload = |row: &Row| {
                unescape_formula(cell(row, STUDENT_COLUMN)) == student.name
                    && !cell(row, FILE_COLUMN).is_empty()
            };
            if self.rows.iter().any(has_upload)
                && let Some(time) = read_upload_time(roster, index)
            {
                let seen = RosterTimeRecord::new(&time, journal.run - 1, true);
                journal.roster_times.insert(student.name.clone(), seen);
            }
        }
    }
}
