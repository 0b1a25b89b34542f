//! The course's rubric and default late policy.
//!
//! The tests get those of a release instead, so that they pass after a course changes its own.

use grade::Rubric;
use grade::lab;

pub const LATE_PENALTY_PERCENT_PER_DAY: f64 = match cfg!(test) {
    true => 10.0,
    false => lab::LATE_PENALTY_PERCENT_PER_DAY,
};

pub const MAX_LATE_DAYS: u32 = match cfg!(test) {
    true => 3,
    false => lab::MAX_LATE_DAYS,
};

#[cfg(not(test))]
pub fn rubric() -> Rubric {
    Rubric::current()
}

#[cfg(test)]
pub fn rubric() -> Rubric {
    let json = include_str!("../../../promises/stored/rubric-47e95473.json");
    serde_json::from_str(json).unwrap()
}

/// Returns the tests of `part` that earn points.
#[cfg(test)]
pub fn tests_of(part: lab::LabPart) -> &'static [lab::GradedTest] {
    rubric().apply_to(part.tests())
}
