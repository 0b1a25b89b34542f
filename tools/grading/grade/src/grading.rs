//! One grading, from the archive to the scores line: read, build, run, hunt, report.

mod running;

use crate::archive::{self, Submission};
use crate::busy::Watch;
use crate::compile::{Builder, Built, COST, HUNT, TESTS};
use crate::confine;
use crate::console::{print, say};
use crate::folders::Folders;
use crate::foreign;
use crate::hunting;
use crate::lab::Lab;
use crate::options::{ExtraTestPolicy, Options};
use crate::outcome::{Graded, Outcome};
use crate::plan::{self, Run, Why};
use crate::report;
use crate::run::{Runner, has_snapshots};
use crate::starter;
use crate::strays;
use crate::verdict::{GradingResult, Hunt, Reason};
use anyhow::{Context, Result, anyhow, bail};
use handin::{Solution, given};
use parking_lot::Mutex;
use serde_json::Value;
use signal_hook::consts::{SIGINT, SIGTERM};
use signal_hook::iterator::Signals;
use std::io::{IsTerminal, stdout};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The time that is kept at the end for killing, removing and printing.
const FINISH: Duration = Duration::from_secs(10);

/// How long before its deadline the grader prints what it has, whatever hangs.
const LAST_CALL: Duration = Duration::from_secs(4);

/// The shortest time for which it makes sense to start a test.
const TOO_SHORT: Duration = Duration::from_secs(1);

/// Why there was no hunt, if there was no time.
const TIME_UP: &str = "the time was up";

/// The user that tests run as if the grader is root: it owns nothing.
const NOBODY: u32 = 65534;

/// A grading and what it has found so far.
pub struct Grading {
    graded: Mutex<Graded>,
    folders: Folders,
    /// The user that tests run as; None if it is the grader's own, which is then not root.
    user: Option<u32>,
    options: Options,
    /// The file for Gradescope.
    gradescope: Option<PathBuf>,
    plan: Vec<Run>,
    /// When the grader was started.
    began: Instant,
    /// When it must have ended.
    end: Mutex<Instant>,
}

impl Grading {
    pub fn new(options: Options, gradescope: Option<PathBuf>, began: Instant) -> Result<Grading> {
        let is_extra = |test| {
            options
                .part
                .extra_tests()
                .iter()
                .any(|extra| std::ptr::eq(extra, test))
        };
        let must_pass = options.required_passes();
        let tests = options.selected_tests()?;
        let plan = plan::plan(&options, &tests);
        let confirming = |i| {
            plan.iter()
                .find(|run| run.test == i && run.why == Why::Confirms)
        };
        let outcomes = tests
            .into_iter()
            .enumerate()
            .map(|(i, (test, worth))| Outcome {
                is_gate: options.extra == Some(ExtraTestPolicy::Gate) && is_extra(test),
                must_pass,
                may_fail: usize::from(options.runs) - must_pass,
                seeds: (0, confirming(i).map_or(0, |run| run.seeds)),
                ..Outcome::new(test, worth)
            });
        let graded = Graded {
            outcomes: outcomes.collect(),
            broken: 0.0,
            verdict: GradingResult {
                files: options.part.lab().files_in_words().to_string(),
                hunt: options.hunt_duration().map(|_| Hunt::none(TIME_UP)),
                ..GradingResult::default()
            },
        };
        let folders = Folders::make(options.work.as_deref())?;
        let user = rustix::process::getuid().is_root().then_some(NOBODY);
        if let (Some(_), Some(closed)) = (user, folders.closed()) {
            bail!(
                "the grader runs as root, so it must run tests as another user, and others cannot enter {}: let them (chmod o+rx), \
                 or choose another work folder with TMPDIR or --work",
                closed.display()
            );
        }
        let end = Mutex::new(began + options.deadline());
        Ok(Grading {
            graded: graded.into(),
            folders,
            user,
            options,
            gradescope,
            plan,
            began,
            end,
        })
    }

    /// Builds what no student wrote, and nothing else: fills the cache.
    pub fn prepare(self: Arc<Grading>) -> Result<()> {
        self.end_at_signals()?;
        let built = Builder::new(&self.options, &self.folders)
            .and_then(|builder| builder.build_pristine(self.left()));
        // If a signal has ended the build, this waits for the end of the process.
        let _last_word = stdout().lock();
        self.folders.remove();
        built
    }

