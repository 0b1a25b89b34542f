//! Renders a class as each course system exports it at a given time.

use super::world::{DAY, DEADLINE_UNIX_SECONDS, HOUR, Person, Team, Upload, UploadKind};
use crate::course::tests_of;
use crate::model::lms::{self, CourseSystem};
use crate::tests::{TestClass, pack, pack_raft_source};
use grade::lab::LabPart;
use jiff::Timestamp;
use rand::RngExt;
use rand::rngs::SmallRng;
use serde_json::json;
use std::fs;

/// Simulates how an instructor downloads the submissions and the roster from one course system.
pub struct Downloader {
    system: &'static CourseSystem,
    /// Whether the export has all attempts, if the system offers the choice.
    has_all_attempts: bool,
    /// Whether a download is unpacked over the previous one.
    unpacks_over_previous_download: bool,
    /// Whether students upload `raft.rs` instead of an archive.
    has_loose_files: bool,
}

impl Downloader {
    pub fn new(system: &'static CourseSystem, rng: &mut SmallRng) -> Downloader {
        Downloader {
            system,
            has_all_attempts: rng.random(),
            unpacks_over_previous_download: rng.random(),
            has_loose_files: rng.random(),
        }
    }

    /// Returns a downloader that gets all attempts if it can, and starts with an empty folder.
    pub fn thorough(system: &'static CourseSystem, rng: &mut SmallRng) -> Downloader {
        Downloader {
            has_all_attempts: true,
            unpacks_over_previous_download: false,
            ..Downloader::new(system, rng)
        }
    }

    /// Returns whether the export can have several uploads of a student in an unknown order.
    pub fn hides_upload_order(&self) -> bool {
        *self.system == lms::MOODLE && self.has_all_attempts
    }

    /// Returns whether the export shows a repeated file only as a new time in the roster. That
    /// looks the same as a download that lacks the student's last upload.
    pub fn hides_repeats(&self) -> bool {
        *self.system == lms::MOODLE && !self.has_all_attempts
    }

    pub fn fetch_files(&self, class: &TestClass, teams: &mut [Team], now: i64) {
        let folder = class.path("handins");
        if !self.unpacks_over_previous_download && folder.exists() {
            fs::remove_dir_all(&folder).unwrap();
            for upload in teams.iter_mut().flat_map(|team| &mut team.uploads) {
                upload.file = None;
            }
        }
        if *self.system == lms::COLLECTED_BY_HAND {
            fs::create_dir_all(folder.join("late")).unwrap();
        }
        let mut metadata = String::new();
        for team in teams {
            let count = team.uploads.iter().filter(|one| one.time <= now).count();
            if count == 0 {
                continue;
            }
            if *self.system == lms::GITHUB_CLASSROOM {
                write_clone(class, team, count, now);
                continue;
            }
            for index in 0..count {
                if self.contains(team, index, count) {
                    let file = self.write_upload(class, team, index);
                    for upload in &mut team.uploads {
                        upload.file.take_if(|other| *other == file);
                    }
                    team.uploads[index].downloaded_as = Some(file.clone());
                    team.uploads[index].file = Some(file);
                    team.uploads[index].is_known_to_grader = true;
                } else if [&lms::AUTOLAB, &lms::GRADESCOPE, &lms::SUBMITTY].contains(&self.system) {
                    team.uploads[index].is_known_to_grader = true;
                }
            }
            if *self.system == lms::GRADESCOPE {
                metadata += &describe_for_gradescope(team, count);
            } else if *self.system == lms::SUBMITTY {
                write_submitty_settings(class, team, count);
            }
        }
        if !metadata.is_empty() {
            // Metadata that is unpacked over older submissions would not describe them.
            let path = class.path("handins/submission_metadata.yml");
            let old = fs::read_to_string(&path).unwrap_or_default();
            let entries = old.split_inclusive("\n\n");
            let is_gone = |entry: &&str| !metadata.contains(entry.lines().next().unwrap());
            let kept: String = entries.filter(is_gone).collect();
            fs::write(path, kept + &metadata).unwrap();
        }
    }

    /// Returns whether the export includes the files of the team's upload `index`, at a time when
    /// the team has made `count` uploads.
    fn contains(&self, team: &Team, index: usize, count: usize) -> bool {
        let is_late = |index: usize| team.uploads[index].time > 0;
        index + 1 == count
            || match self.system.name {
                "Canvas" | "Gradescope" => false,
                "ILIAS" => true,
                "Collected by hand" => !is_late(index) && is_late(index + 1),
                _ => self.has_all_attempts,
            }
    }

