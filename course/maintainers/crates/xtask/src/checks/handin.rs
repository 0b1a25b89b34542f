//! `make handin` must pack each valid workspace in a portable archive, and reject the others.

use crate::case::{Handin, Solution};
use crate::context::Context;
use crate::lab_tools::read_as_submitted;
use crate::output::Output;
use crate::workspace::{file_name, student_files};
use anyhow::{Result, ensure};
use xshell::{Cmd, cmd};

const ARCHIVES: [&str; 2] = ["lab2-handin.tar", "lab3-handin.tar"];
/// The contents of the placeholder archives that stand for a student's previous submission.
const PREVIOUS_SUBMISSION: &str = "a previous submission";
const THREAD_WARNING: &str = "your solution used";
const USTAR_MAGIC_OFFSET: usize = 257;

pub fn check(context: &Context<'_>, solution: &Solution) -> Result<()> {
    for handin in &solution.handins {
        for archive in ARCHIVES {
            context.shell.write_file(archive, PREVIOUS_SUBMISSION)?;
        }
        let output = if handin.is_packed {
            assert_packs(context, handin)?
        } else {
            assert_rejects(context, handin)?
        };
        solution.assert_texts(&output)?;
        for path in context.shell.read_dir(".")? {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            ensure!(
                !name.contains("-handin.tar") || name.ends_with("-handin.tar"),
                "make handin left the temporary file {name} behind"
            );
        }
        let outcome = if handin.is_packed {
            "packed"
        } else {
            "refused"
        };
        println!("  Lab {} {outcome}", handin.lab);
    }
    Ok(())
}

fn make_handin<'a>(context: &'a Context<'_>, lab: &str) -> Cmd<'a> {
    // Lab 3 is the default, so it is requested with an empty LAB.
    let lab = if lab == "3" { "" } else { lab };
    cmd!(context.shell, "make handin LAB={lab}")
}

/// `make handin` must fail with one matching error, and leave the previous submission alone.
fn assert_rejects(context: &Context<'_>, handin: &Handin) -> Result<Output> {
    let output = context.run_failing(make_handin(context, &handin.lab))?;
    let errors = output.text.lines().filter(|l| l.starts_with("handin: "));
    output.ensure(
        errors.count() == 1,
        "expected exactly one line that starts with \"handin:\"",
    )?;
    output.assert_matches(&format!("^handin: {}; nothing was packed$", handin.pattern))?;
    for archive in ARCHIVES {
        ensure!(
            context.shell.read_binary_file(archive)? == PREVIOUS_SUBMISSION.as_bytes(),
            "make handin overwrote the previous submission"
        );
    }
    Ok(output)
}

/// `make handin` must write a valid archive, and print a matching line.
fn assert_packs(context: &Context<'_>, handin: &Handin) -> Result<Output> {
    let lab = &handin.lab;
    let archive = format!("lab{lab}-handin.tar");
    let output = context.run(make_handin(context, lab))?;
    output.assert_matches(&handin.pattern)?;

    let paths = student_files(context, lab)?;
    assert_archive_format(context, &archive, &paths)?;
    for path in &paths {
        assert_archive_has_source(context, &archive, path)?;
        output.assert_matches(&format!(" {} .*bytes", file_name(path)))?;
    }

    output.assert_contains(&format!("tar tvf {archive}"))?;
    if lab == "3" {
        output.assert_matches("make grade$")?;
    } else {
        output.assert_matches(&format!("make grade LAB={lab}$"))?;
    }
    if !handin.pattern.contains(THREAD_WARNING) {
        output.assert_lacks(THREAD_WARNING)?;
    }
    let starter = context.root.join("course/starter/raft.rs");
    if context.shell.read_file(starter)? != context.shell.read_file("raft/src/raft.rs")? {
        output.assert_lacks("raft.rs is still the starter code")?;
    }
    Ok(output)
}

/// The archive must hold exactly these files, and every installed tar program must read it.
fn assert_archive_format(context: &Context<'_>, archive: &str, paths: &[String]) -> Result<()> {
    let shell = &context.shell;
    let bytes = shell.read_binary_file(archive)?;
    let header = bytes.get(USTAR_MAGIC_OFFSET..).unwrap_or_default();
    ensure!(
        header.starts_with(b"ustar"),
        "{archive} is not a ustar archive"
    );

    context.require("command -v bsdtar")?;
    let mut expected_names: Vec<&str> = paths.iter().map(|path| file_name(path)).collect();
    expected_names.sort();
    for (program, applet) in [("tar", None), ("bsdtar", None), ("busybox", Some("tar"))] {
        if context.is_installed(program) {
            let listing = context.read(cmd!(shell, "{program} {applet...} -tf {archive}"))?;
            let mut names: Vec<&str> = listing.lines().collect();
            names.sort();
            ensure!(names == expected_names, "{program} lists {names:?}");
        }
    }
    for line in context.read(cmd!(shell, "tar -tvf {archive}"))?.lines() {
        Output::from_text(line).assert_matches("^-rw-r--r--.* 0[ /]*0 ")?;
    }
    Ok(())
}

/// The archive must hold this source file, with each of its modules inlined.
fn assert_archive_has_source(context: &Context<'_>, archive: &str, path: &str) -> Result<()> {
    let name = file_name(path);
    let packed = context.read(cmd!(context.shell, "tar -xOf {archive} {name}"))?;
    let source = context.shell.read_file(path)?;
    let is_declared = |line: &&str| line.starts_with("mod ") && line.ends_with(';');
    let is_inlined = |line: &&str| line.starts_with("mod ") && line.contains(" { // file ");
    ensure!(
        source.lines().filter(is_declared).count() == packed.lines().filter(is_inlined).count(),
        "a module of {path} is missing from {archive}"
    );
    ensure!(
        packed == read_as_submitted(context, path)?,
        "the packed {path} differs from the student's file"
    );
    Ok(())
}
