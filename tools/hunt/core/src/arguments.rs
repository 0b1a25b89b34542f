//! The command line of the `hunt-raft` and `hunt-kvraft` binaries. It is parsed without clap, which
//! would add several seconds to the first `make hunt`.

use crate::fork_server::FORK_SERVER_OPTION;
use crate::scenario::Scenario;
use harness::DebuggerStop;
use lexopt::{Arg, Error, Parser, ValueExt};
use std::num::NonZeroU64;
use std::path::PathBuf;

pub(crate) const HELP_TEXT: &str = "\
Runs many short simulations with random faults, until one fails or the time runs out.

Usage: hunt-raft [OPTIONS]
       hunt-kvraft [OPTIONS]

Options:
  --seconds SECONDS    How long to search for a failure (default: 60)
  --runs RUNS          Stop after this many runs, even if there is time left
  --seed SEED          Perform a single run with this seed
  --scenario SCENARIO  Use this scenario for every run, instead of generating one from each seed
  --snapshots          Allow the servers to take snapshots
  --shrink SECONDS     How long to spend shrinking a failed run to a simpler one (default: 30)
  --first-seed SEED    The seed of the first run. Later runs use consecutive seeds.
  --stop 'TIME SERVER' With --seed, stop in a debugger at this time in seconds, in this server
  --sites FILE         With --seed, a file that lists the preemption points that the run reaches.
                       It allows a binary that was compiled with other settings to replay the run.
  -h, --help           Print this text
";

/// The options. [`HELP_TEXT`] describes those that have no comment here.
#[derive(Default)]
pub(crate) struct Arguments {
    pub(crate) help: bool,
    pub(crate) seconds: u64,
    pub(crate) runs: u64,
    pub(crate) seed: Option<u64>,
    pub(crate) scenario: Option<Scenario>,
    pub(crate) snapshots: bool,
    pub(crate) shrink: u64,
    pub(crate) first_seed: Option<u64>,
    pub(crate) stop: Option<DebuggerStop>,
    pub(crate) sites: Option<PathBuf>,
    /// Perform this many runs, even if some fail, and print a tab-separated line for each:
    /// "passed" or "failed", the microseconds taken, the scenario, the first line of the
    /// failure, and the checker that diagnosed it ("-" if none did).
    pub(crate) survey: Option<u64>,
    /// Leave the failures of a survey undiagnosed, so that its runs take as long as a hunt's.
    pub(crate) no_diagnoses: bool,
    /// The exit code if the only failure is that the solution is too slow. It is 1 by default.
    pub(crate) slow_exit_code: u8,
    /// Start with the last failure, and remember a new one.
    pub(crate) remember: bool,
    /// Only print the part with the newest remembered failure, such as "LAB=3A", if there is one.
    pub(crate) last_failed_part: bool,
    /// Act as a fork server for the process that started this one.
    pub(crate) fork_server: bool,
}

impl Arguments {
    pub(crate) fn parse(mut parser: Parser) -> Result<Arguments, Error> {
        let mut arguments = Arguments {
            seconds: 60,
            runs: u64::MAX,
            shrink: 30,
            slow_exit_code: 1,
            ..Arguments::default()
        };
        let mut given_names = Vec::new();
        while let Some(argument) = parser.next()? {
            let name = match argument {
                Arg::Long(name) => name.to_string(),
                Arg::Short('h') => "help".to_string(),
                _ => return Err(format!("{}; see --help", argument.unexpected()).into()),
            };
            if given_names.contains(&name) {
                return Err(format!("--{name} may be given only once").into());
            }
            arguments
                .set_option(&name, &mut parser)
                .map_err(|error| format!("--{name}: {error}"))?;
            if arguments.help {
                return Ok(arguments);
            }
            given_names.push(name);
        }
        arguments.check_combination()?;
        Ok(arguments)
    }

    /// Sets the option `name`. If it takes a value, reads that from `parser`.
    fn set_option(&mut self, name: &str, parser: &mut Parser) -> Result<(), Error> {
        match name {
            "help" => self.help = true,
            "seconds" => self.seconds = parser.value()?.parse()?,
            "runs" => self.runs = parser.value()?.parse::<NonZeroU64>()?.get(),
            "seed" => self.seed = Some(parser.value()?.parse()?),
            "scenario" => self.scenario = Some(parser.value()?.parse()?),
            "snapshots" => self.snapshots = true,
            "shrink" => self.shrink = parser.value()?.parse()?,
            "first-seed" => self.first_seed = Some(parser.value()?.parse()?),
            "stop" => self.stop = Some(parser.value()?.parse_with(parse_breakpoint)?),
            "sites" => self.sites = Some(parser.value()?.into()),
            "survey" => self.survey = Some(parser.value()?.parse()?),
            "no-diagnoses" => self.no_diagnoses = true,
            "slow-exit-code" => self.slow_exit_code = parser.value()?.parse()?,
            "remember" => self.remember = true,
            "last-failed-part" => self.last_failed_part = true,
            FORK_SERVER_OPTION => self.fork_server = true,
            _ => return Err("unknown option; see --help".into()),
        }
        Ok(())
    }

    fn check_combination(&self) -> Result<(), &'static str> {
        if self.seed == Some(0) {
            return Err("--seed 0: expected a positive integer");
        }
        if self.seed.is_some() && self.first_seed.is_some() {
            return Err("--seed and --first-seed cannot be combined");
        }
        if self.seed.is_none() && (self.stop.is_some() || self.sites.is_some()) {
            return Err("--stop and --sites need --seed");
        }
        if self.survey.is_none() && self.no_diagnoses {
            return Err("--no-diagnoses needs --survey");
        }
        Ok(())
    }
}

fn parse_breakpoint(text: &str) -> Result<DebuggerStop, &'static str> {
    text.parse()
        .map_err(|()| "expected a time in seconds and a server number")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(line: &str) -> Result<Arguments, String> {
        Arguments::parse(Parser::from_args(line.split(' '))).map_err(|error| error.to_string())
    }

    #[test]
    fn values_follow_a_space_or_an_equals_sign() {
        let arguments = parse("--seed=7 --shrink 0 --snapshots").unwrap();
        assert_eq!(arguments.seed, Some(7));
        assert_eq!((arguments.seconds, arguments.shrink), (60, 0));
        assert!(arguments.snapshots);
    }

    #[test]
    fn help_ignores_the_rest_of_the_command_line() {
        assert!(parse("--sites file -h --speed").unwrap().help);
    }

    #[test]
    fn each_error_names_its_option() {
        for (line, option) in [
            ("--seed 0", "--seed"),
            ("--seed", "--seed"),
            ("--seed 1 --seed 2", "--seed"),
            ("--seconds soon", "--seconds"),
            ("--runs 0", "--runs"),
            ("--snapshots=1", "--snapshots"),
            ("--scenario nonsense", "--scenario"),
            ("--seed 1 --first-seed 2", "--first-seed"),
            ("--sites file", "--sites"),
            ("--no-diagnoses", "--no-diagnoses"),
            ("--speed", "--speed"),
            ("raft", "raft"),
        ] {
            let error = parse(line).err().unwrap();
            assert!(error.contains(option), "{line}: {error}");
        }
    }
}
