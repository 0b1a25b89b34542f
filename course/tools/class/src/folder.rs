//! Grades the hand-ins of a class, several at a time. The table of scores is up to date whenever the run is stopped. The next run goes on
//! from there.

use crate::handins::Handin;
use crate::people::Roster;
use crate::report::{NOT_YET, NOTHING, Report, Row, UNCERTAIN};
use crate::students::{self, Class, NOBODY, Student};
use crate::{details, stable_hash, tables, walk};
use anyhow::{Context, Result, bail, ensure};
use clap::Parser;
use grade::lab::Lab;
use grade::{CLASS_RUN_ENV_VAR, Options, replace_control_chars};
use handin::Solution;
use jiff::{Timestamp, ZonedDateTime};
use parking_lot::Mutex;
use std::collections::HashMap;
use std::ffi::OsString;
use std::fs::{self, File};
use std::io;
use std::iter;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

/// The file with the scores for people; programs read `scores.csv`.
const WORKBOOK: &str = "scores.xlsx";

/// The file with the report on the class.
const REPORT: &str = "report.html";

/// The folder with the source files of each hand-in. The next run compares them, and programs look there for copies.
const SOURCES: &str = "sources";

/// The file with what the instructor has said with `--is`.
const GIVEN: &str = "is";

/// The file that stores the options and the seed of the last run.
const OPTIONS_FILE: &str = "options";

/// Grades the hand-ins of a class. If it was stopped, it goes on where it was.
#[derive(Parser)]
#[command(name = "grade folder", bin_name = "grade folder")]
pub struct Arguments {
    /// The folder with the hand-ins, as you have collected them or as a system exports them: Autolab, Blackboard, Brightspace, Canvas, GitHub
    /// Classroom, Gradescope, ILIAS, Moodle or Submitty.
    folder: PathBuf,
    /// The folder for the results: scores.xlsx, scores.csv, report.html, and a text file for each hand-in.
    #[arg(long, value_name = "FOLDER", required_unless_present = "list")]
    out: Option<PathBuf>,
    /// How many hand-ins to grade at a time: as many as there are processors with `--time simulated`, otherwise half of it.
    #[arg(long, value_name = "N", default_value_t = 1, value_parser = clap::value_parser!(u8).range(1..))]
    jobs: u8,
    /// Students whose hand-ins are graded again.
    #[arg(long, value_name = "NAME", allow_hyphen_values = true)]
    again: Vec<String>,
    /// The students of the class: a table with names, addresses or ids, such as the grade book of Canvas or Moodle.
    #[arg(long, value_name = "FILE")]
    roster: Option<PathBuf>,
    /// Whose a hand-in is, if the roster does not tell: a file in the folder, and a student on the roster, or `nobody`. Can be given several
    /// times. The next run with the same results remembers it.
    #[arg(
        long,
        value_name = "FILE=STUDENT",
        requires = "roster",
        allow_hyphen_values = true
    )]
    is: Vec<String>,
    /// The column of the roster for the points, in grades.csv, or the beginning of its name; the one that Moodle has for them, or a new one, if
    /// this is not given.
    #[arg(long, value_name = "NAME", requires = "roster")]
    column: Option<String>,
    /// What all points together are worth in grades.csv: the maximum in the grade book.
    #[arg(long, value_name = "POINTS", requires = "roster", value_parser = grade::parse_positive_number)]
    out_of: Option<f64>,
    /// When the hand-ins were due, as "2026-12-01 23:59" or "2026-12-01", in the time zone of this machine: to the end of that minute or day.
    /// Without it, those are late that the system calls late.
    #[arg(long, value_name = "TIME", value_parser = due)]
    due: Option<Timestamp>,
    /// Takes 10 % of the points for each day late. After three days, nothing counts.
    #[arg(long)]
    late_rule: bool,
    /// Grades only a share of the class, such as the third of ten: 3/10. A run without it then writes the tables, and grades what is missing.
    #[arg(long, value_name = "K/N", value_parser = share)]
    share: Option<(usize, usize)>,
    /// Says whose each hand-in is, and grades nothing.
    #[arg(long)]
    list: bool,
    /// Options of `grade handin`.
    #[arg(last = true)]
    options: Vec<OsString>,
}

