//! Who has handed in what: a student for each person of the roster or, without a roster, for each name that the hand-ins have.

use crate::handins::Handin;
use crate::people::{Clue, Late, Roster, file_name, is_address};
use crate::systems::SYSTEMS;
use crate::walk::Found;
use anyhow::{Result, bail};
use grade::replace_control_chars;
use jiff::Timestamp;
use std::collections::{BTreeMap, HashSet};
use std::fmt::Write;
use std::path::Path;

/// Whose a hand-in is that is not to be graded, such as a teaching assistant's.
pub const NOBODY: &str = "nobody";

/// How many names a line shows.
const MOST_NAMES: usize = 10;

/// A row of the table of scores.
pub struct Student {
    pub name: String,
    pub addresses: Vec<String>,
    /// The newest hand-in.
    pub handin: Option<Handin>,
    /// How many there are.
    pub count: usize,
    pub late: Option<Late>,
}

impl Late {
    /// `known`: what the roster says.
    fn of(handin: &Handin, due: Option<Timestamp>, known: Option<Late>) -> Option<Late> {
        if let (Some(due), Some(time)) = (due, handin.time) {
            let seconds = u64::try_from(time.as_second() - due.as_second()).unwrap_or_default();
            let days = seconds.div_ceil(24 * 60 * 60) as u32;
            return (days > 0).then_some(Late { days: Some(days) });
        }
        known.or_else(|| handin.is_late.then_some(Late { days: None }))
    }
}

/// A class, as far as it is understood.
pub struct Class {
    pub students: Vec<Student>,
    /// Hand-ins that nobody is graded for, each with the reason.
    pub unknown: Vec<(Handin, String)>,
}

impl Class {
    /// Without a roster: everybody who has handed in anything.
    pub fn of(handins: Vec<Handin>, due: Option<Timestamp>) -> Class {
        let mut all: BTreeMap<String, Vec<Handin>> = BTreeMap::new();
        for handin in handins {
            all.entry(file_name(&handin.student))
                .or_default()
                .push(handin);
        }
        let students = all.into_iter().map(|(name, handins)| {
            let newest = Handin::newest(&handins.iter().collect::<Vec<_>>()).cloned();
            // The name of a group may have been cut.
            let called = handins[0].student.split(' ');
            let addresses = called
                .filter(|word| is_address(word))
                .map(str::to_string)
                .collect();
            let late = newest
                .as_ref()
                .and_then(|handin| Late::of(handin, due, None));
            Student {
                name,
                addresses,
                handin: newest,
                count: handins.len(),
                late,
            }
        });
        Class {
            students: students.collect(),
            unknown: Vec::new(),
        }
    }

    /// Everybody on the roster. `given`: files in `folder` that the instructor has assigned to students. `is_same`: whether two hand-ins have
    /// the same content.
    pub fn on(
        roster: &Roster,
        handins: Vec<Handin>,
        folder: &Path,
        given: &[String],
        due: Option<Timestamp>,
        is_same: &dyn Fn(&Handin, &Handin) -> bool,
    ) -> Result<Class> {
        // Whose each hand-in is, with what it calls them. None: perhaps it is theirs.
        let mut owners: Vec<BTreeMap<usize, Option<String>>> = vec![BTreeMap::new(); handins.len()];
        for system in &SYSTEMS {
            let own = || {
                handins
                    .iter()
                    .enumerate()
                    .filter(|(_, handin)| handin.system.name == system.name)
            };
            let authors: Vec<(usize, &Vec<Clue>)> = own()
                .flat_map(|(i, handin)| handin.authors.iter().map(move |author| (i, author)))
                .collect();
            let found = roster.find(
                system,
                &authors
                    .iter()
                    .map(|(_, author)| *author)
                    .collect::<Vec<_>>(),
            );
            for ((i, author), found) in authors.into_iter().zip(found) {
                let called = (found.len() < 2).then(|| handins[i].called(author));
                // It may be that of a group.
                let all = if found.is_empty() {
                    roster.members(author)
                } else {
                    found
                };
                owners[i].extend(all.into_iter().map(|one| (one, called.clone())));
            }
        }
        let mut assigned: BTreeMap<usize, Vec<usize>> = BTreeMap::new();
        for words in given {
            let Some((file, student)) = words.rsplit_once('=') else {
                bail!("--is {words}: it must be FILE=STUDENT");
            };
            let path = folder.join(file);
            let Some(i) = handins
                .iter()
                .position(|handin| handin.paths.contains(&path))
            else {
                bail!("--is {words}: {} is no hand-in", path.display());
            };
            let one = match roster.named(student)[..] {
                [one] => one,
                // Beyond all who are on the roster.
                [] if student == NOBODY => roster.people.len() + i,
                _ => bail!("--is {words}: the roster has no student, or several, called {student}"),
            };
            // With it, all that the same account has handed in: the newest counts.
            let account = |i: usize| (handins[i].system.name, &handins[i].student);
            let is_own =
                |j: &usize| *j == i || !account(i).0.is_empty() && account(*j) == account(i);
            let own: Vec<usize> = (0..handins.len()).filter(is_own).collect();
            own.iter().for_each(|j| owners[*j].clear());
            assigned.insert(one, own);
        }
        let mut unknown: BTreeMap<usize, String> = BTreeMap::new();
        for i in (0..handins.len()).filter(|i| !assigned.values().flatten().any(|other| other == i))
        {
            let uncertain = owners[i].iter().filter(|(_, called)| called.is_none());
            let names: Vec<&str> = uncertain
                .map(|(one, _)| &roster.people[*one].name[..])
                .collect();
            let why = match &owners[i] {
                _ if !names.is_empty() => names.join(" or "),
                _ if handins[i].authors.is_empty() => {
                    format!(
                        "nobody: {} does not say whose it is",
                        handins[i].system.name
                    )
                }
                owners if owners.is_empty() => "nobody on the roster".to_string(),
                _ => continue,
            };
            unknown.insert(i, why);
        }
        let mut students = Vec::new();
        for (one, person) in roster.people.iter().enumerate() {
            let all = (0..handins.len()).filter(|i| owners[*i].contains_key(&one));
            let (mut own, mut others): (Vec<usize>, Vec<usize>) =
                all.partition(|i| owners[*i][&one].is_some());
            if let Some(given) = assigned.get(&one) {
                (own, others) = (given.clone(), Vec::new());
            }
            // Two accounts are two people, though their names may be the same.
            let is_other = |i: &usize| {
                owners[*i].get(&one) != owners[own[0]].get(&one)
                    && !is_same(&handins[*i], &handins[own[0]])
            };
            if own.iter().any(is_other) {
                let why = format!("{}, or somebody else of this name", person.name);
                own.iter().for_each(|i| _ = unknown.insert(*i, why.clone()));
                others.append(&mut own);
            }
            let all: Vec<&Handin> = own.iter().chain(&others).map(|i| &handins[*i]).collect();
            let newest = if others.is_empty() {
                Handin::newest(&all)
            } else {
                None
            };
            students.push(Student {
                name: person.name.clone(),
                addresses: person.address().into_iter().map(str::to_string).collect(),
                count: all.len(),
                late: newest.and_then(|handin| Late::of(handin, due, person.late)),
                handin: newest.cloned(),
            });
        }
        let unknown = unknown
            .into_iter()
            .map(|(i, why)| (handins[i].clone(), why))
            .collect();
        Ok(Class { students, unknown })
    }
}

