//! Grades a class from start to finish. The tables are up to date whenever the run is interrupted,
//! and the next run resumes from there.

use crate::cli::Arguments;
use crate::configuration::{Configuration, StoredSettings};
use crate::grading::given_grades::{ClassRules, GivenGrades};
use crate::grading::grades::{Grade, GradingScheme, HANDOUT_REQUEST, Status};
use crate::grading::inquiry::{Inquiry, OpenQuestions};
use crate::grading::question::{format_questions, wrap_sentence};
use crate::grading::review::Reviewer;
use crate::grading::shutdown::Shutdown;
use crate::grading::similarity::describe_resemblance;
use crate::grading::test_runs::StoredTestResults;
use crate::grading::workers::Grader;
use crate::import::autolab_export::{AutolabGradeExport, remove_submissions_created_by_import};
use crate::import::discover::SearchOptions;
use crate::import::grade_book::GradeBook;
use crate::import::matching::Class;
use crate::import::roster::Roster;
use crate::intake::{CollectedUploads, collect_uploads};
use crate::ledger::attempt::Decision;
use crate::ledger::attempt_rule::{AttemptRule, TestSummary};
use crate::ledger::choice::ChoiceOptions;
use crate::ledger::corrections::{ClassData, CorrectionSemantics, Corrections};
use crate::ledger::corrections_table::{CORRECTIONS_FILE, CorrectionsTable, NewLine};
use crate::ledger::journal::{Contradiction, Journal};
use crate::ledger::records::{Ledger, StudentRecord};
use crate::ledger::snapshots::Snapshots;
use crate::ledger::view;
use crate::model::lateness::{LatePolicy, LateRule};
use crate::model::stable_hash::derive_first_seed;
use crate::model::submission::{LazyContents, Submission};
use crate::results::autolab_import::{AutolabCheck, AutolabImport};
use crate::results::console::Console;
use crate::results::folder::{
    AUTOLAB_FILE, GRADE_BOOK_FILE, LEDGER_FILE, MOODLE_FEEDBACK_FILE, REPORT_FILE, RUBRIC_FILE,
    ResultsFolder, WORKBOOK_FILE,
};
use crate::results::grade_history;
use crate::results::kept_uploads;
use crate::results::legacy_folder::LegacyLedger;
use crate::results::moodle_feedback;
use crate::results::output::OutputWriter;
use crate::results::report::write_tables_and_report;
use crate::rounds::TestRounds;
use crate::tables::writer::{spreadsheet_table, to_aligned_text, to_csv};
use anyhow::{Result, bail, ensure};
use grade::Options;
use grade::lab::Lab;
use handin::Solution;
use std::collections::{BTreeMap, HashMap};
use std::ffi::OsString;
use std::path::Path;

