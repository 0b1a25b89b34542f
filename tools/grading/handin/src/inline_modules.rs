//! Inlines a student's module files for submission, and splits them out again for grading.
//!
//! A student may write `mod election;` in raft.rs and put the code in raft/src/raft/election.rs. A
//! submission has a fixed set of files, so [`read_with_inlined_modules`] replaces the declaration
//! with the module's text, between two comments that name its file. [`split_inlined_modules`]
//! restores the files, so that compiler errors and panics refer to lines that the student knows.

use crate::mod_declarations::{MAX_MODULE_DEPTH, ModDeclaration, find_mod_declarations};
use anyhow::{Context, Result, anyhow, ensure};
use std::fs;
use std::path::{Path, PathBuf};

/// The maximum size of one file in a submission, including its inlined modules.
pub const MAX_FILE_BYTES: u64 = 1 << 20;

/// The text that opens an inlined module. It replaces the semicolon of `mod name;`, and is followed
/// by the path of the module's file.
const MODULE_START_MARKER: &str = " { // file ";

/// The text that closes an inlined module. It starts a new line, and is followed by the path of the
/// module's file.
const MODULE_END_MARKER: &str = "} // end of file ";

/// A callback that returns the text of a source file, or `None` if there is no such file.
///
/// It allows the grader to read files straight from an archive, so that untrusted entry names never
/// become paths on disk.
pub type SourceLoader<'a> = &'a dyn Fn(&Path) -> Option<Result<String>>;

/// Reads the student file at `path` within `workspace`, and returns it with its modules inlined.
pub fn read_with_inlined_modules(workspace: &Path, path: &str) -> Result<String> {
    let load = |file: &Path| file.is_file().then(|| read_source_file(file));
    load_with_inlined_modules(&load, &workspace.join(path), path)
}

fn read_source_file(file: &Path) -> Result<String> {
    let bytes = fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
    rules::decode_source(bytes).map_err(|error| anyhow!("{} {error}", file.display()))
}

/// Like [`read_with_inlined_modules`], but gets all files from `load`.
///
/// `location` is the path at which `load` finds the student file. `workspace_path` is the path
/// where that file belongs in the workspace, such as `raft/src/raft.rs`.
pub fn load_with_inlined_modules(
    load: SourceLoader<'_>,
    location: &Path,
    workspace_path: &str,
) -> Result<String> {
    let text = load(location).with_context(|| format!("{} is missing", location.display()))?;
    let file = SourceFile {
        text: text?,
        location: location.to_path_buf(),
        workspace_path: workspace_path.to_string(),
        module_dir: location.with_extension(""),
    };
    inline_recursively(load, &file, 0)
}

/// A student file, or the file of one of its modules.
struct SourceFile {
    text: String,
    /// The path at which the loader found the file.
    location: PathBuf,
    /// The path that [`split_inlined_modules`] will give the file.
    workspace_path: String,
    /// The directory in which the compiler looks for the modules that this file declares.
    module_dir: PathBuf,
}

fn inline_recursively(load: SourceLoader<'_>, file: &SourceFile, depth: usize) -> Result<String> {
    ensure!(
        depth < MAX_MODULE_DEPTH,
        "{} is nested more than {MAX_MODULE_DEPTH} modules deep; check for a module that includes \
         itself",
        file.location.display()
    );
    let mut output = String::new();
    let mut copied_up_to = 0;
    for declaration in find_mod_declarations(&file.text) {
        // If the module has no file, the compiler reports that, unless a `cfg` disables the module.
        let Some(module) = load_module(load, file, &declaration)? else {
            continue;
        };
        let module_text = inline_recursively(load, &module, depth + 1)?;

        // Copy everything up to the semicolon, except for the `#[path]` attribute.
        if let Some(attribute) = &declaration.path_attribute {
            output += &file.text[copied_up_to..attribute.byte_range.start];
            copied_up_to = attribute.byte_range.end;
        }
        output += &file.text[copied_up_to..declaration.semicolon_offset];
        copied_up_to = declaration.semicolon_offset + 1;

        let path = &module.workspace_path;
        output += &format!("{MODULE_START_MARKER}{path}\n{module_text}");
        if !module_text.ends_with('\n') {
            output.push('\n');
        }
        output += &format!("{MODULE_END_MARKER}{path}\n");
        // Check early, because a few small files that declare each other can grow exponentially.
        check_inlined_size(&file.location, &output)?;
    }
    output += &file.text[copied_up_to..];
    check_inlined_size(&file.location, &output)?;
    Ok(output)
}

