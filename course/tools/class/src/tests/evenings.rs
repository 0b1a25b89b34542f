//! Simulates random grading sessions, called evenings, with classes whose true grades are known.
//!
//! In an evening, the instructor lists the class, adds corrections and may grade. The instructor
//! then downloads again, may list, adds more corrections, and grades. Every run must give each
//! student the true grade or ask about that student. Once the instructor has answered the
//! questions, every grade must be the true one.
//!
//! `EVENINGS=10000` plays more of them, and `FIRST_EVENING=SEED` sets the first seed.

mod downloads;
mod instructor;
mod world;

use super::TestClass;
use crate::model::lms::COURSE_SYSTEMS;
use crate::results::folder::ResultsFolder;
use clap::Parser;
use downloads::Downloader;
use grade::Options;
use grade::lab::Lab;
use handin::Solution;
use instructor::Instructor;
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::ffi::OsString;
use std::{env, fs, thread};
use world::{DEADLINE, HOUR, Team};

/// The number of grading sessions to simulate by default, which is five for each course system.
const DEFAULT_SESSION_COUNT: u64 = 50;

/// How many times the simulated instructor may have to answer questions before every grade is
/// settled.
const MAX_ANSWER_ROUNDS: usize = 4;

/// Counts the runs of `grade folder`, the grades that they gave, and the questions that they asked
/// instead of giving a grade.
#[derive(Default, Debug)]
struct OutcomeCounts {
    runs: usize,
    grades: usize,
    questions: usize,
}

/// One simulated grading session, in which an instructor downloads, corrects and grades a class.
struct GradingSession<'a> {
    seed: u64,
    class: TestClass,
    teams: Vec<Team>,
    counts: &'a mut OutcomeCounts,
    /// The output of all runs, for a failure message.
    transcript: String,
}

impl Drop for GradingSession<'_> {
    fn drop(&mut self) {
        if thread::panicking() {
            let corrections = fs::read_to_string(self.class.path("results/corrections.csv"));
            let ledger = fs::read_to_string(self.class.path("results/ledger.csv"));
            println!("{}\n{:?}", self.transcript, self.teams);
            println!("{}\n{}", corrections.unwrap(), ledger.unwrap());
            println!("To repeat this: FIRST_EVENING={} EVENINGS=1", self.seed);
        }
    }
}

