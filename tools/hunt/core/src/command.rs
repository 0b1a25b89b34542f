//! The command line of a program that hunts.

use crate::adversary::TICK;
use crate::nest::{self, Nest};
use crate::scenario::{Scenario, Shares, When};
use crate::search::{Failure, Found, Outcome, Progress, Search, Trial};
use clap::Parser;
use cluster::Steps;
use harness::{
    Launch, LeftThreads, SimulatedRun, StatusLine, Stop, Test, TestFailure, TestRun, Trust,
};
use parking_lot::Mutex;
use std::path::PathBuf;
use std::process::{Command, ExitCode};
use std::slice::from_ref;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

/// How long a run may take in real time. Runs take some milliseconds, but somebody may use a debugger; the simulator itself finds a run that
/// hangs.
const REAL_LIMIT: Duration = Duration::from_secs(3600);

/// What a program hunts.
pub struct Prey {
    /// The test that makes one run.
    pub test: Test,
    /// What `make hunt` is told to hunt it: "LAB=2".
    pub lab: &'static str,
    /// The same, if servers take snapshots. None: they cannot.
    pub lab_with_snapshots: Option<&'static str>,
}

/// Hunts for bugs: makes many short simulations until the time is up or one fails.
#[derive(Parser)]
struct Arguments {
    /// Hunt for so many seconds.
    #[arg(long, default_value_t = 60)]
    seconds: u64,
    /// Make one run, with this seed.
    #[arg(long, value_parser = clap::value_parser!(u64).range(1..))]
    seed: Option<u64>,
    /// Make runs of this scenario only.
    #[arg(long)]
    scenario: Option<Scenario>,
    /// Let servers take snapshots.
    #[arg(long)]
    snapshots: bool,
    /// Look for a smaller run that fails in the same way for so many seconds.
    #[arg(long, default_value_t = 30)]
    shrink: u64,
    /// Does nothing: all runs are judged by their messages.
    #[arg(long, hide = true)]
    judge_all: bool,
    /// Begin with this seed.
    #[arg(long, conflicts_with = "seed")]
    first_seed: Option<u64>,
    /// Stop in a debugger there: seconds, and the number of a server.
    #[arg(long, requires = "seed", value_parser = stop)]
    stop: Option<Stop>,
    /// The file with the sites that the run reaches, for a program that was compiled in another way.
    #[arg(long, requires = "seed")]
    sites: Option<PathBuf>,
    /// Make so many runs, whether they fail or not, and print a line for each: whether it has failed, its microseconds, its scenario,
    /// what was violated, and which judge of `tools/debugging/report` has said why (-: none).
    #[arg(long, hide = true)]
    survey: Option<u64>,
    /// How many runs of a survey are about each kind of fault.
    #[arg(long, hide = true, requires = "survey")]
    shares: Option<Shares>,
    /// Make the runs that another process of this program orders.
    #[arg(long, hide = true)]
    nest: bool,
}

fn stop(text: &str) -> Result<Stop, &'static str> {
    text.parse()
        .map_err(|()| "it must be seconds, and the number of a server")
}

/// The `main` of a program that hunts: exit code 0 if no run has failed, 1 if one has, 2 if it could not hunt.
pub fn main(prey: &'static Prey) -> ExitCode {
    if harness::is_child() {
        return harness::run(from_ref(&prey.test));
    }
    let arguments = Arguments::parse();
    if !harness::CAN_SIMULATE {
        eprintln!("hunt: simulation works only on x86-64 and aarch64 Linux with glibc");
        return ExitCode::from(2);
    }
    let Ok(program) = std::env::current_exe() else {
        eprintln!("hunt: cannot find this program's own file");
        return ExitCode::from(2);
    };
    let Arguments {
        snapshots,
        stop,
        ref sites,
        ..
    } = arguments;
    let has_warned = AtomicBool::new(false);
    let hunter = Hunter {
        prey,
        program,
        snapshots,
        stop,
        sites: sites.clone(),
        has_warned,
    };
    if arguments.nest {
        let served = nest::serve(|trial, warns| {
            hunter
                .run_in(Launch::Copy(from_ref(&prey.test)), trial, false, warns)
                .0
        });
        return if served.is_ok() {
            ExitCode::SUCCESS
        } else {
            ExitCode::from(2)
        };
    }
    if let Some(runs) = arguments.survey {
        hunter.survey(runs, &arguments);
        return ExitCode::SUCCESS;
    }
    match arguments.seed {
        Some(seed) => hunter.replay(seed, arguments.scenario),
        None => hunter.hunt(&arguments),
    }
}

