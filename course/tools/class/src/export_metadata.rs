//! Reads the files in which course systems record who made a submission, and when.

use crate::identifier::{Author, Identifier, Kind};
use crate::lateness::parse_time;
use crate::submission::{GRADESCOPE_METADATA_FILE, file_name};
use anyhow::{Context, Result};
use jiff::Timestamp;
use jiff::tz::TimeZone;
use serde_json::Value;
use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use yaml_rust2::{Yaml, YamlLoader};

/// The file in which Submitty records which version of a student's submission counts.
pub const SUBMITTY_SETTINGS_FILE: &str = "user_assignment_settings.json";

/// The file with which Submitty marks a version whose files are in a git checkout.
const SUBMITTY_CHECKOUT_MARKER: &str = ".submit.VCS_CHECKOUT";

/// The authors and the time of one submission.
#[derive(Clone, Default)]
pub struct Metadata {
    pub authors: Vec<Author>,
    pub time: Option<Timestamp>,
}

/// Reads Gradescope's metadata file in `folder`, and Blackboard's receipts among `entries`. The
/// map's keys are the `key` groups of the submissions' file names.
pub fn read_metadata(
    folder: &Path,
    entries: &[PathBuf],
    zone: &TimeZone,
) -> Result<HashMap<String, Metadata>> {
    let path = folder.join(GRADESCOPE_METADATA_FILE);
    let mut metadata = parse_gradescope_metadata(&read_lossy(&path), zone)
        .with_context(|| format!("{} is damaged. Export it again", path.display()))?;
    for path in entries {
        if let Some((key, attempt)) = file_name(path).rsplit_once("_attempt_")
            && attempt.ends_with(".txt")
            && !attempt.contains('_')
            && let Some(author) = parse_blackboard_receipt(&read_lossy(path))
        {
            metadata.entry(key.to_string()).or_default().authors = vec![author];
        }
    }
    Ok(metadata)
}

/// Returns a file's text without a byte-order mark, or an empty string if there is no such file.
fn read_lossy(path: &Path) -> String {
    let bytes = fs::read(path).unwrap_or_default();
    let text = String::from_utf8_lossy(&bytes);
    text.trim_start_matches('\u{feff}').to_string()
}

/// Finds the line `Name: Anna Bell (abell)`.
fn parse_blackboard_receipt(text: &str) -> Option<Author> {
    let line = text.lines().find_map(|line| line.strip_prefix("Name: "))?;
    let (name, login) = line.trim_end().strip_suffix(')')?.rsplit_once(" (")?;
    Some(Author(vec![
        Identifier::new(Kind::Name, name),
        Identifier::new(Kind::Login, login),
    ]))
}

fn parse_gradescope_metadata(text: &str, zone: &TimeZone) -> Result<HashMap<String, Metadata>> {
    let documents = YamlLoader::load_from_str(text)?;
    let mut metadata = HashMap::new();
    for (key, entry) in documents.iter().filter_map(Yaml::as_hash).flatten() {
        let submitters = entry[":submitters"].as_vec().into_iter().flatten();
        let authors = submitters.filter_map(parse_gradescope_submitter).collect();
        let created_at = entry[":created_at"].as_str();
        let time = created_at.and_then(|text| parse_time(text, zone));
        let key = key.as_str().unwrap_or_default();
        metadata.insert(key.to_string(), Metadata { authors, time });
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

/// The version of a Submitty submission that the student chose to have graded.
pub struct SubmittyVersion {
    /// The version's folder. It does not exist if the student canceled the submission.
    pub folder: PathBuf,
    pub time: Option<Timestamp>,
}

impl SubmittyVersion {
    /// Reads the active version from a student's folder, if Submitty exported that folder.
    pub fn read(student_folder: &Path) -> Option<SubmittyVersion> {
        let bytes = fs::read(student_folder.join(SUBMITTY_SETTINGS_FILE)).ok()?;
        let settings: Value = serde_json::from_slice(&bytes).ok()?;
        let version = &settings["active_version"];
        let history = settings["history"].as_array()?;
        let entry = history.iter().find(|entry| entry["version"] == *version);
        let time = entry.and_then(|entry| {
            // The name of the time zone may follow the date and the time.
            let words: Vec<&str> = entry["time"].as_str()?.split(' ').take(2).collect();
            words.join("T").parse().ok()
        });
        Some(SubmittyVersion {
            folder: student_folder.join(version.to_string()),
            time,
        })
    }

    /// Returns whether the student submitted a git repository instead of files.
    pub fn is_checkout(&self) -> bool {
        self.folder.join(SUBMITTY_CHECKOUT_MARKER).exists()
    }

    /// Finds the repository's files. The `checkout` folder has the same layout as `submissions`.
    pub fn find_checkout(&self) -> Option<PathBuf> {
        let mut ancestors = self.folder.ancestors();
        let submissions = ancestors.find(|path| file_name(path) == "submissions")?;
        let relative = self.folder.strip_prefix(submissions).ok()?;
        let checkout = submissions.with_file_name("checkout").join(relative);
        checkout.is_dir().then_some(checkout)
    }
}

/// Returns whether `path` is one of the folders that Submitty exports next to `submissions`.
pub fn is_submitty_side_folder(path: &Path) -> bool {
    let students = fs::read_dir(path.with_file_name("submissions"));
    ["checkout", "results", "results_public"].contains(&file_name(path).as_str())
        && students
            .into_iter()
            .flatten()
            .flatten()
            .any(|student| student.path().join(SUBMITTY_SETTINGS_FILE).exists())
}

/// Returns the time of a clone's last commit.
///
/// Git runs in the lab's own repository, because a student's git configuration can start programs.
pub fn last_commit_time(clone: &Path) -> Option<Timestamp> {
    let git_dir = clone.join(".git").canonicalize().ok()?;
    let output = Command::new("git")
        .args(["cat-file", "commit", &resolve_head(&git_dir)?])
        .env("GIT_OBJECT_DIRECTORY", git_dir.join("objects"))
        .current_dir(grade::lab::workspace_root().ok()?)
        .output()
        .ok()?;
    let commit = String::from_utf8_lossy(&output.stdout);
    let committer = commit.lines().find(|line| line.starts_with("committer "))?;
    let seconds = committer.rsplit(' ').nth(1)?;
    Timestamp::from_second(seconds.parse().ok()?).ok()
}

/// Returns the hash of the commit that `HEAD` points to.
fn resolve_head(git_dir: &Path) -> Option<String> {
    let read = |name: &str| fs::read_to_string(git_dir.join(name)).ok();
    let head = read("HEAD")?;
    let reference = head.trim().trim_start_matches("ref: ");
    let read_packed = || {
        let packed = read("packed-refs")?;
        let hash = packed.lines().find_map(|line| line.strip_suffix(reference));
        hash.map(str::to_string)
    };
    let target = read(reference).or_else(read_packed);
    let hash = target.as_deref().unwrap_or(reference).trim();
    let is_hash = hash.bytes().all(|byte| byte.is_ascii_hexdigit());
    is_hash.then(|| hash.to_string())
}
