//! Modules of a student: `mod election;` in raft.rs has a file of its own, raft/src/raft/election.rs. A hand-in has no place for that
//! file, so [`fold`] puts its text where it is declared, between two comments that name it. [`unfold`] makes the same files again:
//! then the compiler, and a thread that panics, name a file and a line that the student knows.

use crate::LARGEST_FILE;
use anyhow::{Context, Result, anyhow, ensure};
use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::fs;
use std::ops::Range;
use std::path::Path;

/// What follows the name of a module whose text begins in the next line, and its file's path after that.
const BEGIN: &str = " { // file ";

/// What follows that text, and its file's path after that.
const END: &str = "} // end of file ";

/// How deep modules can lie in each other, in files and in braces. With more, a file probably declares itself.
const DEEPEST: usize = 20;

/// A module that is declared to have a file of its own.
#[derive(Debug, PartialEq, Eq)]
struct Declared {
    /// The modules with braces around the declaration, and the module's own name.
    names: Vec<String>,
    /// The file that `#[path = "..."]` names.
    file: Option<String>,
    /// Where that attribute stands in the text.
    attribute: Range<usize>,
    /// Where the semicolon stands.
    semicolon: usize,
}

/// Finds the text of a source file. None: there is no such file. The files of a solution can lie in a folder, or in an archive, whose names
/// never become paths on the disk.
pub type Find<'a> = &'a dyn Fn(&Path) -> Option<Result<String>>;

/// The text of the student file `path` below `workspace`, with the text of all its modules in it.
pub fn fold(workspace: &Path, path: &str) -> Result<String> {
    let find = |file: &Path| {
        let read = || {
            let bytes =
                fs::read(file).with_context(|| format!("cannot read {}", file.display()))?;
            rules::decode(bytes).map_err(|why| anyhow!("{} {why}", file.display()))
        };
        file.is_file().then(read)
    };
    fold_found(&find, &workspace.join(path), path)
}

/// As [`fold`]. `file` is where the student file lies, and `path` its place in the workspace.
pub fn fold_found(find: Find<'_>, file: &Path, path: &str) -> Result<String> {
    let text = find(file).with_context(|| format!("{} is missing", file.display()))?;
    fold_text(find, &text?, file, path, &file.with_extension(""), 0)
}

/// `folder` is where the modules of `file` lie.
fn fold_text(
    find: Find<'_>,
    text: &str,
    file: &Path,
    path: &str,
    folder: &Path,
    depth: usize,
) -> Result<String> {
    ensure!(
        depth < DEEPEST,
        "{} is one of more than {DEEPEST} modules in each other",
        file.display()
    );
    let mut folded = String::new();
    let mut done = 0;
    for Declared {
        names,
        file: named,
        attribute,
        semicolon,
    } in declared(text)
    {
        // The folder for the module's own modules, if it is not the file's own folder.
        let module = names
            .iter()
            .fold(folder.to_path_buf(), |folder, name| folder.join(name));
        let candidates = match named {
            Some(named) if names.len() == 1 => vec![file.with_file_name(named)],
            Some(named) => vec![module.with_file_name(named)],
            None => vec![module.with_extension("rs"), module.join("mod.rs")],
        };
        let found = candidates
            .into_iter()
            .find_map(|file| Some((find(&file)?, file)));
        // Without a file, the compiler says what is missing, if it is needed.
        let Some((inside, found)) = found else {
            continue;
        };
        let folder = if attribute.is_empty() {
            module
        } else {
            found.with_file_name("")
        };
        let path = format!("{}/{}.rs", path.trim_end_matches(".rs"), names.join("/"));
        let inside = fold_text(find, &inside?, &found, &path, &folder, depth + 1)?;
        folded += &text[done..attribute.start];
        folded += &text[attribute.end..semicolon];
        folded += &format!("{BEGIN}{path}\n{inside}");
        if !inside.ends_with('\n') {
            folded.push('\n');
        }
        folded += &format!("{END}{path}\n");
        done = semicolon + 1;
        // A few small files that declare each other could make a text without end.
        ensure!(
            folded.len() as u64 <= LARGEST_FILE,
            too_large(file, folded.len())
        );
    }
    folded += &text[done..];
    ensure!(
        folded.len() as u64 <= LARGEST_FILE,
        too_large(file, folded.len())
    );
    Ok(folded)
}

