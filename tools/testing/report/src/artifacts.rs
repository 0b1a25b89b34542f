//! Writes a test's log file and failure report, and removes old ones.

use crate::analysis::inference::Analysis;
use crate::failure::{Artifacts, Failure};
use crate::log_file::format_log_file;
use crate::page;
use crate::report_input::ReportInput;
use anyhow::{Context, Result};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// How many seeds of one simulated test keep their log file and failure report. The oldest files
/// are removed.
const MAX_SEEDS_PER_TEST: usize = 5;

/// Writes the log file and the failure report of the current test.
pub fn write_artifacts(analysis: &Analysis<'_>, input: &ReportInput<'_>) -> Artifacts {
    let failure = input
        .has_failed
        .then(|| Failure::from_message(input.message));
    write_artifacts_of_run(analysis, input, failure.as_ref(), None)
}

/// Like [`write_artifacts`], with the `failure` that the input's message displays. If a test is
/// repeated in real time, `run_number` keeps the files of its runs apart.
pub fn write_artifacts_of_run(
    analysis: &Analysis<'_>,
    input: &ReportInput<'_>,
    failure: Option<&Failure>,
    run_number: Option<u64>,
) -> Artifacts {
    let result = try_write_artifacts(analysis, input, failure, run_number);
    result.unwrap_or_else(|error| Artifacts::NotDrawn {
        why: format!("{error:#}"),
    })
}

fn try_write_artifacts(
    analysis: &Analysis<'_>,
    input: &ReportInput<'_>,
    failure: Option<&Failure>,
    run_number: Option<u64>,
) -> Result<Artifacts> {
    let dir = match input.run.and_then(|run| run.folder.clone()) {
        Some(dir) => dir,
        None => create_default_output_dir()?,
    };
    let mut file_stem = input.test.to_string();
    if let Some(run) = input.run {
        let test_prefix = format!("{}-seed-", input.test);
        file_stem = format!("{test_prefix}{}", run.seed);
        // Runs with the same seed but different scenarios get different files.
        if let Some(scenario) = &run.scenario {
            let mut hasher = DefaultHasher::new();
            scenario.hash(&mut hasher);
            file_stem += &format!("-{:04x}", hasher.finish() as u16);
        }
        remove_oldest_seeds(&dir, &test_prefix, &file_stem);
    } else if let Some(number) = run_number {
        file_stem += &format!("-run-{number}");
    }
    let write = |extension: &str, contents: String| {
        let path = dir.join(format!("{file_stem}.{extension}"));
        fs::write(&path, contents).with_context(|| write_error_message(&path))?;
        anyhow::Ok(path.display().to_string())
    };
    if input.is_for_play()
        && let Some(layout) = &analysis.vote_layout
    {
        let path = dir.join(record::VoteLayout::FILE_NAME);
        fs::write(&path, serde_json::to_vec(layout)?)
            .with_context(|| write_error_message(&path))?;
    }
    let log = record::recorded_log();
    Ok(Artifacts::Drawn {
        log: write("log", format_log_file(analysis, input, &log))?,
        picture: write("html", page::render_html(analysis, input, failure, &log))?,
    })
}

fn write_error_message(path: &Path) -> String {
    format!("cannot write {}", path.display())
}

/// Creates the workspace's `target/pictures`, or `$CARGO_TARGET_DIR/pictures`, and returns its
/// path. Outside a workspace, the path is relative to the current directory.
///
/// This ignores `CARGO_BUILD_TARGET_DIR`, with which the dev container moves only the builds.
fn create_default_output_dir() -> Result<PathBuf> {
    let workspace = lab::workspace_root().unwrap_or_default();
    let target_dir = std::env::var_os("CARGO_TARGET_DIR").unwrap_or("target".into());
    let dir = workspace.join(target_dir).join("pictures");
    fs::create_dir_all(&dir).with_context(|| write_error_message(&dir))?;
    Ok(dir)
}

/// Makes room for the files named `new_stem` by removing the oldest files whose names start with
/// `test_prefix`. Files that are about to be overwritten do not count toward the limit.
///
/// Errors are ignored, because other processes may be removing the same files.
fn remove_oldest_seeds(dir: &Path, test_prefix: &str, new_stem: &str) {
    let Ok(entries) = fs::read_dir(dir) else {
        return;
    };
    // The log file is written first, so every failure report has one.
    let mut logs: Vec<(SystemTime, PathBuf)> = Vec::new();
    for entry in entries.flatten() {
        let path = entry.path();
        let is_log_of_other_seed = entry.file_name().to_string_lossy().starts_with(test_prefix)
            && path.extension().is_some_and(|extension| extension == "log")
            && path.file_stem().is_some_and(|stem| stem != new_stem);
        if is_log_of_other_seed
            && let Ok(modified) = entry.metadata().and_then(|metadata| metadata.modified())
        {
            logs.push((modified, path));
        }
    }
    logs.sort();
    let excess = (logs.len() + 1).saturating_sub(MAX_SEEDS_PER_TEST);
    for (_, log) in logs.into_iter().take(excess) {
        let _ = fs::remove_file(log.with_extension("html"));
        let _ = fs::remove_file(log);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_new_seed_evicts_the_files_of_an_old_one() {
        let dir = tempfile::tempdir().unwrap();
        let file_count = || fs::read_dir(dir.path()).unwrap().count();
        for seed in 0..MAX_SEEDS_PER_TEST {
            fs::write(dir.path().join(format!("a-seed-{seed}.log")), "").unwrap();
        }
        remove_oldest_seeds(dir.path(), "a-seed-", "a-seed-3");
        assert_eq!(file_count(), MAX_SEEDS_PER_TEST);
        remove_oldest_seeds(dir.path(), "a-seed-", "a-seed-9");
        assert_eq!(file_count(), MAX_SEEDS_PER_TEST - 1);
    }
}