fn due(text: &str) -> Result<Timestamp, &'static str> {
    details::due(text).ok_or("it must be a time, as \"2026-12-01 23:59\"")
}

fn share(text: &str) -> Result<(usize, usize), &'static str> {
    let numbers = text
        .split_once('/')
        .and_then(|(k, n)| Some((k.parse().ok()?, n.parse().ok()?)));
    numbers
        .filter(|(k, n)| (1..=*n).contains(k))
        .ok_or("it must be one share of several, as 3/10")
}

/// Grades a class, each hand-in by a run of `grader`. Passes over what an earlier run has graded in the same way.
pub fn grade(arguments: &Arguments, grader: &Path) -> Result<()> {
    let Arguments {
        folder,
        jobs,
        again,
        roster,
        due,
        out_of,
        share,
        options: words,
        ..
    } = arguments;
    let options = Options::parse_from(iter::once(&OsString::new()).chain(words));
    options.validate()?;
    options.validate_platform()?;
    let (lab, worth) = (
        options.part.lab(),
        options
            .selected_tests()?
            .iter()
            .map(|(_, points)| points)
            .sum::<f64>(),
    );
    let read = |handin: &Handin| solution(&handin.paths, lab);

    let table = roster.as_deref().map(Roster::read).transpose()?;
    let is_student = table.as_ref().map(|table| |name: &str| table.has(name));
    let ignored: Vec<PathBuf> = arguments.out.iter().chain(roster).cloned().collect();
    let found = walk::find(
        folder,
        &ignored,
        is_student.as_ref().map(|is_student| is_student as _),
    )?;
    ensure!(
        !found.handins.is_empty(),
        "{} has no hand-ins in it: each is an archive or a folder",
        folder.display()
    );
    let handins = found.handins.clone();
    let given = given(arguments);
    let class = match &table {
        Some(table) => Class::on(table, handins, folder, &given, *due, &|a, b| {
            read(a).is_some_and(|solution| Some(solution) == read(b))
        })?,
        None => Class::of(handins, *due),
    };
    println!(
        "{}",
        students::summary(folder, &found, &class, roster.as_deref(), due.is_some())
    );
    if arguments.list {
        print!("{}", students::list(folder, &class));
        return Ok(());
    }

    let out = arguments.out.as_deref().context("--out is missing")?;
    let students = &class.students;
    let solutions: Vec<Option<Solution>> = students
        .iter()
        .map(|student| student.handin.as_ref().and_then(read))
        .collect();
    check_lab(students, lab, solutions.iter().flatten().count())?;
    let column = arguments.column.as_deref();
    let worth_there = out_of.unwrap_or(worth);
    let maximum = table.as_ref().and_then(|table| table.maximum(column));
    if let Some(maximum) = maximum.filter(|maximum| *maximum != worth_there) {
        println!(
            "The grade book's maximum is {maximum}, and the points are out of {worth_there}: --out-of {maximum} scales them"
        );
    }
    protect_users_files(out, folder, students)?;
    fs::create_dir_all(out).with_context(|| format!("cannot make {}", out.display()))?;
    handin::write_atomically(&out.join(GIVEN), given.join("\n"))?;
    let (first_seed, goes_on) = first_seed(out, words, &options, &solutions)?;
    let cache = match &options.cache {
        Some(cache) => cache.clone(),
        None => options.workspace.canonicalize()?.join("target/grade-cache"),
    };
    let added = [
        "--first-seed".into(),
        first_seed.to_string().into(),
        "--cache".into(),
        cache.into(),
    ];
    let words: Vec<OsString> = words.iter().cloned().chain(added).collect();

    // A student stands for all who have handed in the same: the first one.
    let first = |i: usize| {
        solutions
            .iter()
            .position(|one| one.is_some() && *one == solutions[i])
            .unwrap_or(i)
    };
    let firsts: Vec<usize> = (0..students.len()).map(first).collect();
    let is_ours = |i: &usize| {
        students[*i].handin.is_some() && share.is_none_or(|(k, n)| firsts[*i] % n + 1 == k)
    };
    let ours: Vec<usize> = (0..students.len()).filter(is_ours).collect();
    let mut earlier = if goes_on {
        earlier(out, lab)
    } else {
        HashMap::new()
    };
    for name in again {
        let is_called = |i: &usize| students[*i].name.to_lowercase() == name.to_lowercase();
        let called = match &table {
            Some(table) => table.named(name),
            None => (0..students.len()).filter(is_called).collect(),
        };
        ensure!(
            called.iter().any(|i| students[*i].handin.is_some()),
            "--again {name}: nobody of this name has handed in anything"
        );
        called
            .iter()
            .filter_map(|i| solutions[*i].as_ref())
            .for_each(|one| _ = earlier.remove(one));
    }
    let shown = |path: &Path| {
        path.strip_prefix(folder)
            .unwrap_or(path)
            .to_string_lossy()
            .into_owned()
    };
    let unknown = class
        .unknown
        .iter()
        .map(|(handin, why)| (&handin.paths[0], format!("not graded: {why}")));
    let unknown = unknown.map(|(path, why)| (shown(path), Row::unknown(&why)));
    let (part, unknown) = (options.part.to_string(), unknown.collect());
    let results = Results {
        out,
        grader,
        worth,
        worth_there,
        part,
        table,
        column,
        unknown,
    };

    // What is known of each hand-in, by its first student.
    let mut known: HashMap<usize, Row> = HashMap::new();
    for i in &ours {
        if let Some(log) = solutions[*i].as_ref().and_then(|one| earlier.get(one)) {
            results.keep(&students[*i].name, solutions[*i].as_ref())?;
            handin::write_atomically(&log_of(out, &students[*i].name), log)?;
            known.insert(firsts[*i], Row::parse(log));
        }
    }
    let row = |i: usize, known: &HashMap<usize, Row>| match (
        &students[i].handin,
        known.get(&firsts[i]),
    ) {
        (None, _) => Row::unknown(if students[i].count == 0 {
            NOTHING
        } else {
            UNCERTAIN
        }),
        (_, None) => Row::unknown(NOT_YET),
        (_, Some(row)) => row.clone().noted(&students[i], arguments.late_rule),
    };
    let write = |known: &HashMap<usize, Row>| {
        let rows = (0..students.len()).map(|i| (students[i].name.clone(), row(i, known)));
        results.write(&rows.collect::<Vec<_>>())
    };
    write(&known)?;
    let (all, before) = (
        ours.len(),
        ours.iter()
            .filter(|i| known.contains_key(&firsts[**i]))
            .count(),
    );
    if before > 0 {
        println!("{before} of {all} hand-ins were graded before");
    }
    if before < all {
        // Otherwise all graders that begin now would build the same.
        println!("building what nobody hands in, which takes a few minutes the first time");
        let prepared = results.grader().arg("prepare").args(&words).status();
        ensure!(
            prepared?.success(),
            "the lab's own crates were not built (see above)"
        );
    }
    let queue: Vec<usize> = ours
        .iter()
        .copied()
        .filter(|i| firsts[*i] == *i && !known.contains_key(i))
        .collect();
    let (queue, known, began) = (
        Mutex::new(queue.into_iter()),
        Mutex::new(known),
        Instant::now(),
    );
    let next = || queue.lock().next();
    let work = || -> Result<()> {
        while let Some(i) = next() {
            let same: Vec<usize> = ours
                .iter()
                .copied()
                .filter(|other| firsts[*other] == i)
                .collect();
            let names: Vec<&str> = same.iter().map(|i| &students[*i].name[..]).collect();
            let paths = students[i]
                .handin
                .as_ref()
                .map_or(&[][..], |handin| &handin.paths);
            let log = results.grade(paths, solutions[i].as_ref(), &names, &words);
            let mut known = known.lock();
            known.insert(
                i,
                log.map_or_else(
                    |why| Row::unknown(&format!("{why:#}")),
                    |log| Row::parse(&log),
                ),
            );
            for i in same {
                let row = row(i, &known);
                let told = row.points().map_or_else(
                    || format!("no score, {}", row.reason),
                    |points| format!("{points} points"),
                );
                println!(
                    "{}",
                    replace_control_chars(&format!("{}: {told}", students[i].name))
                );
            }
            let so_far = ours
                .iter()
                .filter(|i| known.contains_key(&firsts[**i]))
                .count();
            if so_far < all {
                println!(
                    "  {so_far} of {all} are graded{}",
                    time_left(began.elapsed(), so_far - before, all - before)
                );
            }
            write(&known)?;
        }
        Ok(())
    };
    std::thread::scope(|scope| {
        let workers: Vec<_> = (0..*jobs).map(|_| scope.spawn(work)).collect();
        workers.into_iter().try_for_each(|worker| {
            worker
                .join()
                .unwrap_or_else(|_| bail!("a thread has panicked"))
        })
    })?;
    let known = known.into_inner();
    print!("\n{}", write(&known)?.text());
    println!(
        "\nThe scores are in {}, and this report in {}.",
        out.join(WORKBOOK).display(),
        out.join(REPORT).display()
    );
    let without = ours
        .iter()
        .filter(|i| known[&firsts[**i]].verdict.is_none())
        .count();
    ensure!(without == 0, "{without} of {all} hand-ins have no score");
    let unknown = class.unknown.len();
    ensure!(
        unknown == 0,
        "not graded, because it is not certain whose they are: {unknown} of the hand-ins (see above)"
    );
    Ok(())
}

