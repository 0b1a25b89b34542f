//! Simulates random grading sessions, called evenings, with classes whose true grades are known.
//!
//! In an evening, the instructor lists the class, adds corrections and may grade. The instructor
//! then downloads again, may list, adds more corrections, and grades. Every run must give each
//! student the true grade or ask about that student. Once the instructor has answered the
//! questions, every grade must be the true one. Each offered answer is also pasted, and must give
//! the grade that it states.
//!
//! The settled grades must then survive a rerun after an update of the lab, another student's
//! upload, a repeated upload and a write-up. The file to import must have the same grades. If the
//! choice of attempts is broken on purpose, every grade that it lowers must be doubted.
//!
//! Each seed also plays an evening with [`incomplete_downloads`].
//!
//! By default, there is one evening for each course system. `EVENINGS=10000` plays more of them,
//! and `FIRST_EVENING=SEED` sets the first seed. Add `--release` for more than a few hundred.

pub mod downloads;
mod incomplete_downloads;
mod instructor;
pub mod world;

use super::printed_questions::parse_questions;
use super::{TestClass, format_log};
use crate::grader_args::parse_options;
use crate::ledger::attempt_rule::AttemptRule;
use crate::ledger::choice::sabotage;
use crate::model::lms::{self, COURSE_SYSTEMS, CourseSystem};
use crate::results::folder::ResultsFolder;
use crate::results::test_setup::TestSetup;
use clap::ValueEnum;
use downloads::Downloader;
use grade::lab::Lab;
use handin::Solution;
use instructor::Instructor;
use rand::rngs::SmallRng;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use std::collections::{BTreeMap, BTreeSet};
use std::{env, fs, thread};
use world::{DEADLINE, HOUR, Person, Policy, Team, Upload, UploadKind};

/// The points for the tests of Lab 2B, from which every total from 0 to 10 can be made.
const TEST_POINTS: &str = "4,3,2,1,0,0,0";

const FIRST_SEED: u64 = 7;

/// Totals are checked only if at least this many grading sessions ran, as they do in CI.
const MIN_SESSIONS_FOR_TOTALS: u64 = 60;

/// How many times the simulated instructor may have to answer questions before every grade is
/// settled.
const MAX_ANSWER_ROUNDS: usize = 6;

/// Counts the runs of `grade folder`, the grades that they gave, and the questions that they asked
/// instead of giving a grade.
#[derive(Default, Debug)]
struct OutcomeCounts {
    runs: usize,
    grades: usize,
    questions: usize,
    /// The grades that were checked to stay the same after the evening was settled.
    unchanged_grades: usize,
    /// The offered answers that were pasted and checked.
    answers: usize,
    /// The grades that a broken choice of attempts lowered, and that were withheld.
    caught_mistakes: usize,
    /// The grades that were compared with those of a new results folder.
    compared_with_new_folder: usize,
}

/// One simulated grading session, in which an instructor downloads, corrects and grades a class.
struct GradingSession<'a> {
    seed: u64,
    class: TestClass,
    teams: Vec<Team>,
    counts: &'a mut OutcomeCounts,
    /// The options after `--`.
    grader_args: String,
    /// The questions whose answers have been pasted, so that a repeated one is skipped.
    checked_questions: BTreeSet<String>,
}

impl Drop for GradingSession<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            let corrections = fs::read_to_string(self.class.path("results/corrections.csv"));
            let ledger = fs::read_to_string(self.class.path("results/ledger.csv"));
            println!("{:?}", self.teams);
            println!("{}\n{}", corrections.unwrap(), ledger.unwrap());
            // The transcript is printed last, and a failed check shows only the end of the output.
            let advice = format!("To repeat this: FIRST_EVENING={} EVENINGS=1", self.seed);
            self.class.transcript.borrow_mut().push_str(&advice);
        }
    }
}

