//! Displays a test's debug log in the terminal, with one column and one color per server.
//!
//!     RUST_LOG=debug cargo test -p raft test_backup_2b 2>&1 | cargo run -q -p logview
//!     cargo run -q -p logview -- target/pictures/test_backup_2b.log
//!
//! Lines that are not log messages, such as the test's result, are passed through.
#![forbid(unsafe_code)]

mod input;
mod view;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use input::{InputLine, read_lines};
use line_formats::{LogLine, LogSource};
use std::cmp::Reverse;
use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, BufRead, BufReader, ErrorKind, IsTerminal, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use view::{ColumnView, OutputStyle};

/// The initial number of columns for a live log, whose number of servers is not known in advance.
const INITIAL_COLUMN_COUNT: usize = 3;

/// The output width, in characters, if the terminal's width is unknown.
const DEFAULT_OUTPUT_WIDTH: usize = 120;

/// The advice that is printed when no log arrives on stdin.
const SAVED_LOG_HINT: &str = "To view a saved log, run: make logview LOG=target/pictures/TEST.log";

/// Displays a test's debug log, with one column per server.
///
/// Each line shows the server's last known role and term (L5: leader in term 5; F5: follower or
/// candidate in term 5), then the topic (the task that logged the line), then the message.
#[derive(Parser)]
#[command(name = "logview")]
struct Arguments {
    /// A saved log, such as target/pictures/test_backup_2b.log [default: follow stdin]
    file: Option<PathBuf>,
    /// Show only topics that contain one of these strings, for example vote,append
    #[arg(long, value_delimiter = ',')]
    topics: Vec<String>,
    /// Hide topics that contain one of these strings
    #[arg(long, value_delimiter = ',')]
    without: Vec<String>,
    /// Show only these servers, for example 0,2
    #[arg(long, value_delimiter = ',')]
    servers: Vec<usize>,
    /// Hide lines before this time, in milliseconds since the test started
    #[arg(long, value_name = "MS")]
    from: Option<f64>,
    /// Hide lines after this time, in milliseconds since the test started
    #[arg(long, value_name = "MS")]
    to: Option<f64>,
    /// List the topics and their line counts instead of showing the log
    #[arg(long)]
    list: bool,
    /// The output width in characters [default: the terminal's width]
    #[arg(long)]
    width: Option<usize>,
    /// Use colors even if the output is not a terminal, for example when piping to less -R
    #[arg(long)]
    color: bool,
}

impl Arguments {
    /// Returns whether `line` passes the topic and time filters.
    fn passes_filters(&self, line: &LogLine) -> bool {
        let topic = line.topic.to_lowercase();
        let matches_any = |patterns: &[String]| {
            patterns
                .iter()
                .any(|pattern| topic.contains(&pattern.to_lowercase()))
        };
        let time_ms = line.at.as_secs_f64() * 1e3;
        (self.topics.is_empty() || matches_any(&self.topics))
            && !matches_any(&self.without)
            && self.from.is_none_or(|from| time_ms >= from)
            && self.to.is_none_or(|to| time_ms <= to)
    }

    fn output_style(&self) -> OutputStyle {
        let color_by_default = io::stdout().is_terminal() && std::env::var_os("NO_COLOR").is_none();
        OutputStyle {
            width: self
                .width
                .or_else(terminal_width)
                .unwrap_or(DEFAULT_OUTPUT_WIDTH),
            use_color: self.color || color_by_default,
        }
    }
}

fn terminal_width() -> Option<usize> {
    let size = rustix::termios::tcgetwinsize(io::stdout()).ok()?;
    (size.ws_col > 0).then_some(usize::from(size.ws_col))
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        // It is normal for a reader such as `head` or `less` to exit early.
        Err(error) if is_broken_pipe(&error) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("logview: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn is_broken_pipe(error: &anyhow::Error) -> bool {
    error.downcast_ref().map(io::Error::kind) == Some(ErrorKind::BrokenPipe)
}

fn run(arguments: &Arguments) -> Result<()> {
    let Some(path) = &arguments.file else {
        if io::stdin().is_terminal() {
            eprintln!(
                "logview: waiting for a log on stdin (press Ctrl-C to quit)\n{SAVED_LOG_HINT}"
            );
        }
        let mut input = io::stdin().lock();
        ensure!(
            !input.fill_buf()?.is_empty(),
            "stdin is empty\n{SAVED_LOG_HINT}"
        );
        return print_output(input, INITIAL_COLUMN_COUNT, arguments);
    };
    let file_name = || path.display().to_string();
    let open = || File::open(path).map(BufReader::new).with_context(file_name);
    // Read the file twice, so that the layout is known before the first line is printed.
    let server_count = count_servers(open()?).with_context(file_name)?;
    print_output(open()?, server_count, arguments)
}

/// Returns one more than the highest server number in the log, or 0 if no server logged anything.
fn count_servers(input: impl BufRead) -> io::Result<usize> {
    let mut count = 0;
    for line in read_lines(input) {
        if let InputLine::Log(log) = line?
            && let LogSource::Server(server) = log.who
        {
            count = count.max(server + 1);
        }
    }
    Ok(count)
}

fn print_output(input: impl BufRead, server_count: usize, arguments: &Arguments) -> Result<()> {
    if arguments.list {
        print_topic_counts(input)
    } else {
        print_log(input, server_count, arguments)
    }
}

fn print_log(input: impl BufRead, server_count: usize, arguments: &Arguments) -> Result<()> {
    let mut view = ColumnView::new(arguments.output_style(), &arguments.servers, server_count);
    let mut stdout = io::stdout().lock();
    let mut is_visible = true;
    for line in read_lines(input) {
        let line = line?;
        is_visible = match &line {
            InputLine::Log(log) => arguments.passes_filters(log),
            // A continuation is filtered together with the line before it.
            InputLine::Continuation(_) => is_visible,
            InputLine::Other(_) => true,
        };
        if is_visible {
            stdout.write_all(view.render(&line).as_bytes())?;
            // Flush every line, because the user may be watching a running test.
            stdout.flush()?;
        }
    }
    Ok(())
}

/// Prints each topic with its number of lines, starting with the most frequent topic.
fn print_topic_counts(input: impl BufRead) -> Result<()> {
    let mut counts = BTreeMap::new();
    for line in read_lines(input) {
        if let InputLine::Log(log) = line? {
            *counts.entry(log.topic).or_insert(0) += 1;
        }
    }
    let mut counts: Vec<(String, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| Reverse(*count));
    let mut stdout = io::stdout().lock();
    for (topic, count) in counts {
        writeln!(stdout, "{count:8} {topic}")?;
    }
    Ok(())
}
