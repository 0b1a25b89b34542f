//! Interprets the file names in a submission, which students, browsers and course systems mangle.

use std::path::{Component, Path, PathBuf};

/// The extensions of archives. The grader can read only the first four formats, and recognizes the
/// others so that its error message can name the format.
const ARCHIVE_EXTENSIONS: [&str; 13] = [
    ".tar", ".tar.gz", ".tgz", ".zip", ".7z", ".rar", ".xz", ".txz", ".bz2", ".tbz2", ".zst", ".z",
    ".lz4",
];

/// Returns whether `name` has the extension of an archive, even one that the grader cannot read.
pub fn is_archive(name: &str) -> bool {
    let name = name.to_lowercase();
    ARCHIVE_EXTENSIONS
        .iter()
        .any(|extension| name.ends_with(extension))
}

/// Returns whether `name` ends in `.rs` or `.rs.txt`, ignoring case.
pub(super) fn is_source_file(name: &str) -> bool {
    let name = name.to_lowercase();
    name.strip_suffix(".txt").unwrap_or(&name).ends_with(".rs")
}

/// Returns whether `path` is a dotfile, an editor's backup or part of a `.git` directory.
pub(super) fn is_hidden_or_backup(path: &Path) -> bool {
    let name = base_name(path);
    name.starts_with('.') || name.ends_with('~') || path.iter().any(|part| part == ".git")
}

/// Returns whether `name` is the file in which git lists a repository's submodules.
pub(super) fn is_submodule_list(name: &str) -> bool {
    normalize_path(name).ends_with(".gitmodules")
}

/// Returns the last component of `path`, or an empty string if it has none.
pub(super) fn base_name(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default();
    name.to_string_lossy().into_owned()
}

/// Returns a source file's name in lowercase, without its extension and without a suffix such as
/// ` (1)` that marks a duplicate download. Returns `None` if it is not a source file.
///
/// `Raft.rs`, `raft (1).rs` and `raft-1.rs.txt` all become `raft`. Prefixes are kept, so
/// `bell_12_34_raft.rs` becomes `bell_12_34_raft`.
pub(super) fn normalized_source_file_stem(name: &str) -> Option<String> {
    let name = name.to_lowercase();
    let name = name.strip_suffix(".txt").unwrap_or(&name);
    let stem = name.strip_suffix(".rs")?;
    let last_word_start = stem.rfind('_').map_or(0, |underscore| underscore + 1);
    let end = match stem[last_word_start..].find(['-', '(']) {
        Some(offset) => last_word_start + offset,
        None => stem.len(),
    };
    Some(stem[..end].trim().to_string())
}

/// Returns whether `name` is a mangled form of the file name `expected`. It may differ in case,
/// have a prefix such as `bell_12_` or `Late Submission - `, or have a suffix such as ` (1)`.
pub(super) fn is_variant_of_file_name(name: &str, expected: &str) -> bool {
    let stem = normalized_source_file_stem(name).unwrap_or_default();
    let last_word = stem.rsplit('_').next().map(str::trim);
    let after_prefix = name.split_once(" - ").map(|(_, rest)| rest);
    last_word == expected.strip_suffix(".rs")
        || after_prefix.is_some_and(|rest| is_variant_of_file_name(rest, expected))
}

/// Returns whether the last word of `name` directly follows a number, as in `bell_12_34_server.rs`.
pub(super) fn has_numeric_prefix(name: &str) -> bool {
    let stem = normalized_source_file_stem(name).unwrap_or_default();
    let previous_word = stem.rsplit('_').nth(1).unwrap_or_default();
    !previous_word.is_empty() && previous_word.bytes().all(|byte| byte.is_ascii_digit())
}

/// Converts an entry's name to a relative path without `.` or `..`. The result is used only for
/// comparisons, never to access the disk.
pub(super) fn normalize_path(name: &str) -> PathBuf {
    // Some Windows programs write backslashes into zip files.
    let name = name.replace('\\', "/");
    let mut path = PathBuf::new();
    for component in Path::new(&name).components() {
        match component {
            Component::Normal(part) => path.push(part),
            Component::ParentDir => {
                path.pop();
            }
            _ => {}
        }
    }
    path
}

/// Returns a key that is equal for paths that a case-insensitive file system treats as the same.
pub(super) fn case_insensitive_key(path: &Path) -> String {
    let normalized = normalize_path(&path.to_string_lossy());
    normalized.to_string_lossy().to_lowercase()
}
