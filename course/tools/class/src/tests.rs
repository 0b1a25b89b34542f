//! Whole classes, as systems export them and as people save their rosters.

use crate::details::{commit_time, due, time};
use crate::folder::{self, Arguments};
use crate::handins::name;
use crate::people::{Late, Roster};
use crate::report::Row;
use crate::students::{Class, Student};
use crate::systems::SYSTEMS;
use crate::tables;
use crate::walk::find;
use clap::Parser;
use grade::{GradingResult, TestScore};
use rand::rngs::SmallRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

const FIRST: [&str; 12] = [
    "Anna",
    "Zoë",
    "Jean-Luc",
    "Анна",
    "Νίκος",
    "偉",
    "아름",
    "سارة",
    "आशा",
    "Đức",
    "O'Neil",
    "Ann Marie",
];
const LAST: [&str; 12] = [
    "Bell",
    "Müller-Ek",
    "de la Cruz",
    "Иванова",
    "Παππάς",
    "張",
    "김",
    "حداد",
    "शर्मा",
    "Nguyễn",
    "Anon",
    "Late",
];
/// A verdict with these scores.
pub fn verdict(scores: &[(&str, f64)]) -> GradingResult {
    let test = |(name, score): &(&str, f64)| TestScore {
        name: name.to_string(),
        score: Some(*score),
        ..TestScore::default()
    };
    GradingResult {
        tests: scores.iter().map(test).collect(),
        ..GradingResult::default()
    }
}

/// A student, and the first file of the newest hand-in.
#[derive(Clone, Debug)]
struct Person {
    first: String,
    last: String,
    number: usize,
    newest: Option<PathBuf>,
}

impl Person {
    fn login(&self) -> String {
        format!("s{}_{}", self.number / 3, self.number)
    }

    fn address(&self) -> String {
        format!("s_{}_1@example.edu", self.number)
    }
}

/// Writes the hand-ins of a class into a folder, and its roster.
fn make(system: &str, people: &mut [Person], folder: &Path, random: &mut SmallRng) -> String {
    let write = |path: PathBuf| -> PathBuf {
        handin::write_atomically(&path, path.to_string_lossy().as_bytes()).unwrap();
        path
    };
    let sections: usize = random.random_range(1..4);
    let mut file = 100_000;
    let mut metadata: BTreeMap<PathBuf, String> = BTreeMap::new();
    for person in people.iter_mut() {
        let Person {
            first,
            last,
            number,
            ..
        } = person.clone();
        let section = if sections > 1 {
            folder.join(format!("section {}", random.random_range(1..=sections)))
        } else {
            folder.to_path_buf()
        };
        for attempt in 1..=random.random_range(0..4) {
            let newest = match system {
                "" if attempt > 1 => {
                    write(section.join(format!("late/{first} {last} {number}.tar")))
                }
                "" => write(section.join(format!("{first} {last} {number}.tar"))),
                "Autolab" => write(section.join(format!(
                    "{}_{}_lab3-handin.tar",
                    person.address(),
                    8 + attempt
                ))),
                "Blackboard" => {
                    let begin = format!(
                        "Lab_3_{}_attempt_2026-12-0{attempt}-23-59-59",
                        person.login()
                    );
                    let receipt = format!(
                        "Name: {first} {last} ({})\nAssignment: Lab 3\n",
                        person.login()
                    );
                    let path = section.join(&begin).with_extension("txt");
                    handin::write_atomically(&path, receipt).unwrap();
                    write(section.join(format!("{begin}_my_1_2_lab3.tar")));
                    path
                }
                "Brightspace" => {
                    write(section.join("index.html"));
                    let name = format!(
                        "{number}-77 - {first} {last} - Dec {}, 2026 {}59 PM",
                        attempt + 8,
                        attempt + 8
                    );
                    write(section.join(&name).join("lab3-handin.tar"));
                    section.join(name)
                }
                "Canvas" => {
                    let name: String = format!("{last}{first}").to_lowercase();
                    let name = name.replace(|c: char| !c.is_alphanumeric(), "");
                    let late = if attempt > 1 { "_LATE" } else { "" };
                    // An export has one hand-in of each student.
                    let export = section.join(format!("export {attempt}"));
                    let files = ["raft", "client", "server", "common"].map(|word| {
                        file += 1;
                        write(export.join(format!("{name}{late}_{number}_{file}_{word}.rs")))
                    });
                    files[0].clone()
                }
                "GitHub Classroom" => {
                    let clone = folder.join(format!("lab-3-submissions/lab-3-{}", person.login()));
                    write(clone.join(".git/HEAD"));
                    write(clone.join("raft/src/raft.rs"));
                    clone
                }
                "Gradescope" => {
                    let export = section.join(format!("assignment_{attempt}_export"));
                    file += 1;
                    let all = metadata
                        .entry(export.join("submission_metadata.yml"))
                        .or_insert("---\n".to_string());
                    *all += &format!(
                        "submission_{file}:\n  :created_at: 2026-12-0{attempt} 10:00:00.5 Z\n  :submitters:\n  - :name: {first} {last}\n    \
                         :sid: '{number}'\n    :email:{}\n  :results:\n    :output: |\n      :email: x@example.edu\n      :name: X\n",
                        if number % 5 == 0 {
                            String::new()
                        } else {
                            format!(" {}", person.address())
                        }
                    );
                    write(export.join(format!("submission_{file}/raft.rs")));
                    export.join(format!("submission_{file}"))
                }
                "ILIAS" => {
                    // A letter that is not ASCII has several bytes, and each becomes `_`.
                    let name: String = format!("{last}_{first}")
                        .replace('ü', "ue")
                        .replace('ë', "e");
                    let name: String = name
                        .bytes()
                        .map(|b| if b.is_ascii() { b as char } else { '_' })
                        .collect();
                    let path = section.join(format!("{name}_s.{number}_{}", number + 7));
                    write(path.join("lab3-handin.tar"));
                    path
                }
                "Submitty" => {
                    // The first version counts, whatever came later.
                    let path = section.join(person.login());
                    let settings = "{\"active_version\": 1, \"history\": [{\"version\": 1, \"time\": \"2026-12-01 20:00:00-0500\"}]}";
                    handin::write_atomically(&path.join("user_assignment_settings.json"), settings)
                        .unwrap();
                    write(path.join(format!("{attempt}/lab3-handin.tar")));
                    path.join("1")
                }
                _ => {
                    let path =
                        section.join(format!("{first} {last}_{number}_assignsubmission_file_"));
                    write(path.join("lab3-handin.tar"));
                    write(path.join("Screenshot_20261201_101500_1.jpg"));
                    path
                }
            };
            person.newest = Some(newest);
        }
    }
    metadata
        .into_iter()
        .for_each(|(path, text)| handin::write_atomically(&path, text).unwrap());
    let row = |person: &Person| {
        let Person {
            first,
            last,
            number,
            ..
        } = person;
        let (login, address) = (person.login(), person.address());
        match system {
            "Autolab" => format!("f26,{address},{last},{first},CS,,1,,440,1,A"),
            "Blackboard" => format!("{last}\t{first}\t{login}\t{}", number + 1),
            "Brightspace" => format!("#{},#{login},{last},{first},,#", number + 1),
            "Canvas" => format!("\"{last}, {first}\",{number},{},{login},A,", number + 1),
            "GitHub Classroom" => format!("\"{first}\",{login},{},\"\"", number + 1),
            "Gradescope" => format!("{first};{last};{number};{address}"),
            "ILIAS" => format!("\"{last}, {first} [s.{number}]\";;"),
            "Submitty" => format!("{first},{last},{login}"),
            "Moodle" => format!("Participant {number},{first} {last},{address},No submission,,60"),
            _ => format!("{first} {last} {number}"),
        }
    };
    let head = match system {
        "Autolab" => "",
        "Blackboard" => "Last Name\tFirst Name\tUsername\tStudent ID\n",
        "Brightspace" => {
            "OrgDefinedId,Username,Last Name,First Name,Lab 3 Points Grade <Numeric MaxPoints:60>,End-of-Line Indicator\n"
        }
        "Canvas" => {
            "Student,ID,SIS User ID,SIS Login ID,Section,Lab 3 (77)\n    Points Possible,,,,,60\n"
        }
        "GitHub Classroom" => "\"identifier\",\"github_username\",\"github_id\",\"name\"\n",
        "Gradescope" => "The class of 2026\n\nFirst Name;Last Name;SID;Email\n",
        "ILIAS" => "Name;1 - Status;1 - Note\n",
        "Submitty" => "First Name,Last Name,User ID\n",
        "Moodle" => "\u{feff}Identifier,Full name,Email address,Status,Grade,Maximum Grade\n",
        _ => "Name\n",
    };
    head.to_string()
        + &people
            .iter()
            .map(|person| row(person) + "\r\n")
            .collect::<String>()
}

