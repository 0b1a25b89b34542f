//! An invented class, and its true grades. Nothing here uses the code under test.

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

#[derive(Debug, Default)]
pub struct Upload {
    /// A unique number for the upload. A team's later uploads have higher numbers.
    pub number: usize,
    pub time: i64,
    pub points: u32,
    /// The upload's name in the ledger, or `None` if its files are not in the submissions folder.
    pub file: Option<String>,
    /// Whether any download has contained or mentioned the upload. Until then, the grader cannot
    /// know about it, so it does not affect the true grade.
    pub is_known_to_grader: bool,
    /// The number of days late, if the instructor has overridden it with a correction.
    pub days_late: Option<u32>,
    pub is_discarded: bool,
}

impl Upload {
    pub fn source(&self) -> String {
        format!("// upload {}\n", self.number)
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
    pub is_excused: bool,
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
        self.days_late(index) <= 3
    }

    /// Returns the upload that earns the points.
    pub fn counted(&self) -> Option<usize> {
        let mut newest_first = self.candidates().into_iter().rev();
        self.chosen.or(newest_first.find(|&i| self.is_accepted(i)))
    }

    pub fn true_grade(&self) -> Option<f64> {
        if self.is_excused || self.candidates().is_empty() && self.adjustment.is_none() {
            return None;
        }
        let counted = self.counted().filter(|&index| self.is_accepted(index));
        let tenths = counted.map_or(0, |i| self.uploads[i].points * (10 - self.days_late(i)));
        let tenths = tenths as i32 + 10 * self.adjustment.unwrap_or_default();
        Some(f64::from(tenths.max(0)) / 10.0)
    }
}