/// What a run needs to build the ledger and to grade.
struct ClassRun<'a> {
    arguments: &'a Arguments,
    configuration: &'a Configuration,
    data: &'a ClassData<'a>,
    corrections: CorrectionsTable,
    scheme: &'a GradingScheme,
}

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
    let remembered = StoredSettings::read(results.as_ref(), arguments, journal.listed_part.take())?;
    let configuration = Configuration::resolve(arguments, results.as_ref(), &remembered, console)?;
    let Configuration {
        settings, options, ..
    } = &configuration;
    console.print_lines(&remembered.describe_changes(settings))?;
    remembered.record_changes(settings, arguments, &mut journal)?;
    let mut policy = settings.late_policy()?;
    let mut roster = settings.roster.as_deref().map(Roster::read).transpose()?;
    if let (Some(roster), Some(deadline)) = (&mut roster, &policy.deadline) {
        let imported = &journal.imported_without_submission;
        remove_submissions_created_by_import(roster, imported, deadline);
    }
    let title = assignment_title(options);
    let to_grade_book = |roster| GradeBook::new(roster, settings.column.as_deref(), &title);
    let grade_book = roster.as_ref().map(to_grade_book).transpose()?;

    let lab = options.part.lab();
    let excluded = arguments.out.iter().chain(&settings.roster);
    let search = SearchOptions {
        folder,
        excluded: excluded.cloned().collect(),
        roster: roster.as_ref(),
        zone: &policy.zone,
        lab,
        workspace_rule: options.workspace_rule(),
        known_systems: journal.system_names(),
    };
    let legacy_ledger = results.as_ref().and_then(LegacyLedger::read);
    let CollectedUploads {
        class,
        mut found,
        roster_current_until_runs,
    } = collect_uploads(&search, legacy_ledger, &mut journal)?;
    if roster
        .as_ref()
        .and_then(AutolabGradeExport::from_roster)
        .is_some()
    {
        policy.rule = LateRule::LeftToAutolab;
    } else if settings.late_rule.is_none()
        && policy.deadline.is_none()
        && !has_late_marks(&found.submissions, roster.as_ref())
    {
        policy.rule = LateRule::WithoutDeadline;
    }
    let scheme = GradingScheme::new(options, settings, grade_book.as_ref(), policy.clone())?;
    if let Some(results) = &results {
        let names: Vec<&str> = class.members.iter().map(|one| one.name.as_str()).collect();
        results.check_no_user_files_are_replaced(folder, &names)?;
        kept_uploads::restore(results, &mut found.submissions, lab);
    }
    let contents = found.submissions.iter().map(|_| LazyContents::default());
    let contents = Vec::from_iter(contents);
    let claims = class.match_submissions(&found.submissions);
    let data = ClassData {
        class: &class,
        grade_book: grade_book.as_ref(),
        submissions: &found.submissions,
        contents: &contents,
        claims: &claims,
        snapshots: &Snapshots::find(&found.submissions, &contents, &claims, lab),
        roster_current_until_runs: &roster_current_until_runs,
        folder,
        lab,
        policy: &policy,
    };
    shutdown.check()?;
    let run = ClassRun {
        arguments,
        configuration: &configuration,
        data: &data,
        corrections: update_corrections(arguments, results.as_ref(), &data, &mut journal)?,
        scheme: &scheme,
    };
    let stored = results.as_ref().zip(configuration.first_seed());
    let stored = stored.map(|(results, seed)| run.open_stored_results(results, seed));
    let stored = stored.transpose()?;
    let ledger = run.build_ledger(stored.as_ref(), &mut journal)?;
    console.print(&view::format_summary(&ledger, &found, folder, &policy))?;
    if let Some(results) = &results {
        results.save_settings(settings)?;
        results.save_journal(&journal)?;
        kept_uploads::save(results, data.submissions, data.contents, lab)?;
        run.write_ledger(results, &ledger)?;
    }
    if arguments.list {
        let describe_scale = |book| scheme.describe_scale_mismatch(book);
        if let Some(scale_advice) = grade_book.as_ref().and_then(describe_scale) {
            console.print_line(scale_advice)?;
        }
        let table = view::format_table(&ledger, &policy);
        console.print(&format!("\n{}", to_aligned_text(&table)))?;
        console.print(&view::format_doubts(&ledger))?;
    }
    let Some(results) = results.as_ref().filter(|_| !arguments.list) else {
        let edits = results.iter().flat_map(ResultsFolder::list_discarded_edits);
        return console.print(&view::format_notices(&ledger, edits.collect()));
    };

    let solutions = Vec::from_iter(ledger.records.iter().map(StudentRecord::solution_to_test));
    check_most_are_for_lab(&ledger, lab)?;
    let regraded = find_students_to_regrade(&arguments.again, &class, &ledger)?;
    // Machines that each grade a shard of the class must agree on the seed.
    let first_seed = configuration.first_seed();
    let first_seed = first_seed.unwrap_or_else(|| derive_first_seed(&solutions));
    let setup = &configuration.setup;
    setup.save(results, &settings.grader.to_words(), first_seed)?;
    let stored = match stored {
        Some(stored) => stored,
        None => run.open_stored_results(results, first_seed)?,
    };
    for solution in regraded.iter().filter_map(|&i| solutions[i]) {
        stored.discard(solution)?;
    }
    let grader = Grader {
        program: grader,
        args: complete_grader_args(&configuration, results, &stored, first_seed)?,
        work_dir: options.work.as_deref(),
        shutdown,
    };
    run.grade(results, &stored, grader, &mut journal, console)
}

