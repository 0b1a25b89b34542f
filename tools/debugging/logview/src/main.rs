//! Shows a test's log in a terminal, with a column and a colour for each server.
//!
//!     RUST_LOG=debug cargo test -p raft test_backup_2b 2>&1 | cargo run -q -p logview
//!     cargo run -q -p logview -- target/pictures/test_backup_2b.log
//!
//! Lines that do not belong to a log, such as the test's verdict, are shown as they are.
#![forbid(unsafe_code)]

mod view;

use anyhow::{Context, ensure};
use clap::Parser;
use lines::Who;
use std::fs::File;
use std::io::{BufRead, BufReader, ErrorKind, IsTerminal, Write};
use std::path::PathBuf;
use std::process::ExitCode;
use view::{Line, Style, View};

/// The number of columns while the number of servers is not known.
const FEWEST: usize = 3;

/// The width of the view when the width of the terminal is not known.
const USUAL_WIDTH: usize = 120;

/// What to do without standard input.
const SAVED: &str = "To see a saved log, name its file: make logview LOG=target/pictures/TEST.log";

/// Shows a test's log, with a column for each server.
///
/// Each line has the role and the term in which its server was last seen (L5: leader in term 5, F5: follower or candidate),
/// what its thread does, and its text.
#[derive(Parser)]
#[command(name = "logview")]
struct Arguments {
    /// A saved log, such as target/pictures/test_backup_2b.log; without it, standard input is shown live
    file: Option<PathBuf>,
    /// Only these topics, by parts of their names: vote,append
    #[arg(long, value_delimiter = ',')]
    topics: Vec<String>,
    /// All topics except these, by parts of their names
    #[arg(long, value_delimiter = ',')]
    without: Vec<String>,
    /// Only these servers: 0,2
    #[arg(long, value_delimiter = ',')]
    servers: Vec<usize>,
    /// Only lines from this time on, in milliseconds since the test began, as in the log: 1200
    #[arg(long, value_name = "MS")]
    from: Option<f64>,
    /// Only lines up to this time, in milliseconds: 1300.5
    #[arg(long, value_name = "MS")]
    to: Option<f64>,
    /// Lists the topics, and how many lines each has
    #[arg(long)]
    list: bool,
    /// The width of the view in characters; without it, the width of the terminal
    #[arg(long)]
    width: Option<usize>,
    /// Uses colours even if the output is not a terminal, for example for less -R
    #[arg(long)]
    color: bool,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        // The reader of our output has ended: head has its lines, or the user has quit less.
        Err(e) if e.downcast_ref().map(std::io::Error::kind) == Some(ErrorKind::BrokenPipe) => {
            ExitCode::SUCCESS
        }
        Err(e) => {
            eprintln!("logview: {e:#}");
            ExitCode::FAILURE
        }
    }
}

fn run(arguments: &Arguments) -> anyhow::Result<()> {
    let Some(path) = &arguments.file else {
        if std::io::stdin().is_terminal() {
            eprintln!("logview: waits for a log on standard input (Ctrl-C ends this). {SAVED}");
        }
        let mut input = std::io::stdin().lock();
        ensure!(
            !input.fill_buf()?.is_empty(),
            "there is no log on standard input. {SAVED}"
        );
        return show(input, FEWEST, arguments);
    };
    let of_file = || path.display().to_string();
    let open = || File::open(path).map(BufReader::new);
    // Read the file twice: the first time, count the servers.
    let mut columns = 0;
    for line in lines(open().with_context(of_file)?) {
        if let Line::Log(log) = line.with_context(of_file)?
            && let Who::Server(server) = log.who
        {
            columns = columns.max(server + 1);
        }
    }
    show(open().with_context(of_file)?, columns, arguments)
}

