//! Runs the grader on several submissions at a time.

use crate::grading::grader_process::{self, FinishedProcess};
use crate::grading::shutdown::Shutdown;
use crate::grading::test_results::Stage;
use anyhow::{Context, Result, anyhow, bail};
use grade::{CLASS_RUN_ENV_VAR, GradingResult};
use handin::{Solution, write_atomically};
use parking_lot::Mutex;
use std::ffi::OsString;
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::thread;

/// One solution to test. If several students submitted identical solutions, they share one job.
pub struct GradingJob {
    /// The students' positions in the ledger.
    pub students: Vec<usize>,
    pub input: JobInput,
    /// The stages to run.
    pub stages: Vec<Stage>,
    /// The grader's arguments that make it run only those stages.
    pub args: Vec<String>,
}

/// What the grader reads.
pub enum JobInput {
    /// An archive or a folder without a usable solution, in which the grader finds the fault.
    Path(PathBuf),
    Solution(Solution),
}

/// The program that grades one submission, and its options.
pub struct Grader<'a> {
    pub program: &'a Path,
    pub args: Vec<OsString>,
    /// The grader's scratch folder, if `args` sets one with `--work`.
    pub work_dir: Option<&'a Path>,
    pub shutdown: &'a Shutdown,
}

impl Grader<'_> {
    /// Builds the lab's own crates once, so that the jobs can take them from the cache. If `--work`
    /// names a folder, this also empties it, or fails if the grader did not create it.
    pub fn prepare(&self) -> Result<()> {
        let mut command = self.command("prepare");
        command.args(&self.args);
        let FinishedProcess { status, output } =
            grader_process::run(command, self.shutdown).context("cannot run the grader")?;
        self.shutdown.check()?;
        if !status.success() {
            // If the reader is gone, the error below still ends the run.
            let _ = io::stderr().write_all(output.as_bytes());
            bail!("The lab's own crates failed to build ({status}). See the error above.");
        }
        Ok(())
    }

    /// Runs the `jobs` on `thread_count` threads, and calls `on_finished` with each job's output.
    /// That output ends with scores only if the grader succeeded.
    ///
    /// An error or a shutdown request stops all graders, and their output is discarded.
    pub fn run_all(
        &self,
        jobs: &[GradingJob],
        thread_count: u8,
        on_finished: impl FnMut(&GradingJob, String) -> Result<()> + Send,
    ) -> Result<()> {
        let queue = Mutex::new(jobs.iter());
        let on_finished = Mutex::new(on_finished);
        let next_job = || queue.lock().next();
        let work = |number: u8| -> Result<()> {
            let work_dir = self.work_dir.filter(|_| thread_count > 1);
            let work_dir = work_dir.map(|dir| dir.join(format!("job-{number}")));
            while !self.shutdown.is_requested()
                && let Some(job) = next_job()
            {
                let log = self.run(job, work_dir.as_deref());
                if !self.shutdown.is_requested() {
                    on_finished.lock()(job, log).inspect_err(|_| self.shutdown.request())?;
                }
            }
            Ok(())
        };
        thread::scope(|scope| -> Result<()> {
            let mut threads = Vec::new();
            for number in 1..=thread_count {
                let thread = thread::Builder::new().spawn_scoped(scope, move || work(number));
                let thread = thread.inspect_err(|_| self.shutdown.request());
                threads.push(thread.context("cannot start a thread")?);
            }
            for thread in threads {
                thread.join().map_err(|_| anyhow!("a thread panicked"))??;
            }
            Ok(())
        })?;
        self.shutdown.check()
    }

    fn run(&self, job: &GradingJob, work_dir: Option<&Path>) -> String {
        match self.try_run(job, work_dir) {
            Ok(finished) => log_of_finished_grader(finished),
            Err(error) => format!("cannot run the grader: {error:#}"),
        }
    }

    fn try_run(&self, job: &GradingJob, work_dir: Option<&Path>) -> Result<FinishedProcess> {
        let sources_dir;
        let input = match &job.input {
            JobInput::Path(path) => path,
            JobInput::Solution(solution) => {
                sources_dir = tempfile::tempdir()?;
                for (file, text) in &solution.files {
                    write_atomically(&sources_dir.path().join(file.name), text)?;
                }
                sources_dir.path()
            }
        };
        let mut command = self.command("handin");
        command.arg(input).args(&self.args).args(&job.args);
        if let Some(dir) = work_dir {
            command.arg("--work").arg(dir);
        }
        Ok(grader_process::run(command, self.shutdown)?)
    }

    fn command(&self, subcommand: &str) -> Command {
        let mut command = Command::new(self.program);
        command.arg(subcommand).env(CLASS_RUN_ENV_VAR, "1");
        command
    }
}

/// Returns the text to record for a finished grader process. Its last line holds the scores if the
/// grader succeeded, and otherwise says why there are none. Scores from a process that did not exit
/// with code 0 are not accepted.
fn log_of_finished_grader(FinishedProcess { status, output }: FinishedProcess) -> String {
    let has_scores = GradingResult::parse(&output).is_some();
    let has_explained_failure = status.code() == Some(1) && !has_scores && !output.is_empty();
    if status.success() && has_scores || has_explained_failure {
        return output;
    }
    format!(
        "{}\nthe grader failed, not the submission: it ended without a result ({status})\n",
        output.trim_end()
    )
}
