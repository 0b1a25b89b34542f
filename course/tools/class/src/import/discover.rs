//! Finds the submissions in a folder that an instructor collected or a course system exported.
//!
//! A folder counts as a system's export only if its entries fit that system's pattern. Otherwise
//! each archive and each subfolder is one submission, named after its student.
//!
//! Every upload is reported, whether or not it can count. Only the ledger chooses among them.

use crate::import::export_archive::is_zip_of_unpacked_export;
use crate::import::export_metadata::{
    SUBMITTY_SETTINGS_FILE, SubmissionMetadata, SubmittyVersion, is_submitty_auxiliary_folder,
    lacks_blackboard_files, read_metadata,
};
use crate::import::ilias;
use crate::import::roster::Roster;
use crate::import::versions;
use crate::model::identifier::{Author, Identifier, Kind, join_author_labels, to_file_name};
use crate::model::lateness::{Lateness, LatenessFinding, parse_time};
use crate::model::lms::{self, EXPORT_FORMATS, ExportFormat};
use crate::model::submission::{
    Submission, SubmissionTime, file_name, is_code_saved_as_text, list_folder,
};
use anyhow::{Context, Result};
use grade::WorkspaceRule;
use grade::is_archive;
use grade::lab::Lab;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use regex_lite::{Captures, Regex, escape};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::mem;
use std::path::{Path, PathBuf};

/// How many students may share a file's number. A number that more of them have in their file
/// names is a year or a course number, as in `anna_1001_2026_lab3.tar`.
const MAX_GROUP_SIZE: usize = 10;

/// The longest number that ends a group's name, unless the roster has the group. A longer one is
/// more likely a student's ID.
const MAX_GROUP_NUMBER_DIGITS: usize = 2;

/// The contents of a class's folder.
#[derive(Default)]
pub struct DiscoveredFiles {
    pub submissions: Vec<Submission>,
    /// The files that are not submissions.
    pub ignored_files: Vec<PathBuf>,
}

/// Where the submissions are, and how to read them.
pub struct SearchOptions<'a> {
    pub folder: &'a Path,
    /// The paths in `folder` that are not submissions.
    pub excluded: Vec<PathBuf>,
    pub roster: Option<&'a Roster>,
    /// The zone of a time without an offset.
    pub zone: &'a TimeZone,
    /// The names of the course systems whose exports earlier runs found in `folder`.
    pub known_systems: Vec<String>,
    pub lab: Lab,
    pub workspace_rule: WorkspaceRule,
}

/// Searches the class's folder, including any subfolders for the course's sections.
pub fn find_submissions(options: &SearchOptions<'_>) -> Result<DiscoveredFiles> {
    let folder = options.folder;
    let real_folder = folder
        .canonicalize()
        .with_context(|| format!("cannot find {}", folder.display()))?;
    let excluded = options
        .excluded
        .iter()
        .filter_map(|path| path.canonicalize().ok());
    let ancestors = real_folder.ancestors().map(Path::to_path_buf);
    let mut scanner = FolderScanner {
        options,
        visited: excluded.chain(ancestors).collect(),
        has_late_folder: false,
        found: DiscoveredFiles::default(),
    };
    scanner.visit(folder, "", false)?;

    let mut found = scanner.found;
    add_section_to_ambiguous_accounts(&mut found.submissions);
    for mut submission in mem::take(&mut found.submissions) {
        submission.workspace_rule = options.workspace_rule.clone();
        let is_by_hand = *submission.system == lms::COLLECTED_BY_HAND;
        let entry = submission.paths[0].clone();
        for mut upload in versions::split_into_uploads(submission, options.lab) {
            if is_by_hand && upload.commit.is_none() && is_in_late_subfolder(&upload, &entry) {
                upload.late_mark = Some(late_folder_mark());
            } else if is_by_hand && scanner.has_late_folder && !may_be_marked_late(&upload, folder)
            {
                let mark = LatenessFinding::new(Lateness::ON_TIME, "not in the late folder");
                upload.late_mark.get_or_insert(mark);
            }
            found.submissions.push(upload);
        }
    }
    Ok(found)
}

/// Returns whether `upload` has code in a late folder below the student's own folder, `entry`.
fn is_in_late_subfolder(upload: &Submission, entry: &Path) -> bool {
    let files = versions::list_solution_files(&upload.paths);
    let mut folders = files
        .iter()
        .filter_map(|file| file.parent()?.strip_prefix(entry).ok());
    folders.any(|folder| folder.ancestors().any(has_late_in_name))
}

fn late_folder_mark() -> LatenessFinding {
    LatenessFinding::new(Lateness::LateByUnknownDays, "in the late folder")
}

