//! Parses a test binary's command line, which accepts libtest's options and some from `go test`.

use super::filter::matching_names;
use super::libtest::{LibtestOptions, OutputFormat};
use anyhow::{Context, Result, bail, ensure};
use std::collections::BTreeMap;
use std::path::PathBuf;

/// The option that names a file to which the outcomes of the simulated tests are written.
/// `make sim` builds its summary from that file. The option is internal, so `--help` omits it.
pub(super) const OUTCOMES_OPTION: &str = "--outcomes";

/// The internal option with which `make sim` says that it has already shown a failure in full.
pub(super) const AFTER_FAILURE_OPTION: &str = "--after-failure";

/// The internal option with which `make sim` names the tests to start with. Its value is a JSON
/// object that has the first seed of each.
pub(super) const FIRST_SEEDS_OPTION: &str = "--first-seeds";

/// The internal option with which `make next` selects the tests that are always simulated.
pub(super) const ONLY_SIMULATED_OPTION: &str = "--only-simulated";

/// An option that libtest accepts only on nightly Rust.
const REPORT_TIME_OPTION: &str = "--report-time";

/// The text that `--help` prints.
pub(super) const HELP_TEXT: &str = "\
Usage: cargo test -p PACKAGE [FILTER]... [-- OPTION...]

Runs the tests whose names contain one of the filters, or all tests if there is no filter.
A filter can also be a pattern of go test -run, such as 3A or 'TestBasic3A|Persist.*3A'.

Each test runs in its own process, and its output is not captured. Environment variables control
how tests run; for example, LAB_RUNS=10 repeats each one. See docs/variables.md.

Options:
      --list             List the tests instead of running them
      --exact            Match filters against whole test names
      --skip FILTER      Skip the tests whose names contain FILTER (can be repeated)
      --ignored          Run only the ignored tests
      --include-ignored  Also run the ignored tests
  -q, --quiet            Print each result as one character (same as --format terse)
      --format FORMAT    pretty, terse or json (which sends the tests' output to stderr)
      --report-time      Add each test's duration to its result
      --nocapture        Print each test's name before its output, and its result after it
      --color WHEN       auto, always or never
      --test-threads N   Run N tests at once, whatever LAB_JOBS says
      --show-output, --test, -Z OPTION
                         Ignored; accepted because cargo and editors pass them
  -run FILTER            Same as FILTER, as in go test
  -v                     Ignored; accepted because go test has it
  -h, --help             Print this help

Exit codes:
    0  all tests passed
    2  invalid command line or environment variable
    4  a filter matches no test, or no test ran
  101  a test failed
";

/// The options of `go test` whose value is a filter.
const GO_FILTER_OPTIONS: [&str; 3] = ["-run", "--run", "-test.run"];

/// The flags of `go test` that are ignored.
const GO_IGNORED_FLAGS: [&str; 2] = ["-v", "-test.v"];

#[derive(Debug, Default)]
pub(super) struct Arguments {
    pub(super) filters: Vec<String>,
    pub(super) help: bool,
    /// The value of `--test-threads`.
    pub(super) test_threads: Option<usize>,
    /// The value of [`OUTCOMES_OPTION`].
    pub(super) outcomes_file: Option<PathBuf>,
    /// Whether [`AFTER_FAILURE_OPTION`] was given.
    pub(super) is_after_failure: bool,
    /// Whether [`ONLY_SIMULATED_OPTION`] was given.
    pub(super) is_only_simulated: bool,
    /// The value of [`FIRST_SEEDS_OPTION`].
    pub(super) first_seeds: BTreeMap<String, u64>,
    pub(super) libtest: LibtestOptions,
    /// The arguments without the options that libtest would reject.
    pub(super) for_libtest: Vec<String>,
}

impl Arguments {
    /// Parses the arguments that follow the program's name.
    ///
    /// # Errors
    /// Fails if an option is invalid. The message explains the fix.
    pub(super) fn parse(args: impl IntoIterator<Item = String>) -> Result<Arguments> {
        let args = Vec::from_iter(args);
        let mut arguments = Arguments {
            for_libtest: without_foreign_options(&args),
            ..Arguments::default()
        };
        let mut args = args.into_iter();
        while let Some(arg) = args.next() {
            if arg == "--" {
                arguments.filters.extend(args.by_ref());
            } else if arg.starts_with('-') && arg != "-" {
                arguments.parse_option(&arg, &mut args)?;
            } else {
                arguments.filters.push(arg);
            }
        }
        Ok(arguments)
    }

    /// Parses the option `arg`. If the option needs a value and `arg` contains no `=`, the next
    /// argument from `rest` is the value.
    fn parse_option(&mut self, arg: &str, rest: &mut impl Iterator<Item = String>) -> Result<()> {
        let (option, attached_value) = match arg.split_once('=') {
            Some((option, value)) => (option, Some(value.to_string())),
            None => (arg, None),
        };
        let has_attached_value = attached_value.is_some();
        let take_value = || {
            attached_value
                .or_else(|| rest.next())
                .with_context(|| format!("{option} needs a value"))
        };
        match option {
            "--skip" => self.libtest.skip.push(take_value()?),
            _ if GO_FILTER_OPTIONS.contains(&option) => self.filters.push(take_value()?),
            "--format" => {
                self.libtest.format = match take_value()?.as_str() {
                    "pretty" => OutputFormat::Pretty,
                    "terse" => OutputFormat::Terse,
                    "json" => OutputFormat::Json,
                    other => bail!("--format {other}: expected pretty, terse or json"),
                };
            }
            "--color" => {
                self.libtest.color = match take_value()?.as_str() {
                    "auto" => None,
                    "always" => Some(true),
                    "never" => Some(false),
                    other => bail!("--color {other}: expected auto, always or never"),
                };
            }
            "--test-threads" => {
                let threads = take_value()?;
                self.test_threads = threads.parse().ok().filter(|&count| count > 0);
                ensure!(
                    self.test_threads.is_some(),
                    "--test-threads {threads}: expected a positive integer"
                );
            }
            OUTCOMES_OPTION => {
                self.outcomes_file = Some(take_value()?.into());
                self.libtest.omits_failure_list = true;
                self.libtest.aligns_results = true;
            }
            FIRST_SEEDS_OPTION => self.first_seeds = serde_json::from_str(&take_value()?)?,
            "-Z" => drop(take_value()?),
            _ => {
                self.parse_flag(option)?;
                ensure!(!has_attached_value, "{option} takes no value");
            }
        }
        Ok(())
    }

    /// Parses an option that takes no value.
    fn parse_flag(&mut self, flag: &str) -> Result<()> {
        match flag {
            "--list" => self.libtest.list = true,
            "--exact" => self.libtest.exact = true,
            "--ignored" => self.libtest.ignored = true,
            "--include-ignored" => self.libtest.include_ignored = true,
            "-q" | "--quiet" => self.libtest.format = OutputFormat::Terse,
            AFTER_FAILURE_OPTION => self.is_after_failure = true,
            ONLY_SIMULATED_OPTION => self.is_only_simulated = true,
            "-h" | "--help" => self.help = true,
            REPORT_TIME_OPTION => self.libtest.reports_time = true,
            "--nocapture" | "--no-capture" => {
                self.libtest.prints_name_first = true;
                self.libtest.aligns_results = true;
            }
            "--show-output" | "--test" => {}
            _ if GO_IGNORED_FLAGS.contains(&flag) || flag.starts_with("-Z") => {}
            _ => match hint_for_unsupported_option(flag) {
                Some(hint) => bail!("{flag} is not supported: {hint}"),
                None => bail!("unknown option {flag}; see `cargo test -p PACKAGE -- --help`"),
            },
        }
        Ok(())
    }

    /// Returns whether `make sim` started the test binary. It prints a summary of its own.
    pub(super) fn is_from_make_sim(&self) -> bool {
        self.outcomes_file.is_some()
    }

    /// Returns the filters that match none of these test names.
    pub(super) fn unmatched_filters<'a>(&'a self, names: &[&str]) -> Vec<&'a str> {
        self.filters
            .iter()
            .map(String::as_str)
            .filter(|filter| matching_names(filter, self.libtest.exact, names).is_empty())
            .collect()
    }

    /// Returns the test names that the filters and `--skip` select, in their original order.
    pub(super) fn selected_tests<'a>(&self, names: &[&'a str]) -> Vec<&'a str> {
        let matched_by = |filters: &[String]| -> Vec<&'a str> {
            filters
                .iter()
                .flat_map(|filter| matching_names(filter, self.libtest.exact, names))
                .collect()
        };
        let included = matched_by(&self.filters);
        let skipped = matched_by(&self.libtest.skip);
        let mut selected = names.to_vec();
        selected.retain(|name| self.filters.is_empty() || included.contains(name));
        selected.retain(|name| !skipped.contains(name));
        selected
    }
}