/// The solution in a hand-in; None if it would be refused. Hand-ins with the same solution get the same score.
fn solution(paths: &[PathBuf], lab: Lab) -> Option<Solution> {
    Some(grade::read_submission(paths, lab).ok()?.ok()?.solution)
}

/// Stops if more hand-ins are those of the other lab than the `right` ones of `graded`: all of them would get 0 points.
fn check_lab(students: &[Student], graded: Lab, right: usize) -> Result<()> {
    let handins: Vec<&Handin> = students
        .iter()
        .filter_map(|student| student.handin.as_ref())
        .collect();
    let is_other = |handin: &&&Handin| solution(&handin.paths, graded.other()).is_some();
    let (all, [other, graded]) = (handins.len(), [graded.other(), graded].map(Lab::number));
    // None need be read again if all are right.
    let wrong = if right < all {
        handins.iter().filter(is_other).count()
    } else {
        0
    };
    ensure!(
        wrong <= right,
        "{wrong} of {all} hand-ins are of Lab {other}, and Lab {graded} is graded: choose the part with `-- --part ...`"
    );
    Ok(())
}

/// Whose hand-ins are, as the instructor has said in earlier runs and now. What is said to be nobody's is so, whatever was said before.
fn given(
    Arguments {
        folder, out, is, ..
    }: &Arguments,
) -> Vec<String> {
    let earlier = out
        .as_ref()
        .and_then(|out| fs::read_to_string(out.join(GIVEN)).ok())
        .unwrap_or_default();
    let still_holds = |words: &&str| {
        let file = words.rsplit_once('=').map_or("", |(file, _)| file);
        folder.join(file).exists()
            && !is
                .iter()
                .any(|new| new == words || *new == format!("{file}={NOBODY}"))
    };
    earlier
        .lines()
        .filter(still_holds)
        .map(str::to_string)
        .chain(is.iter().cloned())
        .collect()
}

