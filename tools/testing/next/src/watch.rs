//! `make next WATCH=1`: runs the tests again whenever the student saves a source file.

use crate::build::Builder;
use crate::screen::WATCH_PROMPT;
use crate::summary;
use anyhow::Result;
use rustix::process::{WaitOptions, wait};
use std::collections::BTreeMap;
use std::fs;
use std::io::IsTerminal;
use std::os::unix::process::CommandExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::thread;
use std::time::{Duration, SystemTime};

/// The folders that students edit, relative to the workspace root.
const SOURCE_FOLDERS: [&str; 2] = ["raft/src", "kvraft/src"];

const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// The escape sequence that clears the screen and moves the cursor to its top.
const CLEAR_SCREEN: &str = "\x1b[2J\x1b[H";

/// The modification time of each source file.
type SourceTimes = BTreeMap<PathBuf, SystemTime>;

/// Calls `run_tests`, and restarts this program after the next save. It never returns.
///
/// Restarting cancels the tests that are still running, because a test exits when the connection to
/// its parent closes.
pub fn run_after_each_save(
    workspace: &Path,
    builder: &Builder,
    run_tests: impl FnOnce() -> Result<ExitCode> + Send,
) -> Result<ExitCode> {
    // Reap the tests that earlier restarts canceled.
    while let Ok(Some(_)) = wait(WaitOptions::NOHANG) {}
    let mut restart = Command::new(std::env::current_exe()?);
    restart.args(std::env::args_os().skip(1));
    let tested_sources = read_source_times(workspace);

    thread::scope(|scope| {
        scope.spawn(|| {
            if let Err(error) = run_tests() {
                eprintln!("error: {error:#}");
            }
            summary::print(WATCH_PROMPT);
        });
        wait_for_save(workspace, &tested_sources);
        // Cargo would outlive the restart, and its messages would appear in the new run.
        let _paused = builder.pause();
        if std::io::stdout().is_terminal() {
            print!("{CLEAR_SCREEN}");
        }
        summary::print("A file changed. Running the tests again...\n");
        let error = restart.exec();
        // Returning would wait for the other thread, which may be waiting for the builder.
        eprintln!("error: cannot restart make next: {error}");
        std::process::exit(1)
    })
}

/// Blocks until the sources differ from `tested` and have stopped changing, because editors save
/// files in several steps.
fn wait_for_save(workspace: &Path, tested: &SourceTimes) {
    let mut previous = tested.clone();
    loop {
        thread::sleep(POLL_INTERVAL);
        let current = read_source_times(workspace);
        if current != *tested && current == previous {
            return;
        }
        previous = current;
    }
}

fn read_source_times(workspace: &Path) -> SourceTimes {
    let mut times = SourceTimes::new();
    for folder in SOURCE_FOLDERS {
        add_source_times(&workspace.join(folder), &mut times);
    }
    times
}

/// Adds the Rust files in `folder` and its subfolders. Skips hidden files, such as those of an
/// editor, and files that cannot be read.
fn add_source_times(folder: &Path, times: &mut SourceTimes) {
    let Ok(entries) = fs::read_dir(folder) else {
        return;
    };
    for entry in entries.flatten() {
        let path = entry.path();
        if entry.file_name().to_string_lossy().starts_with('.') {
            continue;
        }
        if entry.file_type().is_ok_and(|file_type| file_type.is_dir()) {
            add_source_times(&path, times);
        } else if path.extension().is_some_and(|extension| extension == "rs")
            && let Ok(modified) = path.metadata().and_then(|metadata| metadata.modified())
        {
            times.insert(path, modified);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn modules_are_watched_but_editor_files_are_not() {
        let workspace = tempfile::tempdir().unwrap();
        let folder = workspace.path().join("raft/src/raft");
        fs::create_dir_all(&folder).unwrap();
        for name in ["log.rs", ".log.rs.swp", ".#log.rs", "log.rs~"] {
            fs::write(folder.join(name), "").unwrap();
        }
        let watched: Vec<PathBuf> = read_source_times(workspace.path()).into_keys().collect();
        assert_eq!(watched, [folder.join("log.rs")]);
    }
}
