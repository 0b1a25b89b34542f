//! Interprets `corrections.csv`, in which the instructor overrides facts and answers questions.
//!
//! Each line names a student, a file or both. A non-empty cell replaces the same cell of any
//! earlier line about that student or file.

use crate::import::grade_book::GradeBook;
use crate::import::matching::{AuthorClaim, Class};
use crate::ledger::correction_values::{
    Extension, find_students, parse_days, parse_extension, parse_yes_or_no,
};
use crate::ledger::corrections_table::{
    CORRECTIONS_FILE, CorrectionsTable, FIRST_TRIAL_LINE, Line, NO_STUDENT,
};
use crate::ledger::journal::{CorrectionLineRecord, Journal};
use crate::ledger::snapshots::Snapshots;
use crate::model::Index;
use crate::model::indexes_where;
use crate::model::lateness::LatePolicy;
use crate::model::submission::{LazyContents, Submission, relative_path};
use crate::tables::reader::parse_number;
use anyhow::{Context, Result, ensure};
use grade::lab::Lab;
use std::collections::{BTreeSet, HashMap};
use std::path::Path;
use unicode_normalization::UnicodeNormalization;

/// A value, and the line of the corrections file that set it.
#[derive(Clone, Debug)]
pub struct Corrected<T> {
    pub value: T,
    pub line: usize,
    /// The first run that read the value.
    pub first_run: u32,
}

impl<T> Corrected<T> {
    /// Returns where the value came from, such as "corrections.csv line 3".
    pub fn source(&self) -> String {
        describe_correction_line(self.line)
    }

    /// Returns the last run whose uploads the instructor had seen when writing the value. A value
    /// that precedes every run is about the uploads of the first.
    pub fn last_seen_run(&self) -> u32 {
        if self.first_run <= 1 {
            self.first_run
        } else {
            self.first_run - 1
        }
    }
}

pub fn describe_correction_line(number: usize) -> String {
    if number >= FIRST_TRIAL_LINE {
        return "an assumption that does not affect the grade".to_string();
    }
    format!("{CORRECTIONS_FILE} line {number}")
}

/// The corrections that apply to a student, regardless of which upload is graded.
#[derive(Clone, Debug, Default)]
pub struct StudentCorrections {
    pub extension: Option<Corrected<Extension>>,
    pub excused: Option<Corrected<bool>>,
    /// The points to add after the late penalty and before scaling.
    pub adjustment: Option<Corrected<f64>>,
    /// The points that the instructor has checked, so that they raise no doubt.
    pub confirmed: Option<Corrected<f64>>,
    /// The location of the copy to grade in each upload that has several copies of the lab.
    pub folder: Option<Corrected<String>>,
    pub comment: Option<Corrected<String>>,
}

/// The uploads that match the file name in a line of `corrections.csv`. They are given as indexes
/// into [`ClassData::submissions`].
#[derive(Clone, Debug)]
pub struct MatchingUploads {
    /// The matching uploads that existed when the line was written. There can be several if the
    /// line names a folder.
    pub existing_when_written: Vec<usize>,
    /// The matching uploads that arrived after the line was written.
    pub arrived_later: Vec<usize>,
    /// The number of the last grading run before the instructor wrote the line. The instructor had
    /// not seen any upload that appeared in a later run.
    pub written_after_run: u32,
}

/// A correction that says which students made a file. It also covers the other uploads from the
/// same account.
#[derive(Clone, Debug)]
pub struct OwnerAssignment {
    pub file: MatchingUploads,
    /// The students who made the uploads. If the list is empty, the uploads are not graded.
    pub students: Vec<usize>,
    /// Whether this assignment also rules out any uploads that these students made from other
    /// accounts.
    pub overrides_other_accounts: bool,
    pub line: usize,
}

/// A correction that says whether to grade a certain upload.
#[derive(Clone, Debug)]
pub struct UploadVerdict {
    pub file: MatchingUploads,
    /// The students to whom the line applies. An empty list means all owners of the upload.
    pub students: Vec<usize>,
    /// Whether to grade the upload.
    pub counts: bool,
    /// Whether the line may name the upload only for reference, next to another correction.
    pub is_implied: bool,
    /// Whether the line was written for an earlier release, whose `corrections.csv` had no `counts`
    /// and `owner` columns.
    pub is_legacy: bool,
    pub line: usize,
}

/// A correction that sets how many days late an upload is. Any extension is subtracted afterward.
#[derive(Clone, Debug)]
pub struct DaysLateCorrection {
    pub subject: DaysLateTarget,
    pub days: Corrected<u32>,
}

/// The upload that a `days late` cell in `corrections.csv` refers to.
#[derive(Clone, Debug)]
pub enum DaysLateTarget {
    File(MatchingUploads),
    /// The line names only a student, so it refers to the upload that was that student's newest
    /// when the line was written. `key` identifies the line in the journal.
    Student {
        student: usize,
        key: String,
    },
}

