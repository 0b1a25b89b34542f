//! Finds the files that mention a student, whoever they were attributed to.

use crate::import::discover::DiscoveredFiles;
use crate::import::roster::Student;
use crate::model::identifier::normalize_name;
use crate::model::submission::{file_name, list_folder, relative_path};
use handin::Solution;
use std::collections::{BTreeMap, HashSet};
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};

/// The most words that a name or an email address is assumed to have.
const MAX_WORDS_IN_NAME: usize = 5;

/// How many files are reported for one student, whose login may be an ordinary word.
const MAX_FILES_PER_STUDENT: usize = 5;

/// How much of a text file is searched for names.
const MAX_NOTE_BYTES: u64 = 1000;

/// The normalized names that each file mentions, by the file's path.
pub struct Mentions(BTreeMap<String, HashSet<String>>);

impl Mentions {
    /// Collects the names in each file's path, among its authors, and in the notes next to it,
    /// such as a README or Blackboard's receipt.
    pub fn new(found: &DiscoveredFiles, folder: &Path) -> Mentions {
        let mut mentions = Mentions(BTreeMap::new());
        for path in &found.ignored_files {
            let file = relative_path(path, folder);
            mentions.add(&file, &file);
        }
        // All commits of a repository have the same paths.
        let mut notes_read = HashSet::new();
        for upload in &found.submissions {
            let file = relative_path(upload.main_path(), folder);
            mentions.add(&file, &file);
            for identifier in upload.authors.iter().flat_map(|author| &author.0) {
                mentions.add(&file, &identifier.text);
            }
            if let Some(commit) = &upload.commit {
                mentions.add(&file, &commit.author);
            }
            if notes_read.insert(&upload.paths) {
                mentions.add_prose(&file, &read_notes(&upload.paths));
            }
        }
        mentions
    }

    /// Adds the names in the comments at the top of the source files in `file`.
    pub fn add_header_comments(&mut self, file: &str, solution: &Solution) {
        for (_, text) in &solution.files {
            let lines = text.lines().map(str::trim);
            for line in lines.take_while(|line| line.is_empty() || line.starts_with(['/', '*'])) {
                self.add_prose(file, line);
            }
        }
    }

    fn add(&mut self, file: &str, text: &str) {
        self.add_sequences(file, text, 1);
    }

    /// Like [`Self::add`], but skips single words, because a login can be an ordinary word.
    fn add_prose(&mut self, file: &str, text: &str) {
        self.add_sequences(file, text, 2);
    }

    /// Records every sequence of at least `min_words` adjacent words in `text` as a possible name.
    fn add_sequences(&mut self, file: &str, text: &str, min_words: usize) {
        let mut words =
            Vec::from_iter(text.split(|c: char| c.is_ascii_punctuation() || c.is_whitespace()));
        words.retain(|word| !word.is_empty());
        let sequences = (min_words..=MAX_WORDS_IN_NAME).flat_map(|length| words.windows(length));
        let names = self.0.entry(file.to_string()).or_default();
        names.extend(sequences.map(|words| normalize_name(&words.concat())));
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
        matches
            .map(|(file, _)| file.as_str())
            .take(MAX_FILES_PER_STUDENT)
            .collect()
    }
}

/// Returns the beginning of each text file among `paths` or directly in them.
fn read_notes(paths: &[PathBuf]) -> String {
    let list = |path: &PathBuf| list_folder(path).unwrap_or_else(|_| vec![path.clone()]);
    let mut notes = String::new();
    for path in paths.iter().flat_map(list) {
        let name = file_name(&path).to_lowercase();
        if !path.is_symlink()
            && (name.ends_with(".md") || name.ends_with(".txt"))
            && let Ok(file) = File::open(path)
        {
            let mut bytes = Vec::new();
            // A note that cannot be read names nobody.
            let _ = file.take(MAX_NOTE_BYTES).read_to_end(&mut bytes);
            notes += &String::from_utf8_lossy(&bytes);
            notes.push('\n');
        }
    }
    notes
}
