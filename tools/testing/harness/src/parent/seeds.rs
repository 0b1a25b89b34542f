//! Runs simulated tests: chooses the seeds, runs as many at once as there are processors, and says how to replay a
//! failure.

mod progress;
mod traces;

use super::libtest::{Failed, Trial};
use super::process::{self, TestFailure, TrustLevel};
use crate::environment::{Environment, Simulations};
use crate::protocol::{LeakPolicy, Pictures, Start, Wishes};
use crate::test::Test;
use anyhow::Result;
use crossbeam_channel::{Receiver, Sender, bounded};
use parking_lot::Mutex;
use progress::Progress;
use report::SimulatedRun;
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long a simulated test may take in real time. It usually ends within seconds, and the simulator itself finds a
/// test that hangs. The limit is long because somebody may be using a debugger, and because the machine may be
/// overloaded: how fast it is must not decide whether a test passes.
const REAL_LIMIT: Duration = Duration::from_secs(3600);

/// The largest fresh seed: short enough to be typed.
const LARGEST_FRESH: u64 = 1_000_000_000;

/// A random seed.
pub fn fresh() -> u64 {
    rand::random_range(1..=LARGEST_FRESH)
}

/// What to simulate.
pub(super) struct Plan {
    environment: Environment,
    wanted: Simulations,
    /// The first seed.
    first: u64,
    /// Holds an item for each simulation that runs, and has room for one on each processor.
    running: (Sender<()>, Receiver<()>),
    pub(super) progress: Progress,
    /// The command that replays each failure; printed at the very end.
    replays: Mutex<Vec<String>>,
}

/// The right to run one simulation.
struct Slot<'a>(&'a Receiver<()>);

impl Drop for Slot<'_> {
    fn drop(&mut self) {
        let _ = self.0.recv();
    }
}

impl Plan {
    /// Simulates `tests` tests, and runs `at_once` simulations at a time.
    ///
    /// # Errors
    /// When traces are wanted, and cannot be written.
    pub(super) fn new(
        mut environment: Environment,
        tests: usize,
        at_once: usize,
    ) -> Result<Arc<Plan>> {
        let once = Simulations {
            runs: 1,
            ..Simulations::default()
        };
        let wanted = environment.simulations.take().unwrap_or(once);
        traces::check_folder(&wanted)?;
        let last_first = u64::MAX - (wanted.runs - 1);
        let counted = if wanted.runs > 1 { "seeds" } else { "tests" };
        Ok(Arc::new(Plan {
            first: wanted.seed.unwrap_or_else(|| fresh().min(last_first)),
            running: bounded(at_once),
            progress: Progress::new(
                wanted.runs.saturating_mul(tests as u64),
                counted,
                environment.prints_log,
            ),
            replays: Mutex::default(),
            environment,
            wanted,
        }))
    }

    /// The test as `libtest` runs it. Ignored on a system without simulator.
    pub(super) fn trial(self: &Arc<Plan>, &(name, _): &Test) -> Trial {
        let plan = self.clone();
        let run = move || match sim::SUPPORTED {
            true => plan.run(name),
            false => Err(
                "this test is always simulated, and there is no simulator for this system".into(),
            ),
        };
        Trial::test(name, run).with_ignored_flag(!sim::SUPPORTED)
    }

    /// Prints how to replay the failures, if there are any.
    pub(super) fn print_replays(&self) {
        for replay in self.replays.lock().iter() {
            println!("{replay}");
        }
    }

