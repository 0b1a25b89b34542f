//! Reads the files in which course systems record who made a submission, and when.

use crate::model::identifier::{Author, Identifier, Kind};
use crate::model::lateness::parse_time;
use crate::model::submission::{GRADESCOPE_METADATA_FILE, file_name};
use anyhow::{Context, Result};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::Value;
use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::path::{Path, PathBuf};
use yaml_rust2::{Yaml, YamlLoader};

/// The file in which Submitty records which version of a student's submission counts.
pub const SUBMITTY_SETTINGS_FILE: &str = "user_assignment_settings.json";

/// The file with which Submitty marks a version whose files are in a git checkout.
const SUBMITTY_CHECKOUT_MARKER: &str = ".submit.VCS_CHECKOUT";

/// The authors and the time of one submission.
#[derive(Clone, Default)]
pub struct SubmissionMetadata {
    pub authors: Vec<Author>,
    pub time: Option<Timestamp>,
    /// The times of the authors' other submissions, which Gradescope lists but does not export.
    pub history: Vec<Timestamp>,
}

/// Reads the authors and times of submissions from Gradescope's metadata file in `folder`, and from
/// Blackboard's receipts among `entries`.
///
/// Each key of the map is the part of a submission's file name that the course system's pattern
/// captures as `key`.
pub fn read_metadata(
    folder: &Path,
    entries: &[PathBuf],
    zone: &TimeZone,
) -> Result<HashMap<String, SubmissionMetadata>> {
    let path = folder.join(GRADESCOPE_METADATA_FILE);
    let mut metadata = parse_gradescope_metadata(&read_lossy(&path), zone)
        .with_context(|| format!("{} is damaged. Export it again", path.display()))?;
    for path in entries {
        if is_blackboard_receipt(path)
            && let Some((key, _)) = file_name(path).rsplit_once("_attempt_")
            && let Some(author) = parse_blackboard_receipt(&read_lossy(path))
        {
            metadata.entry(key.to_string()).or_default().authors = vec![author];
        }
    }
    Ok(metadata)
}

fn is_blackboard_receipt(path: &Path) -> bool {
    let name = file_name(path);
    let attempt = name.rsplit_once("_attempt_").map_or("", |(_, rest)| rest);
    attempt.ends_with(".txt") && !attempt.contains('_')
}

/// Returns whether files are missing from a Blackboard submission that consists of `paths`.
/// Blackboard adds a receipt to each submission, which is a text file that lists the submitted
/// files.
pub fn lacks_blackboard_files(paths: &[PathBuf]) -> bool {
    let Some(receipt) = paths.iter().find(|path| is_blackboard_receipt(path)) else {
        return false;
    };
    let text = read_lossy(receipt);
    let is_listing = |line: &&str| line.trim_start().starts_with("Filename: ");
    let file_count = paths.len() - 1;
    file_count < text.lines().filter(is_listing).count().max(1)
}

/// Returns a file's text without a byte-order mark, or an empty string if there is no such file.
fn read_lossy(path: &Path) -> String {
    let bytes = fs::read(path).unwrap_or_default();
    let (text, ..) = encoding_rs::UTF_8.decode(&bytes);
    text.into_owned()
}

/// Reads the author from a Blackboard receipt, which has a line such as `Name: Anna Bell (abell)`.
fn parse_blackboard_receipt(text: &str) -> Option<Author> {
    let line = text.lines().find_map(|line| line.strip_prefix("Name: "))?;
    let (name, login) = line.trim_end().strip_suffix(')')?.rsplit_once(" (")?;
    Some(Author(vec![
        Identifier::new(Kind::Name, name),
        Identifier::new(Kind::Login, login),
    ]))
}