struct Hunter {
    prey: &'static Prey,
    program: PathBuf,
    snapshots: bool,
    stop: Option<Stop>,
    sites: Option<PathBuf>,
    /// Whether a run has warned of threads that are left. Only the first warning is shown, and it takes as long as a run to find
    /// out where the threads are.
    has_warned: AtomicBool,
}

impl Hunter {
    fn hunt(&self, arguments: &Arguments) -> ExitCode {
        let search = Search {
            first_seed: arguments.first_seed.unwrap_or_else(harness::fresh_seed),
            time: Duration::from_secs(arguments.seconds),
            shrinking: Duration::from_secs(arguments.shrink),
            workers: workers(),
            snapshots: self.snapshots,
            scenario: arguments.scenario.clone(),
        };
        let (line, begun) = (StatusLine::new(false), Instant::now());
        let nests = Mutex::new(Vec::new());
        let run = |trial: &Trial| {
            self.run_in_nest(&nests, trial)
                .unwrap_or_else(|_| self.run(trial, false).0)
        };
        let progress =
            |progress: Progress| line.show(|| progress.line(begun.elapsed(), search.time));
        let Found {
            runs,
            took,
            warning,
            failure,
        } = search.search(&run, &progress);
        let failure = failure.map(|failure| {
            let in_steps = self.in_steps(&failure.smallest);
            search.shrink(failure, in_steps.into_iter().collect(), &run, &progress)
        });
        line.clear();
        if let Some(warning) = warning {
            println!("warning: {warning}\n");
        }
        let seconds = took.as_secs_f64();
        let rate = runs as f64 / seconds;
        match failure {
            None => {
                println!("hunt: {runs} runs in {seconds:.1} s ({rate:.0}/s), none failed");
                ExitCode::SUCCESS
            }
            Some(failure) => {
                tell(&format!(
                    "hunt: run {} failed; the hunt has taken {seconds:.1} s of real time (the times below are the run's own, \
                     which are virtual)",
                    runs + 1
                ));
                self.report(&failure);
                ExitCode::FAILURE
            }
        }
    }

    /// Makes so many runs, and prints a line for each.
    fn survey(&self, runs: u64, arguments: &Arguments) {
        let shares = arguments.shares.clone().unwrap_or_default();
        let (next, nests) = (
            AtomicU64::new(arguments.first_seed.unwrap_or(1)),
            Mutex::new(Vec::new()),
        );
        let end = next.load(Ordering::Relaxed) + runs;
        let work = || {
            while let seed = next.fetch_add(1, Ordering::Relaxed)
                && seed < end
            {
                let draw = || Scenario::draw_with(&shares, seed, self.snapshots);
                let trial = Trial {
                    seed,
                    scenario: arguments.scenario.clone().unwrap_or_else(draw),
                };
                let begun = Instant::now();
                let outcome = self
                    .run_in_nest(&nests, &trial)
                    .unwrap_or_else(|_| self.run(&trial, false).0);
                let (micros, scenario) = (begun.elapsed().as_micros(), &trial.scenario);
                match outcome.failure {
                    None => println!("passed\t{micros}\t{scenario}\t"),
                    Some(message) => {
                        let what = message.lines().next().unwrap_or_default();
                        let judge = outcome.judge.as_deref().unwrap_or("-");
                        println!("failed\t{micros}\t{scenario}\t{what}\t{judge}");
                    }
                }
            }
        };
        std::thread::scope(|scope| (0..workers()).for_each(|_| _ = scope.spawn(work)));
    }

