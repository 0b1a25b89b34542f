//! The parts that the Go lab of 2018 has.
//!
//! Released programs may match on [`Part`] exhaustively, so it cannot get a variant for 2D. The
//! tools use [`LabPart`].

use crate::part::{Lab, LabPart, ParsePartError};
use std::fmt;
use std::str::FromStr;

/// A [`LabPart`] other than 2D.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// All of Lab 2.
    Lab2,
    /// Leader election.
    Lab2A,
    /// Log replication.
    Lab2B,
    /// Persistence.
    Lab2C,
    /// All of Lab 3.
    Lab3,
    /// The key/value service without log compaction.
    Lab3A,
    /// The key/value service with log compaction.
    Lab3B,
}

impl From<Part> for LabPart {
    fn from(part: Part) -> LabPart {
        match part {
            Part::Lab2 => LabPart::Lab2,
            Part::Lab2A => LabPart::Lab2A,
            Part::Lab2B => LabPart::Lab2B,
            Part::Lab2C => LabPart::Lab2C,
            Part::Lab3 => LabPart::Lab3,
            Part::Lab3A => LabPart::Lab3A,
            Part::Lab3B => LabPart::Lab3B,
        }
    }
}

impl LabPart {
    /// Returns the same part of the Go lab. For 2D, which that lab lacks, this is [`Part::Lab2`].
    pub fn nearest_original(self) -> Part {
        match self {
            LabPart::Lab2 | LabPart::Lab2D => Part::Lab2,
            LabPart::Lab2A => Part::Lab2A,
            LabPart::Lab2B => Part::Lab2B,
            LabPart::Lab2C => Part::Lab2C,
            LabPart::Lab3 => Part::Lab3,
            LabPart::Lab3A => Part::Lab3A,
            LabPart::Lab3B => Part::Lab3B,
        }
    }
}

impl Part {
    /// See [`LabPart::from_lab_variable`]. "2D" is an error.
    pub fn from_lab_variable(value: &str) -> Result<Option<Part>, ParsePartError> {
        match LabPart::from_lab_variable(value)? {
            Some(_) => value.parse().map(Some),
            None => Ok(None),
        }
    }

    /// See [`LabPart::lab`].
    pub fn lab(self) -> Lab {
        LabPart::from(self).lab()
    }

    /// See [`LabPart::as_str`].
    pub fn as_str(self) -> &'static str {
        LabPart::from(self).as_str()
    }

    /// See [`LabPart::submission_file_name`].
    pub fn submission_file_name(self) -> String {
        LabPart::from(self).submission_file_name()
    }
}

impl fmt::Display for Part {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

impl FromStr for Part {
    type Err = ParsePartError;

    fn from_str(text: &str) -> Result<Part, ParsePartError> {
        match text.parse()? {
            LabPart::Lab2D => Err(ParsePartError("the Go lab has no part 2D".to_string())),
            part => Ok(part.nearest_original()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn part_2d_is_never_taken_for_lab2() {
        assert_eq!("2c".parse(), Ok(Part::Lab2C));
        assert!("2d".parse::<Part>().is_err());
        assert!(Part::from_lab_variable("2D").is_err());
    }
}
