//! Warns about anything for which `make handin` would reject the student's code.
//!
//! The rules are checked by the `handin` program itself. It is built only once the student has
//! changed the starter code, so that it does not delay the first `make next`.

use crate::build::Builder;
use crate::handout;
use anyhow::{Context, Result};
use lab::{Lab, STUDENT_FILES};
use std::path::{Path, PathBuf};
use std::process::Command;

/// Returns the warnings about the submission for `lab`, or "" if there are none.
pub fn warnings(builder: &Builder, lab: Lab) -> String {
    let text = find_warnings(builder, lab).unwrap_or_else(|error| {
        format!("warning: cannot check the rules for submissions: {error:#}\n\n")
    });
    harness::wrap_message(&text)
}

fn find_warnings(builder: &Builder, lab: Lab) -> Result<String> {
    let cache = std::env::current_exe()?.with_file_name("next-handout");
    let Some(changed) = handout::changed_files(builder.workspace(), &cache)? else {
        return check_rules(builder, lab);
    };
    let is_submitted = |path: &PathBuf| {
        let mut files = STUDENT_FILES.iter();
        files.any(|file| path == Path::new(file.path))
    };
    let (submitted, given): (Vec<_>, Vec<_>) = changed.into_iter().partition(is_submitted);
    let mut text = describe_changes_to_given_files(&given);
    if !submitted.is_empty() {
        text += &check_rules(builder, lab)?;
    }
    Ok(text)
}

/// Only a second build could tell whether the code needs these changes, so this states a condition.
fn describe_changes_to_given_files(paths: &[PathBuf]) -> String {
    if paths.is_empty() {
        return String::new();
    }
    let names = Vec::from_iter(paths.iter().map(|path| path.display().to_string()));
    format!(
        "warning: the grader will not see your changes to {}\n  \
         `make handin` rejects code that needs them, such as code that uses an added crate.\n  \
         help: undo them, and change only the files that you submit (docs/submitting.md)\n\n",
        names.join(", ")
    )
}

fn check_rules(builder: &Builder, lab: Lab) -> Result<String> {
    let output = Command::new(builder.build_tool_once("handin")?)
        .args(["--check", lab.number()])
        .current_dir(builder.workspace())
        .output()
        .context("cannot start handin")?;
    if output.status.success() {
        return Ok(String::new());
    }
    let mut text = "warning: `make handin` would reject your code\n".to_string();
    for line in String::from_utf8_lossy(&output.stderr).lines() {
        text += &format!("  {line}\n");
    }
    Ok(text + "\n")
}
