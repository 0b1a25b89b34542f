//! The ledger: who made each submission, how late it is, and whether it counts.
//!
//! Every fact has a source that the instructor can check. If a fact that affects a grade is unknown
//! or ambiguous, the ledger records a [`Question`], and the grade stays empty.

use crate::corrections::{
    CORRECTIONS_FILE, Corrected, Corrections, Extension, GROUP_SEPARATOR, NO_STUDENT,
    StudentCorrections, Subjects,
};
use crate::grade_book::{GradeBook, Mark};
use crate::lateness::{LateFinding, Lateness, days_late, format_time};
use crate::lms;
use crate::matching::Claim;
use crate::submission::Submission;
use grade::lab::Lab;
use jiff::Timestamp;

pub struct Ledger {
    /// One record per student, in the order of the class.
    pub records: Vec<Record>,
    /// The submissions that belong to no student.
    pub unowned: Vec<UnownedSubmission>,
}

/// The ledger's entries for one student.
pub struct Record {
    pub name: String,
    pub emails: Vec<String>,
    /// The student's submissions, newest first.
    pub attempts: Vec<Attempt>,
    /// The index of the attempt whose tests are run.
    counted: Option<usize>,
    /// The source of the decision, if the student is excused.
    pub excused_by: Option<String>,
    pub question: Option<Question>,
    pub corrections: StudentCorrections,
}

impl Record {
    /// Returns the attempt whose tests are run.
    pub fn counted(&self) -> Option<&Attempt> {
        self.counted.map(|index| &self.attempts[index])
    }

    fn would_get_grade(&self) -> bool {
        self.counted.is_some() || self.corrections.adjustment.is_some()
    }
}

/// A submission that is, or may be, by a given student.
pub struct Attempt {
    /// The submission's index in the export. The members of a group share it.
    pub id: usize,
    pub submission: Submission,
    /// The submission's path in the export.
    pub file: String,
    pub claim: Claim,
    /// The line of the corrections that assigns this submission or its account to the student.
    assigned_on_line: Option<usize>,
    /// The lateness after any extension.
    pub late: LateFinding,
    pub decision: Decision,
}

impl Attempt {
    /// Returns whether a correction gives this submission to the student.
    pub fn is_assigned(&self) -> bool {
        self.assigned_on_line.is_some()
    }
}

/// Whether an attempt counts.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Decision {
    Counts,
    /// The student made a newer submission.
    Superseded,
    /// The instructor assigned another submission to the student.
    Overridden,
    /// The late policy does not accept it.
    TooLate,
    /// It depends on the answer to a question.
    Undecided,
}

pub struct UnownedSubmission {
    pub submission: Submission,
    pub file: String,
    /// Why it has no owner.
    pub source: String,
    /// `None` if the instructor discarded the submission.
    pub question: Option<Question>,
}

/// An unknown fact, and how the instructor can supply it.
#[derive(Clone, Debug, PartialEq)]
pub struct Question {
    pub problem: String,
    pub fix: String,
}

impl Ledger {
    /// Builds the ledger. It reads the solutions for `lab` only to compare competing submissions.
    pub fn build(
        subjects: &Subjects<'_>,
        corrections: &Corrections,
        grade_book: Option<&GradeBook<'_>>,
        lab: Lab,
    ) -> Ledger {
        let mut builder = Builder {
            subjects,
            corrections,
            lab,
            claims: subjects.class.match_submissions(subjects.submissions),
        };
        builder.apply_assignments();
        let build_record = |student| {
            let mark = grade_book.map_or(Mark::Empty, |book| book.mark(student));
            builder.build_record(student, mark)
        };
        let students = 0..subjects.class.members.len();
        let submissions = 0..subjects.submissions.len();
        Ledger {
            records: students.map(build_record).collect(),
            unowned: submissions.filter_map(|id| builder.unowned(id)).collect(),
        }
    }

    /// Returns every open question, with the student or the file that it is about.
    pub fn questions(&self) -> Vec<(&str, &Question)> {
        let records = self.records.iter().map(|one| (&one.name, &one.question));
        let unowned = self.unowned.iter().map(|one| (&one.file, &one.question));
        records
            .chain(unowned)
            .filter_map(|(subject, question)| Some((subject.as_str(), question.as_ref()?)))
            .collect()
    }
}

struct Builder<'a> {
    subjects: &'a Subjects<'a>,
    corrections: &'a Corrections,
    lab: Lab,
    /// The claims on each submission.
    claims: Vec<Vec<Claim>>,
}