fn parse_gradescope_metadata(
    text: &str,
    zone: &TimeZone,
) -> Result<HashMap<String, SubmissionMetadata>> {
    let documents = YamlLoader::load_from_str(text)?;
    let mut metadata = HashMap::new();
    for (key, entry) in documents.iter().filter_map(Yaml::as_hash).flatten() {
        let submitters = entry[":submitters"].as_vec().into_iter().flatten();
        let authors = submitters.filter_map(parse_gradescope_submitter).collect();
        let read_time = |entry: &Yaml| parse_time(entry[":created_at"].as_str()?, zone);
        let time = read_time(entry);
        let others = entry[":history"].as_vec().into_iter().flatten();
        let mut history: Vec<Timestamp> = others.filter_map(read_time).collect();
        history.retain(|other| Some(*other) != time);
        let active = SubmissionMetadata {
            authors,
            time,
            history,
        };
        metadata.insert(key.as_str().unwrap_or_default().to_string(), active);
    }
    Ok(metadata)
}

fn parse_gradescope_submitter(submitter: &Yaml) -> Option<Author> {
    let fields = [
        (":name", Kind::Name),
        (":email", Kind::Email),
        (":sid", Kind::Id),
    ];
    let mut identifiers = Vec::new();
    for (field, kind) in fields {
        match &submitter[field] {
            Yaml::String(text) if !text.is_empty() => identifiers.push(Identifier::new(kind, text)),
            Yaml::Integer(number) => identifiers.push(Identifier::new(kind, number.to_string())),
            _ => {}
        }
    }
    (!identifiers.is_empty()).then_some(Author(identifiers))
}

/// One version of a student's submission to Submitty.
pub struct SubmittyVersion {
    pub number: i64,
    /// The version's folder, which an export of only the active versions may lack.
    pub folder: PathBuf,
    pub time: Option<Timestamp>,
    /// Whether the student canceled the submission, or made an earlier version the active one.
    pub is_inactive: bool,
}

impl SubmittyVersion {
    /// Reads all versions of a student's submission. Returns `None` if `student_folder` is not from
    /// a Submitty export.
    pub fn read_all(student_folder: &Path) -> Option<Vec<SubmittyVersion>> {
        let bytes = fs::read(student_folder.join(SUBMITTY_SETTINGS_FILE)).ok()?;
        let settings: Value = serde_json::from_slice(&bytes).ok()?;
        let active = settings["active_version"].as_i64()?;
        let history = settings["history"].as_array()?;
        let folders = fs::read_dir(student_folder).ok()?.flatten();
        let mut numbers: BTreeSet<i64> = folders
            .filter_map(|folder| file_name(&folder.path()).parse().ok())
            .collect();
        numbers.extend(history.iter().filter_map(|entry| entry["version"].as_i64()));
        numbers.insert(active);
        // The active version is 0 after the student cancels the submission.
        numbers.remove(&0);
        let to_version = |number: i64| {
            let entry = history.iter().find(|entry| entry["version"] == number);
            let time = entry.and_then(|entry| {
                // The name of the time zone may follow the date and the time.
                let words: Vec<&str> = entry["time"].as_str()?.split(' ').take(2).collect();
                words.join("T").parse().ok()
            });
            SubmittyVersion {
                number,
                folder: student_folder.join(number.to_string()),
                time,
                is_inactive: number > active,
            }
        };
        Some(numbers.into_iter().map(to_version).collect())
    }

    /// Returns whether the student submitted a git repository instead of files.
    pub fn is_git_submission(&self) -> bool {
        self.folder.join(SUBMITTY_CHECKOUT_MARKER).exists()
    }

    /// Returns the folder with the files of a version that was submitted with git. Submitty puts
    /// them under `checkout`, which has the same layout as `submissions`.
    pub fn find_checkout(&self) -> Option<PathBuf> {
        let mut ancestors = self.folder.ancestors();
        let submissions = ancestors.find(|path| file_name(path) == "submissions")?;
        let relative = self.folder.strip_prefix(submissions).ok()?;
        let checkout = submissions.with_file_name("checkout").join(relative);
        checkout.is_dir().then_some(checkout)
    }
}

/// Returns whether `path` is one of the folders that Submitty exports next to `submissions`.
pub fn is_submitty_auxiliary_folder(path: &Path) -> bool {
    let students = fs::read_dir(path.with_file_name("submissions"));
    ["checkout", "results", "results_public"].contains(&file_name(path).as_str())
        && students
            .into_iter()
            .flatten()
            .flatten()
            .any(|student| student.path().join(SUBMITTY_SETTINGS_FILE).exists())
}