/// Loads the file of a module that `parent` declares, looking in the same places as the compiler.
fn load_module(
    load: SourceLoader<'_>,
    parent: &SourceFile,
    declaration: &ModDeclaration,
) -> Result<Option<SourceFile>> {
    let mut default_dir = parent.module_dir.clone();
    default_dir.extend(&declaration.module_path);
    let is_top_level = declaration.module_path.len() == 1;
    let candidates = match &declaration.path_attribute {
        Some(attribute) if is_top_level => vec![parent.location.with_file_name(&attribute.file)],
        Some(attribute) => vec![default_dir.with_file_name(&attribute.file)],
        None => vec![default_dir.with_extension("rs"), default_dir.join("mod.rs")],
    };
    for location in candidates {
        let Some(text) = load(&location) else {
            continue;
        };
        // The submodules of a file that `#[path]` selects are in the same directory as that file.
        let module_dir = match declaration.path_attribute {
            Some(_) => location.with_file_name(""),
            None => default_dir,
        };
        let parent_path = parent.workspace_path.trim_end_matches(".rs");
        return Ok(Some(SourceFile {
            text: text?,
            location,
            workspace_path: format!("{parent_path}/{}.rs", declaration.module_path.join("/")),
            module_dir,
        }));
    }
    Ok(None)
}

fn check_inlined_size(file: &Path, inlined_text: &str) -> Result<()> {
    ensure!(
        inlined_text.len() as u64 <= MAX_FILE_BYTES,
        "{} has {} bytes with its modules; the grader's limit is {MAX_FILE_BYTES}",
        file.display(),
        inlined_text.len()
    );
    Ok(())
}

/// Reverses [`read_with_inlined_modules`]. Returns the path and text of the file at `path`,
/// followed by those of its modules.
///
/// `text` may be untrusted. Every returned module path is inside the module directory of `path`,
/// such as `raft/src/raft/` for `raft/src/raft.rs`. Markers that name any other path are left in
/// the text.
pub fn split_inlined_modules(path: &str, text: &str) -> Vec<(String, String)> {
    let mut own_text = String::new();
    let mut files = Vec::new();
    let mut rest = text;
    while let Some(module) = find_inlined_module(path, rest) {
        own_text += module.text_before;
        own_text.push(';');
        files.extend(split_inlined_modules(module.path, module.text));
        rest = module.text_after;
    }
    own_text += rest;
    files.insert(0, (path.to_string(), own_text));
    files
}

/// An inlined module, and the text that surrounds its markers.
struct InlinedModule<'a> {
    text_before: &'a str,
    path: &'a str,
    text: &'a str,
    text_after: &'a str,
}

/// Finds the first inlined module in `text` that has a valid path and an end marker.
fn find_inlined_module<'a>(parent_path: &str, text: &'a str) -> Option<InlinedModule<'a>> {
    text.match_indices(MODULE_START_MARKER)
        .find_map(|(start, marker)| {
            let (path, rest) = text[start + marker.len()..].split_once('\n')?;
            if !is_submodule_path(parent_path, path) {
                return None;
            }
            let end_line = format!("\n{MODULE_END_MARKER}{path}\n");
            let last_newline = rest.find(&end_line)?;
            Some(InlinedModule {
                text_before: &text[..start],
                path,
                text: &rest[..=last_newline],
                text_after: &rest[last_newline + end_line.len()..],
            })
        })
}