    /// Writes an upload, and returns its name in the ledger.
    fn write_upload(&self, class: &TestClass, team: &Team, index: usize) -> String {
        let upload = &team.uploads[index];
        let person = &team.members[index % team.members.len()];
        let Person {
            first,
            last,
            login,
            id,
        } = person;
        let number = upload.number;
        let version = index + 1;
        let is_late = upload.time > 0;
        let is_by_hand = *self.system == lms::COLLECTED_BY_HAND;
        let (stem, extension, content) = if upload.kind == UploadKind::WriteUp {
            ("write-up", "pdf", pack(&[("write-up.pdf", "%PDF")]))
        } else if self.has_loose_files && !is_by_hand {
            ("raft", "rs", upload.source().into_bytes())
        } else {
            ("lab2-handin", "tar", pack_raft_source(&upload.source()))
        };
        let name = format!("{stem}.{extension}");
        let copy_name = |number: usize| format!("{stem} ({number}).{extension}");
        let write = |path: String| {
            class.write(&format!("handins/{path}"), &content);
            path
        };
        let write_in = |folder: String| {
            write(format!("{folder}/{name}"));
            folder
        };
        match self.system.name {
            "Autolab" => write(format!("{}_{version}_{name}", person.email())),
            "Blackboard" => {
                let time = format_time(upload, "%Y-%m-%d-%H-%M-%S");
                let prefix = format!("Lab 2_{login}_attempt_{time}");
                let receipt = format!("Name: {first} {last} ({login})\n\tFilename: {name}\n");
                class.write(&format!("handins/{prefix}.txt"), receipt);
                write(format!("{prefix}_{name}"))
            }
            "Brightspace" => {
                class.write("handins/index.html", "");
                let time = format_time(upload, "%b %-d, %Y %-I%M %p");
                write_in(format!("{id}-77 - {first} {last} - {time}"))
            }
            "Canvas" => {
                let author = match team.members.len() {
                    1 => format!("{last}{first}").to_lowercase(),
                    _ => "team1".to_string(),
                };
                let author = author.replace(|c: char| !c.is_alphanumeric(), "");
                let mark = if is_late { "_LATE" } else { "" };
                let suffix = if index == 0 {
                    String::new()
                } else {
                    format!("-{index}")
                };
                write(format!(
                    "{author}{mark}_{id}_{number}_{stem}{suffix}.{extension}"
                ))
            }
            "Gradescope" => write_in(format!("submission_{number}")),
            "ILIAS" => {
                let mark = if is_late { "Late Submission - " } else { "" };
                let name = if index == 0 { name } else { copy_name(version) };
                let author = format!("{last}_{first}").replace('ü', "ue");
                // Each byte of any other non-ASCII letter becomes an underscore.
                let to_ascii = |byte: u8| if byte.is_ascii() { byte as char } else { '_' };
                let author: String = author.replace('ë', "e").bytes().map(to_ascii).collect();
                write(format!("{author}_{login}_{id}/{mark}{name}"))
            }
            "Moodle" => {
                let is_copy = self.has_all_attempts && index > 0;
                let name = if is_copy { copy_name(index) } else { name };
                write(format!("{first} {last}_{id}_assignsubmission_file/{name}"))
            }
            "Submitty" => write_in(format!("{login}/{version}")),
            _ => {
                assert_eq!(
                    *self.system,
                    lms::COLLECTED_BY_HAND,
                    "add this system to the test"
                );
                write(format!("{}{login}.tar", if is_late { "late/" } else { "" }))
            }
        }
    }

    pub fn fetch_roster(&self, class: &TestClass, teams: &mut [Team], now: i64) {
        let problems = Vec::from_iter(tests_of(LabPart::Lab2B).iter().map(|test| test.problem));
        let autolab_header = format!(
            "Submission Time,Email,Total,{},First name,Last name\n",
            problems.join(",")
        );
        let mut roster = match self.system.name {
            "Autolab" => &autolab_header,
            "Moodle" => "Identifier,Full name,Email address,Status,Grade,Maximum grade,Modified\n",
            _ => "Name,ID,Login,Email,Group\n",
        }
        .to_string();
        for team in teams {
            let mut last_upload = team.uploads.iter_mut().rfind(|one| one.time <= now);
            if let Some(upload) = &mut last_upload {
                upload.is_known_to_grader |= [&lms::AUTOLAB, &lms::MOODLE].contains(&self.system);
            }
            let group = if team.members.len() > 1 { "Team 1" } else { "" };
            for person in &team.members {
                roster += &self.roster_row(person, group, last_upload.as_deref());
            }
        }
        class.write("roster.csv", roster);
    }

