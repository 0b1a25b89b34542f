//! Grades one submission from start to finish: read, build, test, hunt, measure and report.
//!
//! Three threads can end a job: the main thread, a watchdog that enforces the deadline, and a
//! thread that waits for signals. The first one to lock stdout keeps the lock until the process
//! exits, so only one result is ever printed.

mod execute;
mod feedback;
mod real_time;
mod side_by_side;
mod simulation;

use crate::build::{Builder, SubmissionBinaries};
use crate::console::{ensure_output_was_written, print_error, print_line, print_text};
use crate::hidden_tests::is_hidden_test;
use crate::hunt_stage;
use crate::options::{HUNT_STAGE, Options};
use crate::plan::{self, PlannedRun, RunPurpose};
use crate::report::gradescope::{self, GradescopeOptions};
use crate::report::{reproduce, table};
use crate::results::{GradingResult, HuntResult, OpenTest, Reason, join_sentences};
use crate::runner::{TestRunner, part_uses_snapshots};
use crate::sanitize::{quote_failure, quote_output, replace_control_chars};
use crate::scoring::{Scoreboard, TestProgress};
use crate::signals::termination_signals;
use crate::starter;
use crate::submission::describe_other_copies;
use crate::work_dir::WorkDir;
use anyhow::{Context, Result, anyhow};
use handin::{Solution, handout};
use lab::GradedTest;
use parking_lot::Mutex;
use sandbox::reaper;
use signal_hook::iterator::Signals;
use std::io::{IsTerminal, stdout};
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::thread;
use std::time::{Duration, Instant};

/// The time before the deadline that is reserved for cleaning up and printing the result.
const TIME_RESERVED_FOR_CLEANUP: Duration = Duration::from_secs(10);

/// How long before the deadline the watchdog thread ends a grading job that is still running.
const WATCHDOG_TIME_BEFORE_DEADLINE: Duration = Duration::from_secs(4);

/// The minimum time that must be left for the grader to start another simulated run or a hunt.
const MIN_TIME_TO_START_SIMULATION: Duration = Duration::from_secs(1);

/// The explanation for a hunt that was skipped for lack of time.
const OUT_OF_TIME_MESSAGE: &str = "time ran out";

/// The exit code after a score that lacks the result of some test. The autograders' scripts accept
/// it, so that the other tests' points are recorded.
const PROVISIONAL_EXIT_CODE: i32 = 3;

/// The last line of the output if the score depends on which handout the students had.
pub const HANDOUT_QUESTION: &str = "Which handout did the class have? Add --minimal or \
                                    --full-handout (make: MINIMAL=1 or MINIMAL=0).";

/// Introduces a finding that would cost all points with the full handout.
const REVIEW_HEADING: &str =
    "The code is flagged for review, but loses no points. The full handout's rules forbid this.";

/// The ID of the unprivileged user `nobody`. If the grader runs as root, tests run as this user.
const NOBODY_UID: u32 = 65534;

/// The state of one run of `grade handin` or `grade prepare`.
pub struct GradingJob {
    options: Options,
    gradescope: GradescopeOptions,
    /// The source of the termination signals that this process receives, such as `SIGINT`.
    signals: Mutex<Signals>,
    work_dir: WorkDir,
    /// The user to run tests as. It is `None` unless the grader runs as root.
    test_user: Option<u32>,
    plan: Vec<PlannedRun>,
    scoreboard: Mutex<Scoreboard>,
    /// The note about the submission's other copies of the lab, if it has any.
    other_copies_note: OnceLock<String>,
    /// When the grader's process started.
    started: Instant,
    /// The time by which the grader's process must have exited.
    deadline: Mutex<Instant>,
}

