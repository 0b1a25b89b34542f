//! The reasons why a submission cannot be graded.

use lab::Lab;

/// Why no solution was taken from a submission.
#[derive(Clone, Debug, PartialEq)]
pub struct Rejection {
    /// The explanation for the student.
    pub message: String,
    /// What is known about the submission's contents.
    pub kind: RejectionKind,
}

/// What is known about the contents of a rejected submission.
#[derive(Clone, Debug, PartialEq)]
pub enum RejectionKind {
    /// It has none of the lab's files.
    NoLabFiles,
    /// It has only a Raft, but Lab 3 is being graded.
    EarlierLab,
    /// It may have a solution, but a file is damaged, missing or in an unsupported format.
    Unreadable,
    /// It has different solutions in these folders.
    SeveralWorkspaces(Vec<String>),
}

impl Rejection {
    /// Returns the message, followed by the command that packs a valid submission.
    pub(crate) fn advise(&self, lab: Lab) -> String {
        format!(
            "{} Create the archive with `{}`.",
            self.message,
            lab.pack_command()
        )
    }
}

impl From<anyhow::Error> for Rejection {
    fn from(error: anyhow::Error) -> Rejection {
        Rejection {
            message: error.to_string(),
            kind: RejectionKind::Unreadable,
        }
    }
}
