//! An instructor who makes random decisions, writes them down, and answers questions truthfully.

use super::world::{Person, Team, Upload};
use crate::ledger::attempt_rule::AttemptRule;
use crate::tables::reader::parse_table;
use crate::tests::printed_questions::parse_questions;
use crate::tests::{FILE_COLUMN, STUDENT_COLUMN, TestClass};
use clap::ValueEnum;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};

const DECISION_COLUMN: usize = 7;

pub struct Instructor {
    rng: SmallRng,
    /// Whether corrections must name a file. This is needed if the export does not show which of a
    /// student's uploads is the newest.
    must_name_files: bool,
    /// The uploads that the instructor has seen, by their numbers.
    seen: Vec<usize>,
}

impl Instructor {
    pub fn new(seed: u64, must_name_files: bool) -> Instructor {
        Instructor {
            rng: SmallRng::seed_from_u64(seed),
            must_name_files,
            seen: Vec::new(),
        }
    }

    /// Makes up to two random decisions about each team, and writes them to `corrections.csv`. The
    /// decisions concern only uploads that the last run listed.
    pub fn write_corrections(&mut self, class: &TestClass, teams: &mut [Team]) {
        for team in teams {
            for _ in 0..self.rng.random_range(0..3) {
                self.decide(class, team);
            }
            let revealed = team
                .uploads
                .iter()
                .filter(|upload| upload.is_known_to_grader);
            self.seen.extend(revealed.map(|upload| upload.number));
        }
    }

    fn decide(&mut self, class: &TestClass, team: &mut Team) {
        let names: Vec<String> = team.members.iter().map(Person::name).collect();
        let names = names.join(" + ");
        let student = ("student", names.as_str());
        let candidates = team.candidates();
        let mut present = candidates.clone();
        present.retain(|&index| team.uploads[index].file.is_some());
        let index = present.choose(&mut self.rng).copied();
        let file = index.and_then(|index| team.uploads[index].file.clone());
        let file = ("file", file.as_deref().unwrap_or_default());
        let uses_short_form = self.rng.random_bool(0.5);
        match (self.rng.random_range(0..12), index) {
            (0..=2, Some(index)) => {
                // Making an upload later than it was could turn a choice into a contradiction.
                let limit = if team.chosen == Some(index) {
                    team.policy.max_days + 1
                } else {
                    6
                };
                let days = self.rng.random_range(0..limit);
                team.uploads[index].days_late = Some(days);
                let days = days.to_string();
                let days = ("days late", days.as_str());
                let is_newest = candidates.last() == Some(&index);
                if is_newest && team.chosen.is_none() && !self.must_name_files {
                    class.append_correction(&[student, days]);
                } else if uses_short_form {
                    class.append_correction(&[file, days]);
                } else {
                    class.append_correction(&[student, file, days]);
                }
            }
            (3..=4, Some(index)) if team.is_accepted(index) => {
                if uses_short_form && team.chosen.is_none() {
                    class.append_correction(&[student, file]);
                    team.chosen = Some(index);
                } else {
                    choose(class, team, index);
                }
            }
            (5, Some(index)) if team.chosen.is_none() => {
                team.uploads[index].is_discarded = true;
                if uses_short_form {
                    class.append_correction(&[("student", "nobody"), file]);
                } else {
                    class.append_correction(&[file, ("counts", "no")]);
                }
            }
            (6..=8, _) if team.extension_days == 0 => {
                team.extension_days = self.rng.random_range(1..4);
                let day = 1 + team.extension_days;
                let spellings = [
                    team.extension_days.to_string(),
                    format!("2026-12-0{day}"),
                    format!("12/{day}/2026"),
                    format!("0{day}.12.26"),
                    format!("{day}-Dec-26"),
                ];
                let extension = spellings.choose(&mut self.rng).unwrap();
                class.append_correction(&[student, ("extension", extension)]);
            }
            (9..=10, _) => {
                let points = self.rng.random_range(-3..4);
                team.adjust(points);
                class.append_correction(&[student, ("adjustment", &points.to_string())]);
            }
            (11, _) => {
                team.is_excused = true;
                class.append_correction(&[student, ("excused", "yes"), ("notes", "Ill")]);
            }
            _ => {}
        }
    }

