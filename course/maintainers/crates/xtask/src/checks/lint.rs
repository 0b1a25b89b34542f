//! Checks the patches and the shell scripts.

use crate::case::{Base, Solution};
use crate::context::Context;
use crate::lab_tools::list_tests;
use crate::output::compile_regex;
use crate::workspace::{
    apply_sources, install_starter_code, list_files, run_commands, tracked_files,
};
use anyhow::{Result, ensure};
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fs;
use std::path::{Path, PathBuf};
use xshell::cmd;

/// The paths under which a script may use Bash, because it needs Linux or only maintainers run it.
/// macOS has Bash 3.2, and shellcheck can limit a script to `sh` but not to that version.
const BASH_SCRIPT_PATHS: [&str; 9] = [
    ".ci/",
    "course/maintainers/benchmarks/",
    "course/maintainers/checks/",
    "course/tools/autolab/gradescope/",
    "course/tools/autolab/job",
    "course/tools/autolab/mock/",
    "tools/hunt/",
    "tools/sim/",
    "tools/testing/harness/debug",
];

pub fn check_patches(context: &Context<'_>) -> Result<()> {
    let solutions = &context.repository.solutions;
    let mut problems = find_unknown_tests(context)?;
    for solution in solutions.iter() {
        if let Err(error) = assert_patch_applies(context, solution) {
            problems.push(format!("{}: {error:#}", solution.name));
        }
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    println!("  {} patches apply", solutions.iter().count());
    Ok(())
}

/// Returns a message for each test that a mutant lists but that does not exist.
fn find_unknown_tests(context: &Context<'_>) -> Result<Vec<String>> {
    let mut tests_by_binary = BTreeMap::new();
    let mut problems = Vec::new();
    for mutant in context.repository.solutions.select("mutants", &[])? {
        for test in &mutant.tests {
            let options = test.cargo_options();
            let names = match tests_by_binary.entry(options) {
                Entry::Occupied(entry) => entry.into_mut(),
                Entry::Vacant(entry) => entry.insert(list_tests(context, &options)?),
            };
            if !names.contains(&test.name) {
                problems.push(format!("{}: there is no test {}", mutant.name, test.name));
            }
        }
    }
    Ok(problems)
}

/// The solution's diffs must apply, and its `Do` commands must change something.
fn assert_patch_applies(context: &Context<'_>, solution: &Solution) -> Result<()> {
    let shell = &context.shell;
    let folder = context.scratch.join("sources");
    shell.remove_path(&folder)?;
    let _in_folder = shell.push_dir(shell.create_dir(&folder)?);
    for package in ["raft", "kvraft"] {
        for path in list_files(&context.root.join(package).join("src"))? {
            shell.write_file(path.strip_prefix(context.root)?, fs::read(&path)?)?;
        }
    }
    if solution.base == Base::Starter {
        install_starter_code(context)?;
    }
    apply_sources(context.repository, shell, solution)?;
    if !solution.commands.is_empty() {
        let before = read_files(&folder)?;
        run_commands(context.repository, shell, solution)?;
        ensure!(
            read_files(&folder)? != before,
            "its Do commands change nothing"
        );
    }
    Ok(())
}

fn read_files(folder: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let mut files = BTreeMap::new();
    for path in list_files(folder)? {
        let contents = fs::read(&path)?;
        files.insert(path, contents);
    }
    Ok(files)
}

pub fn check_shell_scripts(context: &Context<'_>) -> Result<()> {
    context.require("command -v shellcheck")?;
    // A script's first line names its shell, in a shebang or for shellcheck.
    let first_line = compile_regex(r"^(#!.*[/ ](ba|da)?sh\s|# shellcheck shell=)")?;
    let mut scripts = Vec::new();
    for path in tracked_files(context, &[])? {
        let contents = context.shell.read_binary_file(&path)?;
        let text = String::from_utf8_lossy(&contents);
        if first_line.is_match(&text) {
            ensure!(
                text.starts_with("#!/bin/sh\n")
                    || BASH_SCRIPT_PATHS.iter().any(|one| path.starts_with(one)),
                "{path} may run on macOS, so it must start with #!/bin/sh"
            );
            scripts.push(path);
        }
    }
    let script_count = scripts.len();
    context.run(cmd!(
        context.shell,
        "shellcheck --external-sources {scripts...}"
    ))?;
    println!("  {script_count} scripts pass");
    Ok(())
}
