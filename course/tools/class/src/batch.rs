//! Grades a class from start to finish. The tables are up to date whenever the run is interrupted,
//! and the next run resumes from there.

use crate::cli::Arguments;
use crate::configuration::Configuration;
use crate::grading::grades::{Grade, GradingScheme, Status};
use crate::grading::shutdown::Shutdown;
use crate::grading::test_runs::StoredTestResults;
use crate::grading::workers::{Grader, GradingJob};
use crate::import::autolab_export::AutolabGradeExport;
use crate::import::grade_book::GradeBook;
use crate::import::matching::Class;
use crate::import::roster::Roster;
use crate::intake::{CollectedUploads, IntakeOptions};
use crate::ledger::corrections::{ClassData, CorrectionSemantics, Corrections};
use crate::ledger::corrections_table::{CORRECTIONS_FILE, CorrectionsTable};
use crate::ledger::journal::Journal;
use crate::ledger::question::Question;
use crate::ledger::records::Ledger;
use crate::ledger::view::{self, abbreviate_names};
use crate::model::submission::file_name;
use crate::results::autolab_import::AutolabImport;
use crate::results::console::{Console, format_changes};
use crate::results::folder::{
    LEDGER_FILE, MOODLE_FEEDBACK_FILE, REPORT_FILE, ResultsFolder, WORKBOOK_FILE,
};
use crate::results::grade_history::GradeHistory;
use crate::results::legacy_folder::LegacyLedger;
use crate::results::output::OutputWriter;
use crate::tables::writer::{spreadsheet_table, to_aligned_text, to_csv};
use anyhow::{Result, bail, ensure};
use grade::Options;
use grade::lab::Lab;
use handin::{Solution, write_atomically};
use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::time::{Duration, Instant};

/// Runs `grade folder`. `grader` is the program that grades one submission.
pub fn run(
    arguments: &Arguments,
    grader: &Path,
    console: &mut Console<'_>,
    shutdown: &Shutdown,
) -> Result<()> {
    let folder = &arguments.folder;
    let results = arguments.out.clone().map(|path| ResultsFolder { path });
    let journal = results.as_ref().map(ResultsFolder::read_journal);
    let mut journal = journal.transpose()?.unwrap_or_default();
    let Configuration {
        settings,
        grader_args,
        options,
    } = Configuration::load(arguments, results.as_ref(), &mut journal, console)?;
    let policy = settings.late_policy()?;
    let roster = settings.roster.as_deref().map(Roster::read).transpose()?;
    let to_grade_book = |roster| GradeBook::new(roster, settings.column.as_deref());
    let grade_book = roster.as_ref().map(to_grade_book).transpose()?;
    let scheme = GradingScheme::new(&options, &settings, grade_book.as_ref())?;

    let lab = options.part.lab();
    let excluded = arguments.out.iter().chain(&settings.roster);
    let intake = IntakeOptions {
        folder,
        excluded: excluded.cloned().collect(),
        roster: roster.as_ref(),
        zone: &policy.zone,
        lab,
        legacy_ledger: results.as_ref().and_then(LegacyLedger::read),
    };
    let CollectedUploads {
        class,
        found,
        roster_current_until_runs,
    } = intake.collect(&mut journal)?;
    let data = ClassData {
        class: &class,
        submissions: &found.submissions,
        claims: &class.match_submissions(&found.submissions),
        roster_current_until_runs: &roster_current_until_runs,
        folder,
        policy: &policy,
    };
    if let Some(results) = &results {
        let names: Vec<&str> = class.members.iter().map(|one| one.name.as_str()).collect();
        results.check_no_user_files_are_replaced(folder, &names)?;
    }
    shutdown.check()?;
    let table = update_corrections(arguments, results.as_ref(), &data, &mut journal)?;
    let ledger = build_ledger(&table, &data, grade_book.as_ref(), lab, &mut journal)?;
    let ledger_table = view::format_table(&ledger, &policy);
    console.print(&view::format_summary(&ledger, &found, folder, &policy))?;
    if let Some(results) = &results {
        results.save_settings(&settings)?;
        results.save_journal(&journal)?;
        results.write_output(LEDGER_FILE, to_csv(&spreadsheet_table(&ledger_table))?)?;
    }
    if arguments.list {
        if let Some(scale_advice) = grade_book
            .as_ref()
            .and_then(|book| scheme.describe_scale_mismatch(book))
        {
            console.print_line(scale_advice)?;
        }
        console.print(&format!("\n{}", to_aligned_text(&ledger_table)))?;
    }
    console.print(&view::format_questions(&ledger))?;
    let Some(results) = results.as_ref().filter(|_| !arguments.list) else {
        let edits = results.iter().flat_map(ResultsFolder::list_discarded_edits);
        return console.print(&view::format_notices(&ledger, edits.collect()));
    };

    let solutions = read_solutions(&ledger, lab)?;
    let regraded = find_students_to_regrade(&arguments.again, &class, &ledger)?;
    let history = results.read_history();
    let runs = results.open_stored_results(&grader_args, &options, &solutions)?;
    if let Some(cause) = &runs.invalidation_reason {
        console.print_line(format!(
            "The stored test results do not apply, because {cause}."
        ))?;
    }
    for solution in regraded.iter().filter_map(|&i| solutions[i].as_ref()) {
        runs.discard(solution)?;
    }
    console.print_lines(&describe_untrusted_results(&runs, &ledger, &solutions))?;
    let read_log = |solution: &Option<Solution>| runs.read_log(solution.as_ref()?);
    let autolab_export = roster.as_ref().and_then(AutolabGradeExport::from_roster);
    let mut output = OutputWriter {
        results,
        ledger: &ledger,
        grade_book: grade_book.as_ref(),
        autolab: AutolabImport::new(&data, autolab_export, &options)?,
        scheme: &scheme,
        policy: &policy,
        assignment: format!("Lab {}", options.part),
        solutions: &solutions,
        logs: solutions.iter().map(read_log).collect(),
    };
    let grader = Grader {
        program: grader,
        args: add_seed_and_cache_args(grader_args, &options, runs.first_seed)?,
        work_dir: options.work.as_deref(),
        shutdown,
    };
    run_tests(arguments, &grader, &runs, &mut output, console)?;
    print_final_report(arguments, &output, history.as_ref(), console)
}

