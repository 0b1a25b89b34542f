//! The logger: what the code under test writes through the `log` crate (`dprintf!`) is printed as `RUST_LOG` asks, and
//! the newest lines are kept for the picture of a test that fails.
//!
//! Keeping a line must not slow the servers down: only its first [`LONGEST`] bytes are formatted, and the record has a
//! time budget. In a simulation, keeping a line takes no time, and every line is kept.

use super::{session, threads, watch};
use labrpc::TaskName;
use lines::{LogLine, Who};
use log::{Level, LevelFilter, Log, Metadata, Record};
use std::fmt::{self, Write as _};
use std::fs::File;
use std::io::Write as _;
use std::time::Duration;

/// How many bytes of a line are kept.
const LONGEST: usize = 400;

/// The lowest level that is kept. Records below it are written by the lab's libraries, not by the student's code.
const KEPT_LEVEL: Level = Level::Debug;

/// A record as a line with this text. The line shares no memory with the code under test: a simulated run depends on when that memory is
/// freed.
fn line(at: Duration, record: &Record<'_>, text: String) -> LogLine {
    let task = threads::task();
    // Inside `record::on_server`, a line of a thread of the test is the server's.
    let server = task
        .as_ref()
        .and_then(TaskName::server)
        .or_else(record::entered);
    let who = match (server, &task) {
        (Some(server), _) => Who::Server(server),
        (None, Some(task)) if threads::is_client() => Who::Client(task.to_string()),
        (None, _) => Who::Other,
    };
    let purpose = match &task {
        // "AppendEntries" of "Raft.AppendEntries".
        Some(TaskName::Handler { svc_meth, .. }) => last(svc_meth, '.'),
        Some(TaskName::OfServer { purpose, .. }) => purpose,
        Some(TaskName::Other(_)) | None => "",
    };
    let has_own_topic = record.target() != record.module_path().unwrap_or_default();
    let topic = if has_own_topic || purpose.is_empty() {
        last(record.target(), ':')
    } else {
        purpose
    };
    let level = match record.level() {
        Level::Error => Some(lines::Level::Error),
        Level::Warn => Some(lines::Level::Warn),
        Level::Info | Level::Debug | Level::Trace => None,
    };
    let topic = topic.replace(char::is_whitespace, "-");
    LogLine {
        at,
        who,
        state: server.and_then(record::latest),
        topic,
        level,
        text,
    }
}

/// The part of a path behind the last separator.
fn last(path: &str, separator: char) -> &str {
    path.rsplit(separator).next().unwrap_or(path)
}

/// Stands for what is left out.
const DOTS: &str = "...";

/// The first [`LONGEST`] bytes of a record's text.
struct Cut {
    text: String,
    /// False if something was cut off.
    is_whole: bool,
}

impl Cut {
    /// Formats a record.
    fn of(record: &Record<'_>) -> Cut {
        let mut cut = Cut {
            text: String::with_capacity(LONGEST + DOTS.len()),
            is_whole: false,
        };
        // An error means that the text is cut.
        cut.is_whole = write!(cut, "{}", record.args()).is_ok();
        cut
    }
}

impl fmt::Write for Cut {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        let room = LONGEST - self.text.len().min(LONGEST);
        if text.len() <= room {
            self.text.push_str(text);
            return Ok(());
        }
        let end = (0..=room)
            .rev()
            .find(|at| text.is_char_boundary(*at))
            .unwrap_or(0);
        self.text.push_str(&text[..end]);
        self.text.push_str(DOTS);
        Err(fmt::Error)
    }
}

struct Logger {
    keeps: bool,
    traces: bool,
    wanted: env_logger::Logger,
    /// The highest level of a record that is wanted.
    printed: LevelFilter,
    /// The highest level of a record with which anything happens.
    highest: LevelFilter,
    /// Standard error without std's lock: a simulated thread may hold that lock, and wait.
    stderr: File,
}

/// Makes `log` print what `RUST_LOG` asks for, keep lines if `keeps`, and trace everything if `traces`.
pub(super) fn install(is_simulated: bool, keeps: bool, traces: bool) {
    let wanted = env_logger::Builder::from_default_env().build();
    let stderr = session::stderr()
        .unwrap_or_else(|e| watch::fail(&format!("cannot write to standard error: {e}")));
    let printed = wanted.filter();
    let kept = if keeps {
        KEPT_LEVEL.to_level_filter()
    } else {
        LevelFilter::Off
    };
    // What the code under test does in a simulation must not depend on who wants to read its lines.
    log::set_max_level(if is_simulated {
        LevelFilter::Trace
    } else {
        printed.max(kept)
    });
    let highest = if traces {
        LevelFilter::Trace
    } else {
        printed.max(kept)
    };
    // An error means that the code under test has set a logger of its own.
    let _ = log::set_boxed_logger(Box::new(Logger {
        keeps,
        traces,
        wanted,
        printed,
        highest,
        stderr,
    }));
}

impl Logger {
    fn print(&self, record: &Record<'_>, text: impl FnOnce() -> String) {
        let line = sim::aside(|| format!("{}\n", line(record::elapsed(), record, text())));
        // Ignore the error: without standard error, nobody could read a message about it.
        let _ = (&self.stderr).write_all(line.as_bytes());
    }
}

impl Log for Logger {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        sim::is_simulated() || self.keeps || self.wanted.enabled(metadata)
    }

    fn log(&self, record: &Record<'_>) {
        // Most records in a simulation are such ones. This crate is not optimised, and to compare numbers calls no function.
        if record.level() as usize > self.highest as usize {
            return;
        }
        let is_kept = self.keeps && record.level() <= KEPT_LEVEL;
        // The filter by target takes longer than the other conditions.
        let is_printed = record.level() <= self.printed && self.wanted.matches(record);
        if !sim::is_simulated() {
            if is_kept {
                record::keep_within_budget(|at| line(at, record, Cut::of(record).text.clone()));
            }
            if is_printed {
                self.print(record, || record.args().to_string());
            }
        } else if is_kept || self.traces || is_printed {
            // Nothing here changes the run. To format a value, a student's code may need the servers' locks.
            let cut = sim::aside(|| Cut::of(record));
            if self.traces {
                sim::trace(format_args!("{}", cut.text));
            }
            if is_printed {
                let whole = || {
                    if cut.is_whole {
                        cut.text.clone()
                    } else {
                        record.args().to_string()
                    }
                };
                self.print(record, whole);
            }
            if is_kept {
                sim::outside(|| record::keep(line(record::elapsed(), record, cut.text.clone())));
            }
        }
    }

    fn flush(&self) {}
}
