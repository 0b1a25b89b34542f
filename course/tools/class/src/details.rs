//! What systems write beside the hand-ins that they export: who has made them, and when.

use crate::people::Clue;
use crate::systems::Kind;
use jiff::civil::DateTime;
use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp, fmt::strtime};
use regex_lite::Captures;
use serde_json::Value;
use std::collections::HashMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

/// The file in which Gradescope says who has made each submission.
pub const METADATA: &str = "submission_metadata.yml";

/// The file in which Submitty says which version of a student's hand-in counts.
pub const VERSIONS: &str = "user_assignment_settings.json";

/// What is known of a hand-in.
#[derive(Clone, Default)]
pub struct Details {
    /// What is known of each author.
    pub authors: Vec<Vec<Clue>>,
    pub time: Option<Timestamp>,
}

impl Details {
    /// What a name says whose parts these are.
    pub fn of(parts: &Captures<'_>) -> Details {
        let kinds = [
            ("address", Kind::Address),
            ("login", Kind::Login),
            ("name", Kind::Name),
            ("id", Kind::Id),
        ];
        let clues = kinds
            .iter()
            .filter_map(|(part, kind)| Some((*kind, parts.name(part)?.as_str().to_string())));
        let clues: Vec<Clue> = clues.collect();
        Details {
            authors: [clues]
                .into_iter()
                .filter(|clues| !clues.is_empty())
                .collect(),
            time: None,
        }
    }
}

/// The authors' addresses or logins, or their names with their numbers.
pub fn label(authors: &[Vec<Clue>]) -> String {
    let one = |author: &Vec<Clue>| {
        let part = |kind| {
            author
                .iter()
                .find(|clue| clue.0 == kind)
                .map(|clue| clue.1.clone())
        };
        let named = || {
            [part(Kind::Name), part(Kind::Id)]
                .into_iter()
                .flatten()
                .collect::<Vec<_>>()
                .join("_")
        };
        part(Kind::Address)
            .or_else(|| part(Kind::Login))
            .unwrap_or_else(named)
    };
    authors.iter().map(one).collect::<Vec<_>>().join(" ")
}

/// What Gradescope's metadata and Blackboard's receipts say, by what stands for the student in the names of the files.
pub fn beside(folder: &Path, entries: &[PathBuf]) -> HashMap<String, Details> {
    let read =
        |path: &Path| String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned();
    let mut all = metadata(&read(&folder.join(METADATA)));
    for path in entries {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_receipt =
            |(_, attempt): &(&str, &str)| attempt.ends_with(".txt") && !attempt.contains('_');
        if let Some((who, _)) = name.rsplit_once("_attempt_").filter(is_receipt)
            && let Some(clues) = receipt(&read(path))
        {
            all.entry(who.to_string()).or_default().authors = vec![clues];
        }
    }
    all
}

/// Blackboard: `Name: Anna Bell (abell)`.
fn receipt(text: &str) -> Option<Vec<Clue>> {
    let named = text
        .lines()
        .find_map(|line| line.trim_start_matches('\u{feff}').strip_prefix("Name: "))?;
    let (name, login) = named.trim_end().strip_suffix(')')?.rsplit_once(" (")?;
    Some(vec![
        (Kind::Name, name.to_string()),
        (Kind::Login, login.to_string()),
    ])
}

/// Gradescope. The output of tests, which stands there too, is indented more than what counts.
fn metadata(text: &str) -> HashMap<String, Details> {
    let mut all: HashMap<String, Details> = HashMap::new();
    let (mut who, mut is_author) = ("", false);
    for line in text.lines() {
        if let Some(field) = line.strip_prefix("  :") {
            is_author = field.starts_with("submitters:");
            if let Some(created) = field.strip_prefix("created_at:") {
                all.entry(who.to_string()).or_default().time = time(created.trim());
            }
        } else if line.starts_with("submission_") {
            (who, is_author) = (line.trim_end().trim_end_matches(':'), false);
        } else if is_author {
            let authors = &mut all.entry(who.to_string()).or_default().authors;
            if line.starts_with("  - ") {
                authors.push(Vec::new());
            }
            let (key, value) = line
                .trim_start_matches([' ', '-'])
                .split_once(": ")
                .unwrap_or_default();
            let kinds = [
                (":name", Kind::Name),
                (":email", Kind::Address),
                (":sid", Kind::Id),
            ];
            let Some((_, kind)) = kinds.iter().find(|(name, _)| *name == key) else {
                continue;
            };
            let value = value.trim();
            let value = match value
                .strip_prefix('\'')
                .and_then(|value| value.strip_suffix('\''))
            {
                Some(quoted) => quoted.replace("''", "'"),
                None => serde_json::from_str(value).unwrap_or_else(|_| value.to_string()),
            };
            if !value.is_empty() && value != "null" {
                authors
                    .last_mut()
                    .into_iter()
                    .for_each(|clues| clues.push((*kind, value.clone())));
            }
        }
    }
    all.values_mut()
        .for_each(|details| details.authors.retain(|clues| !clues.is_empty()));
    all
}