/// The first seed, which is the same for everybody, and whether an earlier run has graded with it, with the same options and the same lab.
/// Unless the instructor names it, it follows from all hand-ins: shares of a class agree on it.
fn first_seed(
    out: &Path,
    words: &[OsString],
    options: &Options,
    solutions: &[Option<Solution>],
) -> Result<(u64, bool)> {
    let tests_hash = stable_hash::hash_graded_tests(&options.workspace, &options.selected_tests()?);
    let lab = format!("lab {tests_hash}\n");
    let place = out.join(OPTIONS_FILE);
    let is_named = words
        .iter()
        .any(|word| word.to_string_lossy().starts_with("--first-seed"));
    let words = format!("{words:?}\n");
    let old = fs::read_to_string(&place).unwrap_or_default();
    // The file has three lines: the options, the hash of the tests, and the seed. Early releases
    // did not write the hash.
    let stored = old.strip_prefix(&words).unwrap_or_default();
    let known: Option<u64> = stored.lines().last().and_then(|seed| seed.parse().ok());
    // If the tests have changed, the class is graded again with the same seed.
    let has_same_tests = stored.starts_with(&lab) || !stored.starts_with("lab ");
    let new = || {
        if is_named {
            options.first_seed
        } else {
            stable_hash::derive_first_seed(solutions)
        }
    };
    let seed = known.unwrap_or_else(new);
    handin::write_atomically(&place, format!("{words}{lab}{seed}\n"))?;
    Ok((seed, known.is_some() && has_same_tests))
}