impl<'a> GradingSession<'a> {
    /// Invents a class and its rules.
    fn new(
        seed: u64,
        system: &CourseSystem,
        counts: &'a mut OutcomeCounts,
        rng: &mut SmallRng,
    ) -> GradingSession<'a> {
        let mut session = GradingSession {
            seed,
            grader_args: format!("--part 2B --points {TEST_POINTS} --workspace @"),
            class: TestClass::new(""),
            teams: Team::invent_class(system, rng),
            counts,
            checked_questions: BTreeSet::new(),
        };
        let policy = Policy {
            percent_per_day: *[10, 10, 5, 40].choose(rng).unwrap(),
            max_days: *[3, 3, 0, 5].choose(rng).unwrap(),
            rule: AttemptRule::value_variants()
                .get(rng.random_range(0..6))
                .copied(),
            is_left_to_autolab: *system == lms::AUTOLAB,
        };
        for team in &mut session.teams {
            team.policy = policy;
        }
        session
    }

    /// Lists the class with all of its settings, and stores the results of all its solutions.
    fn create_results_folder(&mut self) {
        let policy = self.teams[0].policy;
        self.run(&format!(
            "--roster @roster.csv --list --late-percent {} --late-days {} --due '{DEADLINE}' \
             --time-zone UTC",
            policy.percent_per_day, policy.max_days
        ));
        self.store_test_results(self.teams.iter().flat_map(|team| &team.uploads));
    }

    fn simulate(seed: u64, counts: &'a mut OutcomeCounts) {
        let mut rng = SmallRng::seed_from_u64(seed);
        let system = course_system(seed);
        let mut session = GradingSession::new(seed, system, counts, &mut rng);
        let downloads = Downloader::new(system, &mut rng);
        let mut instructor = Instructor::new(rng.random(), downloads.hides_upload_order());

        let first_time = rng.random_range(0..120) * HOUR;
        downloads.fetch_files(&session.class, &mut session.teams, first_time);
        downloads.fetch_roster(&session.class, &mut session.teams, first_time);
        session.create_results_folder();
        if rng.random_bool(0.5) {
            let output = session.grade();
            instructor.answer(&session.class, &mut session.teams, &output);
            session.run("--list");
        }
        instructor.write_corrections(&session.class, &mut session.teams);
        if rng.random_bool(0.5) {
            session.grade();
        }

        // The instructor sometimes downloads only one of the two again.
        let second_time = first_time + rng.random_range(1..120) * HOUR;
        let omission = rng.random_range(0..4);
        if omission != 0 {
            downloads.fetch_files(&session.class, &mut session.teams, second_time);
        }
        if omission != 1 {
            downloads.fetch_roster(&session.class, &mut session.teams, second_time);
        }
        instructor.reconsider(&mut session.teams);
        if rng.random_bool(0.5) {
            if rng.random_bool(0.5) {
                session.run("--list");
            } else {
                session.grade();
            }
            instructor.write_corrections(&session.class, &mut session.teams);
        }
        let is_settled = (0..=MAX_ANSWER_ROUNDS).any(|_| {
            let output = session.grade();
            !instructor.answer(&session.class, &mut session.teams, &output)
        });
        assert!(is_settled, "the answers did not settle the questions");

        let grades = session.class.points();
        session.check_broken_choices_are_doubted();
        session.check_update_changes_nothing(grades);
        let complete_until = if omission < 2 {
            first_time
        } else {
            second_time
        };
        let times = [complete_until, second_time];
        session.check_uploads_change_only_their_grade(&downloads, times, &mut rng);
        session.check_imports();
    }

    /// Grades each student's uploads in turn, whatever the rules say. The grades of earlier runs
    /// and the confirmations are put aside, so that only the uploads can reveal the mistake.
    fn check_broken_choices_are_doubted(&mut self) {
        let names = ["corrections.csv", "journal.json", "given-grades.json"];
        let saved = names.map(|name| self.class.read_result(name));
        for position in 0..2 {
            self.class.write("results/given-grades.json", "{}");
            let mut lines = Vec::from_iter(saved[0].lines());
            lines.retain(|line| !line.ends_with("\","));
            self.class.write_corrections(lines.join("\n"));
            sabotage::POSITION.set(Some(position + self.seed as usize));
            let (output, _) = self.run("");
            sabotage::POSITION.set(None);
            let mut all_points = self.class.points().into_iter();
            for team in &self.teams {
                let is_too_low = |points: &str| {
                    let points = points.parse().ok();
                    points.is_some() && points < team.true_grade()
                };
                for member in &team.members {
                    assert!(!is_too_low(&all_points.next().unwrap()), "{member:?}");
                    let is_caught =
                        output.contains(&format!("{}: another upload earns", member.name()));
                    self.counts.caught_mistakes += usize::from(is_caught);
                }
            }
        }
        for (name, text) in names.iter().zip(saved) {
            self.class.write(&format!("results/{name}"), text);
        }
    }

    /// Runs again with other tests, another release and an option that affects no student.
    fn check_update_changes_nothing(&mut self, before: Vec<String>) {
        self.class.write("raft/tests/test_test.rs", "// changed");
        self.class.write(".release", "newer");
        self.grader_args += " --broken 50";
        let (_, has_succeeded) = self.run("");
        assert!(has_succeeded);
        assert_eq!(self.class.points(), before);
        self.counts.unchanged_grades += before.len();
    }

    /// Lets some teams upload again after `now`, and checks the grades of all that sent nothing
    /// new. The files and the roster were both downloaded at `complete_until`.
    fn check_uploads_change_only_their_grade(
        &mut self,
        downloads: &Downloader,
        [complete_until, now]: [i64; 2],
        rng: &mut SmallRng,
    ) {
        let mut before = self.class.points().into_iter();
        let mut expected = Vec::new();
        for (number, team) in (950_000..).zip(&mut self.teams) {
            team.uploads.retain(|upload| upload.time <= now);
            let last = team.uploads.last();
            let mut kinds = vec![None, Some(UploadKind::NewSolution)];
            let can_count = |last: &&Upload| last.downloaded_as.is_some() && !last.is_discarded;
            if let Some(last) = last.filter(can_count) {
                kinds.push(Some(UploadKind::WriteUp));
                kinds.extend(
                    (!downloads.hides_repeats()).then_some(Some(UploadKind::Repeat(last.number))),
                );
            }
            let kind = *kinds.choose(rng).unwrap();
            let has_news = kind == Some(UploadKind::NewSolution)
                || last.is_some_and(|last| last.time > complete_until);
            for _ in &team.members {
                expected.push(before.next().filter(|_| !has_news));
            }
            team.uploads.extend(kind.map(|kind| Upload {
                number,
                time: now + HOUR + 60,
                points: rng.random_range(1..=10),
                kind,
                ..Upload::default()
            }));
        }
        let uploads = self.teams.iter().flat_map(|team| &team.uploads);
        self.store_test_results(uploads.filter(|upload| upload.time > now));
        downloads.fetch_files(&self.class, &mut self.teams, now + 2 * HOUR);
        downloads.fetch_roster(&self.class, &mut self.teams, now + 2 * HOUR);
        self.run("");
        for (points, expected) in self.class.points().into_iter().zip(expected) {
            if let Some(expected) = expected {
                assert_eq!(points, expected);
                self.counts.unchanged_grades += 1;
            }
        }
    }

    /// Checks that the only file to import has exactly the current grades.
    fn check_imports(&self) {
        // Autolab's file has scores for problems instead, which the tests in `autolab` cover.
        if self.class.read("roster.csv").starts_with("Submission") {
            return;
        }
        let people: Vec<&Person> = self.teams.iter().flat_map(|team| &team.members).collect();
        let mut grade_book = BTreeMap::new();
        let imports = self.class.imports();
        assert!(imports.len() <= 1);
        for row in imports
            .iter()
            .flat_map(|name| self.class.rows(&format!("imports/{name}")))
        {
            let person = people.iter().find(|one| row.contains(&one.email()));
            grade_book.insert(person.unwrap().id, row[grade_column(&row)].clone());
        }
        for (person, points) in people.iter().zip(self.class.points()) {
            assert_eq!(grade_book.remove(&person.id).unwrap_or_default(), points);
        }
    }

    /// Stores a result for each of the `uploads`, so that no run starts the grader.
    fn store_test_results<'u>(&self, uploads: impl Iterator<Item = &'u Upload>) {
        let args = self.class.split_words(&self.grader_args);
        let options = parse_options(&args)
            .unwrap()
            .with_rubric(crate::course::rubric());
        let results = ResultsFolder {
            path: self.class.path("results"),
        };
        let setup = TestSetup::new();
        if !results.path.join("options").exists() {
            setup.save(&results, &args, FIRST_SEED).unwrap();
        }
        let stored = setup.open_stored_results(&results, &options, FIRST_SEED, false);
        let stored = stored.unwrap();
        for upload in uploads.filter(|upload| upload.kind == UploadKind::NewSolution) {
            let solution = Solution {
                lab: Lab::Two,
                files: vec![(&Lab::Two.files()[0], upload.source())],
            };
            let mut remaining = f64::from(upload.points);
            let mut scores = Vec::new();
            for (test, points) in options.selected_tests().unwrap() {
                let score = if points <= remaining { points } else { 0.0 };
                remaining -= score;
                scores.push((test.problem, score));
            }
            let log = format_log(&scores);
            stored.add_run(&solution, &stored.plan.stages, log).unwrap();
        }
    }

    /// Returns the output of a run, and whether it succeeded.
    fn run(&mut self, args: &str) -> (String, bool) {
        let rule = self.teams[0].policy.rule;
        let rule = rule.map_or(String::new(), |rule| format!("--attempt={rule}"));
        let all = format!("--out @results {args} {rule} -- {}", self.grader_args);
        let (output, result) = self.class.run_capturing_output(&all);
        assert!(!output.contains("Building"), "a stored result was not used");
        // An adjustment can raise a grade above Moodle's maximum, which is no question.
        let error = result.err().filter(|error| !error.contains("--full-marks"));
        if let Some(error) = &error {
            assert!(error.contains("Corrections needed"), "{error}");
        }
        self.counts.runs += 1;
        (output, error.is_none())
    }

    /// Grades the class, compares each grade with the truth, and returns the output.
    fn grade(&mut self) -> String {
        let (output, has_succeeded) = self.run("");
        let mut rows = self.class.rows("grades.csv").into_iter();
        let mut scores = self.class.rows("scores.csv").into_iter();
        let mut has_questions = false;
        for team in &self.teams {
            for member in &team.members {
                let score_row = scores.next().unwrap();
                let points = &score_row[1];
                let row = rows.find(|row| row.contains(&member.email())).unwrap();
                assert_eq!(row[grade_column(&row)], *points, "{member:?} in grades.csv");
                if score_row.last().unwrap().starts_with("needs a correction") {
                    assert_eq!(points, "", "{member:?} has a question and a grade");
                    self.counts.questions += 1;
                    // The review must accept a correct choice among downloaded uploads.
                    let reason = score_row.last().unwrap();
                    assert!(!reason.contains(" earns more"), "{reason}");
                    has_questions = true;
                } else {
                    let truth = team.true_grade().map(|grade| grade.to_string());
                    assert_eq!(*points, truth.unwrap_or_default(), "{member:?}");
                    let is_wrong =
                        team.is_lowered_without_decision() || team.has_outdated_adjustment();
                    assert!(team.is_excused || !is_wrong, "{member:?} needs a question");
                    self.counts.grades += 1;
                }
            }
        }
        assert_eq!(has_succeeded, !has_questions);
        let mut questions = parse_questions(&output);
        questions.retain(|question| self.checked_questions.insert(format!("{question:?}")));
        self.counts.answers += self.class.check_answers(&output, &questions);
        output
    }
}

