//! Checks a history that Jepsen has recorded, and draws it as an HTML page.
//!
//!     cargo run -p linearizability --example history -- FILE.edn [PAGE.html] [--start VALUE]
//!
//! The file has a map for the call and one for the return of each operation, in EDN, as in Jepsen's `history.edn`:
//!
//!     {:process 0, :type :invoke, :f :write, :value 3, :time 1000}
//!     {:process 0, :type :ok, :f :write, :value 3, :time 2000}
//!
//! The object is a register: `:f` is `:read`, `:write` or `:cas`. With pairs as values (`:value [7 4]`, from `jepsen.independent`), there is
//! a register for each key. A register holds VALUE at the start, or `nil` if you do not say it. The exit code is 0 if the history is linearizable, 1 if it is not, and 2 if that could not be found out.

mod edn;
mod page;
mod register;

use encoding_rs_io::DecodeReaderBytes;
use linearizability::{CheckResult, explain_operations};
use std::fs::File;
use std::io::read_to_string;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// How long the search may take.
const LIMIT: Duration = Duration::from_secs(60);

fn main() -> ExitCode {
    let (mut files, mut start, mut is_complete) = (Vec::new(), None, true);
    let mut arguments = std::env::args_os().skip(1);
    while let Some(argument) = arguments.next() {
        if argument == "--start" {
            start = arguments.next();
            is_complete = start.is_some();
        } else {
            files.push(PathBuf::from(argument));
        }
    }
    let (file, page) = match &files[..] {
        [file] if is_complete => (file, file.with_extension("html")),
        [file, page] if is_complete => (file, page.clone()),
        _ => {
            eprintln!("usage: history FILE.edn [PAGE.html] [--start VALUE]");
            return ExitCode::from(2);
        }
    };
    // Decodes UTF-16, if a byte-order mark says so.
    let read = File::open(file).and_then(|file| read_to_string(DecodeReaderBytes::new(file)));
    let text = match read {
        Ok(text) => text,
        Err(e) => return fail(&format!("cannot read {}: {e}", file.display())),
    };
    let history = match edn::history(&text) {
        Ok(history) => history,
        Err(e) => return fail(&format!("{}: {e}", file.display())),
    };
    let edn::History {
        mut registers,
        operations,
        clients,
    } = history;
    if let Some(start) = &start {
        match edn::value(&start.to_string_lossy()) {
            Ok(value) => registers = registers.starting_with(value),
            Err(e) => return fail(&format!("--start {}: {e}", start.display())),
        }
    }
    let explanation = explain_operations(&registers, &operations, LIMIT);
    let title = file.display().to_string();
    let drawn = page::html(&title, &registers, &operations, &clients, &explanation);
    if let Err(e) = std::fs::write(&page, drawn) {
        return fail(&format!("cannot write {}: {e}", page.display()));
    }
    let (verdict, code) = match explanation.result {
        CheckResult::Ok => ("linearizable", 0),
        CheckResult::Illegal => ("not linearizable", 1),
        CheckResult::Unknown => ("not decided within a minute", 2),
    };
    println!(
        "{} operations: {verdict}\n{}",
        operations.len(),
        page.display()
    );
    if start.is_none() && explanation.result == CheckResult::Illegal {
        println!("Each register was taken to hold nil at the start. If it held 0, add: --start 0");
    }
    ExitCode::from(code)
}

fn fail(message: &str) -> ExitCode {
    eprintln!("history: {message}");
    ExitCode::from(2)
}
