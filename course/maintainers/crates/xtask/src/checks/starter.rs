//! Checks the handout that `make lab3.tar` builds.

use crate::context::Context;
use crate::failure::run_replay_command;
use crate::lab_tools::list_tests;
use crate::output::{Output, compile_regex};
use crate::workspace::{
    apply_solution, enter_copy_of, enter_minimal_handout, file_name, list_files, student_files,
    tracked_files,
};
use anyhow::{Result, ensure};
use std::collections::HashSet;
use std::fs;
use std::time::{Duration, Instant};
use xshell::cmd;

const HANDOUT: &str = "handin/untouched";
/// Matches the tests that run on the starter code.
const STARTER_TESTS: &str = "3[ab]$|test_initial_election_2a|test_basic_agree_2b";
/// A shorter line of a solution can occur elsewhere by chance.
const MIN_LEAKED_LINE_CHARS: usize = 50;
const MAX_LINES_OF_MAKE_NEXT: usize = 50;
/// The starter's servers are idle and the tests only wait for them, so several can run at once.
const CONCURRENT_TESTS: usize = 4;
/// A test that has not failed by now hangs. The slowest ones need half a minute, and the tests' own
/// time limit would end a hang after two minutes, with a message.
const HANG_TIMEOUT: Duration = Duration::from_secs(110);

pub fn check_archive(context: &Context<'_>) -> Result<()> {
    // This also builds lab3.tar in the scratch folder.
    enter_copy_of(context, HANDOUT)?;
    let shell = &context.shell;
    let pack = context.root.join("course/starter/pack");
    let lab2 = context.scratch.join("lab2.tar");
    let lab3 = context.scratch.join("lab3.tar");
    let first_build = fs::read(&lab3)?;
    context.run(cmd!(shell, "{pack} {lab3}"))?;
    ensure!(
        fs::read(&lab3)? == first_build,
        "two runs of course/starter/pack built different archives"
    );
    for path in context.read(cmd!(shell, "tar -tf {lab3}"))?.lines() {
        ensure!(path.starts_with("lab3/"), "{path} is outside lab3/");
    }

    context.run(cmd!(shell, "{pack} {lab2}"))?;
    let lab2_listing = context.read(cmd!(shell, "tar -tvf {lab2}"))?;
    let lab3_listing = context.read(cmd!(shell, "tar -tvf {lab3}"))?;
    let lab2_contents = cmd!(shell, "tar -xOf {lab2}").output()?.stdout;
    let lab3_contents = cmd!(shell, "tar -xOf {lab3}").output()?.stdout;
    ensure!(
        lab2_listing.replace(" lab2/", " lab3/") == lab3_listing && lab2_contents == lab3_contents,
        "lab2.tar and lab3.tar contain different files"
    );

    for path in [
        "docs/lab2.md",
        "docs/lab3.md",
        "README.md",
        "Makefile",
        "Cargo.lock",
        "tools/grading/handin/given.tar.gz",
    ] {
        ensure!(shell.path_exists(path), "the handout lacks {path}");
    }
    assert_nothing_leaks(context)
}

pub fn check_minimal_archive(context: &Context<'_>) -> Result<()> {
    let shell = &context.shell;
    enter_minimal_handout(context, &["--with-raft"])?;
    let provided_raft = context.root.join("course/starter/provided-raft");
    ensure!(
        shell.read_file("raft/src/raft.rs")? == context.read(shell.cmd(provided_raft))?,
        "raft.rs is not the provided Raft"
    );
    enter_minimal_handout(context, &[])?;
    assert_nothing_leaks(context)
}

fn assert_has_starter_code(context: &Context<'_>) -> Result<()> {
    for path in student_files(context, "3")? {
        ensure!(
            context.shell.read_file(&path)? == read_starter_code(context, &path)?,
            "{path} is not the starter code"
        );
    }
    Ok(())
}