/// What was understood, before anything is graded.
pub fn summary(
    folder: &Path,
    found: &Found,
    class: &Class,
    roster: Option<&Path>,
    has_due: bool,
) -> String {
    let shown = |path: &Path| {
        replace_control_chars(&path.strip_prefix(folder).unwrap_or(path).to_string_lossy())
    };
    let list = |names: Vec<String>| -> String {
        let more = names.len().saturating_sub(MOST_NAMES);
        let end = if more > 0 {
            format!(" and {more} more")
        } else {
            String::new()
        };
        names[..names.len() - more].join("; ") + &end
    };
    let names = |is_meant: &dyn Fn(&&Student) -> bool| -> Vec<String> {
        class
            .students
            .iter()
            .filter(is_meant)
            .map(|student| replace_control_chars(&student.name))
            .collect()
    };
    let mut text = String::new();
    // Ignore errors: writing to a String does not fail.
    for system in SYSTEMS.iter().map(|system| system.name) {
        let own = || {
            found
                .handins
                .iter()
                .filter(|handin| handin.system.name == system)
        };
        let students = own()
            .map(|handin| &handin.student)
            .collect::<HashSet<_>>()
            .len();
        let files: usize = own().map(|handin| handin.paths.len()).sum();
        let (system, what) = if system.is_empty() {
            ("Collected by hand", "archives or folders")
        } else {
            (system, "files or folders")
        };
        if files > 0 {
            let _ = writeln!(text, "{system}: {students} students, {files} {what}");
        }
    }
    let again = names(&|student| student.count > 1 && student.handin.is_some());
    let late = names(&|student| student.late.is_some());
    let timeless = names(&|student| {
        has_due
            && student
                .handin
                .as_ref()
                .is_some_and(|handin| handin.time.is_none())
    });
    let absent = names(&|student| student.count == 0);
    let aside = found
        .aside
        .iter()
        .map(|path| shown(path))
        .collect::<Vec<_>>();
    if let Some(roster) = roster {
        let _ = writeln!(
            text,
            "{}: {} students",
            replace_control_chars(&roster.to_string_lossy()),
            class.students.len()
        );
    }
    for (names, what) in [
        (again, "handed in more than once, and the newest counts"),
        (late, "late"),
        (timeless, "without a time, so --due says nothing of them"),
        (absent, "handed in nothing"),
        (aside, "left aside: no archives, no folders"),
    ] {
        if !names.is_empty() {
            let _ = writeln!(text, "{} {what}: {}", names.len(), list(names));
        }
    }
    if let Some((first, _)) = class.unknown.first() {
        let _ = writeln!(text, "\nNot graded, because it is not certain whose it is:");
        for (handin, why) in &class.unknown {
            let _ = writeln!(
                text,
                "  {}: {}",
                shown(&handin.paths[0]),
                replace_control_chars(why)
            );
        }
        let first = shown(&first.paths[0]);
        let _ = writeln!(
            text,
            "Say once whose it is, for example: --is \"{first}=STUDENT\", or --is \"{first}={NOBODY}\""
        );
    }
    text
}

/// Everybody with the files of their hand-in.
pub fn list(folder: &Path, class: &Class) -> String {
    let widest = class
        .students
        .iter()
        .map(|student| student.name.chars().count())
        .max()
        .unwrap_or_default();
    let line = |student: &Student| {
        let paths = student.handin.iter().flat_map(|handin| &handin.paths);
        let names = paths.map(|path| {
            path.strip_prefix(folder)
                .unwrap_or(path)
                .to_string_lossy()
                .into_owned()
        });
        format!(
            "{:<widest$}  {}\n",
            replace_control_chars(&student.name),
            replace_control_chars(&names.collect::<Vec<_>>().join(", "))
        )
    };
    class.students.iter().map(line).collect()
}
