//! Evenings whose first downloads lack the repositories' history or the uploads' times.
//!
//! A grade must not depend on what an earlier run did not know. So if the last download has every
//! upload and every fact of the earlier ones, the grades must equal those of a new results folder
//! with the same corrections.

use super::downloads::Downloader;
use super::world::{HOUR, Team};
use super::{GradingSession, OutcomeCounts, course_system, play_evenings};
use crate::model::lms::{self, CourseSystem};
use crate::model::submission::{file_name, list_folder};
use crate::tables::reader::Row;
use crate::tests::{FILE_COLUMN, STUDENT_COLUMN};
use rand::rngs::SmallRng;
use rand::{RngExt, SeedableRng};
use std::fs;
use std::path::Path;

impl<'a> GradingSession<'a> {
    fn simulate_incomplete_downloads(seed: u64, counts: &'a mut OutcomeCounts) {
        let mut rng = SmallRng::seed_from_u64(seed);
        // Repositories can lack the most, so they get half of the evenings.
        let system = match seed % 2 {
            0 => &lms::GITHUB_CLASSROOM,
            _ => course_system(seed / 2),
        };
        let mut session = GradingSession::new(seed, system, counts, &mut rng);
        let downloads = Downloader::thorough(system, &mut rng);
        let last_time = rng.random_range(60..240) * HOUR;
        let mut time = rng.random_range(0..60) * HOUR;
        for evening in 0..rng.random_range(1..=2) {
            session.download(&downloads, time);
            session.remove_facts(system, rng.random());
            if evening == 0 {
                session.create_results_folder();
                session.correct_students(time, last_time, &mut rng);
            }
            session.run(if rng.random() { "--list" } else { "" });
            time = rng.random_range(time / HOUR..=last_time / HOUR) * HOUR;
        }
        session.download(&downloads, last_time);
        if rng.random() {
            session.run("--list");
        }
        session.run("");
        session.compare_with_new_folder();
    }

    fn download(&mut self, downloads: &Downloader, time: i64) {
        downloads.fetch_files(&self.class, &mut self.teams, time);
        downloads.fetch_roster(&self.class, &mut self.teams, time);
    }

    /// Removes what the download says about the uploads' times. `keeps_outline` chooses the milder
    /// of two ways, such as a shallow clone instead of a ZIP download.
    fn remove_facts(&self, system: &CourseSystem, keeps_outline: bool) {
        let handins = self.class.path("handins");
        match system.name {
            "Autolab" | "Moodle" => self.write_roster_without_times(),
            "Blackboard" => {
                let mut receipts = list_folder(&handins).unwrap();
                receipts.retain(|path| file_name(path).ends_with(".txt"));
                for receipt in receipts {
                    fs::remove_file(receipt).unwrap();
                }
            }
            "GitHub Classroom" => {
                for clone in list_folder(&handins.join("lab2-submissions")).unwrap() {
                    remove_history(&clone.join(".git"), keeps_outline);
                }
            }
            "Gradescope" => {
                let path = handins.join("submission_metadata.yml");
                remove_text(&path, ":created_at:", keeps_outline);
            }
            "Submitty" => {
                for student in list_folder(&handins).unwrap() {
                    let path = student.join("user_assignment_settings.json");
                    remove_text(&path, "time", keeps_outline);
                }
            }
            "Collected by hand" => {
                // The instructor has not sorted the late files out yet.
                let late = handins.join("late");
                for path in list_folder(&late).unwrap() {
                    let unsorted = handins.join(file_name(&path));
                    if !unsorted.exists() {
                        fs::rename(path, unsorted).unwrap();
                    }
                }
                fs::remove_dir_all(late).unwrap();
            }
            // These systems put all that they know into the files' names.
            _ => {}
        }
    }

    fn write_roster_without_times(&self) {
        let mut roster = "Name,Email\n".to_string();
        for person in self.teams.iter().flat_map(|team| &team.members) {
            roster += &format!("{},{}\n", person.name(), person.email());
        }
        self.class.write("roster.csv", roster);
    }

    /// Writes a random correction for each team. Some are about the upload that the ledger lists
    /// `now`, so a team gets those only if it uploads nothing more until `last_time`.
    fn correct_students(&self, now: i64, last_time: i64, rng: &mut SmallRng) {
        for team in &self.teams {
            let names = Vec::from_iter(team.members.iter().map(|person| person.name()));
            let student = ("student", &*names.join(" + "));
            let count_until = |time| team.uploads.iter().filter(|one| one.time <= time).count();
            let is_listed =
                |row: &Row| row[STUDENT_COLUMN] == names[0] && !row[FILE_COLUMN].is_empty();
            let is_final = count_until(now) == 1
                && count_until(last_time) == 1
                && self.class.rows("ledger.csv").iter().any(is_listed);
            let number = rng.random_range(1..3).to_string();
            let column = match rng.random_range(0..5) {
                0 => "extension",
                1 if is_final => "days late",
                2 if is_final => "adjustment",
                _ => continue,
            };
            self.class.append_correction(&[student, (column, &number)]);
        }
    }

    fn compare_with_new_folder(&mut self) {
        let mut old_points = self.class.points().into_iter();
        let old_ledger = self.class.read_result("ledger.csv");
        let corrections = self.class.read_result("corrections.csv");
        fs::remove_dir_all(self.class.path("results")).unwrap();
        self.class.write_corrections(corrections);
        self.create_results_folder();
        self.run("");
        let mut new_points = self.class.points().into_iter();
        for team in &self.teams {
            for person in &team.members {
                let old = old_points.next();
                let new = new_points.next();
                if has_every_upload(team) {
                    assert_eq!(old, new, "{person:?} in the old folder:\n{old_ledger}");
                    self.counts.compared_with_new_folder += 1;
                }
            }
        }
    }
}

/// Returns whether the last download has every upload of `team` that an earlier one had.
fn has_every_upload(team: &Team) -> bool {
    let mut uploads = team.uploads.iter();
    uploads.all(|one| one.file.is_some() || one.downloaded_as.is_none())
}

/// Leaves only the last commit in `git_dir` if `is_shallow`, and otherwise deletes it.
fn remove_history(git_dir: &Path, is_shallow: bool) {
    if is_shallow {
        fs::copy(git_dir.join("refs/heads/main"), git_dir.join("shallow")).unwrap();
    } else {
        fs::remove_dir_all(git_dir).unwrap();
    }
}

/// Makes the `key` in a file of metadata unrecognizable, or deletes the file unless `keeps_file`.
fn remove_text(path: &Path, key: &str, keeps_file: bool) {
    if keeps_file {
        let text = fs::read_to_string(path).unwrap();
        fs::write(path, text.replace(key, &key.to_uppercase())).unwrap();
    } else {
        fs::remove_file(path).unwrap();
    }
}

#[test]
fn grades_do_not_depend_on_what_an_earlier_run_did_not_know() {
    let (count, counts) =
        play_evenings(|seed, counts| GradingSession::simulate_incomplete_downloads(seed, counts));
    assert!(
        counts.compared_with_new_folder as u64 >= count,
        "{counts:?}"
    );
}
