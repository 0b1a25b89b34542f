//! The hashes that are stored in a results folder or must agree between machines.
//!
//! The standard library's hasher and its `Hash` implementations may change between Rust releases,
//! so this module fixes both the algorithm and the encoding. Changing either would give a class a
//! different seed, or make the grader discard its stored results.

use grade::HiddenTests;
use grade::lab::Lab;
use handin::Solution;
use handin::tar_writer::TarWriter;
use siphasher::sip::SipHasher13;
use std::fs::File;
use std::hash::Hasher;
use std::io::{self, Write};
use std::path::{Path, PathBuf};

/// The directories with the graded tests, relative to the workspace.
const TEST_DIRS: [&str; 2] = ["raft/tests", "kvraft/tests"];

/// The largest first seed. Small seeds are easier to read and to type.
const MAX_FIRST_SEED: u64 = 1_000_000;

/// SipHash-1-3 with a key of zero, over an encoding that is the same on every platform.
#[derive(Clone)]
struct StableHasher(SipHasher13);

impl StableHasher {
    fn new() -> StableHasher {
        StableHasher(SipHasher13::new_with_keys(0, 0))
    }

    fn add_number(&mut self, number: u64) {
        self.0.write(&number.to_le_bytes());
    }

    fn add_bytes(&mut self, bytes: &[u8]) {
        self.add_number(bytes.len() as u64);
        self.0.write(bytes);
    }

    /// Like [`StableHasher::add_bytes`] for a file's contents, but reads them piece by piece.
    fn add_file(&mut self, path: &Path) -> io::Result<()> {
        let mut file = File::open(path)?;
        self.add_number(file.metadata()?.len());
        io::copy(&mut file, self)?;
        Ok(())
    }

    /// Adds `text` and a terminator, which is a byte that never occurs in UTF-8.
    fn add_text(&mut self, text: &str) {
        self.0.write(text.as_bytes());
        self.0.write(&[0xff]);
    }

    fn add_solution(&mut self, solution: &Solution) {
        self.add_number(match solution.lab {
            Lab::Two => 0,
            Lab::Three => 1,
        });
        self.add_number(solution.files.len() as u64);
        for (file, text) in &solution.files {
            self.add_text(file.name);
            self.add_text(file.path);
            self.add_text(text);
        }
    }

    fn finish(self) -> u64 {
        self.0.finish()
    }
}

impl Write for StableHasher {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Derives a class's first seed from all its solutions, so that machines that each grade a shard of
/// the class agree on it. A student without a usable solution has `None`.
pub fn derive_first_seed(solutions: &[Option<&Solution>]) -> u64 {
    let mut hasher = StableHasher::new();
    hasher.add_number(solutions.len() as u64);
    for solution in solutions {
        hasher.add_number(solution.is_some().into());
        if let Some(solution) = solution {
            hasher.add_solution(solution);
        }
    }
    1 + hasher.finish() % MAX_FIRST_SEED
}

/// Hashes a solution together with the `configuration` that it is graded with. The hash names the
/// file with the stored test results.
pub fn hash_test_run(configuration: &str, solution: &Solution) -> u64 {
    let mut hasher = StableHasher::new();
    hasher.add_text(configuration);
    hasher.add_solution(solution);
    hasher.finish()
}

/// Hashes the contents of some files, in order.
pub fn hash_contents(contents: impl IntoIterator<Item = impl AsRef<[u8]>>) -> u64 {
    let mut hasher = StableHasher::new();
    for bytes in contents {
        hasher.add_bytes(bytes.as_ref());
    }
    hasher.finish()
}

/// Like [`hash_contents`] for the files at `paths`. An unreadable file counts as empty.
pub fn hash_files(paths: &[PathBuf]) -> u64 {
    let mut hasher = StableHasher::new();
    for path in paths {
        let mut with_file = hasher.clone();
        match with_file.add_file(path) {
            Ok(()) => hasher = with_file,
            Err(_) => hasher.add_bytes(&[]),
        }
    }
    hasher.finish()
}

/// Hashes the source of the tests in `workspace`, and that of the `hidden` tests.
pub fn hash_test_sources(workspace: &Path, hidden: Option<&HiddenTests>) -> u64 {
    let mut hasher = StableHasher::new();
    for dir in TEST_DIRS {
        hasher.add_number(hash_dir(&workspace.join(dir)).unwrap_or_default());
    }
    for (_, source) in hidden.iter().flat_map(|hidden| hidden.files()) {
        hasher.add_text(source);
    }
    hasher.finish()
}

/// Hashes the names and contents of all files under `dir`.
fn hash_dir(dir: &Path) -> io::Result<u64> {
    let mut archive = TarWriter::new();
    archive.add_tree(dir)?;
    Ok(hash_contents([archive.finish()?]))
}

/// Existing results folders depend on the expected values, so they must never change.
#[cfg(test)]
mod tests {
    use super::*;

    fn solution_with_text(lab: Lab, text: &str) -> Solution {
        let files = lab
            .files()
            .iter()
            .map(|file| (file, text.to_string()))
            .collect();
        Solution { lab, files }
    }

    #[test]
    fn the_first_seed_is_pinned() {
        let lab2 = solution_with_text(Lab::Two, "// Zoë\n");
        let lab3 = solution_with_text(Lab::Three, "fn f() {}\n");
        let solutions = [Some(&lab2), None, Some(&lab3)];
        assert_eq!(derive_first_seed(&solutions), 448_219);
    }
}
