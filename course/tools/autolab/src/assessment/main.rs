//! Writes the tar that an instructor imports into Autolab. It has the assessment's settings, and everything that is needed
//! to grade without a network. With `--gradescope`, writes the zip that an instructor uploads to Gradescope.
#![forbid(unsafe_code)]

mod gradescope;
mod job;
mod settings;
mod writeup;

use anyhow::{Context, Result, ensure};
use clap::{CommandFactory, FromArgMatches, Parser};
use grade::Clock;
use handin::ustar::Archive;
use jiff::Timestamp;
use jiff::tz::TimeZone;
use std::fs;
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// A job's grader starts at most so many seconds after the job.
const LATE_START: u64 = 30;

/// How many seconds before the end of a job its grader prints the scores.
const LAST_SECONDS: u64 = 30;

/// How many seconds a job may take: at most what Autolab and Gradescope allow, and at least what a build and a test need.
const LONGEST_JOB: u64 = 900;
const LONGEST_ON_GRADESCOPE: u64 = 2400;
const SHORTEST_JOB: u64 = 180;

/// Gradescope stops a job after so many seconds, unless the instructor sets another time there.
const USUAL_ON_GRADESCOPE: u64 = 600;

/// How many characters the name of a Docker image may have on Autolab.
const LONGEST_NAME: usize = 64;

/// Writes the tar that Autolab imports, or the zip for Gradescope. Of an option that is given twice, the last one counts.
#[derive(Parser)]
#[command(name = "assessment", args_override_self = true)]
struct Options {
    /// The file to write: lab3-assessment.tar, or lab3-gradescope.zip.
    out: PathBuf,
    /// The name of the assessment in the URLs of Autolab, and of its Docker image; lab2 or lab3 if this is not given.
    #[arg(long)]
    name: Option<String>,
    /// How many seconds a job may take: 900 (Autolab's autograde_timeout), or 600 on Gradescope, if this is not given. The grader prints the
    /// scores a little earlier.
    #[arg(long, value_name = "SECONDS", value_parser = clap::value_parser!(u64).range(SHORTEST_JOB..=LONGEST_ON_GRADESCOPE))]
    timeout: Option<u64>,
    /// The course's time zone, for example Europe/Berlin; this machine's if this is not given.
    #[arg(long, value_name = "ZONE")]
    zone: Option<String>,
    /// The starter (lab3.tar), which the assessment hands out.
    #[arg(long, value_name = "FILE")]
    handout: Option<PathBuf>,
    /// Writes the zip for Gradescope.
    #[arg(long)]
    gradescope: bool,
    /// How a job grades.
    #[command(flatten)]
    grading: grade::Options,
    /// The same, as the instructor has written it.
    #[arg(skip)]
    as_given: String,
}

impl Options {
    fn parse(words: impl IntoIterator<Item = String>) -> Result<Options, clap::Error> {
        let matches = Options::command().try_get_matches_from(words)?;
        Ok(Options {
            as_given: grade::as_given(&matches),
            ..Options::from_arg_matches(&matches)?
        })
    }

    /// The name: Autolab knows the assessment and its image by it.
    fn name(&self) -> String {
        self.name
            .clone()
            .unwrap_or_else(|| format!("lab{}", self.grading.part.lab().number()))
    }

    /// How many seconds a job may take.
    fn job(&self) -> u64 {
        self.timeout.unwrap_or(if self.gradescope {
            USUAL_ON_GRADESCOPE
        } else {
            LONGEST_JOB
        })
    }

    /// The file that tells students what to do: "lab3.html".
    fn writeup(&self) -> String {
        format!("lab{}.html", self.grading.part.lab().number())
    }

    /// The course's time zone.
    fn zone(&self) -> Result<TimeZone> {
        match &self.zone {
            None => Ok(TimeZone::system()),
            Some(name) => TimeZone::get(name).with_context(|| {
                format!("--zone {name}: name a time zone as Europe/Berlin or America/New_York")
            }),
        }
    }

    /// Refuses what a job cannot do, or has no time for.
    fn check(&self) -> Result<()> {
        check_name(&self.name())?;
        self.zone()?;
        let is_plain = |c: char| c.is_ascii_alphanumeric() || "-=.,_".contains(c);
        ensure!(
            self.as_given
                .split_whitespace()
                .all(|word| word.starts_with("--") && word.chars().all(is_plain)),
            "a job's options have letters, digits and \"-=.,_\" only, and these have others: {}",
            self.as_given
        );
        let job = self.job();
        ensure!(
            self.gradescope || job <= LONGEST_JOB,
            "--timeout {job}: Autolab stops a job after {LONGEST_JOB} s"
        );
        let time = job - LAST_SECONDS - LATE_START;
        self.grading
            .within(time)
            .check()
            .with_context(|| format!("a job may take {job} s"))?;
        let usual: f64 = self
            .grading
            .tests()?
            .iter()
            .map(|(test, _)| test.seconds)
            .sum();
        ensure!(
            self.grading.time == Clock::Simulated || usual < time as f64,
            "a job of {job} s has no time for these tests in real time; use --time simulated"
        );
        Ok(())
    }
}

fn main() -> ExitCode {
    let options = Options::parse(std::env::args()).unwrap_or_else(|why| why.exit());
    if let Err(why) = options.check() {
        eprintln!("assessment: {why:#}");
        return ExitCode::from(2);
    }
    let written = if options.gradescope {
        gradescope::write(&options)
    } else {
        write(&options)
    };
    match written {
        Ok(()) => ExitCode::SUCCESS,
        Err(why) => {
            eprintln!("assessment: {why:#}");
            ExitCode::FAILURE
        }
    }
}

