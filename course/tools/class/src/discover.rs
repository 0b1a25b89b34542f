//! Finds the submissions in a folder that an instructor collected or a course system exported.
//!
//! A folder counts as a system's export only if its entries fit that system's pattern. Otherwise
//! each archive and each subfolder is one submission, named after its student.
//!
//! Every upload is reported, whether or not it can count. Only the ledger chooses among them.

use crate::export_archive::is_unpacked_export;
use crate::export_metadata::{
    Metadata, SUBMITTY_SETTINGS_FILE, SubmittyVersion, is_submitty_side_folder,
    lacks_blackboard_files, read_metadata,
};
use crate::identifier::{Author, Identifier, Kind, join_labels, to_file_name};
use crate::ilias;
use crate::lateness::{LateFinding, Lateness, parse_time};
use crate::lms::{self, EXPORT_FORMATS, ExportFormat};
use crate::roster::Roster;
use crate::submission::{Submission, SubmissionTime, file_name, list_folder};
use crate::versions;
use anyhow::{Context, Result};
use grade::is_archive;
use grade::lab::Lab;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use regex_lite::{Captures, Regex, escape};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::mem;
use std::path::{Path, PathBuf};

/// The contents of a class's folder.
#[derive(Default)]
pub struct Discovery {
    pub submissions: Vec<Submission>,
    /// The files that are not submissions.
    pub ignored_files: Vec<PathBuf>,
}

/// Searches `folder`, including any subfolders for the course's sections, but not the `excluded`
/// paths. Times without an offset are in `zone`.
pub fn find_submissions(
    folder: &Path,
    excluded: &[PathBuf],
    roster: Option<&Roster>,
    zone: &TimeZone,
    lab: Lab,
) -> Result<Discovery> {
    let real_folder = folder
        .canonicalize()
        .with_context(|| format!("cannot find {}", folder.display()))?;
    let excluded = excluded.iter().filter_map(|path| path.canonicalize().ok());
    let ancestors = real_folder.ancestors().map(Path::to_path_buf);
    let mut scanner = FolderScanner {
        roster,
        zone,
        visited: excluded.chain(ancestors).collect(),
        has_late_folder: false,
        found: Discovery::default(),
    };
    scanner.visit(folder, "", false)?;

    let mut found = scanner.found;
    distinguish_sections(&mut found.submissions);
    for mut submission in mem::take(&mut found.submissions) {
        let is_by_hand = *submission.system == lms::BY_HAND;
        if is_by_hand && scanner.has_late_folder && submission.late_mark.is_none() {
            let mark = LateFinding::new(Lateness::ON_TIME, "not in the late folder");
            submission.late_mark = Some(mark);
        }
        found.submissions.extend(versions::split(submission, lab));
    }
    Ok(found)
}

/// Adds the section to each account name that also occurs in another section. The comparison is
/// case-insensitive, because these names become file names.
fn distinguish_sections(submissions: &mut [Submission]) {
    let mut sections: HashMap<String, HashSet<String>> = HashMap::new();
    for submission in submissions.iter() {
        let account = submission.account.to_lowercase();
        let section = submission.section.clone();
        sections.entry(account).or_default().insert(section);
    }
    for submission in submissions {
        let is_ambiguous = sections[&submission.account.to_lowercase()].len() > 1;
        if is_ambiguous && !submission.section.is_empty() {
            submission.account = format!("{} ({})", submission.account, submission.section);
        }
    }
}

struct FolderScanner<'a> {
    roster: Option<&'a Roster>,
    zone: &'a TimeZone,
    /// The real paths that were already read or are excluded. A symbolic link may lead back to one.
    visited: HashSet<PathBuf>,
    has_late_folder: bool,
    found: Discovery,
}