/// Appends the name of the course section to each account name that occurs in more than one
/// section. Names are compared without regard to case, because they become file names.
fn add_section_to_ambiguous_accounts(submissions: &mut [Submission]) {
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
    options: &'a SearchOptions<'a>,
    /// The canonical paths to skip, because they were already scanned or are excluded. This keeps
    /// symbolic links to folders from causing cycles or duplicates.
    visited: HashSet<PathBuf>,
    has_late_folder: bool,
    found: DiscoveredFiles,
}

impl FolderScanner<'_> {
    fn visit(&mut self, folder: &Path, section: &str, is_late: bool) -> Result<()> {
        let mut entries =
            list_folder(folder).with_context(|| format!("cannot read {}", folder.display()))?;
        entries.retain(|path| !is_submitty_auxiliary_folder(path));
        entries.retain(|path| match path.canonicalize() {
            Ok(real_path) if real_path.is_dir() => self.visited.insert(real_path),
            Ok(real_path) => !self.visited.contains(&real_path),
            Err(_) => false,
        });

        for path in entries.clone() {
            if is_zip_of_unpacked_export(&path, &entries)? {
                entries.retain(|other| *other != path);
                self.found.ignored_files.push(path);
            }
        }

        let mut submissions = Vec::new();
        if let Some(format) = self.detect_format(folder, &entries) {
            let is_exported = |path: &PathBuf| format.pattern.is_match(&file_name(path));
            let (exported, others) = entries.into_iter().partition(is_exported);
            submissions = read_export(&format, folder, exported, self.options)?;
            entries = others;
        }
        // A folder with one archive is either a student's folder or a section with one student.
        let expects_sections = self.options.roster.is_some()
            || entries
                .iter()
                .any(|path| self.count_submissions_in(path) > 1);
        for path in entries {
            let name = file_name(&path);
            let is_named_after_student = self.is_named_after_student(&path);
            let is_small_section = || {
                expects_sections && self.count_submissions_in(&path) == 1 && !has_lab_files(&path)
            };
            if !is_named_after_student && (self.is_section_folder(&path) || is_small_section()) {
                if has_late_in_name(&path) {
                    self.has_late_folder = true;
                    self.visit(&path, section, true)?;
                } else {
                    self.visit(&path, &name, is_late)?;
                }
            } else if is_named_after_student
                || path.is_dir()
                || versions::may_hold_solution(&path)
                || is_code_saved_as_text(&path)
            {
                submissions.extend(read_entry_named_after_student(path, section));
            } else {
                self.found.ignored_files.push(path);
            }
        }
        if is_late {
            for submission in &mut submissions {
                submission.late_mark = Some(late_folder_mark());
            }
        }
        self.found.submissions.extend(submissions);
        Ok(())
    }

    /// Returns whether `path` is named after a student or a group on the roster. It returns false
    /// for a folder that holds other students' submissions, whatever its name is.
    fn is_named_after_student(&self, path: &Path) -> bool {
        let Some(roster) = self.options.roster else {
            return false;
        };
        let name = file_name(path);
        if !path.is_dir() {
            return roster.has_student_or_group(strip_extension(&name));
        }
        // A folder without letters in its name is more likely a course section.
        if !name.contains(char::is_alphabetic) || !roster.has_student_or_group(&name) {
            return false;
        }
        let entries = list_folder(path).unwrap_or_default();
        !entries.iter().any(|path| self.is_named_after_student(path))
            && self.detect_format(path, &entries).is_none()
    }

    /// Returns the course system whose naming pattern the `entries` of `folder` follow, if there is
    /// one. Folders for course sections, and files that are named after students, need not follow
    /// the pattern.
    fn detect_format(&self, folder: &Path, entries: &[PathBuf]) -> Option<ExportFormat> {
        let names: Vec<String> = entries.iter().map(|path| file_name(path)).collect();
        let fits = |format: &ExportFormat| {
            let is_allowed = |(path, name): (&PathBuf, &String)| {
                format.pattern.is_match(name)
                    || self.is_named_after_student(path)
                    || self.is_section_folder(path)
                    || path.is_file() && !is_archive(name) && !has_lab_files(path)
            };
            let parse = |name| parse_name(format, name, self.options.roster);
            let matches = Vec::from_iter(names.iter().map(String::as_str).filter_map(parse));
            if matches.is_empty() || has_common_file_number(&matches) {
                return false;
            }
            // A student or a group can be renamed between two downloads.
            if !are_plausible(&matches) {
                return self.is_confirmed(format, &matches);
            }
            let stray_count = entries
                .iter()
                .zip(&names)
                .filter(|e| !is_allowed(*e))
                .count();
            // If the system marks late files, a wrong guess would declare all files on time. Such a
            // format therefore has to fit without exceptions, unless it is not a guess.
            stray_count == 0
                || !format.system.marks_late_submissions && stray_count < matches.len()
                || self.is_confirmed(format, &matches)
        };
        let fixed_format = EXPORT_FORMATS.iter().find(|format| fits(format)).cloned();
        fixed_format.or_else(|| github_classroom_format(folder, entries).filter(fits))
    }

    /// Returns whether `format` is more than a guess from the file names that it `matches`. Either
    /// an earlier run recognized it, or one of the names has both the ID of a student on the roster
    /// and the name of that student or of the student's group.
    fn is_confirmed(&self, format: &ExportFormat, matches: &[Captures<'_>]) -> bool {
        let identifies_student = |groups: &Captures<'_>| {
            let roster = self.options.roster?;
            let name = groups.name("name")?.as_str();
            let by_id = roster.find_by(Kind::Id, groups.name("id")?.as_str());
            let is_in_group = roster.find_group(name).contains(by_id.first()?);
            Some(is_in_group || by_id == roster.find_by(Kind::Name, name))
        };
        let mut known_systems = self.options.known_systems.iter();
        known_systems.any(|name| name == format.system.name)
            || matches
                .iter()
                .any(|groups| identifies_student(groups) == Some(true))
    }

    /// Counts the submissions in a folder, without following symbolic links.
    ///
    /// Callers need only to distinguish none, one and several, so this returns 2 for any export
    /// from a course system.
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

    /// Returns whether `path` is a folder that groups students' submissions, such as the folder of
    /// a course section or one named `late`.
    fn is_section_folder(&self, path: &Path) -> bool {
        let is_late_folder =
            || file_name(path).eq_ignore_ascii_case("late") && !has_lab_files(path);
        path.is_dir() && (self.count_submissions_in(path) > 1 || is_late_folder())
    }
}