fn read_starter_code(context: &Context<'_>, path: &str) -> Result<String> {
    let folder = context.root.join("course/starter");
    Ok(context.shell.read_file(folder.join(file_name(path)))?)
}

/// Fails if the handout in the current folder quotes or mentions material meant for instructors.
fn assert_nothing_leaks(context: &Context<'_>) -> Result<()> {
    assert_has_starter_code(context)?;
    let solution_lines = solution_only_lines(context)?;
    ensure!(!solution_lines.is_empty(), "no solution was found");
    let course_terms = compile_regex("(?i)mutants|reference solution|starter-check")?;
    let mut leaks = Vec::new();
    let handout = context.shell.current_dir();
    for path in list_files(&handout)? {
        let name = path.strip_prefix(&handout)?.display();
        for line in String::from_utf8_lossy(&fs::read(&path)?).lines() {
            if solution_lines.contains(line.trim_start()) {
                leaks.push(format!("{name} quotes a solution: {line}"));
            } else if course_terms.is_match(line) {
                leaks.push(format!("{name} refers to the course folder: {line}"));
            }
        }
    }
    ensure!(leaks.is_empty(), "{}", leaks.join("\n"));
    Ok(())
}

/// Returns the long lines of the reference solution and the model answer that the starter lacks.
fn solution_only_lines(context: &Context<'_>) -> Result<HashSet<String>> {
    let student_paths = student_files(context, "3")?;
    let mut lines = HashSet::new();
    for path in &student_paths {
        // Without ".rs", the path also matches the folder that holds the file's modules.
        let reference = format!("{}*", path.trim_end_matches(".rs"));
        let model = format!("course/right/model/{reference}");
        for file in tracked_files(context, &[&reference, &model])? {
            let text = fs::read_to_string(context.root.join(file))?;
            lines.extend(text.lines().map(|line| line.trim_start().to_string()));
        }
    }
    for path in &student_paths {
        for line in read_starter_code(context, path)?.lines() {
            lines.remove(line.trim_start());
        }
    }
    lines.retain(|line| line.chars().count() >= MIN_LEAKED_LINE_CHARS);
    Ok(lines)
}

pub fn check_model_answer(context: &Context<'_>) -> Result<()> {
    enter_copy_of(context, HANDOUT)?;
    let shell = &context.shell;
    let repository = context.repository;
    for name in ["right/model", "right/model-without-snapshots"] {
        apply_solution(repository, shell, repository.solution(name)?)?;
        context.run(cmd!(shell, "cargo fmt -p raft -p kvraft --check"))?;
        // The crates allow clippy's lints about style, because students write them.
        let output = context.run(cmd!(
            shell,
            "cargo clippy --quiet -p raft -p kvraft --no-deps
             -- --force-warn clippy::all -D warnings"
        ))?;
        output.assert_lacks("warning")?;
    }
    Ok(())
}