impl<'a> ClassRun<'a> {
    fn open_stored_results(
        &self,
        results: &ResultsFolder,
        first_seed: u64,
    ) -> Result<StoredTestResults> {
        let Configuration { options, setup, .. } = self.configuration;
        setup.open_stored_results(results, options, first_seed, self.arguments.retest)
    }

    fn build_ledger(
        &self,
        stored: Option<&StoredTestResults>,
        journal: &mut Journal,
    ) -> Result<Ledger> {
        let students = Vec::from_iter(0..self.data.class.members.len());
        self.build_ledger_for(&students, &self.corrections, stored, journal)
    }

    /// Builds the ledger of some `students` from the uploads, the `table` and the `stored` results.
    ///
    /// Earlier releases interpreted some corrections differently. If that difference changes which
    /// of a student's uploads is graded, the ledger asks the instructor to choose.
    fn build_ledger_for(
        &self,
        students: &[usize],
        table: &CorrectionsTable,
        stored: Option<&StoredTestResults>,
        journal: &mut Journal,
    ) -> Result<Ledger> {
        let find_results =
            |solution: &Solution| Some(TestSummary::new(&stored?.read(solution)?.scores?));
        let earlier_policies = self.list_earlier_policies(journal);
        let resolve = |semantics| Corrections::resolve(table, self.data, journal, semantics);
        let corrections = resolve(CorrectionSemantics::Current)?;
        let has_legacy_lines = journal.lines.values().any(|line| line.is_legacy);
        let legacy_corrections = has_legacy_lines.then(|| resolve(CorrectionSemantics::Legacy));
        let mut build = |corrections: &Corrections, policy, earlier_choices: &[usize]| {
            let data = ClassData {
                policy,
                ..*self.data
            };
            let options = ChoiceOptions {
                rule: self.configuration.settings.attempt,
                max_points: self.scheme.points_with_extra_credit,
                find_results: &find_results,
                earlier_choices,
            };
            Ledger::build(students, &data, corrections, options, journal)
        };

        let mut earlier_choices = Vec::new();
        for policy in &earlier_policies {
            for record in build(&corrections, policy, &[]).records {
                let graded = record.graded_attempt();
                if graded.is_some_and(|attempt| attempt.decision == Decision::Counts) {
                    let attempts = graded.into_iter().chain(record.attempt_to_test());
                    earlier_choices.extend(attempts.map(|attempt| attempt.upload_id));
                }
            }
        }
        let mut ledger = build(&corrections, self.data.policy, &earlier_choices);
        if let Some(corrections) = legacy_corrections {
            let legacy = build(&corrections?, self.data.policy, &earlier_choices);
            ledger.ask_if_legacy_choice_differs(&legacy);
        }
        Ok(ledger)
    }

    /// Returns the policies with which the class was graded before it got more time. Only a rule
    /// that lets a later upload lower a grade needs them.
    fn list_earlier_policies(&self, journal: &Journal) -> Vec<LatePolicy> {
        if matches!(
            self.configuration.settings.attempt,
            None | Some(AttemptRule::Best)
        ) {
            return Vec::new();
        }
        let policy = self.data.policy;
        let all_limits = journal.graded_time_limits.iter().copied();
        all_limits
            .filter(|&limits| policy.time_limits().allows_more_than(limits))
            .map(|limits| policy.with_time_limits(limits))
            .collect()
    }

    fn write_ledger(&self, results: &ResultsFolder, ledger: &Ledger) -> Result<()> {
        let table = view::format_table(ledger, self.data.policy);
        results.write_output(LEDGER_FILE, to_csv(&spreadsheet_table(&table))?)
    }