/// Splits a file's `name` into the groups of the `format`'s pattern.
///
/// Canvas's names can be ambiguous. `team_1_23_456_raft.rs` is by the group `Team_1`, but
/// `bell_123_456_2026_raft.rs` is Bell's file `2026_raft.rs`. The `roster` decides if it knows the
/// group or the student, and otherwise the length of the first number does.
fn parse_name<'a>(
    format: &ExportFormat,
    name: &'a str,
    roster: Option<&Roster>,
) -> Option<Captures<'a>> {
    let usual = format.pattern.captures(name)?;
    if *format.system == lms::CANVAS
        && let Some(by_group) = lms::CANVAS_NUMBERED_GROUP.captures(name)
    {
        let student = usual.name("name").map_or("", |name| name.as_str());
        let is_group = roster.is_some_and(|one| !one.find_group(&by_group["name"]).is_empty());
        let is_student = roster.is_some_and(|one| !one.find_by(Kind::Name, student).is_empty());
        if is_group || !is_student && by_group["number"].len() <= MAX_GROUP_NUMBER_DIGITS {
            return Some(by_group);
        }
    }
    Some(usual)
}

/// Returns whether more students than fit in a group have the same file number in `matches`.
fn has_common_file_number(matches: &[Captures<'_>]) -> bool {
    let mut ids_by_number: HashMap<&str, HashSet<&str>> = HashMap::new();
    for groups in matches {
        if let Some(number) = groups.name("file") {
            let ids = ids_by_number.entry(number.as_str()).or_default();
            ids.insert(&groups["id"]);
        }
    }
    ids_by_number.values().any(|ids| ids.len() > MAX_GROUP_SIZE)
}

/// Returns whether the file names that match a course system's pattern look real.
///
/// Each student's name must contain a letter, each ID must belong to one name, and each file number
/// to one file name. For example, `2026_12_21_anna.tar` matches Canvas's pattern, but no student is
/// named 2026.
fn are_plausible(matches: &[Captures<'_>]) -> bool {
    let mut names_by_id = HashMap::new();
    let mut file_names_by_number = HashMap::new();
    matches.iter().all(|groups| {
        let group = |key| groups.name(key).map(|group| group.as_str());
        let name = group("name");
        name.is_none_or(|name| name.contains(char::is_alphabetic))
            && group("id").is_none_or(|id| *names_by_id.entry(id).or_insert(name) == name)
            && groups.name("file").is_none_or(|number| {
                let file_name = &groups[0][number.end()..];
                let first = file_names_by_number.entry(number.as_str());
                *first.or_insert(file_name) == file_name
            })
    })
}

/// Returns the submissions in a file or a folder that is named after its student. There is just
/// one, unless it is a Submitty folder with several versions.
fn read_entry_named_after_student(path: PathBuf, section: &str) -> Vec<Submission> {
    let name = file_name(&path);
    let account = if path.is_dir() {
        &name
    } else {
        strip_extension(&name)
    };
    let author = Author(vec![Identifier::new(Kind::Any, account)]);
    let mut unsplit = Submission::new(&lms::COLLECTED_BY_HAND, account.to_string(), vec![author]);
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
    } else if version.is_git_submission() {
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

/// Converts the files and folders of a course system's export to submissions. Files that a student
/// submitted together become one submission.
fn read_export(
    format: &ExportFormat,
    folder: &Path,
    mut entries: Vec<PathBuf>,
    options: &SearchOptions<'_>,
) -> Result<Vec<Submission>> {
    let metadata = read_metadata(folder, &entries, options.zone)?;
    let is_gradescope = *format.system == lms::GRADESCOPE;
    if is_gradescope {
        let listed = metadata.keys().map(|key| folder.join(key));
        entries.extend(listed.filter(|path| !path.exists()));
    }
    let mut attempts = BTreeMap::new();
    let mut unexported = Vec::new();
    for path in entries {
        let name = file_name(&path);
        let Some(groups) = parse_name(format, &name, options.roster) else {
            continue;
        };
        let group = |key| groups.name(key).map_or("", |group| group.as_str());
        let metadata = metadata.get(group("key"));
        let new = parse_exported_name(format, &groups, metadata, options.zone);
        let key = [group("key"), &new.account, group("attempt"), group("late")].map(str::to_string);
        let submission = attempts.entry(key).or_insert(new);
        if let Ok(file_number) = group("file").parse() {
            submission.sequence = submission.sequence.max(file_number);
        }
        submission.paths.push(path);
        for &time in metadata.iter().flat_map(|metadata| &metadata.history) {
            unexported.push(placeholder_from_gradescope_history(submission, time));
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

/// Returns a placeholder for a submission that Gradescope lists in its history but does not export.
/// The authors of the exported (`active`) submission made it at `time`.
fn placeholder_from_gradescope_history(active: &Submission, time: Timestamp) -> Submission {
    let name = format!("{}'s upload of {time:.0}", to_file_name(&active.account));
    Submission {
        paths: vec![active.paths[0].with_file_name(name)],
        time: SubmissionTime::new(Some(time), "time in the metadata"),
        is_inactive: active.timestamp().is_some_and(|active| time > active),
        missing_because: Some("Gradescope exports only the active submission".to_string()),
        ..active.clone()
    }
}

/// Creates a submission from its `metadata` and from the parts of its file name that the pattern
/// captured (`groups`). The caller adds the submission's paths.
fn parse_exported_name(
    format: &ExportFormat,
    groups: &Captures<'_>,
    metadata: Option<&SubmissionMetadata>,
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
        join_author_labels(&authors)
    };
    let mut identifiers = authors.iter().flat_map(|author| &author.0);
    let has_only_names = identifiers.all(|identifier| identifier.kind == Kind::Name);

    let mut submission = Submission::new(format.system, account, authors);
    submission.time = SubmissionTime::new(metadata.and_then(|m| m.time), "time in the metadata")
        .or_else(|| {
            SubmissionTime::new(parse_time(group("attempt"), zone), "time in the file name")
        });
    submission.sequence = group("attempt").parse().unwrap_or_default();
    // Blackboard's key names the assignment, which keeps the files of another one apart.
    if has_only_names || *format.system == lms::BLACKBOARD {
        submission.section = group("key").to_string();
    }
    if format.system.marks_late_submissions {
        let system = format.system.name;
        submission.late_mark = Some(if group("late").is_empty() {
            LatenessFinding::new(Lateness::ON_TIME, format!("no late mark from {system}"))
        } else {
            LatenessFinding::new(Lateness::LateByUnknownDays, format!("{system}'s late mark"))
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

/// Returns the naming pattern of a GitHub Classroom export, whose git clones are named
/// `ASSIGNMENT-LOGIN`. Returns `None` if the assignment's name cannot be inferred.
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

/// Returns whether `path` has the name of something in a student's solution, such as `raft.rs` or
/// `src`. If `path` is a folder, its direct entries are checked instead.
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
        has_folder_per_lab(path)
            || list_folder(path).is_ok_and(|entries| entries.iter().any(|entry| is_lab_file(entry)))
    } else {
        is_lab_file(path)
    }
}

/// Returns whether the workspaces in `folder` are one student's, and not those of a section.
fn has_folder_per_lab(folder: &Path) -> bool {
    let has_workspace = |name: &&str| folder.join(name).join("raft").is_dir();
    ["lab2", "lab3"].iter().all(has_workspace)
}

/// Returns whether a file of the `upload` in `folder` has a path such as `anna_LATE.tar`.
fn may_be_marked_late(upload: &Submission, folder: &Path) -> bool {
    versions::list_solution_files(&upload.paths)
        .iter()
        .filter_map(|file| file.strip_prefix(folder).ok())
        .any(|file| file.ancestors().any(has_late_in_name))
}

fn has_late_in_name(path: &Path) -> bool {
    file_name(path)
        .split(|c: char| !c.is_alphabetic())
        .any(|word| word.eq_ignore_ascii_case("late"))
}
