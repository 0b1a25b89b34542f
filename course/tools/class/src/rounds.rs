//! Runs the tests that the ledger needs, one round at a time.
//!
//! A round gives each student's attempt at most one run of the grader. Another round follows if the
//! results call for an earlier attempt, or if the hidden tests have yet to run.

use crate::cli::Arguments;
use crate::grading::grades::{Grade, Status};
use crate::grading::test_results::{Stage, TestResults};
use crate::grading::test_runs::StoredTestResults;
use crate::grading::workers::{Grader, GradingJob, JobInput};
use crate::ledger::attempt::Attempt;
use crate::ledger::records::StudentRecord;
use crate::model::submission::file_name;
use crate::results::console::Console;
use crate::results::output::OutputWriter;
use crate::results::report::write_tables_and_report;
use anyhow::Result;
use handin::write_atomically;
use std::collections::{BTreeSet, HashMap};
use std::fs;
use std::path::PathBuf;
use std::time::{Duration, Instant};

/// An upload, and the folder in it that the instructor named.
#[derive(PartialEq, Eq, Hash)]
struct UploadKey {
    upload_id: usize,
    folder: Option<String>,
}

impl UploadKey {
    fn new(attempt: &Attempt) -> UploadKey {
        UploadKey {
            upload_id: attempt.upload_id,
            folder: attempt.submission.workspace_rule.folder.clone(),
        }
    }
}

/// The state of the testing during one run of `grade folder`.
pub struct TestRounds<'a> {
    arguments: &'a Arguments,
    grader: Grader<'a>,
    stored: &'a StoredTestResults,
    /// The results that last only for this run. Either the grader failed, or it rejected an upload
    /// without a solution, which takes no time.
    unstored: HashMap<UploadKey, TestResults>,
    /// The students who were tested in this run, but whose grade has not been printed yet.
    unannounced: BTreeSet<usize>,
    has_prepared: bool,
}

impl<'a> TestRounds<'a> {
    pub fn new(
        arguments: &'a Arguments,
        grader: Grader<'a>,
        stored: &'a StoredTestResults,
    ) -> TestRounds<'a> {
        TestRounds {
            arguments,
            grader,
            stored,
            unstored: HashMap::new(),
            unannounced: BTreeSet::new(),
            has_prepared: false,
        }
    }

    /// Returns the results for the student's attempt to test, or `None` if it needs a run.
    pub fn find_results(&self, record: &StudentRecord) -> Option<TestResults> {
        let attempt = record.attempt_to_test()?;
        let unstored = self.unstored.get(&UploadKey::new(attempt)).cloned();
        unstored.or_else(|| self.stored.read(attempt.solution()?))
    }

    /// Runs the next round, and updates the tables and the feedback after each result. Returns
    /// false if there was nothing to test.
    pub fn run_next(
        &mut self,
        output: &mut OutputWriter<'_>,
        console: &mut Console<'_>,
    ) -> Result<bool> {
        let jobs = self.plan_jobs(output)?;
        let is_tested_again =
            |student: &usize| jobs.iter().any(|job| job.students.contains(student));
        for &student in self.unannounced.iter().filter(|s| !is_tested_again(s)) {
            console.print_line(describe_result(&output.grade(student)))?;
        }
        self.unannounced.clear();
        if jobs.is_empty() {
            return Ok(false);
        }
        write_tables_and_report(output)?;
        if !self.has_prepared {
            console.print_line(
                "Building the lab's own crates, which takes a few minutes the first time...",
            )?;
            self.grader.prepare()?;
            self.has_prepared = true;
        }

        let records = &output.ledger.records;
        let started = Instant::now();
        let mut finished_count = 0;
        self.grader
            .run_all(&jobs, self.arguments.jobs, |job, log| {
                let solution = records[job.students[0]].solution_to_test();
                let unstored = self.stored.record_run(solution, &job.stages, log)?;
                let results = unstored.clone().or_else(|| self.stored.read(solution?));

                let mut lines = Vec::new();
                for &student in &job.students {
                    let record = &records[student];
                    let Some(attempt) = record.attempt_to_test() else {
                        continue;
                    };
                    if let Some(results) = &unstored {
                        self.unstored
                            .insert(UploadKey::new(attempt), results.clone());
                    }
                    output.test_results[student] = results.clone();
                    output.write_feedback(student)?;
                    let grade = output.grade(student);
                    if results.is_some()
                        && !record.needs_more_tests()
                        && grade.status != Status::Pending
                    {
                        lines.push(describe_result(&grade));
                    } else {
                        lines.push(describe_tested(record, attempt));
                        self.unannounced.insert(student);
                    }
                }
                write_tables_and_report(output)?;
                finished_count += 1;
                if finished_count < jobs.len() {
                    let estimate =
                        estimate_time_left(started.elapsed(), finished_count, jobs.len());
                    lines.push(format!(
                        "  {finished_count} of {} graded{estimate}",
                        jobs.len()
                    ));
                }
                console.print_lines(&lines)
            })?;
        Ok(true)
    }

    /// Returns the grader runs of the next round. Students with identical solutions share one job.
    /// A submission without a valid solution gets a job of its own, in which the grader says what
    /// is wrong with it.
    fn plan_jobs(&self, output: &OutputWriter<'_>) -> Result<Vec<GradingJob>> {
        let records = &output.ledger.records;
        let mut jobs: Vec<GradingJob> = Vec::new();
        for (student, record) in records.iter().enumerate() {
            let attempt = record.attempt_to_test();
            let Some(attempt) = attempt.filter(|_| output.test_results[student].is_none()) else {
                continue;
            };
            let solution = attempt.solution();
            let has_same_solution = |job: &&mut GradingJob| {
                solution.is_some() && records[job.students[0]].solution_to_test() == solution
            };
            if let Some(job) = jobs.iter_mut().find(has_same_solution) {
                job.students.push(student);
                continue;
            }
            let (stages, args) = match solution {
                Some(solution) => {
                    let stages = self.stored.next_stages(solution);
                    let args = self.args_for(&stages);
                    (stages, args)
                }
                None => {
                    let folder = attempt.submission.workspace_rule.folder.iter();
                    let args = folder.map(|name| format!("--solution-folder={name}"));
                    (Vec::new(), args.collect())
                }
            };
            let scratch_dir = output.results.sources_dir(&record.name);
            jobs.push(GradingJob {
                students: vec![student],
                input: prepare_input(attempt, scratch_dir)?,
                stages,
                args,
            });
        }
        let shard = self.arguments.share;
        jobs.retain(|job| shard.is_none_or(|shard| shard.contains(job.students[0])));
        Ok(jobs)
    }

    /// Returns the arguments that make the grader run only `stages`.
    fn args_for(&self, stages: &[Stage]) -> Vec<String> {
        let mut args = Vec::new();
        let names = self
            .stored
            .plan
            .stages
            .iter()
            .map(|stage| stage.name.as_str());
        let is_skipped = |name: &&str| stages.iter().all(|stage| stage.name != *name);
        let skipped: Vec<&str> = names.filter(is_skipped).collect();
        if !skipped.is_empty() {
            args.push(format!("--skip={}", skipped.join(",")));
        }
        // The instructor sees everything, and can decide later how much students see.
        if stages.iter().any(|stage| stage.is_hidden) {
            args.push("--hidden-feedback=full".to_string());
        }
        args
    }
}

