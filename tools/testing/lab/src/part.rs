//! The two labs and their parts, which users select with the `LAB` variable.

use crate::student_files::{STUDENT_FILES, StudentFile};
use std::fmt;
use std::str::FromStr;

/// One of the two labs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Lab {
    /// Lab 2: Raft.
    Two,
    /// Lab 3: the key/value service, built on Raft.
    Three,
}

impl Lab {
    /// Returns `for_lab2` if this is Lab 2, and `for_lab3` if it is Lab 3.
    pub fn select<T>(self, for_lab2: T, for_lab3: T) -> T {
        match self {
            Lab::Two => for_lab2,
            Lab::Three => for_lab3,
        }
    }

    /// Returns Lab 3 for Lab 2, and vice versa.
    pub fn other(self) -> Lab {
        self.select(Lab::Three, Lab::Two)
    }

    /// The lab's number: "2" or "3".
    pub fn number(self) -> &'static str {
        self.select("2", "3")
    }

    /// The files that a submission for this lab must contain.
    pub fn files(self) -> &'static [StudentFile] {
        self.select(&STUDENT_FILES[..1], STUDENT_FILES)
    }

    /// A phrase that refers to [`Lab::files`] in messages, such as "the four files".
    pub fn describe_files(self) -> &'static str {
        self.select("the file raft.rs", "the four files")
    }

    /// The cargo package that contains this lab's graded tests.
    pub fn package(self) -> &'static str {
        self.select("raft", "kvraft")
    }

    /// The `make` command that packs a submission for this lab.
    pub fn pack_command(self) -> &'static str {
        self.select("make handin LAB=2", "make handin")
    }
}

/// A value of the `LAB` variable: a whole lab, or one part of a lab.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LabPart {
    /// Parts 2A to 2C. The optional part 2D is not included.
    Lab2,
    /// Leader election.
    Lab2A,
    /// Log replication.
    Lab2B,
    /// Persistence.
    Lab2C,
    /// Raft's snapshots, without the key/value service.
    Lab2D,
    /// All of Lab 3.
    Lab3,
    /// The key/value service without log compaction.
    Lab3A,
    /// The key/value service with log compaction.
    Lab3B,
}

const ALL_PARTS: [LabPart; 8] = [
    LabPart::Lab2,
    LabPart::Lab2A,
    LabPart::Lab2B,
    LabPart::Lab2C,
    LabPart::Lab2D,
    LabPart::Lab3,
    LabPart::Lab3A,
    LabPart::Lab3B,
];

impl LabPart {
    /// Parses the value of `make`'s `LAB` variable. Returns `Ok(None)` if the value is empty.
    pub fn from_lab_variable(value: &str) -> Result<Option<LabPart>, ParsePartError> {
        if value.is_empty() {
            return Ok(None);
        }
        match value.parse() {
            Ok(part) => Ok(Some(part)),
            Err(error) => Err(ParsePartError(format!("LAB={value}: {error}"))),
        }
    }

    /// The lab that this part belongs to.
    pub fn lab(self) -> Lab {
        match self {
            LabPart::Lab2A | LabPart::Lab2B | LabPart::Lab2C | LabPart::Lab2D | LabPart::Lab2 => {
                Lab::Two
            }
            LabPart::Lab3A | LabPart::Lab3B | LabPart::Lab3 => Lab::Three,
        }
    }

    /// Whether the tests of `part` belong to this selection.
    pub fn includes(self, part: LabPart) -> bool {
        match self {
            LabPart::Lab2 | LabPart::Lab3 => part.lab() == self.lab() && part != LabPart::Lab2D,
            _ => part == self,
        }
    }

    /// The part's name as users write it in `LAB`, such as "2B".
    pub fn as_str(self) -> &'static str {
        match self {
            LabPart::Lab2 => "2",
            LabPart::Lab2A => "2A",
            LabPart::Lab2B => "2B",
            LabPart::Lab2C => "2C",
            LabPart::Lab2D => "2D",
            LabPart::Lab3 => "3",
            LabPart::Lab3A => "3A",
            LabPart::Lab3B => "3B",
        }
    }

    /// The name of the archive that students submit, such as `lab2b-handin.tar`.
    ///
    /// Each part of Lab 2 is submitted separately, whereas Lab 3 has a single submission.
    pub fn submission_file_name(self) -> String {
        let name = self.lab().select(self.as_str(), "3");
        format!("lab{}-handin.tar", name.to_lowercase())
    }
}

impl fmt::Display for LabPart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// Parsing is case-insensitive.
impl FromStr for LabPart {
    type Err = ParsePartError;

    fn from_str(text: &str) -> Result<LabPart, ParsePartError> {
        for part in ALL_PARTS {
            if part.as_str().eq_ignore_ascii_case(text) {
                return Ok(part);
            }
        }
        let [others @ .., last] = ALL_PARTS.map(LabPart::as_str);
        let message = format!("it must be {} or {last}", others.join(", "));
        Err(ParsePartError(message))
    }
}

/// The error for a string that is not the name of a [`LabPart`]. Its message lists the valid names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ParsePartError(pub(crate) String);

impl fmt::Display for ParsePartError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for ParsePartError {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn part_names_parse_case_insensitively() {
        for part in ALL_PARTS {
            assert_eq!(part.as_str().parse(), Ok(part));
            assert_eq!(part.as_str().to_lowercase().parse(), Ok(part));
        }
        assert_eq!(LabPart::from_lab_variable(""), Ok(None));
    }

    #[test]
    fn parse_error_lists_the_valid_names() {
        let error = LabPart::from_lab_variable("2E").unwrap_err().to_string();
        assert_eq!(error, "LAB=2E: it must be 2, 2A, 2B, 2C, 2D, 3, 3A or 3B");
    }

    #[test]
    fn only_lab2_has_a_submission_per_part() {
        let names = ["2", "2a", "2b", "2c", "2d", "3", "3", "3"];
        for (part, name) in ALL_PARTS.into_iter().zip(names) {
            assert_eq!(part.submission_file_name(), format!("lab{name}-handin.tar"));
        }
    }
}