    /// For some teams, decides to grade a new upload instead of the one that was chosen earlier,
    /// but writes no correction. The grader can learn of the new choice only by asking a question.
    pub fn reconsider(&mut self, teams: &mut [Team]) {
        for team in teams.iter_mut().filter(|team| team.chosen.is_some()) {
            let mut new = team.candidates();
            new.retain(|&i| team.is_accepted(i) && !self.seen.contains(&team.uploads[i].number));
            // A question about the chosen upload's lateness would not reveal the new choice.
            if let Some(&index) = new.last()
                && self.rng.random_bool(0.5)
            {
                team.chosen = Some(index);
            }
        }
    }

    /// Answers the questions in `output`. Returns whether there were any.
    pub fn answer(&mut self, class: &TestClass, teams: &mut [Team], output: &str) -> bool {
        let questions = parse_questions(output);
        if output.contains("pass --attempt") {
            let rule = AttemptRule::value_variants().choose(&mut self.rng).copied();
            for team in teams.iter_mut() {
                team.policy.rule = rule;
            }
            return true;
        }
        for question in &questions {
            let is_asked = |person: &Person| question.heading.starts_with(&person.name());
            let team = teams
                .iter_mut()
                .find(|team| team.members.iter().any(is_asked))
                .unwrap();
            let first = &question.answers[0];
            let table = parse_table(first.lines.trim().as_bytes(), |_| 0).unwrap();
            let cells = Vec::from_iter(table.rows[0].iter().map(String::as_str));
            // The first answer's cells show what the question is about.
            match cells[..] {
                ["", _, _, _, _, _, _, "yes" | "no", ..] => answer_which_upload_counts(class, team),
                ["", file, ..] => {
                    // The ledger names a folder if it has only one upload.
                    let mut uploads = team.uploads.iter();
                    let is_named = |own: &String| own.starts_with(file);
                    let is_present = |one: &&Upload| one.file.as_ref().is_some_and(is_named);
                    let old_name = file.split("@replaced").next().unwrap();
                    let is_gone = |one: &&Upload| {
                        let name = one.downloaded_as.as_ref().filter(|_| one.file.is_none());
                        name.is_some_and(|name| name.starts_with(old_name))
                    };
                    let upload = uploads.clone().find(is_present).or(uploads.find(is_gone));
                    let days = upload.unwrap().days_late().to_string();
                    class.append_correction(&[("file", file), ("days late", &days)]);
                }
                [name, _, _, "", _, "", .., confirmed, _] if !confirmed.is_empty() => {
                    class.confirm(name, confirmed);
                }
                [name, _, _, "", _, adjustment, ..] => {
                    class.append_correction(&[("student", name), ("adjustment", adjustment)]);
                    team.adjust(team.adjustment.unwrap());
                }
                [name, ..] => {
                    let days = team.extension_days.to_string();
                    class.append_correction(&[("student", name), ("extension", &days)]);
                }
                [] => panic!("{question:?}"),
            }
        }
        !questions.is_empty()
    }
}

fn choose(class: &TestClass, team: &mut Team, index: usize) {
    let file = team.uploads[index].file.as_deref().unwrap();
    class.append_correction(&[("file", file), ("counts", "yes")]);
    team.chosen = Some(index);
}

/// Answers a question about which of a team's uploads to grade. If the right upload's files are
/// gone, the instructor discards all missing uploads and chooses among the rest.
fn answer_which_upload_counts(class: &TestClass, team: &mut Team) {
    if let Some(index) = team.counted().filter(|&i| team.uploads[i].file.is_some()) {
        return choose(class, team, index);
    }
    let name = team.members[0].name();
    for row in class.rows("ledger.csv") {
        if row[STUDENT_COLUMN] == name && row[DECISION_COLUMN].contains("missing") {
            class.append_correction(&[("file", &row[FILE_COLUMN]), ("counts", "no")]);
        }
    }
    team.chosen = None;
    for upload in team.uploads.iter_mut().filter(|one| one.is_known_to_grader) {
        match &upload.file {
            Some(file) => {
                let days = upload.days_late().to_string();
                class.append_correction(&[("file", file), ("days late", &days)]);
            }
            None => upload.is_discarded = true,
        }
    }
    if let Some(index) = team.counted() {
        choose(class, team, index);
    }
}
