//! Keeps the tables and the feedback in the results folder up to date.

use crate::grading::grades::{Grade, GradingScheme, Status};
use crate::grading::review::Reviewer;
use crate::grading::test_results::TestResults;
use crate::import::grade_book::{ExistingGrade, GradeBook};
use crate::ledger::corrections_table::CorrectionsTable;
use crate::ledger::records::{Ledger, StudentRecord};
use crate::results::autolab_import::{AutolabCheck, AutolabImport};
use crate::results::folder::{
    AUTOLAB_FILE, GRADE_BOOK_FILE, ResultsFolder, SCORES_FILE, WORKBOOK_FILE, feedback_file_name,
};
use crate::results::import_file::ImportFile;
use crate::results::score_export;
use crate::tables::writer::rows_to_csv;
use anyhow::Result;

/// Writes the output files, and holds the data from which they are derived.
pub struct OutputWriter<'a> {
    pub results: &'a ResultsFolder,
    pub ledger: &'a Ledger,
    pub grade_book: Option<&'a GradeBook<'a>>,
    /// `None` if the class does not use Autolab.
    pub autolab: Option<AutolabImport<'a>>,
    pub reviewer: Reviewer<'a>,
    pub corrections: &'a CorrectionsTable,
    /// The text of the open questions.
    pub question_lines: Vec<String>,
    pub scheme: &'a GradingScheme,
    /// The assignment's name, such as "Lab 3A".
    pub assignment: String,
    /// The results for each student's attempt to test, if the tests have run.
    pub test_results: Vec<Option<TestResults>>,
    /// For each student, a note if the solution resembles the provided Raft.
    pub resemblances: Vec<Option<String>>,
}