/// The parsed contents of `corrections.csv`. Each list is in the order of the file's lines, and
/// refers to students and uploads by their indexes.
#[derive(Default)]
pub struct Corrections {
    pub assignments: Vec<OwnerAssignment>,
    pub verdicts: Vec<UploadVerdict>,
    pub days_late: Vec<DaysLateCorrection>,
    pub students: HashMap<usize, StudentCorrections>,
    /// Warnings for the instructor about lines that may not do what was intended, by line number.
    pub notices: BTreeSet<(usize, String)>,
}

/// The students, their uploads and the late policy, before any corrections are applied.
#[derive(Clone, Copy)]
pub struct ClassData<'a> {
    pub class: &'a Class<'a>,
    pub grade_book: Option<&'a GradeBook<'a>>,
    pub submissions: &'a [Submission],
    /// The contents of each submission.
    pub contents: &'a [LazyContents],
    /// For each submission, the students who may have made it. This is based only on the downloaded
    /// files and the roster.
    pub claims: &'a [Vec<AuthorClaim>],
    pub snapshots: &'a Snapshots,
    /// For each student, the number of the last grading run for which the student's row in the
    /// roster was up to date. The row does not describe uploads that appeared in later runs.
    pub roster_current_until_runs: &'a [u32],
    pub folder: &'a Path,
    pub lab: Lab,
    pub policy: &'a LatePolicy,
}

/// How to interpret a correction that names both a student and a file, if it was written for an
/// earlier release.
#[derive(Clone, Copy, PartialEq)]
pub enum CorrectionSemantics {
    /// If the named students already own the file, the line normally refers only to that upload.
    Current,
    /// The line always assigns every upload from the file's account to the student. This is how
    /// releases up to 1b70bc3c read it.
    Legacy,
}

impl Corrections {
    /// Parses every line of `table`, and looks up its students and files. The lines must already
    /// have been passed to [`Journal::record_correction_lines`].
    pub fn resolve(
        table: &CorrectionsTable,
        data: &ClassData<'_>,
        journal: &Journal,
        semantics: CorrectionSemantics,
    ) -> Result<Corrections> {
        let mut corrections = Corrections::default();
        // Editors and file systems encode accents in different ways.
        let uploads_by_name = Index::new(data.submissions, |upload| {
            let path = relative_path(upload.main_path(), data.folder);
            [upload.display_path(data.folder), path].map(|name| name.nfc().collect())
        });
        for number in table.skipped_line_numbers() {
            corrections.add_notice(number, "it is ignored, because it is above the header");
        }
        for line in table.lines() {
            let seen = line.key.as_ref().and_then(|key| journal.lines.get(key));
            let seen = seen.cloned().unwrap_or_default();
            if let Some(file) = line.get("file")
                && line.get("student").or(line.get("owner")).is_none()
                && journal.obsolete_placeholders.contains(file)
            {
                let text = "it is ignored, because its upload is no longer listed as missing";
                corrections.add_notice(line.number, text.to_string());
                continue;
            }
            let context = || describe_correction_line(line.number);
            let cells = ParsedLine::parse(&line, data, &uploads_by_name, journal, &seen)
                .with_context(context)?;
            if let Some(name) = line.get("student")
                && cells.students.as_ref().is_some_and(Vec::is_empty)
                && !name.eq_ignore_ascii_case(NO_STUDENT)
            {
                let text = format!("it is ignored, because {name} is no longer on the roster");
                corrections.add_notice(line.number, text);
                continue;
            }
            corrections
                .add(&line, cells, data, &seen, semantics)
                .with_context(context)?;
        }
        Ok(corrections)
    }

    fn add_notice(&mut self, line: usize, text: impl Into<String>) {
        self.notices.insert((line, text.into()));
    }

