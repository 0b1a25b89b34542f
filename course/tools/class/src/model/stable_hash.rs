//! The hashes that are stored in a results folder or must agree between machines.
//!
//! The standard library's hasher and its `Hash` implementations may change between Rust releases,
//! so this module fixes both the algorithm and the encoding. Changing either would give a class a
//! different seed, or make the grader discard its stored results.

use grade::lab::{GradedTest, Lab};
use handin::Solution;
use handin::tar_writer::TarWriter;
use siphasher::sip::SipHasher13;
use std::hash::Hasher;
use std::io;
use std::path::Path;

/// The directories with the graded tests, relative to the workspace.
const TEST_DIRS: [&str; 2] = ["raft/tests", "kvraft/tests"];

/// The largest first seed. Small seeds are easier to read and to type.
const MAX_FIRST_SEED: u64 = 1_000_000;

/// SipHash-1-3 with a key of zero, over an encoding that is the same on every platform.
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

/// Derives a class's first seed from all its solutions, so that machines that each grade a shard of
/// the class agree on it. A student without a usable solution has `None`.
pub fn derive_first_seed(solutions: &[Option<Solution>]) -> u64 {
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

/// Hashes the source of the tests in `workspace`, and the selected `tests` with their points.
/// Stored results are reused only while this hash stays the same.
pub fn hash_graded_tests(workspace: &Path, tests: &[(&GradedTest, f64)]) -> u64 {
    let mut hasher = StableHasher::new();
    hasher.add_number(TEST_DIRS.len() as u64);
    for dir in TEST_DIRS {
        let dir_hash = hash_dir(&workspace.join(dir)).ok();
        hasher.add_number(dir_hash.is_some().into());
        if let Some(dir_hash) = dir_hash {
            hasher.add_number(dir_hash);
        }
    }
    let entries: Vec<String> = tests
        .iter()
        .map(|(test, points)| format!("({}, {points:?})", encode_test(test)))
        .collect();
    hasher.add_text(&format!("[{}]", entries.join(", ")));
    hasher.finish()
}

/// Hashes the names and contents of all files under `dir`.
fn hash_dir(dir: &Path) -> io::Result<u64> {
    let mut archive = TarWriter::new();
    archive.add_tree(dir)?;
    let mut hasher = StableHasher::new();
    hasher.add_bytes(&archive.finish()?);
    Ok(hasher.finish())
}

/// Encodes a test's settings for hashing. This does not use the test's `Debug` output, which
/// changes whenever the type or one of its fields is renamed.
fn encode_test(test: &GradedTest) -> String {
    format!(
        "Test {{ part: Lab{}, function: {:?}, problem: {:?}, points: {:?}, seconds: {:?}, \
         limit: {:?}, is_extra_credit: {}, is_simulated: {}, is_long: {} }}",
        test.part,
        test.function,
        test.problem,
        test.points,
        test.seconds,
        test.limit,
        test.is_extra_credit,
        test.is_simulated,
        test.is_long
    )
}

/// Existing results folders depend on the expected values, so they must never change.
#[cfg(test)]
mod tests {
    use super::*;
    use grade::lab::Part;
    use std::time::Duration;

    fn solution_with_text(lab: Lab, text: &str) -> Option<Solution> {
        let files = lab.files().iter().map(|file| (file, text.to_string()));
        Some(Solution {
            lab,
            files: files.collect(),
        })
    }

    #[test]
    fn the_first_seed_is_pinned() {
        let solutions = [
            solution_with_text(Lab::Two, "// Zoë\n"),
            None,
            solution_with_text(Lab::Three, "fn f() {}\n"),
        ];
        assert_eq!(derive_first_seed(&solutions), 448_219);
    }

    #[test]
    fn the_hash_of_the_graded_tests_is_pinned() {
        let workspace = tempfile::tempdir().unwrap();
        handin::write_atomically(&workspace.path().join("raft/tests/a.rs"), "// a\n").unwrap();
        let test = GradedTest {
            part: Part::Lab2A,
            function: "test_initial_election_2a",
            problem: "01 initial election",
            points: 5.0,
            seconds: 3.5,
            limit: Duration::from_secs(120),
            is_extra_credit: false,
            is_simulated: true,
            is_long: false,
        };
        let hash = hash_graded_tests(workspace.path(), &[(&test, 4.0), (&test, 2.5)]);
        assert_eq!(hash, 1_181_099_402_925_197_712);
    }
}
