//! Runs the grader on several submissions at a time.

use anyhow::{Context, Result, anyhow, ensure};
use grade::CLASS_RUN_ENV_VAR;
use parking_lot::Mutex;
use std::ffi::OsString;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::{io, thread};

/// One run of the grader, which serves all students who submitted the same solution.
pub struct Job {
    /// The students' positions in the ledger.
    pub students: Vec<usize>,
    /// The archive or the folder to grade.
    pub input: PathBuf,
    pub log_path: PathBuf,
}

/// The program that grades one submission, and its options.
pub struct Grader<'a> {
    pub program: &'a Path,
    pub args: Vec<OsString>,
}

impl Grader<'_> {
    /// Builds the lab's own crates, which each job would otherwise build for itself.
    pub fn prepare(&self) -> Result<()> {
        let status = self.command("prepare").args(&self.args).status()?;
        ensure!(
            status.success(),
            "The lab's own crates failed to build. See the error above."
        );
        Ok(())
    }

    /// Runs the `jobs` on `thread_count` threads, and calls `on_finished` with each job's output.
    pub fn run_all(
        &self,
        jobs: &[Job],
        thread_count: u8,
        on_finished: impl FnMut(&Job, String) -> Result<()> + Send,
    ) -> Result<()> {
        let queue = Mutex::new(jobs.iter());
        let on_finished = Mutex::new(on_finished);
        let next_job = || queue.lock().next();
        let work = || -> Result<()> {
            while let Some(job) = next_job() {
                let log = self
                    .run(job)
                    .unwrap_or_else(|error| format!("cannot run the grader: {error}"));
                on_finished.lock()(job, log)?;
            }
            Ok(())
        };
        thread::scope(|scope| {
            let threads: Vec<_> = (0..thread_count).map(|_| scope.spawn(work)).collect();
            for thread in threads {
                let result = thread.join().map_err(|_| anyhow!("a thread panicked"))?;
                result.context("cannot save the results")?;
            }
            Ok(())
        })
    }

    fn run(&self, job: &Job) -> io::Result<String> {
        let log = File::create(&job.log_path)?;
        self.command("handin")
            .arg(&job.input)
            .args(&self.args)
            .stdin(Stdio::null())
            .stdout(log.try_clone()?)
            .stderr(log)
            .status()?;
        Ok(String::from_utf8_lossy(&fs::read(&job.log_path)?).into_owned())
    }

    fn command(&self, subcommand: &str) -> Command {
        let mut command = Command::new(self.program);
        command.arg(subcommand).env(CLASS_RUN_ENV_VAR, "1");
        command
    }
}