pub fn check_make_next(context: &Context<'_>) -> Result<()> {
    enter_copy_of(context, HANDOUT)?;
    let shell = &context.shell;
    let first_summary = [
        "2A  failed  0/2",
        r#"next: test_initial_election_2a (docs/lab2.md, "Part 2A: leader election")"#,
    ];
    let assert_one_failure = |output: &Output| {
        let failure_count = output.count_lines_with("FAILED after");
        output.ensure(failure_count == 1, "expected exactly one failure in full")
    };

    let output = context.run_failing(cmd!(shell, "make next SEED=1"))?;
    assert_summary(&output, &first_summary)?;
    assert_one_failure(&output)?;
    output.ensure(
        output.text.lines().count() <= MAX_LINES_OF_MAKE_NEXT,
        format!("expected at most {MAX_LINES_OF_MAKE_NEXT} lines"),
    )?;
    run_replay_command(context, &output)?.assert_contains("expected one leader, got none")?;

    let output = context.run_failing(cmd!(shell, "make sim LAB=2A SEED=1"))?;
    output.assert_contains("0 passed; 2 failed")?;
    // Either test may fail first. That failure is shown in full, and the other gets its first line.
    let (while_running, _) = output.text.split_once("test result:").unwrap_or_default();
    output.ensure(
        while_running.matches("FAILED after").count() == 1,
        "expected exactly one failure in full before the tests end",
    )?;
    output.assert_matches("^test_.*_2a: expected one leader, got none")?;
    output.assert_matches("^  LAB_SIM=1 .* test_re_election_2a$")?;
    assert_summary(&output, &first_summary)?;

    // A run in real time starts with the test that failed last, here the first one of 2B.
    let _memory = shell.push_env("LAB_MEMORY", "1");
    let target_dir = shell
        .var("CARGO_TARGET_DIR")
        .unwrap_or("target".to_string());
    shell.remove_path(format!("{target_dir}/debug/next-last-failure"))?;
    context.run_failing(cmd!(shell, "make next LAB=2B SEED=1"))?;
    let output = context.run_failing(cmd!(shell, "make next").env("LAB_SIM", "0"))?;
    let next_step = r#"next: test_basic_agree_2b (docs/lab2.md, "Part 2B: log replication")"#;
    assert_summary(&output, &["2A  skipped", "2B  failed  0/7", next_step])?;

    let source = shell.read_file("raft/src/raft.rs")?;
    shell.write_file("raft/src/raft.rs", source + "not Rust\n")?;
    let output = context.run_failing(cmd!(shell, "make next"))?;
    assert_summary(&output, &["next: fix the build errors above"])
}

/// The output must end with these lines, apart from make's own error message.
fn assert_summary(output: &Output, summary: &[&str]) -> Result<()> {
    let is_from_make = |line: &str| line.starts_with("make") && line.contains(": *** ");
    let lines: Vec<&str> = output.text.lines().filter(|l| !is_from_make(l)).collect();
    output.ensure(
        lines.ends_with(summary),
        format!("expected the output to end with:\n{}", summary.join("\n")),
    )
}

pub fn check_tests_fail_cleanly(context: &Context<'_>) -> Result<()> {
    enter_copy_of(context, HANDOUT)?;
    let build = cmd!(context.shell, "cargo test -q -p raft -p kvraft --no-run");
    context.run(build)?.assert_lacks("warning")?;

    let regex = compile_regex(STARTER_TESTS)?;
    let mut tests = Vec::new();
    for package in ["raft", "kvraft"] {
        for test in list_tests(context, &["-p", package, "--test", "test_test"])? {
            if regex.is_match(&test) {
                tests.push((package, test));
            }
        }
    }
    ensure!(!tests.is_empty(), "no test matches {regex}");
    for batch in tests.chunks(CONCURRENT_TESTS) {
        assert_tests_fail_with_messages(context, batch)?;
    }
    Ok(())
}

/// Runs tests side by side. Each must fail with a message, instead of passing, hanging or crashing.
fn assert_tests_fail_with_messages(context: &Context<'_>, tests: &[(&str, String)]) -> Result<()> {
    let mut running = Vec::new();
    for (package, test) in tests {
        let process = context.start(cmd!(
            context.shell,
            "cargo test --quiet -p {package} --test test_test -- --exact {test}"
        ))?;
        running.push((test, process, Instant::now() + HANG_TIMEOUT));
    }
    for (test, mut process, deadline) in running {
        let has_exited = process.wait(deadline.saturating_duration_since(Instant::now()))?;
        let output = process.output()?;
        output.ensure(has_exited, format!("{test} hangs"))?;
        output.ensure(!output.is_success(), format!("{test} passed"))?;
        let failure = output.assert_matches(r"^  \.\.\. FAILED after [0-9.]+ s -- .")?;
        println!("  {test}: {}", failure.trim_start_matches([' ', '.']));
    }
    Ok(())
}