    fn add(
        &mut self,
        line: &Line<'_>,
        cells: ParsedLine,
        data: &ClassData<'_>,
        seen: &CorrectionLineRecord,
        semantics: CorrectionSemantics,
    ) -> Result<()> {
        let students = cells.owners.as_ref().filter(|_| cells.students.is_none());
        let students = students.or(cells.students.as_ref());
        let students = students.cloned().unwrap_or_default();
        let new = &cells.student_corrections;
        let changes_grade = cells.changes_grade();
        let needs_student = changes_grade || cells.file.is_none() && cells.days_late.is_some();
        ensure!(
            !needs_student || !students.is_empty(),
            "this correction needs a name in the student column"
        );
        if let Some(file) = &cells.file {
            self.add_file_corrections(line.number, &cells, file, data, seen, semantics)?;
        } else {
            ensure!(
                !cells.has_counts_or_owner(),
                "\"counts\" and \"owner\" need a file from the ledger in the file column. Put \
                 quotes around cells that contain commas."
            );
            if let Some((days, key)) = cells.days_late.as_ref().zip(line.key.as_ref()) {
                self.days_late
                    .extend(students.iter().map(|&student| DaysLateCorrection {
                        subject: DaysLateTarget::Student {
                            student,
                            key: key.clone(),
                        },
                        days: days.clone(),
                    }));
            }
        }

        let names_both = cells.students.is_some() && cells.file.is_some();
        if new.comment.is_some() && students.is_empty() && !names_both {
            self.add_notice(line.number, "no student gets its comment");
        }
        for student in students {
            let old = self.students.remove(&student).unwrap_or_default();
            let new = new.clone();
            let merged = StudentCorrections {
                confirmed: new.confirmed.or(old.confirmed),
                extension: self.merge_cell("extension", old.extension, new.extension),
                excused: self.merge_cell("excused", old.excused, new.excused),
                adjustment: self.merge_cell("adjustment", old.adjustment, new.adjustment),
                folder: self.merge_cell("folder", old.folder, new.folder),
                comment: self.merge_cell("comment", old.comment, new.comment),
            };
            self.students.insert(student, merged);
        }
        Ok(())
    }

    /// Records the corrections that one line makes to `file`: who owns it, whether to grade it, and
    /// how late it is.
    fn add_file_corrections(
        &mut self,
        line: usize,
        cells: &ParsedLine,
        file: &MatchingUploads,
        data: &ClassData<'_>,
        seen: &CorrectionLineRecord,
        semantics: CorrectionSemantics,
    ) -> Result<()> {
        let is_legacy = seen.is_legacy && !cells.has_counts_or_owner();
        let mut counts = cells.counts;
        ensure!(
            counts != Some(true) || file.existing_when_written.len() < 2,
            "the file holds several uploads. Name one of them, as the ledger does."
        );
        let assign = |students: &[usize], overrides_other_accounts| OwnerAssignment {
            file: file.clone(),
            students: students.to_vec(),
            overrides_other_accounts,
            line,
        };
        if let Some(owners) = &cells.owners {
            self.assignments.push(assign(owners, false));
        } else if let Some(students) = &cells.students {
            let id = file
                .existing_when_written
                .first()
                .or(file.arrived_later.first());
            let claims = id.into_iter().flat_map(|&id| &data.claims[id]);
            let claims = claims.filter(|claim| claim.is_certain);
            let authors: Vec<usize> = claims.map(|claim| claim.student).collect();
            let are_authors = !authors.is_empty() && students.iter().all(|s| authors.contains(s));
            let says_more = cells.days_late.is_some() || counts.is_some();
            if is_legacy && semantics == CorrectionSemantics::Legacy || !are_authors {
                self.assignments.push(assign(students, true));
            } else if students.is_empty() {
                counts = Some(false);
            } else if !says_more {
                // The line names exactly the upload's known authors, so its only purpose can be to
                // choose this upload for grading.
                let is_choice =
                    students.len() == authors.len() && file.existing_when_written.len() < 2;
                self.assignments.push(assign(students, !is_choice));
                counts = is_choice.then_some(true);
            }
        }
        if let Some(counts) = counts {
            self.verdicts.push(UploadVerdict {
                file: file.clone(),
                students: cells.students.clone().unwrap_or_default(),
                counts,
                is_implied: cells.counts.is_none() && (cells.changes_grade() || cells.has_remark),
                is_legacy,
                line,
            });
        }
        if let Some(days) = cells.days_late.clone() {
            let subject = DaysLateTarget::File(file.clone());
            self.days_late.push(DaysLateCorrection { subject, days });
        }
        Ok(())
    }

    /// Returns the `new` value of a student's cell, or the `old` one if there is no new one. If
    /// there are both, it warns the instructor that the old one is ignored.
    fn merge_cell<T>(
        &mut self,
        column: &str,
        old: Option<Corrected<T>>,
        new: Option<Corrected<T>>,
    ) -> Option<Corrected<T>> {
        if let Some((old, new)) = old.as_ref().zip(new.as_ref()) {
            let text = format!(
                "its {column:?} is ignored, because line {} replaces it",
                new.line
            );
            self.add_notice(old.line, text);
        }
        new.or(old)
    }
}

/// The parsed cells of one line of `corrections.csv`. An empty cell is `None`.
struct ParsedLine {
    students: Option<Vec<usize>>,
    file: Option<MatchingUploads>,
    owners: Option<Vec<usize>>,
    counts: Option<bool>,
    days_late: Option<Corrected<u32>>,
    student_corrections: StudentCorrections,
    /// Whether the line has a comment or notes.
    has_remark: bool,
}

