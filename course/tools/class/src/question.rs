//! The questions that a run asks instead of guessing.

use crate::corrections_table::{CORRECTIONS_FILE, NO_STUDENT};

/// An unknown fact, and how the instructor can supply it.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    pub problem: String,
    pub fix: String,
}

impl Question {
    /// Asks whose `file` is.
    pub fn about_owner(problem: String, file: &str) -> Question {
        let assignment = format!("{file}=STUDENT").replace('\'', r"'\''");
        let fix = format!(
            "Pass --is '{assignment}' with the owner's name, or with `{NO_STUDENT}` to discard it."
        );
        Question { problem, fix }
    }

    /// Asks whether `file` or another upload counts.
    pub fn about_choice(problem: String, file: &str) -> Question {
        let fix = describe_line("file", file, "yes or no", "counts");
        Question { problem, fix }
    }

    /// Asks for an upload that the export lacks.
    pub fn about_missing(file: &str, cause: &str) -> Question {
        let line = describe_line("file", file, "no", "counts");
        Question {
            problem: format!("{file} may count, but it is missing: {cause}"),
            fix: format!("Download it, or grade without it. {line}"),
        }
    }

    pub fn about_days_late(problem: String, file: &str) -> Question {
        let fix = describe_line("file", file, "a number", "days late");
        Question { problem, fix }
    }

    /// Asks for a `value` in one of the columns about a student.
    pub fn about_student(problem: String, name: &str, value: &str, column: &str) -> Question {
        let fix = describe_line("student", name, value, column);
        Question { problem, fix }
    }
}

fn describe_line(key_column: &str, key: &str, value: &str, column: &str) -> String {
    format!(
        "Add a line to {CORRECTIONS_FILE} with \"{key}\" under \"{key_column}\" and {value} under \
         \"{column}\"."
    )
}