/// Reads `corrections.csv`, and appends a line for each file that `--is FILE=STUDENT` assigns. The
/// file is saved only if the new lines are valid.
fn update_corrections(
    arguments: &Arguments,
    results: Option<&ResultsFolder>,
    data: &ClassData<'_>,
    journal: &mut Journal,
) -> Result<CorrectionsTable> {
    let mut table = CorrectionsTable::parse(b"")?;
    let mut legacy_assignments = Vec::new();
    if let Some(results) = results {
        table = results.read_corrections()?;
        legacy_assignments = results.read_legacy_assignments(&arguments.folder)?;
        table.add_assignments(&legacy_assignments)?;
        let is_legacy = results.is_legacy_without_journal() || table.has_legacy_header();
        // If an earlier release left a ledger, the instructor wrote the lines while looking at that
        // ledger. They therefore count as lines that the previous run saw.
        let run = journal.run - u32::from(LegacyLedger::read(results).is_some());
        journal.record_correction_lines(table.keys(), run, is_legacy);
        Corrections::resolve(&table, data, journal, CorrectionSemantics::Current)?;
    }
    if !arguments.is.is_empty() {
        table.add_assignments(&arguments.is)?;
        journal.record_correction_lines(table.keys(), journal.run, false);
        if let Err(error) =
            Corrections::resolve(&table, data, journal, CorrectionSemantics::Current)
        {
            bail!("--is: {}", error.root_cause());
        }
    }
    let has_new_lines = !arguments.is.is_empty() || !legacy_assignments.is_empty();
    if let Some(results) = results
        && (has_new_lines || !results.path.join(CORRECTIONS_FILE).exists())
    {
        results.save_corrections(&table)?;
    }
    Ok(table)
}

/// Builds the ledger from the uploads and the instructor's corrections.
///
/// Earlier releases interpreted some corrections differently. If that difference changes which of a
/// student's uploads is graded, the ledger asks the instructor to choose.
fn build_ledger(
    table: &CorrectionsTable,
    data: &ClassData<'_>,
    grade_book: Option<&GradeBook<'_>>,
    lab: Lab,
    journal: &mut Journal,
) -> Result<Ledger> {
    let has_legacy_lines = journal.lines.values().any(|line| line.is_legacy);
    let mut build = |semantics| -> Result<Ledger> {
        let corrections = Corrections::resolve(table, data, journal, semantics)?;
        Ok(Ledger::build(data, &corrections, grade_book, lab, journal))
    };
    let mut ledger = build(CorrectionSemantics::Current)?;
    if has_legacy_lines {
        ledger.ask_if_legacy_choice_differs(&build(CorrectionSemantics::Legacy)?);
    }
    let asks_what_counts = |(_, question): &(&str, &Question)| question.column == Some("counts");
    if table.column("counts").is_none() && ledger.questions().iter().any(asks_what_counts) {
        let notice = format!("{CORRECTIONS_FILE}: add the column \"counts\" to its header.");
        ledger.notices.push(notice);
    }
    Ok(ledger)
}