impl GradingJob {
    /// Plans the test runs and creates the work directory.
    pub fn new(
        options: Options,
        gradescope: GradescopeOptions,
        started: Instant,
    ) -> Result<GradingJob> {
        let mut tests = options.selected_tests()?;
        tests.retain(|(test, _)| !options.is_skipped(test.function));
        let plan = plan::plan_runs(&options, &tests);
        let scoreboard = initial_scoreboard(&options, &tests, &plan);
        // This comes first, so that an early signal does not leave the work directory behind.
        let signals =
            Signals::new(termination_signals()).context("cannot install signal handlers")?;
        let work_dir = WorkDir::create(options.work.as_deref())?;
        let test_user = rustix::process::getuid().is_root().then_some(NOBODY_UID);
        if test_user.is_some() {
            work_dir.open_to_other_users()?;
        }
        let deadline = started + options.deadline();
        Ok(GradingJob {
            options,
            gradescope,
            signals: Mutex::new(signals),
            work_dir,
            test_user,
            plan,
            scoreboard: Mutex::new(scoreboard),
            other_copies_note: OnceLock::new(),
            started,
            deadline: Mutex::new(deadline),
        })
    }

    /// Builds only the lab's own crates, which fills the cache.
    pub fn prepare_cache(self: Arc<GradingJob>) -> Result<()> {
        self.spawn_signal_handler()?;
        let result = Builder::new(&self.options, &self.work_dir)
            .and_then(|builder| builder.build_lab_crates(self.time_left()));
        // If a signal interrupted the build, this blocks until the signal thread exits the process.
        let _exit_lock = stdout().lock();
        self.work_dir.remove_if_temporary();
        if result.is_err() {
            print_untested_rust_note();
        }
        result
    }

    /// Grades the submission at `path`, prints the result and exits the process.
    pub fn grade_and_exit(self: Arc<GradingJob>, path: &Path) -> ! {
        let started_threads = self.spawn_thread("watchdog", GradingJob::enforce_deadline);
        if let Err(error) = started_threads.and_then(|()| self.spawn_signal_handler()) {
            self.exit_without_score(&error);
        }
        // The standard library panics if the system refuses to start a thread.
        let result = catch_unwind(AssertUnwindSafe(|| self.run_all_stages(path)))
            .unwrap_or_else(|_| Err(anyhow!("it panicked (see above)")));
        if let Err(error) = result {
            print_untested_rust_note();
            if !self.scoreboard.lock().has_any_run() {
                self.exit_without_score(&error);
            }
            let cause = self.describe_own_failure(&error);
            for progress in &mut self.scoreboard.lock().tests {
                progress.open_causes.push(cause.clone());
            }
        }
        self.report_and_exit()
    }

    fn spawn_thread(self: &Arc<GradingJob>, name: &str, run: fn(&GradingJob)) -> Result<()> {
        let job = self.clone();
        thread::Builder::new()
            .name(name.to_string())
            .spawn(move || run(&job))
            .context("cannot start a thread")?;
        Ok(())
    }

    /// Starts a thread that cleans up and exits on a termination signal.
    fn spawn_signal_handler(self: &Arc<GradingJob>) -> Result<()> {
        self.spawn_thread("signals", |job| {
            if job.signals.lock().forever().next().is_some() {
                job.exit_without_score(&anyhow!("it was interrupted"));
            }
        })
    }

