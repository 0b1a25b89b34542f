//! A fact that can be read in several ways, with the correction that selects each reading.
//!
//! A doubt becomes a question for the instructor only if its readings give different grades.

use crate::ledger::attempt::Attempt;
use crate::ledger::corrections_table::{GROUP_SEPARATOR, NO_STUDENT, NewLine};
use crate::model::lateness::{LatePolicy, Lateness};

/// How many answers a question about lateness offers, besides the one with the most days.
const MAX_LISTED_DAYS: usize = 12;

/// A fact that the exports and the corrections leave open.
#[derive(Clone, Debug, PartialEq)]
pub struct Doubt {
    pub fact: String,
    pub readings: Vec<Reading>,
    /// A sentence about another way to settle the doubt, such as an option.
    pub advice: Option<&'static str>,
    /// Whether a missing or unreadable upload could give a grade that none of the readings gives.
    pub lacks_upload: bool,
}

/// One way to settle a doubt.
#[derive(Clone, Debug, PartialEq)]
pub struct Reading {
    /// A clause that can follow "If", such as "the code is 1 day late".
    pub condition: String,
    /// The correction, whose first cell names its file or its student.
    pub line: NewLine,
    /// Whether the question states this reading's grade, which may take further tests.
    pub needs_grade: bool,
}

impl Reading {
    pub fn about_file(condition: &str, file: &str) -> Reading {
        Reading {
            condition: condition.to_string(),
            line: vec![("file", file.to_string())],
            needs_grade: true,
        }
    }

    pub fn about_student(condition: &str, name: &str) -> Reading {
        Reading {
            condition: condition.to_string(),
            line: vec![("student", name.to_string())],
            needs_grade: true,
        }
    }

    pub fn with_cell(mut self, column: &'static str, value: impl ToString) -> Reading {
        self.line.push((column, value.to_string()));
        self
    }

    pub fn without_testing(mut self) -> Reading {
        self.needs_grade = false;
        self
    }

    /// Joins this reading's condition with a `condition` about the `next` doubt.
    pub fn join_conditions(&self, next: &Doubt, condition: &str) -> String {
        let (_, subject) = &next.readings[0].line[0];
        let has_one_subject = next.readings.iter().all(|one| one.line[0].1 == *subject);
        if has_one_subject && *subject != self.line[0].1 {
            format!("{}, and for {subject} {condition}", self.condition)
        } else {
            format!("{} and {condition}", self.condition)
        }
    }

    pub fn choosing(attempt: &Attempt) -> Reading {
        let condition = format!("{} counts", attempt.describe());
        Reading::about_file(&condition, &attempt.file).with_cell("counts", "yes")
    }

    pub fn discarding(attempt: &Attempt) -> Reading {
        Reading::about_file("it does not count", &attempt.file).with_cell("counts", "no")
    }

    /// Returns the reading in which exactly these `owners` made `file`.
    pub fn assigning(file: &str, owners: &[String]) -> Reading {
        if owners.is_empty() {
            return Reading::about_file("it is no student's work", file)
                .with_cell("owner", NO_STUDENT);
        }
        let condition = format!("it is the work of {}", owners.join(" and "));
        Reading::about_file(&condition, file).with_cell("owner", owners.join(GROUP_SEPARATOR))
    }
}

impl Doubt {
    pub fn new(fact: String, readings: impl Into<Vec<Reading>>) -> Doubt {
        Doubt {
            fact,
            readings: readings.into(),
            advice: None,
            lacks_upload: false,
        }
    }

    pub fn with_advice(mut self, advice: &'static str) -> Doubt {
        self.advice = Some(advice);
        self
    }

    /// Notes that an upload is missing or unreadable. `advice` says how to have it graded.
    pub fn with_missing_upload(mut self, advice: &'static str) -> Doubt {
        self.lacks_upload = true;
        self.with_advice(advice)
    }

    pub fn about_which_counts<'a>(
        fact: String,
        attempts: impl IntoIterator<Item = &'a Attempt>,
    ) -> Doubt {
        let mut doubt = Doubt::new(fact, []);
        for attempt in attempts {
            if attempt.submission.is_lost() {
                return Doubt::about_missing_upload(attempt);
            }
            doubt.readings.push(Reading::choosing(attempt));
        }
        doubt
    }

    pub fn about_whether_it_counts(fact: String, attempt: &Attempt) -> Doubt {
        let counts = Reading::about_file("it counts", &attempt.file).with_cell("counts", "yes");
        Doubt::new(fact, [counts, Reading::discarding(attempt)])
    }

    pub fn about_missing_upload(attempt: &Attempt) -> Doubt {
        let cause = attempt.submission.missing_because.as_deref();
        let cause = cause.unwrap_or_default();
        let fact = format!("{} may count, but it is missing ({cause})", attempt.file);
        Doubt::new(fact, [Reading::discarding(attempt)])
            .with_missing_upload("To have it graded, download it instead of adding a line.")
    }

    pub fn about_owner(attempt: &Attempt) -> Doubt {
        let file = &attempt.file;
        let names = &attempt.possible_author_names;
        let fact = if attempt.submission.is_from_default_group() {
            format!("Moodle does not say which of the students without a group uploaded {file}")
        } else {
            format!("{file} may be by {}", names.join(" or "))
        };
        let mut readings =
            Vec::from_iter(names.chunks(1).map(|name| Reading::assigning(file, name)));
        readings.push(Reading::assigning(file, &[]));
        Doubt::new(fact, readings)
            .with_advice("If it is a team's work, join the names in the line with \" + \".")
    }

    /// Returns the doubt about an `attempt` of `student` whose days late are unknown.
    pub fn about_lateness(student: &str, attempt: &Attempt, policy: &LatePolicy) -> Doubt {
        let finding = &attempt.late_finding;
        let fact = format!(
            "{} is {} ({})",
            attempt.file, finding.lateness, finding.source
        );
        let mut readings = Vec::new();
        if let Some(days_late) = attempt.days_before_unusable_extension {
            for days in list_days(0, days_late) {
                let condition = format!(
                    "the extension leaves it {}",
                    Lateness::Days(days_late - days)
                );
                readings
                    .push(Reading::about_student(&condition, student).with_cell("extension", days));
            }
            return Doubt::new(fact, readings);
        }

        let last_accepted = if policy.has_late_penalty() {
            policy.max_days
        } else {
            0
        };
        let too_late = last_accepted.saturating_add(attempt.extension_days + 1);
        let fewest = u32::from(finding.lateness.is_late());
        let most = attempt
            .max_days_late
            .unwrap_or(too_late)
            .clamp(fewest, too_late);
        for days in list_days(fewest, most) {
            let mut condition = format!("the code is {}", Lateness::Days(days));
            if days == too_late {
                condition += " or more";
            }
            if attempt.extension_days > 0 {
                condition += " without the extension";
            }
            readings
                .push(Reading::about_file(&condition, &attempt.file).with_cell("days late", days));
        }
        Doubt::new(fact, readings).with_advice("Part of a day counts as a whole day.")
    }
}

fn list_days(fewest: u32, most: u32) -> impl Iterator<Item = u32> {
    (fewest..most).take(MAX_LISTED_DAYS).chain([most])
}