fn course_system(seed: u64) -> &'static CourseSystem {
    &COURSE_SYSTEMS[seed as usize % COURSE_SYSTEMS.len()]
}

/// Returns the index of the grade in a `row` of the grade book. In Moodle's, a time follows it.
fn grade_column(row: &[String]) -> usize {
    row.len() - 1 - usize::from(row[0].starts_with("Participant"))
}

/// Plays an evening for each seed that the environment selects. Returns their number and outcomes.
fn play_evenings(play: impl Fn(u64, &mut OutcomeCounts)) -> (u64, OutcomeCounts) {
    let read = |name, default| env::var(name).map_or(default, |text| text.parse().unwrap());
    let first_seed = read("FIRST_EVENING", 0);
    let count = read("EVENINGS", COURSE_SYSTEMS.len() as u64);
    let mut counts = OutcomeCounts::default();
    for seed in first_seed..first_seed + count {
        play(seed, &mut counts);
    }
    println!("{count} evenings: {counts:?}");
    (count, counts)
}

#[test]
fn every_run_ends_with_the_true_grades_or_with_a_question() {
    let (count, counts) = play_evenings(|seed, counts| GradingSession::simulate(seed, counts));
    // A program that always asked would never be wrong.
    if count >= MIN_SESSIONS_FOR_TOTALS {
        assert!(counts.questions * 4 < counts.grades, "{counts:?}");
        assert!(counts.answers > counts.questions, "{counts:?}");
        assert!(counts.caught_mistakes > 0, "{counts:?}");
    }
}
