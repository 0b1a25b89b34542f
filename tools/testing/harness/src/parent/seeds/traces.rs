//! The folder for the traces of simulations, and the comparison of two traces.

use crate::environment::Simulations;
use anyhow::{Result, anyhow, bail};
use std::fs;
use std::path::Path;

/// Makes the folder for the traces that are wanted, and checks that files can be written there.
pub(super) fn check_folder(Simulations { traces, twice, .. }: &Simulations) -> Result<()> {
    let Some(folder) = traces.clone().or_else(|| twice.then(std::env::temp_dir)) else {
        return Ok(());
    };
    let made = fs::create_dir_all(&folder).and_then(|()| tempfile::tempfile_in(&folder));
    let folder = folder.display();
    made.map(drop).map_err(|e| {
        anyhow!("LAB_TRACE={folder}: it must be a folder in which traces can be written: {e}")
    })
}

/// Fails if two traces of one seed differ.
pub(super) fn compare(first: &Path, second: &Path) -> Result<()> {
    let read = |trace: &Path| {
        fs::read(trace).map_err(|e| anyhow!("cannot read the trace {}: {e}", trace.display()))
    };
    let (a, b) = (read(first)?, read(second)?);
    if a == b {
        return Ok(());
    }
    let mut lines = a
        .split(|byte| *byte == b'\n')
        .zip(b.split(|byte| *byte == b'\n'))
        .enumerate();
    let difference = match lines.find(|(_, (a, b))| a != b) {
        Some((i, (a, b))) => {
            format!(
                "line {}\n  {}\n  {}",
                i + 1,
                String::from_utf8_lossy(a),
                String::from_utf8_lossy(b)
            )
        }
        None => "one trace is longer than the other".to_string(),
    };
    bail!(
        "a second run with the same seed went another way, from here on:\n{difference}\nThe traces: {} {}",
        first.display(),
        second.display()
    )
}
