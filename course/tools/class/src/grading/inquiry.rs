//! Turns doubts into questions, by trying each reading as if the instructor had written its line.
//!
//! The grade in an answer therefore comes from the same code as the grade of the next run.

use crate::grading::question::{Answer, Outcome, Question, is_choice};
use crate::grading::review::{Obstacle, Reviewer};
use crate::grading::test_results::TestResults;
use crate::ledger::attempt::Attempt;
use crate::ledger::corrections::ClassData;
use crate::ledger::corrections_table::NewLine;
use crate::ledger::doubt::{Doubt, Reading};
use crate::ledger::journal::Contradiction;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::ledger::view::abbreviate_names;
use crate::model::submission::relative_path;
use anyhow::Result;
use std::collections::BTreeMap;
use std::slice;

/// How many combinations of readings are tried if one doubt leads to further ones.
const MAX_COMBINATIONS: usize = 30;

/// How many uploads without an owner one run asks about, and how many owners it offers for each.
/// With the wrong roster, both would be the size of the class.
const MAX_OWNER_CHOICES: usize = 10;

/// Builds the records that some students would have in the next run, with some more corrections.
pub type RebuildRecords<'a> = dyn Fn(&[usize], &[NewLine]) -> Result<Vec<StudentRecord>> + 'a;

/// What is needed to try out answers.
pub struct Inquiry<'a> {
    pub data: &'a ClassData<'a>,
    pub reviewer: Reviewer<'a>,
    pub rebuild: &'a RebuildRecords<'a>,
    /// Returns the results of a record's attempt to test.
    pub find_results: &'a dyn Fn(&StudentRecord) -> Option<TestResults>,
}

/// An attempt that has to be tested before an answer's grade is known.
type Untested = Box<Attempt>;

/// What the instructor has to decide.
pub struct OpenQuestions {
    pub questions: Vec<Question>,
    /// The subjects of the questions about raises and drops, by the student's name.
    pub contradictions: BTreeMap<String, Contradiction>,
}

