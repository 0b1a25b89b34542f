//! The command line of a test program: libtest's, and what a user of `go test` types.

use super::libtest::{self, Format};
use super::names;
use anyhow::{Context, Result, bail, ensure};

/// The text that `--help` prints.
pub(super) const HELP: &str = "\
Usage: cargo test -p PACKAGE [FILTER]... [-- OPTION...]

Runs the tests whose names contain one of the filters; all tests without a filter. A filter may be a Go name, such as
TestBasic3A, and may be written with capitals. A filter that matches no test fails with exit code 4.

Each test runs in a process of its own, one test at a time, and prints while it runs: nothing is captured.
docs/variables.md lists the environment variables that change how tests run (LAB_SIM=1 simulates them).

Options:
      --list             Print the names of the tests, and run none
      --exact            A filter must be the whole name
      --skip FILTER      Leave out the tests whose names contain FILTER; may be given several times
      --ignored          Run only the ignored tests: where there is no simulator, those that need one
      --include-ignored  Run the ignored tests too
  -q, --quiet            Print one character for each test beside the test's own lines; same as --format terse
      --format FORMAT    pretty, terse or json
      --color WHEN       auto, always or never
      --nocapture, --no-capture, --show-output, --test, -Z OPTION
                         Change nothing; accepted because cargo test and editors pass them
      --test-threads N   Changes nothing: tests that measure time and count RPCs run one at a time, and simulations
                         use every processor
  -run FILTER, -v        As for go test
  -h, --help             Print this text

Exit codes: 0 all tests passed; 101 a test failed; 2 the command line or a variable is wrong; 4 no test matches.
";

/// What libtest or `go test` offers and these programs do not, and what to do instead.
const NOT_OFFERED: [(&str, &str); 9] = [
    (
        "--bench -bench -benchtime -benchmem",
        "there are no benchmarks here; labrpc's test_benchmark prints its figure",
    ),
    (
        "-count --count -test.count",
        "repeat the command in a loop of the shell: for i in $(seq 10); do cargo test ... || break; done",
    ),
    (
        "-race --race",
        "not needed: in safe Rust a data race does not compile",
    ),
    (
        "-timeout --timeout",
        "each test has a limit of its own, which cannot be changed",
    ),
    ("-failfast -short -parallel -cover -cpu", "leave it out"),
    ("-list", "it is --list here"),
    (
        "--logfile",
        "redirect the output instead: cargo test ... > file",
    ),
    (
        "--shuffle --shuffle-seed",
        "tests run in the Go lab's order, each in a process of its own",
    ),
    (
        "--report-time --ensure-time --force-run-in-process --exclude-should-panic --fail-fast",
        "leave it out; each test prints how long it took",
    ),
];

/// What the command line asks for.
#[derive(Debug, Default)]
pub(super) struct Arguments {
    pub(super) filters: Vec<String>,
    pub(super) help: bool,
    pub(super) libtest: libtest::Arguments,
}

impl Arguments {
    /// Reads a command line without the program's name.
    ///
    /// # Errors
    /// When an option makes no sense. The message says what to do instead.
    pub(super) fn parse(words: impl IntoIterator<Item = String>) -> Result<Arguments> {
        let mut arguments = Arguments::default();
        let mut words = words.into_iter();
        while let Some(word) = words.next() {
            if word == "--" {
                arguments.filters.extend(words.by_ref());
            } else if word.starts_with('-') && word != "-" {
                arguments.option(&word, &mut words)?;
            } else {
                arguments.filters.push(word);
            }
        }
        Ok(arguments)
    }

    fn option(&mut self, word: &str, words: &mut impl Iterator<Item = String>) -> Result<()> {
        let (option, attached) = match word.split_once('=') {
            Some((option, value)) => (option, Some(value.to_string())),
            None => (word, None),
        };
        let has_value = attached.is_some();
        let value = || {
            attached
                .or_else(|| words.next())
                .with_context(|| format!("{option}: its value is missing"))
        };
        match option {
            "--skip" => self.libtest.skip.push(value()?),
            "-run" | "--run" | "-test.run" => self.filters.push(value()?),
            "--format" => {
                self.libtest.format = match value()?.as_str() {
                    "pretty" => Format::Pretty,
                    "terse" => Format::Terse,
                    "json" => Format::Json,
                    other => bail!("--format {other}: it must be pretty, terse or json"),
                };
            }
            "--color" => {
                self.libtest.color = match value()?.as_str() {
                    "auto" => None,
                    "always" => Some(true),
                    "never" => Some(false),
                    other => bail!("--color {other}: it must be auto, always or never"),
                };
            }
            "--test-threads" => {
                let threads = value()?;
                let is_number = threads.parse().is_ok_and(|threads: usize| threads > 0);
                ensure!(
                    is_number,
                    "--test-threads {threads}: it must be a whole number from 1 on"
                );
            }
            "-Z" => drop(value()?),
            _ => {
                let is_it = |options: &str| options.split(' ').any(|other| other == option);
                if let Some((_, instead)) = NOT_OFFERED.iter().find(|(options, _)| is_it(options)) {
                    bail!("{option} is not offered here: {instead}");
                }
                match option {
                    "--list" => self.libtest.list = true,
                    "--exact" => self.libtest.exact = true,
                    "--ignored" => self.libtest.ignored = true,
                    "--include-ignored" => self.libtest.include_ignored = true,
                    "-q" | "--quiet" => self.libtest.format = Format::Terse,
                    "-h" | "--help" => self.help = true,
                    "--nocapture" | "--no-capture" | "--show-output" | "--test" | "-v"
                    | "-test.v" => {}
                    _ if option.starts_with("-Z") => {}
                    _ => bail!(
                        "{option}: there is no such option; `cargo test -p PACKAGE -- --help` lists all"
                    ),
                }
                ensure!(!has_value, "{option} takes no value");
            }
        }
        Ok(())
    }

    /// The filters that match none of these names.
    pub(super) fn unmatched<'a>(&'a self, names: &[&str]) -> Vec<&'a str> {
        let filters = self.filters.iter().map(String::as_str);
        filters
            .filter(|filter| names::matching(filter, self.libtest.exact, names).is_empty())
            .collect()
    }

    /// Those of these names that are wanted, in their order.
    pub(super) fn wanted<'a>(&self, names: &[&'a str]) -> Vec<&'a str> {
        let any = |filters: &[String]| -> Vec<&'a str> {
            filters
                .iter()
                .flat_map(|filter| names::matching(filter, self.libtest.exact, names))
                .collect()
        };
        let (kept, skipped) = (any(&self.filters), any(&self.libtest.skip));
        let is_wanted = |name: &&&'a str| {
            (self.filters.is_empty() || kept.contains(*name)) && !skipped.contains(*name)
        };
        names.iter().filter(is_wanted).copied().collect()
    }
}