impl GradingSession<'_> {
    fn simulate(seed: u64, counts: &mut OutcomeCounts) {
        let mut rng = SmallRng::seed_from_u64(seed);
        let system = &COURSE_SYSTEMS[seed as usize % COURSE_SYSTEMS.len()];
        let mut session = GradingSession {
            seed,
            class: TestClass::new(""),
            teams: Team::invent_class(system, &mut rng),
            counts,
            transcript: String::new(),
        };
        let downloads = Downloader::new(system, &mut rng);
        let mut instructor = Instructor::new(rng.random(), downloads.hides_upload_order());

        let first_time = rng.random_range(0..120) * HOUR;
        downloads.fetch_files(&session.class, &mut session.teams, first_time);
        downloads.fetch_roster(&session.class, &mut session.teams, first_time);
        let mut args = vec!["--roster", "@roster.csv", "--late-rule", "--list"];
        args.extend(["--due", DEADLINE, "--time-zone", "UTC"]);
        let (output, _) = session.run(&args);
        session.store_test_results();
        if rng.random_bool(0.5) {
            instructor.answer(&session.class, &mut session.teams, &output);
            session.run(&["--list"]);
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
                session.run(&["--list"]);
            } else {
                session.grade();
            }
            instructor.write_corrections(&session.class, &mut session.teams);
        }
        for _ in 0..=MAX_ANSWER_ROUNDS {
            let output = session.grade();
            if !instructor.answer(&session.class, &mut session.teams, &output) {
                return;
            }
        }
        panic!("the answers did not settle the questions");
    }

    fn grader_args(&self) -> Vec<String> {
        let workspace = self.class.path("handins").with_file_name("");
        let workspace = workspace.to_str().unwrap();
        let args = [
            "--part",
            "2A",
            "--first-seed",
            "1",
            "--workspace",
            workspace,
        ];
        args.map(str::to_string).into()
    }

    /// Stores a result for every upload, so that no run starts the grader.
    fn store_test_results(&self) {
        let args: Vec<OsString> = self.grader_args().iter().map(OsString::from).collect();
        let options = Options::parse_from([OsString::new()].iter().chain(&args));
        let results = ResultsFolder {
            path: self.class.path("results"),
        };
        let runs = results.open_stored_results(&args, &options, &[]).unwrap();
        for upload in self.teams.iter().flat_map(|team| &team.uploads) {
            let solution = Solution {
                lab: Lab::Two,
                files: vec![(&Lab::Two.files()[0], upload.source())],
            };
            let log = format!("{{}}\n{{\"scores\":{{\"one\":{}}}}}\n", upload.points);
            runs.save_log(&solution, &log).unwrap();
        }
    }

    /// Returns the output of a run, and whether it succeeded.
    fn run(&mut self, args: &[&str]) -> (String, bool) {
        let grader_args = self.grader_args();
        let mut all = [&["--out", "@results"], args, &["--"]].concat();
        all.extend(grader_args.iter().map(String::as_str));
        let (output, result) = self.class.run_capturing_output(&all);
        self.transcript += &format!("$ {args:?}\n{output}{result:?}\n\n");
        assert!(!output.contains("Building"), "a stored result was not used");
        if let Err(error) = &result {
            assert!(error.contains("Corrections needed"), "{error}");
        }
        self.counts.runs += 1;
        (output, result.is_ok())
    }

    /// Grades the class, compares each grade with the truth, and returns the output.
    fn grade(&mut self) -> String {
        let (output, has_succeeded) = self.run(&[]);
        let mut rows = self.class.rows("grades.csv").into_iter();
        let mut scores = self.class.points().into_iter();
        let mut has_questions = false;
        for team in &self.teams {
            for member in &team.members {
                let points = scores.next().unwrap();
                let row = rows
                    .find(|row| row.concat().contains(&member.login))
                    .unwrap();
                assert_eq!(
                    row[self.grade_column(&row)],
                    points,
                    "{member:?} in grades.csv"
                );
                if instructor::find_question(&output, member).is_some() {
                    assert_eq!(points, "", "{member:?} has a question and a grade");
                    self.counts.questions += 1;
                    has_questions = true;
                } else {
                    let truth = team.true_grade().map(|grade| grade.to_string());
                    assert_eq!(points, truth.unwrap_or_default(), "{member:?}");
                    self.counts.grades += 1;
                }
            }
        }
        assert_eq!(has_succeeded, !has_questions);
        output
    }

    /// Returns the index of the grade in a `row` of the grade book. Moodle has a fixed column for
    /// it, and other grade books get a new last column.
    fn grade_column(&self, row: &[String]) -> usize {
        if row[0].starts_with("Participant") {
            downloads::MOODLE_GRADE_COLUMN
        } else {
            row.len() - 1
        }
    }
}

#[test]
fn every_run_ends_with_the_true_grades_or_with_a_question() {
    let read = |name, default| env::var(name).map_or(default, |text| text.parse().unwrap());
    let first_seed = read("FIRST_EVENING", 0);
    let count = read("EVENINGS", DEFAULT_SESSION_COUNT);
    let mut counts = OutcomeCounts::default();
    for seed in first_seed..first_seed + count {
        GradingSession::simulate(seed, &mut counts);
    }
    println!("{count} evenings: {counts:?}");
    // A program that always asked would never be wrong.
    if count >= DEFAULT_SESSION_COUNT {
        assert!(counts.questions * 4 < counts.grades, "{counts:?}");
    }
}