/// Whom the newest hand-ins belong to, by their first files.
fn newest(class: &Class) -> Vec<Option<PathBuf>> {
    let first = |paths: &Vec<PathBuf>| paths.iter().min().cloned();
    class
        .students
        .iter()
        .map(|student| first(&student.handin.as_ref()?.paths))
        .collect()
}

#[test]
fn each_student_is_there_once_with_the_newest_hand_in() {
    for seed in 0..200 {
        let mut random = SmallRng::seed_from_u64(seed);
        let folder = tempfile::tempdir().unwrap();
        let system = &SYSTEMS.choose(&mut random).unwrap().name;
        let mut people: Vec<Person> = (0..random.random_range(1..30))
            .map(|i| Person {
                first: FIRST.choose(&mut random).unwrap().to_string(),
                last: LAST.choose(&mut random).unwrap().to_string(),
                number: 12_345 + 7 * i,
                newest: None,
            })
            .collect();
        people.shuffle(&mut random);
        if *system == "Brightspace" {
            // Its grade book does not have the numbers of its exports.
            let mut seen = std::collections::HashSet::new();
            people.retain(|person| seen.insert(person.first.clone()));
        }
        let text = make(system, &mut people, folder.path(), &mut random);
        let roster = folder.path().join("roster.csv");
        fs::write(&roster, text).unwrap();
        fs::write(folder.path().join(".DS_Store"), "").unwrap();

        let expected: Vec<Option<PathBuf>> =
            people.iter().map(|person| person.newest.clone()).collect();
        let mut in_order: Vec<_> = expected
            .iter()
            .filter(|newest| newest.is_some())
            .cloned()
            .collect();
        in_order.sort();
        // Of one archive in one folder, nobody can know whether its name is the student's, or the folder's.
        if in_order.len() > 1 || !system.is_empty() {
            let found = find(folder.path(), &[], None).unwrap();
            assert!(
                found
                    .handins
                    .iter()
                    .all(|handin| handin.system.name == *system),
                "seed {seed}: {system}, {:?}",
                found.handins
            );
            let mut there = newest(&Class::of(found.handins, None));
            there.sort();
            assert_eq!(there, in_order, "seed {seed}: {system}");
        }

        let table = Roster::read(&roster).unwrap();
        let found = find(
            folder.path(),
            &[],
            Some(&|name| !table.named(name).is_empty()),
        )
        .unwrap();
        let class = Class::on(&table, found.handins, folder.path(), &[], None, &|_, _| {
            false
        })
        .unwrap();
        assert_eq!(
            newest(&class),
            expected,
            "seed {seed}: {system}, with a roster"
        );
        assert!(class.unknown.is_empty(), "seed {seed}");
    }
}

