//! Generates random classes in the format of every course system.

use super::TestClass;
use crate::model::lms::{COLLECTED_BY_HAND, COURSE_SYSTEMS};
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::HashSet;
use std::fs;

const FIRST_NAMES: &str = "Anna,Zoë,Jean-Luc,Анна,Νίκος,偉,아름,سارة,आशा,Đức,O'Neil,Ann Marie";
const LAST_NAMES: &str =
    "Bell,Müller-Ek,de la Cruz,Иванова,Παππάς,張,김,حداد,शर्मा,Nguyễn,Anon,Late";

struct Person {
    first: &'static str,
    last: &'static str,
    number: usize,
    login: String,
    email: String,
}

impl Person {
    fn random(number: usize, rng: &mut SmallRng) -> Person {
        let mut choose = |names: &'static str| {
            let names: Vec<&'static str> = names.split(',').collect();
            *names.choose(rng).unwrap()
        };
        Person {
            first: choose(FIRST_NAMES),
            last: choose(LAST_NAMES),
            number,
            login: format!("s{}_{number}", number / 3),
            email: format!("s_{number}_1@example.edu"),
        }
    }

    /// Writes one submission into `section`, which is empty or ends with a slash. Returns the path
    /// that the ledger should show.
    fn submit(&self, class: &TestClass, system: &str, section: &str, attempt: usize) -> String {
        let Person {
            first,
            last,
            number,
            login,
            email,
        } = self;
        let serial = attempt * 100_000 + number;
        let write_in = |entry: String, file: &str| {
            class.submit(&format!("{entry}{file}"), 1);
            entry
        };
        let write = |path: String| write_in(path, "");
        match system {
            "Autolab" => write(format!("{section}{email}_{}_lab3-handin.tar", 8 + attempt)),
            "Blackboard" => {
                let prefix = format!("{section}Lab_3_{login}_attempt_2026-12-0{attempt}-23-59-59");
                let receipt = format!("Name: {first} {last} ({login})\nAssignment: Lab 3\n");
                class.write(&format!("handins/{prefix}.txt"), receipt);
                write(format!("{prefix}_my_1_2_lab3.tar"))
            }
            "Brightspace" => {
                write(format!("{section}index.html"));
                let time = format!("Dec {0}, 2026 {0}59 PM", attempt + 8);
                let folder = format!("{section}{number}-77 - {first} {last} - {time}");
                write_in(folder, "/lab3-handin.tar")
            }
            "Canvas" => {
                let name = format!("{last}{first}").to_lowercase();
                let name = name.replace(|c: char| !c.is_alphanumeric(), "");
                let late = if attempt > 1 { "_LATE" } else { "" };
                // An export has only one submission per student.
                let prefix = format!("{section}export {attempt}/{name}{late}_{number}_{serial}");
                write(format!("{prefix}1_client.rs"));
                write(format!("{prefix}2_raft.rs"))
            }
            "GitHub Classroom" => {
                let clone = write_in(format!("lab-3-submissions/lab-3-{login}"), "/.git/HEAD");
                write_in(clone, "/raft/src/raft.rs")
            }
            "Gradescope" => {
                let export = format!("{section}assignment_{attempt}_export");
                let path = format!("handins/{export}/submission_metadata.yml");
                let earlier = fs::read_to_string(class.path(&path)).unwrap_or_default();
                let email = if number % 5 == 0 { "" } else { email };
                let entry = format!(
                    "submission_{serial}:\n  :created_at: 2026-12-0{attempt} 10:00:00.5 Z\n  \
                     :submitters:\n  - :name: {first} {last}\n    :sid: '{number}'\n    \
                     :email: {email}\n  :results:\n    :output: |\n      :email: x@example.edu\n"
                );
                class.write(&path, earlier + &entry);
                write_in(format!("{export}/submission_{serial}"), "/raft.rs")
            }
            "ILIAS" => {
                let name = format!("{last}_{first}").replace('ü', "ue");
                // Each byte of any other non-ASCII letter becomes an underscore.
                let to_ascii = |byte: u8| if byte.is_ascii() { byte as char } else { '_' };
                let name: String = name.replace('ë', "e").bytes().map(to_ascii).collect();
                let suffix = ["", " (2)", " (3)"][attempt - 1];
                let folder = format!("{section}{name}_s.{number}_{}", number + 7);
                write(format!("{folder}/lab3-handin{suffix}.tar"))
            }
            "Moodle" => {
                let folder = format!("{section}{first} {last}_{number}_assignsubmission_file_");
                let folder = write_in(folder, "/Screenshot_20261201_101500_1.jpg");
                write_in(folder, "/lab3-handin.tar")
            }
            "Submitty" => {
                let settings = r#"{"active_version": 1, "history": []}"#;
                let path = format!("handins/{section}{login}/user_assignment_settings.json");
                class.write(&path, settings);
                write(format!("{section}{login}/{attempt}/lab3-handin.tar"));
                format!("{section}{login}/1")
            }
            _ => {
                assert_eq!(
                    system, COLLECTED_BY_HAND.name,
                    "add this system to the test"
                );
                let late = if attempt > 1 { "late/" } else { "" };
                write(format!("{section}{late}{first} {last} {number}.tar"))
            }
        }
    }

    fn roster_row(&self, system: &str) -> String {
        let Person {
            first,
            last,
            number,
            login,
            email,
        } = self;
        let other_id = number + 1;
        match system {
            "Autolab" => format!("f26,{email},{last},{first},CS,,1,,440,1,A"),
            "Blackboard" => format!("{last}\t{first}\t{login}\t{other_id}"),
            "Brightspace" => format!("#{other_id},#{login},{last},{first},#"),
            "Canvas" => format!("\"{last}, {first}\",{number},{other_id},{login}"),
            "GitHub Classroom" => format!("\"{first}\",{login},{other_id},\"\""),
            "Gradescope" => format!("{first};{last};{number};{email}"),
            "ILIAS" => format!("\"{last}, {first} [s.{number}]\";;"),
            "Moodle" => format!("Participant {number},{first} {last},{email},No submission,,60"),
            "Submitty" => format!("{first},{last},{login}"),
            _ => format!("{first} {last} {number}"),
        }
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
    for seed in 0..100 {
        let mut rng = SmallRng::seed_from_u64(seed);
        let system = COURSE_SYSTEMS[seed as usize % COURSE_SYSTEMS.len()].name;
        let mut people: Vec<Person> = (0..rng.random_range(1..30))
            .map(|index| Person::random(12_345 + 7 * index, &mut rng))
            .collect();
        people.shuffle(&mut rng);
        if system == "Brightspace" {
            // Its grade book lacks the export's IDs, so namesakes cannot be told apart.
            let mut seen = HashSet::new();
            people.retain(|person| seen.insert(person.first));
        }

        let class = TestClass::with_files("", &[".DS_Store"]);
        let section_count: usize = rng.random_range(1..4);
        let mut roster = roster_header(system).to_string();
        let mut expected = Vec::new();
        for person in &people {
            let section = match section_count {
                1 => String::new(),
                _ => format!("section {}/", rng.random_range(1..=section_count)),
            };
            let mut newest = String::new();
            for attempt in 1..=rng.random_range(0..4) {
                newest = person.submit(&class, system, &section, attempt);
            }
            expected.push(newest);
            roster += &(person.roster_row(system) + "\r\n");
        }

        let mut submitted = expected.clone();
        submitted.retain(|file| !file.is_empty());
        submitted.sort();
        // With one archive in one folder, either of them could have the student's name.
        if submitted.len() < 2 {
            continue;
        }
        let class = class.after_listing(&[]);
        let mut counted = class.counted_files();
        counted.sort();
        assert_eq!(counted, submitted, "seed {seed}, without a roster");

        class.write("roster.csv", roster);
        let class = class.after_listing(&[]);
        assert_eq!(class.counted_files(), expected, "seed {seed}");
        assert_eq!(class.undecided_count(), 0, "seed {seed}");
    }
}
