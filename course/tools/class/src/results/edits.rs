//! Keeps a copy of any generated file that the instructor has edited, before a run overwrites it.

use crate::model::stable_hash::hash_contents;
use crate::model::submission::{file_name, list_folder};
use anyhow::{Context, Result};
use handin::write_atomically;
use std::fs;
use std::path::Path;

/// The folder that holds a checksum for each generated file. Each checksum has its own file, so
/// that the results folders of several machines can be merged by copying.
const CHECKSUMS_DIR: &str = ".checksums";

/// The folder with backups of the generated files that the instructor edited.
const EDIT_BACKUPS_DIR: &str = "discarded-edits";

/// Records the checksum of the `content` that was written to the file `name` in `results`.
pub fn save_checksum(results: &Path, name: &str, content: &[u8]) -> Result<()> {
    write_atomically(&results.join(CHECKSUMS_DIR).join(name), checksum(content))
}

/// Backs up the generated file `name` in the `results` folder, if someone has edited it since the
/// grader wrote it. Call this before replacing or removing the file.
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
    let mut copy = results.join(EDIT_BACKUPS_DIR).join(name);
    let mut number = 1;
    while copy.exists() {
        number += 1;
        copy.set_file_name(format!("{number}-{name}"));
    }
    write_atomically(&copy, content)
}

/// Returns a warning for each backup of an edited file. The warning is repeated on every run until
/// the instructor deletes the backup.
pub fn list_notices(results: &Path) -> Vec<String> {
    let copies = list_folder(&results.join(EDIT_BACKUPS_DIR)).unwrap_or_default();
    let describe = |name: String| {
        format!(
            "Your edit to {name} was discarded, because only corrections.csv changes grades. \
             Delete the copy in {EDIT_BACKUPS_DIR}/ when you no longer need it."
        )
    };
    copies.iter().map(|p| describe(file_name(p))).collect()
}

fn checksum(content: &[u8]) -> String {
    format!("{:016x}\n", hash_contents([content]))
}