    /// Grades a hand-in, prints the result, and ends this process.
    pub fn grade(self: Arc<Grading>, handin: &Path) -> Result<()> {
        let watched = self.clone();
        std::thread::Builder::new()
            .name("watchdog".to_string())
            .spawn(move || watched.watch())
            .context("cannot start a thread")?;
        self.end_at_signals()?;
        match self.run(handin) {
            Ok(()) => self.finish(),
            Err(why) => self.give_up(&why),
        }
    }

    /// Leaves no process and no folder behind when this process is told to end.
    fn end_at_signals(self: &Arc<Grading>) -> Result<()> {
        let mut signals = Signals::new([SIGINT, SIGTERM]).context("cannot watch for signals")?;
        let stopped = self.clone();
        std::thread::Builder::new()
            .name("signals".to_string())
            .spawn(move || {
                signals
                    .forever()
                    .next()
                    .map(|_| stopped.give_up(&anyhow!("it was stopped")))
            })
            .context("cannot start a thread")?;
        Ok(())
    }

    /// An error means that the grader failed, not the hand-in.
    fn run(&self, handin: &Path) -> Result<()> {
        let refuse = |why: Reason, percentage: f64| {
            say(&foreign::quoted(&why.output));
            let mut graded = self.graded.lock();
            graded.broken = percentage / 100.0;
            graded.verdict.build = Some(why);
            graded.verdict.hunt = self
                .options
                .hunt_duration()
                .map(|_| Hunt::none("nothing could be run"));
            Ok(())
        };
        let read =
            archive::read(&[handin.to_path_buf()], self.lab()).context("there is no hand-in")?;
        let Submission { solution, remarks } = match read {
            Ok(handin) => handin,
            Err(why) => return refuse(why.into(), 0.0),
        };
        for remark in &remarks {
            say(&format!(
                "remark: {}",
                foreign::replace_control_chars(remark)
            ));
        }
        let changed = given::changed(&self.options.workspace)?;
        if !changed.is_empty() {
            say(&format!(
                "remark: graded without the changes in {}",
                changed.join(", ")
            ));
        }
        if let Some(why) = starter::is_untouched(&solution, &self.options.workspace) {
            return refuse(why.into(), 0.0);
        }
        if let Some(violation) = solution.violations().next() {
            let output = format!("{violation}\nThe hand-in was not compiled.");
            return refuse(
                Reason {
                    output,
                    ..violation.into()
                },
                self.options.broken,
            );
        }
        let watch = Watch::begin();
        let programs = match self.build(&solution)? {
            Ok(programs) => programs,
            Err(why) => return refuse(why, self.options.broken),
        };
        for gap in confine::gaps() {
            say(&format!(
                "remark: the code under test is not fully confined; {gap}"
            ));
        }
        let workspace = &self.folders.workspace();
        let runner = Runner {
            options: &self.options,
            workspace,
            program: &programs[TESTS],
            user: self.user,
        };
        self.run_tests(&runner, watch.others())?;
        if let (Some(asked), Some(program)) = (self.options.hunt_duration(), programs.get(HUNT)) {
            let hunt = self
                .hunt(&Runner { program, ..runner }, asked)
                // The tests' scores count: a hunt that the grader cannot run costs no points.
                .unwrap_or_else(|e| Hunt::none(&format!("the grader cannot hunt: {e:#}")));
            self.graded.lock().verdict.hunt = Some(hunt);
        }
        if let Some(program) = programs.get(COST) {
            let wastes = Runner { program, ..runner }.wastes(self.left());
            self.graded.lock().verdict.wastes = wastes
                .iter()
                .map(|waste| foreign::replace_control_chars(waste))
                .collect();
        }
        Ok(())
    }

    fn lab(&self) -> Lab {
        self.options.part.lab()
    }

    fn build(&self, solution: &Solution) -> Result<Built> {
        let builder = Builder::new(&self.options, &self.folders)?;
        say("building the lab's own crates");
        builder.build_pristine(self.left())?;
        self.give_time_back();
        say(&format!("building the hand-in ({})", self.since_start()));
        solution.lay(&self.folders.workspace())?;
        let built = builder.build_handin(self.left());
        self.give_time_back();
        built
    }

    /// A build takes no time from the tests, unless somebody has said when the grader must have ended.
    fn give_time_back(&self) {
        if self.options.explicit_deadline().is_none() {
            *self.end.lock() = Instant::now() + self.options.deadline();
        }
    }