/// Fails if writing results to `out` would delete or replace files that the grader did not create.
fn protect_users_files(out: &Path, submissions: &Path, students: &[Student]) -> Result<()> {
    let sources = out.join(SOURCES);
    if let Ok(real_sources) = sources.canonicalize() {
        ensure!(
            !submissions.canonicalize()?.starts_with(real_sources),
            "--out {}: the grader replaces the contents of {}, which holds the submissions. Name \
             another folder for the results.",
            out.display(),
            sources.display()
        );
    }

    let starts_with = |name: &str, prefix: &str| {
        fs::read(out.join(name)).is_ok_and(|bytes| bytes.starts_with(prefix.as_bytes()))
    };
    if starts_with(OPTIONS_FILE, "[") {
        return Ok(());
    }
    let mut replaced = vec![sources, out.join(OPTIONS_FILE)];
    // The first release wrote only scores.csv and the students' text files.
    if !starts_with("scores.csv", "hand-in,") {
        let tables = ["scores.csv", "autolab.csv", "grades.csv", WORKBOOK, REPORT];
        replaced.extend(tables.map(|name| out.join(name)));
        replaced.extend(students.iter().map(|student| log_of(out, &student.name)));
    }
    if let Some(path) = replaced.iter().find(|path| path.exists()) {
        bail!(
            "--out {}: this is not a results folder, and the grader would replace {}. Name a new \
             or empty folder.",
            out.display(),
            path.display()
        );
    }
    Ok(())
}

fn log_of(out: &Path, student: &str) -> PathBuf {
    out.join(format!("{student}.txt"))
}

/// What graders have said of hand-ins that they gave a score.
fn earlier(out: &Path, lab: Lab) -> HashMap<Solution, String> {
    let sources = fs::read_dir(out.join(SOURCES))
        .into_iter()
        .flatten()
        .flatten();
    let graded = sources.filter_map(|entry| {
        let log = fs::read_to_string(log_of(out, &entry.file_name().to_string_lossy())).ok()?;
        Row::parse(&log).verdict?;
        Some((solution(&[entry.path()], lab)?, log))
    });
    graded.collect()
}

/// How long it will take until all are graded; empty if nobody can know yet.
fn time_left(elapsed: Duration, graded: usize, all: usize) -> String {
    let rest = elapsed.mul_f64((all - graded) as f64 / graded as f64);
    match rest.as_secs().div_ceil(60) {
        _ if elapsed < Duration::from_secs(60) => String::new(),
        minutes @ 0..100 => format!("; about {minutes} min left"),
        minutes => format!("; about {} h left", minutes.div_ceil(60)),
    }
}

