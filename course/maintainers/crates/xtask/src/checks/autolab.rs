//! Builds the images for Autolab and Gradescope, and grades submissions in them.

use crate::context::Context;
use crate::lab_tools::{pack_submission, total_points};
use crate::output::Output;
use crate::workspace::{enter_copy, require_image_builder, use_mock_docker};
use anyhow::{Context as _, Result, ensure};
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};
use xshell::{Cmd, cmd};

const FULL_HUNT_SECONDS: u64 = 10;
const DEFAULT_IMAGE_JOBS: [&str; 6] = [
    "reference",
    "reference",
    "syntax-error",
    "forks",
    "eats-threads",
    "hangs-in-clerk",
];
/// Tango, Autolab's job runner, runs this many jobs at a time.
const CONCURRENT_JOBS: usize = 2;
const JOB_TIMEOUT: Duration = Duration::from_secs(60 * 60);

const GRADESCOPE_DOCKERFILE: &str = "\
FROM debian:bookworm-slim
COPY source/* /autograder/source/
RUN cp /autograder/source/run_autograder /autograder/run_autograder
RUN /autograder/source/setup.sh
WORKDIR /autograder
";

/// An unpacked assessment whose image has been built.
struct Assessment {
    folder: PathBuf,
    max_points: f64,
}

impl Assessment {
    /// Runs `make assessment` with these variables, and builds the image as the manual says.
    fn build(context: &Context<'_>, lab: &str, variables: &[String]) -> Result<Assessment> {
        let shell = &context.shell;
        let name = query_lab(context, "name", lab)?;
        context.run(cmd!(shell, "make assessment LAB={lab} {variables...}"))?;
        let folder = shell.create_dir(context.scratch.join("image"))?;
        context.run(cmd!(
            shell,
            "tar -xf {name}-assessment.tar -C {folder} --strip-components=1"
        ))?;
        shell.copy_file("course/tools/autolab/Dockerfile", &folder)?;

        let settings = shell.read_file(folder.join(format!("{name}.yml")))?;
        let values = |key: &'static str| {
            let lines = settings.lines();
            lines.filter_map(move |line| line.trim_start().strip_prefix(key))
        };
        let image = values("autograde_image: ").next();
        let image = image.context("the assessment names no image")?;
        context.run(cmd!(shell, "docker build -t {image} {folder}"))?;
        // A problem that earns extra credit has a maximum of 0, and names its points instead.
        let extra_credit = values("description: 'Extra credit of ");
        let extra_credit = extra_credit.map(|text| text.trim_end_matches(" points'"));
        let scores = values("max_score: ").chain(extra_credit);
        let scores = scores.map(str::parse::<f64>);
        let max_points = scores.sum::<Result<f64, _>>()?;
        ensure!(max_points > 0.0, "the assessment has no points");
        Ok(Assessment { folder, max_points })
    }

    fn job<'a>(&self, context: &'a Context<'_>, submission: &Path) -> Cmd<'a> {
        let job = context.root.join("course/tools/autolab/job");
        context.shell.cmd(job).arg(&self.folder).arg(submission)
    }
}

fn query_lab(context: &Context<'_>, query: &str, lab: &str) -> Result<String> {
    let command = cmd!(context.shell, "cargo run --quiet -p lab -- {query} {lab}");
    Ok(context.read(command)?.trim_end().to_string())
}

fn assert_points(output: &Output, expected: f64) -> Result<()> {
    let has_points = total_points(output) == Some(expected);
    output.ensure(has_points, format!("expected {expected} points"))
}

/// Grades the reference solution with the process limit that the manual recommends.
pub fn check_autolab(context: &Context<'_>) -> Result<()> {
    let settings = context.settings;
    let lab = settings.part.as_deref().unwrap_or("3A");
    let max_seconds = match lab {
        "3" => 720,
        "2A" | "2B" => 300,
        _ => 480,
    };
    let time = settings.grading_time.as_deref().unwrap_or("real");
    let mut options = format!("ASSESSMENT=--time {time} --first-seed 1");
    if let Some(seed_count) = settings.seed_count {
        options += &format!(" --seeds {seed_count}");
    }
    let default_seconds = if settings.is_full {
        FULL_HUNT_SECONDS
    } else {
        0
    };
    let seconds = settings.hunt_seconds.unwrap_or(default_seconds);
    if seconds > 0 {
        // Deduct points for a bug, so that this check fails if the hunt finds one.
        options += &format!(" --hunt {seconds} --hunt-points 10");
    }
    require_image_builder(context)?;
    use_mock_docker(context)?;
    context.run(cmd!(context.shell, "make handin LAB={lab}"))?;
    let assessment = Assessment::build(context, lab, &[options])?;

    let submission = context.root.join(query_lab(context, "handin", lab)?);
    let started = Instant::now();
    let output = context.run(assessment.job(context, &submission).env("LIMIT", "20000"))?;
    let seconds = started.elapsed().as_secs();
    assert_points(&output, assessment.max_points)?;
    println!("  {} points, in {seconds} s", assessment.max_points);
    ensure!(
        seconds <= max_seconds,
        "grading took more than {max_seconds} s"
    );
    Ok(())
}

/// Implements `course/tools/autolab/image`.
pub fn grade_in_image(context: &Context<'_>, names: &[String]) -> Result<()> {
    let default_names = DEFAULT_IMAGE_JOBS.map(String::from);
    let names = if names.is_empty() {
        &default_names
    } else {
        names
    };
    let mut solutions = Vec::new();
    for name in names {
        let feature = if name == "reference" {
            "right"
        } else {
            "grader"
        };
        solutions.push(context.repository.solution(&format!("{feature}/{name}"))?);
    }
    ensure!(context.is_installed("docker"), "docker is not installed");
    let lab = context.settings.lab.as_deref().unwrap_or_default();
    let assessment = Assessment::build(context, lab, &[])?;

    let folder = context.root.join("target/image");
    context.shell.remove_path(&folder)?;
    context.shell.create_dir(&folder)?;
    let mut jobs = Vec::new();
    for solution in solutions {
        let archive = folder.join(format!("{}-{}.tar", jobs.len() + 1, solution.short_name()));
        enter_copy(context, solution)?;
        pack_submission(context, &archive, lab)?;
        jobs.push((solution, archive));
    }

    let mut failed_count = 0;
    for batch in jobs.chunks(CONCURRENT_JOBS) {
        let mut processes = Vec::new();
        for (_, archive) in batch {
            processes.push(context.start(assessment.job(context, archive))?);
        }
        for ((solution, archive), mut process) in batch.iter().zip(processes) {
            process.wait(JOB_TIMEOUT)?;
            let output = process.output()?;
            let feedback = archive.with_extension("feedback");
            context.shell.write_file(&feedback, &output.text)?;
            let is_reference = solution.feature() == "right";
            let points = if is_reference {
                assessment.max_points
            } else {
                0.0
            };
            match assert_points(&output, points).and(solution.assert_texts(&output)) {
                Ok(()) => println!(
                    "{}: {points} points ({})",
                    solution.name,
                    feedback.display()
                ),
                Err(error) => {
                    println!(
                        "{error}\n{}: FAILED ({})",
                        solution.name,
                        feedback.display()
                    );
                    failed_count += 1;
                }
            }
        }
    }
    ensure!(
        failed_count == 0,
        "{failed_count} jobs had the wrong result"
    );
    Ok(())
}

pub fn check_gradescope(context: &Context<'_>) -> Result<()> {
    let shell = &context.shell;
    require_image_builder(context)?;
    use_mock_docker(context)?;
    context.run(cmd!(shell, "make handin"))?;
    build_gradescope_image(context)?;

    let submission = shell.create_dir(context.scratch.join("submission"))?;
    let expect = |options: &str, points: f64, text: &str| {
        assert_gradescope_result(context, &submission, options, points, text)
    };
    let one_test = "--time simulated --seeds 1 --first-seed 1 --tests one_partition";
    expect(
        "",
        0.0,
        "is missing raft.rs, server.rs, client.rs, common.rs.",
    )?;

    shell.copy_file("lab3-handin.tar", &submission)?;
    expect("", 60.0, "60 of 60 points")?;
    let rescaled = format!("{one_test} --gradescope-points 100");
    expect(&rescaled, 100.0, "\"max_score\": 33.33")?;
    expect("--seeds 1000", 0.0, "The grader failed.")?;

    shell.remove_path(submission.join("lab3-handin.tar"))?;
    context.run(cmd!(shell, "tar -xf lab3-handin.tar -C {submission}"))?;
    shell.write_file(submission.join("README.md"), "my notes\n")?;
    expect(one_test, 15.0, "15 of 15 points")?;
    // These jobs have no `submission_metadata.json`.
    expect(one_test, 15.0, "no late penalty was applied")?;

    let server = submission.join("server.rs");
    let source = shell.read_file(&server)?;
    let wrong_value = source.replace("= (Err::OK, value),", "= (Err::OK, value + \"!\"),");
    shell.write_file(&server, wrong_value)?;
    expect(one_test, 0.0, r#"expected \"14\", received \"14!\""#)?;
    shell.write_file(&server, source + "fn broken() -> u64 { \"no number\" }\n")?;
    expect("", 0.0, "It does not compile: kvraft/src/server.rs, line ")?;
    shell.remove_path(&server)?;
    expect("", 0.0, "The submission is missing server.rs.")?;
    grade_part_2d_on_gradescope(context)
}

/// Grades part 2D, with and without the line that turns on its tests. It reuses the image, with the
/// options that are in 2D's own zip.
fn grade_part_2d_on_gradescope(context: &Context<'_>) -> Result<()> {
    let shell = &context.shell;
    context.run(cmd!(shell, "make handin LAB=2D"))?;
    let zip = pack_for_gradescope(context, "2D")?;
    let options = context.read(cmd!(shell, "bsdtar -xOf {zip} options"))?;

    let submission = shell.create_dir(context.scratch.join("submission-2d"))?;
    context.run(cmd!(shell, "tar -xf lab2d-handin.tar -C {submission}"))?;
    assert_gradescope_result(context, &submission, &options, 35.0, "35 of 35 points")?;

    let raft = submission.join("raft.rs");
    let source = shell.read_file(&raft)?;
    shell.write_file(&raft, source.replace("crate::enable_2d_tests!();", ""))?;
    assert_gradescope_result(context, &submission, &options, 0.0, "to opt in")
}

/// Runs `make gradescope`, and returns the name of the zip. An empty part means the default.
fn pack_for_gradescope(context: &Context<'_>, part: &str) -> Result<String> {
    let shell = &context.shell;
    let time = context.settings.grading_time.as_ref();
    let variable = time.map(|time| format!("GRADESCOPE=--time {time}"));
    context.run(cmd!(shell, "make gradescope LAB={part} {variable...}"))?;
    let name = query_lab(context, "name", part)?;
    Ok(format!("{name}-gradescope.zip"))
}

/// Builds the image `gradescope`. Like Gradescope, it unpacks the zip in `source`, copies
/// `run_autograder` next to that folder, and runs `setup.sh` once.
fn build_gradescope_image(context: &Context<'_>) -> Result<()> {
    context.require("command -v bsdtar")?;
    let shell = &context.shell;
    let zip = pack_for_gradescope(context, "")?;
    let folder = context.scratch.join("gradescope-image");
    let source = shell.create_dir(folder.join("source"))?;
    context.run(cmd!(shell, "bsdtar -xf {zip} -C {source}"))?;
    shell.write_file(folder.join("Dockerfile"), GRADESCOPE_DOCKERFILE)?;
    context.run(cmd!(shell, "docker build -t gradescope {folder}"))?;
    Ok(())
}

/// Grades the files in a folder with extra grader options. The results must have this score, and
/// contain this text.
fn assert_gradescope_result(
    context: &Context<'_>,
    submission: &Path,
    options: &str,
    points: f64,
    text: &str,
) -> Result<()> {
    let shell = &context.shell;
    let folder = context.scratch.join("gradescope-results");
    shell.remove_path(&folder)?;
    shell.create_dir(&folder)?;
    let mut variable = Vec::new();
    if !options.is_empty() {
        variable = vec!["--env".to_string(), format!("OPTIONS={options}")];
    }
    context.run(cmd!(
        shell,
        "docker run --rm --network none {variable...}
         --volume {submission}:/autograder/submission --volume {folder}:/autograder/results
         gradescope /autograder/run_autograder"
    ))?;
    let results = Output::from_text(shell.read_file(folder.join("results.json"))?);
    let score = serde_json::from_str::<Value>(&results.text)?["score"].as_f64();
    results.ensure(score == Some(points), format!("expected {points} points"))?;
    results.assert_contains(text)?;
    println!("  {points} points, and the results contain: {text}");
    Ok(())
}
