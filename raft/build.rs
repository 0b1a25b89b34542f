//! The build script of `raft` and `kvraft`, which keeps old builds from being tested.
//!
//! Cargo rebuilds a crate only if a file is newer than the build, so it overlooks an older file
//! that `mv`, `cp -p` or `tar` has put in place. This program records a hash of each source file.
//! If a file's contents change but its date is older than the record, it gives the file the current
//! date. It runs at three moments:
//!
//! - As the build script, so that the record always describes what was compiled.
//! - With `before-build`, from `make`. Cargo then builds the right code.
//! - With `after-build`, from the tests that `cargo test` starts. By then it can only fail.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::hash::{DefaultHasher, Hasher};
use std::path::{Path, PathBuf};
use std::process::{self, ExitCode};
use std::time::SystemTime;
use std::{env, io};

/// The folders that have a record. Only the full handout has `tools`.
const FOLDERS: &str = "labgob labrpc linearizability raft kvraft tools";
/// The records are inside the build folder, so they also cover two workspaces that share it.
const RECORDS_DIR: &str = "source-hashes";

/// Exits with 1 if the build is old, or a file's date cannot be changed.
pub fn main() -> io::Result<ExitCode> {
    let mode = env::args().nth(1);
    if mode.as_deref() != Some("before-build") {
        // Cargo runs build scripts and tests in their package's folder.
        env::set_current_dir("..")?;
    }
    if mode.is_none() {
        println!("cargo::rerun-if-changed=src");
        if let Err(error) = run_as_build_script() {
            println!("cargo::warning=cannot record which sources were built: {error}");
        }
        return Ok(ExitCode::SUCCESS);
    }

    // This is one of the copies that the build script has left in the build folder.
    let program = env::current_exe()?;
    let mut candidates = program.ancestors().map(|dir| dir.join(RECORDS_DIR));
    let Some(records) = candidates.find(|dir| dir.is_dir()) else {
        return Ok(ExitCode::SUCCESS);
    };
    let mut overlooked = Vec::new();
    for folder in FOLDERS.split(' ') {
        let sources = Sources::read(folder, &records);
        sources.update()?;
        overlooked.extend(sources.overlooked);
    }
    if overlooked.is_empty() || mode.as_deref() == Some("before-build") {
        return Ok(ExitCode::SUCCESS);
    }
    eprintln!("error: no test ran, because cargo overlooked changed files that have old dates:");
    for path in overlooked {
        eprintln!("  {path}");
    }
    eprintln!("help: they now have the current date, so run the same command again");
    Ok(ExitCode::FAILURE)
}

fn run_as_build_script() -> io::Result<()> {
    // However the build folder was chosen, this script is under its `PROFILE/build`.
    let script = env::current_exe()?;
    let mut parents = script.ancestors().skip_while(|dir| !dir.ends_with("build"));
    let build_dir = parents.nth(2).ok_or(io::ErrorKind::NotFound)?;
    let records = build_dir.join(RECORDS_DIR);
    // `cargo test` passes this variable to the tests.
    let out_dir = PathBuf::from(env::var_os("OUT_DIR").unwrap_or_default());
    let program = out_dir.join(format!("refresh{}", env::consts::EXE_SUFFIX));
    println!("cargo::rustc-env=SOURCE_CHECKER={}", program.display());
    fs::create_dir_all(&records)?;
    for copy in [program, records.join("refresh")] {
        replace_file(&copy, |new| fs::copy(&script, new).map(drop))?;
    }

    let built_package = env::var("CARGO_PKG_NAME").unwrap_or_default();
    for folder in FOLDERS.split(' ') {
        let sources = Sources::read(folder, &records);
        // It is too late to make cargo rebuild another package, so the tests must report that one.
        if folder == built_package || sources.overlooked.is_empty() {
            sources.update()?;
        }
    }
    Ok(())
}

/// A folder's source files, compared with its record.
struct Sources {
    record: PathBuf,
    /// The hash of each file, by path. A deleted file stays, because it may come back.
    hashes: BTreeMap<String, String>,
    /// The files that differ from the record, but are not newer than it.
    overlooked: Vec<String>,
}

impl Sources {
    fn read(folder: &str, records: &Path) -> Sources {
        let record = records.join(folder);
        let record_time = modification_time(&record);
        let mut hashes = BTreeMap::new();
        for line in fs::read_to_string(&record).unwrap_or_default().lines() {
            if let Some((hash, path)) = line.split_once(' ') {
                hashes.insert(path.to_string(), hash.to_string());
            }
        }

        let mut overlooked = Vec::new();
        let mut pending = vec![folder.to_string()];
        while let Some(path) = pending.pop() {
            // Cargo marks its build folders with this file.
            if let Ok(entries) = fs::read_dir(&path)
                && !Path::new(&path).join("CACHEDIR.TAG").exists()
            {
                for entry in entries.flatten() {
                    pending.push(format!("{path}/{}", entry.file_name().to_string_lossy()));
                }
            } else if path.ends_with(".rs")
                && let Ok(contents) = fs::read(&path)
            {
                let mut hasher = DefaultHasher::new();
                hasher.write(&contents);
                let hash = hasher.finish().to_string();
                let recorded = hashes.insert(path.clone(), hash.clone());
                let has_changed = recorded.is_some_and(|recorded| recorded != hash);
                if has_changed && modification_time(Path::new(&path)) <= record_time {
                    overlooked.push(path);
                }
            }
        }
        Sources {
            record,
            hashes,
            overlooked,
        }
    }

    /// Gives the overlooked files the current date, and writes the record.
    fn update(&self) -> io::Result<()> {
        for path in &self.overlooked {
            let file = File::options().read(true).write(cfg!(windows)).open(path);
            file.and_then(|file| file.set_modified(SystemTime::now()))
                .map_err(|error| io::Error::other(format!("cannot touch {path}: {error}")))?;
        }
        let mut text = String::new();
        for (path, hash) in &self.hashes {
            text += &format!("{hash} {path}\n");
        }
        // A full or read-only build folder is no reason to fail a test of the right code.
        let _ = replace_file(&self.record, |new| fs::write(new, &text));
        Ok(())
    }
}

fn modification_time(path: &Path) -> Option<SystemTime> {
    path.metadata().and_then(|file| file.modified()).ok()
}

/// Replaces a file in one step, because another process may be using it.
fn replace_file(path: &Path, write: impl Fn(&Path) -> io::Result<()>) -> io::Result<()> {
    let new = path.with_extension(process::id().to_string());
    write(&new)?;
    fs::rename(new, path)
}