/// Reads each student's solution. Fails if most submissions are for the other lab, because they
/// would all get zero points.
fn read_solutions(ledger: &Ledger, lab: Lab) -> Result<Vec<Option<Solution>>> {
    let mut solutions = Vec::new();
    let mut other_lab_count = 0;
    for record in &ledger.records {
        let read = |lab| record.graded_attempt()?.submission.read_solution(lab);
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
        found.retain(|&student| ledger.records[student].graded_attempt().is_some());
        ensure!(
            !found.is_empty(),
            "--again {name}: no student with this name has a submission that counts"
        );
        students.extend(found);
    }
    Ok(students)
}

/// Returns a message that names the students whose stored scores cannot be trusted, and who are
/// therefore graded again. It is empty if there are no such students.
fn describe_untrusted_results(
    runs: &StoredTestResults,
    ledger: &Ledger,
    solutions: &[Option<Solution>],
) -> Vec<String> {
    let mut names = Vec::new();
    for (record, solution) in ledger.records.iter().zip(solutions) {
        if solution
            .as_ref()
            .is_some_and(|one| runs.has_only_untrusted_log(one))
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
            abbreviate_names(&names)
        ),
    ]
}

fn add_seed_and_cache_args(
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

/// Runs the tests on each student's chosen submission, unless its result is already stored. The
/// tables and the feedback are updated after each result.
fn run_tests(
    arguments: &Arguments,
    grader: &Grader<'_>,
    runs: &StoredTestResults,
    output: &mut OutputWriter<'_>,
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
            lines.push(describe_result(&output.grade(student)));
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

/// Returns the grader runs that are still needed. Students with identical solutions share one job.
/// A submission without a valid solution gets a job of its own, in which the grader says what is
/// wrong with it.
fn plan_jobs(output: &OutputWriter<'_>) -> Result<Vec<GradingJob>> {
    let mut jobs: Vec<GradingJob> = Vec::new();
    for (student, record) in output.ledger.records.iter().enumerate() {
        let Some(attempt) = record
            .graded_attempt()
            .filter(|_| output.logs[student].is_none())
        else {
            continue;
        };
        let solution = output.solutions[student].as_ref();
        let has_same_solution = |job: &&mut GradingJob| {
            solution.is_some() && output.solutions[job.students[0]].as_ref() == solution
        };
        if let Some(job) = jobs.iter_mut().find(has_same_solution) {
            job.students.push(student);
            continue;
        }
        // The grader takes one path, so loose files and commits need a folder of their own.
        let paths = &attempt.submission.paths;
        let commit = attempt.submission.commit_to_extract();
        let mut input = output.results.sources_dir(&record.name);
        match (commit, &paths[..]) {
            (None, [path]) => input = path.clone(),
            _ if solution.is_some() => {}
            (Some(commit), _) => {
                input.push("commit.tar");
                write_atomically(&input, commit.to_archive()?)?;
            }
            (None, _) => {
                fs::create_dir_all(&input)?;
                for path in paths.iter().filter(|path| path.is_file()) {
                    fs::copy(path, input.join(file_name(path)))?;
                }
            }
        }
        jobs.push(GradingJob {
            students: vec![student],
            input,
        });
    }
    Ok(jobs)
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

/// Prints the class report and the grades that changed since the last run. Fails if the grader
/// failed on a submission, or if the instructor still has to answer a question.
fn print_final_report(
    arguments: &Arguments,
    output: &OutputWriter<'_>,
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
            lines.extend(format_changes("grades", history.changes(&grades)));
        }
    }
    console.print_lines(&lines)?;
    // If the changes could not be printed, the next run lists them again.
    if arguments.share.is_none() {
        GradeHistory::save(results, &grades)?;
    }
    console.print(&view::format_questions(output.ledger))?;
    let edits = output.results.list_discarded_edits();
    console.print(&view::format_notices(output.ledger, edits))?;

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
