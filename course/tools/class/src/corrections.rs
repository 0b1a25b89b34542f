//! The meaning of the instructor's corrections to the ledger.
//!
//! Each line names a student, a file or both. A filled cell replaces the same cell of any earlier
//! line about that student or file. A line that has no effect gets a notice.

use crate::correction_values::{
    Extension, find_students, parse_days, parse_extension, parse_yes_or_no,
};
use crate::corrections_table::{CORRECTIONS_FILE, CorrectionsTable, Line};
use crate::journal::{Journal, SeenLine};
use crate::lateness::{LatePolicy, format_time};
use crate::matching::{Claim, Class};
use crate::submission::{Submission, relative_path};
use crate::table_reader::parse_number;
use anyhow::{Context, Result, ensure};
use std::collections::{BTreeMap, HashMap};
use std::path::Path;
use unicode_normalization::UnicodeNormalization;

/// A value, and the line of the corrections file that set it.
#[derive(Clone, Debug)]
pub struct Corrected<T> {
    pub value: T,
    pub line: usize,
}

impl<T> Corrected<T> {
    /// Returns a phrase for the ledger.
    pub fn source(&self) -> String {
        describe_line(self.line)
    }
}

pub fn describe_line(number: usize) -> String {
    format!("{CORRECTIONS_FILE} line {number}")
}

/// The corrections that apply to a student, whichever upload counts.
#[derive(Clone, Debug, Default)]
pub struct StudentCorrections {
    pub extension: Option<Corrected<Extension>>,
    pub excused: Option<Corrected<bool>>,
    /// The points to add after the late penalty and before scaling.
    pub adjustment: Option<Corrected<f64>>,
    pub comment: Option<Corrected<String>>,
}

/// The uploads that the `file` cell of a line refers to, as indexes into
/// [`ClassData::submissions`].
#[derive(Clone, Debug)]
pub struct NamedUploads {
    /// The uploads that had this name when the line was written. A folder can hold several.
    pub known: Vec<usize>,
    /// The uploads with this name that arrived after the line was written.
    pub later: Vec<usize>,
    /// The last run whose uploads the instructor had seen when writing the line.
    pub known_run: u32,
}

/// A line that assigns a file, and the other uploads of its account, to some students.
#[derive(Clone, Debug)]
pub struct Assignment {
    pub file: NamedUploads,
    /// The owners. An empty list discards the uploads.
    pub students: Vec<usize>,
    /// Whether the owners' uploads from other accounts no longer count.
    pub overrides: bool,
    pub line: usize,
}

/// A line that says whether an upload counts.
#[derive(Clone, Debug)]
pub struct Verdict {
    pub file: NamedUploads,
    /// The students to whom the line applies. An empty list means all owners of the upload.
    pub students: Vec<usize>,
    pub counts: bool,
    /// Whether the line was written for a release without the `counts` and `owner` columns.
    pub is_legacy: bool,
    pub line: usize,
}

/// A line that says how late an upload is, before any extension.
#[derive(Clone, Debug)]
pub struct DaysLate {
    pub subject: LateSubject,
    pub days: u32,
    pub line: usize,
}

/// The upload that a `days late` cell refers to.
#[derive(Clone, Debug)]
pub enum LateSubject {
    File(NamedUploads),
    /// The line names no file, so it refers to the student's newest upload at the time of writing.
    /// `key` is the line's key in the journal.
    Student {
        student: usize,
        key: String,
    },
}

/// The corrections in the order of their lines. Students and uploads are indexes.
#[derive(Default)]
pub struct Corrections {
    pub assignments: Vec<Assignment>,
    pub verdicts: Vec<Verdict>,
    pub days_late: Vec<DaysLate>,
    pub students: HashMap<usize, StudentCorrections>,
    /// The notices for the instructor, by line number.
    pub notices: BTreeMap<usize, Vec<String>>,
}

/// The students, their uploads and the late policy, before any corrections are applied.
pub struct ClassData<'a> {
    pub class: &'a Class<'a>,
    pub submissions: &'a [Submission],
    /// For each submission, the students who may have made it according to the export and the
    /// roster.
    pub claims: &'a [Vec<Claim>],
    /// For each student, the last run whose uploads are reflected in the student's row of the
    /// roster. The row says nothing about uploads that appeared in later runs.
    pub roster_as_of_runs: &'a [u32],
    pub folder: &'a Path,
    pub policy: &'a LatePolicy,
}

/// The meaning of a line that was written for an earlier release, and names both a student and a
/// file.
#[derive(Clone, Copy, PartialEq)]
pub enum Semantics {
    Current,
    /// As in releases up to 1b70bc3c, in which such a line always assigned the file's whole
    /// account.
    Legacy,
}

