//! Deprecated aliases for the names that earlier releases exported.

use crate::original_part::Part;
use crate::part::{Lab, ParsePartError};
use crate::rubric::{DEFAULT_TIME_LIMIT, GradedTest, time_limit};
use crate::student_files::{STUDENT_FILES, StudentFile};
use crate::thread_stats::ThreadStats;
use std::time::Duration;

#[doc(hidden)]
#[deprecated(note = "renamed to `STUDENT_FILES`")]
pub static FILES: &[StudentFile; 4] = STUDENT_FILES;

#[doc(hidden)]
#[deprecated(note = "renamed to `DEFAULT_TIME_LIMIT`")]
pub const LIMIT: Duration = DEFAULT_TIME_LIMIT;

#[doc(hidden)]
#[deprecated(note = "renamed to `GradedTest`")]
pub type Test = GradedTest;

#[doc(hidden)]
#[deprecated(note = "renamed to `ThreadStats`")]
pub type Threads = ThreadStats;

#[doc(hidden)]
#[deprecated(note = "renamed to `ParsePartError`")]
pub type WrongLab = ParsePartError;

#[doc(hidden)]
#[deprecated(note = "renamed to `time_limit`")]
pub fn limit(function: &str) -> Option<Duration> {
    time_limit(function)
}

impl Lab {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `select`")]
    pub fn either<T>(self, two: T, three: T) -> T {
        self.select(two, three)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `describe_files`")]
    pub fn files_in_words(self) -> &'static str {
        self.describe_files()
    }
}

impl Part {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `from_lab_variable`")]
    pub fn chosen(lab: &str) -> Result<Option<Part>, ParsePartError> {
        Part::from_lab_variable(lab)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `as_str`")]
    pub fn word(self) -> &'static str {
        self.as_str()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `submission_file_name`")]
    pub fn handin(self) -> String {
        self.submission_file_name()
    }
}

impl ThreadStats {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `from_test_output`")]
    pub fn read(output: &str) -> Option<ThreadStats> {
        ThreadStats::from_test_output(output)
    }
}