    fn read_given_grades(
        &self,
        results: &ResultsFolder,
        journal: &Journal,
    ) -> Result<GivenGrades<'a>> {
        let mut students = results.read_given_grades()?;
        if let Some(roster) = self.data.class.roster {
            students = journal.update_names(students, roster);
        }
        Ok(GivenGrades {
            students,
            rules: ClassRules {
                revision: journal.rules_revision,
                max_points: self.scheme.points_with_extra_credit,
            },
            run: journal.run,
            grade_book: self.data.grade_book,
            scheme: self.scheme,
        })
    }

    /// Adds a correction that confirms the new points in each of the `contradictions`.
    fn accept_new_grades(
        &mut self,
        contradictions: &BTreeMap<String, Contradiction>,
        results: &ResultsFolder,
        journal: &mut Journal,
        console: &mut Console<'_>,
    ) -> Result<()> {
        let mut lines = Vec::new();
        for (name, contradiction) in contradictions {
            let verb = if contradiction.is_raise() {
                "raises"
            } else {
                "lowers"
            };
            let note = format!(
                "{} {verb} the course system's {}",
                self.scheme.to_grade(contradiction.new_points),
                self.scheme.scale(contradiction.entered_points)
            );
            console.print_line(format!("{name}: {note}"))?;
            lines.push(vec![
                ("student", name.clone()),
                ("confirmed", contradiction.new_points.to_string()),
                ("notes", note),
            ]);
            journal.shown_contradictions.remove(name);
        }
        self.corrections.add_lines(&lines)?;
        journal.record_correction_lines(self.corrections.keys(), journal.run, false);
        results.save_corrections(&self.corrections)?;
        results.save_journal(journal)
    }

    /// Tests until every grade is settled or needs an answer, and reports the grades.
    fn grade(
        mut self,
        results: &ResultsFolder,
        stored: &StoredTestResults,
        grader: Grader<'_>,
        journal: &mut Journal,
        console: &mut Console<'_>,
    ) -> Result<()> {
        let options = &self.configuration.options;
        let mut rounds = TestRounds::new(self.arguments, grader, stored);
        let mut resemblances: HashMap<Solution, Option<String>> = HashMap::new();
        let mut is_first_round = true;
        let mut given = self.read_given_grades(results, journal)?;
        journal
            .graded_time_limits
            .insert(self.data.policy.time_limits());
        results.save_journal(journal)?;
        results.save_given_grades(&given)?;
        results.remove(MOODLE_FEEDBACK_FILE)?;
        loop {
            let mut ledger = self.build_ledger(Some(stored), journal)?;
            let reviewer = Reviewer {
                stored,
                given: &given,
            };
            let rebuild = |students: &[usize], lines: &[NewLine]| {
                let table = self.corrections.with_trial_lines(lines);
                let mut journal = journal.clone();
                journal.record_correction_lines(table.keys(), journal.run + 1, false);
                Ok(self
                    .build_ledger_for(students, &table, Some(stored), &mut journal)?
                    .records)
            };
            let inquiry = Inquiry {
                data: self.data,
                reviewer,
                rebuild: &rebuild,
                find_results: &|record| rounds.find_results(record),
            };
            let OpenQuestions {
                questions,
                contradictions,
            } = inquiry.ask(&mut ledger)?;
            self.write_ledger(results, &ledger)?;
            let find_resemblance = |record: &StudentRecord| {
                if !handin::provided_raft::solves(options.part) {
                    return None;
                }
                let entry = resemblances.entry(record.solution_to_test()?.clone());
                entry.or_insert_with_key(describe_resemblance).clone()
            };
            let mut output = OutputWriter {
                results,
                ledger: &ledger,
                grade_book: self.data.grade_book,
                autolab: AutolabImport::new(self.data, options)?,
                reviewer,
                corrections: &self.corrections,
                question_lines: format_questions(&questions, &self.corrections)?,
                scheme: self.scheme,
                assignment: assignment_title(options),
                test_results: ledger
                    .records
                    .iter()
                    .map(|r| rounds.find_results(r))
                    .collect(),
                resemblances: ledger.records.iter().map(find_resemblance).collect(),
            };
            for (student, record) in ledger.records.iter().enumerate() {
                output.write_feedback(student)?;
                results.save_sources(&record.name, record.solution_to_test())?;
            }
            let reused_count = output.test_results.iter().flatten().count();
            if is_first_round && reused_count > 0 {
                console.print_line(format!("Students with stored test results: {reused_count}"))?;
            }
            is_first_round = false;
            if rounds.run_next(&mut output, console)? {
                continue;
            }
            let mut shown = contradictions.clone();
            shown.retain(|name, one| journal.shown_contradictions.get(name) == Some(one));
            if self.arguments.accept_new_grades && !shown.is_empty() {
                self.accept_new_grades(&shown, results, journal, console)?;
                continue;
            }

            let grades = output.grades();
            if let Some(autolab) = &output.autolab {
                let rows = autolab.rows(&ledger, &grades);
                let names = autolab.find_students_without_submission(&rows);
                journal.imported_without_submission.extend(names);
                results.save_journal(journal)?;
            }
            let outcome = print_final_report(&self, &output, questions.len(), console);
            if self.arguments.share.is_none() {
                for (record, grade) in ledger.records.iter().zip(&grades) {
                    given.add(record, grade);
                }
                results.save_given_grades(&given)?;
                journal.shown_contradictions = contradictions;
                results.save_journal(journal)?;
            }
            return outcome;
        }
    }
}

