//! Runs the lab's own tools in the current folder, and reads their results.

use crate::context::Context;
use crate::output::Output;
use crate::workspace::{file_name, student_files};
use anyhow::Result;
use std::path::{Path, PathBuf};
use xshell::{Cmd, cmd};

/// The options with which cargo makes the quick build of `make next`.
pub const QUICK_BUILD: [&str; 2] = ["--config", ".config/quick.toml"];

pub struct FailedTest {
    pub name: String,
    pub message: String,
}

impl FailedTest {
    /// Returns the seed and the message of each failed run, if the test was simulated with
    /// `LAB_KEEP_GOING`.
    pub fn failed_seeds(&self) -> Vec<(u64, &str)> {
        let mut seeds = Vec::new();
        for line in self.message.lines() {
            if let Some((seed, message)) = line.trim_start().split_once(": ")
                && let Ok(seed) = seed.parse()
            {
                seeds.push((seed, message));
            }
        }
        seeds
    }
}

/// Returns the failed tests in the output of `cargo test -- --format json`.
pub fn failed_tests(output: &Output) -> Vec<FailedTest> {
    let mut tests = Vec::new();
    for event in output.json_lines() {
        if event["type"] == "test" && event["event"] == "failed" {
            let text = event["stdout"].as_str().unwrap_or_default();
            let message = text.strip_prefix("Error: \"").unwrap_or(text);
            tests.push(FailedTest {
                name: event["name"].as_str().unwrap_or_default().to_string(),
                message: message.strip_suffix("\"\n").unwrap_or(message).to_string(),
            });
        }
    }
    tests
}

/// Runs `cargo test -- --format json`, and returns whether a test failed. Any other failure, such
/// as that of the build, is an error.
pub fn has_failing_test(context: &Context<'_>, command: Cmd<'_>) -> Result<bool> {
    let output = context.capture(command)?;
    let has_failed = !failed_tests(&output).is_empty();
    output.ensure(has_failed || output.is_success(), "the tests could not run")?;
    Ok(has_failed)
}

pub fn compile_tests(context: &Context<'_>, options: &[&str]) -> Result<()> {
    context.run(cmd!(context.shell, "cargo test -q {options...} --no-run"))?;
    Ok(())
}

/// Returns the names of the tests in the binary that the options select.
pub fn list_tests(context: &Context<'_>, options: &[&str]) -> Result<Vec<String>> {
    let list = context.read(cmd!(context.shell, "cargo test -q {options...} -- --list"))?;
    let names = list.lines().filter_map(|line| line.strip_suffix(": test"));
    Ok(names.map(String::from).collect())
}

/// Makes a test command simulate `seed_count` consecutive seeds.
pub fn with_simulation(command: Cmd<'_>, first_seed: u64, seed_count: u64) -> Cmd<'_> {
    command
        .env("LAB_SIM", "1")
        .env("LAB_SEED", first_seed.to_string())
        .env("LAB_RUNS", seed_count.to_string())
}

/// Builds the hunt for a package, and returns the path of its binary.
pub fn build_hunt(context: &Context<'_>, package: &str) -> Result<PathBuf> {
    let build = context.shell.current_dir().join("tools/hunt/build");
    let path = context.read(cmd!(context.shell, "{build} {package}"))?;
    Ok(PathBuf::from(path.trim_end()))
}

/// Runs a hunt that has been built. The output has exit code 0 if all runs passed, and 1 if one
/// failed.
pub fn run_hunt(
    context: &Context<'_>,
    binary: &Path,
    seconds: u64,
    options: &[&str],
) -> Result<Output> {
    let seconds = seconds.to_string();
    let command = cmd!(context.shell, "{binary} --seconds {seconds} {options...}");
    // The binary is in the real workspace, but the paths in backtraces are relative to the copy.
    let output = context.capture(command.env("CARGO_MANIFEST_DIR", context.shell.current_dir()))?;
    output.ensure(matches!(output.code, Some(0 | 1)), "the hunt could not run")?;
    Ok(output)
}

/// Returns a command that runs a binary of the real workspace, even inside a copy.
pub fn workspace_tool<'a>(context: &'a Context<'_>, name: &str) -> Cmd<'a> {
    let manifest = context.root.join("Cargo.toml");
    cmd!(
        context.shell,
        "cargo run -q --manifest-path {manifest} -p {name} --bin {name} --"
    )
    .env("CARGO_TARGET_DIR", context.root.join("target"))
}

/// Returns a student's file with its modules inlined, as it is submitted.
pub fn read_as_submitted(context: &Context<'_>, path: &str) -> Result<String> {
    context.read(workspace_tool(context, "handin").args(["--fold", path]))
}

/// Packs the solution in the current folder, without the checks that `make handin` would make.
pub fn pack_submission(context: &Context<'_>, archive: &Path, part: &str) -> Result<()> {
    let folder = context.scratch.join("submitted-files");
    let paths = student_files(context, part)?;
    let names: Vec<&str> = paths.iter().map(|path| file_name(path)).collect();
    for (path, name) in paths.iter().zip(&names) {
        let source = read_as_submitted(context, path)?;
        context.shell.write_file(folder.join(name), source)?;
    }
    let pack = context.root.join("course/starter/pack-tar.sh");
    context.run(cmd!(context.shell, "{pack} {archive} {folder} {names...}"))?;
    Ok(())
}

/// Returns the sum of the scores in the grader's output, if it has any.
pub fn total_points(output: &Output) -> Option<f64> {
    let results = output.json_lines().pop()?;
    let scores = results["scores"].as_object()?;
    scores.values().map(|score| score.as_f64()).sum()
}
