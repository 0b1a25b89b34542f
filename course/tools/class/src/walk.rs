//! Finds the hand-ins of a class in a folder: as an instructor has collected them, or as a system exports them.
//!
//! Nothing is guessed. The form of a system's names counts only if everything in a folder has it. Otherwise each archive and
//! each folder is the hand-in of one student, who is called as it is.

use crate::details::{Details, VERSIONS, beside, commit_time, label, time, version};
use crate::handins::{Handin, entries, name};
use crate::systems::{FORMS, Kind, System, system};
use anyhow::{Context, Result};
use grade::is_archive;
use regex_lite::{Captures, Regex, escape};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};

/// What is in the folder of a class.
#[derive(Default)]
pub struct Found {
    pub handins: Vec<Handin>,
    /// Files that are no hand-ins.
    pub aside: Vec<PathBuf>,
}

/// Reads a folder, and those in it that hold the hand-ins of several students. Passes over `ignored`. `is_student`: whether somebody on the
/// roster has this name.
pub fn find(
    folder: &Path,
    ignored: &[PathBuf],
    is_student: Option<&dyn Fn(&str) -> bool>,
) -> Result<Found> {
    let above = folder
        .canonicalize()
        .with_context(|| format!("cannot find {}", folder.display()))?;
    let ignored = ignored.iter().filter_map(|path| path.canonicalize().ok());
    let seen = ignored
        .chain(above.ancestors().map(Path::to_path_buf))
        .collect();
    let mut walk = Walk {
        is_student,
        seen,
        found: Found::default(),
    };
    walk.read(folder, "", false)?;
    let all = walk.found.handins.clone();
    for handin in &mut walk.found.handins {
        // Their results are files, whose names may differ in more than the case only.
        let own = handin.student.to_lowercase();
        let is_other =
            |other: &Handin| other.student.to_lowercase() == own && other.place != handin.place;
        if !handin.place.is_empty() && all.iter().any(is_other) {
            handin.student = format!("{} ({})", handin.student, handin.place);
        }
        // Who has put it into the folder `late` knows better than its author.
        if !handin.is_late && ["", "GitHub Classroom"].contains(&handin.system.name) {
            handin.time = handin.time.or_else(|| commit_time(&handin.paths[0]));
        }
    }
    Ok(walk.found)
}

struct Walk<'a> {
    is_student: Option<&'a dyn Fn(&str) -> bool>,
    /// What was read, or is ignored: a link may lead back to it.
    seen: HashSet<PathBuf>,
    found: Found,
}

impl Walk<'_> {
    fn read(&mut self, folder: &Path, section: &str, is_late: bool) -> Result<()> {
        let mut entries =
            entries(folder).with_context(|| format!("cannot read {}", folder.display()))?;
        entries.retain(|path| path.canonicalize().is_ok_and(|path| self.seen.insert(path)));
        let (mut handins, others) = match self.export(folder, &entries) {
            Some((system, form)) => {
                let (own, others) = entries
                    .into_iter()
                    .partition(|path| form.is_match(&name(path)));
                (exported(system, &form, folder, own), others)
            }
            None => (Vec::new(), entries),
        };
        // An archive in a folder can have the student's name, or the folder has it.
        let has_sections =
            self.is_student.is_some() || others.iter().any(|path| self.holds(path) > 1);
        for path in others {
            let name = name(&path);
            let student = if path.is_dir() { &name } else { stem(&name) };
            let is_own = self.is_students(&path);
            if !is_own
                && (self.is_section(&path)
                    || has_sections && self.holds(&path) == 1 && !is_handin(&path))
            {
                let section = if says_late(&path) { section } else { &name };
                self.read(&path, section, is_late || says_late(&path))?;
            } else if is_own
                || path.is_dir()
                || is_archive(&name)
                || self.is_student.is_some() && is_handin(&path)
            {
                let (student, place) = (student.to_string(), section.to_string());
                let (system, (path, time)) = match version(&path) {
                    Some(version) => (system("Submitty"), version),
                    None => (system(""), (path, None)),
                };
                let (authors, is_late) = (vec![vec![(Kind::Whole, student.clone())]], false);
                let paths = vec![path];
                if paths[0].exists() {
                    handins.push(Handin {
                        student,
                        authors,
                        paths,
                        system,
                        time,
                        is_late,
                        number: 0,
                        place,
                    });
                }
            } else {
                self.found.aside.push(path);
            }
        }
        handins
            .iter_mut()
            .for_each(|handin| handin.is_late |= is_late);
        self.found.handins.extend(handins);
        Ok(())
    }

    /// Whether a file or a folder is called like somebody on the roster. A folder with the hand-ins of others is none of theirs.
    fn is_students(&self, path: &Path) -> bool {
        let name = name(path);
        let is = |is_student: &dyn Fn(&str) -> bool| {
            if !path.is_dir() {
                return is_student(stem(&name));
            }
            let all = || entries(path).unwrap_or_default();
            is_student(&name)
                && !all().iter().any(|path| self.is_students(path))
                && self.export(path, &all()).is_none()
        };
        self.is_student.is_some_and(is)
    }

    /// The system whose form all entries have that can be hand-ins, and the form. Its numbers must mean what they mean there:
    /// `2026_12_21_anna.tar` is no file of a student called 2026. What is called like a student may lie beside them.
    fn export(&self, folder: &Path, entries: &[PathBuf]) -> Option<(&'static System, Regex)> {
        let names: Vec<String> = entries.iter().map(|path| name(path)).collect();
        let is_export = |(_, form): &&(&System, Regex)| {
            let own: Vec<Captures<'_>> = names
                .iter()
                .filter_map(|name| form.captures(name))
                .collect();
            let (mut people, mut files) = (HashMap::new(), HashSet::new());
            let is_sound = |parts: &Captures<'_>| {
                let part = |key| parts.name(key).map(|part| part.as_str().to_string());
                let person = part("name");
                person
                    .as_ref()
                    .is_none_or(|name| name.contains(char::is_alphabetic))
                    && part("file").is_none_or(|file| files.insert(file))
                    && part("id")
                        .is_none_or(|id| *people.entry(id).or_insert(person.clone()) == person)
            };
            let is_free = |(path, name): (&PathBuf, &String)| {
                form.is_match(name)
                    || self.is_students(path)
                    || self.is_section(path)
                    || path.is_file() && !is_archive(name) && !is_handin(path)
            };
            !own.is_empty() && own.iter().all(is_sound) && entries.iter().zip(&names).all(is_free)
        };
        let clones = || {
            let own_name = name(&folder.canonicalize().ok()?);
            let assignment = own_name
                .strip_suffix("-submissions")
                .map(str::to_string)
                .or_else(|| shared(entries))?;
            Some((
                system("GitHub Classroom"),
                Regex::new(&format!("^{}-(?<login>.+)$", escape(&assignment))).ok()?,
            ))
        };
        FORMS
            .iter()
            .find(is_export)
            .cloned()
            .or_else(|| clones().filter(|clones| is_export(&clones)))
    }

    /// How many hand-ins a folder has in it; 2 stands for an export. Links are not followed.
    fn holds(&self, path: &Path) -> usize {
        let all = if path.is_symlink() {
            Vec::new()
        } else {
            entries(path).unwrap_or_default()
        };
        match self.export(path, &all) {
            Some(_) => 2,
            None if all.iter().any(|path| path.join(VERSIONS).exists()) => 2,
            None if is_handin(path) => 1,
            None => all
                .iter()
                .map(|path| self.holds(path) + usize::from(is_archive(&name(path))))
                .sum(),
        }
    }

    /// Whether a folder has the hand-ins of several students.
    fn is_section(&self, path: &Path) -> bool {
        path.is_dir()
            && (self.holds(path) > 1 || name(path).eq_ignore_ascii_case("late") && !is_handin(path))
    }
}

