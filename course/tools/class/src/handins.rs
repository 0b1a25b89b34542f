//! A hand-in of a class, and the files that belong to it.

use crate::details::{METADATA, label};
use crate::people::Clue;
use crate::systems::System;
use jiff::Timestamp;
use std::fs;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

/// What a student, or a group, has handed in at one time.
#[derive(Clone, Debug)]
pub struct Handin {
    /// Its authors, as far as the files tell them: addresses, logins, or names with a number.
    pub student: String,
    /// What is known of each author.
    pub authors: Vec<Vec<Clue>>,
    /// The archive, the folder, or the files.
    pub paths: Vec<PathBuf>,
    /// The system that has exported it.
    pub system: &'static System,
    /// When it was handed in, if the system says so.
    pub time: Option<Timestamp>,
    /// True if the system, or the name of a folder, says so.
    pub is_late: bool,
    /// The later attempt has the greater number, if the system tells.
    pub number: i64,
    /// Where it is from, if others of the same name may be there: another section's Anna is another student.
    pub place: String,
}

impl Handin {
    /// What it calls one of its authors.
    pub fn called(&self, author: &[Clue]) -> String {
        let own = label(&[author.to_vec()]);
        format!(
            "{} {}",
            if own.is_empty() { &self.student } else { &own },
            self.place
        )
    }

    /// Of several hand-ins of a student, the newest. If the system does not tell, the times of the files do.
    pub fn newest<'a>(handins: &[&'a Handin]) -> Option<&'a Handin> {
        let changed = |handin: &Handin| handin.paths.iter().map(|path| changed(path)).max();
        let times = |handin: &&&Handin| (handin.number, handin.is_late, changed(handin));
        if let [one] = handins {
            Some(one)
        } else {
            handins.iter().max_by_key(times).copied()
        }
    }
}

/// What is in a folder, by name, without the files that systems and editors add. Of a folder with results, nothing is.
pub fn entries(folder: &Path) -> std::io::Result<Vec<PathBuf>> {
    let mut entries: Vec<PathBuf> = fs::read_dir(folder)?
        .map(|entry| Ok(entry?.path()))
        .collect::<std::io::Result<_>>()?;
    let is_added =
        |name: &str| name.starts_with('.') || ["__MACOSX", "index.html", METADATA].contains(&name);
    let has_results = |path: &Path| {
        fs::read(path.join("scores.csv")).is_ok_and(|table| table.starts_with(b"hand-in,points"))
    };
    entries.retain(|path| !is_added(&name(path)) && !has_results(path));
    entries.sort();
    Ok(entries)
}

pub fn name(path: &Path) -> String {
    path.file_name()
        .unwrap_or_default()
        .to_string_lossy()
        .into_owned()
}

/// When a file, or the last file of a folder, was changed.
fn changed(path: &Path) -> SystemTime {
    let own = path
        .symlink_metadata()
        .and_then(|data| data.modified())
        .unwrap_or(UNIX_EPOCH);
    if path.is_symlink() || !path.is_dir() {
        return own;
    }
    entries(path)
        .into_iter()
        .flatten()
        .map(|path| changed(&path))
        .max()
        .unwrap_or(own)
}
