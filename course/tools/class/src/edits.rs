//! Keeps a copy of any generated file that the instructor has edited, before a run overwrites it.

use crate::stable_hash::hash_contents;
use crate::submission::{file_name, list_folder};
use anyhow::{Context, Result};
use handin::write_atomically;
use std::fs;
use std::path::Path;

/// The folder with a checksum for each generated file. One file for all of them would not survive
/// the merging of shards.
const CHECKSUMS_DIR: &str = ".checksums";

/// The folder with the copies of edited files.
const EDITS_DIR: &str = "discarded-edits";

/// Records the checksum of the `content` that was written to the file `name` in `results`.
pub fn save_checksum(results: &Path, name: &str, content: &[u8]) -> Result<()> {
    write_atomically(&results.join(CHECKSUMS_DIR).join(name), checksum(content))
}

/// Prepares the file `name` in `results` to be replaced or removed. If it has changed since a run
/// wrote it, a copy is kept.
pub fn back_up_if_edited(results: &Path, name: &str) -> Result<()> {
    let path = results.join(name);
    let checksum_path = results.join(CHECKSUMS_DIR).join(name);
    let Ok(expected) = fs::read_to_string(&checksum_path) else {
        return Ok(());
    };
    if let Ok(content) = fs::read(&path)
        && checksum(&content) != expected
    {
        save_copy(results, name, &content)?;
    }
    fs::remove_file(&checksum_path)
        .with_context(|| format!("cannot remove {}", checksum_path.display()))
}

fn save_copy(results: &Path, name: &str, content: &[u8]) -> Result<()> {
    let mut copy = results.join(EDITS_DIR).join(name);
    let mut number = 1;
    while copy.exists() {
        number += 1;
        copy.set_file_name(format!("{number}-{name}"));
    }
    write_atomically(&copy, content)
}

/// Returns a notice for each file that was copied, until the instructor deletes it.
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
