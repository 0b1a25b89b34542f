//! The types that are the same on all platforms.

/// The size of a terminal, in characters. Both numbers are 0 if the terminal does not know them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TerminalSize {
    /// The height.
    pub rows: usize,
    /// The width.
    pub columns: usize,
}

/// What ended a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ExitCause {
    /// It exited with a code.
    Exited,
    /// It called `abort`.
    Aborted,
    /// The kernel or another process killed it.
    Killed,
}

/// What happened on standard input.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum StdinEvent {
    /// A byte arrived, and was discarded.
    Input,
    /// The other end was closed.
    Closed,
}