    /// Hunts for bugs in the time that is left, and prints what it finds.
    fn hunt(&self, runner: &Runner<'_>, asked: Duration) -> Result<Hunt> {
        let left = self.left();
        if left < TOO_SHORT {
            return Ok(Hunt::none(TIME_UP));
        }
        let (seconds, first_seed) = (asked.as_secs(), self.options.first_seed);
        say(&format!(
            "hunting for bugs, with --hunt {seconds} --first-seed {first_seed} ({})",
            self.since_start()
        ));
        print("hunt ... ");
        let search = hunting::search(asked, left, first_seed, has_snapshots(self.options.part));
        let found = hunting::hunt(&|trial, limit| runner.hunt(trial, limit), &search)?;
        let warning = found
            .warning
            .as_ref()
            .map(|warning| foreign::quoted(&format!("warning: {warning}")));
        let summary = hunting::summary(&found, asked);
        match &found.failure {
            None => say(&summary),
            Some(failure) => {
                say(&format!("FAILED: {summary}"));
                print(&foreign::quoted(&failure.message));
                print(&report::hunt_again(self.options.part, failure));
            }
        }
        print(&warning.unwrap_or_default());
        let (seconds, bug) = (Some(found.took.as_secs_f64()), found.failure);
        Ok(Hunt {
            summary,
            seconds,
            bug: bug.map(|bug| bug.message.as_str().into()),
            taken: 0.0,
        })
    }

    fn since_start(&self) -> String {
        format!(
            "{:.0} s since the start",
            self.began.elapsed().as_secs_f64()
        )
    }

    fn left(&self) -> Duration {
        self.end
            .lock()
            .saturating_duration_since(Instant::now() + FINISH)
    }

    /// Ends the grading if the time is up before it is over. Runs on a thread of its own.
    fn watch(&self) {
        let left = || {
            self.end
                .lock()
                .saturating_duration_since(Instant::now() + LAST_CALL)
        };
        while let left = left()
            && !left.is_zero()
        {
            std::thread::sleep(left);
        }
        self.finish();
    }

    /// Prints the result, and ends this process. Other threads, which may call this too, cannot print any more, and wait for that end.
    /// There is no score unless each test has a result.
    fn finish(&self) -> ! {
        let _last_word = stdout().lock();
        // Copy the result before the tests are killed: a test that we kill has not failed.
        let graded = self.graded.lock().clone();
        if let Some(test) = graded.open() {
            self.give_up(&anyhow!(
                "the time was up before {test:?} had a result: grade again, with less beside it or with a later --deadline"
            ));
        }
        strays::kill_all();
        self.folders.remove();
        let verdict = graded.verdict(self.options.hunt_points);
        if let Some(path) = &self.gradescope
            && let Err(e) = std::fs::write(
                path,
                report::gradescope(&verdict, self.scale(path, &verdict)),
            )
        {
            print(&format!("cannot write {}: {e}\n", path.display()));
        }
        print(&format!("\n{}\n", report::table(&verdict)));
        // For Autolab, which never reads a terminal.
        if !stdout().is_terminal() {
            print(&format!("{}\n", verdict.autolab()));
        }
        std::process::exit(0);
    }

    /// How many points of Gradescope a point is worth. `results` is its file with the scores.
    fn scale(&self, results: &Path, verdict: &GradingResult) -> f64 {
        let worth: f64 = verdict.tests.iter().map(|test| test.worth).sum();
        let full = self.options.max_regular_points().unwrap_or(worth);
        // As Gradescope lays the folders of a job out.
        let metadata = results
            .ancestors()
            .nth(2)
            .map(|root| root.join("submission_metadata.json"));
        let metadata = metadata
            .and_then(|path| std::fs::read_to_string(path).ok())
            .unwrap_or_default();
        let metadata: Value = serde_json::from_str(&metadata).unwrap_or_default();
        let total = || {
            metadata["assignment"]["total_points"]
                .as_str()?
                .parse::<f64>()
                .ok()
        };
        // Whoever sets the sum of all points wants no extra credit.
        let total = self
            .options
            .gradescope_points
            .or_else(|| total().filter(|total| *total != worth));
        total
            .filter(|total| *total > 0.0 && full > 0.0)
            .map_or(1.0, |total| total / full)
    }

    /// Ends this process without a score.
    fn give_up(&self, why: &anyhow::Error) -> ! {
        let _last_word = stdout().lock();
        strays::kill_all();
        self.folders.remove();
        eprintln!("the grader failed, not the hand-in: {why:#}");
        std::process::exit(1);
    }
}