fn too_large(file: &Path, size: usize) -> String {
    format!(
        "{} has {size} bytes with its modules; the grader takes {LARGEST_FILE}",
        file.display()
    )
}

/// The modules of a text that have files of their own, in the order of the text. None if it cannot be split into tokens: the compiler
/// says why.
fn declared(text: &str) -> Vec<Declared> {
    let mut found = Vec::new();
    if let Ok(stream) = text.parse() {
        find_declared(stream, &mut Vec::new(), &mut found);
    }
    found
}

fn find_declared(stream: TokenStream, around: &mut Vec<String>, found: &mut Vec<Declared>) {
    let trees: Vec<TokenTree> = stream.into_iter().collect();
    let mut attribute = None;
    for i in 0..trees.len() {
        match &trees[i..] {
            [TokenTree::Punct(mark), TokenTree::Group(body), ..] if mark.as_char() == '#' => {
                let start = mark.span().byte_range().start;
                attribute = path_in(body.stream())
                    .map(|path| (path, start..body.span().byte_range().end))
                    .or(attribute);
            }
            [TokenTree::Ident(word), TokenTree::Ident(name), end, ..] if word == "mod" => {
                let name = name.to_string().trim_start_matches("r#").to_string();
                match end {
                    TokenTree::Punct(mark) if mark.as_char() == ';' => {
                        let semicolon = mark.span().byte_range().start;
                        let names = around.iter().cloned().chain([name]).collect();
                        let (file, attribute) = attribute.take().unzip();
                        let attribute = attribute.unwrap_or(semicolon..semicolon);
                        found.push(Declared {
                            names,
                            file,
                            attribute,
                            semicolon,
                        });
                    }
                    TokenTree::Group(body)
                        if body.delimiter() == Delimiter::Brace && around.len() < DEEPEST =>
                    {
                        around.push(name);
                        find_declared(body.stream(), around, found);
                        around.pop();
                    }
                    _ => {}
                }
            }
            // The end of another item.
            [TokenTree::Punct(mark), ..] if mark.as_char() == ';' => attribute = None,
            [TokenTree::Group(body), ..] if body.delimiter() == Delimiter::Brace => {
                attribute = None
            }
            _ => {}
        }
    }
}

/// The path in `path = "..."`.
fn path_in(attribute: TokenStream) -> Option<String> {
    let trees: Vec<TokenTree> = attribute.into_iter().collect();
    match &trees[..] {
        [
            TokenTree::Ident(word),
            TokenTree::Punct(_),
            TokenTree::Literal(path),
        ] if word == "path" => Some(path.to_string().trim_matches('"').to_string()),
        _ => None,
    }
}

/// The files that [`fold`] has made the text of `path` from: first `path` itself, and then its modules'. A text that nothing was put
/// into comes back as it is. Where the text comes from does not matter: all paths lie below that of `path` without its `.rs`.
pub fn unfold(path: &str, text: &str) -> Vec<(String, String)> {
    let mut own = String::new();
    let mut modules = Vec::new();
    let mut rest = text;
    while let Some((before, module, inside, after)) = first_module(path, rest) {
        own += before;
        own.push(';');
        modules.extend(unfold(module, inside));
        rest = after;
    }
    own += rest;
    modules.insert(0, (path.to_string(), own));
    modules
}

