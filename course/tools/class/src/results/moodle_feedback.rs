//! Packs the students' feedback for Moodle's "Upload multiple feedback files in a zip".

use crate::grading::grades::{Grade, Status};
use crate::ledger::records::StudentRecord;
use crate::ledger::view::abbreviate_names;
use crate::model::identifier::Kind;
use crate::model::lms;
use crate::results::folder::MOODLE_FEEDBACK_FILE;
use crate::results::output::{OutputWriter, feedback_text};
use anyhow::Result;
use std::collections::BTreeMap;
use std::io::{Cursor, Write};
use zip::write::{SimpleFileOptions, ZipWriter};

/// If the submissions are from Moodle, writes an archive with the feedback of every student whose
/// grade is final. Returns notes for the instructor.
pub fn write_archive(output: &OutputWriter<'_>, grades: &[Grade]) -> Result<Vec<String>> {
    let ledger = output.ledger;
    let roster = output.grade_book.map(|book| book.roster);
    let mut attempts = ledger.records.iter().flat_map(|record| &record.attempts);
    if !attempts.any(|attempt| *attempt.submission.system == lms::MOODLE) {
        return Ok(Vec::new());
    }
    let mut texts: BTreeMap<&str, String> = BTreeMap::new();
    let mut missing_students = Vec::new();
    for (index, record) in ledger.records.iter().enumerate() {
        let grade = &grades[index];
        let log = output.test_feedback(index);
        let is_final = matches!(grade.status, Status::Graded | Status::Excused);
        let participant = roster.and_then(|roster| roster.moodle_participant(index));
        let Some(number) = participant.or_else(|| moodle_uploader_number(record)) else {
            missing_students.extend(is_final.then(|| record.name.clone()));
            continue;
        };
        let Some(mut text) = feedback_text(record, grade, log) else {
            continue;
        };
        // Moodle gives a group's file to all members, who must not see each other's grades.
        let is_shared = |other: &StudentRecord| moodle_uploader_number(other) == Some(number);
        let is_for_group =
            participant.is_none() && ledger.records.iter().filter(|one| is_shared(one)).count() > 1;
        let differs_for = |(other, other_grade): (&StudentRecord, &Grade)| {
            is_shared(other) && feedback_text(other, other_grade, log).as_ref() != Some(&text)
        };
        if is_for_group && ledger.records.iter().zip(grades).any(differs_for) {
            text = log.unwrap_or_default().to_string() + "\nYour grade is in the grade book.\n";
        }
        if is_final {
            texts.insert(number, text);
        }
    }

    let mut zip = ZipWriter::new(Cursor::new(Vec::new()));
    for (number, text) in texts {
        // Moodle splits the folder's name at underscores, and ignores the part before the number.
        let path = format!("Participant_{number}_assignsubmission_file_/feedback.txt");
        zip.start_file(path, SimpleFileOptions::default())?;
        zip.write_all(text.as_bytes())?;
    }
    let archive = zip.finish()?.into_inner();
    output.results.write_output(MOODLE_FEEDBACK_FILE, archive)?;
    let path = output.results.path.join(MOODLE_FEEDBACK_FILE);
    let mut notes = vec![
        format!("Feedback for Moodle: {}", path.display()),
        "  Upload it after the grades, or Moodle skips them.".to_string(),
    ];
    if !missing_students.is_empty() {
        let names = abbreviate_names(&missing_students);
        notes.push(format!(
            "  It omits students without a Moodle number: {names}"
        ));
    }
    Ok(notes)
}

/// Returns the number of the participant or the group that uploaded the submission to Moodle.
fn moodle_uploader_number(record: &StudentRecord) -> Option<&str> {
    let submission = &record.graded_attempt()?.submission;
    let author = submission.authors.first()?;
    let is_from_moodle = *submission.system == lms::MOODLE;
    author.get(Kind::Id).filter(|_| is_from_moodle)
}
