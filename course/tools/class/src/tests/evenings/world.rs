//! An invented class, and its true grades. Nothing here uses the code under test.

use crate::ledger::attempt_rule::AttemptRule;
use crate::model::lms::{self, CourseSystem};
use rand::RngExt;
use rand::rngs::SmallRng;

pub const DEADLINE: &str = "2026-12-01 23:59";

/// The Unix time at which the deadline passes. All other times in this model are in seconds after
/// it.
pub const DEADLINE_UNIX_SECONDS: i64 = 1_796_169_600;

pub const HOUR: i64 = 60 * 60;
pub const DAY: i64 = 24 * HOUR;

const NAMES: [(&str, &str); 4] = [
    ("Anna", "Bell"),
    ("Ben", "Cole"),
    ("Cara", "Dunn"),
    ("Dev", "Eng"),
];

#[derive(Debug)]
pub struct Person {
    pub first: &'static str,
    pub last: &'static str,
    pub login: String,
    pub id: usize,
}

impl Person {
    pub fn name(&self) -> String {
        format!("{} {}", self.first, self.last)
    }

    pub fn email(&self) -> String {
        format!("{}@example.edu", self.login)
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub enum UploadKind {
    #[default]
    NewSolution,
    /// It has the same solution as the upload with this number.
    Repeat(usize),
    WriteUp,
}

/// The instructor's rules for the whole class.
#[derive(Clone, Copy, Debug, Default)]
pub struct Policy {
    pub percent_per_day: u32,
    pub max_days: u32,
    pub rule: Option<AttemptRule>,
    /// Whether lateness costs nothing here, because Autolab deducts points after the import.
    pub is_left_to_autolab: bool,
}

#[derive(Debug, Default)]
pub struct Upload {
    /// A unique number for the upload. A team's later uploads have higher numbers.
    pub number: usize,
    pub time: i64,
    pub points: u32,
    pub kind: UploadKind,
    /// The upload's name in the ledger, or `None` if its files are not in the submissions folder.
    pub file: Option<String>,
    /// The name that the upload had when it was last in the folder, if it ever was.
    pub downloaded_as: Option<String>,
    /// Whether any download has contained or mentioned the upload. Until then, the grader cannot
    /// know about it, so it does not affect the true grade.
    pub is_known_to_grader: bool,
    /// The number of days late, if the instructor has overridden it with a correction.
    pub days_late: Option<u32>,
    pub is_discarded: bool,
}

impl Upload {
    pub fn source(&self) -> String {
        match self.kind {
            UploadKind::Repeat(number) => format!("// upload {number}\n"),
            _ => format!("// upload {}\n", self.number),
        }
    }

    /// Returns the days late before any extension.
    pub fn days_late(&self) -> u32 {
        let by_time = (self.time + DAY).div_euclid(DAY).max(0);
        self.days_late.unwrap_or(by_time as u32)
    }
}

/// One student or a group, with the decisions that the instructor has made about them.
#[derive(Debug, Default)]
pub struct Team {
    pub members: Vec<Person>,
    /// The uploads of the whole term, oldest first.
    pub uploads: Vec<Upload>,
    pub chosen: Option<usize>,
    pub extension_days: u32,
    pub adjustment: Option<i32>,
    /// The uploads that the instructor knew of when making the adjustment.
    pub known_when_adjusted: Vec<usize>,
    pub is_excused: bool,
    pub policy: Policy,
}

impl Team {
    pub fn invent_class(system: &CourseSystem, rng: &mut SmallRng) -> Vec<Team> {
        let has_groups = [&lms::CANVAS, &lms::GRADESCOPE].contains(&system);
        let mut teams: Vec<Team> = Vec::new();
        for (index, (first, last)) in NAMES.into_iter().enumerate() {
            let person = Person {
                first,
                last,
                login: format!("{}{last}", &first[..1]).to_lowercase(),
                id: 5001 + index,
            };
            if has_groups && index == 3 && rng.random_bool(0.5) {
                teams[2].members.push(person);
                continue;
            }
            // The first student is early, so that no download is empty.
            let mut hour = rng.random_range(-48..if index == 0 { -1 } else { 60 });
            let mut uploads = Vec::new();
            for version in 0..rng.random_range(usize::from(index == 0)..5) {
                uploads.push(Upload {
                    number: 900_000 + 10 * index + version,
                    // Moodle's status needs hours as well as days to be exact.
                    time: (hour + i64::from(hour % 24 == 0)) * HOUR + 60 * rng.random_range(1..50),
                    points: rng.random_range(1..=10),
                    ..Upload::default()
                });
                hour += rng.random_range(2..70);
            }
            teams.push(Team {
                members: vec![person],
                uploads,
                ..Team::default()
            });
        }
        teams
    }

    /// Returns the uploads that can affect the grade, oldest first.
    pub fn candidates(&self) -> Vec<usize> {
        let is_candidate = |upload: &Upload| upload.is_known_to_grader && !upload.is_discarded;
        let indexes = 0..self.uploads.len();
        indexes
            .filter(|&i| is_candidate(&self.uploads[i]))
            .collect()
    }

    fn days_late(&self, index: usize) -> u32 {
        let days = self.uploads[index].days_late();
        days.saturating_sub(self.extension_days)
    }

    pub fn is_accepted(&self, index: usize) -> bool {
        self.policy.is_left_to_autolab || self.days_late(index) <= self.policy.max_days
    }

    pub fn adjust(&mut self, points: i32) {
        self.adjustment = Some(points);
        let indexes = 0..self.uploads.len();
        let known = indexes.filter(|&i| self.uploads[i].is_known_to_grader);
        self.known_when_adjusted = known.collect();
    }

    /// Returns an upload's points after the late penalty, in hundredths.
    fn hundredths(&self, index: usize) -> u32 {
        if self.policy.is_left_to_autolab {
            return self.uploads[index].points * 100;
        }
        let penalty = self.policy.percent_per_day * self.days_late(index);
        let kept_percent = 100_u32.saturating_sub(penalty) * u32::from(self.is_accepted(index));
        self.uploads[index].points * kept_percent
    }

    /// Returns the upload that earns the points.
    pub fn counted(&self) -> Option<usize> {
        let mut accepted = self.candidates();
        accepted.retain(|&index| self.is_accepted(index));
        let newest_first = accepted.into_iter().rev();
        let best = newest_first.clone().max_by_key(|&i| self.hundredths(i));
        self.chosen.or(match self.policy.rule {
            None | Some(AttemptRule::Latest) => newest_first.clone().next(),
            Some(AttemptRule::OnTime) => {
                let mut on_time = newest_first.clone().filter(|&i| self.days_late(i) == 0);
                let Some(last) = on_time.next() else {
                    return self.chosen.or(best);
                };
                // The first test is worth 4 points.
                if self.uploads[last].points >= 4 {
                    Some(last)
                } else {
                    let seen = newest_first
                        .filter(|&i| i == last || self.uploads[i].downloaded_as.is_some());
                    seen.max_by_key(|&i| self.hundredths(i))
                }
            }
            Some(AttemptRule::Best) => best,
        })
    }

    /// Returns whether a later upload lowers the grade although nobody decided that it should.
    pub fn is_lowered_without_decision(&self) -> bool {
        let Some(counted) = self.counted() else {
            return false;
        };
        let is_better = |&index: &usize| {
            self.uploads[index].downloaded_as.is_some()
                && self.grade_for(Some(index)) > self.grade_for(Some(counted))
        };
        self.policy.rule.is_none()
            && self.chosen.is_none()
            && self.candidates().iter().any(is_better)
    }

    /// Returns whether the adjustment was made for other uploads than the one that now counts.
    pub fn has_outdated_adjustment(&self) -> bool {
        let known = &self.known_when_adjusted;
        let changes_grade = |i| self.grade_for(Some(i)) != f64::from(self.hundredths(i)) / 100.0;
        let is_outdated = |index| !known.contains(&index) && changes_grade(index);
        !known.is_empty() && self.counted().is_some_and(is_outdated)
    }

    pub fn true_grade(&self) -> Option<f64> {
        if self.is_excused || self.candidates().is_empty() && self.adjustment.is_none() {
            return None;
        }
        Some(self.grade_for(self.counted()))
    }

    /// Returns the grade if this `upload` counts. A deduction can make several uploads give 0.
    fn grade_for(&self, upload: Option<usize>) -> f64 {
        let hundredths = upload.map_or(0, |index| self.hundredths(index));
        let hundredths = hundredths as i32 + 100 * self.adjustment.unwrap_or_default();
        f64::from(hundredths.max(0)) / 100.0
    }
}