/// The folder for the results, and what the tables need.
struct Results<'a> {
    out: &'a Path,
    grader: &'a Path,
    /// The points that can be earned, and their worth in the grade book.
    worth: f64,
    worth_there: f64,
    part: String,
    table: Option<Roster>,
    column: Option<&'a str>,
    /// Hand-ins that nobody is graded for.
    unknown: Vec<(String, Row)>,
}

impl Results<'_> {
    fn grader(&self) -> Command {
        let mut command = Command::new(self.grader);
        command.env(CLASS_RUN_ENV_VAR, "1");
        command
    }

    /// Keeps what a student has handed in, and forgets what was said of an earlier hand-in.
    fn keep(&self, student: &str, solution: Option<&Solution>) -> io::Result<PathBuf> {
        let (log, sources) = (
            log_of(self.out, student),
            self.out.join(SOURCES).join(student),
        );
        for result in [fs::remove_file(log), fs::remove_dir_all(&sources)] {
            result.or_else(|e| {
                if e.kind() == io::ErrorKind::NotFound {
                    Ok(())
                } else {
                    Err(e)
                }
            })?;
        }
        fs::create_dir_all(&sources)?;
        let mut files = solution.into_iter().flat_map(|solution| &solution.files);
        files.try_for_each(|(file, text)| fs::write(sources.join(file.name), text))?;
        Ok(sources)
    }

    /// Grades a hand-in of these students, and returns what the grader has said. `solution`: None if the hand-in is refused.
    fn grade(
        &self,
        paths: &[PathBuf],
        solution: Option<&Solution>,
        students: &[&str],
        options: &[OsString],
    ) -> Result<String> {
        let log = log_of(self.out, students[0]);
        let graded = || -> io::Result<String> {
            let sources = students.iter().map(|student| self.keep(student, solution));
            let sources = sources.collect::<io::Result<Vec<PathBuf>>>()?;
            // A system may have put the files of all students into one folder.
            for file in paths
                .iter()
                .filter(|file| paths.len() > 1 && solution.is_none() && file.is_file())
            {
                fs::copy(file, sources[0].join(file.file_name().unwrap_or_default()))?;
            }
            let file = File::create(&log)?;
            let mut command = self.grader();
            command
                .arg("handin")
                .arg(if paths.len() == 1 {
                    &paths[0]
                } else {
                    &sources[0]
                })
                .args(options);
            command
                .stdin(Stdio::null())
                .stdout(file.try_clone()?)
                .stderr(file)
                .status()?;
            students[1..]
                .iter()
                .try_for_each(|other| fs::copy(&log, log_of(self.out, other)).map(drop))?;
            Ok(String::from_utf8_lossy(&fs::read(&log)?).into_owned())
        };
        graded().with_context(|| format!("cannot run a grader that writes {}", log.display()))
    }

    /// Writes the scores, and the report on the class, which it returns.
    fn write(&self, rows: &[(String, Row)]) -> Result<Report> {
        let write =
            |name: &str, content: &[u8]| handin::write_atomically(&self.out.join(name), content);
        let title = format!(
            "Lab {}, {}",
            self.part,
            ZonedDateTime::now().strftime("%-d %B %Y")
        );
        let all = [rows, &self.unknown].concat();
        write("scores.csv", tables::csv(rows).as_bytes())?;
        write(WORKBOOK, &tables::workbook(&all, &title)?)?;
        let autolab = tables::autolab(rows);
        if !autolab.is_empty() {
            write("autolab.csv", autolab.as_bytes())?;
        }
        if let Some(table) = &self.table {
            let scaled =
                |points: f64| (points * self.worth_there / self.worth * 100.0).round() / 100.0;
            let points: Vec<Option<f64>> = rows
                .iter()
                .map(|(_, row)| row.points().map(scaled))
                .collect();
            write(
                "grades.csv",
                &table.filled(
                    self.column,
                    &format!("Lab {}", self.part),
                    self.worth_there,
                    &points,
                )?,
            )?;
        }
        let report = Report::new(&all, self.worth, title);
        write(REPORT, report.html().as_bytes())?;
        Ok(report)
    }
}
