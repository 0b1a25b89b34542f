//! A line on standard error that says how far a long run is: in a terminal it changes in place, elsewhere there is a new one now and then.

use crate::environment::variable;
use crate::terminal::width;
use parking_lot::Mutex;
use std::io::{IsTerminal, Write};
use std::time::{Duration, Instant};

/// How often the line in a terminal changes.
const TERMINAL_INTERVAL: Duration = Duration::from_millis(500);

/// How often a line is written elsewhere.
const LOG_INTERVAL: Duration = Duration::from_secs(10);

/// Moves the cursor to the start of the line and deletes the line.
const CLEAR: &str = "\r\x1b[K";

/// The line.
pub struct StatusLine {
    can_change: bool,
    /// When the line may change again, and whether the terminal shows it.
    state: Mutex<(Instant, bool)>,
}

impl StatusLine {
    /// `prints_log`: whether something else writes to standard error too; then no line can change in place.
    pub fn new(prints_log: bool) -> StatusLine {
        let can_clear = variable("TERM").is_some_and(|terminal| terminal != "dumb");
        let can_change = std::io::stderr().is_terminal() && can_clear && !prints_log;
        let interval = if can_change {
            TERMINAL_INTERVAL
        } else {
            LOG_INTERVAL
        };
        StatusLine {
            can_change,
            state: Mutex::new((Instant::now() + interval, false)),
        }
    }

    /// Shows the text if it is time for another one. Call this at least twice a second.
    pub fn show(&self, text: impl FnOnce() -> String) {
        let (due, is_shown) = &mut *self.state.lock();
        if Instant::now() < *due {
            return;
        }
        *is_shown = self.can_change;
        if self.can_change {
            // A line that fills the last column would wrap.
            let most = width(std::io::stderr()) - 1;
            write(&format!("{CLEAR}{:.most$}", text()));
            *due = Instant::now() + TERMINAL_INTERVAL;
        } else {
            write(&format!("{}\n", text()));
            *due = Instant::now() + LOG_INTERVAL;
        }
    }

    /// Takes the line out of a terminal, and leaves the terminal to others for a moment.
    pub fn clear(&self) {
        let (due, is_shown) = &mut *self.state.lock();
        if std::mem::take(is_shown) {
            write(CLEAR);
        }
        if self.can_change {
            *due = Instant::now() + TERMINAL_INTERVAL;
        }
    }
}

fn write(text: &str) {
    // Ignore the error: nobody looks at the progress.
    let _ = std::io::stderr().write_all(text.as_bytes());
}