fn lines(mut input: impl BufRead) -> impl Iterator<Item = std::io::Result<Line>> {
    // PowerShell's `>` writes UTF-16, which begins with a byte-order mark.
    let unit: Option<fn([u8; 2]) -> u16> = match input.fill_buf() {
        Ok([0xff, 0xfe, ..]) => Some(u16::from_le_bytes),
        Ok([0xfe, 0xff, ..]) => Some(u16::from_be_bytes),
        _ => None,
    };
    std::iter::from_fn(move || {
        let line = match unit {
            Some(unit) => utf16_line(&mut input, unit),
            None => {
                let mut line = Vec::new();
                input
                    .read_until(b'\n', &mut line)
                    .map(|_| String::from_utf8_lossy(&line).into_owned())
            }
        };
        let parse =
            |line: String| Line::parse(line.trim_start_matches('\u{feff}').trim_end_matches('\n'));
        line.map(|line| (!line.is_empty()).then(|| parse(line)))
            .transpose()
    })
}

/// The next line with its end. Empty: there is none.
fn utf16_line(input: &mut impl BufRead, unit: fn([u8; 2]) -> u16) -> std::io::Result<String> {
    let (mut line, mut bytes) = (Vec::new(), [0; 2]);
    while line.last() != Some(&u16::from(b'\n')) {
        match input.read_exact(&mut bytes) {
            Ok(()) => line.push(unit(bytes)),
            Err(e) if e.kind() == ErrorKind::UnexpectedEof => break,
            Err(e) => return Err(e),
        }
    }
    Ok(String::from_utf16_lossy(&line))
}

fn show(input: impl BufRead, columns: usize, arguments: &Arguments) -> anyhow::Result<()> {
    if arguments.list {
        return list(input);
    }
    let stdout = std::io::stdout();
    let colours = arguments.color || stdout.is_terminal() && std::env::var_os("NO_COLOR").is_none();
    let terminal = rustix::termios::tcgetwinsize(&stdout)
        .ok()
        .map(|size| usize::from(size.ws_col));
    let terminal = terminal.filter(|width| *width > 0);
    let style = Style {
        width: arguments.width.or(terminal).unwrap_or(USUAL_WIDTH),
        colours,
    };
    let mut view = View::new(style, &arguments.servers, columns);
    // Whether the last line is shown; a continuation is shown if the line that it continues is.
    let mut shown = true;
    for line in lines(input) {
        let line = line?;
        shown = match &line {
            Line::Log(log) => {
                let at = log.at.as_secs_f64() * 1e3;
                is_wanted(&log.topic, arguments)
                    && arguments.from.is_none_or(|from| at >= from)
                    && arguments.to.is_none_or(|to| at <= to)
            }
            Line::Continued(_) => shown,
            Line::Other(_) => true,
        };
        if shown {
            // Flush each line: somebody may watch the log live.
            let mut out = stdout.lock();
            out.write_all(view.show(&line).as_bytes())?;
            out.flush()?;
        }
    }
    Ok(())
}

fn is_wanted(topic: &str, arguments: &Arguments) -> bool {
    let topic = topic.to_lowercase();
    let has = |parts: &[String]| {
        parts
            .iter()
            .any(|part| topic.contains(&part.to_lowercase()))
    };
    (arguments.topics.is_empty() || has(&arguments.topics)) && !has(&arguments.without)
}

/// Prints the topics, the most frequent first.
fn list(input: impl BufRead) -> anyhow::Result<()> {
    let mut counts = std::collections::BTreeMap::new();
    for line in lines(input) {
        if let Line::Log(log) = line? {
            *counts.entry(log.topic).or_insert(0) += 1;
        }
    }
    let mut counts: Vec<(String, usize)> = counts.into_iter().collect();
    counts.sort_by_key(|(_, count)| std::cmp::Reverse(*count));
    let mut out = std::io::stdout().lock();
    counts
        .iter()
        .try_for_each(|(topic, count)| writeln!(out, "{count:8} {topic}"))?;
    Ok(())
}