    /// The scenario of a run, with what was done to the servers in it instead of the faults that did it. None: nothing was done.
    fn in_steps(&self, trial: &Trial) -> Option<Scenario> {
        // Before its first tick and after the last fault, the adversary starts servers, and does nothing else.
        let steps = self
            .run(trial, false)
            .0
            .acts
            .within(TICK..trial.scenario.duration());
        let faults = trial
            .scenario
            .faults
            .iter()
            .copied()
            .filter(|fault| fault.when() == When::Always);
        let scenario = Scenario {
            faults: faults.collect(),
            steps,
            ..trial.scenario.clone()
        };
        (scenario.steps != Steps::NONE).then_some(scenario)
    }

    /// Prints what has failed, and draws its picture.
    fn report(&self, failure: &Failure) {
        let Failure {
            first,
            smallest,
            message,
        } = failure;
        let (again, drawing) = self.run(smallest, true);
        tell(&format!(
            "\n{}\n",
            again.failure.as_ref().unwrap_or(message).trim_end()
        ));
        tell(&format!("the first run that failed: {}", first.scenario));
        if smallest.scenario != first.scenario {
            tell(&format!(
                "the smallest that fails in the same way: {}",
                smallest.scenario
            ));
        }
        let command = |target| self.simulated(smallest).by_make(target).unwrap_or_default();
        println!("this replays it:\n  {}", command("hunt"));
        if smallest
            .scenario
            .faults
            .iter()
            .all(|fault| fault.when() == When::Always)
        {
            println!(
                "this opens it in a browser, where you can change its steps:\n  {}",
                command("play")
            );
        }
        println!(
            "{}",
            drawing.unwrap_or_else(|| "  no picture: a second run went another way".to_string())
        );
    }

    /// Makes one run, and draws its picture if it fails.
    fn replay(&self, seed: u64, scenario: Option<Scenario>) -> ExitCode {
        let scenario = scenario.unwrap_or_else(|| Scenario::draw(seed, self.snapshots));
        println!("hunt: one run with seed {seed}: {scenario}");
        let trial = Trial { seed, scenario };
        let (outcome, drawing) = self.run(&trial, true);
        if let Some(warning) = outcome.warning {
            println!("warning: {warning}");
        }
        match outcome.failure {
            None => {
                println!("hunt: the run did not fail");
                ExitCode::SUCCESS
            }
            Some(message) => {
                tell(&format!(
                    "\n{}\n{}",
                    message.trim_end(),
                    drawing.unwrap_or_default()
                ));
                ExitCode::FAILURE
            }
        }
    }

    /// Makes one run in a nest that has nothing else to do, or in a new one.
    fn run_in_nest(&self, idle: &Mutex<Vec<Nest>>, trial: &Trial) -> std::io::Result<Outcome> {
        let nest = idle.lock().pop();
        let mut nest = nest.map_or_else(|| Nest::start(&self.program, "--nest"), Ok)?;
        let outcome = nest.run(trial, !self.has_warned.load(Ordering::Relaxed))?;
        if outcome.warning.is_some() {
            self.has_warned.store(true, Ordering::Relaxed);
        }
        idle.lock().push(nest);
        Ok(outcome)
    }

    /// Makes one run in a new process. If it `is_shown`, draws a picture if it fails, and returns where the picture is.
    fn run(&self, trial: &Trial, is_shown: bool) -> (Outcome, Option<String>) {
        self.run_in(Command::new(&self.program).into(), trial, is_shown, true)
    }

