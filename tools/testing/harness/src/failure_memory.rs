//! Remembers the failures of `make next`, `make sim` and `make hunt`, so that the next run tries
//! them first. A failure is forgotten only once further runs have passed too.

use crate::environment::is_memory_enabled;
use serde::{Deserialize, Serialize};
use std::fs;
use std::path::PathBuf;

/// The memory's file, relative to cargo's build folder, so that `cargo clean` removes it.
const MEMORY_FILE: &str = "debug/next-last-failure";

/// How a failed run was built and started. A seed replays a run only in the same way.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RunKind {
    /// A test in real time.
    RealTime,
    /// A simulated test in the quick build of `make next`.
    Quick,
    /// A simulated test in the normal build.
    Optimized,
    /// A run of the hunt.
    Hunt,
}

/// What is known about a failure's other seeds.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum FailureFrequency {
    /// Too few other seeds were tried.
    Unknown,
    /// Every seed that was tried failed.
    EverySeed,
    /// Another seed passed.
    SomeSeeds,
}

/// A failure that may not have been fixed yet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RememberedFailure {
    /// How the run was built and started.
    pub kind: RunKind,
    /// The test that failed, or the part that the hunt searched.
    pub test: String,
    /// The assignments of any variables that changed the run or its checks, such as `LAB_STRICT=1`.
    pub variables: Vec<String>,
    /// The seed, or `None` in real time.
    pub seed: Option<u64>,
    /// The scenario, if the hunt found the failure.
    pub scenario: Option<String>,
    /// The first line of the failure message. The hunt stores only the name of the check.
    pub headline: String,
    /// Whether other seeds failed too.
    pub frequency: FailureFrequency,
    /// The first of the tests that the failed command selected.
    pub first_test: String,
    /// The command that tries this failure again, and then further seeds.
    pub search_command: String,
}

impl RememberedFailure {
    /// Creates a failure about which nothing else is known.
    pub fn new(kind: RunKind, test: &str, seed: Option<u64>) -> RememberedFailure {
        RememberedFailure {
            kind,
            test: test.to_string(),
            variables: Vec::new(),
            seed,
            scenario: None,
            headline: String::new(),
            frequency: FailureFrequency::Unknown,
            first_test: String::new(),
            search_command: String::new(),
        }
    }

    /// Returns the lines to print if the user has replayed this failure, and the run passed.
    pub fn passed_replay_note(&self) -> String {
        let subject = match self.kind {
            RunKind::Hunt => "the hunt",
            _ => &self.test,
        };
        format!(
            "note: {subject} failed with this seed before.\n  Its pass proves no fix, because an \
             edit can change the run. To search again, run:\n    {}\n",
            self.search_command
        )
    }

    fn is_same_test(&self, other: &RememberedFailure) -> bool {
        self.kind == other.kind && self.test == other.test && self.variables == other.variables
    }
}

#[derive(Default, Serialize, Deserialize)]
struct Contents {
    failures: Vec<RememberedFailure>,
    has_reached_lab3: bool,
}

/// The file of remembered failures. It counts as empty if it is missing, damaged or in another
/// format, and errors while writing it are ignored.
pub struct FailureMemory {
    /// `None` if the memory is turned off.
    path: Option<PathBuf>,
}

impl FailureMemory {
    /// Opens the memory of the current workspace. With `LAB_MEMORY=0`, it stays empty.
    pub fn open() -> FailureMemory {
        let workspace = lab::workspace_root().ok().filter(|_| is_memory_enabled());
        FailureMemory {
            path: workspace.map(|root| lab::build_dir(&root).join(MEMORY_FILE)),
        }
    }

    /// Returns whether the memory keeps anything.
    pub fn is_enabled(&self) -> bool {
        self.path.is_some()
    }

    /// Returns the failures, oldest first.
    pub fn failures(&self) -> Vec<RememberedFailure> {
        self.read().failures
    }

    /// Adds a failure, which replaces one with the same kind, test and variables.
    pub fn remember(&self, failure: &RememberedFailure) {
        self.update(|contents| {
            contents.failures.retain(|old| !old.is_same_test(failure));
            contents.failures.push(failure.clone());
        });
    }

    /// Removes the failure with the same kind, test and variables.
    pub fn forget(&self, failure: &RememberedFailure) {
        self.update(|contents| contents.failures.retain(|old| !old.is_same_test(failure)));
    }

    /// Returns whether the last `make next` got as far as Lab 3, and found no failure.
    pub fn has_reached_lab3(&self) -> bool {
        self.read().has_reached_lab3
    }

    /// Sets the result of [`has_reached_lab3`](Self::has_reached_lab3).
    pub fn set_has_reached_lab3(&self, has_reached: bool) {
        self.update(|contents| contents.has_reached_lab3 = has_reached);
    }

    fn read(&self) -> Contents {
        let json = self.path.as_ref().and_then(|path| fs::read(path).ok());
        serde_json::from_slice(&json.unwrap_or_default()).unwrap_or_default()
    }

    fn update(&self, change: impl FnOnce(&mut Contents)) {
        let Some(path) = &self.path else {
            return;
        };
        let mut contents = self.read();
        change(&mut contents);
        // Renaming is atomic, so neither Ctrl-C nor a second command sees half of the file.
        let new_path = path.with_extension(std::process::id().to_string());
        let write = || -> std::io::Result<()> {
            fs::create_dir_all(path.with_file_name(""))?;
            fs::write(&new_path, serde_json::to_vec(&contents)?)?;
            fs::rename(&new_path, path)
        };
        if write().is_err() {
            let _ = fs::remove_file(&new_path);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failure_stays_until_it_is_replaced_or_forgotten() {
        let folder = tempfile::tempdir().unwrap();
        let memory = FailureMemory {
            path: Some(folder.path().join(MEMORY_FILE)),
        };
        let replaced = RememberedFailure::new(RunKind::Quick, "a", Some(1));
        let kept = [
            RememberedFailure::new(RunKind::Quick, "b", Some(2)),
            RememberedFailure::new(RunKind::Optimized, "a", Some(3)),
            RememberedFailure::new(RunKind::Quick, "a", Some(4)),
        ];
        memory.remember(&replaced);
        for failure in &kept {
            memory.remember(failure);
        }
        assert_eq!(memory.failures(), kept);
        memory.forget(&kept[0]);
        assert_eq!(memory.failures(), kept[1..]);
    }

    #[test]
    fn old_or_damaged_file_counts_as_empty() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("memory");
        let memory = FailureMemory {
            path: Some(path.clone()),
        };
        for bytes in [&b"test_a\ntest_b"[..], b"{\"failures\":[{", b"\xff\0", b""] {
            fs::write(&path, bytes).unwrap();
            assert_eq!(memory.failures(), []);
            let failure = RememberedFailure::new(RunKind::RealTime, "a", None);
            memory.remember(&failure);
            assert_eq!(memory.failures(), [failure]);
        }
    }
}
