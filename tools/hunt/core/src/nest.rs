//! A process that makes runs in copies of itself. It has loaded the program and tried the simulator already, which would otherwise
//! take a tenth of the hunt's time.

use crate::search::{Outcome, Trial};
use std::fs::File;
use std::io::{BufRead, BufReader, Result, Write};
use std::os::fd::AsFd;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, Stdio};

/// A nest, as the hunter sees it.
pub(crate) struct Nest {
    process: Child,
    output: BufReader<ChildStdout>,
}

impl Drop for Nest {
    fn drop(&mut self) {
        // This closes the nest's input, which ends it. Ignore an error: the nest has ended already.
        let _ = self.process.wait();
    }
}

/// The order to make a run: the seed, the scenario, and whether to look for threads that are left.
type Order = (u64, String, bool);

impl Nest {
    /// Starts this program with this option as a nest, which calls [`serve`].
    pub(crate) fn start(program: &Path, option: &str) -> Result<Nest> {
        let mut command = Command::new(program);
        let mut process = command
            .arg(option)
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .spawn()?;
        let output = process.stdout.take().expect("it is a pipe");
        Ok(Nest {
            process,
            output: BufReader::new(output),
        })
    }

    /// Makes one run.
    pub(crate) fn run(&mut self, trial: &Trial, warns: bool) -> Result<Outcome> {
        let order: Order = (trial.seed, trial.scenario.to_string(), warns);
        let mut input = self.process.stdin.as_ref().expect("it is a pipe");
        writeln!(input, "{}", serde_json::to_string(&order)?)?;
        let mut line = String::new();
        self.output.read_line(&mut line)?;
        Ok(serde_json::from_str(&line)?)
    }
}

/// Makes this process a nest: makes the runs that are ordered, until its input ends.
pub(crate) fn serve(run: impl Fn(&Trial, bool) -> Outcome) -> Result<()> {
    harness::prepare_copies();
    // Not std's reader, which the copies use.
    let orders = BufReader::new(File::from(std::io::stdin().as_fd().try_clone_to_owned()?));
    for line in orders.lines() {
        let (seed, scenario, warns): Order = serde_json::from_str(&line?)?;
        let scenario = scenario.parse().map_err(std::io::Error::other)?;
        println!(
            "{}",
            serde_json::to_string(&run(&Trial { seed, scenario }, warns))?
        );
    }
    Ok(())
}