impl Corrections {
    /// Parses every line of `table`, and looks up its students and files. The lines must already
    /// have been passed to [`Journal::observe_lines`].
    pub fn resolve(
        table: &CorrectionsTable,
        data: &ClassData<'_>,
        journal: &Journal,
        semantics: Semantics,
    ) -> Result<Corrections> {
        let mut corrections = Corrections::default();
        for number in table.skipped_line_numbers() {
            corrections.add_notice(number, "it is ignored, because it is above the header");
        }
        for line in table.lines() {
            let seen = line.key.as_ref().and_then(|key| journal.lines.get(key));
            let seen = seen.cloned().unwrap_or_default();
            let cells = ParsedLine::parse(&line, data, &seen);
            cells
                .and_then(|cells| corrections.add(&line, cells, data, &seen, semantics))
                .with_context(|| describe_line(line.number))?;
        }
        Ok(corrections)
    }

    fn add_notice(&mut self, line: usize, text: impl Into<String>) {
        let notices = self.notices.entry(line).or_default();
        let text = text.into();
        if !notices.contains(&text) {
            notices.push(text);
        }
    }

    fn add(
        &mut self,
        line: &Line<'_>,
        cells: ParsedLine,
        data: &ClassData<'_>,
        seen: &SeenLine,
        semantics: Semantics,
    ) -> Result<()> {
        let students = cells.owners.as_ref().filter(|_| cells.students.is_none());
        let students = students.or(cells.students.as_ref());
        let students = students.cloned().unwrap_or_default();
        let new = &cells.for_student;
        let changes_grade =
            new.extension.is_some() || new.excused.is_some() || new.adjustment.is_some();
        let needs_student = changes_grade || cells.file.is_none() && cells.days_late.is_some();
        ensure!(
            !needs_student || !students.is_empty(),
            "this correction needs a name in the student column"
        );
        let is_about_upload =
            cells.days_late.is_some() || cells.counts.is_some() || cells.owners.is_some();
        if let Some(file) = &cells.file {
            let is_legacy = seen.is_legacy && !cells.uses_new_columns();
            let semantics = if is_legacy {
                semantics
            } else {
                Semantics::Current
            };
            self.add_file(line.number, &cells, file, data, is_legacy, semantics)?;
        } else {
            ensure!(
                !cells.uses_new_columns(),
                "\"counts\" and \"owner\" need a file from the ledger in the file column. Put \
                 quotes around cells that contain commas."
            );
            if let Some((days, key)) = cells.days_late.zip(line.key.as_ref()) {
                self.days_late
                    .extend(students.iter().map(|&student| DaysLate {
                        subject: LateSubject::Student {
                            student,
                            key: key.clone(),
                        },
                        days,
                        line: line.number,
                    }));
            }
        }

        let names_both = cells.students.is_some() && cells.file.is_some();
        let names_one = cells.students.is_some() || cells.file.is_some();
        if new.comment.is_some() && students.is_empty() && !names_both {
            self.add_notice(line.number, "no student gets its comment");
        } else if names_one
            && !(names_both || is_about_upload || changes_grade)
            && new.comment.is_none()
            && line.get("notes").is_none()
        {
            self.add_notice(line.number, "it has no correction");
        }
        if let Some(Extension::Until(until)) = new.extension.as_ref().map(|one| &one.value)
            && until.hour() == 0
            && until.minute() == 0
        {
            let text = format!(
                "the extension ends as the day starts, {}",
                format_time(until)
            );
            self.add_notice(line.number, text);
        }
        for student in students {
            let old = self.students.remove(&student).unwrap_or_default();
            let new = new.clone();
            let merged = StudentCorrections {
                extension: self.merge_cell("extension", old.extension, new.extension),
                excused: self.merge_cell("excused", old.excused, new.excused),
                adjustment: self.merge_cell("adjustment", old.adjustment, new.adjustment),
                comment: self.merge_cell("comment", old.comment, new.comment),
            };
            self.students.insert(student, merged);
        }
        Ok(())
    }

    /// Adds what a line says about its `file`.
    fn add_file(
        &mut self,
        line: usize,
        cells: &ParsedLine,
        file: &NamedUploads,
        data: &ClassData<'_>,
        is_legacy: bool,
        semantics: Semantics,
    ) -> Result<()> {
        let mut counts = cells.counts;
        ensure!(
            counts != Some(true) || file.known.len() < 2,
            "the file holds several uploads. Name one of them, as the ledger does."
        );
        let assign = |students: &[usize], overrides| Assignment {
            file: file.clone(),
            students: students.to_vec(),
            overrides,
            line,
        };
        if let Some(owners) = &cells.owners {
            self.assignments.push(assign(owners, false));
        } else if let Some(students) = &cells.students {
            let id = file.known.first().or(file.later.first());
            let claims = id.into_iter().flat_map(|&id| &data.claims[id]);
            let claims = claims.filter(|claim| claim.is_certain);
            let authors: Vec<usize> = claims.map(|claim| claim.student).collect();
            let are_authors = !authors.is_empty() && students.iter().all(|s| authors.contains(s));
            let says_more = cells.days_late.is_some() || counts.is_some();
            if semantics == Semantics::Legacy || !are_authors {
                self.assignments.push(assign(students, true));
            } else if students.is_empty() {
                counts = Some(false);
            } else if !says_more {
                // Naming all authors of one upload can only mean that this upload counts.
                let is_choice = students.len() == authors.len() && file.known.len() < 2;
                self.assignments.push(assign(students, !is_choice));
                counts = is_choice.then_some(true);
            }
        }
        if let Some(counts) = counts {
            self.verdicts.push(Verdict {
                file: file.clone(),
                students: cells.students.clone().unwrap_or_default(),
                counts,
                is_legacy,
                line,
            });
        }
        if let Some(days) = cells.days_late {
            let subject = LateSubject::File(file.clone());
            self.days_late.push(DaysLate {
                subject,
                days,
                line,
            });
        }
        Ok(())
    }

