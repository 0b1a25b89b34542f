//! The questions that a run asks instead of guessing.

use crate::corrections_table::{CORRECTIONS_FILE, NO_STUDENT};

/// An unknown fact, and how the instructor can supply it.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    pub problem: String,
    pub fix: String,
    /// The column of the corrections in which the answer goes. It is `None` if the answer is given
    /// with `--is`.
    pub column: Option<&'static str>,
}

impl Question {
    /// Asks who made `file`.
    pub fn about_owner(problem: String, file: &str) -> Question {
        let assignment = format!("{file}=STUDENT").replace('\'', r"'\''");
        let fix = format!(
            "Pass --is '{assignment}' with the owner's name, or with `{NO_STUDENT}` to discard it."
        );
        Question {
            problem,
            fix,
            column: None,
        }
    }

    /// Asks whether `file` or another upload counts.
    pub fn about_choice(problem: String, file: &str) -> Question {
        Question::about_file(problem, file, "yes or no", "counts")
    }

    /// Asks for an upload that the export lacks.
    pub fn about_missing(file: &str, cause: &str) -> Question {
        let problem = format!("{file} may count, but it is missing: {cause}");
        Question::about_file(problem, file, "no", "counts").with_alternative("download it")
    }

    /// Asks for a `value` in one of the columns about a file.
    pub fn about_file(problem: String, file: &str, value: &str, column: &'static str) -> Question {
        Question::for_line(
            problem,
            &format!("\"{file}\" under \"file\""),
            value,
            column,
        )
    }

    /// Asks for a `value` in one of the columns about a student.
    pub fn about_student(
        problem: String,
        name: &str,
        value: &str,
        column: &'static str,
    ) -> Question {
        Question::for_line(
            problem,
            &format!("\"{name}\" under \"student\""),
            value,
            column,
        )
    }

    /// Adds another `action` that settles the question.
    pub fn with_alternative(mut self, action: &str) -> Question {
        self.fix += &format!(" Or {action} instead.");
        self
    }

    fn for_line(problem: String, subject: &str, value: &str, column: &'static str) -> Question {
        Question {
            problem,
            fix: format!(
                "Add a line to {CORRECTIONS_FILE} with {subject} and {value} under \"{column}\"."
            ),
            column: Some(column),
        }
    }
}