    /// Grades the submission and records the results in the scoreboard.
    ///
    /// # Errors
    /// An error means that the grader failed. Problems with the submission are results, not errors.
    fn run_all_stages(self: &Arc<GradingJob>, path: &Path) -> Result<()> {
        let release = self.options.release();
        print_line(&format!("grading with release {release} of the lab"));
        if self.options.is_started_by_hand() {
            for note in self.options.notes_for_staff() {
                print_line(&note);
            }
        }
        if self.is_output_for_staff() {
            print_sandbox_warnings();
        }
        let Some(solution) = self.read_and_check_submission(path)? else {
            return Ok(());
        };
        let binaries = match self.build_solution(&solution)? {
            Ok(binaries) => binaries,
            Err(reason) => {
                self.reject_broken_submission(reason);
                return Ok(());
            }
        };
        let in_source = solution.violations().next().map(|one| one.to_string());
        let in_build = binaries.excused_violation.as_ref();
        if let Some(violation) = in_source.or(in_build.map(Reason::single_line_text)) {
            if !self.options.is_minimal() {
                self.ask_for_handout_and_exit(&violation);
            }
            self.request_review(&violation);
        }

        self.run_tests(&binaries)?;
        if self.cannot_give_score() {
            return Ok(());
        }

        if let Some(duration) = self.options.hunt_duration()
            && let Some(binary) = &binaries.hunt
        {
            let hunt = match self.run_hunt(&self.runner_for(binary), duration) {
                Ok(hunt) => hunt,
                Err(error) => {
                    let cause = self.describe_own_failure(&error);
                    let hunt = HuntResult::skipped(&cause);
                    if self.options.hunt_points > 0.0 {
                        let name = HUNT_STAGE.to_string();
                        let open_tests = &mut self.scoreboard.lock().result.open_tests;
                        open_tests.push(OpenTest { name, cause });
                    }
                    hunt
                }
            };
            self.scoreboard.lock().result.hunt = Some(hunt);
        }
        if let Some(binary) = &binaries.cost {
            let inefficiencies = self
                .runner_for(binary)
                .find_inefficiencies(self.time_left());
            self.scoreboard.lock().result.wastes = inefficiencies
                .iter()
                .map(|sentence| replace_control_chars(sentence))
                .collect();
        }
        Ok(())
    }

    /// Returns whether no student reads the output. On Gradescope, they see only the results file.
    fn is_output_for_staff(&self) -> bool {
        let is_started_by_staff = self.options.is_started_by_hand() && !self.options.is_preview();
        is_started_by_staff || self.gradescope.results_file.is_some()
    }

    fn runner_for<'a>(&'a self, binary: &'a Path) -> TestRunner<'a> {
        TestRunner {
            options: &self.options,
            work_dir: &self.work_dir,
            binary,
            user: self.test_user,
            shared_limits: None,
        }
    }

    /// Reads the submission and checks its source text. Returns `None` if it was rejected.
    fn read_and_check_submission(&self, path: &Path) -> Result<Option<Solution>> {
        let lab = self.options.part.lab();
        let submission = self
            .options
            .workspace_rule()
            .read_submission(&[path.to_path_buf()], lab)
            .context("cannot read the submission")?;
        let graded = submission.as_ref().ok();
        self.note_other_copies(path, graded.map(|found| &found.submission.solution))?;
        let submission = match submission {
            Ok(found) => found.submission,
            Err(rejection) => {
                self.reject_submission(rejection.advise(lab).into());
                return Ok(None);
            }
        };
        for remark in &submission.remarks {
            print_line(&format!("note: {}", replace_control_chars(remark)));
        }
        let modified_files = handout::modified_files(&self.options.workspace)?;
        if !modified_files.is_empty() {
            let files = modified_files.join(", ");
            print_line(&format!("note: ignoring your changes to {files}"));
        }

        let solution = submission.solution;
        let part = self.options.part;
        let workspace = &self.options.workspace;
        if let Some(message) = starter::detect_handed_out_code(&solution, part, workspace) {
            self.reject_submission(message.into());
            return Ok(None);
        }
        let first_violation = solution.violations().next();
        if let Some(violation) = first_violation.filter(|_| self.options.is_full_handout()) {
            let reason = Reason {
                output: format!("{violation}\nThe submission was not compiled."),
                ..Reason::from(violation)
            };
            self.reject_broken_submission(reason);
            return Ok(None);
        }
        Ok(Some(solution))
    }

    /// Says which copies of the lab at `path` differ from the `graded` one. A job has time for only
    /// one copy.
    fn note_other_copies(&self, path: &Path, graded: Option<&Solution>) -> Result<()> {
        let lab = self.options.part.lab();
        let rule = self.options.workspace_rule();
        let copies = rule
            .list_copies(&[path.to_path_buf()], lab)
            .context("cannot read the submission")?;
        if let Some(note) = describe_other_copies(&rule.select_other_copies(&copies, graded), lab) {
            print_line(&format!("note: {note}"));
            self.other_copies_note.get_or_init(|| note);
        }
        Ok(())
    }