/// Returns what the grader should read for `attempt`. The grader takes one path, so the loose files
/// or the commit of an upload without a solution are put in `scratch_dir`.
fn prepare_input(attempt: &Attempt, scratch_dir: PathBuf) -> Result<JobInput> {
    let upload = &attempt.submission;
    // Students with the same solution share the grader's output, so it must not describe an upload.
    if let Some(solution) = attempt.solution() {
        return Ok(JobInput::Solution(solution.clone()));
    }
    Ok(match (upload.commit_to_extract(), &upload.paths[..]) {
        (None, [path]) if !upload.is_missing() => JobInput::Path(path.clone()),
        (Some(commit), _) => {
            let path = scratch_dir.join("commit.tar");
            write_atomically(&path, commit.to_archive()?)?;
            JobInput::Path(path)
        }
        (None, paths) => {
            fs::create_dir_all(&scratch_dir)?;
            for path in paths.iter().filter(|path| path.is_file()) {
                fs::copy(path, scratch_dir.join(file_name(path)))?;
            }
            JobInput::Path(scratch_dir)
        }
    })
}

fn describe_tested(record: &StudentRecord, attempt: &Attempt) -> String {
    let line = format!("{}: tested {}", record.name, attempt.file);
    match attempt.contents().graded_folder() {
        Some(folder) => format!("{line} (the copy in {folder:?})"),
        None => line,
    }
}

fn describe_result(grade: &Grade) -> String {
    match grade.points {
        Some(points) => format!("{}: {points} points", grade.student),
        None => format!("{}: no score, {}", grade.student, grade.reason),
    }
}

/// Returns a phrase with the remaining time, or an empty string if it is too early to know.
fn estimate_time_left(elapsed: Duration, finished_count: usize, total: usize) -> String {
    let remaining = elapsed.mul_f64((total - finished_count) as f64 / finished_count as f64);
    match remaining.as_secs().div_ceil(60) {
        _ if elapsed < Duration::from_secs(60) => String::new(),
        minutes @ 0..100 => format!("; about {minutes} min left"),
        minutes => format!("; about {} h left", minutes.div_ceil(60)),
    }
}