fn write(options: &Options) -> Result<()> {
    let Options {
        out,
        handout,
        grading,
        ..
    } = options;
    let (name, workspace) = (options.name(), &grading.workspace);
    let now = Timestamp::now().to_zoned_datetime(options.zone()?);
    let handout = handout
        .as_ref()
        .map(|path| Ok::<_, anyhow::Error>((file_name(path)?, read(path)?)))
        .transpose()?;
    let writeup = options.writeup();
    let task = read(&workspace.join("docs").join(&writeup).with_extension("md"))?;
    let task = String::from_utf8(task).context("the assignment")?;
    let yml = settings::yml(options, &now, handout.as_ref().map(|(name, _)| *name))?;
    let mut files = vec![
        (format!("{name}.yml"), yml.into_bytes()),
        (
            format!("{name}.rb"),
            settings::config(&name, grading.full_marks()?).into_bytes(),
        ),
        (
            writeup,
            writeup::html(&writeup::with_points(&task, grading)?).into_bytes(),
        ),
        (
            "autograde-Makefile".to_string(),
            job::makefile(options, options.job() - LAST_SECONDS)?.into_bytes(),
        ),
        ("autograde.tar".to_string(), job::autograde_tar(workspace)?),
    ];
    files.extend(handout.map(|(name, content)| (name.to_string(), content)));
    let seconds = now.timestamp().as_second().unsigned_abs();
    let assessment = || -> io::Result<Vec<u8>> {
        let mut tar = Archive::begin();
        tar.folder(&name, seconds)?;
        for (file, content) in &files {
            tar.file(&Path::new(&name).join(file), content, seconds)?;
        }
        tar.finish()
    };
    let written = assessment().and_then(|bytes| fs::write(out, bytes));
    written.with_context(|| format!("cannot write {}", out.display()))
}

fn read(path: &Path) -> Result<Vec<u8>> {
    fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

/// The name of a file, which goes into the settings.
fn file_name(path: &Path) -> Result<&str> {
    let name = path
        .file_name()
        .and_then(|name| name.to_str())
        .unwrap_or_default();
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-".contains(c);
    ensure!(
        name.starts_with(|c: char| c.is_ascii_alphabetic()) && name.chars().all(is_plain),
        "--handout {}: its name must begin with a letter and have letters, digits, \".\", \"_\" and \"-\" only",
        path.display()
    );
    Ok(name)
}

/// Docker takes no capitals in the name of an image, and Autolab's Tango cuts it at a `-`.
fn check_name(name: &str) -> Result<()> {
    let plain = |c: char| {
        if c.is_ascii_alphanumeric() {
            c.to_ascii_lowercase()
        } else {
            '_'
        }
    };
    let better: String = name
        .chars()
        .map(plain)
        .skip_while(|c| !c.is_ascii_alphabetic())
        .take(LONGEST_NAME)
        .collect();
    let better = better.trim_end_matches('_');
    ensure!(
        name == better && !name.is_empty(),
        "--name {name:?}: a name begins with a small letter, and has at most {LONGEST_NAME} small letters, digits and _, because the Docker \
         image has it too; use --name {}",
        if better.is_empty() { "lab3" } else { better }
    );
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_such_as_autolab_docker_and_tango_take() {
        for (name, better) in [
            ("", "lab3"),
            ("3lab", "lab"),
            ("a b", "a_b"),
            ("../x", "x"),
            ("Lab-3B", "lab_3b"),
            (&"a".repeat(65), &"a".repeat(64)),
        ] {
            let error = check_name(name).unwrap_err().to_string();
            assert!(error.ends_with(&format!("use --name {better}")), "{error}");
        }
        assert!(check_name("lab_3b").is_ok());
    }

    pub(crate) fn options(words: &str) -> Options {
        let words = ["assessment", "lab.tar"]
            .into_iter()
            .chain(words.split_whitespace());
        Options::parse(words.map(str::to_string)).unwrap()
    }

    #[test]
    fn a_job_is_not_given_more_than_it_has_time_for() {
        for (words, says) in [
            (
                "--seeds 1000 --part both",
                "a job may take 900 s: --seeds 1000: ",
            ),
            (
                "--seeds 3 --timeout 180",
                "a job may take 180 s: --seeds 3: ",
            ),
            ("--hunt 1000", "a job may take 900 s: --hunt 1000: "),
            ("--zone Nowhere/Town", "--zone Nowhere/Town: "),
            (
                "--timeout 2400",
                "--timeout 2400: Autolab stops a job after 900 s",
            ),
            ("--tests one,$HOME", "a job's options have letters"),
            (
                "--part both --timeout 300",
                "a job of 300 s has no time for these tests",
            ),
        ] {
            let error = format!("{:#}", options(words).check().unwrap_err());
            assert!(error.starts_with(says), "{error}");
        }
        for words in [
            "--seeds 3 --hunt 60",
            "--part both --hunt 30",
            "--time simulated --timeout 420 --long-seeds 3",
            "--part 2 --extra gate",
            "--part both --time simulated --gradescope",
            "--gradescope",
            "--part both --runs 3 --gradescope --timeout 2400",
        ] {
            options(words).check().unwrap();
        }
    }

    #[test]
    fn the_usual_name_is_that_of_the_lab() {
        let name = |words| options(words).name();
        assert_eq!(
            [name(""), name("--part 3B"), name("--part 2A --name raft")],
            ["lab3", "lab3", "raft"]
        );
    }
}