    /// Returns the `new` cell if it is filled, and otherwise the `old` one. If both are filled, it
    /// adds a notice that the old one is ignored.
    fn merge_cell<T>(
        &mut self,
        column: &str,
        old: Option<Corrected<T>>,
        new: Option<Corrected<T>>,
    ) -> Option<Corrected<T>> {
        if let Some((old, new)) = old.as_ref().zip(new.as_ref()) {
            let mut text = format!(
                "its {column:?} is ignored, because line {} replaces it",
                new.line
            );
            if column == "adjustment" {
                text += ". To apply both, write their sum in one line";
            }
            self.add_notice(old.line, text);
        }
        new.or(old)
    }
}

/// The values of one line.
struct ParsedLine {
    students: Option<Vec<usize>>,
    file: Option<NamedUploads>,
    owners: Option<Vec<usize>>,
    counts: Option<bool>,
    days_late: Option<u32>,
    for_student: StudentCorrections,
}

impl ParsedLine {
    fn parse(line: &Line<'_>, data: &ClassData<'_>, seen: &SeenLine) -> Result<ParsedLine> {
        line.check_width()?;
        let find_students = |text: &str| find_students(text, data.class);
        let parse_points =
            |text: &str| parse_number(text).context("expected a number of points, such as -2.5");
        Ok(ParsedLine {
            students: parse_cell(line, "student", find_students)?,
            file: parse_cell(line, "file", |text| find_uploads(text, data, seen))?,
            owners: parse_cell(line, "owner", find_students)?,
            counts: parse_cell(line, "counts", parse_yes_or_no)?,
            days_late: parse_cell(line, "days late", parse_days)?,
            for_student: StudentCorrections {
                extension: parse_corrected(line, "extension", |text| {
                    parse_extension(text, data.policy)
                })?,
                excused: parse_corrected(line, "excused", parse_yes_or_no)?,
                adjustment: parse_corrected(line, "adjustment", parse_points)?,
                comment: parse_corrected(line, "comment", |text| Ok(text.to_string()))?,
            },
        })
    }

    fn uses_new_columns(&self) -> bool {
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
    column: &str,
    parse: impl Fn(&str) -> Result<T>,
) -> Result<Option<Corrected<T>>> {
    let value = parse_cell(line, column, parse)?;
    Ok(value.map(|value| Corrected {
        value,
        line: line.number,
    }))
}

/// Finds the uploads that `file` refers to, and splits them by whether they existed when the line
/// was written.
fn find_uploads(file: &str, data: &ClassData<'_>, seen: &SeenLine) -> Result<NamedUploads> {
    let uploads = data.submissions;
    let folder = data.folder;
    // Editors and file systems encode accents in different ways.
    let is_file = |name: String| name.nfc().eq(file.nfc());
    let is_listed = |upload: &Submission| {
        is_file(upload.display_path(folder)) || is_file(relative_path(upload.main_path(), folder))
    };
    let path = folder.join(file);
    let select = |is_match: &dyn Fn(&Submission) -> bool| -> Vec<usize> {
        let ids = 0..uploads.len();
        ids.filter(|&id| is_match(&uploads[id])).collect()
    };
    let mut named = select(&is_listed);
    if named.is_empty() {
        named = select(&|upload| upload.has_path(&path));
    }
    if named.is_empty() {
        // The ledger names only the folder if that holds a single upload.
        named = select(&|upload| {
            path.starts_with(upload.main_path()) && (path.exists() || upload.is_missing())
        });
    }
    ensure!(
        !named.is_empty(),
        "there is no such submission. Use a file from the ledger, or delete the line."
    );

    let known_run = seen.last_known_run(named.iter().map(|&id| &uploads[id]));
    let identity = |id: usize| uploads[id].identity;
    let (mut known, later): (Vec<usize>, Vec<usize>) = named
        .into_iter()
        .partition(|&id| identity(id).first_run <= known_run);
    // Of the versions of one path, keep the one that was there at the time.
    let recency = |id: usize| (identity(id).last_run.min(known_run), identity(id).first_run);
    let is_replaced_by = |id: usize, other: usize| {
        let is_same_path = uploads[id].main_path() == uploads[other].main_path();
        is_same_path && uploads[other].commit.is_none() && recency(other) > recency(id)
    };
    let versions = known.clone();
    known.retain(|&id| !versions.iter().any(|&other| is_replaced_by(id, other)));
    Ok(NamedUploads {
        known,
        later,
        known_run,
    })
}
