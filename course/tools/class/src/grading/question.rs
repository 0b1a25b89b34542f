//! The questions for the instructor. Each is a choice between grades.

use crate::grading::given_grades::GivenGrades;
use crate::ledger::corrections_table::{CorrectionsTable, NewLine};
use crate::ledger::doubt::{Doubt, Reading};
use crate::ledger::journal::Contradiction;
use crate::ledger::records::StudentRecord;
use anyhow::Result;

const MAX_LINE_CHARS: usize = 100;

/// The indentation of a sentence's later lines. The lines to copy are indented further.
const CONTINUATION_INDENT: &str = "      ";

/// A fact, and the grades that its readings give.
pub struct Question {
    /// The students or the file that the question is about.
    subject: String,
    doubt: Doubt,
    answers: Vec<Answer>,
}

/// Lines for `corrections.csv`, and the grades that they were found to give.
#[derive(Clone)]
pub struct Answer {
    /// A clause that can follow "If".
    pub condition: String,
    pub lines: Vec<NewLine>,
    /// The name and the outcome of each student whom the answer concerns.
    pub outcomes: Vec<(String, Outcome)>,
    /// A further doubt about missing work, which the `lines` settle too.
    pub missing_work: Option<Doubt>,
}

/// What an answer means for one student.
#[derive(Clone, Copy, PartialEq)]
pub enum Outcome {
    /// A grade on the grade book's scale.
    Grade(f64),
    /// Like `Grade`, but the instructor still has to choose between it and the course system's.
    Contradicted(f64),
    NoGrade,
    /// The grade depends on a further question.
    Undecided,
    /// The tests run only if the instructor gives this answer.
    Untested,
}

impl Answer {
    fn keeping_entered_grade(
        record: &StudentRecord,
        contradiction: Contradiction,
        given: &GivenGrades<'_>,
    ) -> Answer {
        let entered = given.scheme.scale(contradiction.entered_points);
        let new = given.scheme.to_grade(contradiction.new_points);
        let mut condition = format!("you keep {entered} instead of the new {new}");
        if let Some(remark) = given.describe_autolab_total(record.student) {
            condition += &format!(" ({remark})");
        }
        let reading = Reading::about_student(&condition, &record.name)
            .with_cell("confirmed", contradiction.entered_points);
        Answer {
            condition,
            lines: vec![reading.line],
            outcomes: vec![(record.name.clone(), Outcome::Grade(entered))],
            missing_work: None,
        }
    }

    fn describe_outcomes(&self) -> String {
        let mut clauses = Vec::new();
        let mut ungraded = Vec::new();
        for (name, outcome) in &self.outcomes {
            match outcome {
                Outcome::Grade(grade) => clauses.push(format!("{name} gets {grade}")),
                Outcome::Contradicted(grade) => clauses.push(format!(
                    "{name} earns {grade}, which contradicts the course system"
                )),
                Outcome::Undecided => clauses.push(format!("{name} needs another answer")),
                Outcome::Untested => clauses.push(format!("the next run tests it for {name}")),
                Outcome::NoGrade => ungraded.push(name),
            }
        }
        match ungraded[..] {
            [name] => clauses.push(format!("{name} gets no grade")),
            _ if clauses.is_empty() => clauses.push("it gives nobody a grade".to_string()),
            [] => {}
            _ => clauses.push("the others get no grade".to_string()),
        }
        clauses.join("; ")
    }

    /// Returns the lines, with adjacent ones about the same file or student merged.
    fn merge_lines(&self) -> Vec<NewLine> {
        let groups = self.lines.chunk_by(|a, b| a[0] == b[0]);
        groups.map(<[NewLine]>::concat).collect()
    }
}

