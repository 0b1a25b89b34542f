//! Lists random classes with sections, namesakes, names in many scripts, and each course system's
//! own roster. The evenings cover what happens to a class afterward.
//!
//! By default, there is one class for each course system. `CLASSES=100` lists more of them.

use super::TestClass;
use super::evenings::downloads::Downloader;
use super::evenings::world::{DAY, Person, Team, Upload};
use crate::model::lms::COURSE_SYSTEMS;
use rand::rngs::SmallRng;
use rand::seq::{IteratorRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::HashSet;
use std::{env, fs};

const FIRST_NAMES: &str = "Anna,Zoë,Jean-Luc,Анна,Νίκος,偉,아름,سارة,आशा,Đức,O'Neil,Ann Marie";
const LAST_NAMES: &str =
    "Bell,Müller-Ek,de la Cruz,Иванова,Παππάς,張,김,حداد,शर्मा,Nguyễn,Anon,Late";

fn invent_student(id: usize, system: &str, max_uploads: usize, rng: &mut SmallRng) -> Team {
    let first = FIRST_NAMES.split(',').choose(rng).unwrap();
    let last = LAST_NAMES.split(',').choose(rng).unwrap();
    let login = match system {
        "Collected by hand" => format!("{first} {last} {id}"),
        "ILIAS" => format!("s.{id}"),
        _ => format!("s{}_{id}", id / 3),
    };
    let uploads = (0..rng.random_range(0..=max_uploads)).map(|index| Upload {
        number: 10 * id + index,
        time: index as i64 * DAY - 60,
        ..Upload::default()
    });
    Team {
        members: vec![Person {
            first,
            last,
            login,
            id,
        }],
        uploads: uploads.collect(),
        ..Team::default()
    }
}

fn roster_row(person: &Person, system: &str) -> String {
    let Person {
        first,
        last,
        login,
        id,
    } = person;
    let email = person.email();
    let other_id = id + 1;
    match system {
        "Autolab" => format!("f26,{email},{last},{first},CS,,1,,440,1,A"),
        "Blackboard" => format!("{last}\t{first}\t{login}\t{other_id}"),
        "Brightspace" => format!("#{other_id},#{login},{last},{first},#"),
        "Canvas" => format!("\"{last}, {first}\",{id},{other_id},{login}"),
        "GitHub Classroom" => format!("\"{first}\",{login},{other_id},\"\""),
        "Gradescope" => format!("{first};{last};{id};{email}"),
        "ILIAS" => format!("\"{last}, {first} [{login}]\";;"),
        "Moodle" => format!("Participant {id},{first} {last},{email},No submission,,60"),
        "Submitty" => format!("{first},{last},{login}"),
        _ => login.clone(),
    }
}

fn roster_header(system: &str) -> &'static str {
    match system {
        "Autolab" => "",
        "Blackboard" => "Last Name\tFirst Name\tUsername\tStudent ID\n",
        "Brightspace" => "OrgDefinedId,Username,Last Name,First Name,End-of-Line Indicator\n",
        "Canvas" => "Student,ID,SIS User ID,SIS Login ID\n    Points Possible,,,\n",
        "GitHub Classroom" => "\"identifier\",\"github_username\",\"github_id\",\"name\"\n",
        "Gradescope" => "The class of 2026\n\nFirst Name;Last Name;SID;Email\n",
        "ILIAS" => "Name;1 - Status;1 - Note\n",
        "Moodle" => "\u{feff}Identifier,Full name,Email address,Status,Grade,Maximum Grade\n",
        "Submitty" => "First Name,Last Name,User ID\n",
        _ => "Name\n",
    }
}

#[test]
fn each_student_appears_once_with_the_newest_submission() {
    let count = env::var("CLASSES").map_or(COURSE_SYSTEMS.len(), |text| text.parse().unwrap());
    for seed in 0..count as u64 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let system = &COURSE_SYSTEMS[seed as usize % COURSE_SYSTEMS.len()];
        let downloads = Downloader::new(system, &mut rng);
        let max_uploads = if downloads.hides_upload_order() { 1 } else { 3 };
        let mut students: Vec<Team> = (0..rng.random_range(1..30))
            .map(|index| invent_student(12_345 + 7 * index, system.name, max_uploads, &mut rng))
            .collect();
        students.shuffle(&mut rng);
        if system.name == "Brightspace" {
            // Its grade book lacks the export's IDs, so namesakes cannot be told apart.
            let mut seen = HashSet::new();
            students.retain(|student| seen.insert(student.members[0].first));
        }

        let class = TestClass::new("");
        let section_count: usize = rng.random_range(1..4);
        let section_size = students.len().div_ceil(section_count);
        let mut roster = roster_header(system.name).to_string();
        let mut expected = Vec::new();
        for (number, students) in students.chunks_mut(section_size).enumerate() {
            let section = match section_count {
                1 => String::new(),
                _ => format!("section {number}/"),
            };
            if students.iter().any(|student| !student.uploads.is_empty()) {
                let export = TestClass::new("");
                downloads.fetch_files(&export, students, 3 * DAY);
                export.submit(".DS_Store", 0);
                fs::create_dir_all(class.path("handins")).unwrap();
                fs::rename(export.path("handins"), class.path("handins").join(&section)).unwrap();
            }
            for student in students {
                let mut newest = student.uploads.last().and_then(|one| one.file.as_deref());
                if system.name == "Moodle" {
                    // The ledger names a folder if it has only one upload.
                    newest = newest.and_then(|file| file.split('/').next());
                }
                expected.push(newest.map_or(String::new(), |file| format!("{section}{file}")));
                roster += &(roster_row(&student.members[0], system.name) + "\r\n");
            }
        }

        let mut submitted = expected.clone();
        submitted.retain(|file| !file.is_empty());
        submitted.sort();
        // With one archive in one folder, either of them could have the student's name.
        if submitted.len() < 2 {
            continue;
        }
        let class = class.after_listing("--no-late-rule");
        let mut counted = class.counted_files();
        counted.sort();
        assert_eq!(counted, submitted, "seed {seed}, without a roster");

        class.write("roster.csv", roster);
        let class = class.after_listing("");
        assert_eq!(class.counted_files(), expected, "seed {seed}");
        assert_eq!(class.undecided_count(), 0, "seed {seed}");
    }
}