/// Submitty: the folder of the version that counts, and its time. There is no such folder if the student has cancelled the hand-in.
pub fn version(folder: &Path) -> Option<(PathBuf, Option<Timestamp>)> {
    let settings: Value = serde_json::from_slice(&fs::read(folder.join(VERSIONS)).ok()?).ok()?;
    let version = &settings["active_version"];
    let entry = settings["history"]
        .as_array()?
        .iter()
        .find(|entry| entry["version"] == *version);
    // A name of the time zone may follow.
    let words = |time: &str| time.split(' ').take(2).collect::<Vec<_>>().join("T");
    let time = entry.and_then(|entry| words(entry["time"].as_str()?).parse().ok());
    Some((folder.join(version.to_string()), time))
}

/// When the last commit of a clone was made. Git runs in the lab's own repository: what a student's configures could be a program.
pub fn commit_time(clone: &Path) -> Option<Timestamp> {
    let git = clone.join(".git").canonicalize().ok()?;
    let read = |name: &str| fs::read_to_string(git.join(name)).ok();
    let head = read("HEAD")?;
    let branch = head.trim().trim_start_matches("ref: ");
    let packed = || {
        read("packed-refs")?
            .lines()
            .find_map(|line| line.strip_suffix(branch))
            .map(str::to_string)
    };
    let commit = read(branch)
        .or_else(packed)
        .unwrap_or_else(|| branch.to_string());
    let commit =
        Some(commit.trim()).filter(|commit| commit.bytes().all(|byte| byte.is_ascii_hexdigit()))?;
    let mut command = Command::new("git");
    command
        .args(["cat-file", "commit", commit])
        .env("GIT_OBJECT_DIRECTORY", git.join("objects"));
    let output = command
        .current_dir(grade::lab::workspace_root().ok()?)
        .output()
        .ok()?
        .stdout;
    let text = String::from_utf8_lossy(&output);
    let seconds = text
        .lines()
        .find(|line| line.starts_with("committer "))?
        .rsplit(' ')
        .nth(1)?;
    Timestamp::from_second(seconds.parse().ok()?).ok()
}

/// Reads a deadline, which is the end of a day or of a minute if it names no second.
pub fn due(text: &str) -> Option<Timestamp> {
    let time = time(&format!("{text} 23:59")).or_else(|| time(text))?;
    let rest = if text.matches(':').count() > 1 { 0 } else { 59 };
    time.checked_add(SignedDuration::from_secs(rest)).ok()
}

/// Reads a time as systems and people write it. Without a zone, it is that of this machine.
pub fn time(text: &str) -> Option<Timestamp> {
    let words: Vec<&str> = text.split(' ').collect();
    let text = match words[..] {
        // Gradescope: 2026-12-01 22:59:59.123 Z
        [day, clock, zone] if zone.starts_with(['Z', '+', '-']) => {
            return format!("{day}T{clock}{zone}").parse().ok();
        }
        // Brightspace: Dec 1, 2026 1059 PM or 1 December 2026 1059 PM
        [month, day, year, clock, half] if clock.is_ascii() && clock.len() > 2 => {
            let (hour, minute) = clock.split_at(clock.len() - 2);
            format!("{month} {day} {year} {hour}:{minute} {half}")
        }
        _ => text.to_string(),
    };
    let formats = [
        "%Y-%m-%d-%H-%M-%S",
        "%b %d, %Y %I:%M %p",
        "%d %B %Y %I:%M %p",
        "%Y-%m-%d %H:%M",
    ];
    let read = |format| {
        strtime::parse(format, text.as_bytes())
            .ok()?
            .to_datetime()
            .ok()
    };
    let time: DateTime = formats
        .into_iter()
        .find_map(read)
        .or_else(|| text.parse().ok())?;
    TimeZone::system().to_timestamp(time).ok()
}
