//! Keeps stray files, and above all copies of a solution, out of a handout.
//!
//! In `raft` and `kvraft`, a file belongs only if cargo compiles it, or if compiled code or a
//! manifest has its path in a string. Elsewhere, it must be text or a PNG image, because an archive
//! could hide anything. A solution that passes these rules is recognized by its text.

use crate::read_crate;
use anyhow::{Result, bail};
use lab::STUDENT_FILES;
use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use walkdir::WalkDir;

const LAB_PACKAGES: [&str; 2] = ["raft", "kvraft"];
const MODEL_ANSWER_DIR: &str = "course/right/model";
const FROZEN_REFERENCE_DIR: &str = "course/right/frozen";

/// Any solution defines these types, and nothing else in the lab does.
const SOLUTION_TYPES: [&str; 3] = ["Raft", "KVServer", "Clerk"];

/// A shorter line of a solution can occur elsewhere by chance. So can a few longer ones.
const MIN_DISTINCTIVE_LINE_BYTES: usize = 30;
const MIN_COPIED_LINES: usize = 6;

/// The files that `course/handout-files` adds, as paths in the handout.
pub struct ChosenFiles {
    /// All of them, including those in a listed folder.
    pub matched: BTreeSet<PathBuf>,
    /// Those that have a line of their own. Only they may contain a solution.
    pub named: BTreeSet<PathBuf>,
}

/// Removes the files that do not belong in `handout`, and returns their paths.
///
/// # Errors
/// Fails if a file looks like a solution, such as that in `repository`.
pub fn remove_stray_files(
    handout: &Path,
    repository: &Path,
    chosen: &ChosenFiles,
) -> Result<Vec<PathBuf>> {
    let handout = &handout.canonicalize()?;
    let mut used = BTreeSet::new();
    for package in LAB_PACKAGES {
        used.extend(list_used_files(handout, package)?);
    }
    let model_answer = repository.join(MODEL_ANSWER_DIR);
    let solutions = read_solutions(&[repository, &model_answer])?;
    // The repository's own four files may hold the starter code, or only a part of a solution.
    let finished_solutions =
        read_solutions(&[&model_answer, &repository.join(FROZEN_REFERENCE_DIR)])?;

    let mut strays = Vec::new();
    let mut copies = String::new();
    for file in list_files(handout)? {
        let path = file.strip_prefix(handout)?;
        if chosen.named.contains(path) {
            continue;
        }
        let bytes = fs::read(&file)?;
        if STUDENT_FILES.iter().any(|own| path == Path::new(own.path)) {
            if is_more_than_starter(&String::from_utf8_lossy(&bytes), &finished_solutions) {
                copies += &format!(
                    "\n  {} (from course/starter or course/minimal)",
                    path.display()
                );
            }
            continue;
        }
        let belongs = if LAB_PACKAGES.iter().any(|package| path.starts_with(package)) {
            used.contains(&file)
        } else {
            !bytes.contains(&0) || bytes.starts_with(b"\x89PNG")
        };
        if !belongs && !chosen.matched.contains(path) {
            fs::remove_file(&file)?;
            strays.push(path.to_path_buf());
        } else if is_solution(&String::from_utf8_lossy(&bytes), &solutions) {
            copies += &format!("\n  {}", path.display());
        }
    }
    if !copies.is_empty() {
        bail!(
            "no handout was built, because these files look like a solution:{copies}\n\
             help: move them to course/. To hand one out, list its path in course/handout-files"
        );
    }
    Ok(strays)
}

/// Returns the canonical paths of the files that a build or a test of `package` reads.
fn list_used_files(handout: &Path, package: &str) -> Result<BTreeSet<PathBuf>> {
    let folder = handout.join(package);
    let mut sources = Vec::new();
    for file in list_files(&folder)? {
        let path = file.strip_prefix(&folder)?.to_string_lossy();
        let is_crate_root = match path.split('/').collect::<Vec<_>>()[..] {
            ["build.rs"] | ["src", "lib.rs"] | ["tests", "support", _, "lib.rs"] => true,
            ["tests" | "examples" | "benches", _, "main.rs"] => true,
            ["tests" | "examples" | "benches", name] => name.ends_with(".rs"),
            _ => false,
        };
        if is_crate_root {
            sources.extend(read_crate(handout, &format!("{package}/{path}"))?.files);
        } else if file.ends_with("Cargo.toml") {
            sources.push(file);
        }
    }
    let mut used = BTreeSet::new();
    for source in sources {
        for string in fs::read_to_string(&source)?.split('"') {
            for path in [source.with_file_name(string), folder.join(string)] {
                used.extend(path.canonicalize());
            }
        }
        used.insert(source);
    }
    Ok(used)
}

/// Returns the distinctive lines of each file of the solutions in `workspaces`.
fn read_solutions(workspaces: &[&Path]) -> Result<Vec<BTreeSet<String>>> {
    let mut solutions = Vec::new();
    for workspace in workspaces {
        for own in STUDENT_FILES {
            let file = workspace.join(own.path);
            let modules = list_files(&file.with_extension(""))?;
            for bytes in modules.iter().chain([&file]).flat_map(fs::read) {
                solutions.push(distinctive_lines(&String::from_utf8_lossy(&bytes)));
            }
        }
    }
    Ok(solutions)
}

/// Returns whether `text` defines a solution's type, or has half the lines of one of `solutions`.
fn is_solution(text: &str, solutions: &[BTreeSet<String>]) -> bool {
    let defines = |name: &&str| text.contains(&format!("pub struct {name} {{"));
    let lines = distinctive_lines(text);
    SOLUTION_TYPES.iter().any(defines)
        || solutions.iter().any(|solution| {
            solution.intersection(&lines).count() >= MIN_COPIED_LINES.max(solution.len() / 2)
        })
}

/// Returns whether `text` has three quarters of the lines of one of `solutions`. The starter code
/// has up to two thirds, because a solution keeps its declarations and comments.
fn is_more_than_starter(text: &str, solutions: &[BTreeSet<String>]) -> bool {
    let lines = distinctive_lines(text);
    solutions.iter().any(|solution| {
        solution.intersection(&lines).count() >= MIN_COPIED_LINES.max(solution.len() * 3 / 4)
    })
}

/// Returns the long lines, without what a diff, a quotation or a comment puts before them.
fn distinctive_lines(text: &str) -> BTreeSet<String> {
    text.lines()
        .map(|line| line.trim_start_matches([' ', '\t', '+', '-', '<', '>', '/']))
        .filter(|line| line.len() >= MIN_DISTINCTIVE_LINE_BYTES)
        .map(String::from)
        .collect()
}

/// Lists the files under `folder`, which need not exist, in sorted order.
fn list_files(folder: &Path) -> Result<Vec<PathBuf>> {
    let mut files = Vec::new();
    if folder.is_dir() {
        for entry in WalkDir::new(folder).sort_by_file_name() {
            let entry = entry?;
            if entry.file_type().is_file() {
                files.push(entry.into_path());
            }
        }
    }
    Ok(files)
}