/// The first module that was put into a text: what stands before it, its path, its text, and what stands behind it.
fn first_module<'a>(path: &str, text: &'a str) -> Option<(&'a str, &'a str, &'a str, &'a str)> {
    text.match_indices(BEGIN).find_map(|(at, _)| {
        let (module, inside) = text[at + BEGIN.len()..].split_once('\n')?;
        let below = module
            .strip_prefix(path.trim_end_matches(".rs"))?
            .strip_prefix('/')?
            .strip_suffix(".rs")?;
        let is_name =
            |name: &str| !name.is_empty() && name.chars().all(|c| c.is_alphanumeric() || c == '_');
        let end = format!("\n{END}{module}\n");
        let last = inside.find(&end)?;
        let (inside, after) = (&inside[..=last], &inside[last + end.len()..]);
        below
            .split('/')
            .all(is_name)
            .then_some((&text[..at], module, inside, after))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A folder with these files. The first is the student file.
    fn workspace(files: &[(&str, &str)]) -> tempfile::TempDir {
        let workspace = tempfile::tempdir().unwrap();
        for (path, text) in files {
            crate::write(&workspace.path().join(path), text).unwrap();
        }
        workspace
    }

    const RAFT: &str = "raft/src/raft.rs";

    #[test]
    fn modules_are_put_where_they_are_declared_and_come_back() {
        let files = [
            (
                RAFT,
                "//! Raft\npub(crate) mod election; // votes\n\nmod log {\n    mod entry;\n}\nfn f() {}",
            ),
            (
                "raft/src/raft/election.rs",
                "//! Elections\nmod timer;\n\nfn vote() {}\n",
            ),
            ("raft/src/raft/election/timer.rs", "fn tick() {}\n"),
            ("raft/src/raft/log/entry.rs", "struct Entry;\n"),
        ];
        let folded = fold(workspace(&files).path(), RAFT).unwrap();
        assert!(folded.parse::<TokenStream>().is_ok(), "{folded}");
        for (_, text) in files {
            let last = text.lines().last().unwrap();
            assert_eq!(folded.matches(last).count(), 1, "{last} in {folded}");
        }
        let unfolded = unfold(RAFT, &folded);
        assert_eq!(
            unfolded,
            files.map(|(path, text)| (path.to_string(), text.to_string()))
        );
    }

    #[test]
    fn a_module_lies_in_each_place_where_the_compiler_looks() {
        let files = [
            (
                RAFT,
                "mod a;\n#[path = \"beside.rs\"]\nmod b;\nmod r#try;\n#[cfg(test)]\nmod none;\n",
            ),
            ("raft/src/raft/a/mod.rs", "mod below;"),
            ("raft/src/raft/a/below.rs", "const A: u8 = 1;\n"),
            ("raft/src/beside.rs", "\u{feff}mod other;\n"),
            ("raft/src/other.rs", "const B: u8 = 2;\n"),
            ("raft/src/raft/try.rs", ""),
        ];
        let folded = fold(workspace(&files).path(), RAFT).unwrap();
        let expected = [
            (
                RAFT,
                "mod a;\n\nmod b;\nmod r#try;\n#[cfg(test)]\nmod none;\n",
            ),
            ("raft/src/raft/a.rs", "mod below;"),
            ("raft/src/raft/a/below.rs", "const A: u8 = 1;\n"),
            ("raft/src/raft/b.rs", "mod other;\n"),
            ("raft/src/raft/b/other.rs", "const B: u8 = 2;\n"),
            ("raft/src/raft/try.rs", "\n"),
        ];
        assert_eq!(
            unfold(RAFT, &folded),
            expected.map(|(path, text)| (path.to_string(), text.to_string()))
        );
    }

    #[test]
    fn a_text_without_modules_is_packed_byte_for_byte() {
        for text in [
            "",
            "fn f() {}\r\n",
            "' // cannot be split into tokens\nmod a;",
            "mod a { }\nmod b;",
        ] {
            let workspace = workspace(&[(RAFT, text)]);
            assert_eq!(fold(workspace.path(), RAFT).unwrap(), text);
            assert_eq!(unfold(RAFT, text), [(RAFT.to_string(), text.to_string())]);
        }
    }

    #[test]
    fn a_module_that_declares_itself_is_refused() {
        let files = [(RAFT, "#[path = \"raft.rs\"]\nmod a;\n")];
        assert!(
            fold(workspace(&files).path(), RAFT)
                .unwrap_err()
                .to_string()
                .contains("modules in each other")
        );
    }

    /// A hand-in may hold anything. No file is made outside of the folder of the student file's modules.
    #[test]
    fn invented_comments_make_no_files_elsewhere() {
        for path in [
            "raft/src/lib.rs",
            "raft/src/raft/../lib.rs",
            "/etc/passwd.rs",
            "raft/src/raft/.rs",
            "raft/src/raft/a//b.rs",
            "raft/src/raft/a",
            "kvraft/src/server/a.rs",
        ] {
            let text = format!("mod a{BEGIN}{path}\nfn f() {{}}\n{END}{path}\n");
            assert_eq!(unfold(RAFT, &text), [(RAFT.to_string(), text)]);
        }
        let unended = format!("mod a{BEGIN}raft/src/raft/a.rs\nfn f() {{}}\n");
        assert_eq!(unfold(RAFT, &unended).len(), 1);
    }
}
