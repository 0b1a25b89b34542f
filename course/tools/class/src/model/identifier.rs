//! The names, logins, IDs and email addresses that identify students, and how to compare them.

use serde::{Deserialize, Serialize};
use unicode_normalization::UnicodeNormalization;

/// The longest name of a file in the results folder, which leaves room for a suffix.
const MAX_FILE_NAME_BYTES: usize = 150;

/// The kind of fact that identifies a student.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Kind {
    Email,
    Login,
    Id,
    Name,
    /// Text of an unknown kind, such as a file name that a person chose. It is compared with all
    /// the other kinds.
    Any,
}

impl Kind {
    /// Returns the name of this kind as the ledger shows it, such as "email address".
    pub fn describe(self) -> &'static str {
        match self {
            Kind::Email => "email address",
            Kind::Login => "login",
            Kind::Id => "ID",
            Kind::Name => "name",
            Kind::Any => "file name",
        }
    }
}

/// A name, a login, an ID or an email address that identifies a student.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Identifier {
    pub kind: Kind,
    pub text: String,
}

impl Identifier {
    pub fn new(kind: Kind, text: impl Into<String>) -> Identifier {
        Identifier {
            kind,
            text: text.into(),
        }
    }
}

/// One author of a submission, as described by the identifiers that the course system exported.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct Author(pub Vec<Identifier>);

impl Author {
    pub fn get(&self, kind: Kind) -> Option<&str> {
        let identifier = self.0.iter().find(|identifier| identifier.kind == kind)?;
        Some(&identifier.text)
    }

    /// Returns a name for the author's account. It is the email address if there is one, or else
    /// the login, or else the author's name and ID.
    pub fn label(&self) -> String {
        if let Some(unique) = self.get(Kind::Email).or(self.get(Kind::Login)) {
            return unique.to_string();
        }
        let name = self.get(Kind::Name).or(self.get(Kind::Any));
        let parts: Vec<&str> = name.into_iter().chain(self.get(Kind::Id)).collect();
        parts.join("_")
    }
}

/// Returns the account name for a submission, which is the [`Author::label`] of each author,
/// separated by spaces.
pub fn join_author_labels(authors: &[Author]) -> String {
    let labels: Vec<String> = authors.iter().map(Author::label).collect();
    labels.join(" ")
}

/// Returns whether `word` is an email address. A handle such as "@Zoë" is not.
pub fn is_email(word: &str) -> bool {
    let (name, domain) = word.split_once('@').unwrap_or_default();
    !name.is_empty() && domain.contains('.') && !word.contains([',', ';', '"', ' ', '\t'])
}

/// Returns whether `text` consists of one or more ASCII digits.
pub fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// Normalizes an ID, a login or an email address for comparison. Brightspace writes the ID 123 as
/// "#123", and some spreadsheets write "123.0".
pub fn normalize_id(text: &str) -> String {
    let text = text.trim().nfkc().collect::<String>().to_lowercase();
    let number = text.strip_suffix(".0").filter(|number| is_number(number));
    number.unwrap_or(&text).trim_start_matches('#').to_string()
}

/// Normalizes a name for comparison, by keeping only its letters and digits. It drops accents,
/// because course systems encode them in different ways or omit them.
pub fn normalize_name(text: &str) -> String {
    if text.is_ascii() {
        return text
            .replace(|c: char| !c.is_ascii_alphanumeric(), "")
            .to_ascii_lowercase();
    }
    text.nfkd()
        .filter(|c| c.is_alphanumeric())
        .flat_map(char::to_lowercase)
        .collect()
}

/// Returns the normalized spellings that a course system may use for `name`.
///
/// They include every rotation of its words, so that "Anna Bell" matches "Bell, Anna". They also
/// include forms with "ae" for "ä" and so on, which ILIAS uses.
pub fn name_spellings(name: &str) -> Vec<String> {
    let mut without_umlauts: String = name.to_lowercase().nfc().collect();
    for (umlaut, letters) in [("ä", "ae"), ("ö", "oe"), ("ü", "ue"), ("ß", "ss")] {
        without_umlauts = without_umlauts.replace(umlaut, letters);
    }
    let mut spellings = Vec::new();
    for name in [name, &without_umlauts] {
        let mut words: Vec<String> = name.split([' ', ',']).map(normalize_name).collect();
        words.retain(|word| !word.is_empty());
        for _ in 0..words.len() {
            spellings.push(words.concat());
            words.rotate_left(1);
        }
    }
    spellings.sort();
    spellings.dedup();
    spellings
}

/// Turns a student's name into a valid file name.
pub fn to_file_name(name: &str) -> String {
    let name = name.replace(|c: char| c == '/' || c.is_control(), "_");
    let mut offsets = name.char_indices().map(|(offset, _)| offset);
    let end = offsets.find(|offset| *offset >= MAX_FILE_NAME_BYTES);
    match name[..end.unwrap_or(name.len())].trim_start_matches('.') {
        "" => "_".to_string(),
        name => name.to_string(),
    }
}
