//! Finds the files that mention a student, whoever they were attributed to.

use crate::import::discover::DiscoveredFiles;
use crate::import::roster::Student;
use crate::model::identifier::normalize_name;
use crate::model::submission::relative_path;
use std::collections::{BTreeMap, HashSet};
use std::path::Path;

/// The normalized names in each file's path and among its authors, by the file's path.
pub struct Mentions(BTreeMap<String, HashSet<String>>);

impl Mentions {
    pub fn new(found: &DiscoveredFiles, folder: &Path) -> Mentions {
        let mut files = BTreeMap::new();
        for path in &found.ignored_files {
            let file = relative_path(path, folder);
            files.insert(file.clone(), list_possible_names(&file));
        }
        for upload in &found.submissions {
            let file = relative_path(upload.main_path(), folder);
            let mut names = list_possible_names(&file);
            let identifiers = upload.authors.iter().flat_map(|author| &author.0);
            names.extend(identifiers.map(|one| normalize_name(&one.text)));
            files.insert(file, names);
        }
        Mentions(files)
    }

    /// Returns the files that have the name, the login or the email address of `student`.
    pub fn find_files(&self, student: &Student) -> Vec<&str> {
        let mut own = student.name_spellings.clone();
        own.extend(
            student
                .identifiers
                .iter()
                .map(|one| normalize_name(&one.text)),
        );
        // A number could also be a date or a version.
        own.retain(|name| name.contains(char::is_alphabetic));
        let files = self.0.iter();
        let matches = files.filter(|(_, names)| own.iter().any(|name| names.contains(name)));
        matches.map(|(file, _)| file.as_str()).collect()
    }
}

/// Returns every sequence of adjacent words in `text`, normalized.
fn list_possible_names(text: &str) -> HashSet<String> {
    let words = Vec::from_iter(text.split(|c: char| c.is_ascii_punctuation() || c == ' '));
    let sequences = (1..=words.len()).flat_map(|length| words.windows(length));
    sequences
        .map(|words| normalize_name(&words.concat()))
        .collect()
}