impl OutputWriter<'_> {
    pub fn grade(&self, student: usize) -> Grade {
        let results = self.test_results[student].as_ref();
        let record = &self.ledger.records[student];
        let mut grade = self
            .reviewer
            .review(self.ledger, record, results)
            .unwrap_or_else(|_| {
                let mut grade = Grade::compute(record, results, self.scheme);
                // The next round records the obstacle in the ledger.
                if grade.status == Status::Graded {
                    grade.withhold();
                }
                grade
            });
        // The grader has already rejected an unchanged copy, which does change the grade.
        if grade.test_results.is_some() && grade.build_failure().is_none() {
            grade
                .review_notes
                .extend(self.resemblances[student].clone());
        }
        grade
    }

    /// Returns the part of a student's feedback that is about the tests.
    pub fn test_feedback(&self, student: usize) -> Option<&str> {
        let results = self.test_results[student].as_ref()?;
        let is_pending = self.ledger.records[student].needs_more_tests();
        (!is_pending || results.scores.is_none()).then_some(&results.text)
    }

    pub fn grades(&self) -> Vec<Grade> {
        (0..self.test_results.len())
            .map(|i| self.grade(i))
            .collect()
    }

    pub fn write_feedback(&self, student: usize) -> Result<()> {
        let record = &self.ledger.records[student];
        let text = feedback_text(record, &self.grade(student), self.test_feedback(student));
        let name = feedback_file_name(&record.name);
        self.results.write_or_remove(&name, text)
    }

    /// Writes the score tables and the grade book. `title` is printed on the workbook's pages.
    pub fn write_tables(&self, grades: &[Grade], title: &str) -> Result<()> {
        let results = self.results;
        results.write_output(SCORES_FILE, score_export::to_csv(grades))?;
        let workbook = score_export::to_workbook(grades, title, self.scheme.full_marks)?;
        results.write_output(WORKBOOK_FILE, workbook)?;
        let autolab_csv = match &self.autolab {
            Some(autolab) => {
                let rows = autolab.rows(self.ledger, grades).into_iter().flatten();
                Some(rows_to_csv(rows.collect(), b',')?).filter(|csv| !csv.is_empty())
            }
            None => score_export::to_autolab_csv(grades).map(String::into_bytes),
        };
        results.write_or_remove(AUTOLAB_FILE, autolab_csv)?;
        if let Some(book) = self.grade_book {
            let values: Vec<Option<f64>> = grades.iter().map(|grade| grade.scaled_grade).collect();
            let csv = book.to_csv(&self.assignment, self.scheme.new_column_maximum, &values)?;
            results.write_output(GRADE_BOOK_FILE, csv)?;
        }
        Ok(())
    }

    /// Returns lines for the instructor if some results were not made with the current tests.
    pub fn describe_outdated_results(&self) -> Vec<String> {
        let current = &self.reviewer.stored.version;
        let is_outdated = |results: &&TestResults| {
            let mut versions = results.versions.iter();
            versions.any(|version| version.as_ref() != Some(current))
        };
        let all_results = self.test_results.iter().flatten();
        let count = all_results.filter(is_outdated).count();
        if count == 0 {
            return Vec::new();
        }
        vec![
            format!(
                "Students whose results are from another release, or other tests or limits: {count}"
            ),
            format!(
                "  These results still count. To test again with release {}, pass --retest.",
                current.release
            ),
        ]
    }

    /// Returns the grades that the course system may lack, or `None` if there is no such system.
    pub fn build_import_file(&self, grades: &[Grade]) -> Result<Option<ImportFile>> {
        let mut students = Vec::from_iter(0..grades.len());
        // If a grade changes back, a grade book from before the last import seems to have it.
        let given = self.reviewer.given;
        let is_uncertain =
            |student: usize| given.may_have_other_score(student, &grades[student].student);
        if let Some(autolab) = &self.autolab {
            let rows = autolab.rows(self.ledger, grades);
            students.retain(|&student| {
                let record = &self.ledger.records[student];
                let row = rows[student].as_ref();
                row.is_some_and(|row| {
                    is_uncertain(student) || !autolab.is_in_export(student, record, row)
                })
            });
            let rows = students.iter().filter_map(|&student| rows[student].clone());
            return Ok(Some(ImportFile {
                name: AUTOLAB_FILE,
                csv: rows_to_csv(rows.collect(), b',')?,
                students,
            }));
        }
        let Some(book) = self.grade_book else {
            return Ok(None);
        };
        students.retain(|&student| {
            let grade = grades[student].scaled_grade.map(ExistingGrade::Number);
            grade
                .is_some_and(|grade| is_uncertain(student) || grade != book.existing_grade(student))
        });
        students.retain(|&student| {
            grades[student].overridden_points.is_none() && !book.is_locked(student)
        });
        let mut values = vec![None; grades.len()];
        for &student in &students {
            values[student] = grades[student].scaled_grade;
        }
        Ok(Some(ImportFile {
            name: GRADE_BOOK_FILE,
            csv: book.to_partial_csv(&self.assignment, self.scheme.new_column_maximum, &values)?,
            students,
        }))
    }

    pub fn list_autolab_checks(&self, grades: &[Grade]) -> Vec<AutolabCheck> {
        let max_points = self.scheme.points_with_extra_credit;
        match &self.autolab {
            Some(autolab) => autolab.list_checks(self.ledger, grades, max_points),
            None => Vec::new(),
        }
    }

    /// Returns whether the course system may lack a grade that no file to import can give it.
    pub fn lacks_grades(&self, grades: &[Grade]) -> bool {
        let is_final = |grade: &Grade| {
            [Status::Graded, Status::NoSubmission, Status::Excused].contains(&grade.status)
        };
        let autolab = self.autolab.as_ref();
        !grades.iter().all(is_final)
            || autolab.is_some_and(|autolab| autolab.needs_entry_by_hand(self.ledger, grades))
    }

    /// Returns a sentence that tells the instructor which file and column to import into the course
    /// system.
    pub fn describe_import_file(&self) -> String {
        match (&self.autolab, self.grade_book) {
            (Some(_), _) => format!("{GRADE_BOOK_FILE} is for your records, and not for Autolab."),
            (None, Some(book)) => {
                let column = book.describe_column(&self.assignment);
                format!("In {GRADE_BOOK_FILE}, the grades are in {column}.")
            }
            (None, None) => "None was filled, because the run had no --roster.".to_string(),
        }
    }
}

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
