//! Each thread says what it does and where it is: for the report of a deadlock, and when the program asks.

use super::inbox::Message;
use super::thread::{Statement, Thread};
use super::{baton, places};
use crate::options::Hooks;
use backtrace::Backtrace;
use std::fmt::Write;
use std::sync::PoisonError;

/// A thread that waits forever.
pub(crate) struct Waiting {
    pub(crate) thread: &'static Thread,
    pub(crate) name: String,
    /// What it waits for.
    pub(crate) state: String,
    /// False for a thread that only watches the others.
    pub(crate) is_shown: bool,
}

/// Asks a thread that has not ended where it is. The calling thread is `me`.
pub(crate) fn ask(
    me: &Thread,
    thread: &Thread,
    describe: fn() -> Option<String>,
) -> Option<Statement> {
    if thread.id == me.id {
        make_statement(me, describe);
    } else {
        baton::pass(me, thread, Message::Locate);
    }
    thread
        .statement
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .take()
}

/// Makes the calling thread, which is `me`, say where it is.
pub(crate) fn make_statement(me: &Thread, describe: fn() -> Option<String>) {
    let statement = Statement {
        task: describe(),
        backtrace: Backtrace::new_unresolved(),
    };
    *me.statement.lock().unwrap_or_else(PoisonError::into_inner) = Some(statement);
}

/// Asks each waiting thread for its statement, and fails with the report. The calling thread is `me`, one of them.
pub(crate) fn fail(me: &Thread, waiting: &[Waiting], hooks: Hooks) -> ! {
    let mut text = "deadlock: every thread waits, and no wait has a time limit\n".to_string();
    for waiting in waiting.iter().filter(|waiting| waiting.is_shown) {
        let Some(Statement { task, backtrace }) = ask(me, waiting.thread, hooks.describe) else {
            continue;
        };
        let name = task.as_ref().unwrap_or(&waiting.name);
        // Writing to a String does not fail.
        let _ = writeln!(text, "  thread \"{name}\" {}, at", waiting.state);
        text += &(hooks.places)(&places::of_backtrace(&backtrace));
    }
    (hooks.fail)(&text)
}
