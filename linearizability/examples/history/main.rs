//! Checks a history that Jepsen recorded, and writes an HTML report with its timeline.
//!
//! ```text
//! cargo run -p linearizability --example history -- FILE.edn [PAGE.html] [--start VALUE]
//! ```
//!
//! Like Jepsen's `history.edn`, the file has one EDN map for each call and one for each return:
//!
//! ```text
//! {:process 0, :type :invoke, :f :write, :value 3, :time 1000}
//! {:process 0, :type :ok, :f :write, :value 3, :time 2000}
//! ```
//!
//! The object is a register, so `:f` is `:read`, `:write` or `:cas`. If the values are pairs, such
//! as `:value [7 4]` from `jepsen.independent`, each key has its own register. Each register
//! initially holds `VALUE`, which defaults to `nil`.
//!
//! The exit code is 0 if the history is linearizable, 1 if it is not, and 2 after an error or a
//! timeout.

mod edn;
mod jepsen;
mod page;
mod register;

use encoding_rs_io::DecodeReaderBytes;
use linearizability::{CheckResult, explain_operations};
use std::ffi::OsString;
use std::fs::File;
use std::io::read_to_string;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// How long the search for a linearization may take.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(60);

/// The command-line arguments.
struct Arguments {
    history_path: PathBuf,
    report_path: PathBuf,
    /// The value of `--start`.
    initial_value: Option<OsString>,
}

fn main() -> ExitCode {
    let Some(arguments) = parse_arguments() else {
        eprintln!("usage: history FILE.edn [PAGE.html] [--start VALUE]");
        return ExitCode::from(2);
    };
    match check_and_report(&arguments) {
        Ok(CheckResult::Ok) => ExitCode::SUCCESS,
        Ok(CheckResult::Illegal) => ExitCode::from(1),
        Ok(CheckResult::Unknown) => ExitCode::from(2),
        Err(message) => {
            eprintln!("history: {message}");
            ExitCode::from(2)
        }
    }
}

/// Parses the command line, or returns `None` if it is invalid.
fn parse_arguments() -> Option<Arguments> {
    let mut paths = Vec::new();
    let mut initial_value = None;
    let mut arguments = std::env::args_os().skip(1);
    while let Some(argument) = arguments.next() {
        if argument == "--start" {
            initial_value = Some(arguments.next()?);
        } else {
            paths.push(PathBuf::from(argument));
        }
    }
    let report_path = match &paths[..] {
        [history_path] => history_path.with_extension("html"),
        [_, report_path] => report_path.clone(),
        _ => return None,
    };
    Some(Arguments {
        history_path: paths[0].clone(),
        report_path,
        initial_value,
    })
}

/// Checks the history, writes the HTML report, and prints the result.
fn check_and_report(arguments: &Arguments) -> Result<CheckResult, String> {
    let history_name = arguments.history_path.display().to_string();
    let report_name = arguments.report_path.display();
    // `DecodeReaderBytes` converts UTF-16 if the file starts with a byte order mark.
    let text = File::open(&arguments.history_path)
        .and_then(|file| read_to_string(DecodeReaderBytes::new(file)))
        .map_err(|e| format!("cannot read {history_name}: {e}"))?;
    let mut history = jepsen::parse_history(&text).map_err(|e| format!("{history_name}: {e}"))?;
    if let Some(value) = &arguments.initial_value {
        let value = edn::normalize_value(&value.to_string_lossy())
            .map_err(|e| format!("--start {}: {e}", value.display()))?;
        history.set_initial_value(value);
    }

    let explanation = explain_operations(&history.registers, &history.operations, SEARCH_TIMEOUT);
    let html = page::render_html(&history_name, &history, &explanation);
    std::fs::write(&arguments.report_path, html)
        .map_err(|e| format!("cannot write {report_name}: {e}"))?;

    let summary = match explanation.result {
        CheckResult::Ok => "linearizable",
        CheckResult::Illegal => "not linearizable",
        CheckResult::Unknown => "not decided within a minute",
    };
    let count = history.operations.len();
    println!("{count} operations: {summary}\n{report_name}");
    if arguments.initial_value.is_none() && explanation.result == CheckResult::Illegal {
        println!(
            "This assumes that each register starts as nil. If it starts as 0, add --start 0."
        );
    }
    Ok(explanation.result)
}