impl FolderScanner<'_> {
    fn visit(&mut self, folder: &Path, section: &str, is_late: bool) -> Result<()> {
        let mut entries =
            list_folder(folder).with_context(|| format!("cannot read {}", folder.display()))?;
        entries.retain(|path| !is_submitty_side_folder(path));
        entries.retain(|path| path.canonicalize().is_ok_and(|p| self.visited.insert(p)));

        for path in entries.clone() {
            if is_unpacked_export(&path, &entries)? {
                entries.retain(|other| *other != path);
                self.found.ignored_files.push(path);
            }
        }

        let mut submissions = Vec::new();
        if let Some(format) = self.detect_format(folder, &entries) {
            let is_exported = |path: &PathBuf| format.pattern.is_match(&file_name(path));
            let (exported, others) = entries.into_iter().partition(is_exported);
            submissions = read_export(&format, folder, exported, self.zone)?;
            entries = others;
        }
        // A folder with one archive is either a student's folder or a section with one student.
        let expects_sections = self.roster.is_some()
            || entries
                .iter()
                .any(|path| self.count_submissions_in(path) > 1);
        for path in entries {
            let name = file_name(&path);
            let is_named_after_student = self.is_named_after_student(&path);
            let is_small_section = || {
                expects_sections && self.count_submissions_in(&path) == 1 && !has_lab_files(&path)
            };
            if !is_named_after_student && (self.is_section(&path) || is_small_section()) {
                if has_late_in_name(&path) {
                    self.has_late_folder = true;
                    self.visit(&path, section, true)?;
                } else {
                    self.visit(&path, &name, is_late)?;
                }
            } else if is_named_after_student
                || path.is_dir()
                || is_archive(&name)
                || self.roster.is_some() && has_lab_files(&path)
            {
                submissions.extend(read_named_entry(path, section));
            } else {
                self.found.ignored_files.push(path);
            }
        }
        if is_late {
            for submission in &mut submissions {
                let mark = LateFinding::new(Lateness::LateByUnknownDays, "in the late folder");
                submission.late_mark = Some(mark);
            }
        }
        self.found.submissions.extend(submissions);
        Ok(())
    }

    /// Returns whether `path` is named after a student or a group on the roster. A folder that
    /// holds other students' submissions never is.
    fn is_named_after_student(&self, path: &Path) -> bool {
        let Some(roster) = self.roster else {
            return false;
        };
        let name = file_name(path);
        if !path.is_dir() {
            return roster.has_student_or_group(strip_extension(&name));
        }
        if !roster.has_student_or_group(&name) {
            return false;
        }
        let entries = list_folder(path).unwrap_or_default();
        !entries.iter().any(|path| self.is_named_after_student(path))
            && self.detect_format(path, &entries).is_none()
    }

    /// Returns the export format that the names of the `entries` fit, if any. Folders for sections,
    /// and files that are named after students, do not have to fit it.
    fn detect_format(&self, folder: &Path, entries: &[PathBuf]) -> Option<ExportFormat> {
        let names: Vec<String> = entries.iter().map(|path| file_name(path)).collect();
        let fits = |format: &ExportFormat| {
            let is_allowed = |(path, name): (&PathBuf, &String)| {
                format.pattern.is_match(name)
                    || self.is_named_after_student(path)
                    || self.is_section(path)
                    || path.is_file() && !is_archive(name) && !has_lab_files(path)
            };
            if !has_consistent_matches(&format.pattern, &names) {
                return false;
            }
            let stray_count = entries
                .iter()
                .zip(&names)
                .filter(|e| !is_allowed(*e))
                .count();
            let match_count = names.iter().filter(|n| format.pattern.is_match(n)).count();
            // If the system marks late files, a wrong guess would declare all files on time. Such a
            // format therefore has to fit without exceptions.
            stray_count == 0 || !format.system.marks_late && stray_count < match_count
        };
        let fixed_format = EXPORT_FORMATS.iter().find(|format| fits(format)).cloned();
        fixed_format.or_else(|| github_classroom_format(folder, entries).filter(fits))
    }

    /// Counts the submissions in a folder, without following links. An export counts as two,
    /// because callers only distinguish none, one and several.
    fn count_submissions_in(&self, path: &Path) -> usize {
        let entries = if path.is_symlink() {
            Vec::new()
        } else {
            list_folder(path).unwrap_or_default()
        };
        let is_from_submitty = |entry: &PathBuf| entry.join(SUBMITTY_SETTINGS_FILE).exists();
        if self.detect_format(path, &entries).is_some() || entries.iter().any(is_from_submitty) {
            return 2;
        }
        if has_lab_files(path) {
            return 1;
        }
        entries
            .iter()
            .map(|entry| {
                self.count_submissions_in(entry) + usize::from(is_archive(&file_name(entry)))
            })
            .sum()
    }

    /// Returns whether `path` is a folder for the submissions of several students.
    fn is_section(&self, path: &Path) -> bool {
        let is_late_folder =
            || file_name(path).eq_ignore_ascii_case("late") && !has_lab_files(path);
        path.is_dir() && (self.count_submissions_in(path) > 1 || is_late_folder())
    }
}