impl<'a> Builder<'a> {
    /// Returns the correction that names a submission's owners. A submission without a line of its
    /// own follows the last line about the same account in the course system.
    fn assignment(&self, id: usize) -> Option<&'a Corrected<Vec<usize>>> {
        let owners = &self.corrections.owners;
        let submission = &self.subjects.submissions[id];
        let is_same_account = |other: &Submission| {
            *submission.system != lms::BY_HAND
                && other.system == submission.system
                && other.account == submission.account
        };
        owners.get(&id).or_else(|| {
            owners
                .iter()
                .filter(|(other, _)| is_same_account(&self.subjects.submissions[**other]))
                .map(|(_, assignment)| assignment)
                .max_by_key(|assignment| assignment.line)
        })
    }

    fn apply_assignments(&mut self) {
        for id in 0..self.claims.len() {
            if let Some(assignment) = self.assignment(id) {
                let to_claim = |&student| Claim {
                    student,
                    account: self.subjects.submissions[id].account.clone(),
                    source: assignment.source(),
                    is_certain: true,
                };
                self.claims[id] = assignment.value.iter().map(to_claim).collect();
            }
        }
    }

    fn unowned(&self, id: usize) -> Option<UnownedSubmission> {
        // An uncertain claim keeps a submission open, unless its student was assigned another one.
        let is_live = |claim: &Claim| claim.is_certain || !self.has_assignment(claim.student);
        if self.claims[id].iter().any(is_live) {
            return None;
        }
        let submission = self.subjects.submissions[id].clone();
        let file = submission.display_path(self.subjects.folder);
        let assignment = self.assignment(id);
        let source = match assignment {
            Some(assignment) => assignment.source(),
            None if submission.authors.is_empty() => "the export names no author".to_string(),
            None if self.claims[id].is_empty() => "it matches no student on the roster".to_string(),
            None => "the students with this name have other submissions".to_string(),
        };
        let question = assignment.is_none().then(|| Question {
            problem: source.clone(),
            fix: ask_for_owner(&file),
        });
        Some(UnownedSubmission {
            submission,
            file,
            source,
            question,
        })
    }

    fn has_assignment(&self, student: usize) -> bool {
        let mut assignments = self.corrections.owners.values();
        assignments.any(|assignment| assignment.value.contains(&student))
    }

    fn build_record(&self, student: usize, mark: Mark) -> Record {
        let member = &self.subjects.class.members[student];
        let corrections = self.corrections.students.get(&student);
        let mut record = Record {
            name: member.name.clone(),
            emails: member.emails.clone(),
            attempts: self.collect_attempts(student),
            counted: None,
            excused_by: None,
            question: None,
            corrections: corrections.cloned().unwrap_or_default(),
        };
        for (index, attempt) in record.attempts.iter_mut().enumerate() {
            let late = self.find_lateness(attempt, &record.corrections, index == 0);
            attempt.late = match &record.corrections.extension {
                Some(extension) => apply_extension(late, extension, &attempt.submission),
                None => late,
            };
        }
        record.excused_by = match &record.corrections.excused {
            _ if mark == Mark::Excused => Some("the grade book".to_string()),
            Some(excused) if excused.value => Some(excused.source()),
            _ => None,
        };
        record.question = self.choose_attempt(&mut record).err();
        if let Mark::Unrecognized(text) = mark
            && record.corrections.excused.is_none()
            && record.question.is_none()
            && record.would_get_grade()
        {
            record.question = Some(Question {
                problem: format!("the grade book has {text:?}, which may mean excused"),
                fix: ask_for_cell("student", &record.name, "yes or no", "excused"),
            });
        }
        record
    }

    /// Returns the student's attempts, newest first, still without lateness and decisions.
    fn collect_attempts(&self, student: usize) -> Vec<Attempt> {
        let has_assignment = self.has_assignment(student);
        let mut attempts = Vec::new();
        for (id, submission) in self.subjects.submissions.iter().enumerate() {
            let claim = self.claims[id].iter().find(|c| c.student == student);
            let Some(claim) = claim.filter(|claim| claim.is_certain || !has_assignment) else {
                continue;
            };
            attempts.push(Attempt {
                id,
                submission: submission.clone(),
                file: submission.display_path(self.subjects.folder),
                claim: claim.clone(),
                assigned_on_line: self.assignment(id).map(|assignment| assignment.line),
                late: LateFinding::new(Lateness::Unknown, ""),
                decision: Decision::Undecided,
            });
        }
        // The account that was assigned last overrides the student's other submissions.
        let assigned = attempts.iter().filter(|one| one.assigned_on_line.is_some());
        let last_assigned = assigned.max_by_key(|attempt| attempt.assigned_on_line);
        if let Some(last) = last_assigned.map(|attempt| attempt.claim.account.clone()) {
            for attempt in &mut attempts {
                if attempt.assigned_on_line.is_none() || attempt.claim.account != last {
                    attempt.decision = Decision::Overridden;
                }
            }
        }
        let uses_times = all_have_times(&attempts);
        attempts.sort_by_key(|attempt| self.rank(attempt, uses_times));
        attempts.reverse();
        attempts
    }

    fn rank(&self, attempt: &Attempt, uses_times: bool) -> Rank {
        let submission = &attempt.submission;
        let time = submission.time.filter(|_| uses_times);
        Rank {
            is_candidate: attempt.decision != Decision::Overridden,
            time: time.map(|time| time.timestamp),
            is_marked_late: submission.is_marked_late(),
            sequence: submission.sequence,
            line: self.corrections.owners.get(&attempt.id).map(|one| one.line),
        }
    }

    /// Returns an attempt's lateness before any extension, from the most reliable source.
    fn find_lateness(
        &self,
        attempt: &Attempt,
        corrections: &StudentCorrections,
        is_newest: bool,
    ) -> LateFinding {
        let submission = &attempt.submission;
        let for_file = self.corrections.days_late.get(&attempt.id);
        let for_student = corrections.days_late.as_ref().filter(|_| is_newest);
        if let Some(days) = for_file
            .into_iter()
            .chain(for_student)
            .max_by_key(|d| d.line)
        {
            return LateFinding::new(Lateness::Days(days.value), days.source());
        }
        if let Some(time) = submission.time
            && let Some(deadline) = &self.subjects.policy.deadline
        {
            let days = days_late(time.timestamp, deadline);
            return LateFinding::new(Lateness::Days(days), time.source);
        }
        let roster = self.subjects.class.roster;
        let status = roster.and_then(|r| r.students[attempt.claim.student].moodle_status.clone());
        // The status describes the last upload to Moodle. If that was on time, it says nothing
        // about a file that arrived in another way.
        let is_from_moodle = *submission.system == lms::MOODLE;
        let status = status.filter(|s| is_newest && (is_from_moodle || s.lateness.is_late()));
        let mark = submission.late_mark.clone();
        let best = if status.as_ref().is_some_and(|one| one.lateness.is_late()) {
            status
        } else {
            mark.or(status)
        };
        best.unwrap_or_else(|| {
            let source = match submission.time {
                Some(_) => "no deadline was given with --due",
                None if is_from_moodle => "the roster has no status from Moodle's worksheet",
                None if *submission.system == lms::AUTOLAB => {
                    "only Autolab's grade export (--roster) has times, for the latest submissions"
                }
                None => "the export has no time",
            };
            LateFinding::new(Lateness::Unknown, source)
        })
    }

    /// Decides which attempt counts. That is the newest one that the late policy accepts.
    fn choose_attempt(&self, record: &mut Record) -> Result<(), Question> {
        let is_candidate = |attempt: &&Attempt| attempt.decision == Decision::Undecided;
        let candidate_count = record.attempts.iter().filter(is_candidate).count();
        let candidates = &mut record.attempts[..candidate_count];
        if candidates.is_empty() {
            return Ok(());
        }
        self.check_ownership(candidates)?;

        let has_penalty = self.subjects.policy.has_penalty;
        let is_accepted = |one: &Attempt| !(has_penalty && one.late.lateness.is_too_late());
        let chosen = match candidates.iter().position(is_accepted) {
            Some(newest) => self.break_tie(candidates, newest)?,
            // The student earns nothing, but still gets feedback on the newest submission.
            None => 0,
        };
        for (index, attempt) in candidates.iter_mut().enumerate() {
            attempt.decision = if !is_accepted(attempt) {
                Decision::TooLate
            } else if index == chosen {
                Decision::Counts
            } else {
                Decision::Superseded
            };
        }

        let attempt = &mut candidates[chosen];
        if let Some(defect) = &attempt.submission.export_defect {
            attempt.decision = Decision::Undecided;
            return Err(Question {
                problem: format!("{} cannot be graded, because {defect}", attempt.file),
                fix: "Export the submissions again, and unpack the whole export.".to_string(),
            });
        }
        record.counted = Some(chosen);
        let is_excused = record.excused_by.is_some();
        if has_penalty && !is_excused && !matches!(attempt.late.lateness, Lateness::Days(_)) {
            attempt.decision = Decision::Undecided;
            let LateFinding { lateness, source } = &attempt.late;
            let fix = if chosen == 0 {
                ask_for_cell("student", &record.name, "a number", "days late")
            } else {
                ask_for_cell("file", &attempt.file, "a number", "days late")
            };
            return Err(Question {
                problem: format!("the submission is {lateness} ({source})"),
                fix,
            });
        }
        Ok(())
    }

    /// Fails if any of a student's `attempts` may be by another person.
    fn check_ownership(&self, attempts: &[Attempt]) -> Result<(), Question> {
        let newest = &attempts[0];
        if let Some(attempt) = attempts.iter().find(|attempt| !attempt.claim.is_certain) {
            let claims = self.claims[attempt.id].iter();
            let names = self.names(claims.filter(|claim| !claim.is_certain));
            return Err(Question {
                problem: format!("{} may be by {}", attempt.file, names.join(" or ")),
                fix: ask_for_owner(&attempt.file),
            });
        }
        let is_by_another_person = |other: &&Attempt| {
            other.claim.account != newest.claim.account && !self.have_same_code(newest, other)
        };
        match attempts.iter().find(is_by_another_person) {
            Some(other) => Err(Question {
                problem: format!("{} and {} are from two accounts", newest.file, other.file),
                fix: ask_for_owner(&newest.file),
            }),
            None => Ok(()),
        }
    }

    /// Chooses among the attempts that the export does not order relative to `attempts[first]`.
    /// Fails if they contain different solutions.
    fn break_tie(&self, attempts: &[Attempt], first: usize) -> Result<usize, Question> {
        let uses_times = all_have_times(attempts);
        let rank = |index: usize| self.rank(&attempts[index], uses_times);
        let mut tied: Vec<usize> = (first..attempts.len())
            .filter(|&index| rank(index) == rank(first))
            .collect();
        if tied.len() > 1 {
            // An archive without a solution, such as one with logs, does not compete.
            tied.retain(|&i| attempts[i].submission.read_solution(self.lab).is_some());
        }
        let [chosen, ref others @ ..] = tied[..] else {
            return Ok(first);
        };
        let attempt = &attempts[chosen];
        let mut others = others.iter().map(|&index| &attempts[index]);
        let Some(other) = others.find(|other| !self.have_same_code(attempt, other)) else {
            return Ok(chosen);
        };
        let owners = self.names(self.claims[attempt.id].iter());
        let assignment = format!("{}={}", attempt.file, owners.join(GROUP_SEPARATOR));
        Err(Question {
            problem: format!("either {} or {} may be newer", attempt.file, other.file),
            fix: format!("Choose one, as in --is {}", shell_quote(&assignment)),
        })
    }

    fn have_same_code(&self, a: &Attempt, b: &Attempt) -> bool {
        let solution = a.submission.read_solution(self.lab);
        solution.is_some() && solution == b.submission.read_solution(self.lab)
    }

    fn names<'c>(&self, claims: impl Iterator<Item = &'c Claim>) -> Vec<&str> {
        let members = &self.subjects.class.members;
        claims.map(|c| members[c.student].name.as_str()).collect()
    }
}