    /// Waits until another simulation may run.
    fn slot(&self) -> Slot<'_> {
        let _ = self.running.0.send(());
        Slot(&self.running.1)
    }

    /// Runs all seeds of a test, or seeds until one fails.
    fn run(&self, name: &'static str) -> Result<(), Failed> {
        self.progress.begin(name);
        let begun = Instant::now();
        let (failures, passed) = (Mutex::new(Vec::new()), Mutex::new(Vec::new()));
        let mut runs = 0;
        std::thread::scope(|scope| {
            while runs < self.wanted.runs {
                let slot = self.slot();
                if !self.wanted.keep_going && !failures.lock().is_empty() {
                    break;
                }
                let (seed, failures, passed) = (self.first + runs, &failures, &passed);
                runs += 1;
                scope.spawn(move || {
                    let result = self.try_seed(name, seed, self.is_recorded_at_once());
                    self.progress.count(result.is_err());
                    match result {
                        Ok(output) => *passed.lock() = output,
                        Err(failure) => keep(&mut failures.lock(), failure),
                    }
                    // The next seed looks at the failures.
                    drop(slot);
                });
            }
        });
        let mut failures = failures.into_inner();
        failures.sort_by_key(|failure| failure.seed);
        let output = match failures.first_mut() {
            None if self.wanted.runs > 1 => {
                let seconds = begun.elapsed().as_secs_f64();
                format!(
                    "  {name}: {runs} seeds from {} on, {seconds:.1} s\n",
                    self.first
                )
                .into_bytes()
            }
            None => [b"\n", &passed.lock()[..]].concat(),
            Some(first) => {
                if first.can_say_more && !self.is_recorded_at_once() {
                    self.record(name, first);
                }
                [b"\n", &first.output[..]].concat()
            }
        };
        self.progress.end(name, self.wanted.runs - runs, &output);
        if failures.is_empty() {
            Ok(())
        } else {
            Err(self.failed(name, &failures, runs))
        }
    }

    /// Whether the first run is recorded, and draws what is wanted: whoever wants a picture, the log or a trace of a test, or looks at it
    /// in a debugger, wants the first run. Records and pictures of many seeds would take long, and fill the disk.
    fn is_recorded_at_once(&self) -> bool {
        let Simulations {
            runs,
            ref traces,
            twice,
            ref run,
            ..
        } = self.wanted;
        let Environment {
            wishes: Wishes { pictures, .. },
            prints_log,
            ..
        } = self.environment;
        let is_looked_at = traces.is_some() || twice || run.on_kernel_threads;
        runs == 1 && (is_looked_at || prints_log || pictures == Pictures::Always)
    }

    /// Runs the lowest failed seed again, to record what led to the failure.
    fn record(&self, name: &str, failure: &mut Failure) {
        let _slot = self.slot();
        match self.try_seed(name, failure.seed, true) {
            Err(again) if again.can_say_more => *failure = again,
            _ => failure.why += &format!("\n{}", process::WENT_ANOTHER_WAY),
        }
    }

    /// Runs a seed as often as the plan says, and returns its output. Draws a picture if `draws`, and one is wanted.
    fn try_seed(&self, name: &str, seed: u64, draws: bool) -> Result<Vec<u8>, Failure> {
        let Simulations {
            ref traces, twice, ..
        } = self.wanted;
        let (start, trace) = (self.start(name, seed, draws), format!("{name}-{seed}"));
        let mut output = Vec::new();
        let result = if twice {
            self.run_twice(start, &trace, &mut output)
        } else {
            self.simulate(
                start,
                traces.as_ref().map(|folder| folder.join(trace)),
                &mut output,
            )
        };
        let Err(why) = result else { return Ok(output) };
        let failure = why.downcast_ref();
        let can_say_more = failure.is_some_and(TestFailure::is_told);
        Err(Failure {
            seed,
            why: failure.map_or(why.to_string(), TestFailure::in_short),
            can_say_more,
            output,
        })
    }

    /// Runs one seed twice, once with each way of switching threads, and with and without a record; fails if the two traces differ.
    fn run_twice(&self, start: Start, trace: &str, output: &mut Vec<u8>) -> Result<()> {
        // If nobody wants the traces, they are kept only if they differ.
        let temporary = tempfile::tempdir()?;
        let folder = self.wanted.traces.as_deref().unwrap_or(temporary.path());
        let [first, second] = ["", "-again"].map(|mark| folder.join(format!("{trace}{mark}")));
        let mut again = Start {
            records: false,
            ..start.clone()
        };
        again
            .simulation
            .iter_mut()
            .for_each(|simulation| simulation.on_kernel_threads ^= true);
        self.simulate(
            Start {
                records: true,
                ..start
            },
            Some(first.clone()),
            output,
        )?;
        self.simulate(again, Some(second.clone()), &mut Vec::new())?;
        traces::compare(&first, &second).inspect_err(|_| _ = temporary.keep())
    }

    /// The order to run one seed, and to record it if `draws`.
    fn start(&self, name: &str, seed: u64, draws: bool) -> Start {
        let mut start = Start::new(name, self.environment.wishes.clone());
        if !draws {
            start.wishes.pictures = Pictures::Never;
        }
        if start.left_threads == LeakPolicy::Warn && self.wanted.runs > 1 {
            // Of many seeds that pass, only the number is printed.
            start.left_threads = LeakPolicy::Ignore;
        }
        Start {
            simulation: Some(SimulatedRun {
                seed,
                is_shown: true,
                ..self.wanted.run.clone()
            }),
            records: draws,
            ..start
        }
    }

    fn simulate(
        &self,
        mut start: Start,
        trace: Option<PathBuf>,
        output: &mut Vec<u8>,
    ) -> Result<()> {
        start
            .simulation
            .iter_mut()
            .for_each(|simulation| simulation.trace = trace.clone());
        // A log that `RUST_LOG` asks for goes to standard error as always. Otherwise standard error is part of the output,
        // so that tests that run at the same time do not mix their lines.
        let trust = if self.environment.prints_log {
            TrustLevel::Own
        } else {
            TrustLevel::OneOfMany
        };
        let mut program =
            Command::new(std::env::current_exe().map_err(TestFailure::NotStarted)?).into();
        process::run(&mut program, trust, start, REAL_LIMIT, &mut |text| {
            output.extend_from_slice(text)
        })?;
        Ok(())
    }

    /// The message about a test that has failed with these seeds, out of `runs`. Also keeps the command that replays the
    /// first: it is printed at the very end.
    fn failed(&self, name: &str, failures: &[Failure], runs: u64) -> Failed {
        let first = &failures[0];
        let mut text = first.why.trim_end().to_string();
        if runs > 1 {
            text += &format!("\n{} of {runs} seeds failed:", failures.len());
            for failure in failures {
                text += &format!(
                    "\n  {}: {}",
                    failure.seed,
                    failure.why.lines().next().unwrap_or_default()
                );
            }
        }
        let run = SimulatedRun {
            seed: first.seed,
            ..self.wanted.run.clone()
        };
        let mut replay = format!(
            "{name} failed with seed {}; this replays it:\n  {}",
            run.seed,
            run.replay(name)
        );
        if let Some(play) = run.play(name) {
            replay += &format!(
                "\nthis opens it in a browser, where you can crash a server or lose a message:\n  {play}"
            );
        }
        self.replays.lock().push(replay);
        crate::terminal::format_for_terminal(&text, std::io::stdout())
    }
}

/// Adds a failure. Only the lowest seed's output is kept, because no other is printed.
fn keep(failures: &mut Vec<Failure>, mut failure: Failure) {
    match failures.iter_mut().min_by_key(|failure| failure.seed) {
        Some(lowest) if lowest.seed < failure.seed => failure.output = Vec::new(),
        Some(lowest) => lowest.output = Vec::new(),
        None => {}
    }
    failures.push(failure);
}

/// A seed with which a test has failed.
struct Failure {
    seed: u64,
    why: String,
    /// Whether the test itself has failed: it can say more if it is recorded.
    can_say_more: bool,
    output: Vec<u8>,
}