const CANVAS: &str = "Student,ID,SIS Login ID,Section,Lab 3 (77),Current Score\n    Points Possible,,,,60,\n\
                      \"Bell, Anna\",11,abell,A,,\n\"Ek, Zoë\",12,zek,A,7,\n\"Bell, Anna\",13,abell2,B,,\n\"Student, Test\",99,x,A,,\n";

/// A roster that was saved like this.
fn roster(bytes: impl AsRef<[u8]>) -> anyhow::Result<Roster> {
    let folder = tempfile::tempdir()?;
    fs::write(folder.path().join("roster"), bytes)?;
    Roster::read(&folder.path().join("roster"))
}

fn names(roster: &Roster) -> Vec<&str> {
    roster
        .people
        .iter()
        .map(|person| &person.name[..])
        .collect()
}

#[test]
fn a_roster_is_read_as_people_save_it() {
    let table = "Name;Email\r\n\"Bell, Anna\";a@x.edu\r\nZoë Ek;z@x.edu\r\n";
    let utf16 = |unit: fn(u16) -> [u8; 2], mark: &str| -> Vec<u8> {
        (mark.to_string() + table)
            .encode_utf16()
            .flat_map(unit)
            .collect()
    };
    let row = |name: &str, email: &str| {
        (
            name.to_string(),
            Row {
                reason: email.to_string(),
                ..Row::default()
            },
        )
    };
    let book = tables::workbook(
        &[
            row("Name", "Email"),
            row("Bell, Anna", "a@x.edu"),
            row("Zoë Ek", "z@x.edu"),
        ],
        "",
    );
    for bytes in [
        table.into(),
        format!("\u{feff}sep=;\r\n{table}").into(),
        format!("The class of 2026;\r\n;\r\n{table};\r\n").into(),
        table.replace(';', "\t").into(),
        utf16(u16::to_le_bytes, "\u{feff}"),
        utf16(u16::to_be_bytes, "\u{feff}"),
        utf16(u16::to_le_bytes, ""),
        book.unwrap(),
        include_bytes!("second-sheet.xlsx").to_vec(),
    ] {
        let roster = roster(&bytes).unwrap();
        assert_eq!(
            names(&roster),
            ["Bell, Anna", "Zoë Ek"],
            "{:?}",
            String::from_utf8_lossy(&bytes)
        );
        assert_eq!(roster.people[1].address(), Some("z@x.edu"));
    }
    for (bytes, says) in [
        (
            &b"Name,Email\nAnna,a@x.edu\nZo\xeb,z@x.edu\n"[..],
            "line 3 are in an old code page",
        ),
        (b"\xd0\xcf\x11\xe0", "an old workbook"),
        (b"Anna\nBen\n", "no row names a column"),
        (b"Name,Email\n", "no students"),
    ] {
        let error = format!("{:#}", roster(bytes).err().unwrap());
        assert!(error.contains(says), "{error}");
    }
}

#[test]
fn the_grade_book_comes_back_with_the_points() {
    let roster = roster(CANVAS).unwrap();
    assert_eq!(
        names(&roster),
        ["Bell, Anna (11)", "Ek, Zoë", "Bell, Anna (13)"]
    );
    let filled = |column| roster.filled(column, "Lab 3A", 60.0, &[Some(7.5), None, Some(0.0)]);
    let text = String::from_utf8(filled(Some("Lab 3")).unwrap()).unwrap();
    let expected = CANVAS
        .replace("abell,A,,", "abell,A,7.5,")
        .replace("abell2,B,,", "abell2,B,0,");
    assert_eq!(text, expected);
    let text = String::from_utf8(filled(None).unwrap()).unwrap();
    assert!(
        text.starts_with(
            "Student,ID,SIS Login ID,Section,Lab 3 (77),Current Score,Lab 3A\n    Points Possible,,,,60,,60\n"
        ),
        "{text}"
    );
    assert!(filled(Some("Lab 4")).is_err() && filled(Some("S")).is_err());
    let school = self::roster("Name,Grade\nAnna,12\n").unwrap();
    assert_eq!(
        school.filled(None, "Lab 3A", 60.0, &[Some(7.5)]).unwrap(),
        b"Name,Grade,Lab 3A\nAnna,12,7.5\n"
    );
}

#[test]
fn students_share_no_file_of_results() {
    let one = roster("Name,Email\nAnna Bell,a@x\nANNA BELL,b@x\nAnna Bell,a@x\n...,c@x\nA/B,d@x\n")
        .unwrap();
    assert_eq!(
        names(&one),
        ["Anna Bell (a@x)", "ANNA BELL (b@x)", "_", "A_B"]
    );
}

/// The class with these files, and what is in them.
fn class(files: &[&str], table: &str, given: &[&str], due: Option<&str>) -> anyhow::Result<Class> {
    let folder = tempfile::tempdir()?;
    files
        .iter()
        .try_for_each(|file| handin::write_atomically(&folder.path().join(file), ""))?;
    let table = roster(table)?;
    let found = find(
        folder.path(),
        &[],
        Some(&|name| !table.named(name).is_empty()),
    )?;
    let given: Vec<String> = given.iter().map(|words| words.to_string()).collect();
    Class::on(
        &table,
        found.handins,
        folder.path(),
        &given,
        due.and_then(time),
        &|_, _| false,
    )
}

