//! Grades a class from start to finish. The tables are up to date whenever the run is interrupted,
//! and the next run resumes from there.

use crate::autolab_export::GradeExport;
use crate::autolab_import::AutolabImport;
use crate::cli::Arguments;
use crate::console::Console;
use crate::corrections::{CORRECTIONS_FILE, Corrections, CorrectionsTable, Subjects};
use crate::discover::find_submissions;
use crate::grade_book::GradeBook;
use crate::grade_history::GradeHistory;
use crate::grades::{Grade, Scheme, Status};
use crate::ledger::Ledger;
use crate::ledger_view::{self, abbreviate};
use crate::matching::Class;
use crate::output::Output;
use crate::results_folder::{
    LEDGER_FILE, MOODLE_FEEDBACK_FILE, REPORT_FILE, ResultsFolder, WORKBOOK_FILE,
};
use crate::roster::Roster;
use crate::settings::Settings;
use crate::shutdown::Shutdown;
use crate::submission::file_name;
use crate::table_writer::{spreadsheet_table, to_aligned_text, to_csv};
use crate::test_runs::TestRuns;
use crate::workers::{Grader, Job};
use anyhow::{Result, bail, ensure};
use clap::Parser;
use grade::Options;
use grade::lab::Lab;
use handin::Solution;
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use std::{fs, iter};

/// Runs `grade folder`. `grader` is the program that grades one submission.
pub fn run(
    arguments: &Arguments,
    grader: &Path,
    console: &mut Console<'_>,
    shutdown: &Shutdown,
) -> Result<()> {
    let folder = &arguments.folder;
    let results = arguments.out.clone().map(|path| ResultsFolder { path });
    let Configuration {
        settings,
        grader_args,
        options,
    } = Configuration::load(arguments, results.as_ref(), console)?;
    let policy = settings.late_policy()?;
    let roster = settings.roster.as_deref().map(Roster::read).transpose()?;
    let to_grade_book = |roster| GradeBook::new(roster, settings.column.as_deref());
    let grade_book = roster.as_ref().map(to_grade_book).transpose()?;
    let scheme = Scheme::new(&options, &settings, grade_book.as_ref())?;

    let excluded: Vec<PathBuf> = arguments
        .out
        .iter()
        .chain(&settings.roster)
        .cloned()
        .collect();
    let mut found = find_submissions(folder, &excluded, roster.as_ref(), &policy.zone)?;
    ensure!(
        !found.submissions.is_empty(),
        "{} contains no submissions. Each one must be an archive or a folder.",
        folder.display()
    );
    let autolab_export = roster.as_ref().and_then(GradeExport::from_roster);
    if let Some(export) = autolab_export {
        export.add_times(&mut found.submissions);
    }
    let class = Class::new(roster.as_ref(), &found.submissions);
    let subjects = Subjects {
        class: &class,
        submissions: &found.submissions,
        folder,
        policy: &policy,
    };
    if let Some(results) = &results {
        let names: Vec<&str> = class.members.iter().map(|one| one.name.as_str()).collect();
        results.protect_users_files(folder, &names)?;
    }
    shutdown.check()?;
    let corrections = update_corrections(arguments, results.as_ref(), &subjects)?;
    let lab = options.part.lab();
    let ledger = Ledger::build(&subjects, &corrections, grade_book.as_ref(), lab);
    let ledger_table = ledger_view::table(&ledger, &policy);
    console.print(&ledger_view::summary(&ledger, &found, folder, &policy))?;
    if let Some(results) = &results {
        results.save_settings(&settings)?;
        results.write(LEDGER_FILE, to_csv(&spreadsheet_table(&ledger_table))?)?;
    }
    if arguments.list {
        if let Some(advice) = grade_book.as_ref().and_then(|book| scheme.advice(book)) {
            console.print_line(advice)?;
        }
        console.print(&format!("\n{}", to_aligned_text(&ledger_table)))?;
    }
    console.print(&ledger_view::questions(&ledger))?;
    let Some(results) = results.filter(|_| !arguments.list) else {
        return Ok(());
    };

    let solutions = read_solutions(&ledger, lab)?;
    let regraded = find_students_to_regrade(&arguments.again, &class, &ledger)?;
    let history = results.read_history();
    let runs = results.open_test_runs(&grader_args, &options, &solutions)?;
    if let Some(cause) = &runs.invalidated_by {
        console.print_line(format!(
            "The stored test results do not apply, because {cause}."
        ))?;
    }
    for solution in regraded.iter().filter_map(|&i| solutions[i].as_ref()) {
        runs.discard(solution)?;
    }
    console.print_lines(&describe_doubtful_results(&runs, &ledger, &solutions))?;
    let read_log = |solution: &Option<Solution>| runs.read_log(solution.as_ref()?);
    let mut output = Output {
        results: &results,
        ledger: &ledger,
        grade_book: grade_book.as_ref(),
        autolab: AutolabImport::new(&subjects, autolab_export, &options)?,
        scheme: &scheme,
        assignment: format!("Lab {}", options.part),
        solutions: &solutions,
        logs: solutions.iter().map(read_log).collect(),
    };
    let grader = Grader {
        program: grader,
        args: add_seed_and_cache(grader_args, &options, runs.first_seed)?,
        work_dir: options.work.as_deref(),
        shutdown,
    };
    run_tests(arguments, &grader, &runs, &mut output, console)?;
    finish(arguments, &output, history.as_ref(), console)
}