impl ParsedLine {
    fn parse(
        line: &Line<'_>,
        data: &ClassData<'_>,
        uploads_by_name: &Index<String>,
        journal: &Journal,
        seen: &CorrectionLineRecord,
    ) -> Result<ParsedLine> {
        line.check_cells_have_headers()?;
        let find_students = |text: &str| find_students(text, data.class, journal);
        let parse_points =
            |text: &str| parse_number(text).context("expected a number of points, such as -2.5");
        Ok(ParsedLine {
            students: parse_cell(line, "student", find_students)?,
            file: parse_cell(line, "file", |text| {
                find_uploads(text, data, uploads_by_name, seen)
            })?,
            owners: parse_cell(line, "owner", find_students)?,
            counts: parse_cell(line, "counts", parse_yes_or_no)?,
            days_late: parse_corrected(line, journal, "days late", parse_days)?,
            has_remark: line.get("comment").or(line.get("notes")).is_some(),
            student_corrections: StudentCorrections {
                extension: parse_corrected(line, journal, "extension", |text| {
                    parse_extension(text, data.policy, journal)
                })?,
                excused: parse_corrected(line, journal, "excused", parse_yes_or_no)?,
                adjustment: parse_corrected(line, journal, "adjustment", parse_points)?,
                confirmed: parse_corrected(line, journal, "confirmed", parse_points)?,
                folder: parse_corrected(line, journal, "folder", |text| Ok(text.to_string()))?,
                comment: parse_corrected(line, journal, "comment", |text| Ok(text.to_string()))?,
            },
        })
    }

    fn changes_grade(&self) -> bool {
        let new = &self.student_corrections;
        new.extension.is_some()
            || new.excused.is_some()
            || new.adjustment.is_some()
            || new.confirmed.is_some()
            || new.folder.is_some()
    }

    fn has_counts_or_owner(&self) -> bool {
        self.counts.is_some() || self.owners.is_some()
    }
}

/// Parses a cell, unless it is empty.
fn parse_cell<T>(
    line: &Line<'_>,
    column: &str,
    parse: impl Fn(&str) -> Result<T>,
) -> Result<Option<T>> {
    let parse = |text| parse(text).with_context(|| format!("{column} {text:?}"));
    line.get(column).map(parse).transpose()
}

fn parse_corrected<T>(
    line: &Line<'_>,
    journal: &Journal,
    column: &str,
    parse: impl Fn(&str) -> Result<T>,
) -> Result<Option<Corrected<T>>> {
    let value = parse_cell(line, column, parse)?;
    let seen = line
        .cell_keys
        .get(column)
        .or(line.key.as_ref())
        .and_then(|key| journal.lines.get(key));
    Ok(value.map(|value| Corrected {
        value,
        line: line.number,
        first_run: seen.map_or(0, |seen| seen.first_run),
    }))
}

/// Finds the uploads that the name `file` in a correction refers to. The result separates those
/// that existed when the line was written from those that arrived later.
fn find_uploads(
    file: &str,
    data: &ClassData<'_>,
    uploads_by_name: &Index<String>,
    seen: &CorrectionLineRecord,
) -> Result<MatchingUploads> {
    let uploads = data.submissions;
    let folder = data.folder;
    let path = folder.join(file);
    let mut named = uploads_by_name.get(&String::from_iter(file.nfc())).to_vec();
    if named.is_empty() {
        named = indexes_where(uploads, |upload| upload.has_path(&path));
    }
    if named.is_empty() {
        // The ledger names only the folder if that holds a single upload.
        named = indexes_where(uploads, |upload| {
            path.starts_with(upload.main_path()) && (path.exists() || upload.is_missing())
        });
    }
    ensure!(
        !named.is_empty(),
        "there is no such submission. Use a file from the ledger, or delete the line."
    );

    let written_after_run = seen.written_after_run(named.iter().map(|&id| &uploads[id]));
    let identity = |id: usize| uploads[id].identity;
    let (mut known, later): (Vec<usize>, Vec<usize>) = named
        .into_iter()
        .partition(|&id| identity(id).first_run <= written_after_run);
    // If a file was replaced, keep only the version that existed when the line was written.
    let recency = |id: usize| {
        (
            identity(id).last_run.min(written_after_run),
            identity(id).first_run,
        )
    };
    let is_replaced_by = |id: usize, other: usize| {
        let is_same_path = uploads[id].main_path() == uploads[other].main_path();
        is_same_path && uploads[other].commit.is_none() && recency(other) > recency(id)
    };
    let versions = known.clone();
    known.retain(|&id| !versions.iter().any(|&other| is_replaced_by(id, other)));
    Ok(MatchingUploads {
        existing_when_written: data.snapshots.replace_with_versions(&known),
        arrived_later: data.snapshots.replace_with_versions(&later),
        written_after_run,
    })
}
