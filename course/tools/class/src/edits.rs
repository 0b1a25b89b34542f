//! Saves the instructor's edits to files that each run writes again.

use crate::stable_hash::hash_contents;
use crate::submission::{file_name, list_folder};
use anyhow::{Context, Result};
use handin::write_atomically;
use std::fs;
use std::path::Path;

/// The folder with a checksum for each generated file. One file for all of them would not survive
/// the merging of shards.
const CHECKSUMS_DIR: &str = ".checksums";

/// The folder to which edited files are moved.
const EDITS_DIR: &str = "discarded-edits";

/// Records the `content` that the file `name` in `results` was given.
pub fn save_checksum(results: &Path, name: &str, content: &[u8]) -> Result<()> {
    write_atomically(&results.join(CHECKSUMS_DIR).join(name), checksum(content))
}

/// Moves the file `name` in `results` aside if it has changed since a run wrote it.
pub fn rescue(results: &Path, name: &str) -> Result<()> {
    let path = results.join(name);
    let expected = fs::read_to_string(results.join(CHECKSUMS_DIR).join(name));
    let (Ok(expected), Ok(content)) = (expected, fs::read(&path)) else {
        return Ok(());
    };
    if checksum(&content) == expected {
        return Ok(());
    }
    let mut copy = results.join(EDITS_DIR).join(name);
    let mut number = 1;
    while copy.exists() {
        number += 1;
        copy.set_file_name(format!("{number}-{name}"));
    }
    write_atomically(&copy, content)?;
    fs::remove_file(&path).with_context(|| format!("cannot remove {}", path.display()))
}

/// Returns a notice for each file that was moved aside, until the instructor deletes it.
pub fn list_notices(results: &Path) -> Vec<String> {
    let copies = list_folder(&results.join(EDITS_DIR)).unwrap_or_default();
    let describe = |name: String| {
        format!(
            "Your edit to {name} was discarded, because only corrections.csv changes grades. \
             Delete the copy in {EDITS_DIR}/ when you no longer need it."
        )
    };
    copies.iter().map(|p| describe(file_name(p))).collect()
}

fn checksum(content: &[u8]) -> String {
    format!("{:016x}\n", hash_contents([content]))
}
