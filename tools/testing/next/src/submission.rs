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

/// The warnings about a submission.
#[derive(Default)]
pub struct Warnings {
    /// The text to print, which is empty if there are no warnings.
    pub text: String,
    /// Whether `make handin` is certain to reject the code.
    pub is_rejected: bool,
}

/// Returns the warnings about the submission for `lab`.
pub fn warnings(builder: &Builder, lab: Lab) -> Warnings {
    let mut warnings = find_warnings(builder, lab).unwrap_or_else(|error| Warnings {
        text: format!("warning: cannot check the rules for submissions: {error:#}\n\n"),
        is_rejected: false,
    });
    warnings.text = harness::wrap_message(&warnings.text);
    warnings
}

fn find_warnings(builder: &Builder, lab: Lab) -> Result<Warnings> {
    let cache = std::env::current_exe()?.with_file_name("next-handout");
    let Some(changed) = handout::changed_files(&builder.workspace, &cache)? else {
        return check_rules(builder, lab);
    };
    let is_submitted = |path: &PathBuf| {
        let mut files = STUDENT_FILES.iter();
        files.any(|file| path == Path::new(file.path))
    };
    let (submitted, given): (Vec<_>, Vec<_>) = changed.into_iter().partition(is_submitted);
    let mut warnings = if submitted.is_empty() {
        Warnings::default()
    } else {
        check_rules(builder, lab)?
    };
    warnings.text = describe_changes_to_given_files(&given) + &warnings.text;
    Ok(warnings)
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

fn check_rules(builder: &Builder, lab: Lab) -> Result<Warnings> {
    let output = Command::new(builder.build_tool_once("handin")?)
        .args(["--check", lab.number()])
        .current_dir(&builder.workspace)
        .output()
        .context("cannot start handin")?;
    if output.status.success() {
        return Ok(Warnings::default());
    }
    let mut text = "warning: `make handin` would reject your code\n".to_string();
    for line in String::from_utf8_lossy(&output.stderr).lines() {
        text += &format!("  {line}\n");
    }
    Ok(Warnings {
        text: text + "\n",
        is_rejected: true,
    })
}