/// Returns what to do instead, if `option` is one of libtest or `go test` that the harness rejects.
fn hint_for_unsupported_option(option: &str) -> Option<&'static str> {
    Some(match option {
        "--bench" | "-bench" | "-benchtime" | "-benchmem" => {
            "there are no benchmarks, but labrpc's test_benchmark prints its timing"
        }
        "-count" | "--count" | "-test.count" => "set LAB_RUNS to the number of runs",
        "-parallel" => "use --test-threads",
        "-race" | "--race" => "safe Rust rejects data races at compile time",
        "-timeout" | "--timeout" => "each test has a fixed time limit",
        "-failfast" | "-short" | "-cover" | "-cpu" => "remove it",
        "-list" => "use --list",
        "--logfile" => "redirect the output instead: cargo test ... > file",
        "--shuffle" | "--shuffle-seed" => {
            "tests run in the Go lab's order, each in its own process"
        }
        "--ensure-time" | "--force-run-in-process" | "--exclude-should-panic" | "--fail-fast" => {
            "remove it; each test already prints how long it took"
        }
        _ => return None,
    })
}

/// Removes the options of `go test` and [`REPORT_TIME_OPTION`] from `args`. The value of `-run`
/// remains, as a filter.
fn without_foreign_options(args: &[String]) -> Vec<String> {
    let mut remaining = Vec::new();
    for arg in args.iter().map(String::as_str) {
        match arg.split_once('=') {
            Some((option, filter)) if GO_FILTER_OPTIONS.contains(&option) => remaining.push(filter),
            _ if GO_FILTER_OPTIONS.contains(&arg) || GO_IGNORED_FLAGS.contains(&arg) => {}
            _ if arg == REPORT_TIME_OPTION => {}
            _ => remaining.push(arg),
        }
    }
    remaining.into_iter().map(str::to_string).collect()
}