/// The first file of each student.
fn files(class: &Class) -> Vec<String> {
    newest(class)
        .into_iter()
        .map(|path| path.map_or_else(String::new, |path| name(&path)))
        .collect()
}

fn unknown(class: &Class) -> Vec<(String, &str)> {
    class
        .unknown
        .iter()
        .map(|(handin, why)| (name(&handin.paths[0]), &why[..]))
        .collect()
}

#[test]
fn nobody_gets_a_hand_in_that_may_be_another_students() {
    let same_name = "Anna Bell_1_assignsubmission_file_/a.tar";
    let ben = "Ben Ek_2_assignsubmission_file_/a.tar";
    let other = "Anna Bell_3_assignsubmission_file_/a.tar";
    // Two on the roster have the name, or two accounts do.
    let one = class(
        &[same_name, ben],
        "Name\nBen Ek\nAnna Bell\nBell Anna\n",
        &[],
        None,
    )
    .unwrap();
    assert_eq!(files(&one), ["Ben Ek_2_assignsubmission_file_", "", ""]);
    assert_eq!(
        unknown(&one),
        [(
            "Anna Bell_1_assignsubmission_file_".to_string(),
            "Anna Bell or Bell Anna"
        )]
    );
    let one = class(
        &[same_name, ben, other],
        "Name\nBen Ek\nAnna Bell\n",
        &[],
        None,
    )
    .unwrap();
    assert_eq!((&files(&one)[1][..], unknown(&one).len()), ("", 2));
    // A student of another course has a number that is somebody's here.
    let table = "Name,ID\nAnna Bell,7\nBen Ek,8\nCy Fu,1\n";
    let one = class(&[same_name, ben], table, &[], None).unwrap();
    assert_eq!(names(&roster("Name,Login\n,Zoe１\n").unwrap()), ["Zoe１"]);
    assert_eq!(
        files(&one),
        [
            "Anna Bell_1_assignsubmission_file_",
            "Ben Ek_2_assignsubmission_file_",
            ""
        ]
    );
    // Who may have made one has not handed in nothing.
    assert!(
        one.students
            .iter()
            .all(|student| (student.count > 0) == (student.name != "Cy Fu"))
    );
    let one = class(&[same_name], "Name\nAnna Bell\nBell Anna\n", &[], None).unwrap();
    assert_eq!(
        one.students
            .iter()
            .map(|student| student.count)
            .collect::<Vec<_>>(),
        [1, 1]
    );
    // The numbers of groups are those of students.
    let groups = [
        "Team 1_1_assignsubmission_file/a.tar",
        "Team 2_2_assignsubmission_file/a.tar",
    ];
    let table = "Identifier,Full name\nParticipant 1,Anna Bell\nParticipant 2,Ben Ek\n";
    let one = class(&groups, table, &[], None).unwrap();
    assert_eq!(
        (files(&one), unknown(&one).len()),
        (vec![String::new(); 2], 2)
    );
    // The instructor knows.
    let archives = ["x.tar", "ben ek.tar", "raft-2.zip"];
    let table = "Name,Email\nAnna Bell,a@x.edu\nBen Ek,b@x.edu\n";
    let one = class(&archives, table, &["x.tar=a@x.edu"], None).unwrap();
    assert_eq!(files(&one), ["x.tar", "ben ek.tar"]);
    assert_eq!(
        unknown(&one),
        [("raft-2.zip".to_string(), "nobody on the roster")]
    );
    let two = [1, 2].map(|day| format!("5-7 - Anna Bell - Dec {day}, 2026 1010 PM"));
    let both = two.each_ref().map(|name| format!("{name}/a.tar"));
    let given = format!("{}=a@x.edu", two[0]);
    let twins = "Name,Email\nAnna Bell,a@x.edu\nAnna Bell,b@x.edu\n";
    let one = class(
        &both.each_ref().map(|file| &file[..]),
        twins,
        &[&given],
        None,
    )
    .unwrap();
    assert_eq!(
        (files(&one), unknown(&one).len()),
        (vec![two[1].clone(), String::new()], 0)
    );
    for wrong in ["x.tar", "y.tar=Anna Bell", "x.tar=Anna"] {
        assert!(class(&archives, table, &[wrong], None).is_err(), "{wrong}");
    }
}

#[test]
fn what_lies_beside_or_around_hand_ins_hides_nobody() {
    let table = "Name,Login\nAnna Bell,ek\nBen Ek,b\n";
    for (all, expected) in [
        // A section is called like a student.
        (
            &["ek/anna bell.tar", "ek/ben ek.tar"][..],
            ["anna bell.tar", "ben ek.tar"],
        ),
        // One has sent it by mail.
        (
            &["bellanna_1_100_raft.rs", "ben ek.tar"],
            ["bellanna_1_100_raft.rs", "ben ek.tar"],
        ),
        (
            &["anna bell/scores.csv", "anna bell/raft.rs", "b.tar"],
            ["anna bell", "b.tar"],
        ),
    ] {
        assert_eq!(files(&class(all, table, &[], None).unwrap()), expected);
    }
    let one = class(&["who_1_100_raft.rs", "x.tar"], table, &[], None).unwrap();
    assert_eq!(unknown(&one).len(), 2);
}

