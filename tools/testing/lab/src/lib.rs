//! What `LAB` can be, in every `make` target: a lab or a part of it, with the files and the name of its hand-in, and with the tests
//! that are graded.
#![forbid(unsafe_code)]

mod graded;
mod threads;
mod workspace;

pub use graded::{LIMIT, Test, limit};
use std::fmt;
use std::str::FromStr;
pub use threads::Threads;
pub use workspace::{WorkspaceNotFound, workspace_root};

/// A file that a student writes.
#[derive(Debug, PartialEq, Eq, Hash)]
pub struct StudentFile {
    /// The name in a hand-in: `raft.rs`.
    pub name: &'static str,
    /// The path in the workspace: `raft/src/raft.rs`.
    pub path: &'static str,
}

/// The four files, of both labs. Scripts read them from `tools/grading/handin/files`. Do not include that file here: cargo would take this crate,
/// and all that use it, for changed in each folder in which the grader works.
pub static FILES: &[StudentFile; 4] = &[
    StudentFile {
        name: "raft.rs",
        path: "raft/src/raft.rs",
    },
    StudentFile {
        name: "server.rs",
        path: "kvraft/src/server.rs",
    },
    StudentFile {
        name: "client.rs",
        path: "kvraft/src/client.rs",
    },
    StudentFile {
        name: "common.rs",
        path: "kvraft/src/common.rs",
    },
];

/// One of the two labs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Lab {
    /// Raft alone.
    Two,
    /// The key/value service, and the Raft server below it.
    Three,
}

impl Lab {
    /// The first value for Lab 2, and the other one for Lab 3.
    pub fn either<T>(self, two: T, three: T) -> T {
        if self == Lab::Two { two } else { three }
    }

    /// The lab that this is not.
    pub fn other(self) -> Lab {
        self.either(Lab::Three, Lab::Two)
    }

    /// Its number: "2".
    pub fn number(self) -> &'static str {
        self.either("2", "3")
    }

    /// The files of a hand-in: of Lab 2, only the first of the four.
    pub fn files(self) -> &'static [StudentFile] {
        self.either(&FILES[..1], FILES)
    }

    /// The files of a hand-in, in words.
    pub fn files_in_words(self) -> &'static str {
        self.either("the file raft.rs", "the four files")
    }

    /// The package whose tests are graded.
    pub fn package(self) -> &'static str {
        self.either("raft", "kvraft")
    }

    /// The command that packs a hand-in.
    pub fn pack_command(self) -> &'static str {
        self.either("make handin LAB=2", "make handin")
    }
}

/// A value of `LAB`: a lab, or a part of one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// All of Lab 2.
    Lab2,
    /// Elections.
    Lab2A,
    /// The log.
    Lab2B,
    /// Persistence.
    Lab2C,
    /// All of Lab 3: 3A, then 3B.
    Lab3,
    /// The service without log compaction.
    Lab3A,
    /// Log compaction.
    Lab3B,
}

/// All values, as they are written.
const PARTS: [(&str, Part); 7] = [
    ("2", Part::Lab2),
    ("2A", Part::Lab2A),
    ("2B", Part::Lab2B),
    ("2C", Part::Lab2C),
    ("3", Part::Lab3),
    ("3A", Part::Lab3A),
    ("3B", Part::Lab3B),
];

impl Part {
    /// The part that `make` was given with `LAB=`; None: none.
    pub fn chosen(lab: &str) -> Result<Option<Part>, WrongLab> {
        if lab.is_empty() {
            return Ok(None);
        }
        lab.parse()
            .map(Some)
            .map_err(|why| WrongLab(format!("LAB={lab}: {why}")))
    }

    /// The lab that it is a part of.
    pub fn lab(self) -> Lab {
        match self {
            Part::Lab2A | Part::Lab2B | Part::Lab2C | Part::Lab2 => Lab::Two,
            Part::Lab3A | Part::Lab3B | Part::Lab3 => Lab::Three,
        }
    }

    /// The value of `LAB`: "2B".
    pub fn word(self) -> &'static str {
        PARTS
            .iter()
            .find(|(_, part)| *part == self)
            .map_or("", |(word, _)| word)
    }

    /// The name of a hand-in. The parts of Lab 2 are handed in one after the other; Lab 3 has one hand-in.
    pub fn handin(self) -> String {
        let name = if self.lab() == Lab::Two {
            self.word()
        } else {
            "3"
        };
        format!("lab{}-handin.tar", name.to_lowercase())
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}

/// Takes small letters too, and `both` for both parts of Lab 3.
impl FromStr for Part {
    type Err = WrongLab;

    fn from_str(text: &str) -> Result<Part, WrongLab> {
        let text = if text.eq_ignore_ascii_case("both") {
            "3"
        } else {
            text
        };
        let part = PARTS
            .iter()
            .find(|(word, _)| word.eq_ignore_ascii_case(text));
        part.map(|(_, part)| *part).ok_or_else(|| {
            let words = PARTS.map(|(word, _)| word);
            WrongLab(format!(
                "it must be {} or {}",
                words[..6].join(", "),
                words[6]
            ))
        })
    }
}

/// Why a word names no part. Every target says the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WrongLab(String);

impl fmt::Display for WrongLab {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl std::error::Error for WrongLab {}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_four_files_are_those_that_scripts_read() {
        for file in FILES {
            assert!(
                file.path.ends_with(&format!("/src/{}", file.name)),
                "{file:?}"
            );
        }
        assert!(
            include_str!("../../../grading/handin/files")
                .lines()
                .eq(FILES.iter().map(|file| file.path))
        );
    }

    #[test]
    fn lab_has_seven_values_and_one_sentence_for_all_others() {
        // Each part of Lab 2 has a hand-in of its own.
        for ((word, part), lab) in PARTS
            .into_iter()
            .zip(["2", "2a", "2b", "2c", "3", "3", "3"])
        {
            assert_eq!(
                (part.word(), word.parse(), word.to_lowercase().parse()),
                (word, Ok(part), Ok(part))
            );
            assert_eq!(part.handin(), format!("lab{lab}-handin.tar"));
        }
        assert_eq!(
            (Part::chosen(""), Part::chosen("both")),
            (Ok(None), Ok(Some(Part::Lab3)))
        );
        let error = Part::chosen("2D").unwrap_err().to_string();
        assert_eq!(error, "LAB=2D: it must be 2, 2A, 2B, 2C, 3, 3A or 3B");
    }
}
