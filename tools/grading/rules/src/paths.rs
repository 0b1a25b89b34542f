//! Extracts paths, such as `std::sync::Arc`, from a list of tokens.

use crate::tokens::{Token, is_path_separator, token_text_at, token_text_before};

/// The maximum number of segments that are kept from an imported path, counting from its end. No
/// path in `std` is this long.
///
/// Without a limit, a `use` declaration with a very long prefix and thousands of names would take
/// quadratic time to parse.
const MAX_IMPORT_SEGMENTS: usize = 16;

/// A path in Rust code, such as `std::sync::Arc`. A `use` declaration has one path for each name
/// that it imports.
pub(crate) struct CodePath<'a> {
    /// The index of the token at which the path starts. For an import, this equals `last_token`.
    pub(crate) first_token: usize,
    /// The index of the path's last word.
    pub(crate) last_token: usize,
    pub(crate) segments: Vec<&'a str>,
    /// For an import, the name that it introduces, or `*` for a glob. `None` for any other path.
    pub(crate) imported_as: Option<&'a str>,
    /// Whether the path is followed by an argument list, as in `f()`.
    pub(crate) is_called: bool,
}

/// Returns all paths in the code, in order. Field and method names are not paths.
pub(crate) fn find_paths(tokens: &[Token]) -> Vec<CodePath<'_>> {
    let mut paths = Vec::new();
    let mut i = 0;
    while i < tokens.len() {
        let text = token_text_at(tokens, i);
        let previous = token_text_before(tokens, i, 1);
        let is_field = previous == "." && token_text_before(tokens, i, 2) != ".";
        let is_metavariable = previous == "$";
        if !tokens[i].is_word || is_field || is_metavariable {
            i += 1;
        } else if text == "use" || (text == "crate" && previous == "extern") {
            i = parse_use_tree(tokens, i + 1, &mut paths);
        } else {
            let path = parse_non_import_path(tokens, i);
            i = path.last_token + 1;
            paths.push(path);
        }
    }
    paths
}

/// Parses a path that is not part of a `use` declaration.
fn parse_non_import_path(tokens: &[Token], first_token: usize) -> CodePath<'_> {
    let mut segments = vec![tokens[first_token].identifier()];
    let mut last_token = first_token;
    while is_path_separator(tokens, last_token + 1)
        && let Some(segment) = word_at(tokens, last_token + 3)
    {
        last_token += 3;
        segments.push(segment);
    }
    CodePath {
        first_token,
        last_token,
        segments,
        imported_as: None,
        is_called: token_text_at(tokens, last_token + 1) == "(",
    }
}

fn word_at(tokens: &[Token], i: usize) -> Option<&str> {
    let token = tokens.get(i)?;
    token.is_word.then(|| token.identifier())
}

/// The last name of an import in a `use` declaration, such as `Arc` in `use std::sync::Arc`.
struct ImportLeaf<'a> {
    token_index: usize,
    imported_as: &'a str,
}

/// Parses the body of a `use` declaration, starting at token `i`, and adds its imports to `paths`.
/// Returns the index of the first token after the body.
fn parse_use_tree<'a>(tokens: &'a [Token], mut i: usize, paths: &mut Vec<CodePath<'a>>) -> usize {
    let mut segments = Vec::new();
    // For each open brace, the number of segments before it.
    let mut prefix_lengths = Vec::new();
    let mut leaf: Option<ImportLeaf<'a>> = None;
    loop {
        match (token_text_at(tokens, i), word_at(tokens, i)) {
            ("as", _) => {
                i += 1;
                if let Some(leaf) = &mut leaf {
                    leaf.imported_as = token_text_at(tokens, i);
                }
            }
            (_, Some(word)) => {
                segments.push(word);
                leaf = Some(ImportLeaf {
                    token_index: i,
                    imported_as: word,
                });
            }
            ("*", _) => {
                leaf = Some(ImportLeaf {
                    token_index: i,
                    imported_as: "*",
                });
            }
            (":", _) => {}
            ("{", _) => prefix_lengths.push(segments.len()),
            (punctuation, _) => {
                if let Some(leaf) = leaf.take() {
                    paths.push(make_import_path(&segments, leaf));
                }
                match (punctuation, prefix_lengths.last()) {
                    (",", Some(prefix_length)) => segments.truncate(*prefix_length),
                    ("}", Some(_)) => {
                        prefix_lengths.pop();
                    }
                    _ => return i,
                }
            }
        }
        i += 1;
    }
}

/// Builds the path of one import. `a::b::{self}` is treated as `a::b`.
fn make_import_path<'a>(segments: &[&'a str], leaf: ImportLeaf<'a>) -> CodePath<'a> {
    let segments = match segments {
        [parent @ .., "self"] if !parent.is_empty() => parent,
        _ => segments,
    };
    let segments = &segments[segments.len().saturating_sub(MAX_IMPORT_SEGMENTS)..];
    let imported_as = match segments.last() {
        Some(module) if leaf.imported_as == "self" => module,
        _ => leaf.imported_as,
    };
    CodePath {
        first_token: leaf.token_index,
        last_token: leaf.token_index,
        segments: segments.to_vec(),
        imported_as: Some(imported_as),
        is_called: false,
    }
}