    /// Asks the staff to review a `finding` that `--minimal` excuses.
    fn request_review(&self, finding: &str) {
        let finding = replace_control_chars(finding);
        print_text(&quote_output(&format!("{REVIEW_HEADING}\n{finding}")));
        let notes = &mut self.scoreboard.lock().result.review_notes;
        notes.push(format!("{REVIEW_HEADING} {finding}"));
    }

    /// Exits without a score, because only the full handout has the rule that `violation` breaks.
    fn ask_for_handout_and_exit(&self, violation: &str) -> ! {
        let _exit_lock = stdout().lock();
        print_text(&quote_output(violation));
        print_line(
            "There is no score yet, because only the full handout has this rule. To name the \
             handout for every command, set COURSE_HANDOUT in tools/testing/lab/src/rubric.rs.",
        );
        self.work_dir.remove_if_temporary();
        print_error(HANDOUT_QUESTION);
        std::process::exit(1);
    }

    /// Records that the submission does not compile or contains forbidden code, so no test will
    /// run. The submission still earns any partial credit that `--broken` or
    /// `--broken-of-full-marks` grants.
    fn reject_broken_submission(&self, reason: Reason) {
        for progress in &mut self.scoreboard.lock().tests {
            progress.build_failure_credit = self.options.build_failure_credit(progress.test);
        }
        self.reject_submission(reason);
    }

    /// Prints why the submission cannot be tested, and records that as its result.
    fn reject_submission(&self, reason: Reason) {
        print_text(&(quote_output(&reason.output) + "\n"));
        let mut scoreboard = self.scoreboard.lock();
        scoreboard.result.build = Some(reason);
        if self.options.hunt_duration().is_some() {
            scoreboard.result.hunt = Some(HuntResult::skipped("the submission was not built"));
        }
    }

    /// Builds the lab's own crates and then `solution`. The inner error means that the submission
    /// is at fault, and the outer error means that the grader failed.
    fn build_solution(&self, solution: &Solution) -> Result<Result<SubmissionBinaries, Reason>> {
        let builder = Builder::new(&self.options, &self.work_dir)?;
        print_line("building the lab's own crates");
        ensure_output_was_written()?;
        builder.build_lab_crates(self.time_left())?;
        self.restart_default_deadline();

        self.print_stage_heading("building the submission");
        ensure_output_was_written()?;
        let mut result = builder.build_submission(solution, self.time_left())?;
        let is_hidden = |progress: &TestProgress| is_hidden_test(progress.test);
        let runs_hidden_tests = self.scoreboard.lock().tests.iter().any(is_hidden);
        if let Ok(binaries) = &mut result
            && let Some(hidden) = self.options.hidden_tests().filter(|_| runs_hidden_tests)
        {
            self.print_stage_heading("building the hidden tests");
            if let Err(error) = builder.build_hidden_tests(hidden, binaries, self.time_left())? {
                let cause = self.describe_own_failure(&error);
                let tests = &mut self.scoreboard.lock().tests;
                for progress in tests.iter_mut().filter(|progress| is_hidden(progress)) {
                    progress.open_causes.push(cause.clone());
                }
            }
        }
        self.restart_default_deadline();
        Ok(result)
    }

    /// Restarts the countdown to the deadline, so that a slow build takes no time away from the
    /// tests. Does nothing if the deadline was set with `--deadline`.
    fn restart_default_deadline(&self) {
        if self.options.deadline.is_none() {
            *self.deadline.lock() = Instant::now() + self.options.deadline();
        }
    }

