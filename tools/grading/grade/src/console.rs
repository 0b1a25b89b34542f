//! Unbuffered output that never panics, even if the reader is gone or the disk is full.

use anyhow::{Result, bail};
use std::io::{IsTerminal, Write, stderr, stdout};
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::{Duration, Instant};

/// The first error while writing to stdout.
static STDOUT_ERROR: OnceLock<String> = OnceLock::new();

/// The number of columns that Autolab's page shows.
const FEEDBACK_WIDTH_COLUMNS: usize = 88;

/// The length of the unfinished line on stdout.
static COLUMN: AtomicUsize = AtomicUsize::new(0);

/// How often the elapsed time is redrawn.
const REDRAW_INTERVAL: Duration = Duration::from_secs(1);

/// Wraps the grader's own text, so that it fits Autolab's page.
pub fn wrap(text: &str) -> String {
    harness::wrap_message_to(text, FEEDBACK_WIDTH_COLUMNS)
}

/// Wraps and prints `line` and a newline. It continues an unfinished line only if it fits there.
pub fn print_line(line: &str) {
    let column = COLUMN.load(Ordering::Relaxed);
    let fits = column == 0 || column + line.chars().count() <= FEEDBACK_WIDTH_COLUMNS;
    let start = if fits { "" } else { "\n  " };
    print_text(&wrap(&format!("{start}{line}\n")));
}

/// Prints `text` as it is, then flushes stdout.
pub fn print_text(text: &str) {
    let mut stdout = stdout().lock();
    if text.contains('\n') {
        COLUMN.store(0, Ordering::Relaxed);
    }
    let last_line = text.rsplit('\n').next().unwrap_or_default();
    COLUMN.fetch_add(last_line.chars().count(), Ordering::Relaxed);
    let result = stdout.write_all(text.as_bytes());
    if let Err(error) = result.and_then(|()| stdout.flush()) {
        STDOUT_ERROR.get_or_init(|| error.to_string());
    }
}

/// Runs `task`, which must print nothing. On a terminal, the seconds that it has taken so far are
/// shown at the end of the unfinished line.
pub fn with_elapsed_time<T>(task: impl FnOnce() -> T) -> T {
    if !stdout().is_terminal() || !stderr().is_terminal() {
        return task();
    }
    let started = Instant::now();
    let (task_is_running, task_has_ended) = mpsc::channel::<()>();
    let show_elapsed_time = move || {
        let mut text = String::new();
        while task_has_ended.recv_timeout(REDRAW_INTERVAL) == Err(RecvTimeoutError::Timeout) {
            text = format!("{} s", started.elapsed().as_secs());
            draw_after_cursor(&text);
        }
        draw_after_cursor(&" ".repeat(text.len()));
    };
    thread::scope(|scope| {
        // Progress is optional, so a lack of threads is not a problem.
        let _ = thread::Builder::new().spawn_scoped(scope, show_elapsed_time);
        let _task_is_running = task_is_running;
        task()
    })
}

/// Writes ASCII `text` to the terminal, and moves the cursor back with backspaces.
fn draw_after_cursor(text: &str) {
    let _ = write!(stderr(), "{text}{}", "\x08".repeat(text.len()));
}

/// Prints `line` to stderr, on a line of its own even if stdout goes to the same place.
pub fn print_error(line: &str) {
    if COLUMN.load(Ordering::Relaxed) > 0 {
        print_text("\n");
    }
    // If this fails, there is no other way to report the error.
    let _ = writeln!(stderr(), "{line}");
}

/// Fails if any output was lost, for example because stdout is a closed pipe.
pub fn ensure_output_was_written() -> Result<()> {
    match STDOUT_ERROR.get() {
        Some(error) => bail!("cannot write its output: {error}"),
        None => Ok(()),
    }
}