impl Inquiry<'_> {
    /// Returns the questions whose answers are all known. Each record without a final grade is left
    /// with its doubt, or with the attempt to test next.
    pub fn ask(&self, ledger: &mut Ledger) -> Result<OpenQuestions> {
        let mut questions = Vec::new();
        let mut contradicted = Vec::new();
        for (doubt, students) in self.collect_doubts(ledger, &mut contradicted) {
            for &student in &students {
                ledger.records[student].doubt = Some(doubt.clone());
            }
            let answers = match self.try_readings(ledger, &students, &doubt.readings, &[], 1) {
                Ok(answers) => answers,
                Err(attempt) => {
                    for &student in &students {
                        ledger.records[student].untested = Some((*attempt).clone());
                    }
                    continue;
                }
            };
            let names =
                Vec::from_iter(students.iter().map(|&one| ledger.records[one].name.clone()));
            if let Some(question) = Question::new(abbreviate_names(&names), &doubt, &answers) {
                questions.push(question);
                continue;
            }
            for mut record in (self.rebuild)(&students, &answers[0].lines)? {
                let student = record.student;
                record.has_assumption = true;
                if let Err(Obstacle::Contradiction(found)) = self.review(ledger, &record) {
                    contradicted.push((student, found));
                }
                ledger.records[student] = record;
            }
        }
        let unowned = 0..ledger.unowned.len();
        let about_owners =
            unowned.filter_map(|index| self.ask_for_owner(ledger, index).transpose());
        for result in Vec::from_iter(about_owners.take(MAX_OWNER_CHOICES)) {
            match result {
                Ok(question) => questions.push(question),
                Err(attempt) => {
                    let student = attempt.claim.student;
                    ledger.records[student].untested = Some(*attempt);
                }
            }
        }
        let given = self.reviewer.given;
        contradicted.sort_by_key(|&(student, _)| student);
        let records = contradicted
            .iter()
            .map(|&(student, found)| (&ledger.records[student], found));
        questions.extend(Question::about_contradictions(
            &Vec::from_iter(records),
            given,
        ));
        let scheme = given.scheme;
        let mut contradictions = BTreeMap::new();
        for (student, contradiction) in contradicted {
            let fact = format!(
                "the course system has {}, but this run gives {}",
                scheme.scale(contradiction.entered_points),
                scheme.to_grade(contradiction.new_points)
            );
            let record = &mut ledger.records[student];
            record.doubt = Some(Doubt::new(fact, []));
            contradictions.insert(record.name.clone(), contradiction);
        }
        Ok(OpenQuestions {
            questions,
            contradictions,
        })
    }

    /// Reviews every grade. Returns each doubt with the students who share it, and adds to
    /// `contradicted` the students whose only obstacle is the course system's grade.
    fn collect_doubts(
        &self,
        ledger: &mut Ledger,
        contradicted: &mut Vec<(usize, Contradiction)>,
    ) -> Vec<(Doubt, Vec<usize>)> {
        let mut doubts: Vec<(Doubt, Vec<usize>)> = Vec::new();
        for student in 0..ledger.records.len() {
            let record = &ledger.records[student];
            match self.review(ledger, record) {
                Ok(_) => {}
                Err(Obstacle::Contradiction(found)) => contradicted.push((student, found)),
                Err(Obstacle::Untested(attempt)) => {
                    let is_planned = record.attempt_to_test().is_some_and(|planned| {
                        planned.upload_id == attempt.upload_id
                            && planned.selected_folder() == attempt.selected_folder()
                    });
                    if !is_planned {
                        ledger.records[student].untested = Some(*attempt);
                    }
                }
                Err(Obstacle::Doubt(doubt)) => {
                    match doubts.iter_mut().find(|(other, _)| *other == doubt) {
                        Some((_, students)) => students.push(student),
                        None => doubts.push((doubt, vec![student])),
                    }
                }
            }
        }
        doubts
    }

    /// Asks who made an unowned upload, if a student without an upload could have made it.
    fn ask_for_owner(&self, ledger: &Ledger, index: usize) -> Result<Option<Question>, Untested> {
        let unowned = &ledger.unowned[index];
        if !unowned.is_reported {
            return Ok(None);
        }
        let upload = &unowned.submission;
        let file = relative_path(upload.main_path(), self.data.folder);
        let mut students = self
            .data
            .class
            .find_possible_authors(upload, self.data.submissions);
        students.retain(|&student| {
            let record = &ledger.records[student];
            record.excused_by.is_none()
                && record
                    .attempts
                    .iter()
                    .all(|one| one.submission.is_missing())
        });
        let mut answers = Vec::new();
        for &student in students.iter().take(MAX_OWNER_CHOICES) {
            let reading = Reading::assigning(&file, slice::from_ref(&ledger.records[student].name));
            answers.extend(self.try_readings(ledger, &[student], &[reading], &[], 1)?);
        }
        let doubt = Doubt::new(unowned.source.clone(), [Reading::assigning(&file, &[])])
            .with_advice("If it is another student's work, put that name in the line.");
        answers.extend(self.try_readings(ledger, &[], &doubt.readings, &[], 1)?);
        Ok(Question::new(file, &doubt, &answers))
    }

    /// Returns what each of the `readings` gives the `students`, after the `earlier` lines. If a
    /// reading leads to another choice between grades, it has an answer for each of those.
    fn try_readings(
        &self,
        ledger: &Ledger,
        students: &[usize],
        readings: &[Reading],
        earlier: &[NewLine],
        earlier_combinations: usize,
    ) -> Result<Vec<Answer>, Untested> {
        let combinations = earlier_combinations * readings.len();
        let mut answers = Vec::new();
        for reading in readings {
            let (answer, next_doubt) = self.try_reading(ledger, students, reading, earlier)?;
            let can_try = |next: &Doubt| {
                combinations * next.readings.len() <= MAX_COMBINATIONS
                    && !earlier.contains(&reading.line)
            };
            let Some(next) = next_doubt.filter(can_try) else {
                answers.push(answer);
                continue;
            };
            let mut further = self.try_readings(
                ledger,
                students,
                &next.readings,
                &answer.lines,
                combinations,
            )?;
            if is_choice(&next, &further) {
                for one in &mut further {
                    one.condition = reading.join_conditions(&next, &one.condition);
                    if next.lacks_upload {
                        one.missing_work.get_or_insert_with(|| next.clone());
                    }
                }
                answers.extend(further);
            } else {
                answers.push(Answer {
                    condition: answer.condition,
                    ..further.swap_remove(0)
                });
            }
        }
        Ok(answers)
    }

    /// Returns the answer for one `reading`, and the first doubt that remains after it.
    fn try_reading(
        &self,
        ledger: &Ledger,
        students: &[usize],
        reading: &Reading,
        earlier: &[NewLine],
    ) -> Result<(Answer, Option<Doubt>), Untested> {
        let lines = [earlier, slice::from_ref(&reading.line)].concat();
        // A file's name may not fit into a cell. That leaves only these students undecided.
        let records = (self.rebuild)(students, &lines).unwrap_or_default();
        let mut outcomes = Vec::new();
        let mut next_doubt = None;
        for (index, &student) in students.iter().enumerate() {
            let outcome = match records.get(index).map(|record| self.review(ledger, record)) {
                Some(Ok(outcome)) => outcome,
                Some(Err(Obstacle::Untested(_))) if !reading.needs_grade => Outcome::Untested,
                Some(Err(Obstacle::Untested(attempt))) => return Err(attempt),
                Some(Err(Obstacle::Doubt(doubt))) => {
                    next_doubt.get_or_insert(doubt);
                    Outcome::Undecided
                }
                Some(Err(Obstacle::Contradiction(found))) => {
                    Outcome::Contradicted(self.reviewer.given.scheme.to_grade(found.new_points))
                }
                None => Outcome::Undecided,
            };
            outcomes.push((ledger.records[student].name.clone(), outcome));
        }
        let condition = reading.condition.clone();
        Ok((
            Answer {
                condition,
                lines,
                outcomes,
                missing_work: None,
            },
            next_doubt,
        ))
    }

    fn review(&self, ledger: &Ledger, record: &StudentRecord) -> Result<Outcome, Obstacle> {
        let results = (self.find_results)(record);
        let grade = self.reviewer.review(ledger, record, results.as_ref())?;
        Ok(grade.scaled_grade.map_or(Outcome::NoGrade, Outcome::Grade))
    }
}
