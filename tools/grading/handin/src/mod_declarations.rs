//! Finds the `mod name;` declarations in a source file.

use proc_macro2::{Delimiter, TokenStream, TokenTree};
use std::ops::Range;

/// The deepest allowed nesting of modules. Anything deeper is probably a file that includes itself.
pub(crate) const MAX_MODULE_DEPTH: usize = 20;

/// The declaration of a module whose code is in another file, such as `mod election;`.
pub(crate) struct ModDeclaration {
    /// The names of the inline modules that enclose the declaration, followed by its own name.
    pub(crate) module_path: Vec<String>,
    pub(crate) path_attribute: Option<PathAttribute>,
    /// The byte offset of the declaration's semicolon.
    pub(crate) semicolon_offset: usize,
}

/// A `#[path = "..."]` attribute.
pub(crate) struct PathAttribute {
    pub(crate) file: String,
    pub(crate) byte_range: Range<usize>,
}

/// Returns the `mod name;` declarations in `source`, in order. If `source` cannot be tokenized, as
/// with an unclosed brace, this finds those that are on a line of their own.
pub(crate) fn find_mod_declarations(source: &str) -> Vec<ModDeclaration> {
    let mut declarations = Vec::new();
    if let Ok(stream) = source
        .parse()
        .or_else(|_| blank_incomplete_lines(source).parse())
    {
        collect_declarations(stream, &mut Vec::new(), &mut declarations);
    }
    declarations
}

/// Replaces each line that cannot be tokenized alone with spaces, so that byte offsets stay valid.
fn blank_incomplete_lines(source: &str) -> String {
    let blank = |line: &str| match line.parse::<TokenStream>() {
        Ok(_) => line.to_string(),
        Err(_) => " ".repeat(line.len()),
    };
    source.split_inclusive('\n').map(blank).collect()
}

fn collect_declarations(
    stream: TokenStream,
    enclosing_modules: &mut Vec<String>,
    declarations: &mut Vec<ModDeclaration>,
) {
    let trees: Vec<TokenTree> = stream.into_iter().collect();
    // The `#[path]` attribute of the current item, if it has one.
    let mut path_attribute = None;
    for i in 0..trees.len() {
        match &trees[i..] {
            [TokenTree::Punct(hash), TokenTree::Group(body), ..] if hash.as_char() == '#' => {
                if let Some(file) = parse_path_attribute(body.stream()) {
                    let byte_range = hash.span().byte_range().start..body.span().byte_range().end;
                    path_attribute = Some(PathAttribute { file, byte_range });
                }
            }
            [TokenTree::Ident(keyword), TokenTree::Ident(name), next, ..] if keyword == "mod" => {
                let may_descend = enclosing_modules.len() < MAX_MODULE_DEPTH;
                enclosing_modules.push(name.to_string().trim_start_matches("r#").to_string());
                match next {
                    TokenTree::Punct(punct) if punct.as_char() == ';' => {
                        declarations.push(ModDeclaration {
                            module_path: enclosing_modules.clone(),
                            path_attribute: path_attribute.take(),
                            semicolon_offset: punct.span().byte_range().start,
                        });
                    }
                    TokenTree::Group(body)
                        if body.delimiter() == Delimiter::Brace && may_descend =>
                    {
                        collect_declarations(body.stream(), enclosing_modules, declarations);
                    }
                    _ => {}
                }
                enclosing_modules.pop();
            }
            // A semicolon or a block ends the current item.
            [TokenTree::Punct(punct), ..] if punct.as_char() == ';' => path_attribute = None,
            [TokenTree::Group(body), ..] if body.delimiter() == Delimiter::Brace => {
                path_attribute = None;
            }
            _ => {}
        }
    }
}

/// If the body of an attribute is `path = "FILE"`, returns `FILE`.
fn parse_path_attribute(body: TokenStream) -> Option<String> {
    let trees: Vec<TokenTree> = body.into_iter().collect();
    match &trees[..] {
        [
            TokenTree::Ident(name),
            TokenTree::Punct(_),
            TokenTree::Literal(file),
        ] if name == "path" => Some(file.to_string().trim_matches('"').to_string()),
        _ => None,
    }
}
