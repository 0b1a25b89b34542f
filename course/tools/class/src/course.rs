//! The course's rubric, late policy and handout.
//!
//! The tests get those of a release instead, so that they pass after a course changes its own.

use grade::Rubric;
use grade::lab::{self, Handout};

/// What the course has chosen in the rubric, apart from the tests and their points.
#[derive(Clone, Copy)]
pub struct CoursePolicy {
    pub late_percent: f64,
    pub late_days: u32,
    pub handout: Handout,
}

#[cfg(not(test))]
pub fn policy() -> CoursePolicy {
    CoursePolicy {
        late_percent: lab::LATE_PENALTY_PERCENT_PER_DAY,
        late_days: lab::MAX_LATE_DAYS,
        handout: lab::COURSE_HANDOUT,
    }
}

#[cfg(not(test))]
pub fn rubric() -> Rubric {
    Rubric::current()
}

#[cfg(test)]
thread_local! {
    /// Stands in for the constants, which a test cannot change. Each test has its own thread.
    static POLICY: std::cell::RefCell<CoursePolicy> = const {
        std::cell::RefCell::new(CoursePolicy {
            late_percent: 10.0,
            late_days: 3,
            handout: Handout::NotChosen,
        })
    };
}

#[cfg(test)]
pub fn policy() -> CoursePolicy {
    POLICY.with_borrow(|policy| *policy)
}

/// Acts like an instructor who edits the rubric.
#[cfg(test)]
pub fn edit_policy(edit: impl FnOnce(&mut CoursePolicy)) {
    POLICY.with_borrow_mut(edit);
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