/// Returns whether `path` is a valid file path for a submodule, at any depth, of the file
/// `parent_path`. For example, `raft/log.rs` is valid for `raft.rs`.
fn is_submodule_path(parent_path: &str, path: &str) -> bool {
    let is_identifier =
        |name: &str| !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || c == '_');
    path.strip_prefix(parent_path.trim_end_matches(".rs"))
        .and_then(|rest| rest.strip_prefix('/'))
        .and_then(|rest| rest.strip_suffix(".rs"))
        .is_some_and(|modules| modules.split('/').all(is_identifier))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::atomic_write::write_atomically;
    use proc_macro2::TokenStream;

    const RAFT_PATH: &str = "raft/src/raft.rs";

    /// Inlines the modules of raft.rs in a workspace that contains the given paths and texts.
    fn inline(files: &[(&str, &str)]) -> Result<String> {
        let workspace = tempfile::tempdir().unwrap();
        for (path, text) in files {
            write_atomically(&workspace.path().join(path), text).unwrap();
        }
        read_with_inlined_modules(workspace.path(), RAFT_PATH)
    }

    #[track_caller]
    fn assert_splits_into(inlined: &str, expected: &[(&str, &str)]) {
        let split = split_inlined_modules(RAFT_PATH, inlined);
        let files = Vec::from_iter(split.iter().map(|(path, text)| (&**path, &**text)));
        assert_eq!(files, expected);
    }

    #[test]
    fn splitting_restores_the_inlined_files() {
        let files = [
            (
                RAFT_PATH,
                "//! Raft\npub(crate) mod election; // votes\n\nmod log {\n    mod entry;\n}\nfn \
                 f() {}",
            ),
            (
                "raft/src/raft/election.rs",
                "//! Elections\nmod timer;\n\nfn vote() {}\n",
            ),
            ("raft/src/raft/election/timer.rs", "fn tick() {}\n"),
            ("raft/src/raft/log/entry.rs", "struct Entry;\n"),
        ];
        let inlined = inline(&files).unwrap();
        assert!(inlined.parse::<TokenStream>().is_ok(), "{inlined}");
        for (_, text) in files {
            let last = text.lines().last().unwrap();
            assert_eq!(inlined.matches(last).count(), 1, "{last} in {inlined}");
        }
        assert_splits_into(&inlined, &files);
    }

    #[test]
    fn modules_are_found_wherever_the_compiler_looks() {
        let files = [
            (
                RAFT_PATH,
                "mod a;\n#[path = \"beside.rs\"]\nmod b;\nmod r#try;\n#[cfg(test)]\nmod none;\n",
            ),
            ("raft/src/raft/a/mod.rs", "mod below;"),
            ("raft/src/raft/a/below.rs", "const A: u8 = 1;\n"),
            ("raft/src/beside.rs", "\u{feff}mod other;\n"),
            ("raft/src/other.rs", "const B: u8 = 2;\n"),
            ("raft/src/raft/try.rs", ""),
        ];
        let inlined = inline(&files).unwrap();
        let expected = [
            (
                RAFT_PATH,
                "mod a;\n\nmod b;\nmod r#try;\n#[cfg(test)]\nmod none;\n",
            ),
            ("raft/src/raft/a.rs", "mod below;"),
            ("raft/src/raft/a/below.rs", "const A: u8 = 1;\n"),
            ("raft/src/raft/b.rs", "mod other;\n"),
            ("raft/src/raft/b/other.rs", "const B: u8 = 2;\n"),
            ("raft/src/raft/try.rs", "\n"),
        ];
        assert_splits_into(&inlined, &expected);
    }

    #[test]
    fn a_file_with_an_unclosed_brace_keeps_its_modules() {
        let files = [
            (RAFT_PATH, "fn é() {\nmod a;\n"),
            ("raft/src/raft/a.rs", "fn vote() {}\n"),
        ];
        let inlined = inline(&files).unwrap();
        assert_splits_into(&inlined, &files);
    }

    #[test]
    fn file_without_modules_is_unchanged() {
        for text in [
            "",
            "fn f() {}\r\n",
            "' // cannot be split into tokens\nmod a;",
            "mod a { }\nmod b;",
        ] {
            assert_eq!(inline(&[(RAFT_PATH, text)]).unwrap(), text);
            assert_splits_into(text, &[(RAFT_PATH, text)]);
        }
    }

    #[test]
    fn module_that_includes_itself_is_rejected() {
        let files = [(RAFT_PATH, "#[path = \"raft.rs\"]\nmod a;\n")];
        let error = inline(&files).unwrap_err().to_string();
        assert!(error.contains("modules deep"), "{error}");
    }

    /// The comments that mark inlined modules cannot make the grader create a file outside the
    /// module directory. This matters because a student can forge those comments.
    #[test]
    fn forged_markers_cannot_escape_the_module_directory() {
        for path in [
            "raft/src/lib.rs",
            "raft/src/raft/../lib.rs",
            "/etc/passwd.rs",
            "raft/src/raft/.rs",
            "raft/src/raft/a//b.rs",
            "raft/src/raft/a",
            "kvraft/src/server/a.rs",
        ] {
            let text = format!(
                "mod a{MODULE_START_MARKER}{path}\nfn f() {{}}\n{MODULE_END_MARKER}{path}\n"
            );
            assert_splits_into(&text, &[(RAFT_PATH, &text)]);
        }
        let unterminated = format!("mod a{MODULE_START_MARKER}raft/src/raft/a.rs\nfn f() {{}}\n");
        assert_eq!(split_inlined_modules(RAFT_PATH, &unterminated).len(), 1);
    }
}