/// The options for this run, from the command line and from the results folder.
struct Configuration {
    settings: Settings,
    /// The options after `--`.
    grader_args: Vec<OsString>,
    options: Options,
}

impl Configuration {
    /// Combines the command line with the remembered options, and prints the result.
    fn load(
        arguments: &Arguments,
        results: Option<&ResultsFolder>,
        console: &mut Console<'_>,
    ) -> Result<Configuration> {
        let mut previous = None;
        let mut grader_args = arguments.options.clone();
        let mut lines = Vec::new();
        if let Some(results) = results {
            previous = results.read_settings()?;
            if grader_args.is_empty() {
                grader_args = results.read_grader_args()?;
            }
            if results.is_from_earlier_release() {
                lines.push("An earlier release wrote these results and stored no settings.".into());
                lines.push("Pass --due, --late-rule, --out-of and --column once more.".into());
            }
        }
        let settings = previous.clone().unwrap_or_default().updated(arguments)?;
        let options = Options::parse_from(iter::once(&OsString::new()).chain(&grader_args));
        options.validate()?;
        options.validate_platform()?;

        let args: Vec<_> = grader_args.iter().map(|a| a.to_string_lossy()).collect();
        let description = format!("{} -- {}", settings.describe(), args.join(" "));
        let description = description.trim_end_matches("-- ").trim();
        if !description.is_empty() {
            lines.push(format!("Settings: {description}"));
        }
        if let Some(previous) = &previous {
            lines.extend(list_changes("settings", settings.changes_since(previous)));
        }
        console.print_lines(&lines)?;
        Ok(Configuration {
            settings,
            grader_args,
            options,
        })
    }
}

/// Reads the corrections, and adds the values of `--is`. It saves them only if they are valid.
fn update_corrections(
    arguments: &Arguments,
    results: Option<&ResultsFolder>,
    subjects: &Subjects<'_>,
) -> Result<Corrections> {
    let Some(results) = results else {
        let mut table = CorrectionsTable::parse(b"")?;
        table.add_assignments(&arguments.is)?;
        return table.resolve(subjects);
    };
    let mut table = results.read_corrections()?;
    let legacy_assignments = results.read_legacy_assignments(&arguments.folder)?;
    table.add_assignments(&legacy_assignments)?;
    table.resolve(subjects)?;
    table.add_assignments(&arguments.is)?;
    let corrections = match table.resolve(subjects) {
        Ok(corrections) => corrections,
        Err(error) => bail!("--is: {}", error.root_cause()),
    };
    let has_new_lines = !arguments.is.is_empty() || !legacy_assignments.is_empty();
    if has_new_lines || !results.path.join(CORRECTIONS_FILE).exists() {
        results.save_corrections(&table)?;
    }
    Ok(corrections)
}