#[test]
fn a_member_of_a_group_may_leave_it() {
    let folder = tempfile::tempdir().unwrap();
    let export = |number: u32, addresses: &[&str]| {
        let authors: String = addresses
            .iter()
            .map(|one| format!("  - :email: {one}\n"))
            .collect();
        let text = format!(
            "submission_{number}:\n  :submitters:\n{authors}  :created_at: 2026-12-0{number} 10:00:00 Z\n"
        );
        let export = folder.path().join(number.to_string());
        handin::write_atomically(&export.join("submission_metadata.yml"), text).unwrap();
        handin::write_atomically(&export.join(format!("submission_{number}/raft.rs")), "").unwrap();
    };
    export(1, &["a@x.edu", "b@x.edu", "gone@x.edu"]);
    export(2, &["a@x.edu"]);
    let table = roster("Email\na@x.edu\nb@x.edu\n").unwrap();
    let found = find(
        folder.path(),
        &[],
        Some(&|name| !table.named(name).is_empty()),
    )
    .unwrap();
    let class = Class::on(&table, found.handins, folder.path(), &[], None, &|_, _| {
        false
    })
    .unwrap();
    assert_eq!(files(&class), ["submission_2", "submission_1"]);
    assert!(class.unknown.is_empty());
}

#[test]
fn who_is_late_is_known_from_the_system_or_not_at_all() {
    let late = |files: &[&str], table: &str, due: Option<&str>| -> Vec<Option<Option<u32>>> {
        let class = class(files, table, &[], due).unwrap();
        class
            .students
            .iter()
            .map(|student| student.late.map(|late| late.days))
            .collect()
    };
    let canvas = ["bellanna_LATE_1_100_raft.rs", "ekben_2_101_raft.rs"];
    let table = "Name\nAnna Bell\nBen Ek\n";
    assert_eq!(late(&canvas, table, None), [Some(None), None]);
    assert_eq!(
        late(
            &["late/anna bell.tar", "ben ek.tar"],
            table,
            Some("2020-01-01 00:00")
        ),
        [Some(None), None]
    );
    let times = [
        "1-7 - Anna Bell - Dec 3, 2026 1201 AM/a.tar",
        "2-7 - Ben Ek - Dec 1, 2026 1159 PM/a.tar",
    ];
    assert_eq!(
        late(&times, table, Some("2026-12-01 23:59")),
        [Some(Some(2)), None]
    );
    let status = "Identifier,Full name,Status\nParticipant 1,Anna Bell,Submitted for grading - 2 days 3 hours late - Released\n\
                  Participant 2,Ben Ek,Submitted for grading – 5 mins late\nParticipant 3,Cy Fu,Submitted for grading\n\
                  Participant 4,Di Go,Submitted for grading - 1 year 2 days late\n";
    let moodle = ["Anna Bell_1", "Ben Ek_2", "Cy Fu_3", "Di Go_4"]
        .map(|who| format!("{who}_assignsubmission_file_/a.tar"));
    assert_eq!(
        late(&moodle.each_ref().map(|name| &name[..]), status, None),
        [Some(Some(3)), Some(Some(1)), None, Some(Some(365))]
    );
    assert_eq!(
        time("1 December 2026 1059 PM").unwrap(),
        time("Dec 1, 2026 1059 PM").unwrap()
    );
}

#[test]
fn a_late_day_costs_a_tenth_and_the_fourth_everything() {
    let points = |days, has_rule| {
        let late = Some(Late { days });
        let student = Student {
            name: String::new(),
            addresses: Vec::new(),
            handin: None,
            count: 1,
            late,
        };
        let row = Row {
            verdict: Some(verdict(&[("a", 60.0)])),
            ..Row::default()
        };
        row.noted(&student, has_rule).points()
    };
    let after = [Some(1), Some(2), Some(3), Some(4), None].map(|days| points(days, true));
    assert_eq!(after, [54.0, 48.0, 42.0, 0.0, 60.0].map(Some));
    assert_eq!(points(Some(4), false), Some(60.0));
}

#[test]
fn a_name_has_the_form_of_a_system_only_if_its_numbers_do() {
    let students = |files: &[&str]| -> Vec<String> {
        let folder = tempfile::tempdir().unwrap();
        files
            .iter()
            .for_each(|file| handin::write_atomically(&folder.path().join(file), "").unwrap());
        let class = Class::of(find(folder.path(), &[], None).unwrap().handins, None);
        class
            .students
            .into_iter()
            .map(|student| student.name)
            .collect()
    };
    for names in [
        ["2026_12_21_anna", "2026_12_21_ben"],
        ["lab3_12_2026_anna", "lab3_12_2026_ben"],
        ["anna_3_2026_x", "ben_3_2026_x"],
        ["a.b", "submission"],
    ] {
        assert_eq!(
            students(
                &names
                    .map(|name| format!("{name}.tar"))
                    .each_ref()
                    .map(|name| &name[..])
            ),
            names
        );
    }
    for (file, student) in [
        ("a_1_2@example.edu_3_lab3-handin.tar", "a_1_2@example.edu"),
        ("bellanna_123_4567_lab3-handin-1.tar", "bellanna_123"),
        ("bellanna_LATE_123_4567_my_1_2.tar", "bellanna_123"),
        ("LATE_anon_x7Yz1_4567_raft.rs", "anon_x7Yz1"),
        ("bellanna_123_4567_anon_raft.rs", "bellanna_123"),
        (
            "Anna Bell_123_assignsubmission_file_lab3-handin.tar",
            "Anna Bell_123",
        ),
        ("submission_101/raft.rs", "submission_101"),
        ("Bell_Anna_anna.bell_123456/lab3-handin.tar", "anna.bell"),
        ("Bell_Anna_anna_bell_123456/lab3-handin.tar", "anna_bell"),
        ("Y__ld__z_Ali_ali.y1_123456/lab3-handin.tar", "ali.y1"),
        ("anna_bell_123456/lab3-handin.tar", "anna_bell_123456"),
        (
            "Lab 3_a_bell_attempt_2026-12-01-23-59-59_lab3.tar",
            "Lab 3_a_bell",
        ),
        ("anna/raft/src/raft.rs", "anna"),
        ("anna.tar.gz", "anna"),
    ] {
        assert_eq!(students(&[file]), [student]);
    }
    // Two sections may have an Anna each.
    assert_eq!(
        students(&["1/anna.tar", "1/ben.tar", "2/anna.tar", "2/cy.tar"]),
        ["anna (1)", "anna (2)", "ben", "cy"]
    );
}