/// The hand-ins in what a system has exported to a folder, each with all of its files.
fn exported(
    system: &'static System,
    form: &Regex,
    folder: &Path,
    entries: Vec<PathBuf>,
) -> Vec<Handin> {
    let details = beside(folder, &entries);
    let mut handins: BTreeMap<(String, String), Handin> = BTreeMap::new();
    for path in entries {
        let name = name(&path);
        let Some(parts) = form.captures(&name) else {
            continue;
        };
        let part = |key| parts.name(key).map_or("", |part| part.as_str());
        let (who, attempt) = (part("who"), part("attempt"));
        let Details {
            authors,
            time: created,
        } = details
            .get(who)
            .cloned()
            .unwrap_or_else(|| Details::of(&parts));
        let time = created.or_else(|| time(attempt));
        let is_certain = authors
            .iter()
            .flatten()
            .any(|(kind, _)| *kind != Kind::Name);
        let handin = handins
            .entry((who.to_string() + &label(&authors), attempt.to_string()))
            .or_insert_with(|| Handin {
                student: if authors.is_empty() {
                    who.to_string()
                } else {
                    label(&authors)
                },
                authors,
                paths: Vec::new(),
                system,
                time,
                is_late: !part("late").is_empty(),
                number: time.map_or_else(
                    || attempt.parse().unwrap_or_default(),
                    |time| time.as_second(),
                ),
                place: if is_certain {
                    String::new()
                } else {
                    who.to_string()
                },
            });
        handin.number = handin.number.max(part("file").parse().unwrap_or_default());
        handin.paths.push(path);
    }
    handins.into_values().collect()
}

/// What the names of several clones begin with.
fn shared(entries: &[PathBuf]) -> Option<String> {
    let mut clones = entries
        .iter()
        .filter(|path| path.join(".git").exists())
        .map(|path| name(path));
    let first = clones.next()?;
    let same = |other: String| {
        first
            .bytes()
            .zip(other.bytes())
            .take_while(|(a, b)| a == b)
            .count()
    };
    Some(
        first
            .get(..clones.map(same).min()?)?
            .rsplit_once('-')?
            .0
            .to_string(),
    )
}

/// The name of a file without its end, of which `.tar.gz` is one.
fn stem(name: &str) -> &str {
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    stem.rsplit_once('.')
        .filter(|(_, end)| end.eq_ignore_ascii_case("tar"))
        .map_or(stem, |(stem, _)| stem)
}

/// Whether this is a source file, or a folder that has the files of one hand-in in it.
fn is_handin(path: &Path) -> bool {
    let is_part = |path: &Path| {
        let name = name(path).to_lowercase();
        let is_packed = is_archive(&name) && name.starts_with("lab") && name.contains("-handin");
        is_packed
            || name.ends_with(".rs")
            || ["src", "raft", "kvraft", "cargo.toml", VERSIONS].contains(&&name[..])
    };
    if path.is_dir() {
        entries(path).is_ok_and(|all| all.iter().any(|path| is_part(path)))
    } else {
        is_part(path)
    }
}

fn says_late(path: &Path) -> bool {
    name(path)
        .split(|c: char| !c.is_alphanumeric())
        .any(|word| word.eq_ignore_ascii_case("late"))
}
