//! `course/maintainers/survey draw` takes a screenshot of a failure report.
//!
//! These commands regenerate the images in the manual:
//!
//! ```text
//! course/maintainers/survey draw mutants/deposed-leader-reads \
//!   test_one_partition_no_progress_in_minority_3a docs/failure.png
//! course/maintainers/survey draw mutants/conflicting-entries-kept test_rejoin_2b \
//!   docs/reading-failures.png course/maintainers/crates/browser-tests/labels.js
//! ```

use crate::cli::DrawOptions;
use crate::context::Repository;
use crate::lab_tools::{compile_tests, with_simulation};
use crate::runner::{self, Outcome};
use crate::workspace::enter_copy;
use anyhow::{Result, ensure};
use browser::Chromium;
use xshell::cmd;

const WINDOW_SIZE: (u32, u32) = (1280, 800);
const MAX_SEEDS: u64 = 50;
/// Resolves once the page has been painted again.
const NEXT_FRAME: &str =
    "new Promise(done => requestAnimationFrame(() => requestAnimationFrame(done)))";

pub fn run(repository: &Repository, options: &DrawOptions) -> Result<Outcome> {
    let solution = repository.solution(&options.solution)?;
    let image = std::path::absolute(&options.image)?;
    let script_path = options
        .script
        .as_ref()
        .map(std::path::absolute)
        .transpose()?;
    let test = &options.test;
    let package = if test.contains("_2") {
        "raft"
    } else {
        "kvraft"
    };

    runner::run_task(repository, |context| {
        let shell = &context.shell;
        ensure!(
            context.is_installed("pngquant"),
            "pngquant is missing. Install it and try again."
        );
        let script = script_path.map(|path| shell.read_file(path)).transpose()?;
        enter_copy(context, solution)?;
        let binary = ["-p", package, "--test", "test_test"];
        compile_tests(context, &binary)?;
        let command = cmd!(shell, "cargo test -q {binary...} -- --exact {test}");
        let output = context.run_failing(with_simulation(command, 1, MAX_SEEDS))?;
        let line = output.assert_matches("^ *picture: ")?;
        let report = line.trim_start().trim_start_matches("picture: ");

        let mut browser = Chromium::start(WINDOW_SIZE)?;
        browser.open(&format!("file://{report}"))?;
        if let Some(script) = script {
            browser.evaluate(&script)?;
        }
        browser.evaluate(NEXT_FRAME)?;
        shell.write_file(&image, browser.screenshot()?)?;
        // With 64 colors, the image is small enough to keep in the repository.
        context.run(cmd!(shell, "pngquant --force --ext .png 64 {image}"))?;
        Ok(())
    })
}