#[test]
fn help_and_manual_name_all_systems() {
    let help = ("the help in folder.rs", include_str!("folder.rs"));
    for (place, text) in [
        help,
        ("instructor.md", include_str!("../../../docs/instructor.md")),
    ] {
        let text = text.replace("\n    /// ", " ").replace('\n', " ");
        let missing: Vec<&str> = SYSTEMS
            .iter()
            .map(|system| system.name)
            .filter(|name| !text.contains(name))
            .collect();
        assert!(missing.is_empty(), "{place} does not name {missing:?}");
    }
}

/// Runs `grade folder` on hand-ins of Lab 2A, with a stand-in for the grader.
fn grade(folder: &Path, arguments: &str) -> anyhow::Result<()> {
    let at = |word: &str| {
        if let Some(name) = word.strip_prefix('@') {
            folder.join(name).into()
        } else {
            word.into()
        }
    };
    let words = ["grade folder", "@handins"]
        .into_iter()
        .chain(arguments.split(' '))
        .chain(["--", "--part", "2A"]);
    let words: Vec<std::ffi::OsString> = words.map(at).collect();
    folder::grade(
        &Arguments::parse_from(words),
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("src/stand-in"),
    )
}

#[test]
fn writing_results_never_replaces_the_users_files() {
    for users_file in ["sources/anna/draft.rs", "anna.txt", "scores.csv", "options"] {
        let folder = tempfile::tempdir().unwrap();
        let users_file = folder.path().join("out").join(users_file);
        handin::write_atomically(&users_file, "precious").unwrap();
        handin::write_atomically(&folder.path().join("handins/anna/raft.rs"), "//").unwrap();
        let error = grade(folder.path(), "--out @out").unwrap_err().to_string();
        assert!(error.contains("is not a results folder"), "{error}");
        assert_eq!(fs::read_to_string(users_file).unwrap(), "precious");
    }
}

#[test]
fn submissions_inside_the_results_sources_are_refused() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    handin::write_atomically(&at("out/options"), "[]\n1\n").unwrap();
    handin::write_atomically(&at("out/sources/anna/raft.rs"), "//").unwrap();
    handin::write_atomically(&at("out/sources/anna/notes.md"), "precious").unwrap();
    std::os::unix::fs::symlink("out/sources", at("handins")).unwrap();
    assert!(grade(folder.path(), "--out @out").is_err());
    assert!(at("out/sources/anna/notes.md").exists());
}

#[test]
fn a_results_folder_of_the_first_release_can_be_reused() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    handin::write_atomically(&at("handins/anna/raft.rs"), "//").unwrap();
    handin::write_atomically(&at("out/scores.csv"), "hand-in,points\n").unwrap();
    handin::write_atomically(&at("out/anna.txt"), "old feedback").unwrap();
    grade(folder.path(), "--out @out").unwrap();
}

#[test]
fn changed_tests_are_graded_again_with_the_stored_seed() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    handin::write_atomically(&at("handins/anna/raft.rs"), "//").unwrap();
    grade(folder.path(), "--out @out").unwrap();
    handin::write_atomically(&at("out/options"), "[\"--part\", \"2A\"]\nlab 1\n4242\n").unwrap();
    grade(folder.path(), "--out @out").unwrap();
    let log = fs::read_to_string(at("out/anna.txt")).unwrap();
    assert!(log.contains("--first-seed 4242 "), "{log}");
}

#[test]
fn shares_of_a_class_are_together_what_one_run_is() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    // Some have handed in the same.
    for i in 0..12 {
        handin::write_atomically(&at(&format!("handins/s{i}/raft.rs")), "/".repeat(i % 9)).unwrap();
    }
    grade(folder.path(), "--out @whole").unwrap();
    fs::create_dir(at("parts")).unwrap();
    for share in 1..=3 {
        grade(
            folder.path(),
            &format!("--out @part{share} --share {share}/3 --jobs 2"),
        )
        .unwrap();
        assert!(
            Command::new("cp")
                .arg("-r")
                .arg(at(&format!("part{share}/.")))
                .arg(at("parts"))
                .status()
                .unwrap()
                .success()
        );
    }
    let logs = |folder: &str| -> Vec<String> {
        (0..12)
            .map(|i| fs::read_to_string(at(folder).join(format!("s{i}.txt"))).unwrap())
            .collect()
    };
    let before = logs("parts");
    grade(folder.path(), "--out @parts").unwrap();
    assert_eq!(before, logs("parts"), "nothing is graded again");
    let scores = |folder: &str| fs::read_to_string(at(folder).join("scores.csv")).unwrap();
    assert_eq!(scores("parts"), scores("whole"));
    assert!(
        scores("whole").contains("\"s7\",7,7,\"\""),
        "{}",
        scores("whole")
    );
    // All have the same seeds, whichever process has graded them.
    let seeds = |log: &String| {
        log.split_once("--first-seed")
            .unwrap()
            .1
            .split(' ')
            .nth(1)
            .unwrap()
            .to_string()
    };
    assert!(
        logs("parts")
            .iter()
            .chain(&logs("whole"))
            .all(|log| seeds(log) == seeds(&before[0]))
    );
}