/// Returns whether some of the `names` match `pattern`, and their numbers are plausible. For
/// example, `2026_12_21_anna.tar` is not a Canvas file of a student named 2026.
fn has_consistent_matches(pattern: &Regex, names: &[String]) -> bool {
    let mut names_by_id = HashMap::new();
    let mut file_numbers = HashSet::new();
    let mut has_match = false;
    for groups in names.iter().filter_map(|name| pattern.captures(name)) {
        let group = |key| groups.name(key).map(|group| group.as_str());
        let name = group("name");
        let is_consistent = name.is_none_or(|name| name.contains(char::is_alphabetic))
            && group("file").is_none_or(|number| file_numbers.insert((number, group("late"))))
            && group("id").is_none_or(|id| *names_by_id.entry(id).or_insert(name) == name);
        if !is_consistent {
            return false;
        }
        has_match = true;
    }
    has_match
}

/// Reads a file or a folder that is named after its student.
fn read_named_entry(path: PathBuf, section: &str) -> Vec<Submission> {
    let name = file_name(&path);
    let account = if path.is_dir() {
        &name
    } else {
        strip_extension(&name)
    };
    let author = Author(vec![Identifier::new(Kind::Any, account)]);
    let mut unsplit = Submission::new(&lms::BY_HAND, account.to_string(), vec![author]);
    unsplit.section = section.to_string();
    let Some(versions) = SubmittyVersion::read_all(&path) else {
        unsplit.paths = vec![path];
        return vec![unsplit];
    };
    let to_submission = |version| read_submitty_version(&unsplit, version);
    versions.iter().map(to_submission).collect()
}

fn read_submitty_version(unsplit: &Submission, version: &SubmittyVersion) -> Submission {
    let mut submission = Submission {
        system: &lms::SUBMITTY,
        time: SubmissionTime::new(version.time, "Submitty's time"),
        paths: vec![version.folder.clone()],
        sequence: version.number,
        is_inactive: version.is_inactive,
        ..unsplit.clone()
    };
    if !version.folder.exists() {
        submission.missing_because = Some("only Submitty's history lists it".to_string());
    } else if version.is_checkout() {
        submission.export_entry = Some(version.folder.clone());
        match version.find_checkout() {
            Some(checkout) => submission.paths = vec![checkout],
            None => {
                let cause = "it was submitted with git, and has no `checkout` folder";
                submission.missing_because = Some(cause.to_string());
            }
        }
    }
    submission
}

/// Groups the `entries` of an export by attempt.
fn read_export(
    format: &ExportFormat,
    folder: &Path,
    mut entries: Vec<PathBuf>,
    zone: &TimeZone,
) -> Result<Vec<Submission>> {
    let metadata = read_metadata(folder, &entries, zone)?;
    let is_gradescope = *format.system == lms::GRADESCOPE;
    if is_gradescope {
        let listed = metadata.keys().map(|key| folder.join(key));
        entries.extend(listed.filter(|path| !path.exists()));
    }
    let mut attempts = BTreeMap::new();
    let mut unexported = Vec::new();
    for path in entries {
        let name = file_name(&path);
        let Some(groups) = format.pattern.captures(&name) else {
            continue;
        };
        let group = |key| groups.name(key).map_or("", |group| group.as_str());
        let metadata = metadata.get(group("key"));
        let new = parse_exported_name(format, &groups, metadata, zone);
        let key = [group("key"), &new.account, group("attempt"), group("late")].map(str::to_string);
        let submission = attempts.entry(key).or_insert(new);
        if let Ok(file_number) = group("file").parse() {
            submission.sequence = submission.sequence.max(file_number);
        }
        submission.paths.push(path);
        for &time in metadata.iter().flat_map(|metadata| &metadata.other_times) {
            unexported.push(from_gradescope_history(submission, time));
        }
    }
    let mut submissions: Vec<Submission> = attempts.into_values().collect();
    for submission in &mut submissions {
        if is_gradescope && !submission.paths[0].exists() {
            submission.missing_because = Some("only Gradescope's metadata lists it".to_string());
        } else if *format.system == lms::BLACKBOARD && lacks_blackboard_files(&submission.paths) {
            submission.missing_because = Some("its receipt came without the files".to_string());
        }
    }
    if *format.system == lms::ILIAS {
        return Ok(ilias::split_uploads(folder, submissions));
    }
    submissions.extend(unexported);
    Ok(submissions)
}

/// Returns a missing upload for an entry in Gradescope's history, which the authors of the `active`
/// submission made at another `time`.
fn from_gradescope_history(active: &Submission, time: Timestamp) -> Submission {
    let name = format!("{}'s upload of {time:.0}", to_file_name(&active.account));
    Submission {
        paths: vec![active.paths[0].with_file_name(name)],
        time: SubmissionTime::new(Some(time), "time in the metadata"),
        is_inactive: active.timestamp().is_some_and(|active| time > active),
        missing_because: Some("Gradescope exports only the active submission".to_string()),
        ..active.clone()
    }
}