/// Orders a student's attempts. The greatest is the newest, and the fields are compared in order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    is_candidate: bool,
    time: Option<Timestamp>,
    is_marked_late: bool,
    sequence: i64,
    /// The line of the corrections that names the file, which breaks a tie.
    line: Option<usize>,
}

fn all_have_times(attempts: &[Attempt]) -> bool {
    attempts
        .iter()
        .filter(|attempt| attempt.decision != Decision::Overridden)
        .all(|attempt| attempt.submission.time.is_some())
}

fn apply_extension(
    late: LateFinding,
    extension: &Corrected<Extension>,
    submission: &Submission,
) -> LateFinding {
    let lateness = match (&extension.value, late.lateness, submission.time) {
        (_, Lateness::ON_TIME, _) | (Extension::Days(0), _, _) => return late,
        (Extension::Days(extra), Lateness::Days(days), _) => {
            Lateness::Days(days.saturating_sub(*extra))
        }
        (Extension::Until(deadline), _, Some(time)) => {
            Lateness::Days(days_late(time.timestamp, deadline))
        }
        _ => Lateness::Unknown,
    };
    let length = match &extension.value {
        Extension::Days(1) => "of 1 day".to_string(),
        Extension::Days(days) => format!("of {days} days"),
        Extension::Until(deadline) if submission.time.is_none() => format!(
            "to {}, which needs to be in days because the submission has no time,",
            format_time(deadline)
        ),
        Extension::Until(deadline) => format!("to {}", format_time(deadline)),
    };
    let source = format!(
        "{}, extension {length} in {}",
        late.source,
        extension.source()
    );
    LateFinding::new(lateness, source)
}

fn ask_for_owner(file: &str) -> String {
    let assignment = shell_quote(&format!("{file}=STUDENT"));
    format!("Pass --is {assignment} with the owner's name, or with `{NO_STUDENT}` to discard it.")
}

fn ask_for_cell(key_column: &str, key: &str, value: &str, column: &str) -> String {
    format!(
        "Add a line to {CORRECTIONS_FILE} with \"{key}\" under \"{key_column}\" and {value} under \
         \"{column}\"."
    )
}

fn shell_quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}
