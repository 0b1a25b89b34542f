//! Looks up the operation or the command that a failure concerns.

use crate::analysis::recording::Recording;
use record::{CommandEvent, Focus, HistoryEntry};

impl Recording {
    /// Returns the operation that the failure concerns, if there is one.
    pub(crate) fn focused_operation(&self) -> Option<&HistoryEntry> {
        let mut operations = self.operations.iter();
        operations.find(|operation| self.focus == Some(Focus::Operation(operation.id)))
    }

    /// Returns the start or apply that the failure concerns, if there is one.
    pub(crate) fn focused_command(&self) -> Option<&CommandEvent> {
        let mut commands = self.servers.marks.iter();
        commands.find(|event| self.focus == Some(Focus::Mark(event.id)))
    }
}