    /// As `run`. `warns`: whether to look for threads that are left.
    fn run_in(
        &self,
        launch: Launch,
        trial: &Trial,
        is_shown: bool,
        warns: bool,
    ) -> (Outcome, Option<String>) {
        let simulation = SimulatedRun {
            is_shown,
            stop: self.stop,
            sites: self.sites.clone(),
            ..self.simulated(trial)
        };
        let run = TestRun {
            launch,
            test: self.prey.test.0,
            limit: REAL_LIMIT,
            trust: if self.stop.is_some() {
                Trust::Own
            } else {
                Trust::OneOfMany
            },
            workspace: None,
            simulation: Some(simulation),
            left_threads: if warns {
                LeftThreads::Warn
            } else {
                LeftThreads::Ignore
            },
        };
        let mut output = Vec::new();
        let result = harness::run_test(run, &mut |text| output.extend_from_slice(text));
        if let Err(failure @ TestFailure::NotStarted(_)) = &result {
            eprintln!(
                "\nhunt: {failure}. The program is {}: if it was built anew meanwhile, hunt again",
                self.program.display()
            );
            std::process::exit(2);
        }
        Outcome::of(result, &output)
    }

    fn simulated(&self, trial: &Trial) -> SimulatedRun {
        let with_snapshots = self.prey.lab_with_snapshots.filter(|_| self.snapshots);
        trial.simulated(with_snapshots.unwrap_or(self.prey.lab))
    }
}

impl Trial {
    /// The simulated run. `lab`: what `make hunt` is told: "LAB=3B".
    pub fn simulated(&self, lab: &str) -> SimulatedRun {
        SimulatedRun {
            seed: self.seed,
            strategy: self.scenario.strategy,
            scenario: Some(self.scenario.to_string()),
            hunted: Some(lab.to_string()),
            judged: true,
            ..SimulatedRun::default()
        }
    }
}

impl Scenario {
    /// The command that makes runs of this scenario, each with another seed. `lab`: what `make hunt` is told: "LAB=3B".
    pub fn hunt_command(&self, lab: &str) -> String {
        format!("make hunt {lab} SCENARIO='{self}'")
    }
}

impl Outcome {
    /// The outcome of a run with this result and output, and where its picture is.
    pub fn of(
        result: Result<harness::TestPass, TestFailure>,
        output: &[u8],
    ) -> (Outcome, Option<String>) {
        match result {
            // Not any warning in the output: the code under test may print some of its own.
            Ok(pass) => (
                Outcome {
                    warning: pass.remarks.into_iter().next(),
                    ..Outcome::default()
                },
                None,
            ),
            Err(TestFailure::Failed {
                message,
                mistake,
                drawing,
                acts,
                ..
            }) => (
                Outcome {
                    failure: Some(message),
                    judge: mistake.map(|it| it.judge),
                    acts,
                    ..Outcome::default()
                },
                drawing.map(|drawing| drawing.to_string()),
            ),
            Err(other) => {
                let message = format!("{other}\n{}", String::from_utf8_lossy(output));
                (
                    Outcome {
                        failure: Some(message),
                        ..Outcome::default()
                    },
                    None,
                )
            }
        }
    }
}

/// How many runs are made at once. Of a run's time, part goes into starting and ending its process. With two runs for each processor, no
/// processor waits: a third more runs a second.
fn workers() -> usize {
    std::thread::available_parallelism().map_or(2, |n| 2 * n.get())
}

/// Prints a text in lines that fit the terminal.
fn tell(text: &str) {
    println!("{}", harness::fitted(text, std::io::stdout()));
}

impl Progress {
    /// The line that shows how far the hunt is, after `elapsed` of `time`.
    fn line(self, elapsed: Duration, time: Duration) -> String {
        let runs = self.runs;
        if self.is_shrinking {
            return format!(
                "hunt: a run failed; looking for a smaller one that fails in the same way: {runs} runs"
            );
        }
        let (rate, left) = (
            runs as f64 / elapsed.as_secs_f64(),
            time.saturating_sub(elapsed).as_secs(),
        );
        format!("hunt: {runs} runs, none failed, {rate:.0}/s, {left} s left")
    }
}