/// Returns whether the export or the roster says which uploads are late, even without a deadline.
fn has_late_marks(uploads: &[Submission], roster: Option<&Roster>) -> bool {
    let mut students = roster.iter().flat_map(|roster| &roster.students);
    uploads.iter().any(|upload| upload.late_mark.is_some())
        || students.any(|student| student.moodle_status.is_some())
}

fn assignment_title(options: &Options) -> String {
    format!("Lab {}", options.part)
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

/// Fails if most submissions are for the other lab, because they would all get zero points.
fn check_most_are_for_lab(ledger: &Ledger, lab: Lab) -> Result<()> {
    let mut count = 0;
    let mut other_lab_count = 0;
    for attempt in ledger.records.iter().filter_map(|r| r.attempt_to_test()) {
        let upload = &attempt.submission;
        if attempt.has_solution() || !attempt.other_copies().is_empty() {
            count += 1;
        } else if upload.read_solution(lab.other()).is_some() {
            other_lab_count += 1;
        }
    }
    ensure!(
        other_lab_count <= count,
        "Most submissions are for Lab {}, but Lab {} is being graded. Choose the part with \
         `-- --part ...`.",
        lab.other().number(),
        lab.number()
    );
    Ok(())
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

/// Returns the instructor's arguments for the grader, followed by those that the class shares.
fn complete_grader_args(
    configuration: &Configuration,
    results: &ResultsFolder,
    stored: &StoredTestResults,
    first_seed: u64,
) -> Result<Vec<OsString>> {
    let options = &configuration.options;
    let cache = match &options.cache {
        Some(cache) => cache.clone(),
        None => options.workspace.canonicalize()?.join("target/grade-cache"),
    };
    let mut args = configuration.settings.grader.to_words();
    args.extend(["--first-seed".into(), first_seed.to_string().into()]);
    args.extend(["--cache".into(), cache.into()]);
    args.extend(["--rubric".into(), results.path.join(RUBRIC_FILE).into()]);
    args.extend(["--release".into(), stored.version.release.clone().into()]);
    Ok(args)
}

/// Prints the class report and the grades that changed since the last run. Fails if the grader
/// failed on a submission, or if the instructor still has to answer a question.
fn print_final_report(
    run: &ClassRun<'_>,
    output: &OutputWriter<'_>,
    question_count: usize,
    console: &mut Console<'_>,
) -> Result<()> {
    let arguments = run.arguments;
    let results = &output.results.path;
    let grades = output.grades();
    console.print(&format!(
        "\n{}\n",
        write_tables_and_report(output)?.to_text()
    ))?;
    let mut lines = Vec::new();
    for (label, name) in [
        ("Ledger", LEDGER_FILE),
        ("Scores", WORKBOOK_FILE),
        ("Report", REPORT_FILE),
    ] {
        lines.push(format!("{label}: {}", results.join(name).display()));
    }
    if let Some(book) = output.grade_book {
        lines.push(format!(
            "Grade book: {}",
            results.join(GRADE_BOOK_FILE).display()
        ));
        lines.push(format!("  {}", output.describe_import_file()));
        lines.extend(output.scheme.describe_scale_mismatch(book));
    }
    if let Some(autolab) = &output.autolab {
        lines.extend(autolab.describe(&results.join(AUTOLAB_FILE), output.ledger, &grades));
    }
    let checks = output.list_autolab_checks(&grades);
    if !checks.is_empty() {
        lines.push("Check in Autolab:".to_string());
    }
    for AutolabCheck { student, advice } in checks {
        lines.extend(wrap_sentence("  ", &format!("{student}: {advice}")));
    }
    if arguments.share.is_none() {
        if let Some(file) = output.build_import_file(&grades)? {
            let count = file.students.len();
            match file.write(output.results)? {
                Some(path) => lines.extend([
                    format!("To import: {} (students: {count})", path.display()),
                    "  To check the import, download the roster again and repeat this run.".into(),
                ]),
                None if question_count > 0 || output.lacks_grades(&grades) => {
                    lines.push("There is no file to import, but some grades are open.".to_string());
                }
                None => lines.push("Nothing new to import.".to_string()),
            }
        }
        lines.extend(moodle_feedback::write_archive(output, &grades)?);
        lines.extend(output.describe_outdated_results());
        lines.extend(grade_history::describe_changes(results, &grades));
    }
    console.print_lines(&lines)?;
    // If the changes could not be printed, the next run lists them again.
    if arguments.share.is_none() {
        grade_history::save(results, &grades)?;
    }
    let edits = output.results.list_discarded_edits();
    console.print(&view::format_notices(output.ledger, edits))?;
    if question_count > 0 {
        let path = results.join(CORRECTIONS_FILE);
        let heading = format!(
            "Questions. Add the answers that apply at the end of {}, and run again.",
            path.display()
        );
        let explanation =
            "A later line overrides earlier ones. The lines have points, which are not scaled.";
        console.print_lines(&[String::new(), heading, explanation.to_string()])?;
        console.print_lines(&output.question_lines)?;
    }

    ensure!(
        grades.iter().all(|one| one.status != Status::NeedsHandout),
        "The grades are incomplete. {HANDOUT_REQUEST}"
    );
    let has_failed = |grade: &&Grade| grade.status == Status::GraderFailed;
    let failure_count = grades.iter().filter(has_failed).count();
    ensure!(
        failure_count == 0,
        "The grader failed on {failure_count} of the submissions. Fix the cause, and run it again."
    );
    ensure!(
        question_count == 0,
        "The grades are incomplete. Corrections needed in {}: {question_count}",
        results.join(CORRECTIONS_FILE).display()
    );
    let autolab = output.autolab.as_ref();
    ensure!(
        !autolab.is_some_and(AutolabImport::lacks_problems),
        "The grades cannot be imported, because the assessment lacks problems. See above."
    );
    if let Some(book) = run.data.grade_book {
        let part = run.configuration.options.part;
        let is_named = run.configuration.settings.column.is_some();
        book.check_column(run.data.lab.number(), &part.to_string(), is_named)?;
    }
    if let Some(book) = run.data.grade_book
        && let Some(max) = book.max_grade()
    {
        let is_rejected = book.rejects_grades_above_maximum()
            && grades.iter().any(|grade| grade.scaled_grade > Some(max));
        // A lower scale leaves room for points that are given by hand. A remembered one may predate
        // the grade book's maximum.
        let typed_scale = arguments.settings.full_marks.or(arguments.settings.out_of);
        let leaves_room = typed_scale.is_some_and(|scale| scale < max);
        ensure!(
            (run.scheme.suits_maximum(max) || leaves_room) && !is_rejected,
            "The grades do not fit the grade book. To scale them, pass --full-marks {max}. \
             To leave room for other points, pass a lower scale on each run."
        );
    }
    Ok(())
}
