//! Copies the workspace that a hand-in is built in, and puts the files of the hand-in into it.

use crate::lab::FILES;
use crate::starter;
use anyhow::{Context, Result};
use handin::given;
use handin::ustar::{Archive, TIME};
use std::fs;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::io;
use std::path::Path;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// What students get of the workspace, without its pages: the lab's crates, the tools, and the manifests. The first folder makes that of
/// the copy.
const COPIED: [&str; 8] = [
    "labgob",
    "labrpc",
    "linearizability",
    "raft",
    "kvraft",
    "tools",
    "Cargo.toml",
    "Cargo.lock",
];

/// Copies the workspace `from`, without the four files, and the starter, which the grader recognises. Of a student's workspace, copies the
/// files that he was given, without his changes.
///
/// All copies have one old time of change. Git gives new times to files that it writes, whatever is in them, and cargo would build again
/// what the cache has.
pub fn copy(from: &Path, to: &Path) -> Result<()> {
    let copied = || -> Result<()> {
        let time = Some(UNIX_EPOCH + Duration::from_secs(TIME));
        let given = tempfile::tempdir()?;
        let from = if given::unpack(from, given.path())? {
            given.path()
        } else {
            from
        };
        // A student's workspace has no starter.
        let starter = Some(starter::FOLDER).filter(|folder| from.join(folder).exists());
        for part in COPIED.into_iter().chain(starter) {
            let (from, to) = (from.join(part), to.join(part));
            if from.is_dir() {
                copy_folder(&from, &to, time)?
            } else {
                copy_file(&from, &to, time)?
            }
        }
        for path in FILES.iter().map(|file| to.join(file.path)) {
            // The workspace inside autograde.tar has none of them.
            if path.exists() {
                fs::remove_file(&path)?;
            }
            let modules = path.with_extension("");
            if modules.exists() {
                fs::remove_dir_all(modules)?;
            }
        }
        Ok(())
    };
    copied().with_context(|| {
        format!(
            "cannot copy {}; is it the lab's workspace (--workspace)?",
            from.display()
        )
    })
}

/// Puts four empty files in their places: cargo loads every member's manifest and looks for its sources.
pub(crate) fn lay_empty_files(workspace: &Path) -> Result<()> {
    FILES
        .iter()
        .try_for_each(|file| handin::write(&workspace.join(file.path), ""))
}

/// Makes cargo take the sources of all dependencies from the folder `vendor`. A relative path starts at the workspace.
pub fn use_vendored_sources(workspace: &Path, vendor: &Path) -> Result<()> {
    let text = format!(
        "[source.crates-io]\nreplace-with = \"vendored\"\n\n[source.vendored]\ndirectory = {:?}\n",
        vendor.display().to_string()
    );
    handin::write(&workspace.join(".cargo/config.toml"), text)
}

/// Copies plain files and folders; passes over links. The copies have this time of change, or that of the originals.
pub(crate) fn copy_folder(from: &Path, to: &Path, time: Option<SystemTime>) -> io::Result<()> {
    fs::create_dir_all(to)?;
    copy_entries(from, to, time)
}

/// Fails if somebody removes the folder `to` meanwhile.
fn copy_entries(from: &Path, to: &Path, time: Option<SystemTime>) -> io::Result<()> {
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let (kind, to) = (entry.file_type()?, to.join(entry.file_name()));
        if kind.is_dir() {
            fs::create_dir(&to).or_else(|e| if to.is_dir() { Ok(()) } else { Err(e) })?;
            copy_entries(&entry.path(), &to, time)?;
        } else if kind.is_file() {
            copy_file(&entry.path(), &to, time)?;
        }
    }
    Ok(())
}

/// A number that changes with the names and contents of the files of a workspace.
pub fn fingerprint(workspace: &Path) -> io::Result<u64> {
    let mut files = Archive::begin();
    files.files_below(workspace)?;
    let mut hasher = DefaultHasher::new();
    files.finish()?.hash(&mut hasher);
    Ok(hasher.finish())
}

/// Cargo decides by the time of change what must be rebuilt.
fn copy_file(from: &Path, to: &Path, time: Option<SystemTime>) -> io::Result<()> {
    fs::copy(from, to)?;
    let time = time.map_or_else(|| fs::metadata(from)?.modified(), Ok)?;
    // The copy of a file that nobody may write cannot be opened for writing.
    fs::File::open(to)?.set_modified(time)
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::path::PathBuf;
    use std::process::Command;

    fn pristine() -> PathBuf {
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../../..")
    }

    #[test]
    fn a_fingerprint_changes_with_the_content_of_a_file_and_not_with_its_time() {
        let folder = tempfile::tempdir().unwrap();
        let file = folder.path().join("lib.rs");
        let of = |text: &str, time| {
            fs::write(&file, text).unwrap();
            fs::File::open(&file).unwrap().set_modified(time).unwrap();
            fingerprint(folder.path()).unwrap()
        };
        assert_eq!(of("a", UNIX_EPOCH), of("a", SystemTime::now()));
        assert_ne!(of("a", UNIX_EPOCH), of("b", UNIX_EPOCH));
    }

    #[test]
    fn the_four_files_are_the_hand_ins_and_the_rest_is_pristine() {
        let folder = tempfile::tempdir().unwrap();
        let to = folder.path();
        copy(&pristine(), to).unwrap();
        assert!(FILES.iter().all(|file| !to.join(file.path).exists()));
        let files = FILES
            .iter()
            .zip(["a", "b", "c", "d"].map(str::to_string))
            .collect();
        handin::Solution {
            lab: lab::Lab::Three,
            files,
        }
        .lay(to)
        .unwrap();
        assert_eq!(
            fs::read_to_string(to.join("kvraft/src/server.rs")).unwrap(),
            "b"
        );
        for root in ["raft/src/lib.rs", "kvraft/src/lib.rs"] {
            assert!(
                fs::read_to_string(to.join(root))
                    .unwrap()
                    .contains("#![forbid(unsafe_code)]"),
                "{root}"
            );
            let changed = fs::metadata(to.join(root)).unwrap().modified().unwrap();
            assert_eq!(changed, UNIX_EPOCH + Duration::from_secs(TIME));
        }
    }

    /// Whatever the sources of the grader include from other folders must be in autograde.tar too.
    #[test]
    fn cargo_can_load_a_copy_and_it_has_all_that_the_grader_includes() {
        let folder = tempfile::tempdir().unwrap();
        copy(&pristine(), folder.path()).unwrap();
        lay_empty_files(folder.path()).unwrap();
        let mut cargo = Command::new(env!("CARGO"));
        cargo.args(["metadata", "--no-deps", "--offline", "--format-version=1"]);
        let output = cargo.current_dir(folder.path()).output().unwrap();
        assert!(
            String::from_utf8(output.stdout)
                .unwrap()
                .contains("/tools/grading/grade/Cargo.toml\"")
        );
        let mut places: Vec<PathBuf> = [
            "grading/grade",
            "grading/handin",
            "testing/lab",
            "grading/rules",
        ]
        .map(|tool| folder.path().join("tools").join(tool))
        .into();
        while let Some(place) = places.pop() {
            if place.is_dir() {
                places.extend(
                    fs::read_dir(&place)
                        .unwrap()
                        .map(|entry| entry.unwrap().path()),
                );
                continue;
            }
            let text = fs::read_to_string(&place).unwrap();
            for rest in text.split("include_str!(\"").skip(1) {
                let path = rest.split('"').next().unwrap();
                assert!(place.with_file_name(path).is_file(), "{path} is missing");
            }
        }
    }
}