/// Moodle's worksheet, with a line for each participant: number, name, group and status.
fn worksheet(rows: &[(&str, &str, &str, &str)]) -> String {
    let head = "Identifier,Full name,Email address,Group,Status,Grade,Maximum Grade,Last modified (submission)\n";
    let row = |(number, name, group, status): &(&str, &str, &str, &str)| {
        format!(
            "Participant {number},{name},{name}@x.edu,{group},{status},,60.00,\"1 December 2026, 8:00 PM\"\n"
        )
    };
    head.to_string() + &rows.iter().map(row).collect::<String>()
}

#[test]
fn moodle_names_groups_and_may_leave_numbers_out() {
    let table = worksheet(&[
        ("1", "Anna Bell", "Team 4", ""),
        ("2", "Ben Ek", "Team 4", ""),
        ("3", "Cy Fu", "Default group", ""),
    ]);
    for (all, expected) in [
        (
            [
                "Lab 2-Anna Bell_1_assignsubmission_file/a.tar",
                "Monday-Ben Ek_2_assignsubmission_file/a.tar",
            ],
            [0, 1, 9],
        ),
        (
            [
                "Anna Bell_assignsubmission_file/a.tar",
                "Ben Ek_2_assignsubmission_file/a.tar",
            ],
            [0, 1, 9],
        ),
        (
            [
                "Team 4_3_assignsubmission_file/a.tar",
                "Default group_assignsubmission_file/a.tar",
            ],
            [0, 0, 1],
        ),
    ] {
        let one = class(&all, &table, &[], None).unwrap();
        let expected = expected.map(|i| {
            all.get(i)
                .map_or("", |file| file.strip_suffix("/a.tar").unwrap())
        });
        assert_eq!(
            (files(&one), unknown(&one).len()),
            (expected.map(str::to_string).to_vec(), 0)
        );
    }
    // Ann-Marie has left the course.
    let table = "Name\nMarie Bell\nBen Ek\n";
    let all = [
        "Ann-Marie Bell_1_assignsubmission_file/a.tar",
        "Ben Ek_2_assignsubmission_file/a.tar",
    ];
    assert_eq!(unknown(&class(&all, table, &[], None).unwrap()).len(), 1);
}

#[test]
fn moodle_is_understood_in_languages_that_nobody_has_listed() {
    let german = "ID,Vollständiger Name,E-Mail-Adresse,Status,Bewertung,Bestwertung,Zuletzt geändert (Abgabe)";
    let polish = "Identyfikator,Pełna nazwa,Adres e-mail,Status,Ocena,Ocena maksymalna,Ostatnio modyfikowane (zadanie)";
    let rows = "Teilnehmer/in123,Anna Bell,a@x.edu,Abgegeben - 2 Tage 10 Stunden zu spät,,\"60,00\",\"3. Dezember 2026, 09:59\"\n\
                Teilnehmer/in124,Ben Ek,b@x.edu,Keine Abgabe - Abgabeende überschritten seit: 9 Tage 5 Stunden,,\"60,00\",-\n";
    for names in [german, polish] {
        let table = format!("{names}\n{rows}");
        let one = roster(&table).unwrap();
        assert_eq!(
            one.people
                .iter()
                .map(|person| person.late.map(|late| late.days))
                .collect::<Vec<_>>(),
            [Some(Some(3)), None]
        );
        assert_eq!(
            (one.maximum(None), one.people[0].address()),
            (Some(60.0), Some("a@x.edu"))
        );
        let filled = String::from_utf8(
            one.filled(None, "Lab 3A", 60.0, &[Some(7.5), None])
                .unwrap(),
        )
        .unwrap();
        assert_eq!(filled, table.replace("spät,,", "spät,7.5,"));
        let handin = "Anna Bell_123_assignsubmission_file/a.tar";
        assert_eq!(
            files(&class(&[handin], &table, &[], None).unwrap()),
            ["Anna Bell_123_assignsubmission_file", ""]
        );
    }
}

#[test]
fn what_spreadsheets_add_is_no_student_and_no_digit() {
    let table = "Student ID,Name\n4000.0,Anna Bell\n4001.0,Ben Ek\n,Total\n";
    assert_eq!(
        files(&class(&["4000.tar", "4001.tar"], table, &[], None).unwrap()),
        ["4000.tar", "4001.tar"]
    );
    let table = "Student ID,Name\nstudent4000,Anna Bell\nTotal,\n";
    assert_eq!(
        files(&class(&["student4000.tar"], table, &[], None).unwrap()),
        ["student4000.tar"]
    );
    assert_eq!(
        names(&roster("Student,ID\nTest Student,1\nAnna Bell,2\n").unwrap()),
        ["Anna Bell"]
    );
}