/// Reads each student's solution. Fails if most submissions are for the other lab, because they
/// would all get zero points.
fn read_solutions(ledger: &Ledger, lab: Lab) -> Result<Vec<Option<Solution>>> {
    let mut solutions = Vec::new();
    let mut other_lab_count = 0;
    for record in &ledger.records {
        let read = |lab| record.counted()?.submission.read_solution(lab);
        let solution = read(lab);
        if solution.is_none() && read(lab.other()).is_some() {
            other_lab_count += 1;
        }
        solutions.push(solution);
    }
    ensure!(
        other_lab_count <= solutions.iter().flatten().count(),
        "Most submissions are for Lab {}, but Lab {} is being graded. Choose the part with \
         `-- --part ...`.",
        lab.other().number(),
        lab.number()
    );
    Ok(solutions)
}

fn find_students_to_regrade(
    names: &[String],
    class: &Class<'_>,
    ledger: &Ledger,
) -> Result<Vec<usize>> {
    let mut students = Vec::new();
    for name in names {
        let mut found = class.find(name);
        found.retain(|&student| ledger.records[student].counted().is_some());
        ensure!(
            !found.is_empty(),
            "--again {name}: no student with this name has a submission that counts"
        );
        students.extend(found);
    }
    Ok(students)
}

/// Lists the students whose stored results are not reused, although they have scores.
fn describe_doubtful_results(
    runs: &TestRuns,
    ledger: &Ledger,
    solutions: &[Option<Solution>],
) -> Vec<String> {
    let mut names = Vec::new();
    for (record, solution) in ledger.records.iter().zip(solutions) {
        if solution
            .as_ref()
            .is_some_and(|one| runs.has_doubtful_log(one))
        {
            names.push(record.name.clone());
        }
    }
    if names.is_empty() {
        return Vec::new();
    }
    vec![
        "An earlier release stored results that a failure of the machine may have affected.".into(),
        format!(
            "  To be graded again ({}): {}",
            names.len(),
            abbreviate(&names)
        ),
    ]
}

fn add_seed_and_cache(
    mut args: Vec<OsString>,
    options: &Options,
    first_seed: u64,
) -> Result<Vec<OsString>> {
    let cache = match &options.cache {
        Some(cache) => cache.clone(),
        None => options.workspace.canonicalize()?.join("target/grade-cache"),
    };
    args.extend(["--first-seed".into(), first_seed.to_string().into()]);
    args.extend(["--cache".into(), cache.into()]);
    Ok(args)
}

/// Tests every submission that counts and has no stored result, and updates the output after each.
fn run_tests(
    arguments: &Arguments,
    grader: &Grader<'_>,
    runs: &TestRuns,
    output: &mut Output<'_>,
    console: &mut Console<'_>,
) -> Result<()> {
    output.results.remove(MOODLE_FEEDBACK_FILE)?;
    for (student, record) in output.ledger.records.iter().enumerate() {
        output.write_feedback(student)?;
        let solution = output.solutions[student].as_ref();
        output.results.save_sources(&record.name, solution)?;
    }
    output.write_tables()?;
    let reused_count = output.logs.iter().flatten().count();
    if reused_count > 0 {
        console.print_line(format!("Students with stored test results: {reused_count}"))?;
    }

    let mut jobs = plan_jobs(output)?;
    jobs.retain(|job| arguments.share.is_none_or(|s| s.contains(job.students[0])));
    if jobs.is_empty() {
        return Ok(());
    }
    console
        .print_line("Building the lab's own crates, which takes a few minutes the first time...")?;
    grader.prepare()?;
    let started = Instant::now();
    let mut finished_count = 0;
    grader.run_all(&jobs, arguments.jobs, |job, log| {
        // Rejecting a submission without a solution takes no time, so that result is not stored.
        if let Some(solution) = &output.solutions[job.students[0]] {
            runs.save_log(solution, &log)?;
        }
        let mut lines = Vec::new();
        for &student in &job.students {
            output.logs[student] = Some(log.clone());
            output.write_feedback(student)?;
            lines.push(progress(&output.grade(student)));
        }
        output.write_tables()?;
        finished_count += 1;
        if finished_count < jobs.len() {
            let estimate = estimate_time_left(started.elapsed(), finished_count, jobs.len());
            lines.push(format!(
                "  {finished_count} of {} graded{estimate}",
                jobs.len()
            ));
        }
        console.print_lines(&lines)
    })
}

