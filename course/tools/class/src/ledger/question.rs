//! The questions that `grade folder` asks the instructor when it cannot determine a fact that
//! affects a grade.

use crate::ledger::corrections_table::{CORRECTIONS_FILE, NO_STUDENT};

/// A question for the instructor about a fact that affects a grade, with instructions for answering
/// it.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    /// What is unknown or ambiguous.
    pub problem: String,
    /// What the instructor should do to answer.
    pub how_to_answer: String,
    /// The column of `corrections.csv` in which the answer goes. It is `None` if the answer is
    /// given with `--is`.
    pub column: Option<&'static str>,
}

impl Question {
    /// Asks who made `file`.
    pub fn about_owner(problem: String, file: &str) -> Question {
        let assignment = format!("{file}=STUDENT").replace('\'', r"'\''");
        let how_to_answer = format!(
            "Pass --is '{assignment}' with the owner's name, or with `{NO_STUDENT}` to discard it."
        );
        Question {
            problem,
            how_to_answer,
            column: None,
        }
    }

    /// Asks the instructor whether to grade `file`.
    pub fn about_whether_to_grade(problem: String, file: &str) -> Question {
        Question::about_file(problem, file, "yes or no", "counts")
    }

    /// Asks the instructor to download a missing upload, or to say that it should not be graded.
    /// `cause` explains why it is missing.
    pub fn about_missing_upload(file: &str, cause: &str) -> Question {
        let problem = format!("{file} may count, but it is missing: {cause}");
        Question::about_file(problem, file, "no", "counts").with_alternative("download it")
    }

    /// Asks the instructor to add a line about `file` to `corrections.csv`, with a value in
    /// `column`. `value` describes the expected answer, such as "yes or no".
    pub fn about_file(problem: String, file: &str, value: &str, column: &'static str) -> Question {
        Question::asking_for_correction_line(
            problem,
            &format!("\"{file}\" under \"file\""),
            value,
            column,
        )
    }

    /// Asks the instructor to add a line about the student `name` to `corrections.csv`, with a
    /// value in `column`. `value` describes the expected answer, such as "yes or no".
    pub fn about_student(
        problem: String,
        name: &str,
        value: &str,
        column: &'static str,
    ) -> Question {
        Question::asking_for_correction_line(
            problem,
            &format!("\"{name}\" under \"student\""),
            value,
            column,
        )
    }

    /// Adds a second way to answer the question, such as "download it", to the instructions.
    pub fn with_alternative(mut self, action: &str) -> Question {
        self.how_to_answer += &format!(" Or {action} instead.");
        self
    }

    fn asking_for_correction_line(
        problem: String,
        subject: &str,
        value: &str,
        column: &'static str,
    ) -> Question {
        Question {
            problem,
            how_to_answer: format!(
                "Add a line to {CORRECTIONS_FILE} with {subject} and {value} under \"{column}\"."
            ),
            column: Some(column),
        }
    }
}