    fn roster_row(&self, person: &Person, group: &str, last_upload: Option<&Upload>) -> String {
        let Person {
            first,
            last,
            login,
            id,
        } = person;
        let email = person.email();
        let time = |format| last_upload.map(|upload| format_time(upload, format));
        match self.system.name {
            "Autolab" => {
                let time = time("%Y-%m-%d %H:%M:%S +0000").unwrap_or_default();
                let scores = ",".repeat(tests_of(LabPart::Lab2B).len());
                format!("{time},{email},0.0{scores},{first},{last}\n")
            }
            "Moodle" => {
                let status = last_upload.map_or("No submission".to_string(), moodle_status);
                let time = time("\"%A, %-d %B %Y, %-I:%M %p\"").unwrap_or("-".to_string());
                format!("Participant {id},{first} {last},{email},{status},,10.00,{time}\n")
            }
            _ => format!("{first} {last},{id},{login},{email},{group}\n"),
        }
    }
}

fn format_time(upload: &Upload, format: &str) -> String {
    let time = Timestamp::from_second(DEADLINE_UNIX_SECONDS + upload.time).unwrap();
    time.strftime(format).to_string()
}

fn moodle_status(upload: &Upload) -> String {
    let hours = upload.time % DAY / HOUR;
    match upload.time.div_euclid(DAY) {
        ..0 => "Submitted for grading".to_string(),
        0 => format!("Submitted for grading - {hours} hours 5 mins late"),
        days => format!("Submitted for grading - {days} days {hours} hours late"),
    }
}

fn describe_for_gradescope(team: &Team, count: usize) -> String {
    let created_at = |upload| format_time(upload, ":created_at: %Y-%m-%d %H:%M:%S.5 Z");
    let active = &team.uploads[count - 1];
    let mut entry = format!("submission_{}:\n  {}\n", active.number, created_at(active));
    entry += "  :submitters:\n";
    for person in &team.members {
        entry += &format!("  - :name: {}\n    :sid: '{}'\n", person.name(), person.id);
        // Some accounts have no email address.
        if person.id % 5 != 0 {
            entry += &format!("    :email: {}\n", person.email());
        }
    }
    entry += "  :results:\n    :output: |\n      :email: x@example.edu\n";
    entry += "  :history:\n";
    for upload in &team.uploads[..count - 1] {
        entry += &format!("  - {}\n", created_at(upload));
    }
    entry + "\n"
}

fn write_submitty_settings(class: &TestClass, team: &Team, count: usize) {
    let describe = |(version, upload)| {
        let time = format_time(upload, "%Y-%m-%d %H:%M:%S+0000 UTC");
        json!({"version": version, "time": time})
    };
    let history: Vec<_> = (1..=count).zip(&team.uploads).map(describe).collect();
    let settings = json!({"active_version": count, "history": history});
    let login = &team.members[0].login;
    let path = format!("handins/{login}/user_assignment_settings.json");
    class.write(&path, settings.to_string());
}

/// Writes a commit for each upload, and then one that changes no graded file.
fn write_clone(class: &TestClass, team: &mut Team, count: usize, now: i64) {
    let login = &team.members[0].login;
    let clone = format!("lab2-submissions/lab2-{login}");
    let sources: Vec<String> = team.uploads[..count].iter().map(Upload::source).collect();
    let mut commits = Vec::new();
    for (upload, source) in team.uploads.iter().zip(&sources) {
        let time = DEADLINE_UNIX_SECONDS + upload.time;
        let path = match upload.kind {
            UploadKind::WriteUp => "write-up.pdf",
            _ => "raft/src/raft.rs",
        };
        commits.push((&**login, time, path, &**source));
    }
    commits.push(("The TA", DEADLINE_UNIX_SECONDS + now, "FEEDBACK.md", "Good"));
    let hashes = class.create_history(&format!("handins/{clone}"), &commits);
    for (upload, hash) in team.uploads[..count].iter_mut().zip(hashes) {
        upload.file = Some(format!("{clone}@{}", &hash[..8]));
        upload.downloaded_as = upload.file.clone();
        upload.is_known_to_grader = true;
    }
}