    /// Runs the hunt, which searches for bugs with random simulated trials, and prints the result.
    /// It runs for the `requested` time, or for less if the deadline is closer.
    fn run_hunt(&self, runner: &TestRunner<'_>, requested: Duration) -> Result<HuntResult> {
        let time_left = self.time_left();
        if time_left < MIN_TIME_TO_START_SIMULATION {
            return Ok(HuntResult::skipped(OUT_OF_TIME_MESSAGE));
        }
        let part = self.options.part;
        let first_seed = self.options.first_seed;
        self.print_stage_heading(&format!(
            "hunting for bugs with --hunt {} --first-seed {first_seed}",
            requested.as_secs()
        ));
        print_text("hunt ... ");
        ensure_output_was_written()?;
        let search =
            hunt_stage::plan_search(requested, time_left, first_seed, part_uses_snapshots(part));
        let run_trial = |trial: &_, checks, timeout| runner.run_hunt_trial(trial, checks, timeout);
        let search_result = hunt_stage::run_search(&run_trial, &search)?;

        let summary = hunt_stage::summarize_search(&search_result, requested);
        let mut bug = None;
        if let Some(finding) = &search_result.finding {
            print_line(&format!("FAILED: {summary}"));
            print_text(&quote_failure(&finding.failure.to_string()));
            let instructions = reproduce::hunt_failure_instructions(part, finding);
            print_text(&instructions);
            let mut reason = Reason::from_failure(&finding.failure);
            reason.output += &format!("\n{instructions}");
            bug = Some(reason);
        } else {
            print_line(&summary);
            if let Some(finding) = hunt_stage::run_audit(&run_trial, &search) {
                print_line("warning: the audit found a possible bug. This costs no points.");
                print_text(&quote_failure(&finding.failure.to_string()));
                print_text(&reproduce::hunt_failure_instructions(part, &finding));
            }
        }
        if let Some(warning) = &search_result.warning {
            print_text(&quote_output(&format!("warning: {warning}")));
        }
        Ok(HuntResult {
            summary,
            seconds: Some(search_result.took.as_secs_f64()),
            bug,
            taken: 0.0,
        })
    }

    /// Prints `heading`, followed by the time since the grader started.
    fn print_stage_heading(&self, heading: &str) {
        let seconds = self.started.elapsed().as_secs_f64();
        print_line(&format!("{heading} ({seconds:.0} s elapsed)"));
    }

    /// Returns the time that remains for building and testing.
    fn time_left(&self) -> Duration {
        self.time_until_deadline(TIME_RESERVED_FOR_CLEANUP)
    }

    /// Returns the time until `margin` before the deadline, or zero if that point has passed.
    fn time_until_deadline(&self, margin: Duration) -> Duration {
        let deadline = *self.deadline.lock();
        deadline.saturating_duration_since(Instant::now() + margin)
    }

    /// Sleeps until just before the deadline, then ends the job. This is the watchdog thread.
    fn enforce_deadline(&self) {
        loop {
            // The deadline may have been extended during the last sleep.
            let remaining = self.time_until_deadline(WATCHDOG_TIME_BEFORE_DEADLINE);
            if remaining.is_zero() {
                self.report_and_exit();
            }
            thread::sleep(remaining);
        }
    }

    /// Returns whether `grade folder` will leave this grade empty, so that more runs are needless.
    fn cannot_give_score(&self) -> bool {
        self.options.is_part_of_class() && self.scoreboard.lock().has_test_that_stays_open()
    }