/// Returns one job for each distinct solution that needs testing, and for each rejected submission.
fn plan_jobs(output: &Output<'_>) -> Result<Vec<Job>> {
    let mut jobs: Vec<Job> = Vec::new();
    for (student, record) in output.ledger.records.iter().enumerate() {
        let Some(attempt) = record.counted().filter(|_| output.logs[student].is_none()) else {
            continue;
        };
        let solution = output.solutions[student].as_ref();
        let has_same_solution = |job: &&mut Job| {
            solution.is_some() && output.solutions[job.students[0]].as_ref() == solution
        };
        if let Some(job) = jobs.iter_mut().find(has_same_solution) {
            job.students.push(student);
            continue;
        }
        // The grader takes one path, so loose files have to be in a folder of their own.
        let paths = &attempt.submission.paths;
        let input = match &paths[..] {
            [path] => path.clone(),
            _ => output.results.sources_dir(&record.name),
        };
        if paths.len() > 1 && solution.is_none() {
            fs::create_dir_all(&input)?;
            for path in paths.iter().filter(|path| path.is_file()) {
                fs::copy(path, input.join(file_name(path)))?;
            }
        }
        jobs.push(Job {
            students: vec![student],
            input,
        });
    }
    Ok(jobs)
}

fn progress(grade: &Grade) -> String {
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

/// Prints the report and the changes. Fails if any grade is missing for a reason that the
/// instructor has to fix.
fn finish(
    arguments: &Arguments,
    output: &Output<'_>,
    history: Option<&GradeHistory>,
    console: &mut Console<'_>,
) -> Result<()> {
    let results = &output.results.path;
    let grades = output.grades();
    console.print(&format!("\n{}\n", output.write_tables()?.to_text()))?;
    let mut lines = Vec::new();
    for (label, name) in [
        ("Ledger", LEDGER_FILE),
        ("Scores", WORKBOOK_FILE),
        ("Report", REPORT_FILE),
    ] {
        lines.push(format!("{label}: {}", results.join(name).display()));
    }
    lines.extend(output.describe_grade_book());
    lines.extend(output.describe_autolab_import());
    if arguments.share.is_none() {
        lines.extend(output.write_moodle_feedback()?);
        if let Some(history) = history {
            lines.extend(list_changes("grades", history.changes(&grades)));
        }
    }
    console.print_lines(&lines)?;
    // If the changes could not be printed, the next run lists them again.
    if arguments.share.is_none() {
        GradeHistory::save(results, &grades)?;
    }
    console.print(&ledger_view::questions(output.ledger))?;

    let has_failed = |grade: &&Grade| grade.status == Status::GraderFailed;
    let failure_count = grades.iter().filter(has_failed).count();
    ensure!(
        failure_count == 0,
        "The grader failed on {failure_count} of the submissions. Fix the cause, and run it again."
    );
    let question_count = output.ledger.questions().len();
    ensure!(
        question_count == 0,
        "The grades are incomplete. Corrections needed in {}: {question_count}",
        results.join(CORRECTIONS_FILE).display()
    );
    Ok(())
}

/// Adds a heading to the `changes` of the settings or the grades.
fn list_changes(subject: &str, changes: Vec<String>) -> Vec<String> {
    if changes.is_empty() {
        return vec![format!("No {subject} changed since the last run.")];
    }
    let heading = format!("These {subject} changed since the last run:");
    let indented = changes.into_iter().map(|line| format!("  {line}"));
    iter::once(heading).chain(indented).collect()
}