#[test]
fn new_columns_have_the_names_that_their_system_wants_and_maxima_are_known() {
    let brightspace = "OrgDefinedId,Last Name,Lab 2 Points Grade <Numeric MaxPoints:45>,End-of-Line Indicator\n#7,Bell,,#\n";
    let one = roster(brightspace).unwrap();
    let filled =
        String::from_utf8(one.filled(None, "Lab 3A", 60.0, &[Some(7.5)]).unwrap()).unwrap();
    assert_eq!(
        filled,
        "OrgDefinedId,Last Name,Lab 2 Points Grade <Numeric MaxPoints:45>,Lab 3A Points Grade,End-of-Line Indicator\n#7,Bell,,7.5,#\n"
    );
    assert_eq!(
        (one.maximum(Some("Lab 2")), one.maximum(None)),
        (Some(45.0), None)
    );
    // Blackboard reads tabs only from files that are called .xls.
    let blackboard =
        roster("Last Name\tUsername\tLab 3 [Total Pts: 100 Score] |77\nBell\tabell\t\n").unwrap();
    assert_eq!(blackboard.maximum(Some("Lab 3")), Some(100.0));
    assert!(
        blackboard
            .filled(None, "Lab 3A", 60.0, &[Some(7.5)])
            .unwrap()
            .ends_with(b"Bell,abell,,7.5\n")
    );
    assert_eq!(roster(CANVAS).unwrap().maximum(Some("Lab 3")), Some(60.0));
}

#[test]
fn who_is_called_late_is_not_and_clones_are_called_as_their_students() {
    let found = |files: &[&str]| {
        let folder = tempfile::tempdir().unwrap();
        files
            .iter()
            .for_each(|file| handin::write_atomically(&folder.path().join(file), "").unwrap());
        Class::of(find(folder.path(), &[], None).unwrap().handins, None).students
    };
    let students = found(&["Anna Late/solution.tar", "Ben Ek/solution.tar"]);
    assert!(
        students.iter().all(|student| student.late.is_none()) && students[0].name == "Anna Late"
    );
    let clones = found(&[
        "lab3-anna-b/.git/HEAD",
        "lab3-anna-b/raft.rs",
        "lab3-ben/.git/HEAD",
        "lab3-ben/raft.rs",
    ]);
    assert_eq!([&clones[0].name[..], &clones[1].name], ["anna-b", "ben"]);
}

#[test]
fn a_deadline_lasts_until_its_end_and_clones_have_the_time_of_their_commit() {
    let seconds =
        |text: &str| due(text).unwrap().as_second() - time("2026-12-01 23:59").unwrap().as_second();
    assert_eq!(
        ["2026-12-01", "2026-12-01 23:59", "2026-12-01 23:59:30"].map(seconds),
        [59, 59, 30]
    );
    assert!(due("tomorrow").is_none());
    let folder = tempfile::tempdir().unwrap();
    let git = |words: &str| {
        let mut command = Command::new("git");
        command.args(words.split(' ')).current_dir(folder.path());
        command.env("GIT_COMMITTER_DATE", "1790000000 +0100");
        assert!(command.output().unwrap().status.success(), "git {words}");
    };
    git("init -q");
    git("-c user.name=a -c user.email=a@x.edu commit -q --allow-empty -m a");
    for then in ["pack-refs --all", "checkout -q --detach", "status"] {
        assert_eq!(
            commit_time(folder.path()).unwrap().as_second(),
            1_790_000_000,
            "before git {then}"
        );
        git(then);
    }
}

#[test]
fn what_the_instructor_has_said_once_is_remembered_and_old_scores_belong_to_one_lab() {
    let folder = tempfile::tempdir().unwrap();
    let at = |name: &str| folder.path().join(name);
    for (file, text) in [
        ("handins/x/raft.rs", "1"),
        ("handins/y/raft.rs", "22"),
        ("roster.csv", "Name\nAnna Bell\n"),
    ] {
        handin::write_atomically(&at(file), text).unwrap();
    }
    let run = |more: &str| {
        grade(
            folder.path(),
            &format!("--out @results --roster @roster.csv{more}"),
        )
        .map_err(|why| why.to_string())
    };
    let read = |name: &str| fs::read_to_string(at("results").join(name)).unwrap();
    assert!(
        run("")
            .unwrap_err()
            .contains("whose they are: 2 of the hand-ins")
    );
    assert!(read("report.html").contains("<td>x<td>not graded: nobody on the roster"));
    assert!(
        run(" --is x=nobody")
            .unwrap_err()
            .contains("1 of the hand-ins")
    );
    handin::write_atomically(&at("roster.csv"), "Name,Grade,Login\nAnna Bell,,anna\n").unwrap();
    run(" --is y=anna --column Grade --out-of 12.5").unwrap();
    assert!(read("grades.csv").ends_with("Anna Bell,2.5,anna\n"));
    let log = read("Anna Bell.txt");
    run("").unwrap();
    assert_eq!(
        (read("Anna Bell.txt"), &read("grades.csv")[..]),
        (log.clone(), "Name,Grade,Login,Lab 2A\nAnna Bell,,anna,2\n")
    );
    run(" --again anna").unwrap();
    assert_ne!(read("Anna Bell.txt"), log);
    let (log, options) = (read("Anna Bell.txt"), read("options"));
    // An earlier release has not written which lab it was.
    let lines: Vec<&str> = options.lines().collect();
    handin::write_atomically(
        &at("results/options"),
        format!("{}\n{}\n", lines[0], lines[2]),
    )
    .unwrap();
    run("").unwrap();
    assert_eq!(
        (read("Anna Bell.txt"), read("options")),
        (log.clone(), options.clone())
    );
    handin::write_atomically(&at("results/options"), options.replace(lines[1], "lab 7")).unwrap();
    run("").unwrap();
    assert_ne!(read("Anna Bell.txt"), log);
}