    /// Prints the scores and exits the process. If a test is open, the scores are provisional.
    /// `grade folder` gets an error instead, so that it stores nothing and tries again.
    fn report_and_exit(&self) -> ! {
        let _exit_lock = stdout().lock();
        // Copy the results before killing anything, so that a killed test does not count as failed.
        let scoreboard = self.scoreboard.lock().clone();
        if self.options.is_part_of_class()
            && let Some(OpenTest { name, cause }) = scoreboard.first_open_test()
        {
            self.exit_with_error(&format!(
                "{name:?} has no result: {}",
                join_sentences(&cause)
            ));
        }
        reaper::kill_descendants();
        self.work_dir.remove_if_temporary();

        let result = scoreboard.into_result(self.options.hunt_points);
        let other_copies_note = self.other_copies_note.get().map(String::as_str);
        let other_copies_note = other_copies_note.filter(|_| result.has_lost_points());
        if let Some(path) = &self.gradescope.results_file
            && let Err(error) = gradescope::write_results_file(
                path,
                &result,
                &self.options,
                &self.gradescope,
                other_copies_note,
            )
        {
            self.exit_without_score(&anyhow!("cannot write {}: {error}", path.display()));
        }
        let notice = table::describe_provisional_score(&result);
        print_text("\n");
        if let Some(notice) = &notice {
            print_error(notice);
        }
        print_text(&table::format_feedback(&result, &self.options));
        if self.options.is_part_of_class() {
            print_text(&(result.to_details_json() + "\n"));
        }
        // The JSON is for Autolab and for staff's scripts, which never read from a terminal.
        if !stdout().is_terminal() && !self.options.is_preview() {
            print_text(&(result.to_scores_json() + "\n"));
        }
        if let Err(error) = ensure_output_was_written() {
            self.exit_without_score(&error);
        }
        std::process::exit(notice.map_or(0, |_| PROVISIONAL_EXIT_CODE));
    }

    /// Describes an `error` of the grader or the machine, in one line.
    fn describe_own_failure(&self, error: &anyhow::Error) -> String {
        let message = format!("the grader failed, not the submission: {error:#}");
        match self.work_dir.describe_low_disk_space() {
            Some(disk_space) => format!("{}. {disk_space}", message.trim_end_matches('.')),
            None => message,
        }
    }

    /// Ends a job in which the grader or the machine failed, and nothing can be reported.
    fn exit_without_score(&self, error: &anyhow::Error) -> ! {
        self.exit_with_error(&self.describe_own_failure(error))
    }

    /// Cleans up, prints `message` and exits the process with a failure code.
    ///
    /// `grade folder` shows the last line of the output as the reason for the missing score, so the
    /// message should fit on one line.
    fn exit_with_error(&self, message: &str) -> ! {
        let _exit_lock = stdout().lock();
        reaper::kill_descendants();
        self.work_dir.remove_if_temporary();
        print_error(message);
        std::process::exit(1);
    }
}

/// Warns about each protection that this machine's sandbox lacks. Only staff may see this.
pub fn print_sandbox_warnings() {
    for warning in sandbox::missing_protections(sandbox::ProcessKind::Test) {
        print_line(&format!("warning: {warning}"));
    }
}

/// Says how to select the tested version of Rust, if the grader was built with a newer one.
fn print_untested_rust_note() {
    if let Some(note) = lab::untested_rust_note() {
        print_line(&format!("\n{note}"));
    }
}

/// Returns the scoreboard for a job in which nothing has run yet.
fn initial_scoreboard(
    options: &Options,
    tests: &[(&'static GradedTest, f64)],
    plan: &[PlannedRun],
) -> Scoreboard {
    let required_passes = options.required_passes();
    let mut progress = Vec::new();
    for (index, &(test, max_points)) in tests.iter().enumerate() {
        let confirming_run = plan
            .iter()
            .find(|run| run.test_index == index && run.purpose == RunPurpose::Confirming);
        progress.push(TestProgress {
            is_gate_test: options.is_gate(test),
            required_passes,
            allowed_failures: usize::from(options.runs) - required_passes,
            confirming_seeds_planned: confirming_run.map_or(0, |run| run.seeds),
            ..TestProgress::new(test, max_points)
        });
    }
    // This placeholder is reported if the deadline arrives before the hunt has finished.
    let hunt = options
        .hunt_duration()
        .map(|_| HuntResult::skipped(OUT_OF_TIME_MESSAGE));
    Scoreboard {
        tests: progress,
        result: GradingResult {
            files: options.part.lab().describe_files().to_string(),
            hunt,
            ..GradingResult::default()
        },
    }
}
