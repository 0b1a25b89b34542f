//! CI's slice: a few of the checks outside its fixed set, which differ from commit to commit.

use crate::catalog::Catalog;
use crate::cli::SliceOptions;
use crate::context::Repository;
use crate::runner::Outcome;
use anyhow::{Result, ensure};
use sha2::{Digest, Sha256};
use std::os::unix::process::CommandExt;
use std::process::Command;
use xshell::{Shell, cmd};

/// Prints the command that runs the slice, and then becomes that command.
pub fn run(repository: &Repository, options: &SliceOptions) -> Result<Outcome> {
    let shell = Shell::new()?;
    shell.change_dir(&repository.root);
    let commit = cmd!(shell, "git rev-parse HEAD").read()?;
    let catalog = Catalog::load(repository)?;
    let fixed_set = catalog.select(&find_check_patterns(&shell.read_file(".ci/run")?))?;

    let mut names = Vec::new();
    for check in &catalog.checks {
        if !check.is_slow && !fixed_set.iter().any(|fixed| fixed.name == check.name) {
            names.push(check.name.as_str());
        }
    }
    let candidate_count = names.len();
    names.sort_by_cached_key(|name| Sha256::digest(format!("{commit} {name}")).to_vec());
    names.truncate(options.count);
    ensure!(!names.is_empty(), "the slice is empty");

    println!(
        "This commit's slice has {} of {candidate_count} checks. To repeat it, run:",
        names.len()
    );
    println!("  course/check --full {}", names.join(" "));
    if options.dry_run {
        return Ok(Outcome::Passed);
    }
    let mut command = Command::new(repository.root.join("course/check"));
    Err(command.arg("--full").args(names).exec().into())
}

/// Returns the arguments of every `course/check` command in a shell script.
fn find_check_patterns(script: &str) -> Vec<String> {
    let mut patterns = Vec::new();
    for line in script.replace("\\\n", " ").lines() {
        if !line.trim_start().starts_with('#') {
            let words = line.split_whitespace();
            let arguments = words.skip_while(|word| *word != "course/check").skip(1);
            patterns.extend(arguments.map(|word| word.trim_matches('\'').to_string()));
        }
    }
    patterns
}
