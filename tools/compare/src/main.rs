//! `make compare`: runs a Go solution and the Rust solution on the same tests, one test at a time,
//! and prints their results side by side.
//!
//! | File | Contents |
//! | --- | --- |
//! | `suite.rs` | the tests that a part has in both labs |
//! | `go_lab.rs` | finds the Go lab, and builds a copy of it |
//! | `rust_lab.rs` | builds the Rust tests |
//! | `model_answer.rs` | makes a workspace that has the model answer |
//! | `runner.rs` | runs and measures one test |
//! | `test_output.rs` | reads what a test printed |
//! | `table.rs` | formats the results |
#![forbid(unsafe_code)]

mod go_lab;
mod model_answer;
mod runner;
mod rust_lab;
mod suite;
mod table;
mod test_output;

use anyhow::{Context, Result, ensure};
use clap::Parser;
use go_lab::GoLab;
use runner::{Outcome, Runner, Verdict};
use rust_lab::{Profile, RustTests};
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;
use suite::{Suite, TestPair};
use table::{Format, Row};

/// Runs a Go solution and your Rust solution on the same tests, and compares the results.
#[derive(Parser)]
#[command(name = "compare", args_override_self = true)]
struct Options {
    /// The Go lab: the folder that contains raft and labrpc, or src
    #[arg(default_value = "", hide_default_value = true)]
    go_lab: String,
    /// The tests to run: 2, 2A, 2B, 2C, 3, 3A or 3B
    #[arg(long, default_value = "3A")]
    part: String,
    /// Run only the tests whose Go name contains TEXT
    #[arg(
        long,
        value_name = "TEXT",
        default_value = "",
        hide_default_value = true
    )]
    only: String,
    /// Run the instructors' model answer instead of the solution in raft and kvraft
    #[arg(long)]
    model_answer: bool,
    /// How to build the Rust code; dev is the build of `cargo test`
    #[arg(long, value_enum, default_value = "dev")]
    profile: Profile,
    /// Stop a test that is still running after this time
    #[arg(long, value_name = "SECONDS", default_value_t = 150)]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    timeout: u32,
    /// Also show CPU time, memory and ratios, in three rows per test
    #[arg(long)]
    details: bool,
    /// Print the details as CSV
    #[arg(long, overrides_with = "markdown")]
    csv: bool,
    /// Print the details as a Markdown table
    #[arg(long)]
    markdown: bool,
    /// Where to keep each test's output [default: target/compare]
    #[arg(long, value_name = "FOLDER")]
    work: Option<PathBuf>,
}

impl Options {
    fn format(&self, suite: &Suite) -> Format {
        if self.csv {
            Format::Csv
        } else if self.markdown {
            Format::Markdown
        } else if self.details || suite.workload.is_some() {
            Format::Details
        } else {
            Format::Summary
        }
    }
}

fn main() -> ExitCode {
    let options = match Options::try_parse() {
        Ok(options) => options,
        Err(error) => {
            // There is no other way to report a failure to print.
            let _ = error.print();
            return ExitCode::from(u8::from(error.use_stderr()));
        }
    };
    match compare(&options) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("compare: {error:#}");
            ExitCode::FAILURE
        }
    }
}

fn compare(options: &Options) -> Result<()> {
    let root = lab::workspace_root()?;
    let suite = Suite::select(&root, &options.part, &options.only)?;
    let go_lab = GoLab::find(&options.go_lab, suite.package)?;
    let go_version = go_lab::go_version()?;
    let work = options.work.clone().unwrap_or(root.join("target/compare"));
    let work = std::fs::create_dir_all(&work)
        .and_then(|()| work.canonicalize())
        .with_context(|| format!("cannot create the folder {}", work.display()))?;

    eprintln!(
        "Building the Go tests in {}, and the Rust tests",
        options.go_lab
    );
    let go_tests = go_lab.build(&suite, &work)?;
    let rust_tests = if options.model_answer {
        let workspace = model_answer::link_workspace(&root, &work)?;
        // In a shared CARGO_TARGET_DIR, cargo would take one solution's build for the other's.
        let target_dir = workspace.join("target");
        RustTests::build(&workspace, Some(&target_dir), &suite, options.profile)?
    } else {
        RustTests::build(&root, None, &suite, options.profile)?
    };
    let runner = Runner::new(work, Duration::from_secs(options.timeout.into()))?;

    let mut rows = Vec::new();
    for (index, test) in suite.tests.iter().enumerate() {
        let TestPair {
            go_name,
            rust_names,
        } = test;
        eprint!("[{}/{}] {go_name}:", index + 1, suite.tests.len());
        let run_go = || {
            show_progress("Go", || {
                runner.run(&go_tests.command(go_name), &format!("Go-{go_name}"), 1)
            })
        };
        let run_rust = || {
            show_progress("Rust", || {
                let command = rust_tests.command(rust_names);
                runner.run(&command, &format!("ours-{go_name}"), rust_names.len())
            })
        };
        // Alternate the order, so that running first favors neither side.
        let go;
        let rust;
        if index % 2 == 0 {
            go = run_go()?;
            rust = run_rust()?;
        } else {
            rust = run_rust()?;
            go = run_go()?;
        }
        eprintln!();
        let test = go_name.clone();
        rows.push(Row { test, go, rust });
    }

    let format = options.format(&suite);
    if format != Format::Csv {
        let cores = std::thread::available_parallelism().map_or(1, usize::from);
        let profile = options.profile.name();
        let rust = if options.model_answer {
            "Rust (the model answer)"
        } else {
            "Rust"
        };
        println!("\n{cores} cores; {go_version}; {rust} in cargo's {profile} profile\n");
    }
    print!("{}", table::format_table(&rows, format));
    if format != Format::Summary && !runner.has_gnu_time {
        eprintln!("note: CPU time and memory need GNU time. To get it, run: apt-get install time");
    }
    let failures = describe_failures(&rows);
    ensure!(failures.is_empty(), "these tests did not pass:{failures}");
    Ok(())
}

fn show_progress(side: &str, run: impl FnOnce() -> Result<Outcome>) -> Result<Outcome> {
    eprint!(" {side} ...");
    let outcome = run()?;
    eprint!(" {} ({:.1} s)", outcome.verdict.word(), outcome.seconds());
    Ok(outcome)
}

fn describe_failures(rows: &[Row]) -> String {
    let mut text = String::new();
    for row in rows {
        for (side, outcome) in [("Go", &row.go), ("Rust", &row.rust)] {
            let reason = match &outcome.verdict {
                Verdict::Passed(_) => continue,
                Verdict::Failed(reason) => reason,
                Verdict::Hung => "it was stopped at the time limit, which --timeout sets",
                Verdict::Missing => "this lab does not have the test",
            };
            let log = outcome.log.display();
            text += &format!("\n  {side}, {}: {reason}\n    output: {log}", row.test);
        }
    }
    text
}
