//! Prepares the folder for simulation traces, and compares two traces.

use crate::environment::Environment;
use crate::parent::temp_dir::TempDir;
use anyhow::{Result, anyhow, bail};
use std::fs;
use std::path::Path;

/// If traces will be written, creates their folder and checks that it is writable.
pub(super) fn prepare_trace_dir(environment: &Environment) -> Result<()> {
    let dir = match &environment.trace_dir {
        Some(dir) => dir.clone(),
        None if environment.checks_determinism => std::env::temp_dir(),
        None => return Ok(()),
    };
    if let Err(error) = fs::create_dir_all(&dir).and_then(|()| TempDir::new_in(&dir)) {
        bail!(
            "LAB_TRACE={}: expected a writable folder: {error}",
            dir.display()
        );
    }
    Ok(())
}

/// Compares two traces of the same seed. If they differ, the error shows the first difference.
pub(super) fn ensure_identical(first_path: &Path, second_path: &Path) -> Result<()> {
    let first = read_trace(first_path)?;
    let second = read_trace(second_path)?;
    if first == second {
        return Ok(());
    }
    bail!(
        "two runs with the same seed diverged:\n{}\nThe traces: {} {}\n\
         See \"Why a replay may differ\" in docs/simulation.md.",
        describe_first_difference(&first, &second),
        first_path.display(),
        second_path.display()
    )
}

fn read_trace(path: &Path) -> Result<Vec<u8>> {
    fs::read(path).map_err(|error| anyhow!("cannot read the trace {}: {error}", path.display()))
}

fn describe_first_difference(first: &[u8], second: &[u8]) -> String {
    let first_lines = first.split(|byte| *byte == b'\n');
    let second_lines = second.split(|byte| *byte == b'\n');
    for (index, (first_line, second_line)) in first_lines.zip(second_lines).enumerate() {
        if first_line != second_line {
            return format!(
                "line {}\n  {}\n  {}",
                index + 1,
                String::from_utf8_lossy(first_line),
                String::from_utf8_lossy(second_line)
            );
        }
    }
    "one trace is longer than the other".to_string()
}
