//! Deprecated aliases that keep programs written against earlier releases compiling.

use crate::cli::CLASS_RUN_ENV_VAR;
use crate::late_policy::{LATE_PENALTY_PERCENT_PER_DAY, MAX_LATE_DAYS};
use crate::options::{Options, forwarded_args, parse_positive_number};
use crate::results::{GradingResult, REVIEW_MARKER, Reason, TestScore};
use crate::sanitize::{escape_html, replace_control_chars};
use crate::submission::{Submission, read_submission};
use crate::work_dir::force_remove_dir;
use anyhow::Result;
use clap::ArgMatches;
use harness::TestFailure;
use lab::{GradedTest, Lab};
use std::path::{Path, PathBuf};
use std::time::Duration;

#[doc(hidden)]
#[deprecated(note = "renamed to `Submission`")]
pub type Handin = Submission;

// This is a re-export because variants cannot be imported through a type alias.
#[doc(hidden)]
pub use crate::options::ExtraTestPolicy as Extra;

#[doc(hidden)]
#[deprecated(note = "renamed to `TestScore`")]
pub type Tested = TestScore;

#[doc(hidden)]
#[deprecated(note = "renamed to `GradingResult`")]
pub type Verdict = GradingResult;

#[doc(hidden)]
#[deprecated(note = "renamed to `REVIEW_MARKER`")]
pub const LOOK: &str = REVIEW_MARKER;

#[doc(hidden)]
#[deprecated(note = "renamed to `CLASS_RUN_ENV_VAR`")]
pub const PART_OF_CLASS: &str = CLASS_RUN_ENV_VAR;

#[doc(hidden)]
#[deprecated(note = "use `LATE_PENALTY_PERCENT_PER_DAY` and `MAX_LATE_DAYS`")]
pub const LATE: (f64, u32) = (LATE_PENALTY_PERCENT_PER_DAY, MAX_LATE_DAYS);

#[doc(hidden)]
#[deprecated(note = "renamed to `read_submission`")]
pub fn read(paths: &[PathBuf], lab: Lab) -> Result<Result<Submission, String>> {
    read_submission(paths, lab)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `force_remove_dir`")]
pub fn remove(folder: &Path) {
    force_remove_dir(folder);
}

#[doc(hidden)]
#[deprecated(note = "renamed to `escape_html`")]
pub fn escaped(text: &str) -> String {
    escape_html(text)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `replace_control_chars`")]
pub fn one_line(text: &str) -> String {
    replace_control_chars(text)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `forwarded_args`")]
pub fn as_given(matches: &ArgMatches) -> String {
    forwarded_args(matches)
}

#[doc(hidden)]
#[deprecated(note = "renamed to `parse_positive_number`")]
pub fn positive(text: &str) -> Result<f64, &'static str> {
    parse_positive_number(text)
}

impl Options {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `with_deadline`")]
    pub fn within(&self, deadline: u64) -> Options {
        self.with_deadline(deadline)
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `explicit_deadline`")]
    pub fn given_deadline(&self) -> Option<Duration> {
        self.explicit_deadline()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `required_passes`")]
    pub fn must_pass(&self) -> usize {
        self.required_passes()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `hunt_duration`")]
    pub fn hunt(&self) -> Option<Duration> {
        self.hunt_duration()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `selected_tests`")]
    pub fn tests(&self) -> Result<Vec<(&'static GradedTest, f64)>> {
        self.selected_tests()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `max_regular_points`")]
    pub fn full_marks(&self) -> Result<f64> {
        self.max_regular_points()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `validate_platform`")]
    pub fn check_machine(&self) -> Result<()> {
        self.validate_platform()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `validate`")]
    pub fn check(&self) -> Result<()> {
        self.validate()
    }
}

impl Reason {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `single_line_text`")]
    pub fn in_short(&self) -> String {
        self.single_line_text()
    }
}

impl GradingResult {
    #[doc(hidden)]
    #[deprecated(note = "renamed to `total_points`")]
    pub fn points(&self) -> f64 {
        self.total_points()
    }

    #[doc(hidden)]
    #[deprecated(note = "renamed to `parse`")]
    pub fn read(output: &str) -> Option<GradingResult> {
        GradingResult::parse(output)
    }
}

#[doc(hidden)]
impl From<&TestFailure> for Reason {
    fn from(failure: &TestFailure) -> Reason {
        let rule = match failure {
            TestFailure::Failed {
                mistake: Some(mistake),
                ..
            } => Some(mistake.rule.clone()),
            _ => None,
        };
        Reason {
            rule,
            ..Reason::from_test_message(&failure.to_string())
        }
    }
}
