//! The feedback for students, and the archive in which Moodle accepts it.

use crate::grading::grades::{Grade, Status};
use crate::import::roster::Roster;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::model::identifier::Kind;
use crate::model::lms;
use anyhow::Result;
use std::collections::BTreeMap;
use std::io::{Cursor, Write};
use zip::write::{SimpleFileOptions, ZipWriter};

/// Returns the grader's `log`, followed by the calculation of the grade. Returns `None` if there is
/// nothing to tell the student yet.
pub fn feedback_text(record: &StudentRecord, grade: &Grade, log: Option<&str>) -> Option<String> {
    let outcome = match (grade.scaled_grade, grade.status) {
        (Some(scaled_grade), _) => scaled_grade.to_string(),
        (None, Status::Excused) => "excused".to_string(),
        (None, _) if log.is_some() => "not decided yet".to_string(),
        (None, _) => return None,
    };
    let mut text = log.map_or_else(String::new, |log| format!("{}\n\n", log.trim_end()));
    if let Some(comment) = &record.corrections.comment {
        text += &format!("Comment: {}\n", comment.value);
    }
    for step in &grade.calculation_steps {
        text += &format!("{step}\n");
    }
    Some(text + &format!("Grade: {outcome}\n"))
}

/// The archive for Moodle's "Upload multiple feedback files in a zip".
pub struct MoodleFeedbackArchive {
    pub bytes: Vec<u8>,
    /// The names of the students whose feedback is not in the archive, because their Moodle
    /// participant number is unknown.
    pub missing_students: Vec<String>,
}

/// Packs the feedback of every student whose grade is final. `logs` has one entry per student.
/// Returns `None` if the submissions are not from Moodle.
pub fn build_moodle_feedback_archive(
    ledger: &Ledger,
    roster: Option<&Roster>,
    grades: &[Grade],
    logs: &[Option<String>],
) -> Result<Option<MoodleFeedbackArchive>> {
    let mut attempts = ledger.records.iter().flat_map(|record| &record.attempts);
    if !attempts.any(|attempt| *attempt.submission.system == lms::MOODLE) {
        return Ok(None);
    }
    let mut texts: BTreeMap<&str, String> = BTreeMap::new();
    let mut missing_students = Vec::new();
    for (index, record) in ledger.records.iter().enumerate() {
        let grade = &grades[index];
        let log = logs[index].as_deref();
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
    Ok(Some(MoodleFeedbackArchive {
        bytes: zip.finish()?.into_inner(),
        missing_students,
    }))
}

/// Returns the number of the participant or the group that uploaded the submission to Moodle.
fn moodle_uploader_number(record: &StudentRecord) -> Option<&str> {
    let submission = &record.graded_attempt()?.submission;
    let author = submission.authors.first()?;
    let is_from_moodle = *submission.system == lms::MOODLE;
    author.get(Kind::Id).filter(|_| is_from_moodle)
}