/// Returns the submission that a file's name and metadata describe, still without its paths.
fn parse_exported_name(
    format: &ExportFormat,
    groups: &Captures<'_>,
    metadata: Option<&Metadata>,
    zone: &TimeZone,
) -> Submission {
    let group = |key| groups.name(key).map_or("", |group| group.as_str());
    let authors = match metadata {
        Some(metadata) => metadata.authors.clone(),
        None => parse_author(groups).into_iter().collect(),
    };
    let account = if authors.is_empty() {
        group("key").to_string()
    } else {
        join_labels(&authors)
    };
    let mut identifiers = authors.iter().flat_map(|author| &author.0);
    let has_only_names = identifiers.all(|identifier| identifier.kind == Kind::Name);

    let mut submission = Submission::new(format.system, account, authors);
    submission.time = SubmissionTime::new(metadata.and_then(|m| m.time), "time in the metadata")
        .or_else(|| {
            SubmissionTime::new(parse_time(group("attempt"), zone), "time in the file name")
        });
    submission.sequence = group("attempt").parse().unwrap_or_default();
    if has_only_names {
        submission.section = group("key").to_string();
    }
    if format.system.marks_late {
        let system = format.system.name;
        submission.late_mark = Some(if group("late").is_empty() {
            LateFinding::new(Lateness::ON_TIME, format!("no late mark from {system}"))
        } else {
            LateFinding::new(Lateness::LateByUnknownDays, format!("{system}'s late mark"))
        });
    }
    submission
}

fn parse_author(groups: &Captures<'_>) -> Option<Author> {
    let kinds = [
        ("email", Kind::Email),
        ("login", Kind::Login),
        ("name", Kind::Name),
        ("id", Kind::Id),
    ];
    let identifiers: Vec<Identifier> = kinds
        .into_iter()
        .filter_map(|(key, kind)| Some(Identifier::new(kind, groups.name(key)?.as_str())))
        .collect();
    (!identifiers.is_empty()).then_some(Author(identifiers))
}

/// Builds the format for clones named `ASSIGNMENT-LOGIN`.
fn github_classroom_format(folder: &Path, entries: &[PathBuf]) -> Option<ExportFormat> {
    let folder_name = file_name(&folder.canonicalize().ok()?);
    let assignment = match folder_name.strip_suffix("-submissions") {
        Some(assignment) => assignment.to_string(),
        None => common_clone_prefix(entries)?,
    };
    Some(ExportFormat {
        system: &lms::GITHUB_CLASSROOM,
        pattern: Regex::new(&format!("^{}-(?<login>.+)$", escape(&assignment))).ok()?,
    })
}

/// Returns the prefix that the names of all clones share, up to its last hyphen. Returns `None` if
/// there are fewer than two clones.
fn common_clone_prefix(entries: &[PathBuf]) -> Option<String> {
    let mut names = entries
        .iter()
        .filter(|path| path.join(".git").exists())
        .map(|path| file_name(path));
    let first = names.next()?;
    let common_length = |other: String| {
        let pairs = first.bytes().zip(other.bytes());
        pairs.take_while(|(a, b)| a == b).count()
    };
    let prefix = first.get(..names.map(common_length).min()?)?;
    Some(prefix.rsplit_once('-')?.0.to_string())
}

/// Removes a file name's extension, which can be a double one such as `.tar.gz`.
fn strip_extension(name: &str) -> &str {
    let stem = name.rsplit_once('.').map_or(name, |(stem, _)| stem);
    match stem.rsplit_once('.') {
        Some((inner_stem, extension)) if extension.eq_ignore_ascii_case("tar") => inner_stem,
        _ => stem,
    }
}

/// Returns whether `path` is a part of a solution, or a folder that directly contains such a part.
fn has_lab_files(path: &Path) -> bool {
    let is_lab_file = |path: &Path| {
        let name = file_name(path).to_lowercase();
        let is_packed = is_archive(&name) && name.starts_with("lab") && name.contains("-handin");
        let known_names = [
            "src",
            "raft",
            "kvraft",
            "cargo.toml",
            SUBMITTY_SETTINGS_FILE,
        ];
        is_packed || name.ends_with(".rs") || known_names.contains(&name.as_str())
    };
    if path.is_dir() {
        list_folder(path).is_ok_and(|entries| entries.iter().any(|entry| is_lab_file(entry)))
    } else {
        is_lab_file(path)
    }
}

fn has_late_in_name(path: &Path) -> bool {
    file_name(path)
        .split(|c: char| !c.is_alphanumeric())
        .any(|word| word.eq_ignore_ascii_case("late"))
}
