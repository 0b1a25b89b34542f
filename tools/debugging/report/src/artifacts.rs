//! Where pictures and logs are written, and how many of them are kept.

use super::report_input::ReportInput;
use super::{log_file, page};
use crate::analysis::inference::Analysis;
use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};
use std::fmt;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::path::{Path, PathBuf};
use std::time::SystemTime;

/// How many seeds of a simulated test keep their pictures. Each seed has its own picture.
const SEEDS_KEPT: usize = 5;

/// What became of a test's picture.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Artifacts {
    /// The picture was drawn.
    Drawn {
        /// The file with the test's log.
        log: String,
        /// The file with the picture.
        picture: String,
    },
    /// The picture could not be drawn.
    NotDrawn {
        /// The reason.
        why: String,
    },
}

impl fmt::Display for Artifacts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Artifacts::Drawn { log, picture } => write!(f, "  log: {log}\n  picture: {picture}"),
            Artifacts::NotDrawn { why } => write!(f, "  no picture: {why}"),
        }
    }
}

/// Writes the log and the picture.
pub fn write_artifacts(case: &Analysis<'_>, outcome: &ReportInput<'_>) -> Artifacts {
    save(case, outcome).unwrap_or_else(|e| Artifacts::NotDrawn {
        why: format!("{e:#}"),
    })
}

fn save(case: &Analysis<'_>, outcome: &ReportInput<'_>) -> Result<Artifacts> {
    let chosen = outcome.run.and_then(|run| run.folder.clone());
    let folder = chosen.map_or_else(folder, Ok)?;
    let mut name = outcome.test.to_string();
    if let Some(run) = outcome.run {
        name += "-seed-";
        let of_test = name.len();
        name += &run.seed.to_string();
        // Runs of one seed differ by their scenarios.
        if let Some(scenario) = &run.scenario {
            let mut hasher = DefaultHasher::new();
            scenario.hash(&mut hasher);
            name += &format!("-{:04x}", hasher.finish() as u16);
        }
        remove_oldest(&folder, &name[..of_test], &name);
    }
    let save = |ending: &str, text: String| {
        let path = folder.join(format!("{name}.{ending}"));
        std::fs::write(&path, text).with_context(|| cannot_write(&path))?;
        anyhow::Ok(path.display().to_string())
    };
    let kept = record::kept();
    Ok(Artifacts::Drawn {
        log: save("log", log_file::text(case, outcome, &kept))?,
        picture: save("html", page::render_html(case, outcome, &kept))?,
    })
}

fn cannot_write(path: &Path) -> String {
    format!("cannot write {}", path.display())
}

/// `target/pictures`, found from the test binary: cargo marks its target folder with CACHEDIR.TAG.
fn folder() -> Result<PathBuf> {
    let program = std::env::current_exe().unwrap_or_default();
    let marked = program
        .ancestors()
        .find(|folder| folder.join("CACHEDIR.TAG").exists());
    let folder = marked
        .or(program.parent())
        .unwrap_or(Path::new("."))
        .join("pictures");
    std::fs::create_dir_all(&folder).with_context(|| cannot_write(&folder))?;
    Ok(folder)
}

/// Makes room in `folder` for the files called `new`, of one more seed of a test: removes the oldest seeds' pictures and logs. Files that
/// are written again need no room. Other processes may do the same at the same time; a file that cannot be removed stays.
fn remove_oldest(folder: &Path, of_test: &str, new: &str) {
    let written = |entry: std::fs::DirEntry| {
        let (name, log) = (entry.file_name(), entry.path());
        let is_one = name.to_string_lossy().starts_with(of_test)
            && log.extension()? == "log"
            && log.file_stem()? != new;
        Some((
            entry
                .metadata()
                .and_then(|metadata| metadata.modified())
                .ok()?,
            log,
        ))
        .filter(|_| is_one)
    };
    // The log is written first: there is no picture without one.
    let mut logs: Vec<(SystemTime, PathBuf)> = std::fs::read_dir(folder)
        .into_iter()
        .flatten()
        .flatten()
        .filter_map(written)
        .collect();
    logs.sort();
    let surplus = (logs.len() + 1).saturating_sub(SEEDS_KEPT);
    for (_, log) in logs.into_iter().take(surplus) {
        let _ = std::fs::remove_file(log.with_extension("html"));
        let _ = std::fs::remove_file(log);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_that_is_drawn_again_removes_no_other() {
        let folder = tempfile::tempdir().unwrap();
        let count = || std::fs::read_dir(folder.path()).unwrap().count();
        (0..SEEDS_KEPT).for_each(|seed| {
            std::fs::write(folder.path().join(format!("a-seed-{seed}.log")), "").unwrap()
        });
        remove_oldest(folder.path(), "a-seed-", "a-seed-3");
        assert_eq!(count(), SEEDS_KEPT);
        remove_oldest(folder.path(), "a-seed-", "a-seed-9");
        assert_eq!(count(), SEEDS_KEPT - 1);
    }
}