impl Question {
    /// Returns `None` unless the `answers` to `doubt` are a choice between grades.
    pub fn new(subject: String, doubt: &Doubt, answers: &[Answer]) -> Option<Question> {
        if !is_choice(doubt, answers) {
            return None;
        }
        let mut doubt = doubt.clone();
        let mut answers = answers.to_vec();
        // No answer may give up work unless the instructor was told why it is missing.
        if let Some(missing) = answers.iter().find_map(|one| one.missing_work.clone()) {
            if doubt.lacks_upload || have_different_outcomes(&answers) {
                doubt.fact += &format!("; also, {}", missing.fact);
                doubt.advice = missing.advice;
            } else {
                doubt = missing;
                answers.retain(|one| one.missing_work.as_ref() == Some(&doubt));
                answers.truncate(1);
            }
        }
        Some(Question {
            subject,
            doubt,
            answers,
        })
    }

    /// Returns one question for the `contradicted` grades that would rise, and one for those that
    /// would drop. Each has a line per student, which keeps the course system's grade.
    pub fn about_contradictions(
        contradicted: &[(&StudentRecord, Contradiction)],
        given: &GivenGrades<'_>,
    ) -> Vec<Question> {
        let mut raises = Vec::new();
        let mut drops = Vec::new();
        for (record, contradiction) in contradicted {
            let answer = Answer::keeping_entered_grade(record, *contradiction, given);
            if contradiction.is_raise() {
                raises.push(answer);
            } else {
                drops.push(answer);
            }
        }
        let advice = if raises.is_empty() || drops.is_empty() {
            "Add the line of each grade to keep. To replace the rest, pass --accept-new-grades."
        } else {
            "Add the line of each grade to keep. --accept-new-grades raises and lowers the rest."
        };
        let mut questions = Vec::new();
        for (verb, answers) in [("raise", raises), ("lower", drops)] {
            if answers.is_empty() {
                continue;
            }
            let count = answers.len();
            let fact = format!("it has grades that this run would {verb} (students: {count})");
            questions.push(Question {
                subject: "The course system".to_string(),
                doubt: Doubt::new(fact, []).with_advice(advice),
                answers,
            });
        }
        questions
    }
}

/// Returns whether some student's grade may depend on how `doubt` is answered.
pub fn is_choice(doubt: &Doubt, answers: &[Answer]) -> bool {
    let Some(first) = answers.first() else {
        return false;
    };
    doubt.lacks_upload
        || answers.iter().any(|one| one.missing_work.is_some())
        || first
            .outcomes
            .iter()
            .any(|(_, outcome)| *outcome == Outcome::Undecided)
        || have_different_outcomes(answers)
}

fn have_different_outcomes(answers: &[Answer]) -> bool {
    answers
        .iter()
        .any(|one| one.outcomes != answers[0].outcomes)
}

/// Returns the text of the `questions`. Their answers have the columns and separator of `table`.
pub fn format_questions(questions: &[Question], table: &CorrectionsTable) -> Result<Vec<String>> {
    let mut widened = table.clone();
    let mut lines = Vec::new();
    for question in questions {
        lines.push(String::new());
        let doubt = &question.doubt;
        let heading = format!("{}: {}", question.subject, doubt.fact);
        lines.extend(wrap_sentence("  ", &heading));
        for answer in &question.answers {
            let outcomes = answer.describe_outcomes();
            let sentence = format!("If {}, then {outcomes}:", answer.condition);
            lines.extend(wrap_sentence("    ", &sentence));
            for line in &answer.merge_lines() {
                lines.push(format!("        {}", widened.format_line(line)?));
            }
        }
        lines.extend(doubt.advice.map(|advice| format!("    {advice}")));
    }
    let header = widened.format_header()?;
    if header != table.format_header()? {
        lines.insert(0, format!("First change the file's header to: {header}"));
    }
    Ok(lines)
}

/// Breaks `sentence` into lines at spaces. The first line starts with `indent`.
pub fn wrap_sentence(indent: &str, sentence: &str) -> Vec<String> {
    let options = textwrap::Options::new(MAX_LINE_CHARS)
        .initial_indent(indent)
        .subsequent_indent(CONTINUATION_INDENT)
        .word_splitter(textwrap::WordSplitter::NoHyphenation)
        .break_words(false);
    let lines = textwrap::wrap(sentence, options);
    lines.into_iter().map(String::from).collect()
}
